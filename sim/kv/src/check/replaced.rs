//! No change overlooks another, even among plain writes: at most one replaces the value of a change.
//!
//! The value of a plain write is exempt. Such a write may be stamped again, and so stand twice.

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_sim_core::check::Violation;

use crate::history::{Call, History, Operation, Replaced};

/// The name of this checker.
pub const NAME: &str = "replaced";

/// Checks all changes that were acknowledged.
///
/// # Errors
/// The first two that replace the same value.
pub fn check(history: &History) -> Result<(), Violation> {
    let changes = || history.operations().iter().filter(|it| it.replaces.is_some());
    let value = |change: &Operation| match change.call {
        Call::Put { value, .. } => Some(value),
        _ => None,
    };
    let values: BTreeSet<_> = changes().filter_map(value).collect();
    let mut replacers = BTreeMap::new();
    for change in changes().filter(|change| change.done().is_some()) {
        if let Some(Replaced::Value(value)) = change.replaces
            && values.contains(&value)
            && let Some(other) = replacers.insert(value, change)
        {
            return Err(Violation::new(
                NAME,
                format!("two changes replace one value\n  {other}\n  {change}"),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{done, put, verdict};

    #[test]
    fn two_changes_of_one_value_are_reported() {
        let change = |value, replaced| Operation {
            replaces: Some(replaced),
            ..done((1, 2), put(value), None, 1)
        };
        let third = |replaced| {
            let (first, second) = (change(1, Replaced::Nothing), change(2, Replaced::Value(1)));
            verdict(check, vec![first, second, change(3, Replaced::Value(replaced))])
        };
        assert_eq!(third(2), Ok(()));
        assert_eq!(third(1).unwrap_err(), "two changes replace one value");
    }
}
