//! A look at one replica for work. The replica may be behind, so what it shows is only a reason to ask the proposer.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use serde::{Deserialize, Serialize};

use crate::error::EntityError;
use crate::keys::{CHANNELS, EFFECTS, TIMERS, jobs_from, time_of};
use crate::records::{Channel, PARKED, load, prefetch};

/// The most keys of each kind in one reply.
const KEYS_MAX: usize = 512;
/// Parked jobs are counted up to this, in each partition.
const COUNTED_MAX: usize = 10_000;

/// What to look for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Peek {
    /// A position of the partition.
    pub at: u64,
    /// What is due later is only [`Peeked::next`].
    pub until: Wall,
    /// The last channel of the previous look, if that has not reached the end.
    pub after: Option<Bytes>,
}

/// What a replica holds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Peeked {
    /// The keys of the channels and jobs that are due.
    pub due: Vec<Bytes>,
    /// Whether more are due.
    pub has_more: bool,
    /// When the first of the others is due.
    pub next: Option<Wall>,
    /// See [`Peek::after`].
    pub after: Option<Bytes>,
    /// The parked channels among those that were looked at, and the parked jobs, if this is the last look.
    pub parked: u32,
}

impl Peek {
    pub(super) fn run(self, records: &mut Records<'_>) -> Result<Peeked, EntityError> {
        let mut found = Peeked::default();
        let from = self.after.as_deref().map_or(Bound::Included(CHANNELS), Bound::Excluded);
        let channels = keys(records, from, CHANNELS, KEYS_MAX, |_| true);
        found.after = channels.last().filter(|_| channels.len() == KEYS_MAX).cloned();
        prefetch(records, || channels.iter().collect());
        for key in &channels {
            match load::<Channel>(records, key).ok().flatten().map(|it| it.due) {
                Some(PARKED) => found.parked += 1,
                Some(due) if due <= self.until => found.due.push(key.clone()),
                due => found.note_next(due),
            }
        }
        for prefix in [TIMERS, EFFECTS] {
            let due = keys(records, Bound::Included(prefix), prefix, KEYS_MAX, |key| {
                let later = time_of(key).filter(|when| *when > self.until);
                found.note_next(later.filter(|when| *when != PARKED));
                later.is_none()
            });
            found.has_more |= due.len() == KEYS_MAX;
            found.due.extend(due);
            if found.after.is_none() {
                let parked = jobs_from(prefix, PARKED);
                let parked =
                    keys(records, Bound::Included(&parked), &parked, COUNTED_MAX, |_| true);
                found.parked += u32::try_from(parked.len()).unwrap_or(u32::MAX);
            }
        }
        Ok(found)
    }
}

impl Peeked {
    fn note_next(&mut self, when: Option<Wall>) {
        self.next = self.next.into_iter().chain(when).min();
    }
}

/// The first `max` keys from `from` on that begin with `prefix`, while `is_wanted` holds.
pub(super) fn keys(
    records: &Records<'_>,
    from: Bound<&[u8]>,
    prefix: &[u8],
    max: usize,
    mut is_wanted: impl FnMut(&[u8]) -> bool,
) -> Vec<Bytes> {
    let mut keys = Vec::new();
    records.scan_keys(from, |key| {
        if keys.len() == max || !key.starts_with(prefix) || !is_wanted(key) {
            return ControlFlow::Break(());
        }
        keys.push(Bytes::copy_from_slice(key));
        ControlFlow::Continue(())
    });
    keys
}
