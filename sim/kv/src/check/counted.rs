//! Every hit on a counter is counted once, and returned counts never decrease.
//!
//! The primary answers hits and looks. Of two calls that do not overlap, the later one returns a
//! greater count if it is a hit, and no smaller count if it is a look. No count exceeds the
//! possible number of hits. So two primaries never lead at once, and each starts from the counts
//! that its predecessor returned. A survey reads from a quorum and misses no hit acknowledged
//! earlier.

use std::collections::BTreeMap;

use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::subject::journal::Entry;

use crate::{Call, Reply};

/// The name of this checker.
pub const NAME: &str = "counted";

/// A call to one counter that was answered.
struct Counted {
    id: u32,
    invoked: u64,
    returned: u64,
    count: u64,
    by: By,
}

/// The kind of call that returned a count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum By {
    Hit,
    Look,
    Survey,
}

/// Checks every counter.
///
/// # Errors
/// The first call that returned a wrong count.
pub fn check(entries: &[Entry<Call, Reply>]) -> Result<(), Violation> {
    let mut counters: BTreeMap<u32, (Vec<Counted>, Vec<u64>)> = BTreeMap::new();
    for entry in entries {
        let (by, named) = match entry.call {
            Call::Hit { counter } => (By::Hit, counter),
            Call::Look { counter } => (By::Look, counter),
            Call::Survey { counter } => (By::Survey, counter),
            _ => continue,
        };
        if by == By::Hit && entry.may_have_happened() {
            counters.entry(named).or_default().1.push(entry.invoked.event);
        }
        let (Some(Reply::Counts(counts)), Some(returned)) = (entry.reply(), entry.returned())
        else {
            continue;
        };
        for (counter, count) in counts {
            let (id, invoked) = (entry.id, entry.invoked.event);
            let told = Counted { id, invoked, returned: returned.event, count: *count, by };
            counters.entry(*counter).or_default().0.push(told);
        }
    }
    let checked = |(counter, (told, hits)): (&u32, &(Vec<Counted>, Vec<u64>))| {
        check_counter(told, hits)
            .map_err(|text| Violation::new(NAME, format!("counter-{counter}: {text}")))
    };
    counters.iter().try_for_each(checked)
}

fn check_counter(told: &[Counted], hits: &[u64]) -> Result<(), String> {
    let mut by_count = BTreeMap::new();
    for hit in told.iter().filter(|told| told.by == By::Hit) {
        if let Some(other) = by_count.insert(hit.count, hit.id) {
            return Err(format!("call #{other} and call #{} are both told {}", hit.id, hit.count));
        }
    }
    // The primary's replies in order, each with the greatest count so far.
    let mut before: Vec<_> = told.iter().filter(|told| told.by != By::Survey).collect();
    before.sort_by_key(|told| told.returned);
    let returned: Vec<_> = before.iter().map(|told| told.returned).collect();
    for at in 1..before.len() {
        if before[at - 1].count >= before[at].count {
            before[at] = before[at - 1];
        }
    }
    for later in told {
        let count = returned.partition_point(|returned| *returned < later.invoked);
        if let Some(earlier) = count.checked_sub(1).map(|at| before[at]) {
            let least = earlier.count + u64::from(later.by == By::Hit);
            if later.count < least {
                let (id, told) = (earlier.id, earlier.count);
                return Err(format!(
                    "call #{} is told {} after call #{id} was told {told}",
                    later.id, later.count
                ));
            }
        }
        let begun = hits.iter().filter(|hit| **hit <= later.returned).count() as u64;
        if later.count > begun {
            return Err(format!("call #{} is told {} after {begun} hits", later.id, later.count));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(id: u32, span: (u64, u64), count: u64, by: By) -> Counted {
        Counted { id, invoked: span.0, returned: span.1, count, by }
    }

    fn verdict(later: Counted) -> Result<(), String> {
        check_counter(&[told(1, (1, 2), 1, By::Hit), later], &[1, 3, 5])
    }

    #[test]
    fn a_hit_that_is_counted_twice_or_not_at_all_is_reported() {
        assert_eq!(verdict(told(2, (3, 4), 2, By::Hit)), Ok(()));
        assert!(verdict(told(2, (3, 4), 1, By::Hit)).unwrap_err().contains("both told 1"));
        assert!(verdict(told(2, (3, 4), 3, By::Hit)).unwrap_err().contains("after 2 hits"));
        let two = [told(1, (1, 2), 2, By::Hit), told(2, (3, 4), 1, By::Hit)];
        assert!(check_counter(&two, &[0, 1, 3]).unwrap_err().contains("told 1 after call #1"));
    }

    #[test]
    fn a_look_that_misses_what_was_told_is_reported() {
        assert_eq!(verdict(told(2, (3, 4), 1, By::Look)), Ok(()));
        assert_eq!(verdict(told(2, (2, 4), 0, By::Survey)), Ok(()), "they overlap");
        for by in [By::Look, By::Survey] {
            assert!(verdict(told(2, (3, 4), 0, by)).unwrap_err().contains("told 0 after"));
        }
    }
}
