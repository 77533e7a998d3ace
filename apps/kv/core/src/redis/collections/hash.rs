//! Hashes.

use super::{Call, Result};
use crate::collection::entries::member_key;
use crate::history::Event;
use crate::redis::command::Name;
use crate::redis::times::integer;
use crate::redis::{CommandError, Shape, Value, float};

impl Call<'_> {
    pub(super) fn on_hash(self) -> Result {
        let value = || Ok::<_, CommandError>(self.open(1)?.get(&member_key(&self.words[2]))?);
        match self.name {
            Name::Hset | Name::Hmset | Name::Hsetnx => self.set_fields(),
            Name::Hget => Ok(value()?.into()),
            Name::Hexists => Ok(value()?.is_some().into()),
            Name::Hstrlen => Ok(Value::count(value()?.unwrap_or_default().len())),
            Name::Hmget => self.each_member(Value::from),
            Name::Hdel => self.remove_members(Event::Hdel),
            Name::Hlen => Ok(self.open(1)?.len().into()),
            Name::Hkeys => Ok(self.all_members()?.into_iter().map(|(field, _)| field).collect()),
            Name::Hvals => Ok(self.all_members()?.into_iter().map(|(_, value)| value).collect()),
            Name::Hgetall => {
                let all = self.all_members()?.into_iter().flat_map(|(field, value)| [field, value]);
                Ok(Value::shaped(Shape::Map, all))
            }
            Name::Hincrby => {
                let by = self.integer(3)?;
                self.change_field(Event::Hincrby, |old| {
                    let old =
                        integer(old).or(Err(CommandError::Said("hash value is not an integer")))?;
                    let sum = old.checked_add(by).ok_or(CommandError::Overflow)?;
                    Ok((sum.to_string(), Value::Integer(sum)))
                })
            }
            Name::Hincrbyfloat => {
                let by = float::sum(b"0", &self.words[3]).map_err(|error| match error {
                    CommandError::NotFinite => CommandError::Said("value is NaN or Infinity"),
                    other => other,
                });
                by?;
                self.change_field(Event::Hincrbyfloat, |old| {
                    match float::sum(old, &self.words[3]) {
                        Err(CommandError::NotAFloat) => {
                            Err(CommandError::Said("hash value is not a float"))
                        }
                        sum => sum.map(|sum| (sum.clone(), Value::Bulk(sum.into()))),
                    }
                })
            }
            Name::Hscan => self.scan_members(),
            _ => self.random_members(),
        }
    }

    fn set_fields(self) -> Result {
        let (pairs, []) = self.words[2..].as_chunks() else { return Err(self.wrong_arity()) };
        let (mut hash, mut added) = (self.open(1)?, 0_u64);
        hash.prefetch(pairs.iter().map(|[field, _]| member_key(field)))?;
        for [field, value] in pairs {
            let key = member_key(field);
            if self.name != Name::Hsetnx || !hash.contains(&key)? {
                added += u64::from(hash.put(&key, value)?.is_none());
                hash.note(Event::Hset);
            }
        }
        self.finish(hash, if self.name == Name::Hmset { Value::OK } else { added.into() })
    }

    /// `change` gets the field's value, or `0`, and returns the new one with the reply.
    fn change_field(
        self,
        event: Event,
        change: impl FnOnce(&[u8]) -> Result<(String, Value)>,
    ) -> Result {
        let (mut hash, key) = (self.open(1)?, member_key(&self.words[2]));
        let (value, reply) = change(hash.get(&key)?.as_deref().unwrap_or(b"0"))?;
        hash.put(&key, value.as_bytes())?;
        hash.note(event);
        self.finish(hash, reply)
    }
}
