//! The commands on the connection, the server, transactions and scripts.

use peer_ring_fronts::Request;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::connection_specs::{self as specs, client_needs, has_subcommand};
use peer_ring_fronts::resp::spec::Need::{self, Nothing};

use crate::redis::parse::Input;
use crate::redis::row::Handler::{Parse, Session};
use crate::redis::row::{LevelCommand, PlannedCommand, Row, ScriptCommand, SessionCommand, rows};
use crate::redis::times::integer;
use crate::redis::{CommandError, KeyOp, Op, Query, Value};

/// Those that every Redis port has.
pub(super) const CONNECTION: &[Row] = &[
    Row::new(specs::AUTH, Nothing, Session(SessionCommand::Auth)),
    Row::new(specs::CLIENT, Nothing, Session(SessionCommand::Client)).rights_by(client_needs),
    Row::new(specs::COMMAND, Nothing, Session(SessionCommand::Command)),
    Row::new(specs::ECHO, Nothing, Parse(ping)).queued_without_keys(),
    Row::new(specs::HELLO, Nothing, Session(SessionCommand::Hello)).waits_for_all(),
    Row::new(specs::PING, Nothing, Parse(ping)).queued_without_keys(),
    Row::new(specs::QUIT, Nothing, Session(SessionCommand::Quit)).never_queued().waits_for_all(),
    Row::new(specs::RESET, Nothing, Session(SessionCommand::Reset)).never_queued().waits_for_all(),
    Row::new(
        specs::SELECT.with_summary("Chooses a database, from 0 to 15."),
        Nothing,
        Session(SessionCommand::Select),
    )
    .waits_for_all(),
];

pub(super) const SESSIONS: &[Row] = rows! { Connection;
    "session" -2 Local None Nothing "7.0.0" [FAST]
        "Shows or joins the token of a causal session."
        => Level(LevelCommand::Session);
};

pub(super) const SERVER: &[Row] = rows! { Server;
    "acl" -2 Local None Nothing "6.0.0" []
        "Shows the users and their rights."
        => Session(SessionCommand::Acl), rights_by(acl_needs);
    "config" -2 Local None Nothing "2.0.0" []
        "Returns the configuration parameters that tools ask for."
        => Session(SessionCommand::Config), rights_by(config_needs);
    "dbsize" 1 Sweep None Read "1.0.0" [FAST KEYSPACE]
        "Counts the keys in the whole cluster."
        => Plan(PlannedCommand::Dbsize);
    "flushall" -1 Write None Operate "1.0.0" [KEYSPACE DANGEROUS]
        "Deletes every key of all databases."
        => Plan(PlannedCommand::Flushall);
    "flushdb" -1 Write None Operate "1.0.0" [KEYSPACE DANGEROUS]
        "Deletes every key of the database."
        => Plan(PlannedCommand::Flushdb);
    "info" -1 Local None Nothing "1.0.0" [LOADING STALE DANGEROUS]
        "Returns information about this node."
        => Session(SessionCommand::Info), waits_for_all();
    "memory" -2 Read Second Read "4.0.0" [NO_CLASS]
        "Estimates the memory that a key takes."
        => Parse(memory);
    "time" 1 Local None Nothing "2.6.0" [LOADING STALE FAST NONDETERMINISTIC]
        "Returns this node's time."
        => Parse(time), queued_without_keys();
};

pub(super) const TRANSACTIONS: &[Row] = rows! { Transactions;
    "discard" 1 Local None Nothing "2.0.0" [NOSCRIPT LOADING STALE FAST ALLOW_BUSY]
        "Ends a transaction."
        => Session(SessionCommand::Discard), never_queued(), waits_for_all();
    "exec" 1 Local None Nothing "1.2.0" [NOSCRIPT LOADING STALE SKIP_SLOWLOG]
        "Runs the commands of a transaction."
        => Session(SessionCommand::Exec), never_queued(), waits_for_all();
    "multi" 1 Local None Nothing "1.2.0" [NOSCRIPT LOADING STALE FAST ALLOW_BUSY]
        "Begins a transaction."
        => Session(SessionCommand::Multi), never_queued();
    "unwatch" 1 Local None Nothing "2.2.0" [NOSCRIPT LOADING STALE FAST ALLOW_BUSY]
        "Cancels WATCH."
        => Session(SessionCommand::Unwatch), waits_for_all(), queued_without_keys();
    "watch" -2 Read All Read "2.2.0" [NOSCRIPT LOADING STALE FAST ALLOW_BUSY NO_CLASS PROBES]
        "Makes the next transaction abort if a key changes."
        => Plan(PlannedCommand::Watch), never_queued();
};

pub(super) const SCRIPTING: &[Row] = rows! { Scripting;
    "eval" -3 Write Counted ReadWrite "2.6.0" [NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS NO_CLASS]
        "Runs a Lua script on keys with one hash tag."
        => Script(ScriptCommand::BySource);
    "eval_ro" -3 Read Counted Read "7.0.0" [NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS]
        "Runs a Lua script that only reads."
        => Script(ScriptCommand::BySource);
    "evalsha" -3 Write Counted ReadWrite "2.6.0" [NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS NO_CLASS]
        "Runs a Lua script that this node has seen."
        => Script(ScriptCommand::ByDigest);
    "evalsha_ro" -3 Read Counted Read "7.0.0" [NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS]
        "Runs a Lua script that this node has seen, and that only reads."
        => Script(ScriptCommand::ByDigest);
    "script" -2 Local None Read "2.6.0" []
        "Manages the scripts that this node has seen."
        => Script(ScriptCommand::Manage), rights_by(script_needs);
};

fn acl_needs(request: &Request) -> Need {
    let shows_users = has_subcommand(request, "LIST") || has_subcommand(request, "USERS");
    if shows_users { Need::Operate } else { Nothing }
}

fn config_needs(request: &Request) -> Need {
    if has_subcommand(request, "SET") { Need::Operate } else { Nothing }
}

fn script_needs(request: &Request) -> Need {
    if has_subcommand(request, "FLUSH") { Need::Operate } else { Need::Read }
}

/// `PING`, or `ECHO`, which always has its argument.
fn ping(words: &Input<'_>) -> Result<Op, CommandError> {
    match words.count() {
        1 => Ok(Op::Say(Value::Status("PONG".into()))),
        2 => Ok(Op::Say(Value::Bulk(words.kept(1)))),
        _ => Err(CommandError::WrongArity("ping")),
    }
}

fn time(words: &Input<'_>) -> Result<Op, CommandError> {
    let parts = [words.wall.0 / 1_000, words.wall.0 % 1_000 * 1_000];
    Ok(Op::Say(Value::Array(parts.map(|it| Value::Bulk(it.to_string().into())).into())))
}

fn memory(words: &Input<'_>) -> Result<Op, CommandError> {
    match (&words.word(1).to_ascii_uppercase()[..], words.count()) {
        (b"USAGE", 2) => return Err(CommandError::WrongArity("memory|usage")),
        (b"USAGE", 3) => {}
        (b"USAGE", 5) if words.is(3, "SAMPLES") && integer(words.word(4))? >= 0 => {}
        (b"USAGE", _) => return Err(CommandError::Syntax),
        (b"PURGE", 2) => return Ok(Op::Say(Value::OK)),
        (b"HELP", _) => {
            return Ok(Op::Say(Value::lines(&[
                "MEMORY USAGE key [SAMPLES count]",
                "MEMORY PURGE",
            ])));
        }
        _ => {
            return Err(CommandError::UnknownSubcommand {
                command: "MEMORY",
                given: words.quoted(1),
            });
        }
    }
    let key_bytes = u32::try_from(words.word(2).len()).unwrap_or(u32::MAX);
    Ok(Op::Key(words.kept(2), KeyOp::Read(Query::Usage(key_bytes))))
}
