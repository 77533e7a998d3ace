//! `zookeeper`: each node keeps an ephemeral znode below a path, for as long as its session lives.
//!
//! A node opens a session, watches the path, lists it, and creates `<path>/<name>` with its
//! [`Sighting`]: in this order, so that no change is missed. The watch shows which child to read
//! again. If the session is lost, the node opens a new one and registers again. If only the
//! connection is lost, the session continues on the next connection. The node then watches and
//! lists the path again, because ZooKeeper drops the events in between (ZOOKEEPER-4698) and the
//! client forgets the watch.
//!
//! While ZooKeeper is unavailable, no node is reported lost. A stopping node deletes its znode. A
//! killed node's znode remains until its session expires. That delay is harmless, because links and
//! probes detect failures. A node that starts while its predecessor's session is alive replaces the
//! znode.
//!
//! Needs ZooKeeper 3.6 or later. [`Registry`](peer_ring_discovery_core::registry::Registry) makes
//! the decisions, and `session` performs the I/O.

mod session;
mod settings;

use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring_core::membership::Sighting;

use crate::registry::keep_in;
use crate::{Facts, Source, SourceError};

pub use settings::{Access, Settings};

/// Announces a node in ZooKeeper and reports the other nodes.
///
/// ```no_run
/// # use peer_ring_core::{id::NodeName, membership::Sighting};
/// use peer_ring_discovery::{Facts, Source, zookeeper};
///
/// # tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
/// let settings = zookeeper::Settings { servers: vec!["10.0.0.5:2181".into()], ..Default::default() };
/// settings.check()?;
/// let own = Sighting::new(NodeName::new("n1")?, "10.0.0.1:7601");
/// let (facts, mut said) = Facts::channel();
/// tokio::spawn(Box::new(zookeeper::ZooKeeper::new(settings, own)).run(facts));
/// while let Some(fact) = said.recv().await {
///     println!("{fact:?}");
/// }
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct ZooKeeper {
    settings: Settings,
    own: Sighting,
}

impl ZooKeeper {
    /// A source that announces `own`. Check the settings first.
    #[must_use]
    pub fn new(settings: Settings, own: Sighting) -> Self {
        Self { settings, own }
    }
}

impl Source for ZooKeeper {
    fn run(self: Box<Self>, facts: Facts) -> BoxFuture<'static, Result<(), SourceError>> {
        async move {
            let backoff = self.settings.backoff.clone();
            let ensemble = session::Ensemble::new(self.settings, self.own.clone());
            keep_in(ensemble, self.own, &backoff, facts).await
        }
        .boxed()
    }
}
