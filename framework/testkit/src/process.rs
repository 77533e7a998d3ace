//! A child process. Its output is captured, and it is killed on drop.

use std::fs::DirEntry;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crate::{PATIENCE, until};

/// A child process. A failing test prints its output.
pub struct Process {
    child: Child,
    said: Arc<Mutex<String>>,
}

impl Process {
    /// Starts a command without input, and captures both its outputs.
    pub fn start(command: &mut Command) -> Self {
        let command = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Self::of(command.spawn().unwrap())
    }

    /// Takes over a child, and captures those of its outputs that are still pipes.
    pub fn of(mut child: Child) -> Self {
        let said = Arc::default();
        child.stdout.take().into_iter().for_each(|output| capture(output, &said));
        child.stderr.take().into_iter().for_each(|output| capture(output, &said));
        Self { child, said }
    }

    /// Writes a line to standard input.
    pub fn tell(&mut self, line: &str) {
        writeln!(self.child.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    /// The output so far, from both standard output and standard error.
    pub fn said(&self) -> String {
        self.said.lock().unwrap().clone()
    }

    /// Waits for the process to exit, and returns its exit code and output.
    #[track_caller]
    pub fn ended(mut self, timeout: Duration) -> (Option<i32>, String) {
        until("a process ends by itself", timeout, || self.child.try_wait().unwrap().is_some());
        // The last output may still be in the pipe.
        until("its outputs are closed", PATIENCE, || Arc::strong_count(&self.said) == 1);
        (self.child.wait().unwrap().code(), self.said())
    }

    /// Sends it a signal, such as `STOP`.
    pub fn signal(&self, name: &str) {
        signal(&self.child, name);
    }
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

/// Sends a signal to a child. After `STOP` it waits until every thread stands still, where the system shows that.
pub(crate) fn signal(child: &Child, name: &str) {
    let kill = format!("kill -s {name} {}", child.id());
    assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success(), "{kill}");
    let runs = |thread: DirEntry| {
        let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        stat.rsplit_once(") ").is_some_and(|(_, state)| !state.starts_with(['T', 'Z']))
    };
    let threads = || std::fs::read_dir(format!("/proc/{}/task", child.id())).into_iter().flatten();
    until("it stands still", PATIENCE, || name != "STOP" || !threads().flatten().any(runs));
}

fn capture(output: impl Read + Send + 'static, said: &Arc<Mutex<String>>) {
    let said = Arc::clone(said);
    thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            let mut said = said.lock().unwrap();
            said.push_str(&line);
            said.push('\n');
        }
    });
}
