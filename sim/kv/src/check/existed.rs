//! A delete at a majority says whether there was a value, unless another write of its key is in flight or in doubt.

use std::collections::BTreeSet;

use peer_ring_sim_core::check::Violation;

use crate::history::{Call, History, Operation};
use crate::reply::{Reply, StoreEntry};

/// The name of this checker.
pub const NAME: &str = "existed";

/// Checks the replies to the deletes among `entries`, whose `history` this is.
///
/// # Errors
/// The first delete whose reply contradicts the write before it.
pub fn check(history: &History, entries: &[StoreEntry]) -> Result<(), Violation> {
    check_keys(history, entries, |_| true)
}

/// The same for plain deletes. It leaves out the keys that may expire, on which the owners' clocks may disagree.
pub(crate) fn check_plain(history: &History, entries: &[StoreEntry]) -> Result<(), Violation> {
    let sets_expiry = |it: &&Operation| {
        matches!(it.call, Call::Put { expires: Some(_), .. } | Call::Touch { .. })
    };
    let expiring =
        BTreeSet::from_iter(history.operations().iter().filter(sets_expiry).map(|it| it.key));
    check_keys(history, entries, |key| !expiring.contains(&key))
}

fn check_keys(
    history: &History,
    entries: &[StoreEntry],
    is_checked: impl Fn(u32) -> bool,
) -> Result<(), Violation> {
    for entry in entries {
        let Some(Reply::Store { reply: peer_ring_kv_core::Reply::Done { existed, .. }, .. }) =
            entry.reply()
        else {
            continue;
        };
        let is_this = |it: &&Operation| it.id == entry.id && it.call == Call::Delete;
        if let Some(delete) = history.operations().iter().find(is_this)
            && is_checked(delete.key)
            && had_a_value(history, delete).is_some_and(|had| had != *existed)
        {
            let said =
                if *existed { "a value that was not there" } else { "no value, but one was there" };
            return Err(Violation::new(NAME, format!("a delete has found {said}: {delete}")));
        }
    }
    Ok(())
}

/// Whether the key had a value, if every write that began before the end of `delete` was acknowledged before its start.
fn had_a_value(history: &History, delete: &Operation) -> Option<bool> {
    let returned = delete.done()?.returned;
    let writes = history.operations().iter().filter(|it| {
        it.key == delete.key && it.id != delete.id && it.call.writes() && it.may_have_happened()
    });
    let mut last = None;
    for write in writes.filter(|it| it.invoked < returned) {
        let done = write.done().filter(|done| done.returned < delete.invoked)?;
        last = last.max(Some((done.version, write.call != Call::Delete)));
    }
    Some(last.is_some_and(|(_, is_put)| is_put))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{level_entries, level_version};

    #[test]
    fn a_delete_that_contradicts_the_write_before_it_is_reported() {
        let verdict = |first, second| {
            let done = |id, existed| peer_ring_kv_core::Reply::Done {
                version: level_version(id),
                existed,
            };
            let calls = [
                (0, "put key-0", done(1, false)),
                (0, "delete key-0", done(2, first)),
                (0, "delete key-0", done(3, second)),
            ];
            let entries = level_entries(calls.into_iter());
            check(&History::of(&entries), &entries).map_err(|violation| violation.text)
        };
        assert_eq!(verdict(true, false), Ok(()));
        assert!(verdict(false, false).unwrap_err().contains("no value, but"));
        assert!(verdict(true, true).unwrap_err().contains("was not there"));
    }

    #[test]
    fn a_plain_delete_is_reported_unless_its_own_key_may_expire() {
        let is_reported = |first| {
            let calls = (1..).zip([first, "put key-0", "delete key-0"]).map(|(id, words)| {
                (
                    0,
                    words,
                    peer_ring_kv_core::Reply::Done { version: level_version(id), existed: false },
                )
            });
            let entries = level_entries(calls);
            check_plain(&History::of(&entries), &entries).is_err()
        };
        assert!(is_reported("put key-1"));
        assert!(is_reported("put key-1 for 1s"));
        assert!(!is_reported("put key-0 for 1s"));
    }
}
