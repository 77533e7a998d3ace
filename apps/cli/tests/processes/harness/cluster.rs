//! Three nodes, each with its own process and configuration file.

use std::fmt::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use peer_ring_testkit::http::Client;
use peer_ring_testkit::ports;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};
use tempfile::TempDir;

use super::binary;

/// How long a dead node may go undetected.
pub const DOWN_AFTER: Duration = Duration::from_millis(1_000);

/// How long a request may take.
pub const TIMEOUT: Duration = Duration::from_millis(1_000);

/// Three nodes, some of which may be stopped.
pub struct Cluster {
    folder: TempDir,
    ports: u16,
    nodes: [Option<Process>; 3],
}

impl Cluster {
    /// Three nodes that run and are ready.
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// The same with `more` in each configuration.
    pub fn start_with(more: &str) -> Self {
        let mut cluster = Self::stopped();
        (0..3).for_each(|at| cluster.write_config(at, more));
        (0..3).for_each(|at| cluster.launch(at));
        (0..3).for_each(|at| cluster.wait_ready(at));
        cluster
    }

    /// Three stopped nodes.
    pub fn stopped() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let cluster = Self { folder, ports: ports::free(9), nodes: [None, None, None] };
        (0..3).for_each(|at| cluster.write_config(at, ""));
        cluster
    }

    /// Starts a node.
    pub fn launch(&mut self, at: usize) {
        let config = self.config(at);
        self.nodes[at] = Some(binary::start(&["node", "--config", config.to_str().unwrap()], &[]));
    }

    /// Starts a node whose log goes elsewhere.
    pub fn launch_logging_to(&mut self, at: usize, log: impl Into<Stdio>) {
        let config = self.config(at);
        let arguments = ["node", "--config", config.to_str().unwrap()];
        let outputs = [Stdio::null(), log.into()];
        self.nodes[at] = Some(binary::start_writing_to(&arguments, outputs));
    }

    /// Waits until a node says that it is ready.
    pub fn wait_ready(&self, at: usize) {
        let mut client = self.http(at);
        until(&format!("n{} is ready", at + 1), PATIENCE, || {
            client.get("/readyz").is_some_and(|answer| answer.status == 200)
        });
    }

    /// Kills a node, as does `kill -9`.
    pub fn kill(&mut self, at: usize) {
        self.nodes[at] = None;
    }

    /// Takes a node's process out of the cluster, still running.
    pub fn take(&mut self, at: usize) -> Process {
        self.nodes[at].take().unwrap()
    }

    /// Sends a running node a signal, by its name.
    pub fn signal(&self, at: usize, name: &str) {
        self.nodes[at].as_ref().unwrap().signal(name);
    }

    /// Runs a command against a node. Returns its exit code and output.
    pub fn command(&self, at: usize, words: &str) -> (Option<i32>, String) {
        let line = format!("{words} --address {}", self.http_address(at));
        binary::run(&line.split(' ').collect::<Vec<_>>())
    }

    /// A running node's output so far.
    pub fn said(&self, at: usize) -> String {
        self.nodes[at].as_ref().map(Process::said).unwrap_or_default()
    }

    /// A client of a node's HTTP front.
    pub fn http(&self, at: usize) -> Client {
        Client::new(self.http_address(at))
    }

    /// Where a node serves HTTP.
    pub fn http_address(&self, at: usize) -> SocketAddr {
        self.address(3 + at)
    }

    /// Where a node serves the Redis protocol.
    pub fn resp(&self, at: usize) -> SocketAddr {
        self.address(6 + at)
    }

    /// The number of records on a node, or `None` if it is not reported.
    pub fn records(&self, at: usize) -> Option<u64> {
        self.metric(at, "records")
    }

    /// A node's metric without labels, or `None` if it is not reported.
    pub fn metric(&self, at: usize, name: &str) -> Option<u64> {
        self.http(at).metric(&format!("peer_ring_{name}"))
    }

    /// A node's configuration.
    pub fn config(&self, at: usize) -> PathBuf {
        self.folder.path().join(format!("n{}.yml", at + 1))
    }

    /// Writes a node's configuration, with `more` appended. `{own}` in it is a path for this node alone.
    pub fn write_config(&self, at: usize, more: &str) {
        let mut text = format!(
            "cluster: test\nnode: {{name: n{}, threads: 1}}\nlisten: {{peers: '{}', http: '{}', \
             resp: '{}'}}\n",
            at + 1,
            self.address(at),
            self.address(3 + at),
            self.resp(at)
        );
        text += "discovery:\n  static:\n    members:\n";
        for member in 0..3 {
            let address = self.address(member);
            writeln!(text, "    - {{name: n{}, address: '{address}'}}", member + 1).unwrap();
        }
        if !more.contains("requests:") {
            writeln!(text, "requests: {{timeout_ms: {}}}", TIMEOUT.as_millis()).unwrap();
        }
        if !more.contains("membership:") {
            let down = DOWN_AFTER.as_millis();
            writeln!(text, "membership: {{probe_interval_ms: 100, suspect_after_ms: 300, down_after_ms: {down}}}").unwrap();
        }
        if !more.contains("links:") {
            text += "links: {backoff_max_ms: 200, conflict_timeout_ms: 500}\n";
        }
        let own = self.folder.path().join(format!("n{}", at + 1));
        std::fs::write(self.config(at), text + &more.replace("{own}", own.to_str().unwrap()))
            .unwrap();
    }

    fn address(&self, offset: usize) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.ports + u16::try_from(offset).unwrap()))
    }
}
