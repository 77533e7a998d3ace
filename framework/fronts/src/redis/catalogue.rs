//! `COMMAND`: command metadata for clients and proxies.

use super::help::{Usage, say_help};
use super::refusal::{RequestRefusal, text};
use super::reply::Writer;
use super::request::Request;
use crate::fronts::metrics::Class;
use crate::glob;
use crate::redis::command::{ALL, CommandGroup, CommandSpec, KeyPositions, Name};
use crate::redis::parse::Arguments;

/// The maximum length of client input quoted in an error.
const REPEATED_BYTES_MAX: usize = 128;

/// The Redis categories that have commands here.
pub(super) const CATEGORIES: [&str; 17] = [
    "@keyspace",
    "@read",
    "@write",
    "@set",
    "@sortedset",
    "@list",
    "@hash",
    "@string",
    "@bitmap",
    "@stream",
    "@fast",
    "@slow",
    "@blocking",
    "@dangerous",
    "@connection",
    "@transaction",
    "@scripting",
];

const HELP: [Usage; 9] = [
    ("(nothing)", "Details of all commands, as INFO returns them."),
    ("COUNT", "How many commands there are."),
    ("DOCS [name ...]", "Descriptions of commands."),
    ("GETKEYS command [argument ...]", "The keys in a command."),
    ("GETKEYSANDFLAGS command [argument ...]", "The keys in a command, and what it does to them."),
    ("HELP", "This text."),
    ("INFO [name ...]", "Arity, flags and key positions."),
    ("LIST", "The names of all commands."),
    (
        "LIST FILTERBY ACLCAT category | MODULE name | PATTERN pattern",
        "The names that match the filter.",
    ),
];

/// Answers `COMMAND`.
///
/// # Errors
/// [`RequestRefusal`] if the request is rejected. No reply has been written.
pub(super) fn say_command(
    request: &Request,
    writer: &mut Writer<'_>,
) -> Result<(), RequestRefusal> {
    let Some(given) = request.get(1) else {
        say_rows(&asked_for(request), writer);
        return Ok(());
    };
    let subcommand = String::from_utf8_lossy(given).to_ascii_uppercase();
    match &subcommand[..] {
        "COUNT" if request.count() > 2 => {
            return Err(RequestRefusal::WrongArity { command: "command|count" });
        }
        "COUNT" => writer.integer(i64::try_from(ALL.len()).unwrap_or(i64::MAX)),
        "DOCS" => say_docs(asked_for(request).into_iter().flatten(), writer),
        "GETKEYS" => say_keys(request, "command|getkeys", false, writer)?,
        "GETKEYSANDFLAGS" => say_keys(request, "command|getkeysandflags", true, writer)?,
        "HELP" => say_help(request, "command|help", &HELP, writer)?,
        "INFO" => say_rows(&asked_for(request), writer),
        "LIST" => {
            let names = listed(request)?;
            writer.array(names.len());
            for name in names {
                writer.bulk(name.row().name.as_bytes());
            }
        }
        _ => {
            let given = text(given, REPEATED_BYTES_MAX);
            return Err(RequestRefusal::UnknownSubcommand { command: "COMMAND", given });
        }
    }
    Ok(())
}

/// The commands whose names follow the subcommand; all of them when none do.
fn asked_for(request: &Request) -> Vec<Option<Name>> {
    if request.count() <= 2 {
        return ALL.iter().copied().map(Some).collect();
    }
    request.iter().skip(2).map(Name::find).collect()
}

/// The commands that `LIST` asks for.
fn listed(request: &Request) -> Result<Vec<Name>, RequestRefusal> {
    let all = ALL.iter().copied();
    if request.count() == 2 {
        return Ok(all.collect());
    }
    let option = |at: usize| request.get(at).unwrap_or_default().to_ascii_uppercase();
    if request.count() != 5 || option(2) != b"FILTERBY" {
        return Err(RequestRefusal::Syntax);
    }
    let wanted = request.get(4).unwrap_or_default().to_ascii_lowercase();
    match &option(3)[..] {
        b"PATTERN" => {
            Ok(all.filter(|name| glob::matches(&wanted, name.row().name.as_bytes())).collect())
        }
        b"ACLCAT" => Ok(commands_in(&wanted)),
        // There are no modules.
        b"MODULE" => Ok(Vec::new()),
        _ => Err(RequestRefusal::Syntax),
    }
}

fn say_keys(
    request: &Request,
    command: &'static str,
    has_flags: bool,
    writer: &mut Writer<'_>,
) -> Result<(), RequestRefusal> {
    let Some(given) = request.get(2).filter(|_| request.count() > 3) else {
        return Err(RequestRefusal::WrongArity { command });
    };
    let name = Name::find(given).ok_or(RequestRefusal::InvalidCommand)?;
    if name.row().keys == KeyPositions::None {
        return Err(RequestRefusal::NoKeys);
    }
    if !name.takes(request.count() - 2) {
        return Err(RequestRefusal::InvalidArity);
    }
    let words = request.all(2..request.count());
    let keys: Vec<_> = name.row().keys.of(&words[..]).map(|at| &words[at]).collect();
    writer.array(keys.len());
    for key in keys {
        if has_flags {
            writer.array(2);
        }
        writer.bulk(key);
        if has_flags {
            say_set(access(name), writer);
        }
    }
    Ok(())
}

fn say_rows(names: &[Option<Name>], writer: &mut Writer<'_>) {
    writer.array(names.len());
    for name in names {
        match name {
            Some(name) => say_row(*name, writer),
            None => writer.null(),
        }
    }
}

fn say_row(name: Name, writer: &mut Writer<'_>) {
    let row = name.row();
    writer.array(10);
    writer.bulk(row.name.as_bytes());
    writer.integer(row.arity.into());
    say_set(&flags(name), writer);
    let [first, last, step] = match row.keys {
        KeyPositions::None
        | KeyPositions::Second
        | KeyPositions::Counted
        | KeyPositions::CountedFirst
        | KeyPositions::Streams => [0, 0, 0],
        KeyPositions::AllButLast => [1, -2, 1],
        KeyPositions::First | KeyPositions::FirstAndCounted => [1, 1, 1],
        KeyPositions::Two => [1, 2, 1],
        KeyPositions::All => [1, -1, 1],
        KeyPositions::Pairs => [1, -1, 2],
    };
    for number in [first, last, step] {
        writer.integer(number);
    }
    say_set(&categories(name).collect::<Vec<_>>(), writer);
    let tips = tips(name);
    writer.set(tips.len());
    for tip in tips {
        writer.bulk(tip.as_bytes());
    }
    if first == 0 {
        writer.set(0);
    } else {
        writer.set(1);
        // A key specification counts from the first key; the command's entry counts from the name.
        say_key_specification(
            access(name),
            if last < 0 { last } else { last - first },
            step,
            writer,
        );
    }
    // HELP lists the subcommands.
    writer.set(0);
}

fn say_set(words: &[&str], writer: &mut Writer<'_>) {
    writer.set(words.len());
    for word in words {
        writer.simple(word);
    }
}

/// Writes the key positions as a Redis 7 key specification.
fn say_key_specification(access: &[&str], last: i64, step: i64, writer: &mut Writer<'_>) {
    writer.map(3);
    writer.bulk(b"flags");
    say_set(access, writer);
    let find: [(&str, i64); 3] = [("lastkey", last), ("keystep", step), ("limit", 0)];
    for (part, kind, numbers) in
        [("begin_search", "index", &[("index", 1)][..]), ("find_keys", "range", &find)]
    {
        writer.bulk(part.as_bytes());
        writer.map(2);
        writer.bulk(b"type");
        writer.bulk(kind.as_bytes());
        writer.bulk(b"spec");
        writer.map(numbers.len());
        for (name, number) in numbers {
            writer.bulk(name.as_bytes());
            writer.integer(*number);
        }
    }
}

/// What a command does to its keys.
fn access(name: Name) -> &'static [&'static str] {
    match name {
        Name::Del | Name::Unlink => &["RM", "delete"],
        Name::Exists | Name::Strlen | Name::Type | Name::Watch => &["RO"],
        Name::Getdel => &["RW", "access", "delete"],
        Name::Set | Name::Setex | Name::Psetex | Name::Mset => &["OW", "update"],
        _ if name.row().class == Class::Write => &["RW", "update"],
        _ => &["RO", "access"],
    }
}

/// A command's Redis flags.
fn flags(name: Name) -> Vec<&'static str> {
    let mut flags = match name.row().class {
        _ if matches!(
            name,
            Name::Watch | Name::Eval | Name::Evalsha | Name::Memory | Name::Object
        ) =>
        {
            Vec::new()
        }
        Class::Read | Class::Sweep => vec!["readonly"],
        Class::Write => vec!["write"],
        Class::Local => Vec::new(),
    };
    flags.extend_from_slice(match name {
        Name::Set
        | Name::Setex
        | Name::Psetex
        | Name::Mset
        | Name::Msetnx
        | Name::Setbit
        | Name::Setrange
        | Name::Copy => &["denyoom"],
        Name::Append
        | Name::Decr
        | Name::Decrby
        | Name::Getset
        | Name::Incr
        | Name::Incrby
        | Name::Incrbyfloat
        | Name::Setnx => &["denyoom", "fast"],
        Name::Eval | Name::Evalsha | Name::EvalRo | Name::EvalshaRo => {
            &["noscript", "stale", "skip_monitor", "no_mandatory_keys", "movablekeys"]
        }
        Name::Auth | Name::Hello | Name::Quit | Name::Reset => {
            &["noscript", "loading", "stale", "fast", "no_auth", "allow_busy"]
        }
        Name::Multi | Name::Discard | Name::Watch | Name::Unwatch => {
            &["noscript", "loading", "stale", "fast", "allow_busy"]
        }
        Name::Exec => &["noscript", "loading", "stale", "skip_slowlog"],
        Name::Echo | Name::Select | Name::Time => &["loading", "stale", "fast"],
        Name::Command | Name::Info => &["loading", "stale"],
        Name::Acl
        | Name::Client
        | Name::Config
        | Name::Del
        | Name::Flushall
        | Name::Flushdb
        | Name::Scan
        | Name::Bitcount
        | Name::Getrange
        | Name::Keys
        | Name::Memory
        | Name::Object
        | Name::Randomkey
        | Name::Rename
        | Name::Script => &[],
        _ if name.row().group.is_of_collections() => name.row().flags,
        _ => &["fast"],
    });
    flags
}

/// A command's Redis categories.
fn categories(name: Name) -> impl Iterator<Item = &'static str> {
    let CommandSpec { group, .. } = *name.row();
    let is_flush = matches!(name, Name::Flushall | Name::Flushdb);
    let is_fast = flags(name).contains(&"fast");
    let is_in = move |category: &&str| match *category {
        "@keyspace" => group == CommandGroup::Generic || is_flush || name == Name::Dbsize,
        "@read" => flags(name).contains(&"readonly") && group != CommandGroup::Scripting,
        "@write" => flags(name).contains(&"write"),
        "@string" => group == CommandGroup::String,
        "@bitmap" => group == CommandGroup::Bitmap,
        "@scripting" => group == CommandGroup::Scripting,
        "@set" => group == CommandGroup::Set,
        "@sortedset" => group == CommandGroup::SortedSet,
        "@list" => group == CommandGroup::List,
        "@hash" => group == CommandGroup::Hash,
        "@stream" => group == CommandGroup::Stream,
        "@blocking" => flags(name).contains(&"blocking"),
        "@fast" => is_fast,
        "@slow" => !is_fast,
        "@dangerous" => is_flush || matches!(name, Name::Info | Name::Keys),
        "@connection" => group == CommandGroup::Connection && name != Name::Client,
        _ => group == CommandGroup::Transactions,
    };
    CATEGORIES.into_iter().filter(is_in)
}

/// The commands in a category, which is named without its `@`.
pub(super) fn commands_in(category: &[u8]) -> Vec<Name> {
    let is_named = |it: &str| it.as_bytes()[1..].eq_ignore_ascii_case(category);
    ALL.iter().copied().filter(|name| categories(*name).any(is_named)).collect()
}

/// A command's tips: how to split a multi-key request, and whether the reply is nondeterministic.
fn tips(name: Name) -> &'static [&'static str] {
    match name {
        Name::Del | Name::Unlink | Name::Exists | Name::Touch => {
            &["request_policy:multi_shard", "response_policy:agg_sum"]
        }
        Name::Mget => &["request_policy:multi_shard"],
        Name::Ttl | Name::Pttl | Name::Time => &["nondeterministic_output"],
        Name::Mset => &["request_policy:multi_shard", "response_policy:all_succeeded"],
        _ => &[],
    }
}

fn say_docs(names: impl Iterator<Item = Name>, writer: &mut Writer<'_>) {
    let rows: Vec<_> = names.map(Name::row).collect();
    writer.map(rows.len());
    for row in rows {
        writer.bulk(row.name.as_bytes());
        writer.map(3);
        let group = row.group.as_str();
        for (name, value) in [("summary", row.summary), ("since", row.since), ("group", group)] {
            writer.bulk(name.as_bytes());
            writer.bulk(value.as_bytes());
        }
    }
}
