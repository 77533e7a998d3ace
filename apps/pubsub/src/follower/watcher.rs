//! One watch: how far it has read each part of the ring, and what waits for its client.

use std::collections::{BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::PartitionId;
use peer_ring_core::key::Key;
use peer_ring_core::planted;
use peer_ring_kv_core::history::{Cursor, Page};

use super::cursors::Cursors;
use crate::watch::{Watch, WatchError, WatchEvent};

/// A cursor may come from a partition whose clock is ahead by this much.
const LEAD_MAX: Duration = Duration::from_secs(60);

pub(super) struct Watcher {
    pub watch: Watch,
    /// The positions of its keys.
    pub positions: RangeInclusive<u64>,
    cursors: Cursors,
    /// The cursor of its last progress; `None` until it has begun.
    progress: Option<Cursor>,
    /// The partitions to read before the next progress.
    pub unswept: BTreeSet<PartitionId>,
    /// The partitions to read when it can take more.
    pub deferred: BTreeSet<PartitionId>,
    queue: VecDeque<Result<WatchEvent, WatchError>>,
    bytes: usize,
    pub has_ended: bool,
}

impl Watcher {
    pub fn new(watch: Watch) -> Self {
        let position = Key::new(&watch.keys.key).position();
        Self {
            positions: if watch.keys.is_prefix { 0..=u64::MAX } else { position..=position },
            cursors: Cursors::new(watch.after),
            watch,
            progress: None,
            unswept: BTreeSet::new(),
            deferred: BTreeSet::new(),
            queue: VecDeque::new(),
            bytes: 0,
            has_ended: false,
        }
    }

    /// After which stamp it needs the updates of some positions; `None` if it needs only a cursor.
    pub fn after(&self, positions: &RangeInclusive<u64>) -> Option<Stamp> {
        let own = overlap(positions, &self.positions)?;
        self.cursors.least(&own).filter(|_| !self.is_placing()).map(|it| it.stamp)
    }

    /// Whether it began without a cursor, and lacks one for some positions.
    fn is_placing(&self) -> bool {
        self.progress.is_none() && self.watch.after.is_none()
    }

    pub fn has_room(&self, bytes_max: usize) -> bool {
        self.bytes < bytes_max
    }

    /// Takes what a page has about some positions, if it was asked for this watch's updates. Returns whether
    /// more is to be read there.
    pub fn take(&mut self, positions: &RangeInclusive<u64>, is_asked: bool, page: &Page) -> bool {
        let Some(own) = overlap(positions, &self.positions) else { return true };
        let first = Cursor { stamp: Stamp(page.now.0 - 1), ..page.upto };
        if self.is_placing() {
            self.cursors.advance(&own, Cursor::default(), first);
            return false;
        }
        let least = self.cursors.least(&own).expect("it is placed");
        if !is_asked {
            return true;
        }
        let is_gone = least.stamp < page.oldest.stamp || least.epoch < page.oldest.epoch;
        if planted!("watch-outlives-the-history", is_gone, false) {
            self.end(WatchError::Gone);
            return false;
        }
        if least.stamp.wall() > page.now.wall().after(LEAD_MAX) {
            self.end(WatchError::Ahead);
            return false;
        }
        let progress =
            self.progress.unwrap_or_else(|| self.report(self.watch.after.unwrap_or(least)));
        for (stamp, update) in page.updates.iter().filter(|it| self.watch.keys.contain(&it.1)) {
            let position = Key::new(&update.key).position();
            if own.contains(&position)
                && self.cursors.at(position).is_some_and(|it| it.stamp < *stamp)
            {
                let is_exact = self.watch.keys.database.is_some() && !self.watch.keys.is_prefix
                    || planted!("update-is-its-own-cursor");
                let cursor =
                    if is_exact { Cursor { stamp: *stamp, ..page.upto } } else { progress };
                let mut update = update.clone();
                if !self.watch.wants_values {
                    update.omit_value();
                }
                self.bytes += update.bytes();
                self.queue.push_back(Ok(WatchEvent::Update { stamp: *stamp, update, cursor }));
            }
        }
        self.cursors.advance(&own, page.upto, first);
        page.has_more
    }

    /// Notes that a partition has been read to its end. Returns whether the watch has begun with that.
    pub fn note_swept(&mut self, partition: PartitionId) -> bool {
        if !self.unswept.remove(&partition) || !self.unswept.is_empty() || self.has_ended {
            return false;
        }
        let has_begun = self.is_placing();
        self.report(self.cursors.least(&self.positions).expect("all partitions have answered"));
        has_begun
    }

    fn report(&mut self, cursor: Cursor) -> Cursor {
        if self.queue.len() > 1 && matches!(self.queue.back(), Some(Ok(WatchEvent::Progress(_)))) {
            self.queue.pop_back();
        }
        self.queue.push_back(Ok(WatchEvent::Progress(cursor)));
        *self.progress.insert(cursor)
    }

    pub fn end(&mut self, why: WatchError) {
        if !std::mem::replace(&mut self.has_ended, true) {
            self.queue.push_back(Err(why));
        }
    }

    pub fn has_events(&self) -> bool {
        !self.queue.is_empty()
    }

    pub fn next(&mut self) -> Option<Result<WatchEvent, WatchError>> {
        let event = self.queue.pop_front()?;
        if let Ok(WatchEvent::Update { update, .. }) = &event {
            self.bytes -= update.bytes();
        }
        Some(event)
    }
}

pub(super) fn overlap(
    one: &RangeInclusive<u64>,
    other: &RangeInclusive<u64>,
) -> Option<RangeInclusive<u64>> {
    Some(*one.start().max(other.start())..=*one.end().min(other.end())).filter(|it| !it.is_empty())
}
