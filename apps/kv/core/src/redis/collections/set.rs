//! Sets.

use crate::history::Event;
use crate::open_collection::entries::member_key;
use crate::redis::call::{Call, Result};
use crate::redis::row::{Row, rows};
use crate::redis::{CommandError, Shape, Value};

pub(in crate::redis) const ROWS: &[Row] = rows! { Set;
    "sadd" -3 Write First Write "1.0.0" [DENYOOM FAST]
        "Adds members to a set."
        => Run(|call| call.add_members()), runs_together();
    "scard" 2 Read First Read "1.0.0" [FAST]
        "Counts the members of a set."
        => Run(|call| Ok(call.open(1)?.len().into()));
    "sismember" 3 Read First Read "1.0.0" [FAST]
        "Tells whether a set has a member."
        => Run(|call| Ok(call.open(1)?.contains(&member_key(&call.words[2]))?.into()));
    "smembers" 2 Read First Read "1.0.0" []
        "Lists a whole set."
        => Run(|call| Ok(Value::shaped(Shape::Set, call.all_members()?.into_iter().map(|it| it.0))));
    "smismember" -3 Read First Read "6.2.0" [FAST]
        "Tells which of several members a set has."
        => Run(|call| call.each_member(|value| value.is_some().into()));
    "smove" 4 Write Two ReadWrite "1.0.0" [FAST]
        "Moves a member to another set."
        => Run(|call| call.move_member());
    "spop" -2 Write First ReadWrite "1.0.0" [FAST]
        "Draws members of a set, and removes them."
        => Run(|call| call.pop_members());
    "srandmember" -2 Read First Read "1.0.0" []
        "Draws members of a set."
        => Run(|call| call.random_members());
    "srem" -3 Write First Write "1.0.0" [FAST]
        "Removes members from a set."
        => Run(|call| call.remove_members(Event::Srem)), runs_together();
    "sscan" -3 Read First Read "2.8.0" []
        "Lists a set, page by page."
        => Run(|call| call.scan_members());
};

impl Call<'_> {
    fn add_members(self) -> Result {
        let (mut set, mut added) = (self.open(1)?, 0_u64);
        set.prefetch(self.words[2..].iter().map(|it| member_key(it)))?;
        for member in &self.words[2..] {
            added += u64::from(set.put(&member_key(member), b"")?);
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
        if !source.remove(&key)? {
            return Ok(false.into());
        }
        source.note(Event::Srem);
        if target.put(&key, b"")? {
            target.note(Event::Sadd);
        }
        self.store.commit_all(&mut [source, target].into_iter())?;
        Ok(true.into())
    }
}
