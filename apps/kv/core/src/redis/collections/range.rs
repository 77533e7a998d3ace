//! Ranges of a sorted set: by rank, by score, or by the bytes of members that have one score.

use std::ops::Range;

use super::sorted::{read, scored, take};
use crate::history::Event;
use crate::open_collection::Collection;
use crate::open_collection::entries::{score_key, split_score_key};
use crate::redis::call::{Call, Result, ranks};
use crate::redis::row::{Row, rows};
use crate::redis::{CommandError, Value};

/// A removal of more members than this, and than it leaves, writes the set anew from those that are left.
const REMOVED_IN_PLACE_MAX: u64 = 1_000;

pub(in crate::redis) const ROWS: &[Row] = rows! { SortedSet;
    "zcount" 4 Read First Read "2.0.0" [FAST]
        "Counts the members between two scores."
        => Run(|call| call.count_range(By::Score));
    "zlexcount" 4 Read First Read "2.8.9" [FAST]
        "Counts the members between two strings."
        => Run(|call| call.count_range(By::Bytes));
    "zrange" -4 Read First Read "1.2.0" []
        "Reads a part of a sorted set."
        => Run(|call| call.read_range(None, None));
    "zrangebylex" -4 Read First Read "2.8.9" []
        "Reads the members between two strings."
        => Run(|call| call.read_range(Some(By::Bytes), Some(false)));
    "zrangebyscore" -4 Read First Read "1.0.5" []
        "Reads the members between two scores."
        => Run(|call| call.read_range(Some(By::Score), Some(false)));
    "zrangestore" -5 Write Two ReadWrite "6.2.0" [DENYOOM]
        "Stores a part of a sorted set."
        => Run(|call| call.read_range(None, None));
    "zremrangebylex" 4 Write First Write "2.8.9" []
        "Removes the members between two strings."
        => Run(|call| call.remove_range(By::Bytes, Event::Zremrangebylex));
    "zremrangebyrank" 4 Write First Write "2.0.0" []
        "Removes the members between two ranks."
        => Run(|call| call.remove_range(By::Rank, Event::Zremrangebyrank));
    "zremrangebyscore" 4 Write First Write "1.2.0" []
        "Removes the members between two scores."
        => Run(|call| call.remove_range(By::Score, Event::Zremrangebyscore));
    "zrevrange" -4 Read First Read "1.2.0" []
        "Reads a part of a sorted set backwards."
        => Run(|call| call.read_range(Some(By::Rank), Some(true)));
    "zrevrangebylex" -4 Read First Read "2.8.9" []
        "Reads the members between two strings backwards."
        => Run(|call| call.read_range(Some(By::Bytes), Some(true)));
    "zrevrangebyscore" -4 Read First Read "2.2.0" []
        "Reads the members between two scores backwards."
        => Run(|call| call.read_range(Some(By::Score), Some(true)));
};

/// What the ends of a range are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum By {
    Rank,
    Score,
    Bytes,
}

/// A range, as a command gives it.
enum Span<'w> {
    Ranks(i64, i64),
    Between([Edge<'w>; 2]),
}

/// A place between two members.
#[derive(Clone, Copy)]
enum Edge<'w> {
    First,
    Last,
    /// Before the members with this score.
    Score(f64),
    /// Before this member, or after it.
    Member(&'w [u8], bool),
}

impl<'s> Call<'s> {
    fn count_range(self, by: By) -> Result {
        let ranks = self.span(by, [2, 3])?.ranks(&mut self.open(1)?)?;
        Ok((ranks.end - ranks.start).into())
    }

    fn remove_range(self, by: By, event: Event) -> Result {
        let (span, mut set) = (self.span(by, [2, 3])?, self.open(1)?);
        let ranks = span.ranks(&mut set)?;
        let count = ranks.end - ranks.start;
        let left = set.members() - count;
        // Each member that goes is looked up by itself. If few stay, they are copied, and the sweep frees the old pages.
        if count > 0 && left == 0 || count > left.max(REMOVED_IN_PLACE_MAX) {
            let mut kept = self.store.replace(&self.words[1], self.kind)?;
            for part in [0..ranks.start, ranks.end..set.members()] {
                for (member, score) in read(&mut set, part)? {
                    kept.set_score(&member, score)?;
                }
            }
            kept.expire_like(&set);
            kept.note(event);
            set = kept;
        } else {
            take(&mut set, ranks, event)?;
        }
        self.finish(set, count)
    }

    /// What the command's name has not settled, its options may. One that writes stores the range.
    fn read_range(self, mut by: Option<By>, mut is_reversed: Option<bool>) -> Result {
        let stores = self.row.writes();
        let key = 1 + usize::from(stores);
        let (mut has_scores, mut offset, mut limit, mut at) = (false, 0, -1, key + 3);
        while at < self.count() {
            match () {
                () if !stores && self.is(at, "WITHSCORES") => has_scores = true,
                () if at + 2 < self.count() && self.is(at, "LIMIT") => {
                    (offset, limit, at) = (self.integer(at + 1)?, self.integer(at + 2)?, at + 2);
                }
                () if is_reversed.is_none() && self.is(at, "REV") => is_reversed = Some(true),
                () if by.is_none() && self.is(at, "BYLEX") => by = Some(By::Bytes),
                () if by.is_none() && self.is(at, "BYSCORE") => by = Some(By::Score),
                () => return Err(CommandError::Syntax),
            }
            at += 1;
        }
        let (by, is_reversed) = (by.unwrap_or(By::Rank), is_reversed == Some(true));
        let ends = match by {
            By::Rank if limit != -1 => {
                return Err(CommandError::Said(
                    "syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
                ));
            }
            By::Bytes if has_scores => {
                return Err(CommandError::Said(
                    "syntax error, WITHSCORES not supported in combination with BYLEX",
                ));
            }
            By::Score | By::Bytes if is_reversed => [key + 2, key + 1],
            _ => [key + 1, key + 2],
        };
        let (span, mut set) = (self.span(by, ends)?, self.open(key)?);
        let (ranks, size) = (span.ranks(&mut set)?, set.members());
        let mirror = |ranks: Range<u64>| {
            if is_reversed { size - ranks.end..size - ranks.start } else { ranks }
        };
        // In the order of the reply.
        let ranks = if by == By::Rank { ranks } else { window(mirror(ranks), offset, limit) };
        let mut members = read(&mut set, mirror(ranks))?;
        if is_reversed {
            members.reverse();
        }
        if stores {
            self.store_members(Event::Zrangestore, &members)
        } else {
            Ok::<Value, _>(scored(members, has_scores))
        }
    }

    /// The range whose lower and upper end are the words at these indices.
    fn span(self, by: By, [low, high]: [usize; 2]) -> Result<Span<'s>> {
        let (edge, problem): (fn(_, _) -> _, _) = match by {
            By::Rank => return Ok(Span::Ranks(self.integer(low)?, self.integer(high)?)),
            By::Score => (Edge::of_score, "min or max is not a float"),
            By::Bytes => (Edge::of_member, "min or max not valid string range item"),
        };
        let edges = edge(&self.words[low][..], false).zip(edge(&self.words[high][..], true));
        edges.map(|(low, high)| Span::Between([low, high])).ok_or(CommandError::Said(problem))
    }
}

impl Span<'_> {
    fn ranks(&self, set: &mut Collection<'_>) -> Result<Range<u64>> {
        match *self {
            Self::Ranks(from, to) => Ok(ranks(from, to, set.members())),
            Self::Between([low, high]) => {
                let end = high.rank(set)?;
                Ok(low.rank(set)?.min(end)..end)
            }
        }
    }
}

impl<'w> Edge<'w> {
    fn of_score(word: &'w [u8], is_upper: bool) -> Option<Self> {
        let (number, is_open) = word.strip_prefix(b"(").map_or((word, false), |rest| (rest, true));
        let score = if number.is_empty() {
            0.0
        } else {
            str::from_utf8(number).ok()?.parse::<f64>().ok()?
        };
        match is_open != is_upper {
            _ if score.is_nan() => None,
            true if score == f64::INFINITY => Some(Self::Last),
            true => Some(Self::Score(score.next_up())),
            false => Some(Self::Score(score)),
        }
    }

    fn of_member(word: &'w [u8], is_upper: bool) -> Option<Self> {
        match word {
            b"-" => Some(Self::First),
            b"+" => Some(Self::Last),
            [b'[', member @ ..] => Some(Self::Member(member, is_upper)),
            [b'(', member @ ..] => Some(Self::Member(member, !is_upper)),
            _ => None,
        }
    }

    /// How many members lie before it.
    fn rank(self, set: &mut Collection<'_>) -> Result<u64> {
        let size = set.members();
        let key = match self {
            _ if size == 0 => return Ok(0),
            Self::First => return Ok(0),
            Self::Last => return Ok(size),
            Self::Score(score) => score_key(score, b""),
            Self::Member(member, is_after) => {
                let mut key = score_key(split_score_key(&set.at(size)?.0).0, member);
                key.extend(is_after.then_some(0));
                key
            }
        };
        Ok(set.rank(&key)?.saturating_sub(size).min(size))
    }
}

/// What `LIMIT` leaves of `ranks`.
fn window(ranks: Range<u64>, offset: i64, limit: i64) -> Range<u64> {
    let [offset, limit] = [offset, limit].map(|it| u64::try_from(it).unwrap_or(u64::MAX));
    let start = ranks.start.saturating_add(offset).min(ranks.end);
    start..start.saturating_add(limit).min(ranks.end)
}
