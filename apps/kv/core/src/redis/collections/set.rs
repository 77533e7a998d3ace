//! Sets.

use super::{Call, Result};
use crate::collection::entries::member_key;
use crate::history::Event;
use crate::redis::command::Name;
use crate::redis::{CommandError, Shape, Value};

impl Call<'_> {
    pub(super) fn on_set(self) -> Result {
        match self.name {
            Name::Sadd => self.add_members(),
            Name::Srem => self.remove_members(Event::Srem),
            Name::Scard => Ok(self.open(1)?.len().into()),
            Name::Sismember => Ok(self.open(1)?.contains(&member_key(&self.words[2]))?.into()),
            Name::Smismember => self.each_member(|value| value.is_some().into()),
            Name::Smembers => {
                Ok(Value::shaped(Shape::Set, self.all_members()?.into_iter().map(|it| it.0)))
            }
            Name::Spop => self.pop_members(),
            Name::Srandmember => self.random_members(),
            Name::Smove => self.move_member(),
            Name::Sscan => self.scan_members(),
            _ => self.combine(),
        }
    }

    fn add_members(self) -> Result {
        let (mut set, mut added) = (self.open(1)?, 0_u64);
        set.prefetch(self.words[2..].iter().map(|it| member_key(it)))?;
        for member in &self.words[2..] {
            added += u64::from(set.put(&member_key(member), b"")?.is_none());
        }
        if added > 0 {
            set.note(Event::Sadd);
        }
        self.finish(set, added)
    }

    fn pop_members(self) -> Result {
        let (count, mut set) = (self.pop_count(CommandError::Syntax)?, self.open(1)?);
        let drawn = self.draw(&mut set, count.unwrap_or(1).cast_signed())?;
        for (member, _) in &drawn {
            set.remove(&member_key(member))?;
            set.note(Event::Spop);
        }
        let mut members = drawn.into_iter().map(|(member, _)| member);
        self.finish(
            set,
            if count.is_some() {
                Value::shaped(Shape::Set, members)
            } else {
                members.next().into()
            },
        )
    }

    fn move_member(self) -> Result {
        let (mut source, key) = (self.open(1)?, member_key(&self.words[3]));
        if !source.exists() || self.words[1] == self.words[2] {
            return Ok(source.contains(&key)?.into());
        }
        let mut target = self.open(2)?;
        if source.remove(&key)?.is_none() {
            return Ok(false.into());
        }
        source.note(Event::Srem);
        if target.put(&key, b"")?.is_none() {
            target.note(Event::Sadd);
        }
        self.store.commit_all(&mut [source, target].into_iter())?;
        Ok(true.into())
    }
}
