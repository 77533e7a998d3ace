//! Lists.

use std::ops::{ControlFlow, Range};

use super::{Call, Result, blocking, ranks};
use crate::collection::Collection;
use crate::history::Event;
use crate::redis::command::Name;
use crate::redis::{CommandError, Value};

const ENDS: [&str; 2] = ["LEFT", "RIGHT"];

impl Call<'_> {
    pub(super) fn on_list(self) -> Result {
        match self.name {
            Name::Lpush | Name::Lpushx => self.push(false),
            Name::Rpush | Name::Rpushx => self.push(true),
            Name::Lpop | Name::Rpop => self.pop(self.name == Name::Rpop),
            Name::Blpop | Name::Brpop => {
                blocking::timeout(self.name, self.words)?;
                self.pop_first(1..self.count() - 1, self.name == Name::Brpop, None)
            }
            Name::Lmpop | Name::Blmpop => {
                let (keys, is_right, count) = self.many_pops(ENDS)?;
                self.pop_first(keys, is_right, Some(count))
            }
            Name::Lmove | Name::Blmove => {
                self.move_one(self.either(3, ENDS)?, self.either(4, ENDS)?)
            }
            Name::Rpoplpush | Name::Brpoplpush => self.move_one(true, false),
            Name::Llen => Ok(self.open(1)?.len().into()),
            Name::Lindex => self.index(),
            Name::Lset => self.set_element(),
            Name::Lrange => {
                let (from, to, mut list) = (self.integer(2)?, self.integer(3)?, self.open(1)?);
                let ranks = ranks(from, to, list.len());
                Ok(list.entries(ranks)?.into_iter().map(|(_, element)| element).collect())
            }
            Name::Ltrim => self.trim_list(),
            Name::Lrem => self.remove_elements(),
            Name::Linsert => self.insert_element(),
            _ => self.positions(),
        }
    }

    fn push(self, is_right: bool) -> Result {
        let mut list = self.open(1)?;
        if list.exists() || matches!(self.name, Name::Lpush | Name::Rpush) {
            self.words[2..].iter().try_for_each(|element| push(&mut list, is_right, element))?;
        }
        let length = list.len();
        self.finish(list, length)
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
        blocking::timeout(self.name, self.words)?;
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
