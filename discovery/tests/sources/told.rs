//! A running source and the facts that it has reported.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use peer_ring_core::id::NodeName;
use peer_ring_core::membership::{Fact, Sighting};
use peer_ring_discovery::{Facts, Source, SourceError};
use tokio::sync::mpsc::Receiver;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// The timeout for any expected event.
pub const WAIT_MAX: Duration = Duration::from_secs(30);

/// A node of this name and address.
pub fn node(name: &str, address: &str) -> Sighting {
    Sighting::new(NodeName::new(name).unwrap(), address)
}

/// A running source and the view built from its facts.
pub struct Told {
    said: Option<Receiver<Fact>>,
    run: JoinHandle<Result<(), SourceError>>,
    /// The current nodes and their addresses.
    pub nodes: BTreeMap<String, Sighting>,
    /// How many times the source reported that it settled.
    pub settled: usize,
    /// All nodes ever reported lost, in order.
    pub lost: Vec<String>,
}

impl Told {
    pub fn by(source: impl Source) -> Self {
        let _ = tracing_subscriber::fmt().with_test_writer().try_init();
        let (facts, said) = Facts::channel();
        let run = tokio::spawn(Box::new(source).run(facts));
        Self { said: Some(said), run, nodes: BTreeMap::new(), settled: 0, lost: Vec::new() }
    }

    fn take(&mut self, fact: Fact) {
        match fact {
            Fact::Seen(node) => {
                self.nodes.insert(node.name.to_string(), node);
            }
            Fact::Lost(name) => {
                self.lost.push(name.to_string());
                self.nodes.remove(name.as_str());
            }
            Fact::Settled => self.settled += 1,
        }
    }

    /// `name=address` of each current node.
    pub fn view(&self) -> Vec<String> {
        self.nodes.values().map(|node| format!("{}={}", node.name, node.address)).collect()
    }

    /// Waits until the source has settled and the nodes are exactly `view`. Returns the time taken.
    pub async fn until(&mut self, view: &[&str]) -> Duration {
        let start = Instant::now();
        while self.settled == 0 || self.view() != view {
            let left = WAIT_MAX.saturating_sub(start.elapsed());
            let said = self.said.as_mut().expect("the source was not stopped");
            match timeout(left, said.recv()).await {
                Ok(Some(fact)) => self.take(fact),
                Ok(None) => panic!("the source ended; {:?}, wanted {view:?}", self.view()),
                Err(_) => panic!("{:?} (settled: {}), wanted {view:?}", self.view(), self.settled),
            }
        }
        start.elapsed()
    }

    /// Receives facts until `holds` is true.
    pub async fn until_it(&mut self, holds: impl Fn(&Self) -> bool) {
        let start = Instant::now();
        while !holds(self) {
            let left = WAIT_MAX.saturating_sub(start.elapsed());
            let said = self.said.as_mut().expect("the source was not stopped");
            match timeout(left, said.recv()).await {
                Ok(Some(fact)) => self.take(fact),
                Ok(None) => panic!("the source ended"),
                Err(_) => panic!("waited in vain; {:?}, lost {:?}", self.view(), self.lost),
            }
        }
    }

    /// Receives facts for `span`.
    pub async fn listen(&mut self, span: Duration) {
        let end = tokio::time::Instant::now() + span;
        let said = self.said.as_mut().expect("the source was not stopped");
        let mut facts = Vec::new();
        while let Ok(fact) = tokio::time::timeout_at(end, said.recv()).await {
            facts.push(fact.expect("the source works still"));
        }
        for fact in facts {
            self.take(fact);
        }
    }

    /// Simulates a clean shutdown: the node stops listening, and the source deregisters.
    pub async fn leave(mut self) {
        self.said = None;
        timeout(Duration::from_secs(5), self.run)
            .await
            .expect("goodbye is bounded")
            .unwrap()
            .unwrap();
    }

    /// Simulates a crash: the source does not deregister.
    pub async fn die(self) {
        self.run.abort();
        let _ = self.run.await;
    }

    /// Why the source ended.
    pub async fn error(self) -> String {
        let end = timeout(WAIT_MAX, self.run).await.expect("the source ends").unwrap();
        end.unwrap_err().to_string()
    }
}
