//! Siblings go only when they are replaced, do not come back, and do not pile up.
//!
//! A write or a delete replaces the values in its client's last reply. Without a context it may replace
//! any value that was written before it returned. The claims are about calls that a majority answers.

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_kv_core::siblings::Answer;
use peer_ring_sim_core::check::Violation;

use crate::levels::{LevelCall, Verb, found};
use crate::reply::StoreEntry;

/// A read shows each acknowledged write, or something that has replaced it.
pub const KEPT: &str = "sibling kept";
/// A read shows nothing that an acknowledged write has replaced.
pub const REPLACED: &str = "sibling replaced";
/// A write without a context replaces the earlier ones of its owner.
pub const FEW: &str = "few siblings";

/// A write or a delete that may have happened.
struct Write<'a> {
    entry: &'a StoreEntry,
    call: LevelCall,
    /// The writes that its context names.
    replaces: Vec<u64>,
}

impl Write<'_> {
    fn id(&self) -> u64 {
        self.entry.id.into()
    }

    fn answer(&self) -> Option<&Answer> {
        self.entry.reply()?.siblings(self.entry.call.key())
    }

    fn is_acknowledged_before(&self, read: &StoreEntry) -> bool {
        let is_before = self.entry.returned().is_some_and(|at| at < read.invoked);
        self.call.has_majority() && self.answer().is_some() && is_before
    }

    fn may_replace(&self, other: &Self) -> bool {
        let is_in_time = self.entry.returned().is_none_or(|at| other.entry.invoked < at);
        self.replaces.contains(&other.id()) || self.call.is_blind() && is_in_time
    }
}

/// Checks the calls of a run, which are in the order in which they began.
///
/// # Errors
/// The first read that breaks a claim.
pub fn check(entries: &[StoreEntry]) -> Result<(), Violation> {
    let mut told = BTreeMap::<u32, (u32, Vec<u64>)>::new();
    let (mut writes, mut reads) = (BTreeMap::<u32, Vec<Write<'_>>>::new(), Vec::new());
    for (entry, call) in entries.iter().filter_map(|entry| Some((entry, entry.call.level()?))) {
        let key = entry.call.key();
        let answer = entry.reply().and_then(|reply| reply.siblings(key));
        let is_rejected = entry.reply().is_some() && answer.is_none();
        if call.verb != Verb::Read && entry.may_have_happened() && !is_rejected {
            let seen = told.get(&entry.client).filter(|(of, _)| *of == key && !call.is_blind());
            let replaces = seen.map(|(_, values)| values.clone()).unwrap_or_default();
            writes.entry(key).or_default().push(Write { entry, call, replaces });
        }
        let seen = match (answer, call.verb) {
            (Some(answer), Verb::Read) => {
                reads.extend(call.has_majority().then_some((entry, answer)));
                found(answer)
            }
            (Some(_), Verb::Write) => vec![entry.id.into()],
            _ if entry.reply().is_some() => Vec::new(),
            _ => continue,
        };
        told.insert(entry.client, (key, seen));
    }
    reads.into_iter().try_for_each(|(read, answer)| {
        check_read(read, answer, writes.get(&read.call.key()).map_or(&[], Vec::as_slice))
    })
}

fn check_read(read: &StoreEntry, answer: &Answer, all: &[Write<'_>]) -> Result<(), Violation> {
    let wrong = |claim, what| {
        Err(Violation::new(claim, format!("call #{}, {}, {what}", read.id, read.call)))
    };
    let begun = || all.iter().filter(|it| read.returned().is_some_and(|at| it.entry.invoked < at));
    let shown = found(answer);
    // All that is shown or deleted, and all that this may have replaced.
    let mut open: Vec<_> =
        begun().filter(|it| it.call.verb == Verb::Remove || shown.contains(&it.id())).collect();
    let mut explained: BTreeSet<_> = open.iter().map(|it| it.id()).collect();
    while let Some(later) = open.pop() {
        open.extend(begun().filter(|it| later.may_replace(it) && explained.insert(it.id())));
    }
    for write in all.iter().filter(|it| it.is_acknowledged_before(read)) {
        if !explained.contains(&write.id()) {
            return wrong(KEPT, format!("shows neither #{} nor what replaced it", write.id()));
        }
        if let Some(old) = write.replaces.iter().find(|old| shown.contains(old)) {
            return wrong(REPLACED, format!("shows #{old}, which #{} has replaced", write.id()));
        }
    }
    // An owner does not delete again what a delete that others missed has taken from it.
    if begun().any(|it| it.call.verb == Verb::Remove && !it.is_acknowledged_before(read)) {
        return Ok(());
    }
    let write_of = |id: &u64| all.iter().find(|it| it.id() == *id);
    let writers = answer.values.iter().map(|it| (it.version.epoch, it.version.node));
    let siblings: Vec<_> = shown.iter().filter_map(write_of).zip(writers).collect();
    for (blind, writer) in siblings.iter().filter(|(it, _)| it.call.is_blind()) {
        let is_earlier =
            |it: &Write<'_>| it.entry.returned().is_some_and(|at| at < blind.entry.invoked);
        if let Some((earlier, _)) = siblings.iter().find(|(it, by)| by == writer && is_earlier(it))
            && blind.is_acknowledged_before(read)
        {
            return wrong(
                FEW,
                format!("shows #{} beside #{}, which had no context", earlier.id(), blind.id()),
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{level_entries, level_found};

    const WRITE: &str = "write key-0 at majority";
    const BLIND: &str = "write key-0 at majority keeping 0";
    const READ: &str = "read key-0 at majority";

    /// Each call with its client, and the calls whose writes it shows.
    fn verdict(calls: &[(u32, &'static str, &[u32])]) -> Option<&'static str> {
        let reply = |(client, words, shown): &(u32, &'static str, &[u32])| {
            let values = shown.iter().copied().map(level_found).collect();
            (
                *client,
                *words,
                peer_ring_kv_core::Reply::Siblings(Answer { values, ..Answer::default() }.into()),
            )
        };
        check(&level_entries(calls.iter().map(reply))).err().map(|violation| violation.checker)
    }

    #[test]
    fn a_sibling_that_is_lost_or_back_or_piled_up_is_seen() {
        let two = |second, shown| verdict(&[(0, WRITE, &[]), second, (2, READ, shown)]);
        assert_eq!(two((1, WRITE, &[]), &[1, 2]), None);
        assert_eq!(two((1, WRITE, &[]), &[2]), Some(KEPT));
        assert_eq!(two((0, WRITE, &[]), &[2]), None);
        assert_eq!(two((0, WRITE, &[]), &[]), Some(KEPT));
        assert_eq!(two((0, WRITE, &[]), &[1, 2]), Some(REPLACED));
        assert_eq!(two((0, "remove key-0 at majority", &[]), &[1]), Some(REPLACED));
        assert_eq!(two((1, BLIND, &[]), &[2]), None);
        assert_eq!(two((1, BLIND, &[]), &[1, 2]), Some(FEW));
    }
}
