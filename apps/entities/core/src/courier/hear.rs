//! How a courier learns of work: from an announced record, or from a look at a replica.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::{Outbox, Wall};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, PartitionId};
use peer_ring_core::peer::Entry;
use peer_ring_core::service::{Out, OutOf};

use crate::app::outbox::{Chore, Eras, Next};
use crate::app::peek::Peeked;
use crate::courier::peeks::LEAD;
use crate::courier::tasks::Step;
use crate::courier::{Courier, Event};
use crate::keys::{self, CHANNELS, JobKey, Stored};
use crate::records::{Channel, PARKED, read};

/// With more channels than this in memory, a larger head is not kept. It is read when its turn has come.
const UNCROWDED_MAX: usize = 256;
const SMALL_HEAD_BYTES_MAX: usize = 1_024;
/// How soon a partition is looked at again, if there was no room for its work.
pub(super) const NO_ROOM_PAUSE: Duration = Duration::from_millis(500);

impl Courier {
    pub(super) fn hear(&mut self, Entry { key, record }: &Entry, out: &mut Outbox<OutOf<Self>>) {
        let key = key.slice(size_of::<AppId>()..);
        let Some(value) = &record.value else { return self.forget(&key) };
        let partition = self.peeks.partitions.of(keys::position(&key));
        self.peeks.note_proposed(partition);
        if key.starts_with(CHANNELS) {
            // An announcement may be older than what the courier knows. The first era is older than any.
            let is_later = |it: &&(u64, Stamp)| it.1 < record.freshness.version.stamp;
            let era = self.eras.get(&partition).filter(is_later).map_or(0, |it| it.0);
            return self.hear_of_channel(&key, value, (partition, era));
        }
        match Stored::of(&key) {
            Stored::Job(job) => self.hear_of_job(&key, job, partition),
            Stored::Published => {
                for (topic, json) in read::<Vec<_>>(value).unwrap_or_default() {
                    out.push(Out::Event(Event::Publish(topic, json)));
                }
            }
            _ => {}
        }
    }

    pub(super) fn take_peeked(&mut self, partition: PartitionId, found: &Peeked) {
        for key in &found.due {
            match Stored::of(key) {
                _ if self.tasks.get(key).is_some() => {}
                Stored::Channel(_) => self.take_on(key, Step::Chore(Chore::READ), partition),
                Stored::Job(job) => self.take_on(key, Step::Start(job), partition),
                _ => {}
            }
        }
    }

    fn forget(&mut self, key: &[u8]) {
        if self
            .tasks
            .get(key)
            .is_some_and(|it| !it.is_under_way() && !matches!(it.step, Step::Finish(..)))
        {
            self.tasks.remove(key);
        }
    }

    fn hear_of_job(&mut self, key: &Bytes, job: JobKey, partition: PartitionId) {
        let lead_ms = LEAD.as_millis() as u64;
        match self.tasks.get(key) {
            Some(task) => task.heard = Stamp::LIMIT,
            // For the count.
            None if job.when == PARKED => self.peeks.want(partition, self.now.tick + NO_ROOM_PAUSE),
            None if job.when > self.now.wall.after(LEAD) => {
                self.peeks.want(partition, self.instant_of(Wall(job.when.0 - lead_ms / 2)));
            }
            None => self.take_on(key, Step::Start(job), partition),
        }
    }

    fn hear_of_channel(&mut self, key: &Bytes, value: &[u8], (partition, era): (PartitionId, u64)) {
        if let Some(task) = self.tasks.get(key).filter(|it| it.is_under_way()) {
            // The reply says what follows.
            if let Ok(Channel { last, count: count @ 1.., .. }) = read(value) {
                (task.heard, task.count) = (last, count);
            }
            return;
        }
        let Ok(channel) = read::<Channel>(value) else { return };
        let (last, count, is_troubled) = (channel.last, channel.count, channel.trouble.is_some());
        let is_kept = value.len() <= SMALL_HEAD_BYTES_MAX || self.tasks.counts()[0] < UNCROWDED_MAX;
        match self.tasks.get(key).map(|task| (&task.step, task.failures)) {
            None => self.take_on(key, Step::Chore(Chore::READ), partition),
            // The next run follows the acknowledgement of the last.
            Some((Step::Chore(Chore::Ack { .. }), 0)) => {
                return self.tasks.plan(key, self.now.tick);
            }
            // The reply was sooner, and may know the receiver's era.
            Some((Step::Chore(Chore::Release { at, .. } | Chore::Close { at, .. }), _))
                if *at == channel.clock =>
            {
                return;
            }
            Some((Step::Chore(Chore::Release { .. } | Chore::Close { .. }), _)) => {}
            Some((Step::Chore(_), 0)) if !is_troubled => {}
            Some(_) => {
                return self
                    .tasks
                    .get(key)
                    .into_iter()
                    .for_each(|it| (it.heard, it.count) = (last, count));
            }
        }
        self.tasks.get(key).into_iter().for_each(|task| task.count = count);
        match channel.next(self.now.wall, Eras { from: era, to: era }, None) {
            Next::Deliver(_) if !is_kept => self.go_on(key, Next::Wait(Duration::ZERO)),
            next => self.go_on(key, next),
        }
    }

    fn take_on(&mut self, key: &[u8], step: Step, partition: PartitionId) {
        let at =
            if let Step::Start(job) = &step { self.instant_of(job.when) } else { self.now.tick };
        let at = peer_ring_core::planted!("entity-timer-fires-early", at, self.now.tick);
        if !self.tasks.add(key, step, at) {
            self.peeks.want(partition, self.now.tick + NO_ROOM_PAUSE);
        }
    }
}
