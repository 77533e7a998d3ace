//! Discovery backends: real servers or test doubles, with fault injection.

pub mod dns;
#[cfg(feature = "etcd")]
pub mod etcd;
pub mod fixed;
pub mod kubernetes;
pub mod swim;
pub mod zookeeper;

use std::net::{Ipv4Addr, SocketAddr};

use tokio::runtime::Runtime;

/// A node's entry in its discovery source.
#[derive(Clone, Debug)]
pub struct Place {
    /// Its name.
    pub name: String,
    /// The peer address. Each node has its own, and a restarted node gets a new one.
    pub ip: Ipv4Addr,
    /// Its port for peers, the same for all nodes of a cluster.
    pub port: u16,
}

impl Place {
    /// Where its peers reach it.
    pub fn peers(&self) -> SocketAddr {
        (self.ip, self.port).into()
    }
}

/// How a source's backend breaks.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// The backend stops listening.
    Dies,
    /// The backend accepts requests and never responds.
    Hangs,
}

/// A discovery source and its backend.
pub trait Backend {
    /// Its block in the configuration of a node: `{name: {..}}`.
    fn block(&self, node: &Place) -> String;

    /// A node is about to start. Not needed where nodes announce themselves.
    fn comes(&mut self, _: &Place) {}

    /// A node is ready, and serves.
    fn serves(&mut self, _: &Place) {}

    /// A node is about to stop, and serves until then.
    fn stops(&mut self, _: &Place) {}

    /// A node has left for good.
    fn goes(&mut self, _: &Place) {}

    /// Injects a fault into the backend.
    fn breaks(&mut self, fault: Fault);

    /// Restores the backend.
    fn mends(&mut self);
}

/// The runtime for the test doubles.
fn runtime() -> Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}
