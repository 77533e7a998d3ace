//! The server of the binary, and the commands that only the binary has.

use clap::Subcommand;
use peer_ring_server::Server;

use crate::exit::{CommandFailure, Exit};
#[cfg(not(feature = "sim"))]
use crate::no_sim::{self, AnyArgs as FlightArgs, AnyArgs as SimArgs};
use crate::{allocator, backup, bench, check, explain, namespace, queue, restore};
#[cfg(feature = "sim")]
use crate::{
    flight::{self, FlightArgs},
    sim::{self, SimArgs},
};

/// The exit codes, for `--help`.
const EXIT_CODES: &str = "\
Exit codes:
  0    success
  1    the command failed, or the node rejected it; `wait`: the condition is not met yet;
       `sim`: a node violated a guarantee
  2    `sim`: a node crashed
  3    `sim`: a cluster did not recover after the faults ended
  4    `flight replay`: the replay diverged from the recording
  64   invalid command line
  65   invalid input file; `check`: some keys are damaged or suspect
  69   no response from the address
  70   the node stopped unexpectedly
  71   an address or a data directory is in use, or another operating system error
  78   invalid configuration
  130, 143   a second SIGINT or SIGTERM interrupted the shutdown";

/// A Dynamo-like key-value store: a server, a whole cluster for a laptop, a load generator, and
/// the simulator.
#[derive(Debug, Subcommand)]
#[command(after_help = EXIT_CODES)]
pub enum CliCommand {
    Namespace(namespace::NamespaceArgs),
    Queue(queue::QueueArgs),
    Explain(explain::ExplainArgs),
    Backup(backup::BackupArgs),
    Restore(restore::RestoreArgs),
    Check(check::CheckArgs),
    Bench(bench::options::BenchArgs),
    Sim(SimArgs),
    Flight(FlightArgs),
}

/// The store, the rate limiter and pub/sub.
pub fn server() -> Server {
    let server = Server::new().named("peer-ring", env!("CARGO_PKG_VERSION"));
    server.store().limiter().pubsub().on_start(allocator::return_memory)
}

/// Runs a command.
///
/// # Errors
/// The cause of the failure, with the exit code.
pub fn run(command: CliCommand) -> Result<Exit, CommandFailure> {
    match command {
        CliCommand::Namespace(options) => namespace::namespace(&options),
        CliCommand::Queue(options) => queue::queue(&options),
        CliCommand::Explain(options) => explain::explain(&options),
        CliCommand::Backup(options) => backup::backup(&options),
        CliCommand::Restore(options) => restore::restore(&options),
        CliCommand::Check(options) => check::check(&options),
        CliCommand::Bench(options) => bench::bench(&options),
        #[cfg(feature = "sim")]
        CliCommand::Sim(options) => sim::sim(&options),
        #[cfg(feature = "sim")]
        CliCommand::Flight(options) => flight::flight(&options),
        #[cfg(not(feature = "sim"))]
        CliCommand::Sim(_) | CliCommand::Flight(_) => no_sim::refuse(),
    }
}

#[cfg(test)]
pub fn command_line() -> clap::Command {
    server().command_line::<CliCommand>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        command_line().debug_assert();
    }

    /// Extracts the `peer-ring` commands from shell text.
    fn commands(text: &str) -> Vec<Vec<&str>> {
        let lines = text.lines().map(str::trim).filter(|line| line.starts_with("peer-ring "));
        // The shell interprets the rest of the line.
        let ours =
            lines.map(|line| line.split(['#', '>', '|', '&', ';']).next().unwrap_or_default());
        ours.map(|line| line.split_whitespace().collect()).collect()
    }

    #[test]
    fn every_command_that_is_shown_is_understood() {
        let pages = [
            include_str!("../../../README.md"),
            include_str!("../../../docs/backup.md"),
            include_str!("../../../docs/configuration.md"),
            include_str!("../../../docs/first-cluster.md"),
            include_str!("../../../docs/first-simulation.md"),
            include_str!("../../../docs/monitoring.md"),
            include_str!("../../../docs/namespaces.md"),
            include_str!("../../../docs/operating.md"),
            include_str!("../../../docs/queues.md"),
            include_str!("../../../docs/security.md"),
            include_str!("../../../docs/sidecars.md"),
            include_str!("../../../docs/watches.md"),
            include_str!("../../../examples/sidecar/README.md"),
            include_str!("../../../examples/kubernetes/README.md"),
        ];
        let blocks = pages.iter().flat_map(|page| page.split("```sh\n").skip(1));
        let blocks = blocks.filter_map(|rest| rest.split("```").next());
        let mut shown: Vec<_> = blocks.flat_map(commands).collect();
        assert!(shown.len() > 10, "{shown:?}");
        let cli = command_line();
        let helps = cli.get_subcommands().filter_map(clap::Command::get_after_help);
        let helps: Vec<_> = helps.map(ToString::to_string).collect();
        shown.extend(helps.iter().flat_map(|help| commands(help)));
        for line in shown {
            let is_cut = line.last() == Some(&"\\") || line.iter().any(|word| word.contains('\''));
            if let Err(error) = command_line().try_get_matches_from(&line)
                && !is_cut
                // Options that name a file read it.
                && !error.to_string().contains("No such file")
            {
                panic!("{line:?}: {error}");
            }
        }
    }

    #[test]
    fn a_container_is_asked_with_commands_that_there_are() {
        let docker = include_str!("../../../examples/docker/Dockerfile");
        let kubernetes = include_str!("../../../examples/kubernetes/statefulset.yml");
        for (text, begin) in [(docker, "    CMD ["), (kubernetes, "command: [")] {
            let (_, list) = text.split_once(begin).unwrap();
            let words = list.split(']').next().unwrap().split(',');
            let words: Vec<_> = words.map(|word| word.trim().trim_matches('"')).collect();
            assert!(command_line().try_get_matches_from(&words).is_ok(), "{words:?}");
        }
    }

    #[test]
    fn every_command_has_a_help_text() {
        let cli = command_line();
        let inner = cli.get_subcommands().flat_map(clap::Command::get_subcommands);
        for command in cli.get_subcommands().chain(inner) {
            assert!(command.get_about().is_some(), "{}", command.get_name());
        }
    }
}
