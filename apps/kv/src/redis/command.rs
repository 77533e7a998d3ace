//! The supported Redis commands: their names, arities and metadata.
//!
//! The enum, the look-up by name and the replies to `COMMAND` are all generated from one list.

use crate::fronts::metrics::{Class, Named};

/// The metadata that `COMMAND` reports for a command.
#[derive(Clone, Copy, Debug)]
pub(super) struct CommandSpec {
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
pub(super) enum KeyPositions {
    /// None.
    None,
    /// The first one.
    First,
    /// All of them.
    All,
    /// Every second argument, starting with the first.
    Pairs,
}

/// Redis's command groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CommandGroup {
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
    pub(super) fn as_str(self) -> &'static str {
        match self {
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
        pub(super) enum Name {
            $(#[doc = $summary] $variant,)*
        }

        /// All commands, in the order of their names.
        pub(super) const ALL: &[Name] = &[$(Name::$variant,)*];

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
    Auth b"AUTH" "auth" -2 Local None "1.0.0" Connection "Logs in as a user.";
    Client b"CLIENT" "client" -2 Local None "2.4.0" Connection "Inspects and manages connections.";
    Command b"COMMAND" "command" -1 Local None "2.8.13" Server "Returns information about commands.";
    Config b"CONFIG" "config" -2 Local None "2.0.0" Server "Returns the configuration parameters that tools ask for.";
    Dbsize b"DBSIZE" "dbsize" 1 Sweep None "1.0.0" Server "Counts the keys in the whole cluster.";
    Del b"DEL" "del" -2 Write All "1.0.0" Generic "Deletes keys.";
    Discard b"DISCARD" "discard" 1 Local None "2.0.0" Transactions "Ends a transaction.";
    Echo b"ECHO" "echo" 2 Local None "1.0.0" Connection "Returns its argument.";
    Exec b"EXEC" "exec" 1 Local None "1.2.0" Transactions "Ends a transaction without running its commands.";
    Exists b"EXISTS" "exists" -2 Read All "1.0.0" Generic "Counts those of the keys that exist.";
    Expire b"EXPIRE" "expire" -3 Write First "1.0.0" Generic "Sets a key's time to live in seconds.";
    Expireat b"EXPIREAT" "expireat" -3 Write First "1.2.0" Generic "Sets a key's expiry as a Unix time in seconds.";
    Expiretime b"EXPIRETIME" "expiretime" 2 Read First "7.0.0" Generic "Returns a key's expiry as a Unix time in seconds.";
    Flushall b"FLUSHALL" "flushall" -1 Write None "1.0.0" Server "Deletes every key of the namespace.";
    Flushdb b"FLUSHDB" "flushdb" -1 Write None "1.0.0" Server "Deletes every key of the namespace.";
    Get b"GET" "get" 2 Read First "1.0.0" String "Reads a value.";
    Getdel b"GETDEL" "getdel" 2 Write First "6.2.0" String "Reads a value, and deletes what was read.";
    Hello b"HELLO" "hello" -1 Local None "6.0.0" Connection "Chooses the protocol.";
    Info b"INFO" "info" -1 Local None "1.0.0" Server "Returns information about this node.";
    Mget b"MGET" "mget" -2 Read All "1.0.0" String "Reads values.";
    Mset b"MSET" "mset" -3 Write Pairs "1.0.1" String "Writes several values, not atomically.";
    Multi b"MULTI" "multi" 1 Local None "1.2.0" Transactions "Begins a transaction, in which every command is refused.";
    Persist b"PERSIST" "persist" 2 Write First "2.2.0" Generic "Removes a key's expiry.";
    Pexpire b"PEXPIRE" "pexpire" -3 Write First "2.6.0" Generic "Sets a key's time to live in milliseconds.";
    Pexpireat b"PEXPIREAT" "pexpireat" -3 Write First "2.6.0" Generic "Sets a key's expiry as a Unix time in milliseconds.";
    Pexpiretime b"PEXPIRETIME" "pexpiretime" 2 Read First "7.0.0" Generic "Returns a key's expiry as a Unix time in milliseconds.";
    Ping b"PING" "ping" -1 Local None "1.0.0" Connection "Answers.";
    Psetex b"PSETEX" "psetex" 4 Write First "2.6.0" String "Writes a value with a time to live in milliseconds.";
    Pttl b"PTTL" "pttl" 2 Read First "2.6.0" Generic "Returns a key's time to live in milliseconds.";
    Quit b"QUIT" "quit" -1 Local None "1.0.0" Connection "Closes the connection.";
    Reset b"RESET" "reset" 1 Local None "6.2.0" Connection "Resets the connection.";
    Scan b"SCAN" "scan" -2 Sweep None "2.8.0" Generic "Lists keys of the whole cluster, page by page.";
    Select b"SELECT" "select" 2 Local None "1.0.0" Connection "Chooses database 0, the only one.";
    Set b"SET" "set" -3 Write First "1.0.0" String "Writes a value.";
    Setex b"SETEX" "setex" 4 Write First "2.0.0" String "Writes a value with a time to live in seconds.";
    Strlen b"STRLEN" "strlen" 2 Read First "2.2.0" String "Returns the length of a value.";
    Time b"TIME" "time" 1 Local None "2.6.0" Server "Returns this node's time.";
    Ttl b"TTL" "ttl" 2 Read First "1.0.0" Generic "Returns a key's time to live in seconds.";
    Type b"TYPE" "type" 2 Read First "1.0.0" Generic "Tells whether a key exists: all values are strings.";
    Unlink b"UNLINK" "unlink" -2 Write All "4.0.0" Generic "Deletes keys.";
    Unwatch b"UNWATCH" "unwatch" 1 Local None "2.2.0" Transactions "Cancels WATCH.";
    Watch b"WATCH" "watch" -2 Local All "2.2.0" Transactions "Makes the next transaction abort.";
}

/// The longest name, in bytes.
const NAME_BYTES_MAX: usize = 11;

impl Name {
    /// Looks up a command by name, ignoring case.
    #[inline]
    pub(super) fn find(name: &[u8]) -> Option<Self> {
        let mut upper = [0; NAME_BYTES_MAX];
        let upper = upper.get_mut(..name.len())?;
        for (upper, byte) in upper.iter_mut().zip(name) {
            *upper = byte.to_ascii_uppercase();
        }
        find_upper(upper)
    }

    /// The command's metadata.
    pub(super) fn row(self) -> &'static CommandSpec {
        &ROWS[self as usize]
    }

    /// Whether the command accepts `count` arguments, including its name.
    #[inline]
    pub(super) fn takes(self, count: usize) -> bool {
        let arity = self.row().arity;
        let wanted = usize::from(arity.unsigned_abs());
        if arity < 0 { count >= wanted } else { count == wanted }
    }
}

/// The names and classes for the metrics: all commands, plus an entry for unknown commands.
pub(super) fn counted() -> Vec<Named> {
    let known = ROWS.iter().map(|row| (row.name, row.class));
    known.chain([UNKNOWN]).collect()
}

/// The metrics entry for unknown commands.
const UNKNOWN: Named = ("unknown", Class::Local);

/// The index of [`UNKNOWN`] in [`counted`].
pub(super) const UNKNOWN_AT: usize = ROWS.len();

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
