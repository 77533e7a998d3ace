//! Node discovery: sources of membership facts.
//!
//! A [`Source`] reports which nodes exist and where ([`Fact`]s) for as long as the node runs. It
//! does not report whether a node is alive; links and probes detect that. One block of the node's
//! configuration selects the source. [`Static`] and [`Addresses`] are always available, and each
//! other source is behind a feature of this crate.
//!
//! A source backed by a server retries for as long as the node listens. Its facts stay valid during
//! an outage, and afterwards it reports the differences. This crate performs the I/O. The decision
//! logic is in `peer-ring-discovery-core`, which the simulator also runs. A source that knows only
//! addresses asks the nodes for their names with [`Facts::who_is_at`].
//!
//! | source | feature | reports |
//! |---|---|---|
//! | [`Static`] | | the members listed in the configuration |
//! | [`Addresses`] | | the nodes at some addresses, which are asked for their names |
//! | `dns` | `dns` | the nodes in a name's records, by name or by address |
//! | `swim` | `swim` | the nodes found by gossip; needs two addresses |
//! | `etcd` | `etcd` | the nodes with a key under a prefix |
//! | `zookeeper` | `zookeeper` | the nodes with an ephemeral znode below a path |
//! | `kubernetes` | `kubernetes` | the pods of a service or a label selector |
//!
//! ```
//! use peer_ring_core::id::NodeName;
//! use peer_ring_core::membership::{Fact, Sighting};
//! use peer_ring_discovery::{Facts, Source, Static};
//!
//! # tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
//! let n1 = Sighting::new(NodeName::new("n1")?, "127.0.0.1:7601");
//! let (facts, mut said) = Facts::channel();
//! tokio::spawn(Box::new(Static::new(vec![n1.clone()])).run(facts));
//! assert_eq!(said.recv().await, Some(Fact::Seen(n1)));
//! assert_eq!(said.recv().await, Some(Fact::Settled));
//! # Ok::<(), peer_ring_core::id::BadName>(())
//! # })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![deny(missing_docs)]

mod addresses;
#[cfg(feature = "_backend")]
mod backend;
#[cfg(feature = "dns")]
pub mod dns;
#[cfg(feature = "etcd")]
pub mod etcd;
#[cfg(feature = "_backend")]
mod files;
mod fixed;
#[cfg(feature = "kubernetes")]
pub mod kubernetes;
#[cfg(feature = "_registry")]
mod login;
#[cfg(feature = "_registry")]
mod registry;
#[cfg(feature = "swim")]
pub mod swim;
mod who;
#[cfg(feature = "zookeeper")]
pub mod zookeeper;

use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use peer_ring_core::id::NodeName;
use peer_ring_core::membership::Fact;
use thiserror::Error;
use tokio::sync::mpsc;

pub use addresses::Addresses;
pub use fixed::Static;
pub use peer_ring_discovery_core::{Backoff, BadSetting};
use who::Nobody;
pub use who::{NoName, WhoIs};

/// The maximum number of facts queued for the node.
const FACTS_MAX: usize = 256;

/// A source of facts about which nodes exist.
pub trait Source: Send + 'static {
    /// Reports the known nodes, then every change, until the node drops the other end of `facts`.
    ///
    /// If the backend fails, the source retries with backoff, and its facts stay valid meanwhile.
    /// It reports [`Fact::Settled`] after all the nodes that it knew at startup.
    ///
    /// # Errors
    /// Returns [`SourceError`] only for failures that retrying cannot fix, such as a wrong
    /// configuration.
    fn run(self: Box<Self>, facts: Facts) -> BoxFuture<'static, Result<(), SourceError>>;

    /// Tells the source that the node does not know how many nodes found a cluster. A source with seeds then reports
    /// [`Fact::Settled`] only when most of them are up, since the node founds no cluster before.
    fn await_seeds(&mut self) {}

    /// Whether it reports [`Fact::Lost`] only for a node that was deleted, and never for one that is merely unreachable. A
    /// member without a data directory is then evicted as soon as it is both lost and down.
    fn knows_of_deletions(&self) -> bool {
        false
    }

    /// Asks whether this node is being removed for good, and so is to hand off its partitions. The future is first polled when
    /// the node is stopped, and must end within seconds.
    fn is_removed(&self) -> BoxFuture<'static, bool> {
        Box::pin(std::future::ready(false))
    }
}

impl Source for Box<dyn Source> {
    fn run(self: Box<Self>, facts: Facts) -> BoxFuture<'static, Result<(), SourceError>> {
        (*self).run(facts)
    }

    fn await_seeds(&mut self) {
        (**self).await_seeds();
    }

    fn knows_of_deletions(&self) -> bool {
        (**self).knows_of_deletions()
    }

    fn is_removed(&self) -> BoxFuture<'static, bool> {
        (**self).is_removed()
    }
}

/// The handle through which a source reports facts and looks up node names.
#[derive(Clone)]
pub struct Facts {
    said: mpsc::Sender<Fact>,
    who_is: Arc<dyn WhoIs>,
}

impl Facts {
    /// Creates a sender of facts and its receiver. The sender cannot look up names; see
    /// [`Facts::asking`].
    #[must_use]
    pub fn channel() -> (Self, mpsc::Receiver<Fact>) {
        let (said, receiver) = mpsc::channel(FACTS_MAX);
        (Self { said, who_is: Arc::new(Nobody) }, receiver)
    }

    /// Adds name lookup through `who_is`, which is a running node or a test stub:
    ///
    /// ```
    /// use futures::future::{BoxFuture, ready};
    /// use peer_ring_core::id::NodeName;
    /// use peer_ring_discovery::{Facts, NoName, WhoIs};
    ///
    /// /// One node, whatever the address.
    /// struct Always(NodeName);
    ///
    /// impl WhoIs for Always {
    ///     fn who_is_at<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<NodeName, NoName>> {
    ///         Box::pin(ready(Ok(self.0.clone())))
    ///     }
    /// }
    ///
    /// # tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
    /// let n1 = NodeName::new("n1").expect("that is a name");
    /// let (facts, _said) = Facts::channel();
    /// assert!(facts.who_is_at("127.0.0.1:7601").await.is_err());
    /// let facts = facts.asking(Always(n1.clone()));
    /// assert_eq!(facts.who_is_at("127.0.0.1:7601").await, Ok(n1));
    /// # });
    /// # Ok::<(), std::io::Error>(())
    /// ```
    #[must_use]
    pub fn asking(self, who_is: impl WhoIs) -> Self {
        Self { who_is: Arc::new(who_is), ..self }
    }

    /// Reports a fact, waiting if the queue is full. Returns whether the node is still listening.
    pub async fn say(&self, fact: Fact) -> bool {
        self.said.send(fact).await.is_ok()
    }

    /// Asks for the name of the node at this peer address, `host:port`. This node responds like any
    /// other.
    ///
    /// The call takes at most the timeout for making a link, plus time in a queue, because a node
    /// limits its concurrent lookups. Results are not cached, because another node may take over
    /// the address.
    ///
    /// # Errors
    /// [`NoName`] shows whether a node of this cluster may still be at the address.
    pub async fn who_is_at(&self, address: &str) -> Result<NodeName, NoName> {
        self.who_is.who_is_at(address).await
    }

    /// Waits until the node stops listening.
    pub async fn closed(&self) {
        self.said.closed().await;
    }
}

impl fmt::Debug for Facts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Facts").field("said", &self.said).finish_non_exhaustive()
    }
}

/// A failure of a source that retrying cannot fix.
#[derive(Debug, Error)]
#[error("discovery by {source_name} cannot work: {reason}")]
pub struct SourceError {
    /// The source, as the configuration calls it.
    pub source_name: &'static str,
    /// What is wrong, and what to do about it.
    pub reason: String,
}
