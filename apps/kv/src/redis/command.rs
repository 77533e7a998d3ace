//! The supported Redis commands: their names, arities and metadata.
//!
//! The enum, the look-up by name and the replies to `COMMAND` are all generated from one list.

use std::iter::StepBy;
use std::ops::Range;

use crate::class::Class;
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
    /// All of them.
    All,
    /// Every second argument, starting with the first.
    Pairs,
}

impl KeyPositions {
    /// The indices of the keys among `words`, whose number their command takes.
    #[inline]
    pub(crate) fn of<A: Arguments + ?Sized>(self, words: &A) -> StepBy<Range<usize>> {
        let count = words.count();
        let (range, step) = match self {
            Self::None => (0..0, 1),
            Self::First => (1..2, 1),
            Self::Second => (2..count.min(3), 1),
            Self::Two => (1..3, 1),
            Self::Counted => {
                let keys = integer(words.word(2)).ok().and_then(|it| usize::try_from(it).ok());
                (3..3 + keys.filter(|keys| *keys <= count - 3).unwrap_or(0), 1)
            }
            Self::All => (1..count, 1),
            Self::Pairs => (1..count, 2),
        };
        range.step_by(step)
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
        }
    }
}

macro_rules! commands {
    ($($variant:ident $upper:literal $name:literal $arity:literal $class:ident $keys:ident
        $since:literal $group:ident $summary:literal;)*) => {
        /// A command.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Name {
            $(#[doc = $summary] $variant,)*
        }

        /// All commands, in the order of their names.
        pub(crate) const ALL: &[Name] = &[$(Name::$variant,)*];

        const ROWS: &[CommandSpec] = &[$(CommandSpec {
            name: $name,
            arity: $arity,
            class: Class::$class,
            keys: KeyPositions::$keys,
            since: $since,
            group: CommandGroup::$group,
            summary: $summary,
        },)*];

        fn find_upper(upper: &[u8]) -> Option<Name> {
            match upper {
                $($upper => Some(Name::$variant),)*
                _ => None,
            }
        }
    };
}

commands! {
    Acl b"ACL" "acl" -2 Local None "6.0.0" Server "Shows the users and their rights.";
    Append b"APPEND" "append" 3 Write First "2.0.0" String "Appends to a value.";
    Auth b"AUTH" "auth" -2 Local None "1.0.0" Connection "Logs in as a user.";
    Bitcount b"BITCOUNT" "bitcount" -2 Read First "2.6.0" Bitmap "Counts the bits that are set in a value.";
    Client b"CLIENT" "client" -2 Local None "2.4.0" Connection "Inspects and manages connections.";
    Command b"COMMAND" "command" -1 Local None "2.8.13" Server "Returns information about commands.";
    Config b"CONFIG" "config" -2 Local None "2.0.0" Server "Returns the configuration parameters that tools ask for.";
    Copy b"COPY" "copy" -3 Write Two "6.2.0" Generic "Copies a value to a key with the same hash tag.";
    Dbsize b"DBSIZE" "dbsize" 1 Sweep None "1.0.0" Server "Counts the keys in the whole cluster.";
    Decr b"DECR" "decr" 2 Write First "1.0.0" String "Subtracts one from an integer.";
    Decrby b"DECRBY" "decrby" 3 Write First "1.0.0" String "Subtracts from an integer.";
    Del b"DEL" "del" -2 Write All "1.0.0" Generic "Deletes keys.";
    Discard b"DISCARD" "discard" 1 Local None "2.0.0" Transactions "Ends a transaction.";
    Echo b"ECHO" "echo" 2 Local None "1.0.0" Connection "Returns its argument.";
    Eval b"EVAL" "eval" -3 Write Counted "2.6.0" Scripting "Runs a Lua script on keys with one hash tag.";
    EvalRo b"EVAL_RO" "eval_ro" -3 Read Counted "7.0.0" Scripting "Runs a Lua script that only reads.";
    Evalsha b"EVALSHA" "evalsha" -3 Write Counted "2.6.0" Scripting "Runs a Lua script that this node has seen.";
    EvalshaRo b"EVALSHA_RO" "evalsha_ro" -3 Read Counted "7.0.0" Scripting "Runs a Lua script that this node has seen, and that only reads.";
    Exec b"EXEC" "exec" 1 Local None "1.2.0" Transactions "Runs the commands of a transaction.";
    Exists b"EXISTS" "exists" -2 Read All "1.0.0" Generic "Counts those of the keys that exist.";
    Expire b"EXPIRE" "expire" -3 Write First "1.0.0" Generic "Sets a key's time to live in seconds.";
    Expireat b"EXPIREAT" "expireat" -3 Write First "1.2.0" Generic "Sets a key's expiry as a Unix time in seconds.";
    Expiretime b"EXPIRETIME" "expiretime" 2 Read First "7.0.0" Generic "Returns a key's expiry as a Unix time in seconds.";
    Flushall b"FLUSHALL" "flushall" -1 Write None "1.0.0" Server "Deletes every key of all databases.";
    Flushdb b"FLUSHDB" "flushdb" -1 Write None "1.0.0" Server "Deletes every key of the database.";
    Get b"GET" "get" 2 Read First "1.0.0" String "Reads a value.";
    Getbit b"GETBIT" "getbit" 3 Read First "2.2.0" Bitmap "Reads a bit of a value.";
    Getdel b"GETDEL" "getdel" 2 Write First "6.2.0" String "Reads a value, and deletes it.";
    Getex b"GETEX" "getex" -2 Write First "6.2.0" String "Reads a value, and changes its expiry.";
    Getrange b"GETRANGE" "getrange" 4 Read First "2.4.0" String "Reads a part of a value.";
    Getset b"GETSET" "getset" 3 Write First "1.0.0" String "Writes a value, and returns the old one.";
    Hello b"HELLO" "hello" -1 Local None "6.0.0" Connection "Chooses the protocol.";
    Incr b"INCR" "incr" 2 Write First "1.0.0" String "Adds one to an integer.";
    Incrby b"INCRBY" "incrby" 3 Write First "1.0.0" String "Adds to an integer.";
    Incrbyfloat b"INCRBYFLOAT" "incrbyfloat" 3 Write First "2.6.0" String "Adds to a decimal number.";
    Info b"INFO" "info" -1 Local None "1.0.0" Server "Returns information about this node.";
    Keys b"KEYS" "keys" 2 Sweep None "1.0.0" Generic "Lists the keys of the whole cluster that match a pattern.";
    Memory b"MEMORY" "memory" -2 Read Second "4.0.0" Server "Estimates the memory that a key takes.";
    Mget b"MGET" "mget" -2 Read All "1.0.0" String "Reads values.";
    Mset b"MSET" "mset" -3 Write Pairs "1.0.1" String "Writes several values, not atomically.";
    Msetnx b"MSETNX" "msetnx" -3 Write Pairs "1.0.1" String "Writes values under one hash tag, if none of the keys exists.";
    Multi b"MULTI" "multi" 1 Local None "1.2.0" Transactions "Begins a transaction.";
    Object b"OBJECT" "object" -2 Read Second "2.2.3" Generic "Tells how Redis would keep a value.";
    Persist b"PERSIST" "persist" 2 Write First "2.2.0" Generic "Removes a key's expiry.";
    Pexpire b"PEXPIRE" "pexpire" -3 Write First "2.6.0" Generic "Sets a key's time to live in milliseconds.";
    Pexpireat b"PEXPIREAT" "pexpireat" -3 Write First "2.6.0" Generic "Sets a key's expiry as a Unix time in milliseconds.";
    Pexpiretime b"PEXPIRETIME" "pexpiretime" 2 Read First "7.0.0" Generic "Returns a key's expiry as a Unix time in milliseconds.";
    Ping b"PING" "ping" -1 Local None "1.0.0" Connection "Answers.";
    Psetex b"PSETEX" "psetex" 4 Write First "2.6.0" String "Writes a value with a time to live in milliseconds.";
    Pttl b"PTTL" "pttl" 2 Read First "2.6.0" Generic "Returns a key's time to live in milliseconds.";
    Quit b"QUIT" "quit" -1 Local None "1.0.0" Connection "Closes the connection.";
    Randomkey b"RANDOMKEY" "randomkey" 1 Sweep None "1.0.0" Generic "Returns some key.";
    Rename b"RENAME" "rename" 3 Write Two "1.0.0" Generic "Moves a value to a key with the same hash tag.";
    Renamenx b"RENAMENX" "renamenx" 3 Write Two "1.0.0" Generic "Moves a value to a new key with the same hash tag.";
    Reset b"RESET" "reset" 1 Local None "6.2.0" Connection "Resets the connection.";
    Resolve b"RESOLVE" "resolve" -3 Write First "7.0.0" String "Replaces the siblings in a context by a value, or deletes them.";
    Scan b"SCAN" "scan" -2 Sweep None "2.8.0" Generic "Lists keys of the whole cluster, page by page.";
    Script b"SCRIPT" "script" -2 Local None "2.6.0" Scripting "Manages the scripts that this node has seen.";
    Select b"SELECT" "select" 2 Local None "1.0.0" Connection "Chooses a database, from 0 to 15.";
    Session b"SESSION" "session" -2 Local None "7.0.0" Connection "Shows or joins the token of a causal session.";
    Set b"SET" "set" -3 Write First "1.0.0" String "Writes a value.";
    Setbit b"SETBIT" "setbit" 4 Write First "2.2.0" Bitmap "Sets or clears a bit of a value.";
    Setex b"SETEX" "setex" 4 Write First "2.0.0" String "Writes a value with a time to live in seconds.";
    Setnx b"SETNX" "setnx" 3 Write First "1.0.0" String "Writes a value if the key has none.";
    Setrange b"SETRANGE" "setrange" 4 Write First "2.2.0" String "Overwrites a part of a value.";
    Siblings b"SIBLINGS" "siblings" 2 Read First "7.0.0" String "Reads the concurrent values of a key, with their context.";
    Strlen b"STRLEN" "strlen" 2 Read First "2.2.0" String "Returns the length of a value.";
    Time b"TIME" "time" 1 Local None "2.6.0" Server "Returns this node's time.";
    Touch b"TOUCH" "touch" -2 Read All "3.2.1" Generic "Counts those of the keys that exist, as a use of them.";
    Ttl b"TTL" "ttl" 2 Read First "1.0.0" Generic "Returns a key's time to live in seconds.";
    Type b"TYPE" "type" 2 Read First "1.0.0" Generic "Tells whether a key exists: all values are strings.";
    Unlink b"UNLINK" "unlink" -2 Write All "4.0.0" Generic "Deletes keys.";
    Unwatch b"UNWATCH" "unwatch" 1 Local None "2.2.0" Transactions "Cancels WATCH.";
    Watch b"WATCH" "watch" -2 Read All "2.2.0" Transactions "Makes the next transaction abort if a key changes.";
}

/// The longest name, in bytes.
const NAME_BYTES_MAX: usize = 11;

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
        let readme = include_str!("../../README.md");
        let (_, section) = readme.split_once("\n## Redis commands\n").unwrap();
        let (table, _) = section.split_once("\n### ").unwrap();
        let listed = table.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
        let wanted = ROWS.iter().map(|row| row.name.to_uppercase());
        assert_eq!(listed.collect::<Vec<_>>(), wanted.collect::<Vec<_>>());
    }

    #[test]
    fn arity_counts_the_name() {
        assert!(Name::Get.takes(2) && !Name::Get.takes(3) && !Name::Get.takes(1));
        assert!(Name::Del.takes(2) && Name::Del.takes(9) && !Name::Del.takes(1));
    }
}
