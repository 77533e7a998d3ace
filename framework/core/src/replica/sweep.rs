//! The sweep: expired values become tombstones.

use std::ops::{Bound, ControlFlow};
use std::time::Duration;

use crate::actor::{Instant, Now, Wall};
use crate::peer::Entry;
use crate::rare::{Mark, reached};
use crate::record::Record;
use crate::replica::ReplicaStore;

/// Records examined in one expiry sweep, and the pause between sweeps.
const SWEEP_RECORDS_MAX: usize = 256;
pub(super) const SWEEP_PAUSE: Duration = Duration::from_millis(100);

impl ReplicaStore {
    /// Turns expired records, a bounded number at a time, into tombstones of the same freshness.
    ///
    /// They cannot just be removed: another replica may hold an older value that does not expire.
    pub(super) fn sweep(&mut self, wall: Wall) {
        let from = self.sweep_after.take();
        let from = from.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut expired = Vec::new();
        let mut looked_at = 0;
        let mut last = None;
        self.table.scan(from, &mut |key, record| {
            if looked_at == SWEEP_RECORDS_MAX {
                return ControlFlow::Break(());
            }
            looked_at += 1;
            let early = Duration::from_secs(if crate::planted!("swept-too-early") { 2 } else { 0 });
            if record.value.is_some() && record.freshness.is_expired(wall.after(early)) {
                let record = Record { freshness: record.freshness, value: None };
                expired.push((Box::<[u8]>::from(key), record));
            }
            if looked_at == SWEEP_RECORDS_MAX {
                last = Some(Box::from(key));
            }
            ControlFlow::Continue(())
        });
        self.expired += expired.len() as u64;
        for (key, record) in expired {
            reached(Mark::Swept);
            if self.collector.marks.collected.covers(record.freshness) {
                self.collect(key.into());
                continue;
            }
            self.collector.see(record.view());
            self.table.put(&key, record.view());
            self.note(|| Entry { key: key.into(), record });
        }
        self.sweep_after = last;
    }

    pub(super) fn next_sweep(&self, now: Now) -> Option<Instant> {
        (self.table.stats().expiring > 0).then(|| now.tick + SWEEP_PAUSE)
    }
}
