//! The log of slow requests: the last ones in memory, and at most one line a second.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use peer_ring_core::actor::{Instant, Now};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::AppId;
use peer_ring_core::key::Key;
use serde::{Deserialize, Serialize};

use super::Collector;
use crate::lock::lock;

const RECENT_MAX: usize = 32;
const SAY_EVERY: Duration = Duration::from_secs(1);

/// A request that was slow. Its key is not kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlowRequest {
    /// When it ended, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The app, and whether it read or wrote.
    pub name: String,
    /// The partition of its key.
    pub partition: u16,
    /// The owners of that partition.
    pub owners: Vec<String>,
    /// How long it took, from its arrival at its shard.
    pub took_us: u64,
    /// The code of its failure.
    pub failure: Option<String>,
}

/// What is remembered of every command in flight, in case it turns out slow.
#[derive(Clone, Copy)]
pub(crate) struct Subject {
    pub(super) app: AppId,
    pub(super) key: Key,
    pub(super) writes: bool,
}

/// The slow requests of one node.
pub(crate) struct SlowLog {
    collector: Arc<Collector>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    recent: VecDeque<SlowRequest>,
    said_at: Option<Instant>,
    /// Slow requests since the last line.
    unsaid: u64,
}

impl Subject {
    #[inline]
    pub fn of(ask: &Ask) -> Self {
        Self { app: ask.app, key: ask.key, writes: ask.plan.writes() }
    }
}

impl SlowLog {
    pub fn new(collector: Arc<Collector>) -> Self {
        Self { collector, state: Mutex::default() }
    }

    #[cold]
    pub fn add(&self, now: Now, subject: Subject, took: Duration, failure: Option<&Failure>) {
        let Some((name, ring, partition)) = self.collector.describe(subject) else { return };
        let owners = ring.owners(partition, ring.replicas()).iter();
        let slow = SlowRequest {
            at_ms: now.wall.0,
            name,
            partition: partition.0,
            owners: owners.map(|seat| self.collector.name_of(&ring, *seat)).collect(),
            took_us: u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
            failure: failure.map(|failure| failure.code().to_owned()),
        };
        let mut state = lock(&self.state);
        if state.said_at.is_some_and(|at| now.tick.since(at) < SAY_EVERY) {
            state.unsaid += 1;
        } else {
            let SlowRequest { name: request, partition, owners, failure, .. } = &slow;
            let (owners, others) = (owners.join(","), std::mem::take(&mut state.unsaid));
            let took_ms = slow.took_us / 1_000;
            tracing::warn!(
                request,
                took_ms,
                partition,
                owners,
                failure,
                others,
                "a request was slow"
            );
            state.said_at = Some(now.tick);
        }
        state.recent.truncate(RECENT_MAX - 1);
        state.recent.push_front(slow);
    }

    pub fn recent(&self) -> Vec<SlowRequest> {
        lock(&self.state).recent.iter().cloned().collect()
    }
}
