//! What a Redis port knows of a command before it runs it, and reports in `COMMAND`.

use std::ops::Range;

use super::arguments::{Arguments, integer};
use super::flags::Flags;
use crate::class::Class;

/// A command's row in the table of a Redis port.
///
/// ```
/// use peer_ring_fronts::{CommandSpec, KeyPositions};
///
/// let total = CommandSpec::new("counter.get", 2).read_only().with_keys(KeyPositions::First);
/// assert!(total.takes(2) && !total.takes(3));
/// ```
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct CommandSpec {
    /// Its name in lower case, as Redis writes it in errors.
    pub name: &'static str,
    /// The number of arguments, including the name. A negative arity is a minimum.
    pub arity: i8,
    /// Which of its arguments are keys.
    pub keys: KeyPositions,
    /// What it does, in a sentence.
    pub summary: &'static str,
    /// The kind of work that the command causes in the cluster.
    #[doc(hidden)]
    pub class: Class,
    /// The Redis version that introduced the command; empty for that of a module.
    #[doc(hidden)]
    pub since: &'static str,
    #[doc(hidden)]
    pub group: CommandGroup,
    #[doc(hidden)]
    pub flags: Flags,
}

/// The rights that a request needs. They stand for those of the runtime, which a pure crate cannot name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// Every user may run it.
    Nothing,
    Read,
    Write,
    /// It shows the value that it changes, or copies it.
    ReadWrite,
    Operate,
}

impl CommandSpec {
    /// A command that may write, and names no keys. `arity` counts the name, and a negative one is a minimum.
    #[must_use]
    pub const fn new(name: &'static str, arity: i8) -> Self {
        Self {
            name,
            arity,
            keys: KeyPositions::None,
            summary: "",
            class: Class::Write,
            since: "",
            group: CommandGroup::Module,
            flags: Flags::NONE,
        }
    }

    /// The same command, which `COMMAND` and the metrics count as a read.
    #[must_use]
    pub const fn read_only(self) -> Self {
        Self { class: Class::Read, ..self }
    }

    /// The same command with keys.
    ///
    /// # Panics
    /// If its arity allows a request that is too short for them.
    #[must_use]
    pub const fn with_keys(self, keys: KeyPositions) -> Self {
        assert!(self.arity.unsigned_abs() >= keys.words_min(), "the arity has no room for keys");
        Self { keys, ..self }
    }

    /// The same command with a sentence for `COMMAND DOCS`.
    #[must_use]
    pub const fn with_summary(self, summary: &'static str) -> Self {
        Self { summary, ..self }
    }

    /// The same as one of Redis's own commands.
    #[doc(hidden)]
    #[must_use]
    pub const fn built_in(
        self,
        class: Class,
        group: CommandGroup,
        since: &'static str,
        flags: &[Flags],
    ) -> Self {
        Self { class, group, since, flags: Flags::of(flags), ..self }
    }

    /// Whether the command accepts `count` arguments, including its name.
    #[inline]
    #[must_use]
    pub fn takes(&self, count: usize) -> bool {
        let wanted = usize::from(self.arity.unsigned_abs());
        if self.arity < 0 { count >= wanted } else { count == wanted }
    }

    /// Whether `name` is its name, in any case.
    #[inline]
    #[must_use]
    pub fn is_named(&self, name: &[u8]) -> bool {
        self.name.as_bytes().eq_ignore_ascii_case(name)
    }
}

/// Which arguments of a command are keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyPositions {
    /// None.
    None,
    /// The first one.
    First,
    /// The second one, after a subcommand.
    Second,
    /// The first two.
    Two,
    /// As many after the second one as that says.
    Counted,
    /// As many after the first one as that says.
    CountedFirst,
    /// The first one, and as many after the second one as that says.
    FirstAndCounted,
    /// The first half of those after `STREAMS`.
    Streams,
    /// All but the last.
    AllButLast,
    /// All of them.
    All,
    /// Every second argument, starting with the first.
    Pairs,
}

impl KeyPositions {
    /// The indices of the keys among `words`, whose number their command takes.
    #[doc(hidden)]
    #[inline]
    pub fn of<A: Arguments + ?Sized>(self, words: &A) -> impl Iterator<Item = usize> + use<A> {
        let count = words.count();
        let counted = |at: usize| {
            let keys = integer(words.word(at)).ok().and_then(|it| usize::try_from(it).ok());
            at + 1..at + 1 + keys.filter(|keys| *keys < count - at).unwrap_or(0)
        };
        let (range, step) = match self {
            Self::None => (0..0, 1),
            Self::First => (1..2, 1),
            Self::Second => (2..count.min(3), 1),
            Self::Two => (1..3, 1),
            Self::Counted | Self::FirstAndCounted => (counted(2), 1),
            Self::CountedFirst => (counted(1), 1),
            Self::Streams => (stream_keys(words), 1),
            Self::AllButLast => (1..count - 1, 1),
            Self::All => (1..count, 1),
            Self::Pairs => (1..count, 2),
        };
        (self == Self::FirstAndCounted).then_some(1).into_iter().chain(range.step_by(step))
    }

    /// The fewest words in which these keys can be looked for.
    const fn words_min(self) -> u8 {
        match self {
            Self::None | Self::Second | Self::Streams | Self::AllButLast => 1,
            Self::All | Self::Pairs => 1,
            Self::First | Self::CountedFirst => 2,
            Self::Two | Self::Counted | Self::FirstAndCounted => 3,
        }
    }
}

/// Redis's command groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandGroup {
    /// Bits of values.
    Bitmap,
    /// Scripts.
    Scripting,
    /// The connection.
    Connection,
    /// Keys, whatever their values are.
    Generic,
    /// The server.
    Server,
    /// Values.
    String,
    /// Transactions.
    Transactions,
    /// Lists.
    List,
    /// Hashes.
    Hash,
    /// Sets.
    Set,
    /// Sorted sets.
    SortedSet,
    /// Streams.
    Stream,
    /// The commands of modules.
    Module,
}

impl CommandGroup {
    /// Its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Bitmap => "bitmap",
            Self::Scripting => "scripting",
            Self::Connection => "connection",
            Self::Generic => "generic",
            Self::Server => "server",
            Self::String => "string",
            Self::Transactions => "transactions",
            Self::List => "list",
            Self::Hash => "hash",
            Self::Set => "set",
            Self::SortedSet => "sorted-set",
            Self::Stream => "stream",
            Self::Module => "module",
        }
    }
}

/// The indices of the keys of `XREAD` or `XREADGROUP`, if the request is valid.
fn stream_keys<A: Arguments + ?Sized>(words: &A) -> Range<usize> {
    let mut at = 1;
    while at < words.count() && !words.is(at, "STREAMS") {
        at += if words.is(at, "NOACK") { 1 } else { 2 + usize::from(words.is(at, "GROUP")) };
    }
    at + 1..at + 1 + words.count().saturating_sub(at + 1) / 2
}
