//! Deletes the keys of dropped namespaces at all owners, and then removes their definitions.
//!
//! The primary of the first partition does it. The mark in the ring is its only state, so another node
//! goes on after a crash.
//!
//! It also trims the histories, when one has begun or ended. Every node notes that, in case it becomes that primary.

use std::convert::Infallible;
use std::time::Duration;

use futures::stream::{self, TryStreamExt};
use peer_ring::{Failure, Key};
use peer_ring_core::id::Epoch;
use peer_ring_core::ring::Ring;
use peer_ring_kv_core::purge;

use super::{Found, NamespaceAdmin};
use crate::app::{Action, Command, Quorum, Reply};
use crate::history::{Answer, Query};
use crate::namespace::Namespace;
use crate::waiters;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The pause between attempts while something is left to do.
const PAUSE: Duration = Duration::from_millis(200);
/// How many partitions are cleared at once.
const PARALLEL_MAX: usize = 8;

impl NamespaceAdmin {
    /// Finishes the drops of namespaces, completes the beginnings of histories, and frees ended histories and deleted
    /// collections, for as long as the future is polled. The [fronts](crate::fronts::serve) run it. A program without them must, on every node.
    pub async fn purge(self) -> Infallible {
        // As an owner, this node wakes the clients that wait at others.
        waiters::service(&self.handle);
        tokio::select! {
            never = self.follow_namespaces() => never,
            never = super::orphans::sweep(&self.handle) => never,
            never = super::timers::set_timers(&self.handle) => never,
        }
    }

    async fn follow_namespaces(&self) -> Infallible {
        let (mut histories, mut must_trim, mut is_busy) = (Vec::new(), false, false);
        let mut has_seen_ring = false;
        loop {
            tokio::time::sleep(if is_busy { PAUSE } else { LOOK_EVERY }).await;
            let store = self.handle.current_app();
            let now: Vec<_> =
                store.namespaces().histories().map(|(name, it)| (name.clone(), *it)).collect();
            must_trim |= now != histories;
            if let Some(ring) = self.handle.view().ring.as_ref().filter(|_| !has_seen_ring) {
                // A history may have ended before this node started.
                must_trim |= ring.defined_at() > Epoch::NONE.next();
                has_seen_ring = true;
            }
            histories = now;
            let has_work = must_trim || !store.namespaces().dropped().is_empty();
            is_busy = has_work && self.handle.is_primary_of(Key::at(0));
            if must_trim && is_busy {
                must_trim = !self.trim().await;
            }
            for namespace in store.namespaces().dropped() {
                if self.handle.is_primary_of(Key::at(0)) && self.remove(namespace).await.is_some() {
                    tracing::info!("the namespace {} is dropped", namespace.name());
                }
            }
        }
    }

    /// Returns whether nothing was left to trim.
    async fn trim(&self) -> bool {
        let action = Action::History { at: 0, query: Query::Trim.into() };
        let command =
            Command { namespace: Namespace::default(), quorum: Quorum::default(), action };
        let is_done = |reply| reply == Ok(Reply::History(Answer::Trimmed(0).into()));
        self.handle.ask_each(command).await.into_iter().all(is_done)
    }

    /// One attempt. It fails while an owner is away.
    async fn remove(&self, namespace: &Namespace) -> Option<()> {
        let Found { ring, definition, .. } = self.find(namespace.name()).ok()?;
        definition.filter(|it| it.is_dropped && !ring.is_changing())?;
        let partitions = ring.partitions();
        let starts = partitions.iter().map(|it| Ok(partitions.start(it).position()));
        let clear = |at| self.clear(&ring, namespace, at);
        stream::iter(starts).try_for_each_concurrent(PARALLEL_MAX, clear).await.ok()?;
        let found = self.find(namespace.name()).ok()?;
        let order = self.order(namespace.name(), &found, None).ok()?;
        let order = order.filter(|_| purge::is_still_clear(&ring, &found.ring))?;
        self.handle.order(order).await.ok().map(drop)
    }

    async fn clear(&self, ring: &Ring, namespace: &Namespace, at: u64) -> Result<(), Failure> {
        self.handle.ask(purge::settle(namespace, at)).await?;
        loop {
            match self.handle.ask(purge::clear(ring, namespace, at)).await? {
                Reply::Count(0) => return Ok(()),
                Reply::Count(_) => {}
                _ => return Err(Failure::NotReady),
            }
        }
    }
}
