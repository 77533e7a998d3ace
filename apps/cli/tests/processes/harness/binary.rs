//! Starts the binary. Only the peer-ring variables that a test gives are set.

use std::process::{Command, Stdio};

use peer_ring_testkit::PATIENCE;
use peer_ring_testkit::process::Process;

/// Starts the binary with `arguments`.
pub fn start(arguments: &[&str], variables: &[(&str, &str)]) -> Process {
    Process::start(command(arguments).envs(variables.iter().copied()))
}

/// Starts the binary with standard output and standard error redirected.
pub fn start_writing_to(arguments: &[&str], [stdout, stderr]: [Stdio; 2]) -> Process {
    spawn(arguments, [Stdio::null(), stdout, stderr])
}

/// Starts the binary with a pipe to its standard input.
pub fn start_told(arguments: &[&str]) -> Process {
    spawn(arguments, [Stdio::piped(), Stdio::piped(), Stdio::piped()])
}

/// Runs the binary to completion, and returns its exit code and output.
pub fn run(arguments: &[&str]) -> (Option<i32>, String) {
    // A simulation gets only the cores that other tests leave idle.
    let patience = if arguments.first() == Some(&"sim") { PATIENCE * 7 } else { PATIENCE };
    start(arguments, &[]).ended(patience)
}

/// Starts the binary with `folder` as its working directory.
#[cfg(feature = "sim")]
pub fn start_in(folder: &std::path::Path, arguments: &[&str]) -> Process {
    Process::start(command(arguments).current_dir(folder))
}

fn spawn(arguments: &[&str], [stdin, stdout, stderr]: [Stdio; 3]) -> Process {
    Process::of(command(arguments).stdin(stdin).stdout(stdout).stderr(stderr).spawn().unwrap())
}

fn command(arguments: &[&str]) -> Command {
    // A simulation takes every core that it gets, and the nodes of other tests have deadlines.
    let mut command = Command::new("nice");
    let niceness = if arguments.first() == Some(&"sim") { "19" } else { "0" };
    command.args(["-n", niceness, env!("CARGO_BIN_EXE_peer-ring")]).args(arguments);
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("PEER_RING_")) {
        command.env_remove(name);
    }
    command
}
