//! The commands on keys, whatever their values are.

use peer_ring_fronts::resp::arguments::Arguments;

use crate::redis::parse::Input;
use crate::redis::row::{PlannedCommand, Row, Spread, rows};
use crate::redis::times::{Unit, integer};
use crate::redis::{CommandError, ExpireIf, KeyOp, Op, Query, Value};

pub(super) const ROWS: &[Row] = rows! { Generic;
    "copy" -3 Write Two ReadWrite "6.2.0" [DENYOOM]
        "Copies a value to a key with the same hash tag."
        => Parse(copy);
    "del" -2 Write All Write "1.0.0" [DELETES MULTI_SHARD AGG_SUM]
        "Deletes keys."
        => Spread(|words| Ok(Op::Delete(words.keys())), Spread::Delete);
    "exists" -2 Read All Read "1.0.0" [FAST PROBES MULTI_SHARD AGG_SUM]
        "Counts those of the keys that exist."
        => Spread(exists, Spread::Count);
    "expire" -3 Write First Write "1.0.0" [FAST]
        "Sets a key's time to live in seconds."
        => Parse(|words| words.on_key(expire(Unit::Seconds, words)?));
    "expireat" -3 Write First Write "1.2.0" [FAST]
        "Sets a key's expiry as a Unix time in seconds."
        => Parse(|words| words.on_key(expire(Unit::AtSeconds, words)?));
    "expiretime" 2 Read First Read "7.0.0" [FAST]
        "Returns a key's expiry as a Unix time in seconds."
        => Parse(|words| words.read(Query::Expiry(Unit::AtSeconds)));
    "keys" 2 Sweep None Read "1.0.0" [DANGEROUS]
        "Lists the keys of the whole cluster that match a pattern."
        => Plan(PlannedCommand::Keys);
    "object" -2 Read Second Read "2.2.3" [NO_CLASS]
        "Tells how Redis would keep a value."
        => Parse(object);
    "persist" 2 Write First Write "2.2.0" [FAST]
        "Removes a key's expiry."
        => Parse(|words| words.on_key(KeyOp::Persist));
    "pexpire" -3 Write First Write "2.6.0" [FAST]
        "Sets a key's time to live in milliseconds."
        => Parse(|words| words.on_key(expire(Unit::Millis, words)?));
    "pexpireat" -3 Write First Write "2.6.0" [FAST]
        "Sets a key's expiry as a Unix time in milliseconds."
        => Parse(|words| words.on_key(expire(Unit::AtMillis, words)?));
    "pexpiretime" 2 Read First Read "7.0.0" [FAST]
        "Returns a key's expiry as a Unix time in milliseconds."
        => Parse(|words| words.read(Query::Expiry(Unit::AtMillis)));
    "pttl" 2 Read First Read "2.6.0" [FAST NONDETERMINISTIC]
        "Returns a key's time to live in milliseconds."
        => Parse(|words| words.read(Query::Expiry(Unit::Millis)));
    "randomkey" 1 Sweep None Read "1.0.0" []
        "Returns some key."
        => Plan(PlannedCommand::Randomkey);
    "rename" 3 Write Two ReadWrite "1.0.0" []
        "Moves a value to a key with the same hash tag."
        => Parse(|words| Ok(Op::Rename { from: words.kept(1), to: words.kept(2), only_new: false }));
    "renamenx" 3 Write Two ReadWrite "1.0.0" [FAST]
        "Moves a value to a new key with the same hash tag."
        => Parse(|words| Ok(Op::Rename { from: words.kept(1), to: words.kept(2), only_new: true }));
    "scan" -2 Sweep None Read "2.8.0" []
        "Lists keys of the whole cluster, page by page."
        => Plan(PlannedCommand::Scan);
    "touch" -2 Read All Read "3.2.1" [FAST MULTI_SHARD AGG_SUM]
        "Counts those of the keys that exist, as a use of them."
        => Spread(exists, Spread::Count);
    "ttl" 2 Read First Read "1.0.0" [FAST NONDETERMINISTIC]
        "Returns a key's time to live in seconds."
        => Parse(|words| words.read(Query::Expiry(Unit::Seconds)));
    "type" 2 Read First Read "1.0.0" [FAST PROBES]
        "Tells the type of a key's value."
        => Parse(|words| words.read(Query::Type));
    "unlink" -2 Write All Write "4.0.0" [FAST DELETES MULTI_SHARD AGG_SUM]
        "Deletes keys."
        => Spread(|words| Ok(Op::Delete(words.keys())), Spread::Delete);
};

fn exists(words: &Input<'_>) -> Result<Op, CommandError> {
    if words.count() > 2 { Ok(Op::Count(words.keys())) } else { words.read(Query::Exists) }
}

fn expire(unit: Unit, words: &Input<'_>) -> Result<KeyOp, CommandError> {
    let mut only = ExpireIf::default();
    for at in 3..words.count() {
        let ExpireIf { nx, xx, gt, lt } = &mut only;
        let mut options = [("NX", nx), ("XX", xx), ("GT", gt), ("LT", lt)].into_iter();
        let given = options.find(|(option, _)| words.is(at, option));
        *given.ok_or_else(|| CommandError::UnsupportedOption(words.quoted(at)))?.1 = true;
    }
    if only.nx && (only.xx || only.gt || only.lt) {
        return Err(CommandError::NxAndOthers);
    }
    if only.gt && only.lt {
        return Err(CommandError::GtAndLt);
    }
    let given = integer(words.word(2))?;
    let time = unit.instant(given, words.wall, words.row.spec.name)?;
    // No time at all is over by every clock, also at an owner that is behind this node.
    Ok(KeyOp::Expire { time: if given > 0 { time } else { 0 }, only })
}

fn copy(words: &Input<'_>) -> Result<Op, CommandError> {
    if let Some(at) = (3..words.count()).find(|at| !words.is(*at, "REPLACE")) {
        let names_database = words.is(at, "DB") && at + 1 < words.count();
        return Err(if names_database {
            CommandError::OtherDatabase
        } else {
            CommandError::Syntax
        });
    }
    if words.word(1) == words.word(2) {
        return Err(CommandError::SameObject);
    }
    Ok(Op::Copy { from: words.kept(1), to: words.kept(2), only_new: words.count() == 3 })
}

fn object(words: &Input<'_>) -> Result<Op, CommandError> {
    let (query, name) = match &words.word(1).to_ascii_uppercase()[..] {
        b"ENCODING" => (Ok(Query::Encoding), "object|encoding"),
        b"REFCOUNT" => (Ok(Query::References), "object|refcount"),
        b"FREQ" => (Err(CommandError::Untracked("OBJECT FREQ")), "object|freq"),
        b"IDLETIME" => (Err(CommandError::Untracked("OBJECT IDLETIME")), "object|idletime"),
        b"HELP" => {
            return Ok(Op::Say(Value::lines(&["OBJECT ENCODING key", "OBJECT REFCOUNT key"])));
        }
        _ => {
            return Err(CommandError::UnknownSubcommand {
                command: "OBJECT",
                given: words.quoted(1),
            });
        }
    };
    if words.count() != 3 {
        return Err(CommandError::WrongArity(name));
    }
    Ok(Op::Key(words.kept(2), KeyOp::Read(query?)))
}
