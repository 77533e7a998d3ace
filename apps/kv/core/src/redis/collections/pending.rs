//! Reading a stream, alone or in a group, and what becomes of the entries that a group has not acknowledged.

use std::ops::{ControlFlow, Range};

use bytes::Bytes;
use peer_ring_fronts::resp::arguments::Arguments;

use super::blocking::Read;
use super::group::Extent;
use super::stream::{after, between, entries, entry_key, first_of, shown};
use crate::history::Event;
use crate::open_collection::Collection;
use crate::open_collection::entries::{decode, encode};
use crate::open_collection::stream::Group;
use crate::open_collection::stream::Pending;
use crate::open_collection::stream::{Id, Meta};
use crate::redis::call::{Call, Result};
use crate::redis::row::{Row, rows};
use crate::redis::{CommandError, Shape, Value};

/// A read without `COUNT` in a group gets at most so many entries, since each takes a write.
const DELIVERED_MAX: u64 = 10_000;
/// `XAUTOCLAIM` looks at so many entries for each that it may claim.
const LOOKS_A_CLAIM: u64 = 10;

pub(in crate::redis) const ROWS: &[Row] = rows! { Stream;
    "xack" -4 Write First Write "5.0.0" [FAST]
        "Acknowledges entries for a group."
        => Run(|call| call.acknowledge()), runs_together();
    "xautoclaim" -6 Write First ReadWrite "6.2.0" [FAST]
        "Gives a consumer the entries that others have left idle."
        => Run(|call| call.claim_idle());
    "xclaim" -6 Write First ReadWrite "5.0.0" [FAST]
        "Gives a consumer these pending entries."
        => Run(|call| call.claim());
    "xpending" -3 Read First Read "5.0.0" []
        "Lists what a group has not acknowledged."
        => Run(|call| call.list_pending());
    "xread" -4 Read Streams Read "5.0.0" [BLOCKING MOVABLEKEYS]
        "Reads the later entries of streams, and may wait for them."
        => Run(|call| call.read_streams());
    "xreadgroup" -7 Write Streams ReadWrite "5.0.0" [BLOCKING MOVABLEKEYS]
        "Delivers entries to a consumer of a group, and may wait for them."
        => Run(|call| call.read_streams()), runs_together();
};

/// A group, while entries are delivered to one of its consumers.
struct Delivery<'s> {
    stream: Collection<'s>,
    group: Group,
    consumer: Bytes,
    now: u64,
    bytes: u64,
}

impl<'s> Call<'s> {
    /// `XREAD` and `XREADGROUP`.
    fn read_streams(self) -> Result {
        let read = Read::parse(self.row, self.words)?;
        // Redis checks every stream before it reads the first.
        let mut starts = Vec::new();
        for at in read.keys.clone() {
            let (mut stream, id_at) = (self.open(at)?, at + read.keys.len());
            if let Some(group) = read.group {
                self.group_of(&mut stream, at, group, " in XREADGROUP with GROUP option")?;
            }
            let start = match (&self.words[id_at][..], read.group) {
                (b"$", None) => Some(stream.meta::<Meta>()?.last),
                (b">", Some(_)) => None,
                (b"$", Some(_)) => {
                    return Err(CommandError::Said(
                        "The $ ID is meaningless in the context of XREADGROUP: \
                    you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new \
                    messages. The $ ID would just return an empty result set.",
                    ));
                }
                (b">", None) => {
                    return Err(CommandError::Said(
                        "The > ID can be specified only when calling XREADGROUP \
                    using the GROUP <group> <consumer> option.",
                    ));
                }
                _ => Some(self.id(id_at)?),
            };
            starts.push((starts.is_empty().then_some(stream), start));
        }
        let (mut replies, mut changed) = (Vec::new(), Vec::<(usize, Collection<'s>)>::new());
        for (at, (stream, start)) in read.keys.clone().zip(starts) {
            let earlier = changed.iter().position(|(key, _)| self.words[*key] == self.words[at]);
            let opened = stream.or_else(|| earlier.map(|it| changed.remove(it).1));
            let mut stream = opened.map_or_else(|| self.open(at), Ok)?;
            let found = match (read.group, start) {
                (None, start) => {
                    let ranks = after(&mut stream, b"x", start.unwrap_or_default(), read.count)?;
                    entries(&mut stream, ranks)?.into_iter().map(|(_, entry)| entry).collect()
                }
                (Some(group), start) => {
                    let mut delivery = self.delivery(stream, at, group)?;
                    let found = match start {
                        Some(start) => delivery.again(start, read.count)?,
                        None => delivery.next(read.count, read.needs_acks)?,
                    };
                    changed.push((at, delivery.end(!found.is_empty() || start.is_some())?));
                    found
                }
            };
            if !found.is_empty() || read.group.is_some() && start.is_some() {
                replies.extend([self.words[at].clone().into(), Value::Array(found)]);
            }
        }
        self.store.commit_all(&mut changed.into_iter().map(|(_, stream)| stream))?;
        Ok(if replies.is_empty() { Value::NullArray } else { Value::Shaped(Shape::Keyed, replies) })
    }

    fn acknowledge(self) -> Result {
        let mut stream = self.open(1)?;
        let Some(group) = Group::find(&mut stream, &self.words[2])? else {
            return Ok(false.into());
        };
        let mut count = 0_u64;
        for id in self.ids(3, true)? {
            count += u64::from(stream.remove(&id.key(&group.pending()))?);
        }
        if count > 0 {
            stream.note(Event::Pending);
        }
        self.finish(stream, count)
    }

    fn list_pending(self) -> Result {
        let has_idle = self.is(3, "IDLE");
        let at = if has_idle { 5 } else { 3 };
        let (idle, count, ids) = match self.count() {
            3 => return self.sum_up_pending(),
            6..=9 => {
                let idle = if has_idle { self.integer(4)?.max(0) } else { 0 };
                if self.count() < at + 3 {
                    return Err(CommandError::Syntax);
                }
                (
                    idle,
                    self.integer(at + 2)?.max(0),
                    (self.end_of_range(at, false)?, self.end_of_range(at + 1, true)?),
                )
            }
            _ => return Err(CommandError::Syntax),
        };
        let (mut stream, now, consumer) =
            (self.open(1)?, self.store.now().0, self.words.get(at + 3));
        let prefix = self.group_of(&mut stream, 1, 2, "")?.pending();
        let ranks = between(&mut stream, &prefix, ids)?;
        let is_wanted = |it: &Pending| {
            it.idle(now) >= idle.cast_unsigned() && consumer.is_none_or(|name| it.consumer == name)
        };
        let found = Pending::select(&mut stream, ranks, count.cast_unsigned(), is_wanted)?;
        Ok(found.into_iter().map(|(id, it)| it.row(id, it.idle(now))).collect())
    }

    fn sum_up_pending(self) -> Result {
        let mut stream = self.open(1)?;
        let group = self.group_of(&mut stream, 1, 2, "")?;
        let ranks = stream.ranks_of(&group.pending())?;
        if ranks.is_empty() {
            return Ok(Value::Array(vec![
                false.into(),
                Value::Null,
                Value::Null,
                Value::NullArray,
            ]));
        }
        let [first, last] = [ranks.start, ranks.end - 1]
            .map(|rank| stream.at(rank).map(|it| Id::in_key(&it.0).into()));
        let row = |(name, count): (Bytes, u64)| Value::from_iter([name, count.to_string().into()]);
        let consumers = group.pending_counts(&mut stream)?.into_iter().map(row).collect();
        Ok(Value::Array(vec![(ranks.end - ranks.start).into(), first?, last?, consumers]))
    }

    /// `XCLAIM`.
    fn claim(self) -> Result {
        let mut delivery = self.delivery(self.open(1)?, 1, 2)?;
        let number = |at, problem| self.integer(at).or(Err(CommandError::Said(problem)));
        let idle = number(4, "Invalid min-idle-time argument for XCLAIM")?.max(0).cast_unsigned();
        let ids: Vec<_> = (5..self.count()).map_while(|at| self.id(at).ok()).collect();
        let (now, mut at) = (delivery.now, 5 + ids.len());
        let (mut is_forced, mut only_ids, mut time, mut count, mut last) =
            (false, false, None, None, Id(0));
        while at < self.count() {
            let takes = |option| at + 1 < self.count() && self.is(at, option);
            match () {
                () if self.is(at, "FORCE") => (is_forced, at) = (true, at - 1),
                () if self.is(at, "JUSTID") => (only_ids, at) = (true, at - 1),
                () if takes("IDLE") => {
                    time = now.checked_sub_signed(number(
                        at + 1,
                        "Invalid IDLE option argument for XCLAIM",
                    )?);
                }
                () if takes("TIME") => {
                    time =
                        number(at + 1, "Invalid TIME option argument for XCLAIM")?.try_into().ok()
                }
                () if takes("RETRYCOUNT") => {
                    count = number(at + 1, "Invalid RETRYCOUNT option argument for XCLAIM")?
                        .try_into()
                        .ok();
                }
                () if takes("LASTID") => last = self.id(at + 1)?,
                () => {
                    return Err(CommandError::Coded(
                        "ERR",
                        format!("Unrecognized XCLAIM option '{}'", self.words.quoted(at)),
                    ));
                }
            }
            at += 2;
        }
        if last > delivery.group.last {
            delivery.group.last = last;
            delivery.group.save(&mut delivery.stream)?;
            delivery.stream.note(Event::Pending);
        }
        let mut claimed = Vec::new();
        for id in ids {
            let pending = delivery
                .stream
                .get(&id.key(&delivery.group.pending()))?
                .map(|it| decode(&it))
                .transpose()?;
            let Some(fields) = delivery.fields_unless_deleted(id)? else { continue };
            let forced = || is_forced.then(|| Pending { count: 1, ..Pending::default() });
            if let Some(pending) =
                pending.or_else(forced).filter(|it| it.idle(now) >= idle || it.at == 0)
            {
                let count = count.unwrap_or(pending.count.saturating_add((!only_ids).into()));
                delivery.assign(id, time.map_or(now, |time: u64| time.min(now)), count)?;
                claimed.push(if only_ids { id.into() } else { shown(id, Some(fields))? });
            }
        }
        let stream = delivery.end(!claimed.is_empty())?;
        self.finish(stream, Value::Array(claimed))
    }

    /// `XAUTOCLAIM`.
    fn claim_idle(self) -> Result {
        let idle = self
            .integer(4)
            .or(Err(CommandError::Said("Invalid min-idle-time argument for XAUTOCLAIM")))?;
        let (start, mut count, mut only_ids, mut at) =
            (self.end_of_range(5, false)?, 100, false, 6);
        while at < self.count() {
            match self.either(at, ["COUNT", "JUSTID"])? {
                true => only_ids = true,
                false if at + 1 == self.count() => return Err(CommandError::Syntax),
                false => (count, at) = (self.at_least(1, at + 1, "COUNT must be > 0")?, at + 1),
            }
            at += 1;
        }
        let mut delivery = self.delivery(self.open(1)?, 1, 2)?;
        let (count, now) = (count.min(DELIVERED_MAX), delivery.now);
        let ranks = between(&mut delivery.stream, &delivery.group.pending(), (start, Id::MAX))?;
        let all = Pending::select(
            &mut delivery.stream,
            first_of(ranks, count * LOOKS_A_CLAIM + 1),
            u64::MAX,
            |_| true,
        )?;
        let (mut claimed, mut deleted, mut next) = (Vec::new(), Vec::new(), Id(0));
        for (looks, (id, pending)) in (0..).zip(all) {
            if looks == count * LOOKS_A_CLAIM || (claimed.len() + deleted.len()) as u64 == count {
                next = id;
                break;
            }
            match delivery.fields_unless_deleted(id)? {
                None => deleted.push(id.into()),
                Some(fields) if pending.idle(now) >= idle.max(0).cast_unsigned() => {
                    delivery.assign(id, now, pending.count.saturating_add((!only_ids).into()))?;
                    claimed.push(if only_ids { id.into() } else { shown(id, Some(fields))? });
                }
                Some(_) => {}
            }
        }
        let stream = delivery.end(!claimed.is_empty())?;
        self.finish(
            stream,
            Value::Array(vec![next.into(), Value::Array(claimed), Value::Array(deleted)]),
        )
    }

    /// For the consumer whose name follows that of its group.
    fn delivery(
        self,
        mut stream: Collection<'s>,
        key: usize,
        group: usize,
    ) -> Result<Delivery<'s>> {
        let (consumer, group) =
            (self.words[group + 1].clone(), self.group_of(&mut stream, key, group, "")?);
        Ok(Delivery { stream, group, consumer, now: self.store.now().0, bytes: 0 })
    }

    /// The group that the word at `group` names, in the stream of the word at `key`.
    fn group_of(
        self,
        stream: &mut Collection<'_>,
        key: usize,
        group: usize,
        remark: &str,
    ) -> Result<Group> {
        Group::find(stream, &self.words[group])?.ok_or_else(|| {
            let (key, group) = (self.words.quoted(key), self.words.quoted(group));
            CommandError::Coded(
                "NOGROUP",
                format!("No such key '{key}' or consumer group '{group}'{remark}"),
            )
        })
    }
}

impl<'s> Delivery<'s> {
    /// Delivers entries that the group has not had yet.
    fn next(&mut self, count: u64, needs_acks: bool) -> Result<Vec<Value>> {
        let ranks = after(&mut self.stream, b"x", self.group.last, count.min(DELIVERED_MAX))?;
        let ranks = self.stream.fitting(ranks)?;
        let (ids, found): (Vec<_>, Vec<_>) = entries(&mut self.stream, ranks)?.into_iter().unzip();
        if !ids.is_empty() {
            let extent = Extent::of(&mut self.stream)?;
            for id in ids {
                self.group.advance(id, &extent);
                if needs_acks {
                    self.assign(id, self.now, 1)?;
                }
            }
            self.group.save(&mut self.stream)?;
            self.stream.note(Event::Pending);
        }
        Ok(found)
    }

    /// Delivers the consumer's pending entries after `start` again.
    fn again(&mut self, start: Id, count: u64) -> Result<Vec<Value>> {
        let ranks = after(&mut self.stream, &self.group.pending(), start, u64::MAX)?;
        let is_own = |it: &Pending| it.consumer == self.consumer;
        let own = Pending::select(&mut self.stream, ranks, count.min(DELIVERED_MAX), is_own)?;
        let one = |(id, pending): (Id, Pending)| {
            let fields = self.fields(id)?;
            if fields.is_some() {
                self.assign(id, self.now, pending.count.saturating_add(1))?;
            }
            shown(id, fields)
        };
        own.into_iter().map(one).collect()
    }

    /// Makes an entry pending at the consumer.
    fn assign(&mut self, id: Id, at: u64, count: u64) -> Result<()> {
        let pending = Pending { consumer: self.consumer.clone(), at, count };
        self.stream.put(&id.key(&self.group.pending()), &encode(&pending))?;
        self.stream.note(Event::Pending);
        Ok(())
    }

    fn fields(&mut self, id: Id) -> Result<Option<Vec<u8>>> {
        let fields = self.stream.get(&entry_key(id))?;
        self.bytes += fields.as_ref().map_or(0, Vec::len) as u64;
        Ok(self.stream.check_read(self.bytes).map(|()| fields)?)
    }

    /// An entry that was deleted is no longer pending after this.
    fn fields_unless_deleted(&mut self, id: Id) -> Result<Option<Vec<u8>>> {
        let fields = self.fields(id)?;
        if fields.is_none() && self.stream.remove(&id.key(&self.group.pending()))? {
            self.stream.note(Event::Pending);
        }
        Ok(fields)
    }

    /// A consumer that was not served is not noted. That write would wake the stream's other blocked readers.
    fn end(mut self, is_served: bool) -> Result<Collection<'s>> {
        if is_served {
            self.group.see(&mut self.stream, &self.consumer, self.now)?;
            self.stream.note(Event::Pending);
        }
        Ok(self.stream)
    }
}

impl Pending {
    /// The first `count` of the entries of these ranks that are wanted.
    pub fn select(
        stream: &mut Collection<'_>,
        ranks: Range<u64>,
        count: u64,
        is_wanted: impl Fn(&Self) -> bool,
    ) -> Result<Vec<(Id, Self)>> {
        let mut found = Vec::new();
        stream.walk(if count == 0 { 0..0 } else { ranks }, false, |key, value| {
            found.extend(decode(value).ok().filter(&is_wanted).map(|it| (Id::in_key(key), it)));
            if found.len() as u64 == count {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        Ok(found)
    }

    /// As a reply, with a time.
    pub fn row(&self, id: Id, time: u64) -> Value {
        Value::Array(vec![id.into(), self.consumer.clone().into(), time.into(), self.count.into()])
    }

    fn idle(&self, now: u64) -> u64 {
        now.saturating_sub(self.at)
    }
}
