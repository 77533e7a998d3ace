//! Redis's commands on [collections](crate::collection).
//!
//! Such a command travels as its words, and is parsed where it runs. So its errors come in Redis's order. A blocking
//! command runs here once, as it does in a transaction; the front repeats it (`blocking.rs`).

mod algebra;
pub mod blocking;
mod group;
mod hash;
mod list;
mod members;
mod pending;
mod range;
mod set;
mod sorted;
mod stream;
mod stream_rules;

use std::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub(crate) use stream_rules::StreamRules;

use crate::collection::{Collection, Kind, Store};
use crate::redis::command::{CommandGroup, Name};
use crate::redis::times::integer;
use crate::redis::{CommandError, Value};
use peer_ring_fronts::class::Class;
use peer_ring_fronts::resp::arguments::Arguments;

type Result<T = Value> = std::result::Result<T, CommandError>;

/// A command on collections.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Words {
    /// They begin with its name.
    pub words: Vec<Bytes>,
    /// The indices of its keys. They are not sent to the owner.
    #[serde(skip)]
    pub keys: smallvec::SmallVec<[u32; 2]>,
    /// Nor is this: the owner finds it in the first word.
    #[serde(skip)]
    pub name: Option<Name>,
}

/// A command while it runs.
#[derive(Clone, Copy)]
struct Call<'s> {
    store: &'s dyn Store,
    name: Name,
    words: &'s [Bytes],
}

impl Words {
    /// `words` are as many as `name` takes.
    pub fn new(name: Name, words: Vec<Bytes>) -> Self {
        let keys = name.row().keys.of(&words[..]).map(|at| at as u32).collect();
        Self { words, keys, name: Some(name) }
    }

    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.keys.iter().map(|at| &self.words[*at as usize])
    }

    pub fn name(&self) -> Option<Name> {
        self.name
            .or_else(|| Name::find(self.words.first()?).filter(|it| it.takes(self.words.len())))
    }

    pub fn writes(&self) -> bool {
        self.name().is_some_and(|name| name.row().class == Class::Write)
    }

    pub fn bytes(&self) -> usize {
        self.words.iter().map(|word| word.len() + 4).sum()
    }

    pub(crate) fn run(&self, store: &dyn Store) -> Result {
        let name =
            self.name().ok_or(CommandError::Said("the owner of this key lacks this command"))?;
        let call = Call { store, name, words: &self.words };
        match name.row().group {
            CommandGroup::List => call.on_list(),
            CommandGroup::Hash => call.on_hash(),
            CommandGroup::Set => call.on_set(),
            CommandGroup::SortedSet => call.on_sorted_set(),
            CommandGroup::Stream => call.on_stream(),
            _ => Err(CommandError::Syntax),
        }
    }
}

impl<'s> Call<'s> {
    fn count(self) -> usize {
        self.words.len()
    }

    /// Whether there is a word at `at`, and it is this option.
    fn is(self, at: usize, option: &str) -> bool {
        at < self.count() && self.words.is(at, option)
    }

    fn integer(self, at: usize) -> Result<i64> {
        integer(&self.words[at])
    }

    /// An integer of at least `min`; `problem` is the error for anything else.
    fn at_least(self, min: i64, at: usize, problem: &'static str) -> Result<u64> {
        let number = self.integer(at).ok().filter(|number| *number >= min);
        number.map(i64::cast_unsigned).ok_or(CommandError::Said(problem))
    }

    /// The optional count of a pop.
    fn pop_count(self, if_too_many: CommandError) -> Result<Option<u64>> {
        match self.count() {
            2 => Ok(None),
            3 => self.at_least(0, 2, "value is out of range, must be positive").map(Some),
            _ => Err(if_too_many),
        }
    }

    /// Parses `numkeys key ... END [COUNT count]`, where `END` is one of `ends`. Returns the indices of the keys,
    /// whether it is the second end, and the count.
    fn many_pops(self, ends: [&str; 2]) -> Result<(Range<usize>, bool, u64)> {
        let at = if blocking::may_block(self.name) { 2 } else { 1 };
        let keys = self.at_least(1, at, "numkeys should be greater than 0")?;
        let end_at = usize::try_from(keys).unwrap_or(usize::MAX).saturating_add(at + 1);
        let is_second = self.either(end_at, ends)?;
        let count = match self.count() - end_at {
            1 => 1,
            3.. if self.is(end_at + 1, "COUNT") => {
                self.at_least(1, end_at + 2, "count should be greater than 0")?
            }
            _ => return Err(CommandError::Syntax),
        };
        if self.count() - end_at > 3 {
            return Err(CommandError::Syntax);
        }
        blocking::timeout(self.name, self.words).map(|_| (at + 1..end_at, is_second, count))
    }

    /// Whether the word at `at` is the second of two options.
    fn either(self, at: usize, options: [&str; 2]) -> Result<bool> {
        options
            .iter()
            .position(|option| self.is(at, option))
            .map(|it| it == 1)
            .ok_or(CommandError::Syntax)
    }

    /// The collection under the key at `at`, which is of the kind that the command is for.
    fn open(self, at: usize) -> Result<Collection<'s>> {
        Ok(self.store.open(&self.words[at], self.kind())?)
    }

    fn kind(self) -> Kind {
        match self.name.row().group {
            CommandGroup::List => Kind::List,
            CommandGroup::Hash => Kind::Hash,
            CommandGroup::Set => Kind::Set,
            CommandGroup::SortedSet => Kind::SortedSet,
            _ => Kind::Stream,
        }
    }

    /// Writes the collection, and replies.
    fn finish(self, collection: Collection<'_>, reply: impl Into<Value>) -> Result {
        self.store.commit(collection)?;
        Ok(reply.into())
    }

    fn wrong_arity(self) -> CommandError {
        CommandError::WrongArity(self.name.row().name)
    }
}

/// The ranks from `from` to `to`, both included, among `length`. Negative ones count from the end.
fn ranks(from: i64, to: i64, length: u64) -> Range<u64> {
    let from_end = |at: i64| length.checked_add_signed(at);
    let start = u64::try_from(from).unwrap_or_else(|_| from_end(from).unwrap_or(0));
    let end =
        u64::try_from(to).ok().or_else(|| from_end(to)).map_or(0, |last| last + 1).min(length);
    start.min(end)..end
}

/// A number as Redis reads scores.
fn float(word: &[u8]) -> Option<f64> {
    let text = str::from_utf8(word).ok()?;
    let has_overflowed = |number: &f64| number.is_infinite() && !text.contains(['i', 'I']);
    text.parse().ok().filter(|number: &f64| !number.is_nan() && !has_overflowed(number))
}
