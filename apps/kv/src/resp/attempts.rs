//! A request that is tried until it finds something: a blocking command, or a pop or read on keys of several hash tags.
//!
//! Each **attempt** is a change that runs the command once, without waiting. Keys of several tags are tried one by
//! one, in order. Nothing is held at the owners between attempts, so a failover loses no waiter.

use std::time::{Duration, Instant};

use bytes::Bytes;
use peer_ring::{Failure, Handle};
use peer_ring_fronts::KeyPositions;
use peer_ring_kv_core::resp::parse::ParseContext;

use crate::app::{Action, Command, Kv, Quorum, Reply};
use crate::namespace::Namespace;
use crate::redis::collections::blocking::{Read, one_by_one, timeout};
use crate::redis::command::named;
use crate::redis::row::Row;
use crate::redis::{CommandError, Op, Program, Shape, Value, Words, position};
use crate::waiters::Waiter;

/// After so long without an answer, or if no write has caused it, an attempt begins with a read. The owners may be out
/// of reach by then, and an attempt that fails may have taken an element.
const PROBES_AFTER: Duration = Duration::from_millis(500);

/// The most keys of a request. Each is a waiter's entry, a cast, and perhaps an attempt of its own.
pub(super) const KEYS_MAX: usize = 10_000;

/// A request between its attempts.
pub(super) struct Attempts {
    pub row: &'static Row,
    /// How long it waits, if at all. Zero is for ever.
    pub timeout: Option<Duration>,
    namespace: Namespace,
    whole: Words,
    /// What its programs have in common.
    blank: Program,
    /// When the owners last answered a whole round, or when the request came.
    answered_at: Instant,
}

impl Attempts {
    /// `None` if one change serves the command, or tells what is wrong with it.
    pub fn of(
        row: &'static Row,
        words: &Words,
        namespace: &Namespace,
        terms: &ParseContext<'_>,
    ) -> Option<Self> {
        let timeout = row.takes_attempts.then(|| timeout(row, &words.words).ok()).flatten()?;
        let is_needed = match position(words.keys()) {
            Ok(position) => position.is_some() && timeout.is_some(),
            Err(_) => one_by_one(row, words).is_some(),
        };
        let blank =
            is_needed.then(|| terms.program(Some(0), Vec::new(), Vec::new()).ok()).flatten()?;
        Some(Self {
            row,
            timeout,
            namespace: namespace.clone(),
            whole: words.clone(),
            blank,
            answered_at: Instant::now(),
        })
    }

    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.whole.keys()
    }

    /// Enters it among the node's waiters.
    pub fn waiter(&self, handle: &Handle<Kv>) -> Waiter {
        let turn = match self.read() {
            Some(read) => read.group.map(|at| &self.whole.words[at][..]),
            None => Some(self.row.spec.group.as_str().as_bytes()),
        };
        Waiter::enter(handle, &self.namespace, self.whole.keys(), turn)
    }

    /// Tries all keys once. `None` if there is nothing yet.
    pub async fn round(
        &mut self,
        handle: &Handle<Kv>,
        waiter: Option<&Waiter>,
    ) -> Result<Option<Value>, Failure> {
        self.fix_ids(handle).await?;
        let has_several_tags = position(self.whole.keys()).is_err();
        let parts = has_several_tags.then(|| one_by_one(self.row, &self.whole)).flatten();
        let (mut streams, mut trouble) = (Vec::new(), None);
        let probes = self.answered_at.elapsed() > PROBES_AFTER
            || waiter.is_some_and(|it| it.was_polled_since(self.answered_at));
        for part in parts.unwrap_or_else(|| vec![self.whole.clone()]) {
            match self.attempt(handle, part, probes).await {
                Ok(Value::Null | Value::NullArray) => {}
                Ok(Value::Shaped(Shape::Keyed, more)) => streams.extend(more),
                // What a group has been given must reach its consumer.
                Ok(_) | Err(_) if !streams.is_empty() => break,
                Ok(reply) => return Ok(Some(reply)),
                Err(failure) if failure.may_have_happened() => return Err(failure),
                Err(failure) => trouble = Some(failure),
            }
        }
        match trouble {
            _ if !streams.is_empty() => Ok(Some(Value::Shaped(Shape::Keyed, streams))),
            Some(failure) => Err(failure),
            None => {
                self.answered_at = Instant::now();
                Ok(None)
            }
        }
    }

    async fn attempt(
        &self,
        handle: &Handle<Kv>,
        part: Words,
        probes: bool,
    ) -> Result<Value, Failure> {
        if let Some(key) = part.keys().next().filter(|_| probes && self.row.writes()) {
            self.ask(handle, Words::new(named("llen"), vec!["LLEN".into(), key.clone()])).await?;
        }
        self.ask(handle, part).await
    }

    /// Replaces each `$` of an `XREAD` by the id of the stream's last entry. Otherwise each attempt would begin anew.
    async fn fix_ids(&mut self, handle: &Handle<Kv>) -> Result<(), Failure> {
        let keys = self
            .read()
            .filter(|read| read.group.is_none())
            .map(|read| read.keys)
            .unwrap_or_default();
        for (key, id) in keys.clone().map(|at| (at, at + keys.len())) {
            if self.whole.words[id] == "$" {
                let mut last = ["XREVRANGE", "", "+", "-", "COUNT", "1"].map(Bytes::from);
                last[1] = self.whole.words[key].clone();
                let entries = self.ask(handle, Words::new(named("xrevrange"), last.into())).await?;
                self.whole.words[id] = first_string(entries).unwrap_or_else(|| "0".into());
            }
        }
        Ok(())
    }

    async fn ask(&self, handle: &Handle<Kv>, words: Words) -> Result<Value, Failure> {
        let position = position(words.keys()).ok().flatten().unwrap_or_default();
        let writes = words.writes();
        let program =
            Program { position, ops: vec![Op::Collection(words.into())], ..self.blank.clone() };
        if let Err(too_large) = program.check_size() {
            return Ok(CommandError::from(too_large).into());
        }
        let action = Action::Redis(program.into());
        match handle
            .ask(Command { namespace: self.namespace.clone(), quorum: Quorum::default(), action })
            .await
            .map_err(|failure| if writes { failure } else { failure.without_effect() })?
        {
            Reply::Redis(Some(mut replies)) => replies.pop().ok_or(Failure::BadCommand),
            Reply::Rejected(why) => Ok(CommandError::Coded("ERR", why.to_string()).into()),
            _ => Err(Failure::BadCommand),
        }
    }

    fn read(&self) -> Option<Read> {
        (self.row.spec.keys == KeyPositions::Streams)
            .then(|| Read::parse(self.row, &self.whole.words).ok())?
    }
}

fn first_string(reply: Value) -> Option<Bytes> {
    match reply {
        Value::Array(elements) => first_string(elements.into_iter().next()?),
        Value::Bulk(bytes) => Some(bytes),
        _ => None,
    }
}
