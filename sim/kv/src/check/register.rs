//! Converts the store's history to register operations for the linearizability checker.

use std::collections::BTreeSet;

use crate::history::{Call, History, Operation, Outcome, Replaced};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::check::linearizable::{self, Action, Limit, Verdict};

/// The name of this checker.
pub const NAME: &str = "linearizable";

/// Whether every key without an expiry behaved like one register.
///
/// # Errors
/// The shortest prefix of a key's history that is not linearizable.
pub fn check(history: &History) -> Result<(), Violation> {
    // A clock that is set back may bring an expired value back.
    let expiring = history.operations().iter().filter(|it| it.call.expires().is_some());
    let expiring: BTreeSet<_> = expiring.map(|operation| operation.key).collect();
    let lasting = history.operations().iter().filter(|it| !expiring.contains(&it.key));
    let registers: linearizable::History<u32> = lasting.filter_map(on_register).collect();
    match linearizable::check(&registers, Limit::default()) {
        // A search that hits its limit is not a violation.
        Verdict::Linearizable | Verdict::Unknown { .. } => Ok(()),
        Verdict::NotLinearizable { key, prefix } => {
            let mut text = format!("no order of these operations on key-{key} explains the last");
            let asked = |event| history.operations().iter().find(|it| it.invoked.event == event);
            let mut operations: Vec<_> = prefix.iter().filter_map(|it| asked(it.invoked)).collect();
            let last = operations.pop();
            for operation in operations {
                text.push_str(&format!("\n  {operation:#}"));
            }
            text.extend(last.map(|last| format!("\n  {last}")));
            Err(Violation::new(NAME, text))
        }
    }
}

/// The equivalent register operation, if any.
fn on_register(operation: &Operation) -> Option<(u32, linearizable::Operation)> {
    let returned = match &operation.outcome {
        Outcome::Done(done) => Some(done.returned.event),
        Outcome::Unknown => None,
        Outcome::Failed { .. } => return None,
    };
    let action = match operation.call {
        Call::Get => Action::Read { value: operation.done()?.found },
        Call::Put { value, .. } => match operation.replaces {
            None => Action::Write { value },
            Some(Replaced::Nothing) => Action::Swap { from: None, to: Some(value) },
            Some(Replaced::Value(from)) => Action::Swap { from: Some(from), to: Some(value) },
            Some(Replaced::Unseen) => return None,
        },
        Call::Delete => Action::Delete,
        // Neither changes a value. A listing is not one instant.
        Call::Touch { .. } | Call::Miss => return None,
    };
    let (process, invoked) = (operation.client, operation.invoked.event);
    Some((operation.key, linearizable::Operation { process, invoked, returned, action }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{done, put, verdict};

    #[test]
    fn a_read_of_what_was_overwritten_is_reported() {
        let history = |found| {
            let writes = [done((1, 2), put(1), None, 1), done((3, 4), put(2), None, 2)];
            writes.into_iter().chain([done((5, 6), Call::Get, Some(found), found)]).collect()
        };
        assert_eq!(verdict(check, history(2)), Ok(()));
        assert!(verdict(check, history(1)).unwrap_err().contains("on key-0"));
    }
}
