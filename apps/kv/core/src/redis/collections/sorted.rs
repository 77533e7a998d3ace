//! Sorted sets, apart from their ranges.

use std::ops::Range;

use peer_ring_fronts::Request;
use peer_ring_fronts::resp::spec::Need;
use smallvec::SmallVec;

use super::blocking;
use crate::history::Event;
use crate::open_collection::Collection;
use crate::open_collection::entries::{decode_score, member_key, score_key, split_score_key};
use crate::redis::call::{Call, Result, float};
use crate::redis::row::{Row, rows};
use crate::redis::{CommandError, Shape, Value};

/// A member with its score.
pub(super) type Scored = (Vec<u8>, f64);

pub(in crate::redis) const ROWS: &[Row] = rows! { SortedSet;
    "bzmpop" -5 Write Counted ReadWrite "7.0.0" [BLOCKING MOVABLEKEYS]
        "Waits for members of the first of several sorted sets, and takes them."
        => Run(|call| call.pop_many_scored());
    "bzpopmax" -3 Write AllButLast ReadWrite "5.0.0" [NOSCRIPT BLOCKING FAST]
        "Waits for the member with the highest score, and takes it."
        => Run(|call| call.pop_scored_or_wait(true));
    "bzpopmin" -3 Write AllButLast ReadWrite "5.0.0" [NOSCRIPT BLOCKING FAST]
        "Waits for the member with the lowest score, and takes it."
        => Run(|call| call.pop_scored_or_wait(false));
    "zadd" -4 Write First Write "1.2.0" [DENYOOM FAST]
        "Adds members to a sorted set, or changes their scores."
        => Run(|call| call.add_scored(false)), runs_together(), rights_by(zadd_needs);
    "zcard" 2 Read First Read "1.2.0" [FAST]
        "Counts the members of a sorted set."
        => Run(|call| Ok(call.open(1)?.members().into()));
    "zincrby" 4 Write First ReadWrite "1.2.0" [DENYOOM FAST]
        "Adds to a member's score."
        => Run(|call| call.add_scored(true));
    "zmpop" -4 Write CountedFirst ReadWrite "7.0.0" [MOVABLEKEYS]
        "Takes members of the first of several sorted sets."
        => Run(|call| call.pop_many_scored()), tries_keys_in_turn();
    "zmscore" -3 Read First Read "6.2.0" [FAST]
        "Reads several scores."
        => Run(|call| call.each_member(|score| score.as_deref().map(decode_score).into()));
    "zpopmax" -2 Write First ReadWrite "5.0.0" [FAST]
        "Takes the members with the highest scores."
        => Run(|call| call.pop_scored(true));
    "zpopmin" -2 Write First ReadWrite "5.0.0" [FAST]
        "Takes the members with the lowest scores."
        => Run(|call| call.pop_scored(false));
    "zrandmember" -2 Read First Read "6.2.0" []
        "Draws members of a sorted set."
        => Run(|call| call.random_members());
    "zrank" 3 Read First Read "2.0.0" [FAST]
        "Counts the members before a member."
        => Run(|call| call.rank_of_member(false));
    "zrem" -3 Write First Write "1.2.0" [FAST]
        "Removes members from a sorted set."
        => Run(|call| call.remove_members(Event::Zrem)), runs_together();
    "zrevrank" 3 Read First Read "2.0.0" [FAST]
        "Counts the members after a member."
        => Run(|call| call.rank_of_member(true));
    "zscan" -3 Read First Read "2.8.0" []
        "Lists a sorted set, page by page."
        => Run(|call| call.scan_members());
    "zscore" 3 Read First Read "1.2.0" [FAST]
        "Reads a score."
        => Run(|call| Ok(call.open(1)?.score(&call.words[2])?.into()));
};

/// The options of `ZADD`. Each may be repeated.
const OPTIONS: [&str; 6] = ["NX", "XX", "GT", "LT", "CH", "INCR"];

/// With `INCR`, `ZADD` shows the score.
fn zadd_needs(request: &Request) -> Need {
    let is_option = |word: &[u8]| OPTIONS.iter().any(|it| word.eq_ignore_ascii_case(it.as_bytes()));
    let mut options = request.iter().skip(2).take_while(|word| is_option(word));
    let adds = options.any(|it| it.eq_ignore_ascii_case(b"INCR"));
    if adds { Need::ReadWrite } else { Need::Write }
}

impl Call<'_> {
    fn pop_scored(self, is_max: bool) -> Result {
        let (count, mut set) = (self.pop_count(CommandError::Syntax)?, self.open(1)?);
        let popped = pop(&mut set, is_max, count.unwrap_or(1))?;
        self.finish(
            set,
            if count.is_some() { scored(popped, true) } else { flat(popped).collect() },
        )
    }

    fn pop_scored_or_wait(self, is_max: bool) -> Result {
        blocking::timeout(self.row, self.words)?;
        self.pop_first_scored(1..self.count() - 1, is_max, None)
    }

    fn pop_many_scored(self) -> Result {
        let (keys, is_max, count) = self.many_pops(["MIN", "MAX"])?;
        self.pop_first_scored(keys, is_max, Some(count))
    }

    fn add_scored(self, always_adds: bool) -> Result {
        let is_option = |at: &usize| OPTIONS.iter().any(|option| self.is(*at, option));
        let first = (2..).find(|at| !is_option(at)).unwrap_or(2);
        let [nx, xx, gt, lt, counts_changes, adds] =
            OPTIONS.map(|it| (2..first).any(|at| self.is(at, it)));
        let adds = adds || always_adds;
        let (pairs @ [_, ..], []) = self.words[first..].as_chunks() else {
            return Err(CommandError::Syntax);
        };
        for (is_wrong, problem) in [
            (nx && xx, "XX and NX options at the same time are not compatible"),
            (
                (gt || lt) && nx || gt && lt,
                "GT, LT, and/or NX options at the same time are not compatible",
            ),
            (adds && pairs.len() > 1, "INCR option supports a single increment-element pair"),
        ] {
            if is_wrong {
                return Err(CommandError::Said(problem));
            }
        }
        let mut scores = SmallVec::<[f64; 4]>::new();
        for [score, _] in pairs {
            scores.push(float(score).ok_or(CommandError::NotAFloat)?);
        }
        let mut set = self.open(1)?;
        set.prefetch_scored(pairs.iter().map(|[_, member]| member))?;
        set.prefetch(pairs.iter().zip(&scores).map(|([_, it], score)| score_key(*score, it)))?;
        let (mut count, mut last) = (0_u64, None);
        for ([_, member], given) in pairs.iter().zip(scores) {
            let change = |old: Option<f64>| {
                let score = old.filter(|_| adds).map_or(given, |old| old + given) + 0.0;
                if score.is_nan() && !nx {
                    return Err(CommandError::Said("resulting score is not a number (NaN)"));
                }
                if old.map_or(xx, |old| nx || gt && score <= old || lt && score >= old) {
                    return Ok(None);
                }
                last = Some(score);
                count += u64::from(old.is_none() || counts_changes && old != last);
                Ok(last.filter(|_| old != last))
            };
            if set.change_score(member, change)? {
                set.note(if adds { Event::Zincr } else { Event::Zadd });
            }
        }
        self.finish(set, if adds { last.into() } else { Value::from(count) })
    }

    fn rank_of_member(self, is_reversed: bool) -> Result {
        let (mut set, member) = (self.open(1)?, &self.words[2]);
        let Some(score) = set.score(member)? else { return Ok(Value::Null) };
        let in_tree = set.rank(&score_key(score, member))?;
        Ok(match is_reversed {
            false => in_tree.saturating_sub(set.members()).into(),
            true => set.len().saturating_sub(in_tree + 1).into(),
        })
    }

    /// Pops from the first of these keys that has a sorted set.
    fn pop_first_scored(self, keys: Range<usize>, is_max: bool, count: Option<u64>) -> Result {
        for at in keys {
            let mut set = self.open(at)?;
            if set.exists() {
                let (key, popped) =
                    (self.words[at].clone().into(), pop(&mut set, is_max, count.unwrap_or(1))?);
                let reply = match count {
                    None => [key].into_iter().chain(flat(popped)).collect(),
                    Some(_) => {
                        let pairs = popped.into_iter().map(|one| flat([one]).collect::<Value>());
                        Value::Array(vec![key, pairs.collect()])
                    }
                };
                return self.finish(set, reply);
            }
        }
        Ok(Value::NullArray)
    }
}

/// The members that have these ranks by score.
pub(super) fn read(set: &mut Collection<'_>, ranks: Range<u64>) -> Result<Vec<Scored>> {
    let ranks = set.by_score(ranks);
    let plain = |(key, _): (Vec<u8>, _)| {
        let (score, member) = split_score_key(&key);
        (member.to_vec(), score)
    };
    Ok(set.entries(ranks)?.into_iter().map(plain).collect())
}

/// Removes and returns them.
pub(super) fn take(
    set: &mut Collection<'_>,
    ranks: Range<u64>,
    event: Event,
) -> Result<Vec<Scored>> {
    let (taken, ranks) = (read(set, ranks.clone())?, set.by_score(ranks));
    set.remove_ranks(ranks)?;
    for (member, _) in &taken {
        set.remove(&member_key(member))?;
        set.note(event);
    }
    Ok(taken)
}

fn pop(set: &mut Collection<'_>, is_max: bool, count: u64) -> Result<Vec<Scored>> {
    let (size, count) = (set.members(), count.min(set.members()));
    match is_max {
        true => Ok(take(set, size - count..size, Event::Zpopmax)?.into_iter().rev().collect()),
        false => take(set, 0..count, Event::Zpopmin),
    }
}

/// Members as a reply, with or without their scores.
pub(super) fn scored(members: Vec<Scored>, has_scores: bool) -> Value {
    match has_scores {
        true => Value::shaped(Shape::Pairs, flat(members)),
        false => members.into_iter().map(|(member, _)| member).collect(),
    }
}

fn flat(members: impl IntoIterator<Item = Scored>) -> impl Iterator<Item = Value> {
    members.into_iter().flat_map(|(member, score)| [member.into(), score.into()])
}
