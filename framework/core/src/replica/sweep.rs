//! The sweep: expired values become tombstones. The shard decides when it runs.

use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Now, Wall};
use crate::entry::Entry;
use crate::rare::{Mark, reached};
use crate::record::{Freshness, Record};
use crate::replica::ReplicaStore;

impl ReplicaStore {
    /// A time before which a sweep has nothing to do; `None` if no value expires.
    #[must_use]
    #[inline]
    pub fn first_expiry(&self) -> Option<Wall> {
        self.table.first_expiry()
    }

    /// Turns expired values into tombstones of the same freshness. It examines about `budget` records, and subtracts them.
    ///
    /// They cannot just be removed: another replica may hold an older value that does not expire.
    pub fn sweep(&mut self, now: Now, budget: &mut usize) {
        let early = Duration::from_secs(crate::planted!("swept-too-early", 0, 2));
        for (key, freshness) in self.table.take_expired(now.wall.after(early), budget) {
            reached(Mark::Swept);
            self.expired += 1;
            self.swept_until = self.swept_until.max(Wall(freshness.expires));
            if self.is_collected(&key, freshness) {
                self.collect(key);
                continue;
            }
            let record = Record { freshness, value: None };
            self.collector.see(record.view());
            self.table.put(&key, record.view());
            self.note(|| Entry { key, record });
        }
        self.plan_fence(now);
    }

    /// The latest expiry of the records among `reads` that this replica has swept. Its clock has been there, even if it was
    /// set back since. A tombstone that a repair has brought says nothing of this clock.
    pub(super) fn latest_swept(&self, reads: &[(Bytes, Freshness)]) -> Option<Wall> {
        let swept = |(key, read): &(Bytes, Freshness)| {
            let expiry = read.expiry().filter(|at| *at <= self.swept_until)?;
            let held = self.table.get(key)?;
            (held.freshness == *read && held.value.is_none()).then_some(expiry)
        };
        reads.iter().filter_map(swept).max()
    }
}
