//! The sweep: expired values become tombstones. The shard decides when it runs.

use std::time::Duration;

use crate::actor::{Now, Wall};
use crate::entry::Entry;
use crate::rare::{Mark, reached};
use crate::record::Record;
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
}
