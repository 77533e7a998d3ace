//! The command line.

use clap::{CommandFactory, Parser, Subcommand};
use clap_complete::Shell;

use crate::exit::{self, CommandFailure, Exit};
#[cfg(not(feature = "sim"))]
use crate::no_sim::{self, AnyArgs as FlightArgs, AnyArgs as SimArgs};
use crate::{
    backup, bench, certs, check, dev, explain, leave, namespace, node, queue, repair, restore,
    ring, settings, sidecar, status, transfers, user, wait,
};
#[cfg(feature = "sim")]
use crate::{
    flight::{self, FlightArgs},
    sim::{self, SimArgs},
};

/// A Dynamo-like key-value store: a server, a whole cluster for a laptop, a load generator, and
/// the simulator.
#[derive(Debug, Parser)]
#[command(name = "peer-ring", version, after_help = exit::HELP, max_term_width = 100)]
pub struct Cli {
    #[command(subcommand)]
    command: CliCommand,
}

#[derive(Debug, Subcommand)]
enum CliCommand {
    Dev(dev::DevArgs),
    Node(node::NodeArgs),
    Sidecar(sidecar::SidecarArgs),
    Status(status::StatusArgs),
    Ring(ring::RingArgs),
    Namespace(namespace::NamespaceArgs),
    Queue(queue::QueueArgs),
    Transfers(transfers::TransfersArgs),
    Explain(explain::ExplainArgs),
    Config(settings::ConfigArgs),
    Repair(repair::RepairArgs),
    Wait(wait::WaitArgs),
    Leave(leave::LeaveArgs),
    Backup(backup::BackupArgs),
    Restore(restore::RestoreArgs),
    Check(check::CheckArgs),
    Certs(certs::CertsArgs),
    User(user::UserArgs),
    Bench(bench::options::BenchArgs),
    Sim(SimArgs),
    Flight(FlightArgs),
    /// Prints a shell completion script.
    #[command(after_help = "\
Examples:
  peer-ring completions bash > /etc/bash_completion.d/peer-ring
  peer-ring completions zsh > ~/.zfunc/_peer-ring
  peer-ring completions fish > ~/.config/fish/completions/peer-ring.fish")]
    Completions {
        /// The shell.
        shell: Shell,
    },
}

impl Cli {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// The cause of the failure, with the exit code.
    pub fn run(self) -> Result<Exit, CommandFailure> {
        match self.command {
            CliCommand::Dev(options) => dev::dev(&options),
            CliCommand::Node(options) => node::node(&options),
            CliCommand::Sidecar(options) => sidecar::sidecar(&options),
            CliCommand::Status(options) => status::status(&options),
            CliCommand::Ring(options) => ring::ring(&options),
            CliCommand::Namespace(options) => namespace::namespace(&options),
            CliCommand::Queue(options) => queue::queue(&options),
            CliCommand::Transfers(options) => transfers::transfers(&options),
            CliCommand::Explain(options) => explain::explain(&options),
            CliCommand::Config(options) => settings::config(&options),
            CliCommand::Repair(options) => repair::repair(options),
            CliCommand::Wait(options) => wait::wait(&options),
            CliCommand::Leave(options) => leave::leave(&options),
            CliCommand::Backup(options) => backup::backup(&options),
            CliCommand::Restore(options) => restore::restore(&options),
            CliCommand::Check(options) => check::check(&options),
            CliCommand::Certs(options) => certs::certs(&options),
            CliCommand::User(options) => user::user(&options),
            CliCommand::Bench(options) => bench::bench(&options),
            #[cfg(feature = "sim")]
            CliCommand::Sim(options) => sim::sim(&options),
            #[cfg(feature = "sim")]
            CliCommand::Flight(options) => flight::flight(&options),
            #[cfg(not(feature = "sim"))]
            CliCommand::Sim(_) | CliCommand::Flight(_) => no_sim::refuse(),
            CliCommand::Completions { shell } => {
                let mut command = Self::command();
                let mut script = Vec::new();
                clap_complete::generate(shell, &mut command, "peer-ring", &mut script);
                exit::say(String::from_utf8_lossy(&script).trim_end());
                Ok(Exit::Ok)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        Cli::command().debug_assert();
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
        let cli = Cli::command();
        let helps = cli.get_subcommands().filter_map(clap::Command::get_after_help);
        let helps: Vec<_> = helps.map(ToString::to_string).collect();
        shown.extend(helps.iter().flat_map(|help| commands(help)));
        for line in shown {
            let is_cut = line.last() == Some(&"\\") || line.iter().any(|word| word.contains('\''));
            if let Err(error) = Cli::try_parse_from(&line)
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
            assert!(Cli::try_parse_from(&words).is_ok(), "{words:?}");
        }
    }

    #[test]
    fn every_command_has_a_help_text() {
        let cli = Cli::command();
        let inner = cli.get_subcommands().flat_map(clap::Command::get_subcommands);
        for command in cli.get_subcommands().chain(inner) {
            assert!(command.get_about().is_some(), "{}", command.get_name());
        }
    }
}
