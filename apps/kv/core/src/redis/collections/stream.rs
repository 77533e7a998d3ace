//! Streams, apart from their groups. `open_collection/stream.rs` has their stored form.

use std::fmt;
use std::ops::Range;

use crate::history::Event;
use crate::open_collection::Collection;
use crate::open_collection::entries::{EntryKey, decode, encode, key_of};
use crate::open_collection::stream::{Id, Meta};
use crate::redis::call::{Call, Result};
use crate::redis::row::{Row, rows};
use crate::redis::{CommandError, Value};

/// With `~`, entries are trimmed so many at a time, and so many at most unless `LIMIT` says otherwise.
const TRIMMED_AT_ONCE: u64 = 100;
const TRIMMED_MAX: u64 = 5_000;

const BAD_ID: CommandError =
    CommandError::Said("Invalid stream ID specified as stream command argument");

pub(in crate::redis) const ROWS: &[Row] = rows! { Stream;
    "xadd" -5 Write First Write "5.0.0" [DENYOOM FAST]
        "Appends an entry to a stream."
        => Run(|call| call.add_entry()), runs_together();
    "xdel" -3 Write First Write "5.0.0" [FAST]
        "Deletes entries of a stream."
        => Run(|call| call.delete_entries());
    "xlen" 2 Read First Read "5.0.0" [FAST]
        "Counts the entries of a stream."
        => Run(|call| Ok(length(&mut call.open(1)?)?.into()));
    "xrange" -4 Read First Read "5.0.0" []
        "Reads a part of a stream."
        => Run(|call| call.read_entries(false));
    "xrevrange" -4 Read First Read "5.0.0" []
        "Reads a part of a stream backwards."
        => Run(|call| call.read_entries(true));
    "xsetid" -3 Write First Write "5.0.0" [DENYOOM FAST]
        "Sets the last id of a stream."
        => Run(|call| call.set_last_id());
    "xtrim" -4 Write First Write "5.0.0" []
        "Removes the oldest entries of a stream."
        => Run(|call| call.trim_stream());
};

/// How `XADD` or `XTRIM` trims.
#[derive(Default)]
struct Trim {
    to_length: Option<u64>,
    to_id: Option<Id>,
    is_rough: bool,
    limit: Option<u64>,
}

impl Call<'_> {
    /// The id at `at`, which is neither `-` nor `+`.
    pub(super) fn id(self, at: usize) -> Result<Id> {
        Id::read(&self.words[at], 0)
    }

    /// The first or the last id of a range, which may be given as `-`, `+`, or after `(`.
    pub(super) fn end_of_range(self, at: usize, is_last: bool) -> Result<Id> {
        let sequence = if is_last { u64::MAX } else { 0 };
        match &self.words[at][..] {
            b"-" => Ok(Id(0)),
            b"+" => Ok(Id::MAX),
            [b'(', rest @ ..] if is_last => {
                let before = Id::read(rest, sequence)?.0.checked_sub(1);
                before.map(Id).ok_or(CommandError::Said("invalid end ID for the interval"))
            }
            [b'(', rest @ ..] => Id::read(rest, sequence)?
                .next()
                .ok_or(CommandError::Said("invalid start ID for the interval")),
            word => Id::read(word, sequence),
        }
    }

    fn add_entry(self) -> Result {
        let (trim, may_create, at) = self.trim_options(true)?;
        let word = self.words.get(at).ok_or(self.wrong_arity())?;
        let (given, has_sequence) = match word.strip_suffix(b"-*") {
            _ if word == "*" => (None, false),
            Some(time) if !time.contains(&b'-') => (Some(Id::read(time, 0)?), false),
            _ => (Some(self.id(at)?), true),
        };
        let fields = &self.words[at + 1..];
        if fields.is_empty() || fields.len() % 2 == 1 {
            return Err(self.wrong_arity());
        }
        if has_sequence && given == Some(Id(0)) {
            return Err(CommandError::Said("The ID specified in XADD must be greater than 0-0"));
        }
        let mut stream = self.open(1)?;
        if !stream.exists() && !may_create {
            return Ok(Value::Null);
        }
        let meta: Meta = stream.meta()?;
        let exhausted = CommandError::Said(
            "The stream has exhausted the last possible ID, unable to add more items",
        );
        let next = meta.last.next().ok_or(exhausted)?;
        let id = match given {
            None => next.max(Id::new(self.store.now().0, 0)),
            Some(given) if !has_sequence && given.time() == next.time() => next,
            Some(given) if given >= next => given,
            Some(_) => {
                return Err(CommandError::Said(
                    "The ID specified in XADD is equal or smaller than the target stream top item",
                ));
            }
        };
        stream.put(&entry_key(id), &encode(&fields))?;
        stream.set_meta(&Meta { last: id, added: meta.added.saturating_add(1), ..meta });
        trim.apply(&mut stream)?;
        stream.note(Event::Xadd);
        self.finish(stream, id)
    }

    fn trim_stream(self) -> Result {
        let ((trim, ..), mut stream) = (self.trim_options(false)?, self.open(1)?);
        let trimmed = trim.apply(&mut stream)?;
        self.finish(stream, trimmed)
    }

    /// Parses the options of `XADD` or `XTRIM`. Also returns whether a stream may be created, and where they end.
    fn trim_options(self, adds: bool) -> Result<(Trim, bool, usize)> {
        let (mut trim, mut may_create, mut at) = (Trim::default(), true, 2);
        while at < self.count() {
            let (left, is_length) = (self.count() - at - 1, self.is(at, "MAXLEN"));
            if left > 0 && (is_length || self.is(at, "MINID")) {
                if trim.to_length.is_some() || trim.to_id.is_some() {
                    return Err(CommandError::Said(
                        "syntax error, MAXLEN and MINID options at the same time are not compatible",
                    ));
                }
                trim.is_rough = left > 1 && self.is(at + 1, "~");
                at += 1 + usize::from(trim.is_rough || left > 1 && self.is(at + 1, "="));
                match is_length {
                    true => {
                        trim.to_length =
                            Some(self.natural(at, "The MAXLEN argument must be >= 0.")?)
                    }
                    false => trim.to_id = Some(self.id(at)?),
                }
            } else if left > 0 && self.is(at, "LIMIT") {
                at += 1;
                trim.limit = Some(self.natural(at, "The LIMIT argument must be >= 0.")?);
            } else if adds && self.is(at, "NOMKSTREAM") {
                may_create = false;
            } else if adds {
                break;
            } else {
                return Err(CommandError::Syntax);
            }
            at += 1;
        }
        let problem = match (trim.to_length.is_some() || trim.to_id.is_some(), trim.limit) {
            (false, Some(1..)) => {
                "syntax error, LIMIT cannot be used without specifying a trimming strategy"
            }
            (false, _) if !adds => "syntax error, XTRIM must be called with a trimming strategy",
            (_, Some(_)) if !trim.is_rough => {
                "syntax error, LIMIT cannot be used without the special ~ option"
            }
            _ => return Ok((trim, may_create, at)),
        };
        Err(CommandError::Said(problem))
    }

    /// An integer; `problem` is the error for a negative one.
    pub(super) fn natural(self, at: usize, problem: &'static str) -> Result<u64> {
        u64::try_from(self.integer(at)?).or(Err(CommandError::Said(problem)))
    }

    fn read_entries(self, is_reversed: bool) -> Result {
        let [first, last] = if is_reversed { [3, 2] } else { [2, 3] };
        let (ids, mut count) =
            ((self.end_of_range(first, false)?, self.end_of_range(last, true)?), u64::MAX);
        for at in (4..self.count()).step_by(2) {
            if !self.is(at, "COUNT") || at + 1 == self.count() {
                return Err(CommandError::Syntax);
            }
            count = self.integer(at + 1)?.max(0).cast_unsigned();
        }
        let mut stream = self.open(1)?;
        if count == 0 && stream.exists() {
            return Ok(Value::NullArray);
        }
        let ranks = between(&mut stream, b"x", ids)?;
        Ok(match is_reversed {
            false => {
                entries(&mut stream, first_of(ranks, count))?.into_iter().map(|it| it.1).collect()
            }
            true => {
                let ranks = ranks.end.saturating_sub(count).max(ranks.start)..ranks.end;
                entries(&mut stream, ranks)?.into_iter().rev().map(|it| it.1).collect()
            }
        })
    }

    fn delete_entries(self) -> Result {
        let mut stream = self.open(1)?;
        let (mut meta, mut count): (Meta, u64) = (stream.meta()?, 0);
        for id in self.ids(2, stream.exists())? {
            if stream.remove(&entry_key(id))? {
                (meta.deleted, count) = (meta.deleted.max(id), count + 1);
                stream.set_meta(&meta);
                stream.note(Event::Xdel);
            }
        }
        self.finish(stream, count)
    }

    /// The ids from `at` on. Redis does not look at them if there is nothing to apply them to.
    pub(super) fn ids(self, at: usize, are_needed: bool) -> Result<Vec<Id>> {
        (at..self.count()).filter(|_| are_needed).map(|at| self.id(at)).collect()
    }

    fn set_last_id(self) -> Result {
        let (last, mut added, mut deleted) = (self.id(2)?, None, None);
        for at in (3..self.count()).step_by(2) {
            match at + 1 < self.count() && self.either(at, ["ENTRIESADDED", "MAXDELETEDID"])? {
                _ if at + 1 == self.count() => return Err(CommandError::Syntax),
                false => added = Some(self.natural(at + 1, "entries_added must be positive")?),
                true if self.id(at + 1)? > last => {
                    return Err(CommandError::Said(
                        "The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
                    ));
                }
                true => deleted = Some(self.id(at + 1)?).filter(|id| id.0 > 0),
            }
        }
        let mut stream = self.open(1)?;
        let (meta, length): (Meta, _) = (stream.meta()?, length(&mut stream)?);
        let problem = match () {
            () if !stream.exists() => "no such key",
            () if between(&mut stream, b"x", (Id(0), last))?.end < stream.len() => {
                "The ID specified in XSETID is smaller than the target stream top item"
            }
            () if added.is_some_and(|added| added < length) => {
                "The entries_added specified in XSETID is smaller than the target stream length"
            }
            () => {
                let (added, deleted) =
                    (added.unwrap_or(meta.added), deleted.unwrap_or(meta.deleted));
                stream.set_meta(&Meta { last, deleted, added });
                stream.note(Event::Xsetid);
                return self.finish(stream, Value::OK);
            }
        };
        Err(CommandError::Said(problem))
    }
}

impl Trim {
    /// Returns how many entries it has removed.
    fn apply(&self, stream: &mut Collection<'_>) -> Result<u64> {
        let (first, end) = match (self.to_length, self.to_id) {
            (Some(length), _) => (stream.rank(b"x")?, stream.len().saturating_sub(length)),
            (_, Some(id)) => (stream.rank(b"x")?, stream.rank(&entry_key(id))?),
            (None, None) => return Ok(0),
        };
        let mut count = end.saturating_sub(first);
        if self.is_rough {
            count = count.min(
                self.limit.map_or(TRIMMED_MAX, |limit| if limit == 0 { u64::MAX } else { limit }),
            );
            count -= if first + count == stream.len() { 0 } else { count % TRIMMED_AT_ONCE };
        }
        if count > 0 {
            stream.remove_ranks(first..first + count)?;
            stream.note(Event::Xtrim);
        }
        Ok(count)
    }
}

impl Id {
    pub const MAX: Self = Self(u128::MAX);

    fn new(time: u64, sequence: u64) -> Self {
        Self(u128::from(time) << 64 | u128::from(sequence))
    }

    /// Parses `time-sequence`, or a time that gets this sequence number.
    fn read(word: &[u8], sequence: u64) -> Result<Self> {
        let text = str::from_utf8(word).or(Err(BAD_ID))?;
        let (time, given) =
            text.split_once('-').map_or((text, None), |(time, given)| (time, Some(given)));
        let (time, sequence) =
            (time.parse().ok(), given.map_or(Some(sequence), |it| it.parse().ok()));
        time.zip(sequence).map(|(time, sequence)| Self::new(time, sequence)).ok_or(BAD_ID)
    }

    pub fn key(self, prefix: &[u8]) -> EntryKey {
        key_of(&[prefix, &self.0.to_be_bytes()])
    }

    pub fn next(self) -> Option<Self> {
        self.0.checked_add(1).map(Self)
    }

    fn time(self) -> u64 {
        (self.0 >> 64) as u64
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.time(), self.0 as u64)
    }
}

impl From<Id> for Value {
    fn from(id: Id) -> Self {
        Self::Bulk(id.to_string().into())
    }
}

pub(super) fn entry_key(id: Id) -> EntryKey {
    id.key(b"x")
}

pub(super) fn length(stream: &mut Collection<'_>) -> Result<u64> {
    Ok(stream.len().saturating_sub(stream.rank(b"x")?))
}

/// The ranks of the keys that are `prefix` and one of these ids, both included.
pub(super) fn between(
    stream: &mut Collection<'_>,
    prefix: &[u8],
    (first, last): (Id, Id),
) -> Result<Range<u64>> {
    let mut after = last.key(prefix);
    after.push(0);
    let end = stream.rank(&after)?;
    Ok(stream.rank(&first.key(prefix))?.min(end)..end)
}

/// The ranks of the first keys that are `prefix` and a later id than `id`.
pub(super) fn after(
    stream: &mut Collection<'_>,
    prefix: &[u8],
    id: Id,
    count: u64,
) -> Result<Range<u64>> {
    id.next()
        .map_or(Ok(0..0), |first| Ok(first_of(between(stream, prefix, (first, Id::MAX))?, count)))
}

pub(super) fn first_of(ranks: Range<u64>, count: u64) -> Range<u64> {
    ranks.start..ranks.end.min(ranks.start.saturating_add(count))
}

/// The entries of these ranks, each with its id and as a reply.
pub(super) fn entries(stream: &mut Collection<'_>, ranks: Range<u64>) -> Result<Vec<(Id, Value)>> {
    let all = stream.entries(ranks)?;
    let one = |(key, fields): (Vec<u8>, Vec<u8>)| {
        let entry = shown(Id::in_key(&key), Some(fields))?;
        if let Value::Array(parts) = &entry
            && let Some(Value::Array(words)) = parts.last()
        {
            stream.charge(words.len() as u64 * crate::steps::WORD);
        }
        Ok((Id::in_key(&key), entry))
    };
    all.into_iter().map(one).collect()
}

/// An entry as a reply. One that was deleted has no fields.
pub(super) fn shown(id: Id, fields: Option<Vec<u8>>) -> Result {
    let fields = match fields.map(bytes::Bytes::from) {
        Some(stored) => {
            decode::<Vec<&[u8]>>(&stored)?.into_iter().map(|it| stored.slice_ref(it)).collect()
        }
        None => Value::NullArray,
    };
    Ok(Value::Array(vec![id.into(), fields]))
}
