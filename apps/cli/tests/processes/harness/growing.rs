//! A cluster that grows and shrinks: each node a process with a file for its configuration.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use peer_ring_testkit::http::Client;
use peer_ring_testkit::ports;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::redis::inline::Redis;
use peer_ring_testkit::{PATIENCE, until};
use tempfile::TempDir;

use super::binary;

/// The maximum number of nodes.
pub const NODES_MAX: usize = 5;

/// The nodes of one cluster, some of which may be stopped. Each lists the nodes before it.
pub struct Growing {
    folder: TempDir,
    ports: u16,
    nodes: BTreeMap<usize, Process>,
    more: String,
}

impl Growing {
    /// A stopped cluster with `more` added to each configuration. In `more`, `{at}` becomes the
    /// node's number and `{folder}` a shared folder.
    pub fn new(more: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let ports = ports::free(u16::try_from(3 * NODES_MAX).unwrap());
        Self { folder, ports, nodes: BTreeMap::new(), more: more.to_owned() }
    }

    /// Replaces `more` for the nodes that are launched from now on.
    pub fn configure(&mut self, more: &str) {
        more.clone_into(&mut self.more);
    }

    /// Starts node `at`, counting from 0.
    pub fn launch(&mut self, at: usize) {
        self.launch_with(at, &[]);
    }

    /// Starts node `at` with these variables.
    pub fn launch_with(&mut self, at: usize, variables: &[(&str, &str)]) {
        let config = self.write_config(at);
        let process = binary::start(&["node", "--config", config.to_str().unwrap()], variables);
        self.nodes.insert(at, process);
    }

    /// Where node `at` listens for peers.
    pub fn peers(&self, at: usize) -> SocketAddr {
        self.address(at)
    }

    /// Kills a node, as does `kill -9`.
    pub fn kill(&mut self, at: usize) {
        self.nodes.remove(&at);
    }

    /// Kills a node, and starts it again when the first node has lost its links to it.
    pub fn restart(&mut self, at: usize) {
        self.kill(at);
        let link = format!("peer_ring_link_up{{peer=\"n{}\",lane=\"foreground\"}}", at + 1);
        until("its link is lost", PATIENCE, || self.metric(0, &link) != Some(1));
        self.launch(at);
    }

    /// Takes a node's process out of the cluster, still running.
    pub fn take(&mut self, at: usize) -> Process {
        self.nodes.remove(&at).unwrap()
    }

    /// A node's output since its last launch.
    pub fn said(&self, at: usize) -> String {
        self.nodes[&at].said()
    }

    /// The nodes that run.
    pub fn running(&self) -> Vec<usize> {
        self.nodes.keys().copied().collect()
    }

    /// Where a node serves HTTP.
    pub fn http(&self, at: usize) -> SocketAddr {
        self.address(NODES_MAX + at)
    }

    /// Where a node serves the Redis protocol.
    pub fn resp(&self, at: usize) -> SocketAddr {
        self.address(2 * NODES_MAX + at)
    }

    /// A client of a node's HTTP front.
    pub fn client(&self, at: usize) -> Client {
        Client::new(self.http(at))
    }

    /// A client of a node's Redis front.
    pub fn redis(&self, at: usize) -> Redis {
        Redis::at(self.resp(at).port())
    }

    /// A node's metric, or `None` if it is not reported.
    pub fn metric(&self, at: usize, name: &str) -> Option<u64> {
        self.client(at).metric(name)
    }

    /// Waits until the members are exactly the running nodes, and all data is replicated.
    pub fn wait_replicated(&self) {
        let nodes = self.running();
        until(&format!("{} nodes have all that they are to have", nodes.len()), PATIENCE, || {
            nodes.iter().all(|at| {
                self.metric(*at, "peer_ring_ring_members") == Some(nodes.len() as u64)
                    && self.client(*at).get("/v1/replicated").is_some_and(|it| it.status == 200)
            })
        });
    }

    /// Waits until the ring is moving and this node has data to send or receive.
    pub fn wait_moving(&self, at: usize) {
        until(&format!("n{} is in the middle of a move", at + 1), PATIENCE, || {
            self.metric(at, "peer_ring_ring_moving") == Some(1)
                && (0..NODES_MAX).any(|other| {
                    self.nodes.contains_key(&other)
                        && self.metric(other, "peer_ring_replicas_pending").unwrap_or(0) > 0
                        && self.metric(other, "peer_ring_transfer_records_in_total").unwrap_or(0)
                            > 0
                })
        });
    }

    /// A node's configuration, once it was launched.
    pub fn config(&self, at: usize) -> PathBuf {
        self.folder.path().join(format!("n{}.yml", at + 1))
    }

    fn write_config(&self, at: usize) -> PathBuf {
        let mut text = format!(
            "cluster: test\nnode: {{name: n{}, threads: 1}}\nlisten: {{peers: '{}', http: '{}', \
             resp: '{}'}}\n",
            at + 1,
            self.address(at),
            self.http(at),
            self.resp(at),
        );
        text += "discovery:\n  static:\n    members:\n";
        for member in 0..=at {
            let address = self.address(member);
            writeln!(text, "    - {{name: n{}, address: '{address}'}}", member + 1).unwrap();
        }
        text += "requests: {timeout_ms: 5000}\n";
        text +=
            "membership: {probe_interval_ms: 100, suspect_after_ms: 300, down_after_ms: 1000}\n";
        text += "links: {backoff_max_ms: 200, conflict_timeout_ms: 500}\n";
        let folder = self.folder.path();
        text += &self.more.replace("{at}", &(at + 1).to_string());
        let text = text.replace("{folder}", folder.to_str().unwrap());
        let file = self.config(at);
        std::fs::write(&file, text).unwrap();
        file
    }

    fn address(&self, offset: usize) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.ports + u16::try_from(offset).unwrap()))
    }
}
