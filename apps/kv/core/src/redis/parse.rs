//! Parses the commands on keys, and converts their times to instants.

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_fronts::resp::arguments::Arguments;

use crate::app::Expiry;
use crate::redis::command::Name;
use crate::redis::times::{Unit, integer};
use crate::redis::{Call, CommandError, ExpireIf, KeyOp, Op, Query, SetOp, Value, Words};
use crate::ttl::PAST;

/// Redis's limit on the offset of a bit.
const BITS_MAX: u64 = 1 << 32;

const TIME_OPTIONS: [(&str, Unit); 4] = [
    ("EX", Unit::Seconds),
    ("PX", Unit::Millis),
    ("EXAT", Unit::AtSeconds),
    ("PXAT", Unit::AtMillis),
];

/// Parses a command whose number of words `name` takes. `None` if it is a script, or needs a
/// connection or the whole cluster.
pub fn op<A: Arguments + ?Sized>(
    name: Name,
    words: &A,
    wall: Wall,
) -> Result<Option<Op>, CommandError> {
    let keys = || words.all(1..words.count());
    Ok(Some(match name {
        _ if name.row().group.is_of_collections() => {
            Op::Collection(Words::new(name, words.all(0..words.count())).into())
        }
        Name::Mget => Op::Values(keys()),
        Name::Exists | Name::Touch if words.count() > 2 => Op::Count(keys()),
        Name::Del | Name::Unlink => Op::Delete(keys()),
        Name::Mset | Name::Msetnx if words.count().is_multiple_of(2) => {
            return Err(CommandError::WrongArity(name.row().name));
        }
        Name::Mset | Name::Msetnx => {
            let pairs =
                (1..words.count()).step_by(2).map(|at| (words.kept(at), words.kept(at + 1)));
            Op::SetAll { pairs: pairs.collect(), only_new: name == Name::Msetnx }
        }
        Name::Rename | Name::Renamenx => {
            Op::Rename { from: words.kept(1), to: words.kept(2), only_new: name == Name::Renamenx }
        }
        Name::Copy => copy(words)?,
        Name::Ping if words.count() == 1 => Op::Say(Value::Status("PONG".into())),
        Name::Ping if words.count() > 2 => return Err(CommandError::WrongArity("ping")),
        Name::Ping | Name::Echo => Op::Say(Value::Bulk(words.kept(1))),
        Name::Time => {
            let parts = [wall.0 / 1_000, wall.0 % 1_000 * 1_000];
            Op::Say(Value::Array(parts.map(|it| Value::Bulk(it.to_string().into())).into()))
        }
        Name::Object => object(words)?,
        Name::Memory => memory(words)?,
        _ => return Ok(key_op(name, words, wall)?.map(|op| Op::Key(words.kept(1), op))),
    }))
}

/// Parses the keys and arguments of `EVAL` or a variant. `source` gives the script.
pub fn call<A: Arguments + ?Sized>(
    name: Name,
    words: &A,
    source: impl FnOnce() -> Result<Bytes, CommandError>,
) -> Result<Call, CommandError> {
    let count = usize::try_from(integer(words.word(2))?).map_err(|_| CommandError::NegativeKeys)?;
    if count > words.count() - 3 {
        return Err(CommandError::TooManyKeys);
    }
    let (keys, arguments) = (words.all(3..3 + count), words.all(3 + count..words.count()));
    Ok(Call {
        source: source()?,
        keys,
        arguments,
        may_write: matches!(name, Name::Eval | Name::Evalsha),
    })
}

fn key_op<A: Arguments + ?Sized>(
    name: Name,
    words: &A,
    wall: Wall,
) -> Result<Option<KeyOp>, CommandError> {
    let number = |index| integer(words.word(index));
    let plain =
        |value| SetOp { value, expires: None, keeps_ttl: false, must_exist: None, gets: false };
    let lasting = |unit| {
        let expires = Some(instant(unit, words.word(2), wall, name)?);
        Ok::<_, CommandError>(KeyOp::Set(SetOp { expires, ..plain(words.kept(3)) }))
    };
    Ok(Some(match name {
        Name::Get => KeyOp::Read(Query::Value),
        Name::Exists | Name::Touch => KeyOp::Read(Query::Exists),
        Name::Strlen => KeyOp::Read(Query::Length),
        Name::Type => KeyOp::Read(Query::Type),
        Name::Ttl => KeyOp::Read(Query::Expiry(Unit::Seconds)),
        Name::Pttl => KeyOp::Read(Query::Expiry(Unit::Millis)),
        Name::Expiretime => KeyOp::Read(Query::Expiry(Unit::AtSeconds)),
        Name::Pexpiretime => KeyOp::Read(Query::Expiry(Unit::AtMillis)),
        Name::Getrange => KeyOp::Read(Query::Range(number(2)?, number(3)?)),
        Name::Getbit => KeyOp::Read(Query::Bit(bit_offset(words.word(2))?)),
        Name::Bitcount => KeyOp::Read(ones(words)?),
        Name::Set => KeyOp::Set(set(plain(words.kept(2)), words, wall)?),
        Name::Setex => lasting(Unit::Seconds)?,
        Name::Psetex => lasting(Unit::Millis)?,
        Name::Getset => KeyOp::Set(SetOp { gets: true, ..plain(words.kept(2)) }),
        Name::Setnx => KeyOp::SetNew(words.kept(2)),
        Name::Incr => KeyOp::Increment(1),
        Name::Decr => KeyOp::Increment(-1),
        Name::Incrby => KeyOp::Increment(number(2)?),
        Name::Decrby => {
            KeyOp::Increment(number(2)?.checked_neg().ok_or(CommandError::DecrementOverflow)?)
        }
        Name::Incrbyfloat => KeyOp::IncrementFloat(words.kept(2)),
        Name::Append => KeyOp::Append(words.kept(2)),
        Name::Setrange => {
            let offset = u64::try_from(number(2)?).map_err(|_| CommandError::Offset)?;
            KeyOp::SetRange { offset, bytes: words.kept(3) }
        }
        Name::Setbit => match (bit_offset(words.word(2))?, words.word(3)) {
            (offset, bit @ (b"0" | b"1")) => KeyOp::SetBit { offset, is_set: bit == b"1" },
            _ => return Err(CommandError::Bit),
        },
        Name::Expire => expire(Unit::Seconds, name, words, wall)?,
        Name::Pexpire => expire(Unit::Millis, name, words, wall)?,
        Name::Expireat => expire(Unit::AtSeconds, name, words, wall)?,
        Name::Pexpireat => expire(Unit::AtMillis, name, words, wall)?,
        Name::Persist => KeyOp::Persist,
        Name::Getex => get_and_expire(words, wall)?,
        Name::Getdel => KeyOp::GetAndDelete,
        _ => return Ok(None),
    }))
}

/// The time option at `index`, if it may follow `before`. If an option is repeated, the last one counts.
fn time_option<A: Arguments + ?Sized>(
    words: &A,
    index: usize,
    before: Option<(Unit, usize)>,
) -> Option<(Unit, usize)> {
    let (_, unit) = TIME_OPTIONS.into_iter().find(|(option, _)| words.is(index, option))?;
    let is_allowed = before.is_none_or(|(before, _)| before == unit) && index + 1 < words.count();
    is_allowed.then_some((unit, index + 1))
}

fn set<A: Arguments + ?Sized>(
    mut set: SetOp,
    words: &A,
    wall: Wall,
) -> Result<SetOp, CommandError> {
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
    set.expires =
        time.map(|(unit, at)| instant(unit, words.word(at), wall, Name::Set)).transpose()?;
    Ok(set)
}

fn get_and_expire<A: Arguments + ?Sized>(words: &A, wall: Wall) -> Result<KeyOp, CommandError> {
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
    let expires =
        time.map(|(unit, at)| instant(unit, words.word(at), wall, Name::Getex)).transpose()?;
    let is_change = persists || expires.is_some();
    Ok(if is_change { KeyOp::GetAndExpire(expires) } else { KeyOp::Read(Query::Value) })
}

/// An expiry time that is given with a value: it must not be zero or negative.
fn instant(unit: Unit, given: &[u8], wall: Wall, name: Name) -> Result<Expiry, CommandError> {
    let (time, command) = (integer(given)?, name.row().name);
    if time <= 0 {
        return Err(CommandError::InvalidExpireTime(command));
    }
    let at = u64::try_from(unit.instant(time, wall, command)?).ok().filter(|at| *at > wall.0);
    Ok(at.map_or(PAST, Expiry))
}

fn expire<A: Arguments + ?Sized>(
    unit: Unit,
    name: Name,
    words: &A,
    wall: Wall,
) -> Result<KeyOp, CommandError> {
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
    let time = unit.instant(given, wall, name.row().name)?;
    // No time at all is over by every clock, also at an owner that is behind this node.
    Ok(KeyOp::Expire { time: if given > 0 { time } else { 0 }, only })
}

fn bit_offset(word: &[u8]) -> Result<u64, CommandError> {
    let offset = integer(word).ok().and_then(|offset| u64::try_from(offset).ok());
    offset.filter(|offset| *offset < BITS_MAX).ok_or(CommandError::BitOffset)
}

fn ones<A: Arguments + ?Sized>(words: &A) -> Result<Query, CommandError> {
    let (from, to) = match words.count() {
        2 => (0, -1),
        4 | 5 => (integer(words.word(2))?, integer(words.word(3))?),
        _ => return Err(CommandError::Syntax),
    };
    let are_bits = words.count() == 5 && words.is(4, "BIT");
    if words.count() == 5 && !are_bits && !words.is(4, "BYTE") {
        return Err(CommandError::Syntax);
    }
    Ok(Query::Ones { from, to, are_bits })
}

fn copy<A: Arguments + ?Sized>(words: &A) -> Result<Op, CommandError> {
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

fn object<A: Arguments + ?Sized>(words: &A) -> Result<Op, CommandError> {
    let (query, name) = match &words.word(1).to_ascii_uppercase()[..] {
        b"ENCODING" => (Ok(Query::Encoding), "object|encoding"),
        b"REFCOUNT" => (Ok(Query::References), "object|refcount"),
        b"FREQ" => (Err(CommandError::Untracked("OBJECT FREQ")), "object|freq"),
        b"IDLETIME" => (Err(CommandError::Untracked("OBJECT IDLETIME")), "object|idletime"),
        b"HELP" => return Ok(help(&["OBJECT ENCODING key", "OBJECT REFCOUNT key"])),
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

fn memory<A: Arguments + ?Sized>(words: &A) -> Result<Op, CommandError> {
    match (&words.word(1).to_ascii_uppercase()[..], words.count()) {
        (b"USAGE", 2) => return Err(CommandError::WrongArity("memory|usage")),
        (b"USAGE", 3) => {}
        (b"USAGE", 5) if words.is(3, "SAMPLES") && integer(words.word(4))? >= 0 => {}
        (b"USAGE", _) => return Err(CommandError::Syntax),
        (b"PURGE", 2) => return Ok(Op::Say(Value::OK)),
        (b"HELP", _) => return Ok(help(&["MEMORY USAGE key [SAMPLES count]", "MEMORY PURGE"])),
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

fn help(lines: &[&'static str]) -> Op {
    Op::Say(Value::lines(lines))
}
