//! What a front must know of the commands that wait, or that take the first of several keys.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_fronts::KeyPositions;

use crate::redis::CommandError;
use crate::redis::Words;
use crate::redis::call::{Call, Result, float};
use crate::redis::row::Row;
use crate::redis::times::integer;

/// The options of `XREAD` or `XREADGROUP`.
pub struct Read {
    /// The indices of the keys. As many ids follow.
    pub keys: Range<usize>,
    /// The index of the group's name. That of the consumer follows.
    pub group: Option<usize>,
    pub count: u64,
    pub needs_acks: bool,
    timeout: Option<Duration>,
}

/// How long the command waits; `None` if it does not. Zero is for ever.
pub fn timeout(row: &'static Row, words: &[Bytes]) -> Result<Option<Duration>> {
    let word = match row.spec.keys {
        _ if !row.may_block() => return Ok(None),
        KeyPositions::Streams => return Ok(Read::parse(row, words)?.timeout),
        KeyPositions::Counted => &words[1],
        _ => &words[words.len() - 1],
    };
    let seconds =
        float(word).ok_or(CommandError::Said("timeout is not a float or out of range"))?;
    match (seconds * 1_000.0).ceil() {
        ms if ms < 0.0 => Err(CommandError::Said("timeout is negative")),
        ms if ms >= i64::MAX as f64 => Err(CommandError::Said("timeout is out of range")),
        ms => Ok(Some(Duration::from_millis(ms as u64))),
    }
}

/// The command once for each of its keys; `None` if it needs them together.
pub fn one_by_one(row: &'static Row, whole: &Words) -> Option<Vec<Words>> {
    let Words { words, keys, .. } = whole;
    let (first, count) = (*keys.first()? as usize, keys.len());
    let (before, after) = (&words[..first], &words[first + count..]);
    let one = |at: usize| {
        let mut own = [before, &words[first + at..=first + at]].concat();
        match row.spec.keys {
            KeyPositions::AllButLast => own.extend_from_slice(after),
            KeyPositions::Streams => own.push(after.get(at)?.clone()),
            KeyPositions::Counted | KeyPositions::CountedFirst => {
                own[first - 1] = Bytes::from_static(b"1");
                own.extend_from_slice(after);
            }
            _ => return None,
        }
        Some(Words::new(row, own))
    };
    (0..count).map(one).collect()
}

impl Call<'_> {
    /// Parses `numkeys key ... END [COUNT count]`, where `END` is one of `ends`. Returns the indices of the keys,
    /// whether it is the second end, and the count.
    pub(super) fn many_pops(self, ends: [&str; 2]) -> Result<(Range<usize>, bool, u64)> {
        let at = if self.row.may_block() { 2 } else { 1 };
        let keys = self.at_least(1, at, "numkeys should be greater than 0")?;
        let end_at = usize::try_from(keys).unwrap_or(usize::MAX).saturating_add(at + 1);
        let is_second = self.either(end_at, ends)?;
        let count = match self.count() - end_at {
            1 => 1,
            3.. if self.is(end_at + 1, "COUNT") => {
                self.at_least(1, end_at + 2, "count should be greater than 0")?
            }
            _ => return Err(CommandError::Syntax),
        };
        if self.count() - end_at > 3 {
            return Err(CommandError::Syntax);
        }
        timeout(self.row, self.words).map(|_| (at + 1..end_at, is_second, count))
    }
}

impl Read {
    pub fn parse(row: &'static Row, words: &[Bytes]) -> Result<Self> {
        let mut read =
            Self { keys: 0..0, group: None, count: u64::MAX, needs_acks: true, timeout: None };
        let (is_of_group, mut at) = (row.writes(), 1);
        let misplaced = |option| {
            let text = format!(
                "The {option} option is only supported by XREADGROUP. You called XREAD instead."
            );
            Err(CommandError::Coded("ERR", text))
        };
        while read.keys.is_empty() {
            let left = words.len().checked_sub(at + 1).ok_or(CommandError::Syntax)?;
            match (&words[at].to_ascii_uppercase()[..], left) {
                (b"BLOCK", 1..) => {
                    let ms = integer(&words[at + 1])
                        .or(Err(CommandError::Said("timeout is not an integer or out of range")))?;
                    let ms =
                        u64::try_from(ms).or(Err(CommandError::Said("timeout is negative")))?;
                    read.timeout = Some(Duration::from_millis(ms));
                }
                (b"COUNT", 1..) => {
                    read.count = u64::try_from(integer(&words[at + 1])?)
                        .ok()
                        .filter(|it| *it > 0)
                        .unwrap_or(u64::MAX);
                }
                (b"STREAMS", 1..) if left % 2 == 0 => read.keys = at + 1..at + 1 + left / 2,
                (b"STREAMS", 1..) => {
                    return Err(CommandError::Said(
                        "Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.",
                    ));
                }
                (b"GROUP", 2..) if is_of_group => (read.group, at) = (Some(at + 1), at + 1),
                (b"GROUP", 2..) => return misplaced("GROUP"),
                (b"NOACK", _) if is_of_group => (read.needs_acks, at) = (false, at - 1),
                (b"NOACK", _) => return misplaced("NOACK"),
                _ => return Err(CommandError::Syntax),
            }
            at += 2;
        }
        if is_of_group && read.group.is_none() {
            return Err(CommandError::Said("Missing GROUP option for XREADGROUP"));
        }
        Ok(read)
    }
}
