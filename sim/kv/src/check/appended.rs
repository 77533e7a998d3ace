//! An append takes effect once: in every value that shows it, it follows the same call.

use std::collections::BTreeMap;

use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::subject::journal::Entry;

use crate::values::numbers;
use crate::{Call, Reply};

/// The name of this checker.
pub const NAME: &str = "appended";

/// For each call that shows in a value, the call before it in that value.
pub type Predecessors = BTreeMap<u64, Option<u64>>;

/// Checks all values that clients were shown.
///
/// # Errors
/// The first call that stands in two places.
pub fn check(entries: &[Entry<Call, Reply>]) -> Result<(), Violation> {
    predecessors(entries).map(|_| ())
}

/// The predecessors in all values that clients were shown.
///
/// # Errors
/// The first call that stands in two places.
pub fn predecessors(entries: &[Entry<Call, Reply>]) -> Result<Predecessors, Violation> {
    let mut predecessors = Predecessors::new();
    for entry in entries {
        if let Some(found) = entry.reply().and_then(|reply| reply.value_of(entry.call.key())) {
            note(&mut predecessors, numbers(&found.value)).map_err(|text| {
                Violation::new(NAME, format!("call #{} is shown {text}", entry.id))
            })?;
        }
    }
    Ok(predecessors)
}

fn note(known: &mut Predecessors, value: impl Iterator<Item = u64>) -> Result<(), String> {
    let name =
        |call: Option<u64>| call.map_or("nothing".to_owned(), |call| format!("call #{call}"));
    let mut before = None;
    for call in value {
        let first = *known.entry(call).or_insert(before);
        if first != before {
            return Err(format!(
                "call #{call} after {}; it came after {}",
                name(before),
                name(first)
            ));
        }
        before = Some(call);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_append_that_stands_twice_or_in_two_places_is_reported() {
        let after_1_2 =
            |value: &[u64]| note(&mut [(1, None), (2, Some(1))].into(), value.iter().copied());
        assert_eq!(after_1_2(&[1, 2, 3]), Ok(()));
        assert_eq!(
            after_1_2(&[1, 2, 2]).unwrap_err(),
            "call #2 after call #2; it came after call #1"
        );
        assert_eq!(after_1_2(&[2]).unwrap_err(), "call #2 after nothing; it came after call #1");
    }
}
