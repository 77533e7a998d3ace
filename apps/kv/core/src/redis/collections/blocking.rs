//! What a front must know of the commands that wait, or that take the first of several keys.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;

use super::{Result, Words, float};
use crate::redis::CommandError;
use crate::redis::command::{KeyPositions, Name};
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

/// Whether the command may wait.
pub fn may_block(name: Name) -> bool {
    use Name::{
        Blmove, Blmpop, Blpop, Brpop, Brpoplpush, Bzmpop, Bzpopmax, Bzpopmin, Xread, Xreadgroup,
    };
    matches!(
        name,
        Blpop
            | Brpop
            | Blmove
            | Brpoplpush
            | Blmpop
            | Bzpopmin
            | Bzpopmax
            | Bzmpop
            | Xread
            | Xreadgroup
    )
}

/// Whether the command may wait, or can run on its keys one by one.
pub fn takes_attempts(name: Name) -> bool {
    may_block(name) || matches!(name, Name::Lmpop | Name::Zmpop)
}

/// How long the command waits; `None` if it does not. Zero is for ever.
pub fn timeout(name: Name, words: &[Bytes]) -> Result<Option<Duration>> {
    let word = match name {
        Name::Xread | Name::Xreadgroup => return Ok(Read::parse(name, words)?.timeout),
        Name::Blmpop | Name::Bzmpop => &words[1],
        _ if may_block(name) => &words[words.len() - 1],
        _ => return Ok(None),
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
pub fn one_by_one(name: Name, whole: &Words) -> Option<Vec<Words>> {
    let Words { words, keys, .. } = whole;
    let (first, count) = (*keys.first()? as usize, keys.len());
    let (before, after) = (&words[..first], &words[first + count..]);
    let one = |at: usize| {
        let mut own = [before, &words[first + at..=first + at]].concat();
        match name.row().keys {
            KeyPositions::AllButLast => own.extend_from_slice(after),
            KeyPositions::Streams => own.push(after.get(at)?.clone()),
            KeyPositions::Counted | KeyPositions::CountedFirst => {
                own[first - 1] = Bytes::from_static(b"1");
                own.extend_from_slice(after);
            }
            _ => return None,
        }
        Some(Words::new(name, own))
    };
    (0..count).map(one).collect()
}

impl Read {
    pub fn parse(name: Name, words: &[Bytes]) -> Result<Self> {
        let mut read =
            Self { keys: 0..0, group: None, count: u64::MAX, needs_acks: true, timeout: None };
        let (is_of_group, mut at) = (name == Name::Xreadgroup, 1);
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
