//! Runs parsed commands on the keys of one partition.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::planted;
use peer_ring_core::work::TooMuchWork;

use crate::change::{Edit, increment};
use crate::head::CollectionError;
use crate::history::Event;
use crate::keyspace::Keyspace;
use crate::open_collection::entries::encode;
use crate::open_collection::{Lent, Store};
use crate::record::{Expiry, Found};
use crate::redis::op::{ExpireIf, Program};
use crate::redis::row::Handler;
use crate::redis::together::OneByOne;
use crate::redis::{
    CommandError, KeyOp, Op, PIPELINE, SetOp, TRANSACTION, Value, WatchedState, float, query,
};
use crate::steps;

/// Runs the commands of one program.
pub(crate) struct Runner<'k, 'a, 'r> {
    pub keys: &'k mut Keyspace<'a, 'r>,
    /// The position of all keys that may be used.
    pub position: u64,
    /// The expiry time of a new key for which a command names none.
    fresh: Option<Expiry>,
    /// What its scripts publish: commands for the front.
    pub published: Vec<Vec<Bytes>>,
    /// How many scripts it has run.
    #[cfg_attr(not(feature = "lua"), expect(dead_code, reason = "only scripts count"))]
    pub scripts: u32,
}

/// What a program has done.
pub(crate) struct Ran {
    /// The reply to each command; `None` if a watched key has changed.
    pub replies: Option<Vec<Value>>,
    /// The words of each `PUBLISH`.
    pub published: Vec<Vec<Bytes>>,
}

impl Program {
    /// Runs all commands, unless a watched key has changed.
    ///
    /// As in Redis, a command's own error does not undo the others. One that meets a [limit](CommandError::is_a_limit)
    /// undoes all, unless they are only neighbours in a pipeline. Too much work undoes those too, and their front sends them
    /// again one by one.
    pub(crate) fn run(mut self, keys: &mut Keyspace<'_, '_>) -> Ran {
        if !self.watched.iter().all(|it| it.is_unchanged(keys)) {
            return Ran { replies: None, published: Vec::new() };
        }
        for op in &mut self.ops {
            if let Op::Collection(words) = op {
                words.name = words.row();
            }
        }
        let begins_with = |mark| matches!(self.ops.first(), Some(Op::Say(first)) if *first == mark);
        let (is_marked, is_piped) = (begins_with(TRANSACTION), begins_with(PIPELINE));
        let drains = |op: &Op| matches!(op, Op::Collection(words) if words.row().is_some_and(|row| row.is_draining));
        if self.ops[usize::from(is_marked)..].iter().all(drains) {
            keys.records.use_reserve();
        }
        let count = self.ops.len();
        let is_pipeline =
            is_piped || count > 1 && self.ops.iter().all(|op| matches!(op, Op::Collection(_)));
        let after = |ms| Expiry(keys.records.wall().after(Duration::from_millis(ms)).0);
        let (fresh, position) = (self.ttl_ms.map(after), self.position);
        let mut runner = Runner { keys, position, fresh, published: Vec::new(), scripts: 0 };
        // All replies travel in one message.
        let room = 2 * self.sizes.value_bytes_max as usize;
        let ran = TooMuchWork::catch(|| runner.run_all(self.ops, room, is_pipeline));
        match ran.unwrap_or_else(|it| Err(CommandError::TooMuchWork(it.steps_max))) {
            Ok(replies) => Ran { replies: Some(replies), published: runner.published },
            Err(error) => {
                runner.keys.records.discard_writes();
                let wanted = if is_marked { 1 } else { count };
                Ran { replies: Some(vec![error.into(); wanted]), published: Vec::new() }
            }
        }
    }
}

impl<'a, 'r> Runner<'_, 'a, 'r> {
    /// Runs commands whose replies may have `room` bytes together. The error is the limit that undoes all.
    fn run_all(
        &mut self,
        ops: Vec<Op>,
        mut room: usize,
        is_pipeline: bool,
    ) -> Result<Vec<Value>, CommandError> {
        let (mut replies, mut ops) = (Vec::with_capacity(ops.len()), ops.into_iter());
        while ops.len() > 0 {
            let alone = match self.run_together(ops.as_slice(), room) {
                Ok(together) => {
                    ops.nth(together.len() - 1);
                    room -= together.iter().map(Value::bytes).sum::<usize>();
                    replies.extend(together);
                    continue;
                }
                Err(OneByOne(alone)) => alone,
            };
            for op in ops.by_ref().take(alone) {
                let reply = match self.run(op, room) {
                    Err(error)
                        if error.is_a_limit()
                            && planted!("limit-keeps-earlier-writes", !is_pipeline, false) =>
                    {
                        return Err(error);
                    }
                    Err(error) if planted!("limit-undoes-its-neighbours") => {
                        self.keys.records.discard_writes();
                        error.into()
                    }
                    reply => reply.unwrap_or_else(Value::from),
                };
                room = room.saturating_sub(reply.bytes());
                replies.push(reply);
            }
        }
        Ok(replies)
    }

    /// Runs one command, whose reply may have `room` bytes.
    pub fn run(&mut self, op: Op, room: usize) -> Result<Value, CommandError> {
        if matches!(op, Op::Load(_) | Op::Inspect(_) | Op::SetTimers(_)) {
            self.keys.records.waive_steps();
        }
        let words = match &op {
            Op::Collection(words) => words.words.len(),
            Op::SetAll { pairs, .. } => 2 * pairs.len(),
            _ => 0,
        };
        self.keys.records.charge(steps::COMMAND + words as u64 * steps::WORD);
        let too_large = CommandError::ReplyTooLarge(2 * u64::from(self.keys.sizes.value_bytes_max));
        if let Op::Values(keys) | Op::Count(keys) | Op::Delete(keys) = &op {
            self.keys.prefetch(keys);
        }
        let reply = match op {
            Op::Key(key, op) => self.on_key(&key, op)?,
            Op::Values(keys) => {
                let (mut values, mut left) = (Vec::new(), room);
                for key in keys {
                    let value = query::string(self.keys.get(&key));
                    left = left.checked_sub(value.bytes()).ok_or(too_large.clone())?;
                    values.push(value);
                }
                Value::Array(values)
            }
            Op::Count(keys) => Value::count(keys.iter().filter(|key| self.exists(key)).count()),
            Op::Delete(keys) => {
                let mut count = 0;
                for key in keys {
                    count += usize::from(self.take(&key)?.is_some());
                }
                Value::count(count)
            }
            Op::SetAll { pairs, only_new } => self.set_all(pairs, only_new)?,
            Op::Rename { from, to, only_new } => self.rename(&from, &to, only_new)?,
            Op::Copy { from, to, only_new } => match self.keys.get(&from) {
                Some(found) if !(only_new && self.exists(&to)) => {
                    match found.kind() {
                        None => self.keys.put(Event::CopyTo, &to, found.value, found.expires)?,
                        Some(kind) => {
                            let store = self.lend();
                            let mut copy = store.replace(&to, kind)?;
                            copy.copy(&mut store.open(&from, kind)?)?;
                            store.commit(copy)?;
                        }
                    }
                    Value::Integer(1)
                }
                Some(_) | None => Value::Integer(0),
            },
            Op::Eval(call) => self.eval(&call)?,
            Op::Say(value) => value,
            Op::Load(strings) => strings.run(self.keys),
            Op::Inspect(step) => {
                // A repair frees about as much as it writes.
                self.keys.records.use_reserve();
                Value::Bulk(encode(&step.run(&self.lend())).into())
            }
            Op::Watch(key) => Value::Bulk(encode(&WatchedState::of_record(self.keys, &key)).into()),
            Op::SetTimers(pass) => Value::Bulk(encode(&self.keys.set_timers(pass)).into()),
            Op::Collection(words) => match words.row().map(|row| row.handler) {
                Some(Handler::RunOnKeys(run)) => run(self.keys, &words.words, self.fresh)?,
                Some(_) | None => words.run(&self.lend().reading_at_most(room))?,
            },
        };
        if reply.bytes() > room { Err(too_large) } else { Ok(reply) }
    }

    pub(super) fn lend(&mut self) -> Lent<'_, 'a, 'r> {
        Lent::new(self.keys, self.position, self.fresh)
    }

    #[cfg(not(feature = "lua"))]
    #[expect(clippy::unused_self, reason = "with the feature, `script.rs` has this method")]
    fn eval(&mut self, _: &super::Call) -> Result<Value, CommandError> {
        Err(CommandError::NoLua)
    }

    fn on_key(&mut self, key: &[u8], op: KeyOp) -> Result<Value, CommandError> {
        let (found, fresh) = (self.keys.get(key), self.fresh);
        if found.as_ref().is_some_and(|found| found.kind().is_some()) && op.needs_a_string() {
            return Err(CollectionError::WrongType.into());
        }
        // These commands keep the expiry time of the value that they replace.
        let expires = found.as_ref().map_or(fresh, |found| found.expires);
        let value = found.as_ref().map(|found| &found.value[..]);
        Ok(match op {
            KeyOp::Read(query) => query.answer(found.as_ref(), self.keys.records.wall()),
            KeyOp::Set(set) => self.set(key, set, found)?,
            KeyOp::SetNew(_) if found.is_some() => Value::Integer(0),
            KeyOp::SetNew(value) => {
                self.keys.put(Event::Set, key, value, fresh).map(|()| Value::Integer(1))?
            }
            KeyOp::Increment(by) => Value::Integer(increment(self.keys, key, value, by, expires)?),
            KeyOp::IncrementFloat(by) => {
                let sum = Bytes::from(float::sum(value.unwrap_or(b"0"), &by)?);
                self.keys.put(Event::Incrbyfloat, key, sum.clone(), expires)?;
                Value::Bulk(sum)
            }
            KeyOp::Append(suffix) => {
                let length = value.unwrap_or_default().len() + suffix.len();
                Edit::Append { suffix, expires }.make(self.keys, key, found)?;
                Value::count(length)
            }
            KeyOp::SetRange { bytes, .. } if bytes.is_empty() => {
                Value::count(value.unwrap_or_default().len())
            }
            KeyOp::SetRange { offset, bytes } => {
                let (mut whole, at) = self.padded(value, offset, bytes.len())?;
                whole[at..at + bytes.len()].copy_from_slice(&bytes);
                let length = whole.len();
                self.keys
                    .put(Event::Setrange, key, whole.into(), expires)
                    .map(|()| Value::count(length))?
            }
            KeyOp::SetBit { offset, is_set } => {
                let (mut whole, at) = self.padded(value, offset / 8, 1)?;
                let (was_set, mask) = (query::bit(&whole, offset), 0x80 >> (offset % 8));
                whole[at] = if is_set { whole[at] | mask } else { whole[at] & !mask };
                self.keys
                    .put(Event::Setbit, key, whole.into(), expires)
                    .map(|()| Value::Integer(was_set.into()))?
            }
            KeyOp::Expire { time, only } => {
                let at = Some(Expiry(u64::try_from(time).unwrap_or(0)));
                self.expire(key, found.filter(|found| only.allows(found.expires, time)), at)?
            }
            KeyOp::Persist => self.expire(key, found.filter(|it| it.expires.is_some()), None)?,
            KeyOp::GetAndExpire(at) => {
                self.expire(key, found.clone().filter(|found| found.expires != at), at)?;
                query::string(found)
            }
            KeyOp::GetAndDelete => query::string(self.take(key)?),
        })
    }

    fn set(&mut self, key: &[u8], set: SetOp, found: Option<Found>) -> Result<Value, CommandError> {
        let is_allowed = set.must_exist.is_none_or(|must| must == found.is_some());
        if is_allowed {
            let kept = found.as_ref().filter(|_| set.keeps_ttl).map(|found| found.expires);
            self.keys.put(
                Event::Set,
                key,
                set.value,
                kept.unwrap_or(set.expires.or(self.fresh)),
            )?;
        }
        Ok(match (set.gets, is_allowed) {
            (true, _) => query::string(found),
            (false, true) => Value::OK,
            (false, false) => Value::Null,
        })
    }

    fn set_all(
        &mut self,
        pairs: Vec<(Bytes, Bytes)>,
        only_new: bool,
    ) -> Result<Value, CommandError> {
        if only_new && pairs.iter().any(|(key, _)| self.exists(key)) {
            return Ok(Value::Integer(0));
        }
        self.keys.check_all(pairs.iter().map(|(key, value)| key.len() + value.len()))?;
        for (key, value) in pairs {
            self.keys.put(Event::Set, &key, value, self.fresh)?;
        }
        Ok(if only_new { Value::Integer(1) } else { Value::OK })
    }

    fn rename(&mut self, from: &Bytes, to: &Bytes, only_new: bool) -> Result<Value, CommandError> {
        let found = self.keys.get(from).ok_or(CommandError::NoSuchKey)?;
        if only_new && self.exists(to) {
            return Ok(Value::Integer(0));
        }
        if from != to {
            self.keys.check_all([from.len(), to.len() + found.value.len()].into_iter())?;
            match found.kind() {
                None => self.keys.put(Event::RenameTo, to, found.value, found.expires)?,
                Some(kind) => {
                    let store = self.lend();
                    // The rest of a restore would not follow it.
                    store.commit(store.open(from, kind)?.whole()?.moved_to(to.clone()))?;
                }
            }
            self.keys.delete(Event::RenameFrom, from)?;
        }
        Ok(if only_new { Value::Integer(1) } else { Value::OK })
    }

    fn expire(
        &mut self,
        key: &[u8],
        found: Option<Found>,
        at: Option<Expiry>,
    ) -> Result<Value, CommandError> {
        let is_done = found.is_some();
        Edit::Expire(at).make(self.keys, key, found)?;
        Ok(Value::Integer(is_done.into()))
    }

    fn exists(&mut self, key: &[u8]) -> bool {
        self.keys.has(key)
    }

    fn take(&mut self, key: &[u8]) -> Result<Option<Found>, CommandError> {
        let found = self.keys.get(key);
        Edit::Delete.make(self.keys, key, found.clone())?;
        Ok(found)
    }

    /// `value`, padded with zeros to hold `length` bytes at `offset`, and that offset as an index.
    fn padded(
        &self,
        value: Option<&[u8]>,
        offset: u64,
        length: usize,
    ) -> Result<(Vec<u8>, usize), CommandError> {
        let at = usize::try_from(offset).unwrap_or(usize::MAX);
        self.keys.check_value(at.saturating_add(length))?;
        let mut whole = value.unwrap_or_default().to_vec();
        whole.resize(whole.len().max(at + length), 0);
        Ok((whole, at))
    }
}

impl KeyOp {
    /// Whether it fails on a collection. A [`Query`](super::Query) sees to that itself.
    fn needs_a_string(&self) -> bool {
        match self {
            Self::Set(set) => set.gets,
            Self::Read(_) | Self::SetNew(_) | Self::Expire { .. } | Self::Persist => false,
            _ => true,
        }
    }
}

impl ExpireIf {
    /// Whether a value that `expires` may get the expiry `time`. No expiry counts as the latest.
    fn allows(self, expires: Option<Expiry>, time: i64) -> bool {
        let Self { nx, xx, gt, lt } = self;
        match expires.map(|at| i64::try_from(at.0).unwrap_or(i64::MAX)) {
            None => !xx && !gt,
            Some(at) => !nx && (!gt || time > at) && (!lt || time < at),
        }
    }
}
