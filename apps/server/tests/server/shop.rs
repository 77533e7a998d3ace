//! An app with a block of settings, and a node that runs it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use peer_ring::{App, Key, Plan, Records};
use peer_ring_server::{Problems, RunningServer, Section, Server};
use peer_ring_testkit::http::Client;
use peer_ring_testkit::ports::free_address;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::runtime::Runtime;

/// Adds `step` to the counter that a command names.
#[derive(Clone)]
pub struct Shop {
    pub step: u64,
}

impl App for Shop {
    const NAME: &'static str = "shop";
    type Command = String;
    type Reply = u64;

    fn key(name: &String) -> Key {
        Key::from(name)
    }

    fn plan(&self, _: &String) -> Plan {
        Plan::change(3)
    }

    fn handle(&mut self, records: &mut Records<'_>, name: String) -> u64 {
        let total = records.get_as::<u64>(&name).unwrap_or(0) + self.step;
        records.put_as(&name, &total);
        total
    }
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    pub step: u64,
    pub step_max: Option<u64>,
    pub cart_ttl_ms: u64,
    pub greeting: String,
    pub prices: BTreeMap<String, u64>,
    pub token: Option<String>,
}

impl Section for Settings {
    const NAME: &'static str = "shop";
    const RELOADED: &'static [&'static str] = &["step_max", "prices", "token"];
    const SECRETS: &'static [&'static str] = &["token"];

    fn check(&self, problems: &mut Problems) {
        if self.step_max.is_some_and(|max| self.step > max) {
            problems.add("step", "is above step_max");
        }
    }
}

pub fn server() -> Server {
    Server::new().app_with(|settings: &Settings| Shop { step: settings.step })
}

/// The file and the ports of a cluster of one node.
pub struct Place {
    pub folder: TempDir,
    pub runtime: Runtime,
    peers: SocketAddr,
    http: SocketAddr,
    pub resp: Option<SocketAddr>,
}

impl Place {
    pub fn new() -> Self {
        let (folder, runtime) = (tempfile::tempdir().unwrap(), Runtime::new().unwrap());
        Self { folder, runtime, peers: free_address(), http: free_address(), resp: None }
    }

    /// Writes the file, with `more` from its fifth line on.
    pub fn write(&self, more: &str) -> PathBuf {
        let (Self { peers, http, .. }, file) = (self, self.folder.path().join("node.yml"));
        let resp = self.resp.map_or("null".to_owned(), |it| format!("'{it}'"));
        let text = format!(
            "node: {{name: n1, threads: 1}}\nlisten: {{peers: '{peers}', http: '{http}', resp: {resp}}}\n\
             ring: {{partitions: 4}}\ndiscovery: {{static: {{members: [{{name: n1, address: '{peers}'}}]}}}}\n{more}"
        );
        std::fs::write(&file, text).unwrap();
        file
    }

    pub fn start(&self, server: Server, more: &str) -> RunningServer {
        self.start_with(server.variables(&[]), more)
    }

    /// Starts a server that has its variables.
    pub fn start_with(&self, server: Server, more: &str) -> RunningServer {
        let server = server.config(self.write(more));
        // A task of the program can own the server.
        let start = self.runtime.spawn(async move {
            let running = server.start().await.unwrap();
            running.ready().await.unwrap();
            running
        });
        self.runtime.block_on(start).unwrap()
    }

    /// The exit code and the text of the error with which `server` does not start.
    pub fn refusal(&self, server: Server, more: &str) -> (u8, String) {
        let error = self
            .runtime
            .block_on(server.variables(&[]).config(self.write(more)).start())
            .err()
            .unwrap();
        (error.exit_code(), error.to_string())
    }

    pub fn client(&self) -> Client {
        Client::new(self.http)
    }
}
