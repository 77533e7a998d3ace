//! Lets a client wait until a collection may have changed. The node's [`Waiters`] decide when that is.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Waker;
use std::time::Instant;

use bytes::Bytes;
use peer_ring::{Callers, Failure, Handle, ServiceHandle};
use peer_ring_kv_core::waiters::{Request, WaiterId, Waiters, Wakeup};
use tokio::sync::Notify;

use crate::app::Kv;
use crate::namespace::Namespace;

/// One client's wait for any of several keys.
pub(crate) struct Waiter {
    service: Arc<ServiceHandle<Waiters, Clients>>,
    id: WaiterId,
    notify: Arc<Notify>,
}

/// The clients that wait.
#[derive(Default)]
pub(crate) struct Clients(BTreeMap<WaiterId, Arc<Notify>>);

impl Waiter {
    /// Begins a wait: see [`Waiters::enter`].
    pub fn enter<'k>(
        handle: &Handle<Kv>,
        namespace: &Namespace,
        keys: impl Iterator<Item = &'k Bytes>,
        turn: Option<&[u8]>,
    ) -> Self {
        let (service, notify) = (service(handle), Arc::new(Notify::new()));
        let id = service.call(|hosted, now| {
            let id = hosted.service.enter(now, namespace, keys, turn);
            hosted.callers.0.insert(id, Arc::clone(&notify));
            id
        });
        Self { service, id, notify }
    }

    /// Whether the waiters have been woken since `then` only because time has passed.
    pub fn was_polled_since(&self, then: Instant) -> bool {
        self.service.call(|hosted, now| {
            hosted.service.polled_at().is_some_and(|at| now.tick.since(at) < then.elapsed())
        })
    }

    /// After an attempt that has found nothing, waits until another is worth making. Cancel-safe.
    pub async fn woken(&self) {
        self.service.tell(Request::Block(self.id));
        self.notify.notified().await;
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        self.service.lock().callers.0.remove(&self.id);
        self.service.tell(Request::Leave(self.id));
    }
}

impl Callers<Wakeup> for Clients {
    fn deliver(&mut self, wakeup: Wakeup, _: &mut Vec<Waker>) {
        self.0.get(&wakeup.waiter).into_iter().for_each(|notify| notify.notify_one());
    }
}

/// The waiters of a node. The first call starts them.
pub(crate) fn service(handle: &Handle<Kv>) -> Arc<ServiceHandle<Waiters, Clients>> {
    handle.service(|| {
        let started = handle.start_service(|_| Waiters::default(), Clients::default());
        Arc::new(started.expect("only the store has a service of this name"))
    })
}

/// Whether a failure may pass by itself, so that it is worth waiting on.
pub(crate) fn may_pass(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::QuorumNotMet { .. }
            | Failure::TimedOut { .. }
            | Failure::Overloaded
            | Failure::PrimaryDown { .. }
            | Failure::OwnersDown { .. }
            | Failure::NotReady
            | Failure::PrimaryBlank { .. }
            | Failure::WrongEpoch { .. }
    )
}
