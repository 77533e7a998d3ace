//! The work that one courier has taken on, in the order in which it is due.

use std::collections::BTreeMap;

use ahash::AHashMap;
use bytes::Bytes;
use peer_ring_core::actor::Instant;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::key::Key;

use crate::app::command::Outcome;
use crate::app::outbox::{Chore, Run};
use crate::keys::{ChannelKey, JobKey};

/// The most channels, timers and effects in memory. The others stay in the records until there is room.
const TASKS_MAX: [usize; 3] = [65_536, 65_536, 8_192];

/// The tasks, by the keys of their records.
pub(super) struct Tasks {
    all: AHashMap<Bytes, Task>,
    /// Those that are not under way.
    due: BTreeMap<(Instant, u64), Bytes>,
    /// How many there are of each [`Step::class`].
    counts: [usize; 3],
    serial: u64,
}

/// One channel or job.
pub(super) struct Task {
    pub step: Step,
    /// Its place in the order; `None` while it is under way.
    place: Option<(Instant, u64)>,
    /// The failures in a row.
    pub failures: u32,
    /// The last message that has been announced since the channel was last read. For a job, whether it has been written
    /// again while it was under way.
    pub heard: Stamp,
    /// The messages in the channel, as last announced.
    pub count: u32,
    /// Whether its last run was refused as too old. The next joins no convoy, where it could become so again.
    pub was_stale: bool,
}

/// What is done next.
pub(super) enum Step {
    Deliver(Run),
    Chore(Chore),
    /// A timer is fired, or an effect is claimed.
    Start(JobKey),
    Finish(JobKey, Outcome),
}

impl Step {
    /// Where the command of the task under `key` runs.
    pub fn position(&self, key: &[u8]) -> Key {
        match self {
            Self::Deliver(_) => ChannelKey(key).receiver(),
            Self::Chore(chore) => chore.place(ChannelKey(key)),
            Self::Start(job) | Self::Finish(job, _) => job.of.position(),
        }
    }

    fn class(&self) -> usize {
        match self {
            Self::Deliver(_) | Self::Chore(_) => 0,
            Self::Start(job) | Self::Finish(job, _) => 2 - usize::from(job.is_timer()),
        }
    }
}

impl Task {
    pub fn is_under_way(&self) -> bool {
        self.place.is_none()
    }
}

impl Tasks {
    pub fn new(seed: u64) -> Self {
        let all = AHashMap::with_hasher(ahash::RandomState::with_seeds(seed, 0, 0, 0));
        Self { all, due: BTreeMap::new(), counts: [0; 3], serial: 0 }
    }

    /// The number of channels, timers and effects.
    pub fn counts(&self) -> [usize; 3] {
        self.counts
    }

    pub fn get(&mut self, key: &[u8]) -> Option<&mut Task> {
        self.all.get_mut(key)
    }

    /// Whether half of the room for tasks like the one under `key` is taken.
    pub fn is_crowded(&self, key: &[u8]) -> bool {
        let class = self.all.get(key).map(|it| it.step.class());
        class.is_some_and(|class| self.counts[class] > TASKS_MAX[class] / 2)
    }

    /// The same for channels.
    pub fn is_crowded_with_channels(&self) -> bool {
        self.counts[0] > TASKS_MAX[0] / 2
    }

    /// Adds a task under a new key. Returns whether there was room.
    pub fn add(&mut self, key: &[u8], step: Step, at: Instant) -> bool {
        let class = step.class();
        if self.counts[class] >= TASKS_MAX[class] {
            return false;
        }
        self.counts[class] += 1;
        // A key of its own, which holds no batch in memory.
        let key = Bytes::copy_from_slice(key);
        self.all.insert(
            key.clone(),
            Task { step, place: None, failures: 0, heard: Stamp::ZERO, count: 0, was_stale: false },
        );
        self.plan(&key, at);
        true
    }

    /// Makes a task due at `at`.
    pub fn plan(&mut self, key: &Bytes, at: Instant) {
        let Some(task) = self.all.get_mut(key) else { return };
        self.serial += 1;
        let own = task.place.replace((at, self.serial)).and_then(|before| self.due.remove(&before));
        self.due.insert((at, self.serial), own.unwrap_or_else(|| key.clone()));
    }

    pub fn remove(&mut self, key: &[u8]) {
        let Some(task) = self.all.remove(key) else { return };
        self.counts[task.step.class()] -= 1;
        task.place.and_then(|place| self.due.remove(&place));
        // A burst leaves no large table behind.
        if self.all.is_empty() {
            self.all.shrink_to(1_024);
        }
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.due.first_key_value().map(|((at, _), _)| *at)
    }

    /// Takes the next task that is due. It is under way until it is planned or removed.
    pub fn next(&mut self, now: Instant) -> Option<(Bytes, &mut Task)> {
        let key = self.due.first_entry().filter(|it| it.key().0 <= now)?.remove();
        let task = self.all.get_mut(&key)?;
        task.place = None;
        Some((key, task))
    }

    /// The messages that are known to be undelivered, and the jobs that are due.
    pub fn backlog(&self, now: Instant) -> u64 {
        let of = |task: &Task| match &task.step {
            Step::Chore(Chore::Release { .. } | Chore::Close { .. }) => 0,
            // What it has delivered is known only when that is acknowledged.
            Step::Chore(Chore::Ack { .. }) => task.count.saturating_sub(1).into(),
            Step::Deliver(_) | Step::Chore(_) => task.count.max(1).into(),
            Step::Start(_) | Step::Finish(..) => u64::from(task.place.is_none_or(|it| it.0 <= now)),
        };
        self.all.values().map(of).sum()
    }
}
