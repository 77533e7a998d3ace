//! Deletes what a history has left behind when it was turned off, or began anew.

use std::ops::{Bound, ControlFlow};

use peer_ring_core::app::Records;

use super::{TIMERS, UPDATES};
use crate::namespace::{DEFAULT, Namespace, Namespaces};
use crate::record::RecordKey;

/// The most records that one command looks at, of one kind and namespace; it ends when it has deleted as many.
const RECORDS_MAX: usize = 1_000;

/// Deletes some of these records, in all namespaces, and returns their number.
pub(super) fn trim(records: &mut Records<'_>, namespaces: &Namespaces) -> u64 {
    let (mut from, mut count) = (RecordKey::from_slice(&TIMERS), 0);
    while count < RECORDS_MAX
        && let Some((prefix, keys)) = next_run(records, &from)
    {
        let name = str::from_utf8(&prefix[TIMERS.len() + 1..]).unwrap_or_default();
        let namespace = Namespace::new(if name.is_empty() { DEFAULT } else { name });
        let since = namespace.ok().and_then(|it| namespaces.history(&it)).map(|it| it.since);
        // Timers outlast a new beginning, and updates of before it come first.
        for key in keys.iter().filter(|_| since.is_none() || prefix.starts_with(&UPDATES)) {
            if since.is_some_and(|since| {
                records.freshness(key).is_some_and(|it| it.0.version.epoch >= since)
            }) {
                break;
            }
            records.delete(key);
            count += 1;
        }
        from = prefix.into_iter().chain([u8::MAX; 25]).collect();
    }
    count as u64
}

/// The first records from a key on that are of one kind and namespace, and how their keys begin.
fn next_run(records: &Records<'_>, from: &[u8]) -> Option<(RecordKey, Vec<RecordKey>)> {
    let mut run: Option<(RecordKey, Vec<RecordKey>)> = None;
    records.scan_keys(Bound::Included(from), |key| {
        if super::position(key).is_none() {
            return ControlFlow::Break(());
        }
        let (prefix, keys) = run.get_or_insert_with(|| (key[..key.len() - 24].into(), Vec::new()));
        if !key.starts_with(prefix) || keys.len() == RECORDS_MAX {
            return ControlFlow::Break(());
        }
        keys.push(key.into());
        ControlFlow::Continue(())
    });
    run
}
