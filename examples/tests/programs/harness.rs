//! Processes, and an HTTP client.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicU8, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::NamedTempFile;

/// A process that is killed when it is dropped. A failing test prints the end of its log.
pub struct Process {
    pub child: Child,
    log: NamedTempFile,
}

impl Process {
    pub fn start(command: &mut Command) -> Self {
        let log = NamedTempFile::new().unwrap();
        Self { child: command.stderr(log.reopen().unwrap()).spawn().unwrap(), log }
    }

    pub fn signal(&self, name: &str) {
        let kill = format!("kill -{name} {}", self.child.id());
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }

    pub fn said(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Waits for its end, and returns whether it succeeded.
    pub fn ends_well(&mut self) -> bool {
        until("the process ends", || self.child.try_wait().unwrap().is_some());
        self.child.wait().unwrap().success()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let said = self.said();
            let lines: Vec<_> = said.lines().filter(|line| !line.contains("link")).collect();
            println!(
                "process {}:\n{}",
                self.child.id(),
                lines[lines.len().saturating_sub(8)..].join("\n")
            );
        }
        self.child.kill().and_then(|()| self.child.wait()).ok();
    }
}

/// Loopback addresses that no other test has, so that each node can have its default ports.
pub fn ips(count: usize) -> Vec<String> {
    static NEXT: AtomicU8 = AtomicU8::new(0);
    let (run, test) = (std::process::id() % 200 + 20, NEXT.fetch_add(1, Ordering::Relaxed));
    (1..=count).map(|node| format!("127.{run}.{test}.{node}")).collect()
}

#[track_caller]
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < Duration::from_secs(90), "never: {what}");
        sleep(Duration::from_millis(30));
    }
}

/// An HTTP client that keeps its connection.
pub struct Http {
    pub address: String,
    stream: Option<BufReader<TcpStream>>,
}

/// A response. Its status is zero if there was none.
#[derive(Debug, Default)]
pub struct Answer {
    pub status: u16,
    pub content_type: String,
    pub body: String,
}

impl Answer {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    pub fn pair(&self) -> (u16, &str) {
        (self.status, &self.body)
    }
}

impl Http {
    pub fn new(address: impl Into<String>) -> Self {
        Self { address: address.into(), stream: None }
    }

    pub fn get(&mut self, path: &str) -> Answer {
        self.ask("GET", path, "")
    }

    pub fn ask(&mut self, method: &str, path: &str, body: impl ToString) -> Answer {
        self.exchange(method, path, &body.to_string()).unwrap_or_default()
    }

    /// A metric of the node that has no labels.
    pub fn metric(&mut self, name: &str) -> u64 {
        let (text, prefix) = (self.get("/metrics").body, format!("peer_ring_{name} "));
        text.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok()).unwrap()
    }

    /// Waits until the ring has so many members, and all have their data.
    pub fn until_replicated(&mut self, members: usize) {
        until(&format!("{} has {members} whole members", self.address), || {
            self.get("/v1/ring").json()["members"]
                .as_array()
                .is_some_and(|all| all.len() == members)
                && self.get("/v1/replicated").status == 200
        });
    }

    fn exchange(&mut self, method: &str, path: &str, body: &str) -> Option<Answer> {
        let mut stream = self
            .stream
            .take()
            .or_else(|| TcpStream::connect(&self.address).ok().map(BufReader::new))?;
        stream.get_ref().set_read_timeout(Some(Duration::from_secs(90))).ok()?;
        let head = format!(
            "host: test\r\ncontent-type: application/json\r\ncontent-length: {}",
            body.len()
        );
        stream
            .get_mut()
            .write_all(format!("{method} {path} HTTP/1.1\r\n{head}\r\n\r\n{body}").as_bytes())
            .ok()?;
        let mut lines =
            stream.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
        let mut answer =
            Answer { status: lines.next()?.get(9..12)?.parse().ok()?, ..Answer::default() };
        let mut body = Vec::new();
        for line in lines {
            match line.split_once(": ")? {
                ("content-length", length) => body.resize(length.parse().ok()?, 0),
                ("content-type", kind) => kind.clone_into(&mut answer.content_type),
                (name, _) => assert_ne!(name, "transfer-encoding"),
            }
        }
        stream.read_exact(&mut body).ok()?;
        self.stream = Some(stream);
        Some(Answer { body: String::from_utf8(body).ok()?, ..answer })
    }
}
