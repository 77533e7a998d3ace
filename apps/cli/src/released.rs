//! The binary still takes every flag that a release offered: `tests/released`.

use std::collections::BTreeSet;

use clap::Command;
use peer_ring_testkit::golden;

use crate::cli::command_line;

/// A line for each way to name `command`, one of its flags, a flag's variable, or one of a flag's choices.
fn collect(before: &str, command: &Command, lines: &mut BTreeSet<String>) {
    for name in command.get_all_aliases().chain([command.get_name()]) {
        let path = format!("{before}{name}");
        for argument in command.get_arguments() {
            let longs = argument.get_all_aliases().into_iter().flatten().chain(argument.get_long());
            let shorts = argument.get_all_short_aliases().into_iter().flatten();
            let place = command.get_positionals().position(|it| it == argument);
            let names = (longs.map(|long| format!("--{long}")))
                .chain(shorts.chain(argument.get_short()).map(|short| format!("-{short}")))
                .chain(argument.get_env().map(|variable| format!("${}", variable.display())))
                .chain(place.map(|place| format!("argument {}", place + 1)));
            let choices = argument.get_possible_values();
            let takes_values = argument.get_action().takes_values();
            for name in names {
                let choices = choices.iter().filter(|_| takes_values);
                let choices = choices.flat_map(|choice| choice.get_name_and_aliases());
                lines.extend(choices.map(|choice| format!("{path} {name} {choice}")));
                lines.insert(format!("{path} {name}{}", if takes_values { " VALUE" } else { "" }));
            }
        }
        command.get_subcommands().for_each(|inner| collect(&format!("{path} "), inner, lines));
        lines.insert(path);
    }
}

#[test]
#[cfg_attr(not(feature = "sim"), ignore = "it lists the simulator's flags too")]
fn every_released_flag_is_taken() {
    let mut lines = BTreeSet::new();
    collect("", &command_line(), &mut lines);
    golden::check_offered("tests/released/flags.txt", &lines);
}
