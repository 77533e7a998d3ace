//! A command on collections while it runs: its words, and the collections that it opens.

use std::ops::Range;

use bytes::Bytes;
use peer_ring_fronts::resp::arguments::Arguments;

use crate::head::Kind;
use crate::open_collection::{Collection, Store};
use crate::redis::row::Row;
use crate::redis::times::integer;
use crate::redis::{CommandError, Value};

pub(super) type Result<T = Value> = std::result::Result<T, CommandError>;

/// A command while it runs.
#[derive(Clone, Copy)]
pub struct Call<'s> {
    pub(super) store: &'s dyn Store,
    pub(super) row: &'static Row,
    /// The kind of collection that the command is for.
    pub(super) kind: Kind,
    pub(super) words: &'s [Bytes],
}

impl<'s> Call<'s> {
    pub(super) fn count(self) -> usize {
        self.words.len()
    }

    /// Whether there is a word at `at`, and it is this option.
    pub(super) fn is(self, at: usize, option: &str) -> bool {
        at < self.count() && self.words.is(at, option)
    }

    pub(super) fn integer(self, at: usize) -> Result<i64> {
        integer(&self.words[at])
    }

    /// An integer of at least `min`; `problem` is the error for anything else.
    pub(super) fn at_least(self, min: i64, at: usize, problem: &'static str) -> Result<u64> {
        let number = self.integer(at).ok().filter(|number| *number >= min);
        number.map(i64::cast_unsigned).ok_or(CommandError::Said(problem))
    }

    /// The optional count of a pop.
    pub(super) fn pop_count(self, if_too_many: CommandError) -> Result<Option<u64>> {
        match self.count() {
            2 => Ok(None),
            3 => self.at_least(0, 2, "value is out of range, must be positive").map(Some),
            _ => Err(if_too_many),
        }
    }

    /// Whether the word at `at` is the second of two options.
    pub(super) fn either(self, at: usize, options: [&str; 2]) -> Result<bool> {
        options
            .iter()
            .position(|option| self.is(at, option))
            .map(|it| it == 1)
            .ok_or(CommandError::Syntax)
    }

    /// The collection under the key at `at`, which is of the kind that the command is for.
    pub(super) fn open(self, at: usize) -> Result<Collection<'s>> {
        Ok(self.store.open(&self.words[at], self.kind)?)
    }

    /// Writes the collection, and replies.
    pub(super) fn finish(self, collection: Collection<'_>, reply: impl Into<Value>) -> Result {
        self.store.commit(collection)?;
        Ok(reply.into())
    }

    pub(super) fn wrong_arity(self) -> CommandError {
        CommandError::WrongArity(self.row.spec.name)
    }
}

/// The ranks from `from` to `to`, both included, among `length`. Negative ones count from the end.
pub(super) fn ranks(from: i64, to: i64, length: u64) -> Range<u64> {
    let from_end = |at: i64| length.checked_add_signed(at);
    let start = u64::try_from(from).unwrap_or_else(|_| from_end(from).unwrap_or(0));
    let end =
        u64::try_from(to).ok().or_else(|| from_end(to)).map_or(0, |last| last + 1).min(length);
    start.min(end)..end
}

/// A number as Redis reads scores.
pub(super) fn float(word: &[u8]) -> Option<f64> {
    let text = str::from_utf8(word).ok()?;
    let has_overflowed = |number: &f64| number.is_infinite() && !text.contains(['i', 'I']);
    text.parse().ok().filter(|number: &f64| !number.is_nan() && !has_overflowed(number))
}
