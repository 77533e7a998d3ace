//! Interprets a request to the store: checks its sizes, and chooses the commands that serve it.

use std::cell::OnceCell;

use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::planted;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_fronts::{KeyPositions, Limits, Request};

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
use crate::app::Action;
use crate::cursor::Cursor;
use crate::head::Kind;
use crate::long_key;
use crate::record::Expiry;
use crate::redis::parse::{self, Input, Source};
use crate::redis::row::{Handler, PlannedCommand, Row, ScriptCommand, Spread};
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
    /// The time of this turn, once something has needed it.
    pub wall: &'a OnceCell<Wall>,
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
    row: &'static Row,
    request: &Request,
    terms: &ParseContext<'_>,
) -> Result<Option<RequestPlan>, Obstacle> {
    row.check_limits(request, terms.limits)?;
    let gather = |wants| many(MultiCommandRequest::Gather(Gather::new(wants, request.clone())));
    let search = |search| many(MultiCommandRequest::Keys(search));
    let by_op = || Ok(terms.op(row, request)?.map(|op| terms.plan(op)).transpose()?);
    Ok(Some(match row.handler {
        Handler::Spread(_, spread) if !terms.is_one_change(row, request) => match spread {
            Spread::Get => gather(KeyOperation::Values),
            Spread::Put if !request.count().is_multiple_of(2) => {
                gather(KeyOperation::Put(terms.fresh()))
            }
            Spread::Delete if request.count() == 2 => {
                RequestPlan::Single(ReplyFormat::Existed, Action::Delete { key: request.kept(1) })
            }
            Spread::Delete => gather(KeyOperation::Delete),
            Spread::Count if request.count() > 2 => gather(KeyOperation::Exist),
            Spread::Put | Spread::Count => return by_op(),
        },
        Handler::Plan(command) => match command {
            PlannedCommand::Watch => gather(KeyOperation::Watch),
            PlannedCommand::Scan => scan(request, terms)?,
            PlannedCommand::Keys => {
                search(KeySearch::matching(partitions(terms)?, request.kept(1)))
            }
            PlannedCommand::Randomkey => {
                search(KeySearch::any(partitions(terms)?, terms.node.random()))
            }
            PlannedCommand::Dbsize => many(MultiCommandRequest::Sweep(Sweep::new(
                partitions(terms)?,
                SweepOperation::Count,
            ))),
            PlannedCommand::Flushall => flush(true, request, terms)?,
            PlannedCommand::Flushdb => flush(false, request, terms)?,
        },
        Handler::Spread(..)
        | Handler::Parse(_)
        | Handler::Script(_)
        | Handler::Run(_)
        | Handler::RunOnKeys(_) => return by_op(),
        Handler::Level(_) | Handler::Session(_) => return Ok(None),
    }))
}

impl ParseContext<'_> {
    /// Parses a command that may be part of a transaction; `None` for any other.
    #[inline]
    pub fn op(&self, row: &'static Row, request: &Request) -> Result<Option<Op>, CommandError> {
        let (scripts, input) =
            (self.scripts, Input { row, source: Source::Client(request), wall: self.wall() });
        let Handler::Script(command) = row.handler else { return input.op() };
        let call = match command {
            ScriptCommand::BySource => {
                let call = parse::call(&input, || Ok(request.kept(1)))?;
                if let Err(error) = scripts.add(&call.source) {
                    return Ok(Some(Op::Say(error)));
                }
                call
            }
            ScriptCommand::ByDigest => {
                parse::call(&input, || scripts.find(request.word(1)).ok_or(CommandError::NoScript))?
            }
            ScriptCommand::Manage => return Ok(Some(Op::Say(scripts.command(request)))),
        };
        Ok(Some(Op::Eval(call.into())))
    }

    /// Whether a request names several keys that have one hash tag, in a namespace that has changes.
    fn is_one_change(&self, row: &'static Row, request: &Request) -> bool {
        let mut positions =
            row.spec.keys.of(request).map(|at| long_key::position(request.word(at)));
        request.count() > if row.spec.keys == KeyPositions::Pairs { 3 } else { 2 }
            && positions.next().is_some_and(|first| positions.all(|other| other == first))
            && !self.namespace.is_weak
            && planted!("keys-of-a-tag-go-one-by-one", !self.node.has_old_wire(), false)
    }

    /// Parses a command of a transaction. An error that Redis would have too becomes its reply.
    pub fn queued_op(&self, row: &'static Row, request: &Request) -> Result<Op, CommandError> {
        match self.op(row, request) {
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
            op => match Chain::of(&op, self.fresh(), self.wall())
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
        let position =
            position.unwrap_or_else(|| Key::new(&self.wall().0.to_be_bytes()).position());
        let (sizes, ttl_ms) = (self.limits.sizes(), self.namespace.settings.ttl_ms);
        let program = Program { position, watched, ops, sizes, ttl_ms };
        program.check_size()?;
        Ok(program)
    }

    fn wall(&self) -> Wall {
        *self.wall.get_or_init(|| self.node.wall())
    }

    /// The expiry time of a value for which a command names none.
    fn fresh(&self) -> Option<Expiry> {
        Ttl::Namespace.expiry(&self.namespace.settings, self.wall())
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

fn flush(
    of_all: bool,
    request: &Request,
    terms: &ParseContext<'_>,
) -> Result<RequestPlan, Obstacle> {
    let is_known = |option: &[u8]| {
        option.eq_ignore_ascii_case(b"ASYNC") || option.eq_ignore_ascii_case(b"SYNC")
    };
    if request.count() > 2 || !request.get(1).is_none_or(is_known) {
        return Err(Refusal::Syntax.into());
    }
    if !terms.allows_flush {
        let command = if of_all { "FLUSHALL" } else { "FLUSHDB" };
        return Err(RequestRefusal::FlushNotAllowed { command }.into());
    }
    // A node of an earlier release knows one database only.
    let is_all = of_all && !terms.node.has_old_wire();
    let what = if is_all { SweepOperation::ClearAll } else { SweepOperation::Clear };
    Ok(many(MultiCommandRequest::Sweep(Sweep::new(partitions(terms)?, what))))
}
