//! `EXEC`: runs the commands of a transaction.
//!
//! If all their keys have one hash tag, they are one change. Otherwise each run of commands with one tag
//! is a change, and these follow each other in order. A command with keys of several tags is split.
//!
//! If we refuse a command that Redis would run, its change has no effect, and no later one is sent.

use std::collections::VecDeque;

use bytes::Bytes;
use peer_ring_core::failure::Failure;
use peer_ring_fronts::Writer;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::resp::failure::fail;
use peer_ring_fronts::resp::{Effect, failure};

use super::node::NodeRequests;
use super::parse::ParseContext;
use super::refusal::RequestRefusal;
use super::reply_format::StoreResult;
use crate::app::{Action, Reply};
use crate::redis::{
    CommandError, KeyOp, Op, Program, Query, TRANSACTION, Value, Watched, position,
};

/// A transaction in flight.
pub struct Exec {
    unsent: VecDeque<Program>,
    is_waiting: bool,
    /// The places of the scripts in the last change that was sent.
    scripts: Vec<usize>,
    /// For each command, how its reply is made from those of its parts.
    joins: Vec<Join>,
    replies: Vec<Value>,
    held_bytes: usize,
    end: Option<End>,
    /// What the commands of modules do, once all others have run, each with its place among the commands.
    effects: Vec<(usize, Effect)>,
}

#[derive(Clone, Copy)]
enum Join {
    /// The command was not split.
    Whole,
    Array(usize),
    Sum(usize),
    Ok(usize),
}

/// Why a transaction has not run to its end.
enum End {
    WatchedChanged,
    Failed(Failure),
    /// A command has met a limit, or the store has rejected it, with this error.
    Aborted(Bytes),
}

impl Exec {
    /// # Errors
    /// Keys are watched or a command cannot be split, and they have several hash tags. Or a change would be too large.
    pub fn new(
        ops: Vec<Op>,
        watched: Vec<Watched>,
        terms: &ParseContext<'_>,
    ) -> Result<Self, RequestRefusal> {
        let mut runs: Vec<(Option<u64>, Vec<Op>)> = Vec::new();
        if !watched.is_empty() {
            let keys = watched.iter().map(|it| &it.key).chain(ops.iter().flat_map(Op::keys));
            runs.push((position(keys)?, vec![Op::Say(TRANSACTION)]));
        }
        let (joins, parts): (Vec<_>, Vec<_>) =
            ops.into_iter().map(split).collect::<Result<_, _>>()?;
        for op in parts.into_iter().flatten() {
            let own = position(op.keys())?;
            match runs.last_mut().filter(|(shared, _)| shared.zip(own).is_none_or(|(a, b)| a == b))
            {
                Some((shared, ops)) => {
                    *shared = shared.or(own);
                    ops.push(op);
                }
                None => runs.push((own, vec![Op::Say(TRANSACTION), op])),
            }
        }
        let mut watched = Some(watched);
        let program = |(at, ops)| terms.program(at, ops, watched.take().unwrap_or_default());
        let unsent = runs.into_iter().map(program).collect::<Result<_, _>>()?;
        Ok(Self {
            unsent,
            is_waiting: false,
            scripts: Vec::new(),
            joins,
            replies: Vec::new(),
            held_bytes: 0,
            end: None,
            effects: Vec::new(),
        })
    }

    pub fn followed_by(self, effects: Vec<(usize, Effect)>) -> Self {
        Self { effects, ..self }
    }

    /// Hands the effects over, if all commands have run.
    pub fn take_effects(&mut self) -> Vec<(usize, Effect)> {
        let has_run = self.is_done() && self.end.is_none();
        if has_run { std::mem::take(&mut self.effects) } else { Vec::new() }
    }

    /// The place among the commands of the first script in the last change that was sent.
    pub fn first_script(&self) -> usize {
        self.commands_in(self.replies.len() + self.scripts.first().map_or(0, |at| at - 1))
    }

    /// Sends the next change.
    pub fn ask(&mut self, requests: &mut NodeRequests<'_>) {
        if let Some(program) = self.unsent.pop_front() {
            self.is_waiting = true;
            let places = 0..program.ops.len();
            self.scripts = places.filter(|at| matches!(program.ops[*at], Op::Eval(_))).collect();
            requests.ask(0, Action::Redis(program.into()));
        }
    }

    pub fn answer(&mut self, answer: StoreResult, requests: &mut NodeRequests<'_>) {
        self.is_waiting = false;
        self.end = match answer {
            Ok(Reply::Redis(Some(replies))) => match replies.first() {
                Some(Value::Error(why)) => Some(End::Aborted(why.clone())),
                Some(_) | None => {
                    replies.into_iter().skip(1).for_each(|reply| self.keep(reply, requests));
                    return self.ask(requests);
                }
            },
            Ok(Reply::Redis(None)) => Some(End::WatchedChanged),
            Ok(Reply::Rejected(why)) => Some(End::Aborted(why.to_string().into())),
            Ok(_) => Some(End::Failed(Failure::BadCommand)),
            Err(failure) => Some(End::Failed(failure)),
        };
        self.unsent.clear();
    }

    fn keep(&mut self, mut reply: Value, requests: &mut NodeRequests<'_>) {
        let bytes_max = requests.flow.values_bytes_max();
        if matches!(reply, Value::Bulk(_) | Value::Array(_) | Value::Shaped(..))
            && self.held_bytes + reply.bytes() > bytes_max as usize
        {
            reply = CommandError::ReplyTooLarge(bytes_max.into()).into();
        }
        self.held_bytes += reply.bytes();
        requests.flow.hold(reply.bytes());
        self.replies.push(reply);
    }

    pub fn scripts(&self) -> &[usize] {
        &self.scripts
    }

    /// Whether changes remain to be sent.
    pub fn has_more(&self) -> bool {
        !self.unsent.is_empty()
    }

    pub fn is_done(&self) -> bool {
        !self.is_waiting && !self.has_more()
    }

    pub fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    pub fn write(self, writer: &mut Writer<'_>) -> Outcome {
        match &self.end {
            None => {
                writer.array(self.joins.len());
                let mut replies = self.replies.into_iter();
                self.joins.iter().for_each(|join| writer.value(&join.reply(&mut replies)));
            }
            Some(End::WatchedChanged) => writer.null_array(),
            Some(End::Failed(failure)) if self.replies.is_empty() => return fail(failure, writer),
            Some(End::Failed(failure)) => {
                writer
                    .error(failure::code(failure), format_args!("{failure}; {}", self.progress()));
                return Outcome::Failed;
            }
            Some(End::Aborted(why)) => {
                let why = String::from_utf8_lossy(why);
                match self.replies.is_empty() {
                    true => writer.error(
                        "EXECABORT",
                        format_args!("Transaction discarded because of: {why}"),
                    ),
                    false => writer.error("ERR", format_args!("{why}; {}", self.progress())),
                }
                return Outcome::Refused;
            }
        }
        Outcome::Done
    }

    fn progress(&self) -> String {
        let done = self.commands_in(self.replies.len());
        format!("the first {done} of {} commands have run", self.joins.len())
    }

    /// How many whole commands the first `parts` are.
    fn commands_in(&self, parts: usize) -> usize {
        let ends = self.joins.iter().scan(0, |parts, join| {
            *parts += join.parts();
            Some(*parts)
        });
        ends.filter(|end| *end <= parts).count()
    }
}

/// Splits a command into parts that each have one hash tag.
fn split(op: Op) -> Result<(Join, Vec<Op>), CommandError> {
    let Err(error) = position(op.keys()) else {
        return Ok((Join::Whole, vec![op]));
    };
    let count = op.keys().count();
    let exists = |key| Op::Key(key, KeyOp::Read(Query::Exists));
    Ok(match op {
        Op::Values(keys) => {
            (Join::Array(count), keys.into_iter().map(|key| Op::Values(vec![key])).collect())
        }
        Op::Count(keys) => (Join::Sum(count), keys.into_iter().map(exists).collect()),
        Op::Delete(keys) => {
            (Join::Sum(count), keys.into_iter().map(|key| Op::Delete(vec![key])).collect())
        }
        Op::SetAll { pairs, only_new: false } => {
            let set = |pair| Op::SetAll { pairs: vec![pair], only_new: false };
            (Join::Ok(count), pairs.into_iter().map(set).collect())
        }
        _ => return Err(error),
    })
}

impl Join {
    fn parts(self) -> usize {
        match self {
            Self::Whole => 1,
            Self::Array(parts) | Self::Sum(parts) | Self::Ok(parts) => parts,
        }
    }

    fn reply(self, replies: &mut impl Iterator<Item = Value>) -> Value {
        let mut parts: Vec<_> = replies.take(self.parts()).collect();
        if let Some(at) = parts.iter().position(|part| matches!(part, Value::Error(_))) {
            return parts.swap_remove(at);
        }
        match self {
            Self::Whole => parts.pop().unwrap_or(Value::Null),
            Self::Array(_) => {
                let only = |part| match part {
                    Value::Array(mut values) => values.pop().unwrap_or(Value::Null),
                    other => other,
                };
                Value::Array(parts.into_iter().map(only).collect())
            }
            Self::Sum(_) => {
                Value::count(parts.iter().filter(|it| **it == Value::Integer(1)).count())
            }
            Self::Ok(_) => Value::OK,
        }
    }
}
