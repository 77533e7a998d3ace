//! A causal session misses nothing in its past, and is not refused without need.
//!
//! A client's past has its own writes, the writes that it has read, and the past of their writers. It is
//! computed from the calls alone, never from tokens. Each way into the past is a claim of its own.
//!
//! A read may instead say that the owners are behind, or that a write was lost. That is wrong if a
//! majority answers, and a majority had answered every call that the past comes from.
//!
//! A token that no longer names a write cannot notice its loss. Such a read is excused if no later read
//! finds that write either.

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_core::record::Version;
use peer_ring_kv_core::Rejection;
use peer_ring_kv_core::causal::Served;
use peer_ring_sim_core::check::Violation;

use crate::levels::{LevelCall, Verb};
use crate::reply::StoreEntry;
use crate::values::number;
use crate::{Call, Reply};

/// A client sees what it has written.
pub const READ_YOUR_WRITES: &str = "read your writes";
/// A client sees what it has read before.
pub const MONOTONIC_READS: &str = "monotonic reads";
/// A write comes after the earlier writes of its client, for all who see it.
pub const MONOTONIC_WRITES: &str = "monotonic writes";
/// A write comes after what its client had read, for all who see it.
pub const WRITES_FOLLOW_READS: &str = "writes follow reads";
/// A majority serves a session that has only used majorities.
pub const SERVED: &str = "served";

/// How a write came into a past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Written,
    Read,
    /// The writer of something that was read had written it.
    WrittenBefore,
    /// That writer had read it.
    ReadBefore,
}

#[derive(Clone, Debug, Default)]
struct Past {
    /// The latest write of each key, how it came, and with which call.
    latest: BTreeMap<u32, (Version, Way, u32)>,
    /// Whether any of it came with a call that a single owner answered.
    is_from_one: bool,
    /// The keys of which the client was told that a write is lost. It does not inherit that write again.
    lost: BTreeSet<u32>,
}

impl Past {
    fn add(&mut self, key: u32, new: (Version, Way, u32)) {
        if self.latest.get(&key).is_none_or(|(version, ..)| *version < new.0) {
            self.latest.insert(key, new);
        }
    }

    fn inherit(&mut self, writer: &Self) {
        self.is_from_one |= writer.is_from_one;
        for (key, (version, way, call)) in &writer.latest {
            let way = match way {
                Way::Written | Way::WrittenBefore => Way::WrittenBefore,
                Way::Read | Way::ReadBefore => Way::ReadBefore,
            };
            if !self.lost.contains(key) {
                self.add(*key, (*version, way, *call));
            }
        }
    }
}

/// Checks the calls of a run, which are in the order in which they began.
///
/// # Errors
/// The first call that breaks a guarantee.
pub fn check(entries: &[StoreEntry]) -> Result<(), Violation> {
    let calls = || entries.iter().filter_map(|entry| Some((entry, entry.call.level()?)));
    let deletes = calls().filter(|(_, call)| call.verb == Verb::Remove);
    let deleted_by: BTreeMap<_, _> =
        deletes.filter_map(|(it, _)| Some(((it.call.key(), served(it)?.version), it.id))).collect();
    let last_found: BTreeMap<_, _> = calls()
        .filter_map(|(it, _)| Some(((it.call.key(), served(it)?.version), it.invoked)))
        .collect();
    // A client's past changes when its call returns, and a write takes it along when it begins.
    let begins = calls().map(|call| (call.0.invoked, false, call));
    let ends = calls().filter(|(it, _)| it.reply().is_some());
    let mut events: Vec<_> =
        begins.chain(ends.filter_map(|it| Some((it.0.returned()?, true, it)))).collect();
    events.sort_by_key(|(moment, is_end, (entry, _))| (*moment, entry.invoked, *is_end));
    let (mut pasts, mut at_begin) = (BTreeMap::<u32, Past>::new(), BTreeMap::<u64, Past>::new());
    for (_, is_end, (entry, call)) in events {
        let key = entry.call.key();
        let past = pasts.entry(entry.client).or_default();
        if !is_end {
            at_begin.insert(u64::from(entry.id), past.clone());
            continue;
        }
        let Some(answer) = entry.reply().and_then(Reply::causal) else { continue };
        let served = match &answer.result {
            Ok(served) => served,
            Err(rejection) => {
                check_rejection(entry, call, past, *rejection)?;
                if *rejection == Rejection::Lost {
                    past.latest.remove(&key);
                    past.lost.insert(key);
                }
                continue;
            }
        };
        let is_lost =
            |version| last_found.get(&(key, version)).is_none_or(|at| *at < entry.invoked);
        match at_begin[&entry.id.into()].latest.get(&key) {
            Some((version, ..)) if answer.token.may_miss_a_loss() && is_lost(*version) => {}
            Some(known) => check_order(entry, call, served.version, *known)?,
            None => {}
        }
        past.is_from_one |= !call.has_majority();
        let way = if call.verb == Verb::Read { Way::Read } else { Way::Written };
        past.add(key, (served.version, way, entry.id));
        let writer = served.found.as_ref().map(|found| number(&found.value));
        let deleter = || deleted_by.get(&(key, served.version)).copied().map(u64::from);
        match writer.or_else(deleter).and_then(|id| at_begin.get(&id)) {
            Some(writer) if way == Way::Read => past.inherit(writer),
            // The past of a delete that was not acknowledged is unknown.
            None if way == Way::Read && served.version != Version::NONE => past.is_from_one = true,
            Some(_) | None => {}
        }
    }
    Ok(())
}

fn served(entry: &StoreEntry) -> Option<&Served> {
    entry.reply()?.causal()?.result.as_ref().ok()
}

fn check_order(
    entry: &StoreEntry,
    call: LevelCall,
    version: Version,
    (known, way, since): (Version, Way, u32),
) -> Result<(), Violation> {
    let is_read = call.verb == Verb::Read;
    if version > known || is_read && version == known {
        return Ok(());
    }
    let claim = match way {
        Way::Written if is_read => READ_YOUR_WRITES,
        Way::Read if is_read => MONOTONIC_READS,
        Way::Written | Way::WrittenBefore => MONOTONIC_WRITES,
        Way::Read | Way::ReadBefore => WRITES_FOLLOW_READS,
    };
    let (id, call): (_, Call) = (entry.id, entry.call);
    let text =
        format!("call #{id}, {call}, is not after call #{since}, which is in its client's past");
    Err(Violation::new(claim, text))
}

fn check_rejection(
    entry: &StoreEntry,
    call: LevelCall,
    past: &Past,
    rejection: Rejection,
) -> Result<(), Violation> {
    if call.verb != Verb::Read || !call.has_majority() || past.is_from_one {
        return Ok(());
    }
    let text = format!("call #{}, {}, is refused without need: {rejection}", entry.id, entry.call);
    Err(Violation::new(SERVED, text))
}

#[cfg(test)]
mod tests {
    use peer_ring_kv_core::causal::{Answer, Token};

    use super::*;
    use crate::check::sample::{level_entries, level_found, level_version};

    /// Each call with its client, and the call whose write it shows or makes; `None` if it is refused.
    fn verdict(calls: &[(u32, &'static str, Option<u32>)]) -> Option<&'static str> {
        let reply = |(client, words, shown): &(u32, &'static str, Option<u32>)| {
            let served = |id| Served {
                found: (words.starts_with("read") && id > 0).then(|| level_found(id)),
                version: if id > 0 { level_version(id) } else { Version::NONE },
                existed: false,
            };
            let result = shown.map(served).ok_or(Rejection::Behind);
            (
                *client,
                *words,
                peer_ring_kv_core::Reply::Causal(Answer { token: Token::default(), result }.into()),
            )
        };
        check(&level_entries(calls.iter().map(reply))).err().map(|violation| violation.checker)
    }

    #[test]
    fn each_guarantee_is_seen_to_be_broken() {
        let (x, y) = ("write key-0 at one", "write key-1 at one");
        let (read_x, read_y) = ("read key-0 at one", "read key-1 at one");
        for (seen, is_broken) in [(Some(0), true), (Some(1), false), (None, false)] {
            let cases = [
                (READ_YOUR_WRITES, vec![(0, x, Some(1)), (0, read_x, seen)]),
                (MONOTONIC_READS, vec![(0, x, Some(1)), (1, read_x, Some(1)), (1, read_x, seen)]),
                (
                    MONOTONIC_WRITES,
                    vec![(0, x, Some(1)), (0, y, Some(2)), (1, read_y, Some(2)), (1, read_x, seen)],
                ),
                (
                    WRITES_FOLLOW_READS,
                    vec![
                        (0, x, Some(1)),
                        (1, read_x, Some(1)),
                        (1, y, Some(3)),
                        (2, read_y, Some(3)),
                        (2, read_x, seen),
                    ],
                ),
            ];
            for (claim, calls) in cases {
                assert_eq!(verdict(&calls), is_broken.then_some(claim), "{calls:?}");
            }
        }
        assert_eq!(verdict(&[(0, x, Some(5)), (0, x, Some(4))]), Some(MONOTONIC_WRITES));
        assert_eq!(
            verdict(&[(0, x, Some(1)), (1, read_x, Some(0))]),
            None,
            "it is not in that past"
        );
    }

    #[test]
    fn a_refusal_without_need_is_seen() {
        let read = (0, "read key-0 at majority", None);
        assert_eq!(verdict(&[(0, "write key-0 at majority", Some(1)), read]), Some(SERVED));
        assert_eq!(verdict(&[(0, "write key-0 at one", Some(1)), read]), None);
    }
}
