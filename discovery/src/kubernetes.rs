//! `kubernetes`: the pods behind a headless service, or those with certain labels.
//!
//! Nodes do not announce themselves, because Kubernetes knows its pods. This source lists the
//! `EndpointSlice`s of a service, or the pods that match a label selector, and watches from the
//! listing's version. Bookmarks keep that version current, so a watch that ends or is cut resumes
//! where it stopped. The source lists again only after `410 Gone` or a failed request. While the
//! API server is unavailable, no node is reported lost.
//!
//! A node has the name of its pod. In a `StatefulSet` that name is a seat that outlives the pod.
//! The node's address is the pod's IP, or `<hostname>.<service>.<namespace>.svc`, and a port.
//!
//! | the pod is | the node is | why |
//! |---|---|---|
//! | ready | seen | |
//! | not ready | seen | nodes are ready only after they have found each other, so waiting for readiness would deadlock; for the same reason the service needs `publishNotReadyAddresses: true` if nodes are reached by host name |
//! | terminating, and serving | seen | it still serves requests while it hands off its data |
//! | terminating, and not serving | lost | |
//! | finished, or without an address | lost | |
//!
//! `ready` and `terminating` are in the sighting's metadata. A node that is lost to discovery keeps
//! its links, so it can go on draining while its readiness probe fails.
//!
//! A pod of a `StatefulSet` that is stopped asks whether the set has shrunk below it (`scale`).
//!
//! The service account's token and CA certificate are reread at least once a minute, and
//! immediately after the API server rejects the token.
//!
//! [`PodView`](peer_ring_discovery_core::kubernetes::PodView) makes the decisions, `watch` performs
//! the I/O, and `slices` and `pods` parse the Kubernetes objects.

mod pods;
mod scale;
mod settings;
mod slices;
mod watch;

use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring_core::membership::Sighting;

use crate::backend::keep_at;
use crate::{Facts, Source, SourceError};

pub use settings::{Address, Port, Settings};

/// Reports the pods of a service, or the pods with certain labels.
///
/// ```no_run
/// # use peer_ring_core::{id::NodeName, membership::Sighting};
/// use peer_ring_discovery::{Facts, Source, kubernetes};
///
/// # tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
/// let settings = kubernetes::Settings { service: Some("peer-ring".into()), ..Default::default() };
/// settings.check()?;
/// let own = Sighting::new(NodeName::new("peer-ring-0")?, "10.0.0.1:7601");
/// let (facts, mut said) = Facts::channel();
/// tokio::spawn(Box::new(kubernetes::Kubernetes::new(settings, own)).run(facts));
/// while let Some(fact) = said.recv().await {
///     println!("{fact:?}");
/// }
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Kubernetes {
    settings: Settings,
    own: Sighting,
}

impl Kubernetes {
    /// A source for the node `own`. It warns if `own` is not among the pods. Check the settings
    /// first.
    #[must_use]
    pub fn new(settings: Settings, own: Sighting) -> Self {
        Self { settings, own }
    }
}

impl Source for Kubernetes {
    fn run(self: Box<Self>, facts: Facts) -> BoxFuture<'static, Result<(), SourceError>> {
        async move {
            let backoff = self.settings.backoff.clone();
            keep_at(watch::Watcher::new(self.settings, self.own.name), &backoff, facts).await
        }
        .boxed()
    }

    fn knows_of_deletions(&self) -> bool {
        true
    }

    fn is_removed(&self) -> BoxFuture<'static, bool> {
        scale::is_scaled_away(self.settings.clone(), self.own.name.clone()).boxed()
    }
}
