//! The follower: reads the history of one namespace for all of a node's watches in it.
//!
//! A watch has a cursor for each position, and moves it only over a page of the history. That alone makes it miss
//! nothing. The rest decides when a partition is **polled**:
//!
//! - when its proposer has **prompted** the watch, through the broker, because it has logged one of its keys;
//! - when a value expires in it;
//! - in a **sweep** of all partitions, every few seconds and when the cluster changes. The sweep makes up for lost
//!   prompts, and yields a cursor for the whole ring.
//!
//! A partition has one poll in flight, which serves all watches that wait for it.

mod cursors;
mod watcher;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::time::Duration;

use peer_ring_core::actor::{Instant, Outbox};
use peer_ring_core::failure::Failure;
use peer_ring_core::id::PartitionId;
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::planted;
use peer_ring_kv_core::history::{Answer, Page, Poll, Query};
use peer_ring_kv_core::{Action, Command, Namespace, Quorum, Reply};

use crate::settings::Settings;
use crate::shared::{Out, SubscriberId, Ticket};
use crate::watch::{Watch, WatchError, WatchEvent};
use watcher::{Watcher, overlap};

/// Sweeps come four times within a history, and at least so often.
const SWEEP_EVERY_MAX: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_millis(200);
const POLLS_MAX: usize = 32;
/// One poll serves so many watches, and takes no more once their keys have so many bytes.
const POLL_WATCHES_MAX: usize = 256;
const POLL_KEY_BYTES_MAX: usize = 256 << 10;

pub(crate) struct Follower {
    namespace: Namespace,
    settings: Settings,
    /// `None` until the node has a ring.
    partitions: Option<Partitions>,
    watchers: BTreeMap<SubscriberId, Watcher>,
    slots: BTreeMap<PartitionId, Slot>,
    /// The partitions whose turn it is, in order.
    turns: VecDeque<PartitionId>,
    polls: BTreeMap<Ticket, InFlight>,
    timers: BTreeSet<(Instant, PartitionId)>,
    sweep_every: Duration,
    swept_at: Instant,
}

/// The state of one partition.
#[derive(Default)]
struct Slot {
    due: BTreeSet<SubscriberId>,
    /// The watch that was served last. Those after it come first.
    served: Option<SubscriberId>,
    /// Whether it waits for its turn, for its poll, or to be tried again.
    is_busy: bool,
    timer: Option<Instant>,
}

impl Slot {
    fn next_due(&mut self) -> Option<SubscriberId> {
        let after = self.served.map_or(Bound::Unbounded, Bound::Excluded);
        let id = *self.due.range((after, Bound::Unbounded)).next().or(self.due.first())?;
        self.served = Some(id);
        self.due.take(&id)
    }
}

struct InFlight {
    partition: PartitionId,
    /// Each with whether its updates were asked for, or only a cursor.
    watchers: Vec<(SubscriberId, bool)>,
}

impl Follower {
    pub fn new(
        now: Instant,
        namespace: Namespace,
        settings: Settings,
        partitions: Option<Partitions>,
    ) -> Self {
        Self {
            namespace,
            settings,
            partitions,
            watchers: BTreeMap::new(),
            slots: BTreeMap::new(),
            turns: VecDeque::new(),
            polls: BTreeMap::new(),
            timers: BTreeSet::new(),
            sweep_every: SWEEP_EVERY_MAX,
            swept_at: now,
        }
    }

    pub fn add(&mut self, id: SubscriberId, watch: Watch) {
        self.watchers.insert(id, Watcher::new(watch));
        self.sweep_for(id);
    }

    /// Returns whether it has no watch left.
    pub fn remove(&mut self, id: SubscriberId) -> bool {
        self.watchers.remove(&id);
        // Another watch may get the same id.
        self.polls.values_mut().for_each(|poll| poll.watchers.retain(|it| it.0 != id));
        self.watchers.is_empty()
    }

    pub fn next(&mut self, id: SubscriberId) -> Option<Result<WatchEvent, WatchError>> {
        let watcher = self.watchers.get_mut(&id)?;
        let event = watcher.next();
        if watcher.has_room(self.settings.watch_bytes_max.div_ceil(2)) {
            std::mem::take(&mut watcher.deferred).into_iter().for_each(|it| self.mark(it, id));
        }
        event
    }

    pub fn prompt(&mut self, id: SubscriberId, position: u64) {
        if let Some(partitions) = self.partitions {
            self.mark(partitions.of(Key::at(position)), id);
        }
    }

    /// Sweeps, because prompts may have been lost.
    pub fn follow_cluster(&mut self, now: Instant, partitions: Option<Partitions>) {
        if std::mem::replace(&mut self.partitions, partitions) != partitions {
            (self.slots, self.turns, self.polls, self.timers) = Default::default();
            for watcher in self.watchers.values_mut() {
                (watcher.unswept, watcher.deferred) = Default::default();
            }
        }
        self.sweep(now);
    }

    fn sweep(&mut self, now: Instant) {
        self.swept_at = now;
        self.watchers
            .keys()
            .copied()
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|id| self.sweep_for(id));
    }

    fn sweep_for(&mut self, id: SubscriberId) {
        let (Some(partitions), Some(watcher)) = (self.partitions, self.watchers.get_mut(&id))
        else {
            return;
        };
        let [first, last] = [watcher.positions.start(), watcher.positions.end()];
        let [first, last] = [first, last].map(|it| partitions.of(Key::at(*it)).0);
        // A sweep that is slow must still come to its end.
        if watcher.unswept.is_empty() {
            watcher.unswept.extend((first..=last).map(PartitionId));
        }
        (first..=last).for_each(|partition| self.mark(PartitionId(partition), id));
    }

    /// Has a partition polled for a watch.
    fn mark(&mut self, partition: PartitionId, id: SubscriberId) {
        let slot = self.slots.entry(partition).or_default();
        slot.due.insert(id);
        if !std::mem::replace(&mut slot.is_busy, true) {
            self.turns.push_back(partition);
        }
    }

    /// Lets a partition have its next turn.
    fn release(&mut self, partition: PartitionId) {
        let slot = self.slots.entry(partition).or_default();
        slot.is_busy = !slot.due.is_empty();
        self.turns.extend(slot.is_busy.then_some(partition));
    }

    fn set_timer(&mut self, partition: PartitionId, at: Option<Instant>) {
        let before = std::mem::replace(&mut self.slots.entry(partition).or_default().timer, at);
        before.into_iter().for_each(|at| _ = self.timers.remove(&(at, partition)));
        self.timers.extend(at.map(|at| (at, partition)));
    }

    pub fn deadline(&self) -> Instant {
        let sweep = self.swept_at + self.sweep_every;
        self.timers.first().map_or(sweep, |(at, _)| sweep.min(*at))
    }

    /// Does all that is due. `next_ticket` numbers the polls.
    pub fn flush(
        &mut self,
        now: Instant,
        next_ticket: &mut dyn FnMut() -> Ticket,
        out: &mut Outbox<Out>,
    ) {
        if self.swept_at + self.sweep_every <= now {
            self.swept_at = now;
            planted!("watch-never-sweeps", self.sweep(now), {});
        }
        let Some(partitions) = self.partitions else { return };
        while let Some(&(_, partition)) = self.timers.first().filter(|(at, _)| *at <= now) {
            self.set_timer(partition, None);
            let positions = partitions.positions(partition);
            let there =
                self.watchers.iter().filter(|it| overlap(&it.1.positions, &positions).is_some());
            self.slots.entry(partition).or_default().due.extend(there.map(|it| *it.0));
            self.turns.retain(|it| *it != partition);
            self.release(partition);
        }
        while self.polls.len() < POLLS_MAX
            && let Some(partition) = self.turns.pop_front()
        {
            let Some((poll, watchers)) = self.gather(partitions, partition) else {
                self.release(partition);
                continue;
            };
            self.set_timer(partition, None);
            let (ticket, at) = (next_ticket(), partitions.start(partition).position());
            self.polls.insert(ticket, InFlight { partition, watchers });
            let action = Action::History { at, query: Query::Poll(poll).into() };
            let command =
                Command { namespace: self.namespace.clone(), quorum: Quorum::default(), action };
            out.push(Out::Ask(ticket, command));
        }
    }

    /// One poll for the watches that wait for a partition, and have room.
    fn gather(
        &mut self,
        partitions: Partitions,
        partition: PartitionId,
    ) -> Option<(Poll, Vec<(SubscriberId, bool)>)> {
        let (slot, positions) = (self.slots.get_mut(&partition)?, partitions.positions(partition));
        let updates_max = self.settings.page_updates_max;
        let mut poll = Poll { after: None, keys: Vec::new(), wants_values: false, updates_max };
        let (mut ids, mut key_bytes) = (Vec::new(), 0);
        while ids.len() < POLL_WATCHES_MAX
            && key_bytes < POLL_KEY_BYTES_MAX
            && let Some(id) = slot.next_due()
        {
            let is_served =
                |it: &&mut Watcher| !it.has_ended && overlap(&it.positions, &positions).is_some();
            let Some(watcher) = self.watchers.get_mut(&id).filter(is_served) else { continue };
            if !watcher.has_room(self.settings.watch_bytes_max) {
                watcher.deferred.insert(partition);
                continue;
            }
            let after = watcher.after(&positions);
            ids.push((id, after.is_some()));
            if let Some(after) = after {
                poll.after = Some(poll.after.map_or(after, |it| it.min(after)));
                poll.wants_values |= watcher.watch.wants_values;
                poll.keys.push(watcher.watch.keys.clone());
                key_bytes += watcher.watch.keys.key.len();
            }
        }
        poll.keys.sort_unstable();
        poll.keys.dedup();
        (!ids.is_empty()).then_some((poll, ids))
    }

    /// Takes the reply to a poll, if that is one of its own.
    pub fn take_reply(
        &mut self,
        now: Instant,
        ticket: Ticket,
        reply: &Result<Reply, Failure>,
        out: &mut Outbox<Out>,
    ) {
        let Some(poll) = self.polls.remove(&ticket) else { return };
        let answer = match reply {
            Ok(Reply::History(answer)) => Some(&**answer),
            // No node that lacks the command is in a cluster with a history.
            Ok(Reply::Rejected(_)) | Err(Failure::BadCommand | Failure::OldWire) => {
                Some(&Answer::Off)
            }
            Ok(_) | Err(_) => None,
        };
        match answer {
            Some(Answer::Page(page)) => self.take_page(now, &poll, page),
            Some(Answer::Off) => {
                for (id, _) in &poll.watchers {
                    self.watchers
                        .get_mut(id)
                        .into_iter()
                        .for_each(|it| it.end(WatchError::NoHistory));
                }
                self.release(poll.partition);
            }
            Some(Answer::Located(_) | Answer::Trimmed(_)) | None => {
                self.set_timer(poll.partition, Some(now + RETRY_AFTER))
            }
        }
        let has_events =
            |id: &&SubscriberId| self.watchers.get(id).is_some_and(Watcher::has_events);
        poll.watchers
            .iter()
            .map(|it| &it.0)
            .filter(has_events)
            .for_each(|id| out.push(Out::Wake(*id)));
    }

    fn take_page(&mut self, now: Instant, poll: &InFlight, page: &Page) {
        let (partition, partitions) = (poll.partition, self.partitions.expect("it has polled"));
        self.sweep_every = Duration::from_millis(page.keep_ms / 4).min(SWEEP_EVERY_MAX);
        let (asked, answered) =
            (partitions.positions(partition), page.positions.0..=page.positions.1);
        // The partition has been split, and this node does not know it yet.
        let is_split = overlap(&asked, &answered).as_ref() != Some(&asked);
        if planted!("split-is-overlooked", is_split, false) {
            return self.set_timer(partition, Some(now + RETRY_AFTER));
        }
        for &(id, is_asked) in &poll.watchers {
            let Some(watcher) = self.watchers.get_mut(&id) else { continue };
            if !watcher.has_room(self.settings.watch_bytes_max) {
                watcher.deferred.insert(partition);
            } else if watcher.take(&asked, is_asked, page) {
                self.mark(partition, id);
            } else if watcher.note_swept(partition) {
                self.sweep_for(id);
            }
        }
        self.set_timer(partition, page.due_in_ms.map(|ms| now + Duration::from_millis(ms)));
        self.release(partition);
    }
}
