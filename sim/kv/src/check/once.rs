//! A clocked write takes effect once: whoever sees its value sees it under one version.

use std::collections::BTreeMap;

use peer_ring_sim_core::check::Violation;

use crate::history::{Call, History};

/// The name of this checker.
pub const NAME: &str = "once";

/// Checks the versions of all writes and reads.
///
/// # Errors
/// The first value that has two.
pub fn check(history: &History) -> Result<(), Violation> {
    let mut versions = BTreeMap::new();
    for operation in history.operations() {
        let Some(done) = operation.done() else { continue };
        let value =
            if let Call::Put { value, .. } = operation.call { Some(value) } else { done.found };
        if let Some(value) = value
            && *versions.entry(value).or_insert(done.version) != done.version
        {
            return Err(Violation::new(
                NAME,
                format!("the value {value} has two versions: {operation}"),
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
    fn a_value_that_is_read_before_it_is_stamped_again_is_reported() {
        let read = |stamp| {
            verdict(
                check,
                vec![done((1, 4), put(1), None, 9), done((2, 3), Call::Get, Some(1), stamp)],
            )
        };
        assert_eq!(read(9), Ok(()));
        assert!(read(5).unwrap_err().contains("two versions"));
    }
}
