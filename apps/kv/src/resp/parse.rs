//! Interprets a request to the store: validates its arguments and converts its times to instants.

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;
use peer_ring_core::key::Partitions;

use super::chain::{Chain, SecondStep};
use super::command::{KeyPositions, Name};
use super::gather::{Gather, KeyOperation};
use super::job::{MultiCommandRequest, RequestPlan};
use super::node::SessionNode;
use super::refusal::{RequestRefusal, text};
use super::reply_format::{ReplyFormat, ValueProperty};
use super::request::Request;
use super::sweep::{Scan, Sweep, SweepOperation};
use super::times::{Unit, integer};
use crate::app::{Action, Expiry};
use crate::cursor::Cursor;
use crate::fronts::config::Limits;
use crate::namespace::Settings;
use crate::ttl::Ttl;

/// The maximum `COUNT` of `SCAN`; larger values are clamped to it.
const SCAN_KEYS_MAX: u32 = 10_000;
/// The default of `COUNT`: more than Redis's ten, since each call asks other nodes.
const SCAN_KEYS: u32 = 512;
/// The maximum length of an invalid option quoted in the error.
const OPTION_BYTES_MAX: usize = 128;

/// The context for parsing a request.
pub(super) struct ParseContext<'a> {
    pub limits: &'a Limits,
    pub settings: &'a Settings,
    pub allows_flush: bool,
    pub wall: Wall,
    pub node: &'a dyn SessionNode,
}

/// Why a request cannot start.
pub(super) enum Obstacle {
    /// A client error.
    Refused(RequestRefusal),
    /// A key or value is too large, or the node is not ready.
    Failed(Failure),
}

impl From<RequestRefusal> for Obstacle {
    fn from(refusal: RequestRefusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// Parses `request` into a plan; `None` if the request does not involve the store.
pub(super) fn parse(
    name: Name,
    request: &Request,
    terms: &ParseContext<'_>,
) -> Result<Option<RequestPlan>, Obstacle> {
    check_keys(name, request, terms.limits)?;
    let plan = match name {
        Name::Get => read(ValueProperty::Value, request),
        Name::Set => set(request, terms)?,
        Name::Setex => set_for(Unit::Seconds, request, terms)?,
        Name::Psetex => set_for(Unit::Millis, request, terms)?,
        Name::Mget => {
            many(MultiCommandRequest::Gather(Gather::new(KeyOperation::Values, request.clone())))
        }
        Name::Mset => mset(request, terms)?,
        Name::Del | Name::Unlink if request.count() == 2 => {
            RequestPlan::Single(ReplyFormat::Existed, Action::Delete { key: key(request) })
        }
        Name::Del | Name::Unlink => {
            many(MultiCommandRequest::Gather(Gather::new(KeyOperation::Delete, request.clone())))
        }
        Name::Exists if request.count() == 2 => read(ValueProperty::Exists, request),
        Name::Exists => {
            many(MultiCommandRequest::Gather(Gather::new(KeyOperation::Exist, request.clone())))
        }
        Name::Strlen => read(ValueProperty::Length, request),
        Name::Type => read(ValueProperty::Type, request),
        Name::Ttl => read(ValueProperty::Expiry(Unit::Seconds), request),
        Name::Pttl => read(ValueProperty::Expiry(Unit::Millis), request),
        Name::Expiretime => read(ValueProperty::Expiry(Unit::AtSeconds), request),
        Name::Pexpiretime => read(ValueProperty::Expiry(Unit::AtMillis), request),
        Name::Expire => expire(Unit::Seconds, name, request, terms)?,
        Name::Pexpire => expire(Unit::Millis, name, request, terms)?,
        Name::Expireat => expire(Unit::AtSeconds, name, request, terms)?,
        Name::Pexpireat => expire(Unit::AtMillis, name, request, terms)?,
        Name::Persist => {
            many(MultiCommandRequest::Chain(Chain::new(key(request), SecondStep::Persist)))
        }
        Name::Getdel => {
            many(MultiCommandRequest::Chain(Chain::new(key(request), SecondStep::Take)))
        }
        Name::Scan => scan(request, terms)?,
        Name::Dbsize => {
            many(MultiCommandRequest::Sweep(Sweep::new(partitions(terms)?, SweepOperation::Count)))
        }
        Name::Flushall | Name::Flushdb => flush(name, request, terms)?,
        Name::Acl
        | Name::Auth
        | Name::Client
        | Name::Command
        | Name::Config
        | Name::Discard
        | Name::Echo
        | Name::Exec
        | Name::Hello
        | Name::Info
        | Name::Multi
        | Name::Ping
        | Name::Quit
        | Name::Reset
        | Name::Select
        | Name::Time
        | Name::Unwatch
        | Name::Watch => return Ok(None),
    };
    Ok(Some(plan))
}

fn check_keys(name: Name, request: &Request, limits: &Limits) -> Result<(), Failure> {
    match name.row().keys {
        KeyPositions::None => Ok(()),
        KeyPositions::First => limits.check_key(argument(request, 1)),
        KeyPositions::All => request.iter().skip(1).try_for_each(|key| limits.check_key(key)),
        KeyPositions::Pairs => {
            let mut arguments = request.iter().skip(1);
            while let Some(key) = arguments.next() {
                limits.check_key(key)?;
                limits.check_value(arguments.next().unwrap_or_default())?;
            }
            Ok(())
        }
    }
}

fn argument(request: &Request, at: usize) -> &[u8] {
    request.get(at).expect("the number of arguments was checked")
}

fn taken(request: &Request, at: usize) -> Bytes {
    request.bytes(at).expect("the number of arguments was checked")
}

fn key(request: &Request) -> Bytes {
    taken(request, 1)
}

fn read(about: ValueProperty, request: &Request) -> RequestPlan {
    RequestPlan::Single(ReplyFormat::Found(about), Action::Get { key: key(request) })
}

fn many(many: MultiCommandRequest) -> RequestPlan {
    RequestPlan::Many(Box::new(many))
}

fn put(request: &Request, value: Bytes, expires: Option<Expiry>) -> RequestPlan {
    RequestPlan::Single(ReplyFormat::Ok, Action::Put { key: key(request), value, expires })
}

fn partitions(terms: &ParseContext<'_>) -> Result<Partitions, Failure> {
    terms.node.partitions().ok_or(Failure::NotReady)
}

fn set(request: &Request, terms: &ParseContext<'_>) -> Result<RequestPlan, Obstacle> {
    terms.limits.check_value(argument(request, 2))?;
    let options = SetOptions::read(request, terms.wall)?;
    if let Some(option) = options.condition {
        return Err(RequestRefusal::NeedsRegister { command: "SET", option }.into());
    }
    let value = taken(request, 2);
    let expires = options.ttl.expiry(terms.settings, terms.wall);
    if options.keeps_ttl {
        let then = SecondStep::Replace { value, fresh: expires };
        return Ok(many(MultiCommandRequest::Chain(Chain::new(key(request), then))));
    }
    Ok(put(request, value, expires))
}

/// The options of `SET`.
#[derive(Debug, Default)]
struct SetOptions {
    ttl: Ttl,
    keeps_ttl: bool,
    condition: Option<&'static str>,
}

impl SetOptions {
    fn read(request: &Request, wall: Wall) -> Result<Self, RequestRefusal> {
        let mut options = Self::default();
        if request.count() == 3 {
            return Ok(options);
        }
        let (mut is_nx, mut is_xx, mut gets) = (false, false, false);
        let mut time: Option<(Unit, &[u8])> = None;
        let mut arguments = request.iter().skip(3);
        while let Some(option) = arguments.next() {
            let is = |name: &str| option.eq_ignore_ascii_case(name.as_bytes());
            let unit = TIME_OPTIONS.iter().find(|(name, _)| is(name)).map(|(_, unit)| *unit);
            if is("NX") && !is_xx {
                is_nx = true;
            } else if is("XX") && !is_nx {
                is_xx = true;
            } else if is("GET") {
                gets = true;
            } else if is("KEEPTTL") && time.is_none() {
                options.keeps_ttl = true;
            } else if let Some(unit) = unit
                && time.is_none_or(|(before, _)| before == unit)
                && !options.keeps_ttl
                && let Some(given) = arguments.next()
            {
                // If an option is repeated, the last occurrence wins.
                time = Some((unit, given));
            } else {
                return Err(RequestRefusal::Syntax);
            }
        }
        if let Some((unit, given)) = time {
            options.ttl = ttl(unit, given, wall, Name::Set)?;
        }
        options.condition = [("NX", is_nx), ("XX", is_xx), ("GET", gets)]
            .into_iter()
            .find_map(|(option, is_given)| is_given.then_some(option));
        Ok(options)
    }
}

const TIME_OPTIONS: [(&str, Unit); 4] = [
    ("EX", Unit::Seconds),
    ("PX", Unit::Millis),
    ("EXAT", Unit::AtSeconds),
    ("PXAT", Unit::AtMillis),
];

/// A time to live that is given with a value: it must not be zero or negative.
fn ttl(unit: Unit, given: &[u8], wall: Wall, name: Name) -> Result<Ttl, RequestRefusal> {
    let command = name.row().name;
    let time = integer(given)?;
    if time <= 0 {
        return Err(RequestRefusal::InvalidExpireTime { command });
    }
    let expires = unit.instant(time, wall, command)?;
    Ok(Ttl::Until(expires.unwrap_or(crate::ttl::PAST)))
}

fn set_for(
    unit: Unit,
    request: &Request,
    terms: &ParseContext<'_>,
) -> Result<RequestPlan, Obstacle> {
    let name = if unit == Unit::Seconds { Name::Setex } else { Name::Psetex };
    terms.limits.check_value(argument(request, 3))?;
    let ttl = ttl(unit, argument(request, 2), terms.wall, name)?;
    let expires = ttl.expiry(terms.settings, terms.wall);
    Ok(put(request, taken(request, 3), expires))
}

fn mset(request: &Request, terms: &ParseContext<'_>) -> Result<RequestPlan, Obstacle> {
    if request.count().is_multiple_of(2) {
        return Err(RequestRefusal::WrongArity { command: "mset" }.into());
    }
    let expires = Ttl::Namespace.expiry(terms.settings, terms.wall);
    Ok(many(MultiCommandRequest::Gather(Gather::new(KeyOperation::Put(expires), request.clone()))))
}

fn expire(
    unit: Unit,
    name: Name,
    request: &Request,
    terms: &ParseContext<'_>,
) -> Result<RequestPlan, Obstacle> {
    check_expire_options(request)?;
    let time = integer(argument(request, 2))?;
    let at = unit.instant(time, terms.wall, name.row().name)?;
    Ok(many(MultiCommandRequest::Chain(Chain::new(key(request), SecondStep::Expire(at)))))
}

fn check_expire_options(request: &Request) -> Result<(), RequestRefusal> {
    let mut given = Vec::new();
    for option in request.iter().skip(3) {
        let known = ["NX", "XX", "GT", "LT"];
        let known = known.into_iter().find(|name| option.eq_ignore_ascii_case(name.as_bytes()));
        let unknown =
            || RequestRefusal::UnsupportedOption { given: text(option, OPTION_BYTES_MAX) };
        given.push(known.ok_or_else(unknown)?);
    }
    let Some(&option) = given.first() else {
        return Ok(());
    };
    if given.contains(&"NX") && given.iter().any(|option| *option != "NX") {
        return Err(RequestRefusal::IncompatibleOptions);
    }
    Err(RequestRefusal::NeedsRegister { command: "EXPIRE", option })
}

fn scan(request: &Request, terms: &ParseContext<'_>) -> Result<RequestPlan, Obstacle> {
    let cursor = cursor(argument(request, 1)).ok_or(RequestRefusal::InvalidCursor)?;
    let (mut pattern, mut keys, mut is_other_type) = (None, SCAN_KEYS, false);
    let mut at = 2;
    while let Some(option) = request.get(at) {
        let is = |name: &str| option.eq_ignore_ascii_case(name.as_bytes());
        let given = request.get(at + 1).ok_or(RequestRefusal::Syntax)?;
        if is("COUNT") {
            let count = integer(given)?;
            if count < 1 {
                return Err(RequestRefusal::Syntax.into());
            }
            keys = u32::try_from(count).unwrap_or(u32::MAX);
        } else if is("MATCH") {
            pattern = request.bytes(at + 1).filter(|pattern| pattern != "*");
        } else if is("TYPE") {
            is_other_type = !given.eq_ignore_ascii_case(b"string");
        } else {
            return Err(RequestRefusal::Syntax.into());
        }
        at += 2;
    }
    // There are only strings here.
    let cursor = if is_other_type { Cursor::NOWHERE } else { cursor };
    let keys = keys.min(SCAN_KEYS_MAX);
    Ok(many(MultiCommandRequest::Scan(Scan::new(partitions(terms)?, cursor, keys, pattern))))
}

/// Parses a cursor as Redis does: an empty string is the start, and a negative number wraps around.
fn cursor(text: &[u8]) -> Option<Cursor> {
    let (is_negative, digits) = match text {
        [] => return Some(Cursor::START),
        [b'-', digits @ ..] => (true, digits),
        [b'+', digits @ ..] => (false, digits),
        digits => (false, digits),
    };
    let is_number = digits.iter().all(u8::is_ascii_digit);
    let number: u64 = std::str::from_utf8(digits).ok().filter(|_| is_number)?.parse().ok()?;
    Some(Cursor::from_number(if is_negative { number.wrapping_neg() } else { number }))
}

fn flush(name: Name, request: &Request, terms: &ParseContext<'_>) -> Result<RequestPlan, Obstacle> {
    let is_known = |option: &[u8]| {
        option.eq_ignore_ascii_case(b"ASYNC") || option.eq_ignore_ascii_case(b"SYNC")
    };
    if request.count() > 2 || !request.get(1).is_none_or(is_known) {
        return Err(RequestRefusal::Syntax.into());
    }
    if !terms.allows_flush {
        let command = if name == Name::Flushall { "FLUSHALL" } else { "FLUSHDB" };
        return Err(RequestRefusal::FlushNotAllowed { command }.into());
    }
    Ok(many(MultiCommandRequest::Sweep(Sweep::new(partitions(terms)?, SweepOperation::Clear))))
}
