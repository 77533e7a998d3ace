//! The groups of a stream: `XGROUP`, `XINFO`, and how far each has read.

use std::ops::ControlFlow;

use bytes::Bytes;
use peer_ring_fronts::resp::arguments::Arguments;

use super::stream::{entries, first_of, length};
use crate::history::Event;
use crate::open_collection::Collection;
use crate::open_collection::entries::{EntryKey, decode, encode, key_of};
use crate::open_collection::stream::Group;
use crate::open_collection::stream::Pending;
use crate::open_collection::stream::{Id, Meta};
use crate::redis::call::{Call, Result};
use crate::redis::row::{Row, rows};
use crate::redis::{CommandError, Shape, Value};

const GROUP_HELP: [&str; 5] = [
    "XGROUP CREATE key group id|$ [MKSTREAM] [ENTRIESREAD count]",
    "XGROUP SETID key group id|$ [ENTRIESREAD count]",
    "XGROUP DESTROY key group",
    "XGROUP CREATECONSUMER key group consumer",
    "XGROUP DELCONSUMER key group consumer",
];
const INFO_HELP: [&str; 3] =
    ["XINFO STREAM key [FULL [COUNT count]]", "XINFO GROUPS key", "XINFO CONSUMERS key group"];

pub(in crate::redis) const ROWS: &[Row] = rows! { Stream;
    "xgroup" -2 Write Second Write "5.0.0" []
        "Manages the groups of a stream, and their consumers."
        => Run(|call| call.manage_group()), drains(false);
    "xinfo" -2 Read Second Read "5.0.0" []
        "Describes a stream, its groups or their consumers."
        => Run(|call| call.describe());
};

/// What the progress of a group depends on.
#[derive(Clone, Copy)]
pub(super) struct Extent {
    meta: Meta,
    length: u64,
    first: Id,
}

impl Call<'_> {
    fn manage_group(self) -> Result {
        let given = self.words[1].to_ascii_uppercase();
        let (name, counts) = match &given[..] {
            b"CREATE" => ("xgroup|create", 5..=usize::MAX),
            b"SETID" => ("xgroup|setid", 5..=usize::MAX),
            b"DESTROY" => ("xgroup|destroy", 4..=4),
            b"CREATECONSUMER" => ("xgroup|createconsumer", 5..=5),
            b"DELCONSUMER" => ("xgroup|delconsumer", 5..=5),
            b"HELP" => return Ok(Value::lines(&GROUP_HELP)),
            _ => {
                return Err(CommandError::UnknownSubcommand {
                    command: "XGROUP",
                    given: self.words.quoted(1),
                });
            }
        };
        if !counts.contains(&self.count()) {
            return Err(CommandError::WrongArity(name));
        }
        let ((may_create, read), mut stream) = (self.group_options()?, self.open(2)?);
        if !stream.exists() && !may_create {
            return Err(CommandError::Said(
                "The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the \
                 MKSTREAM option to create an empty stream automatically.",
            ));
        }
        let placed = |stream: &Collection<'_>| {
            let last = match &self.words[4][..] {
                b"$" => stream.meta::<Meta>()?.last,
                b"-" | b"+" if given == b"SETID" => self.end_of_range(4, false)?,
                _ => self.id(4)?,
            };
            Ok::<_, CommandError>(Group { name: self.words[3].clone(), last, read })
        };
        let (event, reply) = match (&given[..], Group::find(&mut stream, &self.words[3])?) {
            (b"CREATE", Some(_)) => {
                placed(&stream)?;
                return Err(CommandError::Coded(
                    "BUSYGROUP",
                    "Consumer Group name already exists".to_owned(),
                ));
            }
            (b"CREATE", None) | (b"SETID", Some(_)) => {
                placed(&stream)?.save(&mut stream)?;
                (
                    if given == b"SETID" { Event::XgroupSetid } else { Event::XgroupCreate },
                    Value::OK,
                )
            }
            (b"DESTROY", None) => return Ok(false.into()),
            (_, None) => return Err(self.no_such_group(2)),
            (b"DESTROY", Some(group)) => {
                group.destroy(&mut stream).map(|()| (Event::XgroupDestroy, true.into()))?
            }
            (_, Some(group)) => {
                match (stream.contains(&group.consumer_key(&self.words[4]))?, &given[..]) {
                    (false, b"CREATECONSUMER") => {
                        group.see(&mut stream, &self.words[4], self.store.now().0)?;
                        (Event::XgroupCreateconsumer, true.into())
                    }
                    (true, b"DELCONSUMER") => (
                        Event::XgroupDelconsumer,
                        group.dismiss(&mut stream, &self.words[4])?.into(),
                    ),
                    _ => return Ok(false.into()),
                }
            }
        };
        stream.note(event);
        self.finish(stream, reply)
    }

    /// Whether `MKSTREAM` is given, and the value of `ENTRIESREAD`.
    fn group_options(self) -> Result<(bool, Option<u64>)> {
        let (mut may_create, mut read, mut at) = (false, None, 5);
        while at < self.count() {
            if self.is(1, "CREATE") && self.is(at, "MKSTREAM") {
                may_create = true;
            } else if at + 1 < self.count() && self.is(at, "ENTRIESREAD") {
                at += 1;
                let problem = "value for ENTRIESREAD must be positive or -1";
                read = (self.integer(at)? != -1).then(|| self.natural(at, problem)).transpose()?;
            } else {
                return Err(self.bad_subcommand("XGROUP"));
            }
            at += 1;
        }
        Ok((may_create, read))
    }

    /// `XINFO`.
    fn describe(self) -> Result {
        let given = self.words[1].to_ascii_uppercase();
        match (&given[..], self.count()) {
            (b"STREAM", 3..) | (b"GROUPS", 3) | (b"CONSUMERS", 4) => {}
            (b"STREAM", _) => return Err(CommandError::WrongArity("xinfo|stream")),
            (b"GROUPS", _) => return Err(CommandError::WrongArity("xinfo|groups")),
            (b"CONSUMERS", _) => return Err(CommandError::WrongArity("xinfo|consumers")),
            (b"HELP", _) => return Ok(Value::lines(&INFO_HELP)),
            _ => {
                return Err(CommandError::UnknownSubcommand {
                    command: "XINFO",
                    given: self.words.quoted(1),
                });
            }
        }
        let stream = &mut self.open(2)?;
        if !stream.exists() {
            return Err(CommandError::NoSuchKey);
        }
        let extent = Extent::of(stream)?;
        match &given[..] {
            b"STREAM" => self.describe_stream(stream, &extent),
            b"GROUPS" => Group::all(stream)?
                .into_iter()
                .map(|group| group.summary(stream, &extent))
                .collect(),
            _ => {
                let group =
                    Group::find(stream, &self.words[3])?.ok_or_else(|| self.no_such_group(2))?;
                let (counts, now) = (group.pending_counts(stream)?, self.store.now().0);
                let one = |(name, seen): (Bytes, u64)| {
                    let pending = counts.get(&name).copied().unwrap_or(0);
                    map([
                        ("name", name.into()),
                        ("pending", pending.into()),
                        ("idle", now.saturating_sub(seen).into()),
                    ])
                };
                Ok(group.consumers(stream)?.into_iter().map(one).collect())
            }
        }
    }

    fn describe_stream(self, stream: &mut Collection<'_>, extent: &Extent) -> Result {
        let count = match self.count() {
            3 => None,
            4 if self.is(3, "FULL") => Some(10),
            6 if self.is(3, "FULL") && self.is(4, "COUNT") => match self.integer(5)? {
                ..0 => Some(10),
                0 => Some(u64::MAX),
                count => Some(count.cast_unsigned()),
            },
            _ => return Err(self.bad_subcommand("XINFO")),
        };
        let (Extent { meta, length, first }, groups) = (*extent, Group::all(stream)?);
        let (all, nodes) = (stream.len() - length..stream.len(), length.div_ceil(100));
        let common = [
            ("length", length.into()),
            ("radix-tree-keys", nodes.into()),
            ("radix-tree-nodes", (nodes + 1).into()),
            ("last-generated-id", meta.last.into()),
            ("max-deleted-entry-id", meta.deleted.into()),
            ("entries-added", meta.added.into()),
            ("recorded-first-entry-id", first.into()),
        ];
        let rest = match count {
            None => {
                let mut one = |ranks| {
                    entries(stream, ranks).map(|mut it| Value::from(it.pop().map(|it| it.1)))
                };
                let (first, last) =
                    (one(first_of(all.clone(), 1))?, one(all.end - length.min(1)..all.end)?);
                vec![
                    ("groups", Value::count(groups.len())),
                    ("first-entry", first),
                    ("last-entry", last),
                ]
            }
            Some(count) => {
                let shown =
                    entries(stream, first_of(all, count))?.into_iter().map(|it| it.1).collect();
                let groups = groups.into_iter().map(|group| group.in_full(stream, extent, count));
                vec![("entries", shown), ("groups", groups.collect::<Result>()?)]
            }
        };
        Ok(map(common.into_iter().chain(rest)))
    }

    fn no_such_group(self, key: usize) -> CommandError {
        let (key, group) = (self.words.quoted(key), self.words.quoted(key + 1));
        CommandError::Coded(
            "NOGROUP",
            format!("No such consumer group '{group}' for key name '{key}'"),
        )
    }

    fn bad_subcommand(self, command: &str) -> CommandError {
        let given = self.words.quoted(1);
        let text = format!(
            "unknown subcommand or wrong number of arguments for '{given}'. Try {command} HELP."
        );
        CommandError::Coded("ERR", text)
    }
}

impl Group {
    pub fn find(stream: &mut Collection<'_>, name: &Bytes) -> Result<Option<Self>> {
        let stored = stream.get(&key_of(&[b"g", name]))?;
        Ok(stored.map(|it| decode(&it)).transpose()?.map(|it| Self { name: name.clone(), ..it }))
    }

    fn all(stream: &mut Collection<'_>) -> Result<Vec<Self>> {
        let ranks = stream.ranks_of(b"g")?;
        let one = |(key, value): (Vec<u8>, Vec<u8>)| {
            Ok(Self {
                name: Bytes::copy_from_slice(key.get(1..).unwrap_or_default()),
                ..decode(&value)?
            })
        };
        stream.entries(ranks)?.into_iter().map(one).collect()
    }

    pub fn save(&self, stream: &mut Collection<'_>) -> Result<()> {
        Ok(stream.put(&key_of(&[b"g", &self.name]), &encode(self)).map(drop)?)
    }

    /// How the keys of its pending entries begin.
    pub fn pending(&self) -> EntryKey {
        self.prefix(b"p")
    }

    /// Notes that a consumer was served, and creates it if it is new.
    pub fn see(&self, stream: &mut Collection<'_>, consumer: &[u8], now: u64) -> Result<()> {
        Ok(stream.put(&self.consumer_key(consumer), &encode(&now)).map(drop)?)
    }

    /// Notes that the entry after its last one is delivered.
    pub(super) fn advance(&mut self, id: Id, extent: &Extent) {
        self.read = match self.read {
            Some(read) if !extent.has_gap_from(id) => Some(read.saturating_add(1)),
            _ => extent.added_up_to(id),
        };
        self.last = id;
    }

    fn destroy(&self, stream: &mut Collection<'_>) -> Result<()> {
        for prefix in [self.pending(), self.prefix(b"c")] {
            let ranks = stream.ranks_of(&prefix)?;
            stream.remove_ranks(ranks)?;
        }
        Ok(stream.remove(&key_of(&[b"g", &self.name])).map(drop)?)
    }

    /// Removes a consumer with its pending entries, and returns their number.
    fn dismiss(&self, stream: &mut Collection<'_>, consumer: &[u8]) -> Result<u64> {
        let ranks = stream.ranks_of(&self.pending())?;
        let owned = Pending::select(stream, ranks, u64::MAX, |it| it.consumer == consumer)?;
        for (id, _) in &owned {
            stream.remove(&id.key(&self.pending()))?;
        }
        stream.remove(&self.consumer_key(consumer))?;
        Ok(owned.len() as u64)
    }

    /// Its consumers, each with when it was last seen.
    fn consumers(&self, stream: &mut Collection<'_>) -> Result<Vec<(Bytes, u64)>> {
        let prefix = self.prefix(b"c");
        let ranks = stream.ranks_of(&prefix)?;
        let one = |(key, seen): (Vec<u8>, Vec<u8>)| {
            Ok((
                Bytes::copy_from_slice(key.get(prefix.len()..).unwrap_or_default()),
                decode(&seen)?,
            ))
        };
        stream.entries(ranks)?.into_iter().map(one).collect()
    }

    /// How many pending entries each consumer has.
    pub fn pending_counts(
        &self,
        stream: &mut Collection<'_>,
    ) -> Result<std::collections::BTreeMap<Bytes, u64>> {
        let (ranks, mut counts) =
            (stream.ranks_of(&self.pending())?, std::collections::BTreeMap::new());
        stream.walk(ranks, false, |_, value| {
            *counts.entry(decode::<Pending>(value).unwrap_or_default().consumer).or_default() += 1;
            ControlFlow::Continue(())
        })?;
        Ok(counts)
    }

    fn summary(&self, stream: &mut Collection<'_>, extent: &Extent) -> Result {
        let mut count =
            |prefix: EntryKey| stream.ranks_of(&prefix).map(|it| Value::from(it.end - it.start));
        let counts =
            [("consumers", count(self.prefix(b"c"))?), ("pending", count(self.pending())?)];
        Ok(map([("name", self.name.clone().into())]
            .into_iter()
            .chain(counts)
            .chain(self.progress(extent))))
    }

    fn in_full(&self, stream: &mut Collection<'_>, extent: &Extent, count: u64) -> Result {
        let ranks = stream.ranks_of(&self.pending())?;
        let pending = Pending::select(stream, ranks, u64::MAX, |_| true)?;
        let (count, all) = (usize::try_from(count).unwrap_or(usize::MAX), pending.iter());
        let consumer = |(name, seen): (Bytes, u64)| {
            let own = || pending.iter().filter(|(_, it)| it.consumer == name);
            let shown = own()
                .take(count)
                .map(|(id, it)| Value::Array(vec![(*id).into(), it.at.into(), it.count.into()]));
            let (shown, own) = (shown.collect(), Value::count(own().count()));
            map([
                ("name", name.into()),
                ("seen-time", seen.into()),
                ("pel-count", own),
                ("pending", shown),
            ])
        };
        let rest = [
            ("pel-count", Value::count(pending.len())),
            ("pending", all.take(count).map(|(id, it)| it.row(*id, it.at)).collect()),
            ("consumers", self.consumers(stream)?.into_iter().map(consumer).collect()),
        ];
        Ok(map([("name", self.name.clone().into())]
            .into_iter()
            .chain(self.progress(extent))
            .chain(rest)))
    }

    fn progress(&self, extent: &Extent) -> [(&'static str, Value); 3] {
        let read = match self.read.filter(|_| !extent.has_gap_from(self.last)) {
            Some(read) if extent.meta.added > 0 => Some(read),
            _ => extent.added_up_to(self.last),
        };
        let lag =
            read.map(|read| Value::Integer(extent.meta.added.wrapping_sub(read).cast_signed()));
        [
            ("last-delivered-id", self.last.into()),
            ("entries-read", self.read.into()),
            ("lag", lag.into()),
        ]
    }

    fn consumer_key(&self, consumer: &[u8]) -> EntryKey {
        key_of(&[&self.prefix(b"c"), consumer])
    }

    fn prefix(&self, letter: &[u8]) -> EntryKey {
        key_of(&[letter, &(self.name.len() as u32).to_be_bytes(), &self.name])
    }
}

impl Extent {
    pub fn of(stream: &mut Collection<'_>) -> Result<Self> {
        let first = stream.first_key_of(b"x")?.map_or(Id(0), |key| Id::in_key(&key));
        Ok(Self { meta: stream.meta()?, length: length(stream)?, first })
    }

    /// Whether an entry from `id` on may have been deleted from the middle.
    fn has_gap_from(&self, id: Id) -> bool {
        self.length > 0 && self.meta.deleted.0 > 0 && self.meta.deleted >= self.first.max(id)
    }

    /// How many of all entries ever added lie up to `id`, if that can be told.
    fn added_up_to(&self, id: Id) -> Option<u64> {
        let Self { meta: Meta { last, deleted, added }, length, first } = *self;
        if added == 0 || id == last || length == 0 && id < last {
            return Some(added);
        }
        let is_told = id < last && id <= first && (deleted.0 == 0 || deleted < first);
        is_told.then(|| added.saturating_sub(length) + u64::from(id == first))
    }
}

fn map(fields: impl IntoIterator<Item = (&'static str, Value)>) -> Value {
    Value::shaped(
        Shape::Map,
        fields.into_iter().flat_map(|(name, value)| [Value::Bulk(name.into()), value]),
    )
}
