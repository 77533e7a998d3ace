//! What a **service** needs of its node: casts to its peers, and an app's announced records.
//!
//! A service is state that each node keeps outside the records, such as its clients' subscriptions. `service.rs` hosts
//! one that is an actor.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use peer_ring_core::actor::Now;
use peer_ring_core::app::App;
use peer_ring_core::id::{AppId, Epoch, Seat};
use peer_ring_core::peer::{Body, Entry, Message};
use peer_ring_core::service::Cluster;
use peer_ring_core::view::View;
use tokio::sync::watch;

use crate::handle::{Handle, HandleState};
use crate::links::Links;
use crate::lock::lock;

/// Sends one-way messages to the service of the same name on other nodes.
///
/// A cast arrives at most once. It is lost if its link breaks or is full, and one of more than
/// 256 KiB may be overtaken.
#[derive(Clone)]
pub struct Casts {
    service: AppId,
    links: Links,
    linked: watch::Receiver<()>,
    view: watch::Receiver<Arc<View>>,
}

/// The [services](Handle::service) of a node, by their types.
pub(crate) type Services = Mutex<BTreeMap<TypeId, Arc<dyn Any + Send + Sync>>>;

impl<A: App> Handle<A> {
    /// Starts the service `name` on this node; `None` if it has one of that name.
    ///
    /// `listener` gets each cast with its sender. It runs on the thread of a link, and must not block.
    pub fn casts(
        &self,
        name: &str,
        listener: impl Fn(Seat, Bytes) + Send + Sync + 'static,
    ) -> Option<Casts> {
        let is_new = self.shared.links.listeners().serve(name, listener);
        is_new.then(|| Casts::new(name, &self.shared))
    }

    /// The node's one value of the type `S`. The first call makes it with `start`, which must not call this
    /// method. The value must not hold a handle, or the node's memory is never freed.
    pub fn service<S: Any + Send + Sync>(&self, start: impl FnOnce() -> Arc<S>) -> Arc<S> {
        let mut all = lock(&self.shared.services);
        let service = all.entry(TypeId::of::<S>()).or_insert_with(|| start());
        Arc::clone(service).downcast().expect("it is kept under its type")
    }

    /// Shows `listener` the app's [announced](App::ANNOUNCED) records. It runs on the thread of a shard, and
    /// must not block.
    pub fn on_announced(&self, listener: impl Fn(&[Entry]) + Send + Sync + 'static) {
        self.shared.links.listeners().on_announced(AppId::of(A::NAME), listener);
    }

    /// The node's clocks, as its actors get them.
    #[must_use]
    pub fn now(&self) -> Now {
        self.shared.clock.now()
    }
}

impl HandleState {
    /// The value that [`Handle::service`] has made, if any.
    pub(crate) fn find_service<S: Any + Send + Sync>(&self) -> Option<Arc<S>> {
        let all = lock(&self.services);
        Arc::clone(all.get(&TypeId::of::<S>())?).downcast().ok()
    }
}

impl Casts {
    pub(crate) fn new(name: &str, node: &HandleState) -> Self {
        let (service, links) = (AppId::of(name), node.links.clone());
        Self { service, linked: links.changes(), links, view: node.view.clone() }
    }

    /// What the node on `own` knows of its cluster now.
    pub(crate) fn cluster(&self, own: Seat) -> Cluster {
        let view = View::clone(&self.view.borrow());
        Cluster::new(own, view, self.linked())
    }

    /// Queues a cast. Returns `false` if `to` is not [linked](Casts::linked), or its link is full.
    pub fn send(&self, to: Seat, payload: Bytes) -> bool {
        let body = Body::Cast { service: self.service, payload };
        self.links.cast(to, Message { epoch: Epoch::NONE, body })
    }

    /// The peers, members or not, that have a link with a wire version for casts.
    #[must_use]
    pub fn linked(&self) -> Vec<Seat> {
        self.links.casting()
    }

    /// Waits until the links or the node's [view](Handle::view) may have changed. Cancel-safe.
    pub async fn changed(&mut self) {
        tokio::select! {
            biased;
            Ok(()) = self.linked.changed() => {}
            Ok(()) = self.view.changed() => {}
            else => std::future::pending().await,
        }
    }
}
