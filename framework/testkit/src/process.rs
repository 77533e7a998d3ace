//! A process of the binary. Its output is captured, and it is killed on drop.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use super::until;

/// A process of the binary.
pub struct Process {
    child: Child,
    input: Option<ChildStdin>,
    said: Arc<Mutex<String>>,
}

impl Process {
    /// Starts the binary with `arguments`. Only the given peer-ring variables are set.
    pub fn start(arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::spawn(arguments, variables, Stdio::null(), [Stdio::piped(), Stdio::piped()])
    }

    /// Starts the binary with standard output and standard error redirected.
    pub fn start_writing_to(arguments: &[&str], outputs: [Stdio; 2]) -> Self {
        Self::spawn(arguments, &[], Stdio::null(), outputs)
    }

    /// Starts the binary with a pipe to its standard input.
    pub fn start_told(arguments: &[&str]) -> Self {
        Self::spawn(arguments, &[], Stdio::piped(), [Stdio::piped(), Stdio::piped()])
    }

    fn spawn(
        arguments: &[&str],
        variables: &[(&str, &str)],
        input: Stdio,
        [stdout, stderr]: [Stdio; 2],
    ) -> Self {
        // A simulation takes every core that it gets, and the nodes of other tests have deadlines.
        let mut command = Command::new("nice");
        let niceness = if arguments.first() == Some(&"sim") { "19" } else { "0" };
        command.args(["-n", niceness, env!("CARGO_BIN_EXE_peer-ring")]);
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("PEER_RING_")) {
            command.env_remove(name);
        }
        command.args(arguments).envs(variables.iter().copied());
        command.stdin(input).stdout(stdout).stderr(stderr);
        let mut child = command.spawn().unwrap();
        let said = Arc::default();
        child.stdout.take().into_iter().for_each(|output| keep(output, &said));
        child.stderr.take().into_iter().for_each(|output| keep(output, &said));
        let input = child.stdin.take();
        Self { child, input, said }
    }

    /// Writes a line to standard input.
    pub fn tell(&mut self, line: &str) {
        writeln!(self.input.as_mut().unwrap(), "{line}").unwrap();
    }

    /// The output so far, from both standard output and standard error.
    pub fn said(&self) -> String {
        self.said.lock().unwrap().clone()
    }

    /// Waits for the process to exit, and returns its exit code and output.
    pub fn ended(mut self, patience: Duration) -> (Option<i32>, String) {
        let mut status: Option<ExitStatus> = None;
        until("a process ends by itself", patience, || {
            status = self.child.try_wait().unwrap();
            status.is_some()
        });
        // The last output may still be in the pipe.
        let said = Arc::clone(&self.said);
        let code = status.and_then(|status| status.code());
        drop(self);
        until("its outputs are closed", Duration::from_secs(5), || Arc::strong_count(&said) == 1);
        let said = said.lock().unwrap().clone();
        (code, said)
    }

    /// Sends it a signal, by its name.
    pub fn signal(&self, name: &str) {
        let pid = self.child.id().to_string();
        let sent = Command::new("kill").args(["-s", name, &pid]).status().unwrap();
        assert!(sent.success());
    }
}

/// Runs the binary to completion, and returns its exit code and output.
pub fn run(arguments: &[&str]) -> (Option<i32>, String) {
    // A simulation gets only the cores that other tests leave idle.
    let patience = if arguments.first() == Some(&"sim") { 600 } else { 30 };
    Process::start(arguments, &[]).ended(Duration::from_secs(patience))
}

impl Drop for Process {
    fn drop(&mut self) {
        if thread::panicking() {
            println!("process {} said:\n{}", self.child.id(), self.said());
        }
        // It may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn keep(output: impl Read + Send + 'static, said: &Arc<Mutex<String>>) {
    let said = Arc::clone(said);
    thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            let mut said = said.lock().unwrap();
            said.push_str(&line);
            said.push('\n');
        }
    });
}
