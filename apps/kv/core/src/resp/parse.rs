//! Interprets a request to the store: checks its sizes, and chooses the commands that serve it.

use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::planted;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_fronts::{Limits, Request};

use super::chain::Chain;
use super::gather::{Gather, KeyOperation};
use super::job::{MultiCommandRequest, RequestPlan};
use super::keys::KeySearch;
use super::node::SessionNode;
use super::refusal::RequestRefusal;
use super::reply_format::ReplyFormat;
use super::scripts::Scripts;
use super::sweep::{Scan, Sweep, SweepOperation};
use super::terms::NamespaceTerms;
use crate::app::{Action, Expiry};
use crate::collection::Kind;
use crate::cursor::Cursor;
use crate::long_key;
use crate::redis::command::{KeyPositions, Name};
use crate::redis::parse;
use crate::redis::times::integer;
use crate::redis::{CommandError, KeyOp, Op, Program, SetOp, Value, Watched, position};
use crate::ttl::Ttl;

/// The maximum `COUNT` of `SCAN`; larger values are clamped to it.
const SCAN_KEYS_MAX: u32 = 10_000;
/// The default of `COUNT`: more than Redis's ten, since each call asks other nodes.
const SCAN_KEYS: u32 = 512;

/// The context for parsing a request.
pub struct ParseContext<'a> {
    pub limits: &'a Limits,
    pub scripts: &'a Scripts,
    pub allows_flush: bool,
    pub namespace: &'a NamespaceTerms,
    pub wall: Wall,
    pub node: &'a dyn SessionNode,
}

/// Why a request cannot start.
pub enum Obstacle {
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

impl From<Refusal> for Obstacle {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal.into())
    }
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<CommandError> for Obstacle {
    fn from(error: CommandError) -> Self {
        Self::Refused(error.into())
    }
}

/// Parses `request` into a plan; `None` if the request does not involve the store.
#[inline]
pub fn parse(
    name: Name,
    request: &Request,
    terms: &ParseContext<'_>,
) -> Result<Option<RequestPlan>, Obstacle> {
    check_sizes(name, request, terms.limits)?;
    let gather = |wants| many(MultiCommandRequest::Gather(Gather::new(wants, request.clone())));
    let search = |search| many(MultiCommandRequest::Keys(search));
    Ok(Some(match name {
        Name::Mget | Name::Mset | Name::Del | Name::Unlink | Name::Exists | Name::Touch
            if terms.is_one_change(name, request) =>
        {
            return Ok(terms.op(name, request)?.map(|op| terms.plan(op)).transpose()?);
        }
        Name::Mget => gather(KeyOperation::Values),
        Name::Mset if !request.count().is_multiple_of(2) => {
            gather(KeyOperation::Put(terms.fresh()))
        }
        Name::Del | Name::Unlink if request.count() == 2 => {
            RequestPlan::Single(ReplyFormat::Existed, Action::Delete { key: request.kept(1) })
        }
        Name::Del | Name::Unlink => gather(KeyOperation::Delete),
        Name::Exists | Name::Touch if request.count() > 2 => gather(KeyOperation::Exist),
        Name::Watch => gather(KeyOperation::Watch),
        Name::Scan => scan(request, terms)?,
        Name::Keys => search(KeySearch::matching(partitions(terms)?, request.kept(1))),
        Name::Randomkey => search(KeySearch::any(partitions(terms)?, terms.node.random())),
        Name::Dbsize => {
            many(MultiCommandRequest::Sweep(Sweep::new(partitions(terms)?, SweepOperation::Count)))
        }
        Name::Flushall | Name::Flushdb => flush(name, request, terms)?,
        _ => return Ok(terms.op(name, request)?.map(|op| terms.plan(op)).transpose()?),
    }))
}

impl ParseContext<'_> {
    /// Parses a command that may be part of a transaction; `None` for any other.
    #[inline]
    pub fn op(&self, name: Name, request: &Request) -> Result<Option<Op>, CommandError> {
        let scripts = self.scripts;
        let call = match name {
            Name::Eval | Name::EvalRo => {
                let call = parse::call(name, request, || Ok(request.kept(1)))?;
                if let Err(error) = scripts.add(&call.source) {
                    return Ok(Some(Op::Say(error)));
                }
                call
            }
            Name::Evalsha | Name::EvalshaRo => parse::call(name, request, || {
                scripts.find(request.word(1)).ok_or(CommandError::NoScript)
            })?,
            Name::Script => return Ok(Some(Op::Say(scripts.command(request)))),
            _ => return parse::op(name, request, self.wall),
        };
        Ok(Some(Op::Eval(call.into())))
    }

    /// Whether a request names several keys that have one hash tag, in a namespace that has changes.
    fn is_one_change(&self, name: Name, request: &Request) -> bool {
        let mut positions =
            name.row().keys.of(request).map(|at| long_key::position(request.word(at)));
        request.count() > if name == Name::Mset { 3 } else { 2 }
            && positions.next().is_some_and(|first| positions.all(|other| other == first))
            && !self.namespace.is_weak
            && !self.node.has_old_wire()
            && !planted!("keys-of-a-tag-go-one-by-one")
    }

    /// Parses a command of a transaction. An error that Redis would have too becomes its reply.
    pub fn queued_op(&self, name: Name, request: &Request) -> Result<Op, CommandError> {
        match self.op(name, request) {
            // Only UNWATCH is no op.
            Ok(op) => Ok(op.unwrap_or(Op::Say(Value::OK))),
            Err(error) if error.is_a_limit() => Err(error),
            Err(error) => Ok(Op::Say(error.into())),
        }
    }

    /// The cheapest way to run `op`.
    #[inline]
    fn plan(&self, op: Op) -> Result<RequestPlan, CommandError> {
        Ok(match op {
            Op::Key(key, KeyOp::Read(query)) => {
                RequestPlan::Single(ReplyFormat::Found(query), Action::Get { key })
            }
            Op::Key(
                key,
                KeyOp::Set(SetOp {
                    value,
                    expires,
                    keeps_ttl: false,
                    must_exist: None,
                    gets: false,
                }),
            ) => {
                let expires = expires.or_else(|| self.fresh());
                RequestPlan::Single(ReplyFormat::Ok, Action::Put { key, value, expires })
            }
            Op::Say(reply) => RequestPlan::Known(reply),
            op => match Chain::of(&op, self.fresh(), self.wall)
                .filter(|_| self.namespace.is_weak || self.node.has_old_wire())
            {
                Some(chain) => many(MultiCommandRequest::Chain(chain)),
                None => {
                    let program = self.program(position(op.keys())?, vec![op], Vec::new())?;
                    RequestPlan::Single(ReplyFormat::Ran, Action::Redis(program.into()))
                }
            },
        })
    }

    /// The program of `ops`, whose keys have `position`. One without keys may run anywhere.
    pub fn program(
        &self,
        position: Option<u64>,
        ops: Vec<Op>,
        watched: Vec<Watched>,
    ) -> Result<Program, CommandError> {
        let position = position.unwrap_or_else(|| Key::new(&self.wall.0.to_be_bytes()).position());
        let (sizes, ttl_ms) = (self.limits.sizes(), self.namespace.settings.ttl_ms);
        let program = Program { position, watched, ops, sizes, ttl_ms };
        program.check_size()?;
        Ok(program)
    }

    /// The expiry time of a value for which a command names none.
    fn fresh(&self) -> Option<Expiry> {
        Ttl::Namespace.expiry(&self.namespace.settings, self.wall)
    }
}

#[inline]
pub fn check_sizes(name: Name, request: &Request, limits: &Limits) -> Result<(), Failure> {
    let keys = name.row().keys;
    keys.of(request).try_for_each(|at| limits.check_key(request.word(at)))?;
    match name {
        Name::Set | Name::Setnx | Name::Getset | Name::Append => {
            limits.check_value(request.word(2))
        }
        Name::Setex | Name::Psetex | Name::Setrange => limits.check_value(request.word(3)),
        Name::Resolve => limits.check_value(request.get(3).unwrap_or_default()),
        _ if name.row().group.is_of_collections() => {
            request.iter().skip(2).try_for_each(|word| limits.check_value(word))
        }
        _ if keys == KeyPositions::Pairs => {
            request.iter().skip(2).step_by(2).try_for_each(|value| limits.check_value(value))
        }
        _ => Ok(()),
    }
}

fn many(many: MultiCommandRequest) -> RequestPlan {
    RequestPlan::Many(Box::new(many))
}

/// The partitions, and their generation.
fn partitions(terms: &ParseContext<'_>) -> Result<(Partitions, u32), Failure> {
    let generation = terms.node.generation();
    Ok((terms.node.partitions().ok_or(Failure::NotReady)?, generation))
}

fn scan(request: &Request, terms: &ParseContext<'_>) -> Result<RequestPlan, Obstacle> {
    let cursor = cursor(request.word(1)).ok_or(RequestRefusal::InvalidCursor)?;
    let (mut pattern, mut keys, mut only) = (None, SCAN_KEYS, None);
    let mut at = 2;
    while let Some(option) = request.get(at) {
        let is = |name: &str| option.eq_ignore_ascii_case(name.as_bytes());
        let given = request.get(at + 1).ok_or(Refusal::Syntax)?;
        if is("COUNT") {
            let count = integer(given)?;
            if count < 1 {
                return Err(Refusal::Syntax.into());
            }
            keys = u32::try_from(count).unwrap_or(u32::MAX);
        } else if is("MATCH") {
            pattern = request.bytes(at + 1).filter(|pattern| pattern != "*");
        } else if is("TYPE") {
            only = Some(given);
        } else {
            return Err(Refusal::Syntax.into());
        }
        at += 2;
    }
    let is = |name: &str| only.is_some_and(|given| given.eq_ignore_ascii_case(name.as_bytes()));
    let kind = Kind::ALL.into_iter().find(|kind| is(kind.as_str()));
    let cursor =
        if only.is_none() || is("string") || kind.is_some() { cursor } else { Cursor::NOWHERE };
    let scan = Scan::new(partitions(terms)?, cursor, keys.min(SCAN_KEYS_MAX), pattern);
    // A node of an earlier release has only strings.
    let is_filtered = kind.is_some() || is("string") && !terms.node.has_old_wire();
    Ok(many(MultiCommandRequest::Scan(if is_filtered { scan.only(kind) } else { scan })))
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
        return Err(Refusal::Syntax.into());
    }
    if !terms.allows_flush {
        let command = if name == Name::Flushall { "FLUSHALL" } else { "FLUSHDB" };
        return Err(RequestRefusal::FlushNotAllowed { command }.into());
    }
    // A node of an earlier release knows one database only.
    let is_all = name == Name::Flushall && !terms.node.has_old_wire();
    let what = if is_all { SweepOperation::ClearAll } else { SweepOperation::Clear };
    Ok(many(MultiCommandRequest::Sweep(Sweep::new(partitions(terms)?, what))))
}
