//! A client of the programs' JSON routes.

use peer_ring_testkit::http::{Answer, Client};
use peer_ring_testkit::{PATIENCE, until};

/// An HTTP client that keeps its connection. The status of an answer is zero if there was none.
pub struct Http {
    pub address: String,
    client: Client,
}

impl Http {
    pub fn new(address: impl Into<String>) -> Self {
        let address = address.into();
        let client = Client::new(address.parse().unwrap());
        Self { address, client: client.with_header("content-type: application/json") }
    }

    pub fn get(&mut self, path: &str) -> Answer {
        self.ask("GET", path, "")
    }

    pub fn ask(&mut self, method: &str, path: &str, body: impl ToString) -> Answer {
        let answer = self.client.ask(method, path, &body.to_string()).unwrap_or_default();
        assert_eq!(answer.header("transfer-encoding"), None);
        answer
    }

    /// A metric of the node that has no labels.
    pub fn metric(&mut self, name: &str) -> u64 {
        self.client.metric(&format!("peer_ring_{name}")).unwrap()
    }

    /// Waits until the ring has so many members, and all have their data.
    pub fn until_replicated(&mut self, members: usize) {
        until(&format!("{} has {members} whole members", self.address), PATIENCE, || {
            self.get("/v1/ring").json()["members"]
                .as_array()
                .is_some_and(|all| all.len() == members)
                && self.get("/v1/replicated").status == 200
        });
    }
}
