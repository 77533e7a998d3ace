//! `COMMAND`: command metadata for clients and proxies.

use super::help::{Usage, write_help};
use crate::class::Class;
use crate::glob;
use crate::resp::arguments::{Arguments, quoted};
use crate::resp::flags::Flags;
use crate::resp::refusal::Refusal;
use crate::resp::reply::Writer;
use crate::resp::request::Request;
use crate::resp::spec::{CommandGroup, CommandSpec, KeyPositions};

/// The Redis categories that have commands here.
pub const CATEGORIES: [&str; 17] = [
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

/// Redis's flags, in its order.
const FLAGS: [(Flags, &str); 12] = [
    (Flags::DENYOOM, "denyoom"),
    (Flags::NOSCRIPT, "noscript"),
    (Flags::BLOCKING, "blocking"),
    (Flags::LOADING, "loading"),
    (Flags::STALE, "stale"),
    (Flags::SKIP_MONITOR, "skip_monitor"),
    (Flags::SKIP_SLOWLOG, "skip_slowlog"),
    (Flags::FAST, "fast"),
    (Flags::NO_AUTH, "no_auth"),
    (Flags::NO_MANDATORY_KEYS, "no_mandatory_keys"),
    (Flags::ALLOW_BUSY, "allow_busy"),
    (Flags::MOVABLEKEYS, "movablekeys"),
];

/// How to split a request of several keys, and whether the reply is nondeterministic.
const TIPS: [(Flags, &str); 4] = [
    (Flags::MULTI_SHARD, "request_policy:multi_shard"),
    (Flags::AGG_SUM, "response_policy:agg_sum"),
    (Flags::ALL_SUCCEEDED, "response_policy:all_succeeded"),
    (Flags::NONDETERMINISTIC, "nondeterministic_output"),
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

/// Answers `COMMAND` at a port that has the commands `all`.
///
/// # Errors
/// [`Refusal`] if the request is rejected. No reply has been written.
pub fn write_command(
    request: &Request,
    all: &[CommandSpec],
    writer: &mut Writer<'_>,
) -> Result<(), Refusal> {
    let Some(given) = request.get(1) else {
        write_rows(&asked_for(request, all), writer);
        return Ok(());
    };
    let subcommand = String::from_utf8_lossy(given).to_ascii_uppercase();
    match &subcommand[..] {
        "COUNT" if request.count() > 2 => {
            return Err(Refusal::WrongArity { command: "command|count" });
        }
        "COUNT" => writer.integer(i64::try_from(all.len()).unwrap_or(i64::MAX)),
        "DOCS" => write_docs(asked_for(request, all).into_iter().flatten(), writer),
        "GETKEYS" => write_keys(request, all, "command|getkeys", false, writer)?,
        "GETKEYSANDFLAGS" => write_keys(request, all, "command|getkeysandflags", true, writer)?,
        "HELP" => write_help(request, "command|help", &HELP, writer)?,
        "INFO" => write_rows(&asked_for(request, all), writer),
        "LIST" => {
            let specs = listed(request, all)?;
            writer.array(specs.len());
            for spec in specs {
                writer.bulk(spec.name.as_bytes());
            }
        }
        _ => {
            let given = quoted(given);
            return Err(Refusal::UnknownSubcommand { command: "COMMAND", given });
        }
    }
    Ok(())
}

/// The commands whose names follow the subcommand; all of them when none do.
fn asked_for<'a>(request: &Request, all: &'a [CommandSpec]) -> Vec<Option<&'a CommandSpec>> {
    if request.count() <= 2 {
        return all.iter().map(Some).collect();
    }
    request.iter().skip(2).map(|name| find(name, all)).collect()
}

fn find<'a>(name: &[u8], all: &'a [CommandSpec]) -> Option<&'a CommandSpec> {
    all.iter().find(|spec| spec.is_named(name))
}

/// The commands that `LIST` asks for.
fn listed<'a>(request: &Request, all: &'a [CommandSpec]) -> Result<Vec<&'a CommandSpec>, Refusal> {
    if request.count() == 2 {
        return Ok(all.iter().collect());
    }
    let option = |at: usize| request.get(at).unwrap_or_default().to_ascii_uppercase();
    if request.count() != 5 || option(2) != b"FILTERBY" {
        return Err(Refusal::Syntax);
    }
    let wanted = request.get(4).unwrap_or_default().to_ascii_lowercase();
    match &option(3)[..] {
        b"PATTERN" => Ok(glob::matching(&wanted, all, |spec| spec.name.as_bytes(), &mut {
            glob::NAME_COMPARISONS_MAX
        })?),
        b"ACLCAT" => Ok(commands_in(&wanted, all)),
        // No library is loaded as a module of Redis.
        b"MODULE" => Ok(Vec::new()),
        _ => Err(Refusal::Syntax),
    }
}

fn write_keys(
    request: &Request,
    all: &[CommandSpec],
    command: &'static str,
    has_flags: bool,
    writer: &mut Writer<'_>,
) -> Result<(), Refusal> {
    let Some(given) = request.get(2).filter(|_| request.count() > 3) else {
        return Err(Refusal::WrongArity { command });
    };
    let spec = find(given, all).ok_or(Refusal::InvalidCommand)?;
    if spec.keys == KeyPositions::None {
        return Err(Refusal::NoKeys);
    }
    if !spec.takes(request.count() - 2) {
        return Err(Refusal::InvalidArity);
    }
    let words = request.all(2..request.count());
    let keys: Vec<_> = spec.keys.of(&words[..]).map(|at| &words[at]).collect();
    writer.array(keys.len());
    for key in keys {
        if has_flags {
            writer.array(2);
        }
        writer.bulk(key);
        if has_flags {
            write_set(access(spec), writer);
        }
    }
    Ok(())
}

fn write_rows(specs: &[Option<&CommandSpec>], writer: &mut Writer<'_>) {
    writer.array(specs.len());
    for spec in specs {
        match spec {
            Some(spec) => write_row(spec, writer),
            None => writer.null(),
        }
    }
}

fn write_row(spec: &CommandSpec, writer: &mut Writer<'_>) {
    writer.array(10);
    writer.bulk(spec.name.as_bytes());
    writer.integer(spec.arity.into());
    write_set(&flags(spec), writer);
    let [first, last, step] = match spec.keys {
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
    write_set(&categories(spec).collect::<Vec<_>>(), writer);
    let tips: Vec<_> = named(spec.flags, &TIPS).collect();
    writer.set(tips.len());
    for tip in tips {
        writer.bulk(tip.as_bytes());
    }
    if first == 0 {
        writer.set(0);
    } else {
        writer.set(1);
        // A key specification counts from the first key; the command's entry counts from the name.
        write_key_specification(
            access(spec),
            if last < 0 { last } else { last - first },
            step,
            writer,
        );
    }
    // HELP lists the subcommands.
    writer.set(0);
}

fn write_set(words: &[&str], writer: &mut Writer<'_>) {
    writer.set(words.len());
    for word in words {
        writer.simple(word);
    }
}

/// Writes the key positions as a Redis 7 key specification.
fn write_key_specification(access: &[&str], last: i64, step: i64, writer: &mut Writer<'_>) {
    writer.map(3);
    writer.bulk(b"flags");
    write_set(access, writer);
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
fn access(spec: &CommandSpec) -> &'static [&'static str] {
    match spec.flags {
        flags if flags.has(Flags::DELETES) => &["RM", "delete"],
        flags if flags.has(Flags::PROBES) => &["RO"],
        flags if flags.has(Flags::TAKES) => &["RW", "access", "delete"],
        flags if flags.has(Flags::OVERWRITES) => &["OW", "update"],
        _ if spec.class == Class::Write => &["RW", "update"],
        _ => &["RO", "access"],
    }
}

/// A command's Redis flags.
fn flags(spec: &CommandSpec) -> Vec<&'static str> {
    class_flag(spec).into_iter().chain(named(spec.flags, &FLAGS)).collect()
}

fn class_flag(spec: &CommandSpec) -> Option<&'static str> {
    match spec.class {
        _ if spec.flags.has(Flags::NO_CLASS) => None,
        Class::Read | Class::Sweep => Some("readonly"),
        Class::Write => Some("write"),
        Class::Local => None,
    }
}

fn named(flags: Flags, names: &[(Flags, &'static str)]) -> impl Iterator<Item = &'static str> {
    names.iter().filter(move |(flag, _)| flags.has(*flag)).map(|(_, name)| *name)
}

/// A command's Redis categories.
fn categories(spec: &CommandSpec) -> impl Iterator<Item = &'static str> {
    let CommandSpec { group, flags, .. } = *spec;
    let of_group = match group {
        CommandGroup::Bitmap => Some("@bitmap"),
        CommandGroup::Scripting => Some("@scripting"),
        CommandGroup::Connection => Some("@connection"),
        CommandGroup::Generic => Some("@keyspace"),
        CommandGroup::String => Some("@string"),
        CommandGroup::Transactions => Some("@transaction"),
        CommandGroup::List => Some("@list"),
        CommandGroup::Hash => Some("@hash"),
        CommandGroup::Set => Some("@set"),
        CommandGroup::SortedSet => Some("@sortedset"),
        CommandGroup::Stream => Some("@stream"),
        CommandGroup::Server | CommandGroup::Module => None,
    };
    let reads = class_flag(spec) == Some("readonly") && group != CommandGroup::Scripting;
    let own = [
        of_group.filter(|_| !flags.has(Flags::NO_CATEGORY)),
        reads.then_some("@read"),
        (class_flag(spec) == Some("write")).then_some("@write"),
        Some(if flags.has(Flags::FAST) { "@fast" } else { "@slow" }),
        flags.has(Flags::KEYSPACE).then_some("@keyspace"),
        flags.has(Flags::BLOCKING).then_some("@blocking"),
        flags.has(Flags::DANGEROUS).then_some("@dangerous"),
    ];
    CATEGORIES.into_iter().filter(move |category| own.contains(&Some(*category)))
}

/// The commands in a category, which is named without its `@`.
pub fn commands_in<'a>(category: &[u8], all: &'a [CommandSpec]) -> Vec<&'a CommandSpec> {
    let is_named = |it: &str| it.as_bytes()[1..].eq_ignore_ascii_case(category);
    all.iter().filter(|spec| categories(spec).any(is_named)).collect()
}

fn write_docs<'a>(specs: impl Iterator<Item = &'a CommandSpec>, writer: &mut Writer<'_>) {
    let specs: Vec<_> = specs.collect();
    writer.map(specs.len());
    for spec in specs {
        writer.bulk(spec.name.as_bytes());
        let fields =
            [("summary", spec.summary), ("since", spec.since), ("group", spec.group.as_str())];
        let fields: Vec<_> = fields.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        writer.map(fields.len());
        for (name, value) in fields {
            writer.bulk(name.as_bytes());
            writer.bulk(value.as_bytes());
        }
    }
}
