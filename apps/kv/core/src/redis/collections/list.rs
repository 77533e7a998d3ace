//! Lists.

use std::ops::{ControlFlow, Range};

use super::blocking;
use crate::history::Event;
use crate::open_collection::Collection;
use crate::redis::call::{Call, Result, ranks};
use crate::redis::row::{Row, rows};
use crate::redis::{CommandError, Value};

const ENDS: [&str; 2] = ["LEFT", "RIGHT"];

pub(in crate::redis) const ROWS: &[Row] = rows! { List;
    "blmove" 6 Write Two ReadWrite "6.2.0" [DENYOOM NOSCRIPT BLOCKING]
        "Waits for an element of a list, and moves it to another list."
        => Run(|call| call.move_between_ends()), drains(true);
    "blmpop" -5 Write Counted ReadWrite "7.0.0" [BLOCKING MOVABLEKEYS]
        "Waits for elements of the first of several lists, and takes them."
        => Run(|call| call.pop_many());
    "blpop" -3 Write AllButLast ReadWrite "2.0.0" [NOSCRIPT BLOCKING]
        "Waits for the first element of a list, and takes it."
        => Run(|call| call.pop_or_wait(false));
    "brpop" -3 Write AllButLast ReadWrite "2.0.0" [NOSCRIPT BLOCKING]
        "Waits for the last element of a list, and takes it."
        => Run(|call| call.pop_or_wait(true));
    "brpoplpush" 4 Write Two ReadWrite "2.2.0" [DENYOOM NOSCRIPT BLOCKING]
        "Waits for the last element of a list, and moves it to the front of another."
        => Run(|call| call.move_one(true, false)), drains(true);
    "lindex" 3 Read First Read "1.0.0" []
        "Reads an element of a list."
        => Run(|call| call.index());
    "linsert" 5 Write First Write "2.2.0" [DENYOOM]
        "Puts an element beside another."
        => Run(|call| call.insert_element());
    "llen" 2 Read First Read "1.0.0" [FAST]
        "Counts the elements of a list."
        => Run(|call| Ok(call.open(1)?.len().into()));
    "lmove" 5 Write Two ReadWrite "6.2.0" [DENYOOM]
        "Moves an element from an end of one list to an end of another."
        => Run(|call| call.move_between_ends()), drains(true);
    "lmpop" -4 Write CountedFirst ReadWrite "7.0.0" [MOVABLEKEYS]
        "Takes elements of the first of several lists."
        => Run(|call| call.pop_many()), tries_keys_in_turn();
    "lpop" -2 Write First ReadWrite "1.0.0" [FAST]
        "Takes the first elements of a list."
        => Run(|call| call.pop(false)), runs_together();
    "lpos" -3 Read First Read "6.0.6" []
        "Finds elements in a list."
        => Run(|call| call.positions());
    "lpush" -3 Write First Write "1.0.0" [DENYOOM FAST]
        "Puts elements at the front of a list."
        => Run(|call| call.push(false, IfMissing::Create)), runs_together();
    "lpushx" -3 Write First Write "2.2.0" [DENYOOM FAST]
        "Puts elements at the front of a list that exists."
        => Run(|call| call.push(false, IfMissing::Skip));
    "lrange" 4 Read First Read "1.0.0" []
        "Reads a part of a list."
        => Run(|call| call.read_elements());
    "lrem" 4 Write First Write "1.0.0" []
        "Removes equal elements from a list."
        => Run(|call| call.remove_elements());
    "lset" 4 Write First Write "1.0.0" [DENYOOM]
        "Replaces an element of a list."
        => Run(|call| call.set_element());
    "ltrim" 4 Write First Write "1.0.0" []
        "Cuts a list down to a part of it."
        => Run(|call| call.trim_list());
    "rpop" -2 Write First ReadWrite "1.0.0" [FAST]
        "Takes the last elements of a list."
        => Run(|call| call.pop(true)), runs_together();
    "rpoplpush" 3 Write Two ReadWrite "1.2.0" [DENYOOM]
        "Moves the last element of a list to the front of another."
        => Run(|call| call.move_one(true, false)), drains(true);
    "rpush" -3 Write First Write "1.0.0" [DENYOOM FAST]
        "Puts elements at the end of a list."
        => Run(|call| call.push(true, IfMissing::Create)), runs_together();
    "rpushx" -3 Write First Write "2.2.0" [DENYOOM FAST]
        "Puts elements at the end of a list that exists."
        => Run(|call| call.push(true, IfMissing::Skip));
};

/// What a push does if there is no list.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IfMissing {
    Create,
    Skip,
}

impl Call<'_> {
    fn push(self, is_right: bool, if_missing: IfMissing) -> Result {
        let mut list = self.open(1)?;
        if list.exists() || if_missing == IfMissing::Create {
            self.words[2..].iter().try_for_each(|element| push(&mut list, is_right, element))?;
        }
        let length = list.len();
        self.finish(list, length)
    }

    fn read_elements(self) -> Result {
        let (from, to, mut list) = (self.integer(2)?, self.integer(3)?, self.open(1)?);
        let ranks = ranks(from, to, list.len());
        Ok(list.entries(ranks)?.into_iter().map(|(_, element)| element).collect())
    }

    fn pop_or_wait(self, is_right: bool) -> Result {
        blocking::timeout(self.row, self.words)?;
        self.pop_first(1..self.count() - 1, is_right, None)
    }

    fn pop_many(self) -> Result {
        let (keys, is_right, count) = self.many_pops(ENDS)?;
        self.pop_first(keys, is_right, Some(count))
    }

    fn move_between_ends(self) -> Result {
        self.move_one(self.either(3, ENDS)?, self.either(4, ENDS)?)
    }

    fn pop(self, is_right: bool) -> Result {
        let (count, mut list) = (self.pop_count(self.wrong_arity())?, self.open(1)?);
        let mut popped = pop(&mut list, is_right, count.unwrap_or(1))?;
        let reply = match count {
            None => popped.pop().into(),
            Some(_) if list.exists() => popped.into_iter().collect(),
            Some(_) => Value::NullArray,
        };
        self.finish(list, reply)
    }

    /// Pops from the first of these keys that has a list.
    fn pop_first(self, keys: Range<usize>, is_right: bool, count: Option<u64>) -> Result {
        for at in keys {
            let mut list = self.open(at)?;
            if list.exists() {
                let mut popped = pop(&mut list, is_right, count.unwrap_or(1))?;
                let popped = if count.is_some() {
                    popped.into_iter().collect()
                } else {
                    popped.pop().into()
                };
                return self
                    .finish(list, Value::Array(vec![self.words[at].clone().into(), popped]));
            }
        }
        Ok(Value::NullArray)
    }

    fn move_one(self, from_right: bool, to_right: bool) -> Result {
        blocking::timeout(self.row, self.words)?;
        let mut source = self.open(1)?;
        let Some(element) = pop(&mut source, from_right, 1)?.pop() else { return Ok(Value::Null) };
        let mut target = (self.words[1] != self.words[2]).then(|| self.open(2)).transpose()?;
        push(target.as_mut().unwrap_or(&mut source), to_right, &element)?;
        self.store.commit_all(&mut target.into_iter().chain([source]))?;
        Ok(element.into())
    }

    fn index(self) -> Result {
        let mut list = self.open(1)?;
        if !list.exists() {
            return Ok(Value::Null);
        }
        let rank = rank(self.integer(2)?, list.len());
        Ok(rank.map(|rank| list.at(rank)).transpose()?.map(|(_, element)| element).into())
    }

    fn set_element(self) -> Result {
        let mut list = self.open(1)?;
        if !list.exists() {
            return Err(CommandError::NoSuchKey);
        }
        let rank =
            rank(self.integer(2)?, list.len()).ok_or(CommandError::Said("index out of range"))?;
        list.set_at(rank, &self.words[3])?;
        list.note(Event::Lset);
        self.finish(list, Value::OK)
    }

    fn trim_list(self) -> Result {
        let (from, to, mut list) = (self.integer(2)?, self.integer(3)?, self.open(1)?);
        let (kept, length) = (ranks(from, to, list.len()), list.len());
        if kept != (0..length) {
            list.remove_ranks(kept.end..length)?;
            list.remove_ranks(0..kept.start)?;
            list.shift(-kept.start.cast_signed())?;
            list.note(Event::Ltrim);
        }
        self.finish(list, Value::OK)
    }

    fn remove_elements(self) -> Result {
        let (count, mut list) = (self.integer(2)?, self.open(1)?);
        let wanted = if count == 0 { u64::MAX } else { count.unsigned_abs() };
        let mut found = find(&mut list, &self.words[3], count < 0, (0..wanted, u64::MAX))?;
        found.sort_unstable();
        for run in found.chunk_by(|one, next| one + 1 == *next).rev() {
            list.remove_ranks(run[0]..run[0] + run.len() as u64)?;
            list.note(Event::Lrem);
        }
        self.finish(list, Value::count(found.len()))
    }

    fn insert_element(self) -> Result {
        let (is_after, mut list) = (self.either(2, ["BEFORE", "AFTER"])?, self.open(1)?);
        let Some(pivot) = find(&mut list, &self.words[3], false, (0..1, u64::MAX))?.pop() else {
            return Ok(Value::Integer(-i64::from(list.exists())));
        };
        list.insert_at(pivot + u64::from(is_after), &self.words[4])?;
        list.note(Event::Linsert);
        let length = list.len();
        self.finish(list, length)
    }

    /// `LPOS`.
    fn positions(self) -> Result {
        let (mut rank, mut count, mut looked_at) = (1, None, 0);
        for at in (3..self.count()).step_by(2) {
            match () {
                () if at + 1 == self.count() => return Err(CommandError::Syntax),
                () if self.is(at, "RANK") => rank = self.integer(at + 1)?,
                () if self.is(at, "COUNT") => {
                    count = Some(self.at_least(0, at + 1, "COUNT can't be negative")?)
                }
                () if self.is(at, "MAXLEN") => {
                    looked_at = self.at_least(0, at + 1, "MAXLEN can't be negative")?
                }
                () => return Err(CommandError::Syntax),
            }
            if rank == 0 {
                return Err(CommandError::Said(
                    "RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use \
                     negative to start from the end of the list",
                ));
            }
        }
        let (or_all, skipped) =
            (|number| if number == 0 { u64::MAX } else { number }, rank.unsigned_abs() - 1);
        let wanted = skipped..skipped.saturating_add(count.map_or(1, or_all));
        let mut found =
            find(&mut self.open(1)?, &self.words[2], rank < 0, (wanted, or_all(looked_at)))?;
        Ok(if count.is_some() { found.into_iter().collect() } else { found.pop().into() })
    }
}

fn push(list: &mut Collection<'_>, is_right: bool, element: &[u8]) -> Result<()> {
    let rank = if is_right { list.len() } else { 0 };
    list.insert_at(rank, element)?;
    list.note(if is_right { Event::Rpush } else { Event::Lpush });
    Ok(if is_right { Ok(()) } else { list.shift(1) }?)
}

/// Removes elements at one end, and returns them from that end on.
fn pop(list: &mut Collection<'_>, is_right: bool, count: u64) -> Result<Vec<Vec<u8>>> {
    let count = count.min(list.len());
    let ranks = if is_right { list.len() - count..list.len() } else { 0..count };
    let mut popped: Vec<_> =
        list.entries(ranks.clone())?.into_iter().map(|(_, element)| element).collect();
    list.remove_ranks(ranks)?;
    match is_right {
        true => popped.reverse(),
        false => list.shift(-count.cast_signed())?,
    }
    if count > 0 {
        list.note(if is_right { Event::Rpop } else { Event::Lpop });
    }
    Ok(popped)
}

/// The ranks of the `wanted` ones among the elements that equal `element`, within so many from one end.
fn find(
    list: &mut Collection<'_>,
    element: &[u8],
    is_backwards: bool,
    (wanted, looked_at): (Range<u64>, u64),
) -> Result<Vec<u64>> {
    let (length, mut seen, mut matches, mut found) = (list.len(), 0, 0, Vec::new());
    list.walk(0..length, is_backwards, |_, other| {
        if other == element && wanted.contains(&matches) {
            found.push(if is_backwards { length.saturating_sub(seen + 1) } else { seen });
        }
        (seen, matches) = (seen + 1, matches + u64::from(other == element));
        if matches == wanted.end || seen == looked_at {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    Ok(found)
}

fn rank(index: i64, length: u64) -> Option<u64> {
    u64::try_from(index)
        .ok()
        .or_else(|| length.checked_add_signed(index))
        .filter(|rank| *rank < length)
}
