//! The commands on strings.

use bytes::Bytes;
use peer_ring_fronts::Request;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::spec::Need;

use crate::record::Expiry;
use crate::redis::parse::Input;
use crate::redis::row::{LevelCommand, Row, Spread, rows};
use crate::redis::times::Unit;
use crate::redis::{CommandError, KeyOp, Op, Query, SetOp};
use crate::ttl::PAST;

const TIME_OPTIONS: [(&str, Unit); 4] = [
    ("EX", Unit::Seconds),
    ("PX", Unit::Millis),
    ("EXAT", Unit::AtSeconds),
    ("PXAT", Unit::AtMillis),
];

pub(super) const ROWS: &[Row] = rows! { String;
    "append" 3 Write First Write "2.0.0" [DENYOOM FAST]
        "Appends to a value."
        => Parse(|words| words.on_key(KeyOp::Append(words.kept(2)))), value_at(2);
    "decr" 2 Write First ReadWrite "1.0.0" [DENYOOM FAST]
        "Subtracts one from an integer."
        => Parse(|words| words.on_key(KeyOp::Increment(-1)));
    "decrby" 3 Write First ReadWrite "1.0.0" [DENYOOM FAST]
        "Subtracts from an integer."
        => Parse(decrement);
    "get" 2 Read First Read "1.0.0" [FAST]
        "Reads a value."
        => Parse(|words| words.read(Query::Value));
    "getdel" 2 Write First ReadWrite "6.2.0" [FAST TAKES]
        "Reads a value, and deletes it."
        => Parse(|words| words.on_key(KeyOp::GetAndDelete));
    "getex" -2 Write First ReadWrite "6.2.0" [FAST]
        "Reads a value, and changes its expiry."
        => Parse(|words| words.on_key(get_and_expire(words)?));
    "getrange" 4 Read First Read "2.4.0" []
        "Reads a part of a value."
        => Parse(|words| words.read(Query::Range(words.integer(2)?, words.integer(3)?)));
    "getset" 3 Write First ReadWrite "1.0.0" [DENYOOM FAST]
        "Writes a value, and returns the old one."
        => Parse(|words| words.on_key(KeyOp::Set(SetOp { gets: true, ..plain(words.kept(2)) }))), value_at(2);
    "incr" 2 Write First ReadWrite "1.0.0" [DENYOOM FAST]
        "Adds one to an integer."
        => Parse(|words| words.on_key(KeyOp::Increment(1)));
    "incrby" 3 Write First ReadWrite "1.0.0" [DENYOOM FAST]
        "Adds to an integer."
        => Parse(|words| words.on_key(KeyOp::Increment(words.integer(2)?)));
    "incrbyfloat" 3 Write First ReadWrite "2.6.0" [DENYOOM FAST]
        "Adds to a decimal number."
        => Parse(|words| words.on_key(KeyOp::IncrementFloat(words.kept(2))));
    "mget" -2 Read All Read "1.0.0" [FAST MULTI_SHARD]
        "Reads values."
        => Spread(|words| Ok(Op::Values(words.keys())), Spread::Get);
    "mset" -3 Write Pairs Write "1.0.1" [DENYOOM OVERWRITES MULTI_SHARD ALL_SUCCEEDED]
        "Writes several values, not atomically."
        => Spread(|words| set_all(words, false), Spread::Put);
    "msetnx" -3 Write Pairs Write "1.0.1" [DENYOOM]
        "Writes values under one hash tag, if none of the keys exists."
        => Parse(|words| set_all(words, true));
    "psetex" 4 Write First Write "2.6.0" [DENYOOM OVERWRITES]
        "Writes a value with a time to live in milliseconds."
        => Parse(|words| set_expiring(words, Unit::Millis)), value_at(3);
    "resolve" -3 Write First Write "7.0.0" [FAST]
        "Replaces the siblings in a context by a value, or deletes them."
        => Level(LevelCommand::Resolve), value_at(3);
    "set" -3 Write First Write "1.0.0" [DENYOOM OVERWRITES]
        "Writes a value."
        => Parse(|words| words.on_key(KeyOp::Set(set(plain(words.kept(2)), words)?))), value_at(2), rights_by(set_needs);
    "setex" 4 Write First Write "2.0.0" [DENYOOM OVERWRITES]
        "Writes a value with a time to live in seconds."
        => Parse(|words| set_expiring(words, Unit::Seconds)), value_at(3);
    "setnx" 3 Write First Write "1.0.0" [DENYOOM FAST]
        "Writes a value if the key has none."
        => Parse(|words| words.on_key(KeyOp::SetNew(words.kept(2)))), value_at(2);
    "setrange" 4 Write First Write "2.2.0" [DENYOOM]
        "Overwrites a part of a value."
        => Parse(set_range), value_at(3);
    "siblings" 2 Read First Read "7.0.0" [FAST]
        "Reads the concurrent values of a key, with their context."
        => Level(LevelCommand::Siblings);
    "strlen" 2 Read First Read "2.2.0" [FAST PROBES]
        "Returns the length of a value."
        => Parse(|words| words.read(Query::Length));
};

/// With `GET`, `SET` shows the old value.
fn set_needs(request: &Request) -> Need {
    let gets = request.iter().skip(3).any(|it| it.eq_ignore_ascii_case(b"GET"));
    if gets { Need::ReadWrite } else { Need::Write }
}

fn plain(value: Bytes) -> SetOp {
    SetOp { value, expires: None, keeps_ttl: false, must_exist: None, gets: false }
}

fn decrement(words: &Input<'_>) -> Result<Op, CommandError> {
    let by = words.integer(2)?.checked_neg().ok_or(CommandError::DecrementOverflow)?;
    words.on_key(KeyOp::Increment(by))
}

fn set_all(words: &Input<'_>, only_new: bool) -> Result<Op, CommandError> {
    if words.count().is_multiple_of(2) {
        return Err(CommandError::WrongArity(words.row.spec.name));
    }
    let pairs = (1..words.count()).step_by(2).map(|at| (words.kept(at), words.kept(at + 1)));
    Ok(Op::SetAll { pairs: pairs.collect(), only_new })
}

fn set_expiring(words: &Input<'_>, unit: Unit) -> Result<Op, CommandError> {
    let expires = Some(instant(unit, 2, words)?);
    words.on_key(KeyOp::Set(SetOp { expires, ..plain(words.kept(3)) }))
}

fn set_range(words: &Input<'_>) -> Result<Op, CommandError> {
    let offset = u64::try_from(words.integer(2)?).map_err(|_| CommandError::Offset)?;
    words.on_key(KeyOp::SetRange { offset, bytes: words.kept(3) })
}

/// The time option at `index`, if it may follow `before`. If an option is repeated, the last one counts.
fn time_option(
    words: &Input<'_>,
    index: usize,
    before: Option<(Unit, usize)>,
) -> Option<(Unit, usize)> {
    let (_, unit) = TIME_OPTIONS.into_iter().find(|(option, _)| words.is(index, option))?;
    let is_allowed = before.is_none_or(|(before, _)| before == unit) && index + 1 < words.count();
    is_allowed.then_some((unit, index + 1))
}

fn set(mut set: SetOp, words: &Input<'_>) -> Result<SetOp, CommandError> {
    let (mut time, mut at) = (None, 3);
    while at < words.count() {
        if words.is(at, "NX") && set.must_exist != Some(true) {
            set.must_exist = Some(false);
        } else if words.is(at, "XX") && set.must_exist != Some(false) {
            set.must_exist = Some(true);
        } else if words.is(at, "GET") {
            set.gets = true;
        } else if words.is(at, "KEEPTTL") && time.is_none() {
            set.keeps_ttl = true;
        } else {
            let option = time_option(words, at, time).filter(|_| !set.keeps_ttl);
            (time, at) = (Some(option.ok_or(CommandError::Syntax)?), at + 1);
        }
        at += 1;
    }
    set.expires = time.map(|(unit, at)| instant(unit, at, words)).transpose()?;
    Ok(set)
}

fn get_and_expire(words: &Input<'_>) -> Result<KeyOp, CommandError> {
    let (mut time, mut persists, mut at) = (None, false, 2);
    while at < words.count() {
        if words.is(at, "PERSIST") && time.is_none() {
            persists = true;
        } else {
            let option = time_option(words, at, time).filter(|_| !persists);
            (time, at) = (Some(option.ok_or(CommandError::Syntax)?), at + 1);
        }
        at += 1;
    }
    let expires = time.map(|(unit, at)| instant(unit, at, words)).transpose()?;
    let is_change = persists || expires.is_some();
    Ok(if is_change { KeyOp::GetAndExpire(expires) } else { KeyOp::Read(Query::Value) })
}

/// The expiry time at `index`, which is given with a value: it must not be zero or negative.
fn instant(unit: Unit, index: usize, words: &Input<'_>) -> Result<Expiry, CommandError> {
    let (time, command, wall) = (words.integer(index)?, words.row.spec.name, words.wall);
    if time <= 0 {
        return Err(CommandError::InvalidExpireTime(command));
    }
    let at = u64::try_from(unit.instant(time, wall, command)?).ok().filter(|at| *at > wall.0);
    Ok(at.map_or(PAST, Expiry))
}
