//! `etcd`: each node keeps a key under a prefix, for as long as its lease lives.
//!
//! A node watches the prefix and then lists it, so that it misses no change. It takes a lease,
//! writes its [`Sighting`] under `<prefix><name>` with that lease, and keeps the lease alive. A
//! watch that fell behind, a broken session and an etcd member without a leader are all handled
//! alike: connect to the next endpoint, watch and list again, and report the differences. An
//! expired or revoked lease is replaced, and the key is rewritten with the new lease.
//!
//! While etcd is unavailable, no node is reported lost and earlier facts stay valid. A stopping
//! node revokes its lease, which deletes its key immediately. A killed node's key remains until its
//! lease expires. That delay is harmless, because links and probes detect failures.
//!
//! If two nodes have the same name, the later one holds the key and the other logs the conflict.
//!
//! [`Registry`](peer_ring_discovery_core::registry::Registry) makes the decisions, `session`
//! performs the I/O, and `trouble` classifies errors.

mod session;
mod settings;
mod trouble;

use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring_core::membership::Sighting;

use crate::registry::keep_in;
use crate::{Facts, Source, SourceError};

pub use settings::Settings;

/// Announces a node in etcd and reports the other nodes.
///
/// ```no_run
/// # use peer_ring_core::{id::NodeName, membership::Sighting};
/// use peer_ring_discovery::{Facts, Source, etcd};
///
/// # tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
/// let settings = etcd::Settings { endpoints: vec!["http://10.0.0.5:2379".into()], ..Default::default() };
/// settings.check()?;
/// let own = Sighting::new(NodeName::new("n1")?, "10.0.0.1:7601");
/// let (facts, mut said) = Facts::channel();
/// tokio::spawn(Box::new(etcd::Etcd::new(settings, own)).run(facts));
/// while let Some(fact) = said.recv().await {
///     println!("{fact:?}");
/// }
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Etcd {
    settings: Settings,
    own: Sighting,
}

impl Etcd {
    /// A source that announces `own`. Check the settings first.
    #[must_use]
    pub fn new(settings: Settings, own: Sighting) -> Self {
        Self { settings, own }
    }
}

impl Source for Etcd {
    fn run(self: Box<Self>, facts: Facts) -> BoxFuture<'static, Result<(), SourceError>> {
        async move {
            let backoff = self.settings.backoff.clone();
            let members = session::Members::new(self.settings, self.own.clone());
            keep_in(members, self.own, &backoff, facts).await
        }
        .boxed()
    }
}
