//! No acknowledged write is lost: no read returns a value that an acknowledged write has replaced.
//!
//! With last-write-wins, either of two concurrent writes may win. But a write invoked after another
//! has returned replaces it, regardless of clock skew. A read invoked after a write has returned
//! sees that write, a later one or a concurrent one. So with intersecting quorums (r + w > n), a
//! read may return a value only if
//!
//! - a client wrote that value to that key before the read returned, and the write did not
//!   definitely fail; and
//! - there is no acknowledged write or delete of the key that began after the value's own write
//!   had returned, and that had itself returned before the read began.
//!
//! A read may find no value if the key may never have been written. It may also find none, by the
//! same rule as above, after a delete, or if the value may have expired on a majority of clocks.
//! One clock that is temporarily ahead must not expire anything. A write with an unknown outcome
//! never counts as returned: it may take effect at any time, so its value is always allowed.
//!
//! Moments are event numbers, which totally order a run. Two operations overlap if they share a
//! moment.

use std::collections::BTreeMap;

use crate::history::{Call, Done, History, Operation};
use peer_ring_sim_core::check::Violation;

/// The name of this checker.
pub const NAME: &str = "lost write";

/// Checks that every read returns an allowed result.
///
/// # Errors
/// The first read that does not.
pub fn check(history: &History) -> Result<(), Violation> {
    let mut keys: BTreeMap<u32, Key<'_>> = BTreeMap::new();
    for operation in history.operations() {
        let key = keys.entry(operation.key).or_default();
        match operation.call {
            Call::Get | Call::Miss => {
                key.reads.extend(operation.done().map(|done| (operation, done)));
            }
            Call::Put { .. } | Call::Delete => key.writes.push(operation),
            Call::Touch { .. } => key.touches.push(operation),
        }
    }
    keys.values().try_for_each(Key::check)
}

/// The operations on one key.
#[derive(Default)]
struct Key<'a> {
    writes: Vec<&'a Operation>,
    /// Expiry changes.
    touches: Vec<&'a Operation>,
    reads: Vec<(&'a Operation, &'a Done)>,
}

impl<'a> Key<'a> {
    fn check(&self) -> Result<(), Violation> {
        let latest = Latest::new(&self.writes);
        for (read, done) in &self.reads {
            match done.found {
                Some(value) => self.check_value(read, done, value, &latest)?,
                None => self.check_absence(read, done, &latest)?,
            }
        }
        Ok(())
    }

    fn check_value(
        &self,
        read: &Operation,
        done: &Done,
        value: u64,
        latest: &Latest<'_>,
    ) -> Result<(), Violation> {
        let writes_it = |write: &&&Operation| matches!(write.call, Call::Put { value: written, .. } if written == value);
        let Some(write) = self.writes.iter().find(writes_it) else {
            return Err(violation("a value that nobody wrote", &[read]));
        };
        if write.invoked > done.returned {
            return Err(violation("a value before it was written", &[write, read]));
        }
        if !write.may_have_happened() {
            return Err(violation(
                "a value whose write was said not to have happened",
                &[write, read],
            ));
        }
        match latest.that_replaced(write, read) {
            None => Ok(()),
            Some(lost) => Err(violation("a value that had been replaced", &[write, lost, read])),
        }
    }

    fn check_absence(
        &self,
        read: &Operation,
        done: &Done,
        latest: &Latest<'_>,
    ) -> Result<(), Violation> {
        let Some(lost) = latest.before(read) else {
            return Ok(());
        };
        let may_leave_nothing = |write: &&Operation| {
            let has_expired = write.call.expires().is_some_and(|at| at <= done.latest_wall);
            let empties = write.call == Call::Delete || has_expired;
            empties
                && write.may_have_happened()
                && write.invoked <= done.returned
                && latest.that_replaced(write, read).is_none()
        };
        if self.writes.iter().chain(&self.touches).any(may_leave_nothing) {
            return Ok(());
        }
        Err(violation("nothing, where something had been written", &[lost, read]))
    }
}

/// Acknowledged writes in return order, each with the last-invoked write up to that point.
struct Latest<'a>(Vec<(u64, &'a Operation)>);

impl<'a> Latest<'a> {
    fn new(writes: &[&'a Operation]) -> Self {
        let returned = |write: &&'a Operation| Some((write.done()?.returned.event, *write));
        let mut acked: Vec<_> = writes.iter().filter_map(returned).collect();
        acked.sort_by_key(|(returned, _)| *returned);
        let mut latest: Option<&Operation> = None;
        for (_, write) in &mut acked {
            let is_later = latest.is_none_or(|latest| latest.invoked < write.invoked);
            latest = if is_later { Some(*write) } else { latest };
            *write = latest.expect("there is at least this one");
        }
        Self(acked)
    }

    /// The last-invoked write among those that returned before `read` began.
    fn before(&self, read: &Operation) -> Option<&'a Operation> {
        let count = self.0.partition_point(|(returned, _)| *returned < read.invoked.event);
        self.0[..count].last().map(|(_, latest)| *latest)
    }

    /// A write that began after `write` had returned, and had returned before `read` began.
    fn that_replaced(&self, write: &Operation, read: &Operation) -> Option<&'a Operation> {
        let latest = self.before(read)?;
        (write.done()?.returned.event < latest.invoked.event).then_some(latest)
    }
}

fn violation(what: &str, operations: &[&Operation]) -> Violation {
    let mut text = format!("a read showed {what}");
    for operation in operations {
        text.push_str(&format!("\n  {operation}"));
    }
    Violation::new(NAME, text)
}

#[cfg(test)]
#[path = "lost_write/tests.rs"]
mod tests;
