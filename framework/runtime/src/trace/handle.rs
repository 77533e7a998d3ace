//! What a caller asks of a handle: to trace its commands, and to show traces and slow requests.

use std::cell::RefCell;

use futures::future::join_all;
use peer_ring_core::app::App;
use tokio::sync::broadcast;

use super::{Parent, SCOPE, Scope, SlowRequest, Trace};
use crate::handle::Handle;

impl<A: App> Handle<A> {
    /// Runs `work`, and returns its result with a trace of each command that it asks of a handle.
    ///
    /// It waits up to [`LINGER`](super::LINGER) for late answers. A command has no trace if the node has no ring, or if
    /// its shard already follows 128 others.
    pub async fn traced<T>(&self, work: impl Future<Output = T>) -> (T, Vec<Trace>) {
        let awaited = |scope: &Scope| match scope {
            Scope::Awaited(all) => all.take(),
            Scope::PartOf(_) => Vec::new(),
        };
        let work = async { (work.await, SCOPE.with(awaited)) };
        let (result, traces) = SCOPE.scope(Scope::Awaited(RefCell::default()), work).await;
        (result, join_all(traces).await.into_iter().flatten().collect())
    }

    /// Runs `work`, and traces its commands as children of `parent` if anybody [listens](Handle::traces).
    pub async fn as_part_of<T>(&self, parent: Parent, work: impl Future<Output = T>) -> T {
        match self.shared.collector.has_listeners() {
            true => SCOPE.scope(Scope::PartOf(parent), work).await,
            false => work.await,
        }
    }

    /// The traces that begin at this node from now on. A receiver that lags loses the oldest.
    #[must_use]
    pub fn traces(&self) -> broadcast::Receiver<Trace> {
        self.shared.collector.listen()
    }

    /// The last traces that began at this node, the newest first.
    #[must_use]
    pub fn recent_traces(&self) -> Vec<Trace> {
        self.shared.collector.recent()
    }

    /// The last [slow](crate::Config::slow_after) requests of this node's callers, the newest first.
    #[must_use]
    pub fn slow_requests(&self) -> Vec<SlowRequest> {
        self.shared.slow.recent()
    }
}
