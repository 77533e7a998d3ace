//! The sweep for [orphans](crate::collection::Orphans): pages of collections that are gone.
//!
//! A node searches the partitions in which it has proposed a write of a large collection, for as long as they have
//! pages. In case it has missed one, it searches all whose primary it is after each new ring, and now and then. A
//! cluster that was founded while it ran has had no earlier writes.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use peer_ring::{Failure, Handle, Key};
use peer_ring_core::key::Partitions;
use peer_ring_core::ring::Reason;

use crate::app::{Action, Command, Kv, Quorum, Reply};
use crate::collection::{Answer, Call, Orphans, position_of_pages};
use crate::namespace::Namespace;

const SWEEP_EVERY: Duration = Duration::from_secs(2);
const SWEEP_ALL_EVERY: Duration = Duration::from_secs(600);
/// A search that finds nothing is followed by a pause of so many times its length.
const PAUSE_FACTOR: u32 = 20;
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// Sweeps, for as long as the future is polled.
pub(super) async fn sweep(handle: &Handle<Kv>) -> Infallible {
    // One position for each of the smallest partitions that there can be.
    let written = Arc::new(Mutex::new(BTreeMap::new()));
    let (noted, finest) =
        (Arc::clone(&written), Partitions::new(Partitions::MAX).expect("it is a power of two"));
    handle.on_announced(move |records| {
        for key in records.iter().filter_map(|it| position_of_pages(it.record.value.as_ref()?)) {
            noted.lock().unwrap_or_else(PoisonError::into_inner).insert(finest.of(key), key);
        }
    });
    let (mut due, mut all_swept) = (BTreeSet::new(), None);
    loop {
        tokio::time::sleep(SWEEP_EVERY).await;
        let Some(ring) = handle.view().ring.clone().filter(|_| handle.is_ready()) else { continue };
        let partitions = ring.partitions();
        let is_of_this_run = ring.decided_at().after(handle.started().elapsed()) >= handle.wall();
        if ring.reason() == Reason::Founded && is_of_this_run {
            all_swept.get_or_insert((ring.epoch(), Instant::now()));
        }
        let is_recent =
            |(epoch, at): (_, Instant)| epoch == ring.epoch() && at.elapsed() < SWEEP_ALL_EVERY;
        if !all_swept.is_some_and(is_recent) {
            due.extend(
                partitions
                    .iter()
                    .map(|it| partitions.start(it))
                    .filter(|it| handle.is_primary_of(*it)),
            );
            all_swept = Some((ring.epoch(), Instant::now()));
        }
        let written = std::mem::take(&mut *written.lock().unwrap_or_else(PoisonError::into_inner));
        due.extend(written.into_values().map(|key| partitions.start(partitions.of(key))));
        for start in std::mem::take(&mut due) {
            let goes_on = match sweep_partition(handle, start).await {
                Ok(has_pages) => has_pages && handle.is_primary_of(start),
                // An owner of an earlier release has no collections.
                Err(failure) => failure != Failure::BadCommand,
            };
            due.extend(goes_on.then_some(start));
        }
    }
}

/// Returns whether the partition had pages.
async fn sweep_partition(handle: &Handle<Kv>, start: Key) -> Result<bool, Failure> {
    let ask = |namespace, call: Call| {
        handle.ask(Command {
            namespace,
            quorum: Quorum::default(),
            action: Action::Collection(call.into()),
        })
    };
    let (mut from, mut had_pages) = (Some(Bytes::new()), false);
    while let Some(first) = from {
        let began = Instant::now();
        let reply =
            ask(Namespace::default(), Call::FindOrphans { at: start.position(), from: first })
                .await?;
        let Reply::Collection(answer) = reply else { return Err(Failure::BadCommand) };
        let Answer::Orphans(Orphans { found, has_pages, next }) = *answer else {
            return Err(Failure::BadCommand);
        };
        if found.is_empty() && has_pages {
            tokio::time::sleep(PAUSE_MAX.min(began.elapsed() * PAUSE_FACTOR)).await;
        }
        for orphan in found {
            ask(orphan.namespace.clone(), Call::DeleteOrphan(orphan)).await?;
        }
        (from, had_pages) = (next, had_pages || has_pages);
    }
    Ok(had_pages)
}
