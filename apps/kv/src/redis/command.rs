//! The supported Redis commands: their names, arities and metadata.

mod list;

pub(crate) use list::{ALL, Name};
use list::{ROWS, find_upper};

use crate::class::Class;
use crate::redis::collections::blocking::stream_keys;
use crate::redis::parse::Arguments;
use crate::redis::times::integer;

/// The metadata that `COMMAND` reports for a command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CommandSpec {
    /// Its name in lower case, as Redis writes it in errors.
    pub name: &'static str,
    /// The number of arguments, including the name. A negative arity is a minimum.
    pub arity: i8,
    /// The kind of work that the command causes in the cluster.
    pub class: Class,
    /// Which of its arguments are keys.
    pub keys: KeyPositions,
    /// The Redis version that introduced the command.
    pub since: &'static str,
    /// The command's group.
    pub group: CommandGroup,
    /// What it does, in a sentence.
    pub summary: &'static str,
    /// Redis's flags besides `write` and `readonly`, if it is a command on collections.
    pub flags: &'static [&'static str],
}

/// Which arguments of a command are keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyPositions {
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
    #[inline]
    pub(crate) fn of<A: Arguments + ?Sized>(
        self,
        words: &A,
    ) -> impl Iterator<Item = usize> + use<A> {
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
}

/// Redis's command groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommandGroup {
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
}

impl CommandGroup {
    /// Its name.
    pub(crate) fn as_str(self) -> &'static str {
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
        }
    }

    /// Whether its commands are about collections.
    #[inline]
    pub(crate) fn is_of_collections(self) -> bool {
        matches!(self, Self::List | Self::Hash | Self::Set | Self::SortedSet | Self::Stream)
    }
}

/// The longest name, in bytes.
const NAME_BYTES_MAX: usize = 16;

impl Name {
    /// Looks up a command by name, ignoring case.
    #[inline]
    pub(crate) fn find(name: &[u8]) -> Option<Self> {
        let mut upper = [0; NAME_BYTES_MAX];
        let upper = upper.get_mut(..name.len())?;
        for (upper, byte) in upper.iter_mut().zip(name) {
            *upper = byte.to_ascii_uppercase();
        }
        find_upper(upper)
    }

    /// The command's metadata.
    pub(crate) fn row(self) -> &'static CommandSpec {
        &ROWS[self as usize]
    }

    /// Whether it writes a collection, and shows nothing of what that holds.
    pub(crate) fn is_blind(self) -> bool {
        use Name::*;
        matches!(self, Lpush | Rpush | Lpushx | Rpushx | Lset | Linsert | Lrem | Ltrim)
            || matches!(self, Hset | Hmset | Hsetnx | Hdel | Sadd | Srem | Zadd | Zrem)
            || matches!(self, Zremrangebyrank | Zremrangebyscore | Zremrangebylex)
            || matches!(self, Xadd | Xack | Xdel | Xtrim | Xgroup | Xsetid)
    }

    /// Whether a consumer needs it to empty a collection, so that it must work when memory is short.
    pub(crate) fn drains(self) -> bool {
        matches!(self, Self::Lmove | Self::Blmove | Self::Rpoplpush | Self::Brpoplpush)
            || !self.row().flags.contains(&"denyoom") && self != Self::Xgroup
    }

    /// Whether the command accepts `count` arguments, including its name.
    #[inline]
    pub(crate) fn takes(self, count: usize) -> bool {
        let arity = self.row().arity;
        let wanted = usize::from(arity.unsigned_abs());
        if arity < 0 { count >= wanted } else { count == wanted }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_found_in_any_case() {
        for &name in ALL {
            let row = name.row();
            assert_eq!(Name::find(row.name.as_bytes()), Some(name));
            assert_eq!(Name::find(row.name.to_uppercase().as_bytes()), Some(name));
        }
        assert_eq!(Name::find(b"gEt"), Some(Name::Get));
        assert_eq!(Name::find(b""), None);
        assert_eq!(Name::find(b"GETX"), None);
        assert_eq!(Name::find(b"PEXPIRETIMES"), None);
    }

    #[test]
    fn the_list_is_in_the_order_of_names() {
        assert!(ROWS.windows(2).all(|pair| pair[0].name < pair[1].name));
    }

    #[test]
    fn the_readme_lists_every_command_and_no_other() {
        let readme = include_str!("../../../../docs/redis.md");
        let (_, section) = readme.split_once("\n## Redis commands\n").unwrap();
        let (table, _) = section.split_once("\n### ").unwrap();
        let listed = table.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
        let wanted = |of_collections| {
            let rows =
                ROWS.iter().filter(move |row| row.group.is_of_collections() == of_collections);
            rows.map(|row| row.name.to_uppercase()).collect::<Vec<_>>()
        };
        assert_eq!(listed.collect::<Vec<_>>(), wanted(false));
        let (_, section) =
            include_str!("../../../../docs/collections.md").split_once("\n## Commands\n").unwrap();
        let rows = section.lines().skip(1).take_while(|line| line.starts_with('|'));
        let mut listed: Vec<_> = rows.flat_map(|row| row.split('`').skip(1).step_by(2)).collect();
        listed.sort_unstable();
        assert_eq!(listed, wanted(true));
    }

    #[test]
    fn arity_counts_the_name() {
        assert!(Name::Get.takes(2) && !Name::Get.takes(3) && !Name::Get.takes(1));
        assert!(Name::Del.takes(2) && Name::Del.takes(9) && !Name::Del.takes(1));
    }
}
