//! How the process ends: exit codes, and errors as one line with their causes.

use std::fmt::Display;
use std::io::{Error, ErrorKind, Write, stdout};
use std::path::Path;
use std::process::ExitCode;
use std::sync::OnceLock;

use anyhow::anyhow;

use crate::logging;

/// The exit codes, for `--help`.
pub(crate) const HELP: &str = "\
Exit codes:
  0    success
  1    the command failed, or the node rejected it; `wait`: the condition is not met yet
  64   invalid command line
  65   invalid input file
  69   no response from the address
  70   the node stopped unexpectedly
  71   an address or a data directory is in use, or another operating system error
  78   invalid configuration
  130, 143   a second SIGINT or SIGTERM interrupted the shutdown";

/// The exit status of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Success.
    Ok,
    /// The command failed, or a simulated node did something wrong.
    Failed,
    /// A simulated node crashed.
    Crash,
    /// A simulated cluster did not recover.
    Liveness,
    /// A replay diverged from the recording.
    Diverged,
    /// The command line is wrong.
    Usage,
    /// An input file is invalid.
    Data,
    /// The node does not respond.
    Unavailable,
    /// The node stopped unexpectedly.
    NodeDied,
    /// An operating system error, most likely an address in use.
    System,
    /// The configuration is wrong.
    Config,
}

impl Exit {
    /// The exit code, from `sysexits.h` where that defines one.
    #[must_use]
    pub fn code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Failed => 1,
            Self::Crash => 2,
            Self::Liveness => 3,
            Self::Diverged => 4,
            Self::Usage => 64,
            Self::Data => 65,
            Self::Unavailable => 69,
            Self::NodeDied => 70,
            Self::System => 71,
            Self::Config => 78,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

/// The cause of a command's failure, with the exit status.
#[derive(Debug)]
pub struct CommandFailure {
    /// The exit status.
    pub exit: Exit,
    /// The cause.
    pub cause: anyhow::Error,
}

impl CommandFailure {
    /// Puts `context` before the cause, and keeps the exit status.
    #[must_use]
    pub fn context(self, context: impl Display) -> Self {
        Self { cause: self.cause.context(context.to_string()), ..self }
    }
}

impl<E: Into<anyhow::Error>> From<E> for CommandFailure {
    fn from(cause: E) -> Self {
        Self { exit: Exit::Failed, cause: cause.into() }
    }
}

/// Why a server does not start, or has stopped. Its text names the field, file or address at fault.
#[derive(Debug)]
pub struct ServerError(pub(crate) CommandFailure);

impl ServerError {
    /// The code with which [`Server::main`](crate::Server::main) would exit, from `sysexits.h`.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        self.0.exit.code()
    }
}

impl Display for ServerError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&in_full(&self.0.cause))
    }
}

impl std::error::Error for ServerError {}

/// Attaches an exit status to an error.
pub trait OrExit<T> {
    /// The value, or a failure that ends the process with `exit`.
    fn or_exit(self, exit: Exit) -> Result<T, CommandFailure>;
}

impl<T, E: Into<anyhow::Error>> OrExit<T> for Result<T, E> {
    fn or_exit(self, exit: Exit) -> Result<T, CommandFailure> {
        self.map_err(|cause| CommandFailure { exit, cause: cause.into() })
    }
}

static PROGRAM: OnceLock<String> = OnceLock::new();

/// Sets the program's name, unless it has been used.
pub(crate) fn set_program(name: &str) {
    PROGRAM.get_or_init(|| name.to_owned());
}

/// The program's name: the one that was set, or that of its file.
pub(crate) fn program() -> &'static str {
    let of_file =
        || Some(Path::new(&std::env::args_os().next()?).file_name()?.to_str()?.to_owned());
    PROGRAM.get_or_init(|| of_file().unwrap_or_else(|| "peer-ring".to_owned()))
}

/// The error from a failed write to standard output.
static UNSAID: OnceLock<Error> = OnceLock::new();

/// Returns the exit code, after printing any failure to standard error.
pub fn conclude(outcome: Result<Exit, CommandFailure>) -> ExitCode {
    let exit = match outcome.and_then(all_is_said) {
        Ok(exit) => exit,
        Err(CommandFailure { exit, cause }) => {
            complain(in_full(&cause));
            exit
        }
    };
    logging::finish();
    exit.into()
}

/// Formats an error and its causes without repetition: some errors already include their causes.
pub fn in_full(error: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        if !text.contains(&cause) {
            text += if text.is_empty() { "" } else { ": " };
            text += &cause;
        }
    }
    text
}

/// Fails the command if its output could not be written.
fn all_is_said(exit: Exit) -> Result<Exit, CommandFailure> {
    match UNSAID.get() {
        Some(error) if exit == Exit::Ok => {
            Err(anyhow!("the standard output: {error}")).or_exit(Exit::System)
        }
        Some(_) | None => Ok(exit),
    }
}

/// Prints a line to standard output. A closed pipe is not an error.
pub fn say(what: impl Display) {
    if let Err(error) = writeln!(stdout(), "{what}")
        && error.kind() != ErrorKind::BrokenPipe
    {
        UNSAID.get_or_init(|| error);
    }
}

/// Prints a line to standard error, prefixed with the program's name.
pub fn complain(what: impl Display) {
    logging::say(&format!("{}: {what}", program()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_that_was_said_is_not_said_again() {
        let cause = anyhow!("no room").context("cannot write: no room").context("stopped");
        assert_eq!(in_full(&cause), "stopped: cannot write: no room");
    }
}
