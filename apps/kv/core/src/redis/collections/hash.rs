//! Hashes.

use bytes::Bytes;

use crate::history::Event;
use crate::open_collection::entries::member_key;
use crate::redis::call::{Call, Result};
use crate::redis::row::{Row, rows};
use crate::redis::times::integer;
use crate::redis::{CommandError, Shape, Value, float};

pub(in crate::redis) const ROWS: &[Row] = rows! { Hash;
    "hdel" -3 Write First Write "2.0.0" [FAST]
        "Deletes fields of a hash."
        => Run(|call| call.remove_members(Event::Hdel)), runs_together();
    "hexists" 3 Read First Read "2.0.0" [FAST]
        "Tells whether a hash has a field."
        => Run(|call| call.field(|_| Value::Integer(1), Value::Integer(0))), runs_together();
    "hget" 3 Read First Read "2.0.0" [FAST]
        "Reads a field of a hash."
        => Run(|call| call.field(|value| Bytes::copy_from_slice(value).into(), Value::Null)), runs_together();
    "hgetall" 2 Read First Read "2.0.0" []
        "Reads a whole hash."
        => Run(|call| call.all_fields());
    "hincrby" 4 Write First ReadWrite "2.0.0" [DENYOOM FAST]
        "Adds to an integer in a hash."
        => Run(|call| call.add_to_field());
    "hincrbyfloat" 4 Write First ReadWrite "2.6.0" [DENYOOM FAST]
        "Adds to a decimal number in a hash."
        => Run(|call| call.add_float_to_field());
    "hkeys" 2 Read First Read "2.0.0" []
        "Lists the fields of a hash."
        => Run(|call| Ok(call.all_members()?.into_iter().map(|(field, _)| field).collect()));
    "hlen" 2 Read First Read "2.0.0" [FAST]
        "Counts the fields of a hash."
        => Run(|call| Ok(call.open(1)?.len().into()));
    "hmget" -3 Read First Read "2.0.0" [FAST]
        "Reads several fields of a hash."
        => Run(|call| call.each_member(Value::from));
    "hmset" -4 Write First Write "2.0.0" [DENYOOM FAST]
        "Writes fields of a hash."
        => Run(|call| call.set_fields(Overwrite::Yes).map(|_| Value::OK));
    "hrandfield" -2 Read First Read "6.2.0" []
        "Draws fields of a hash."
        => Run(|call| call.random_members());
    "hscan" -3 Read First Read "2.8.0" []
        "Lists a hash, page by page."
        => Run(|call| call.scan_members());
    "hset" -4 Write First Write "2.0.0" [DENYOOM FAST]
        "Writes fields of a hash, and counts the new ones."
        => Run(|call| call.set_fields(Overwrite::Yes)), runs_together();
    "hsetnx" 4 Write First Write "2.0.0" [DENYOOM FAST]
        "Writes a field that a hash does not have."
        => Run(|call| call.set_fields(Overwrite::No));
    "hstrlen" 3 Read First Read "3.2.0" [FAST]
        "Returns the length of a field's value."
        => Run(|call| call.field(|value| Value::count(value.len()), Value::Integer(0))), runs_together();
    "hvals" 2 Read First Read "2.0.0" []
        "Lists the values of a hash."
        => Run(|call| Ok(call.all_members()?.into_iter().map(|(_, value)| value).collect()));
};

/// Whether a field that the hash has is written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Overwrite {
    Yes,
    No,
}

impl Call<'_> {
    /// Replies with what `show` makes of the value of the field that the command names.
    fn field(self, show: fn(&[u8]) -> Value, if_missing: Value) -> Result {
        let mut hash = self.open(1)?;
        let reply = hash.find(&member_key(&self.words[2]))?.value().map(show);
        self.finish(hash, reply.unwrap_or(if_missing))
    }

    fn all_fields(self) -> Result {
        let all = self.all_members()?.into_iter().flat_map(|(field, value)| [field, value]);
        Ok(Value::shaped(Shape::Map, all))
    }

    fn add_to_field(self) -> Result {
        let by = self.integer(3)?;
        self.change_field(Event::Hincrby, |old| {
            let old = integer(old).or(Err(CommandError::Said("hash value is not an integer")))?;
            let sum = old.checked_add(by).ok_or(CommandError::Overflow)?;
            Ok((sum.to_string(), Value::Integer(sum)))
        })
    }

    fn add_float_to_field(self) -> Result {
        float::sum(b"0", &self.words[3]).map_err(|error| match error {
            CommandError::NotFinite => CommandError::Said("value is NaN or Infinity"),
            other => other,
        })?;
        self.change_field(Event::Hincrbyfloat, |old| match float::sum(old, &self.words[3]) {
            Err(CommandError::NotAFloat) => Err(CommandError::Said("hash value is not a float")),
            sum => sum.map(|sum| (sum.clone(), Value::Bulk(sum.into()))),
        })
    }

    fn set_fields(self, overwrite: Overwrite) -> Result {
        let (pairs, []) = self.words[2..].as_chunks() else { return Err(self.wrong_arity()) };
        let (mut hash, mut added) = (self.open(1)?, 0_u64);
        hash.prefetch(pairs.iter().map(|[field, _]| member_key(field)))?;
        for [field, value] in pairs {
            let key = member_key(field);
            let cursor = hash.find(&key)?;
            if overwrite == Overwrite::Yes || cursor.value().is_none() {
                added += u64::from(cursor.put(value)?);
                hash.note(Event::Hset);
            }
        }
        self.finish(hash, added)
    }

    /// `change` gets the field's value, or `0`, and returns the new one with the reply.
    fn change_field(
        self,
        event: Event,
        change: impl FnOnce(&[u8]) -> Result<(String, Value)>,
    ) -> Result {
        let (mut hash, key) = (self.open(1)?, member_key(&self.words[2]));
        let cursor = hash.find(&key)?;
        let (value, reply) = change(cursor.value().unwrap_or(b"0"))?;
        cursor.put(value.as_bytes())?;
        hash.note(event);
        self.finish(hash, reply)
    }
}
