//! The command line of a server. Each command has a file.

mod certs;
mod dev;
mod leave;
mod node;
mod repair;
mod ring;
mod settings;
mod sidecar;
mod status;
mod transfers;
mod user;
pub mod wait;

use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{ArgMatches, Command, FromArgMatches, Subcommand};
use clap_complete::Shell;

use crate::exit::{self, CommandFailure, Exit, OrExit, program};
use crate::logging;
use crate::server::Server;

/// A server on peer-ring: one node, a whole cluster for a laptop, and the commands that operate a cluster.
#[derive(Debug, Subcommand)]
enum ServerCommand {
    Dev(dev::DevArgs),
    Node(node::NodeArgs),
    Sidecar(sidecar::SidecarArgs),
    Status(status::StatusArgs),
    Ring(ring::RingArgs),
    Transfers(transfers::TransfersArgs),
    Config(settings::ConfigArgs),
    Repair(repair::RepairArgs),
    Wait(wait::WaitArgs),
    Leave(leave::LeaveArgs),
    Certs(certs::CertsArgs),
    User(user::UserArgs),
    /// Prints a shell completion script.
    #[command(
        display_order = 100,
        after_help = "\
Examples:
  peer-ring completions bash > /etc/bash_completion.d/peer-ring
  peer-ring completions zsh > ~/.zfunc/_peer-ring
  peer-ring completions fish > ~/.config/fish/completions/peer-ring.fish"
    )]
    Completions {
        /// The shell.
        shell: Shell,
    },
}

#[derive(Subcommand)]
enum NoCommand {}

impl Server {
    /// Runs the command that the program was called with, and returns its exit code.
    ///
    /// The commands are `dev`, `node`, `sidecar`, `status`, `ring`, `transfers`, `config`, `repair`, `wait`, `leave`,
    /// `certs`, `user` and `completions`. Call this from a plain `main`, outside any async runtime.
    pub fn main(self) -> ExitCode {
        self.main_with(|command: NoCommand| match command {})
    }

    /// As [`Server::main`], with the further commands `C`.
    #[doc(hidden)]
    pub fn main_with<C: Subcommand>(self, run: fn(C) -> Result<Exit, CommandFailure>) -> ExitCode {
        let line = self.command_line::<C>();
        let matches = match line.clone().try_get_matches() {
            Ok(matches) => matches,
            Err(error) => return refuse(&error),
        };
        // A panic goes to the log, which has a thread of its own.
        let _flush = logging::FinishOnPanic;
        let outcome = match matches.subcommand_name().is_some_and(C::has_subcommand) {
            true => C::from_arg_matches(&matches).map(run),
            false => self.run(&matches, line),
        };
        outcome.map_or_else(|error| refuse(&error), exit::conclude)
    }

    /// The definition of the command line, with the further commands `C`.
    #[doc(hidden)]
    #[must_use]
    pub fn command_line<C: Subcommand>(&self) -> Command {
        self.program.inspect(|(name, _)| exit::set_program(name));
        let framework = concat!("(peer-ring ", env!("CARGO_PKG_VERSION"), ")");
        let line = Command::new(program())
            .version(self.program.map_or(framework, |(_, version)| version))
            .subcommand_required(true)
            .arg_required_else_help(true)
            .after_help(exit::HELP)
            .max_term_width(100);
        C::augment_subcommands(with_own_name(ServerCommand::augment_subcommands(line)))
    }

    fn run(
        &self,
        matches: &ArgMatches,
        mut line: Command,
    ) -> Result<Result<Exit, CommandFailure>, clap::Error> {
        let command = ServerCommand::from_arg_matches(matches)?;
        Ok(self.check().or_exit(Exit::NodeDied).and_then(|()| match command {
            ServerCommand::Dev(options) => dev::dev(self, &options),
            ServerCommand::Node(options) => node::node(self, &options),
            ServerCommand::Sidecar(options) => sidecar::sidecar(self, &options),
            ServerCommand::Status(options) => status::status(&options),
            ServerCommand::Ring(options) => ring::ring(&options),
            ServerCommand::Transfers(options) => transfers::transfers(&options),
            ServerCommand::Config(options) => settings::config(&options),
            ServerCommand::Repair(options) => repair::repair(options),
            ServerCommand::Wait(options) => wait::wait(&options),
            ServerCommand::Leave(options) => leave::leave(&options),
            ServerCommand::Certs(options) => certs::certs(&options),
            ServerCommand::User(options) => user::user(&options),
            ServerCommand::Completions { shell } => {
                let mut script = Vec::new();
                clap_complete::generate(shell, &mut line, program(), &mut script);
                exit::say(String::from_utf8_lossy(&script).trim_end());
                Ok(Exit::Ok)
            }
        }))
    }
}

/// Puts the program's name into the examples of each command.
fn with_own_name(command: Command) -> Command {
    let examples = command.get_after_help().map(ToString::to_string);
    let examples = examples.map(|it| it.replace("peer-ring ", &format!("{} ", program())));
    examples.into_iter().fold(command, Command::after_help).mut_subcommands(with_own_name)
}

/// Prints the help, the version, or what is wrong with the command line.
fn refuse(error: &clap::Error) -> ExitCode {
    // There is nowhere to report a failure.
    let _ = error.print();
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => Exit::Ok.into(),
        _ => Exit::Usage.into(),
    }
}
