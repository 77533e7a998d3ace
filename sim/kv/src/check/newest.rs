//! Finds the operation with the highest version among those that returned before a given moment.
//!
//! A key's versions are ordered, and read and write quorums intersect. So if two operations do not
//! overlap, the later one has seen the version that the earlier one wrote or read. This makes
//! version-based checks sound under last-write-wins, regardless of clock skew. A read that finds no
//! value has no version, because tombstones are not returned.

use peer_ring_core::record::Version;

use crate::history::Operation;

/// Successful operations in return order, each with the newest version up to that point.
pub struct Newest<'a>(Vec<(u64, Version, &'a Operation)>);

impl<'a> Newest<'a> {
    /// Indexes the operations that succeeded and have a version.
    pub fn of(operations: impl IntoIterator<Item = &'a Operation>) -> Self {
        let versioned = |operation: &'a Operation| {
            let version = version(operation)?;
            Some((operation.done()?.returned.event, version, operation))
        };
        let mut done: Vec<_> = operations.into_iter().filter_map(versioned).collect();
        done.sort_by_key(|(returned, _, _)| *returned);
        let mut newest: Option<(Version, &Operation)> = None;
        for (_, version, operation) in &mut done {
            let known = newest.filter(|(known, _)| known >= version);
            let best = known.unwrap_or((*version, *operation));
            (*version, *operation) = best;
            newest = Some(best);
        }
        Self(done)
    }

    /// The newest that had returned before `operation` began, and its version.
    pub fn before(&self, operation: &Operation) -> Option<(Version, &'a Operation)> {
        let count = self.0.partition_point(|(returned, ..)| *returned < operation.invoked.event);
        self.0[..count].last().map(|(_, version, newest)| (*version, *newest))
    }
}

/// The version that a successful operation read or wrote, if any.
pub fn version(operation: &Operation) -> Option<Version> {
    let done = operation.done()?;
    (done.version != Version::NONE).then_some(done.version)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{done, put, unknown, version as stamped};

    #[test]
    fn what_overlaps_and_what_was_not_done_is_not_before() {
        let earlier = [
            done((1, 4), put(1), None, 9),
            done((2, 6), put(2), None, 5),
            done((3, 9), put(3), None, 30),
            unknown(1, put(4)),
        ];
        let newest = Newest::of(&earlier);
        let before = |invoked| newest.before(&unknown(invoked, put(5))).map(|(version, _)| version);
        assert_eq!(before(4), None);
        assert_eq!(before(5), Some(stamped(9)));
        assert_eq!(before(9), Some(stamped(9)));
        assert_eq!(before(10), Some(stamped(30)));
    }
}
