//! The logic of DNS discovery: takes responses and time, and emits facts and queries.
//!
//! A node is either *listed* or *left out since* some time. Only a response that lists other nodes
//! can remove it, and only after all responses for `forget_after_ms` have omitted it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use peer_ring_core::actor::{Actor, Instant, Now, Outbox};
use peer_ring_core::id::NodeName;
use peer_ring_core::membership::{Fact, Sighting};
use peer_ring_core::planted;

/// The inputs of a directory.
#[derive(Clone, Debug, PartialEq)]
pub enum In {
    /// A query completed or failed.
    Answered {
        /// The result.
        answer: LookupResult,
        /// A random factor from 0.5 to 1, so that nodes do not all retry at once.
        jitter: f64,
    },
}

/// The result of a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LookupResult {
    /// There are these nodes, at one or more addresses each.
    Listed {
        /// The nodes.
        nodes: BTreeMap<NodeName, BTreeSet<String>>,
        /// How long the result is valid.
        ttl: Duration,
        /// Whether all lookups succeeded. If not, no node counts as left out, and the query is
        /// retried with the same backoff as after a failure.
        is_whole: bool,
    },
    /// There are no records.
    Nothing,
    /// There is no answer, or it is an error.
    Failed,
}

/// The outputs of a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Out {
    /// Run the query and report the result with [`In::Answered`].
    Ask,
    /// Report this fact.
    Fact(Fact),
}

/// When a directory queries, and how long results stay valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueryTiming {
    /// The bounds on the TTL after which records are queried again.
    pub ttl: RangeInclusive<Duration>,
    /// The shortest and the longest pause after failures.
    pub pauses: (Duration, Duration),
    /// A node is lost after responses have omitted it for this long.
    pub forget_after: Duration,
    /// After this long without any record, a node assumes that it is the first.
    pub settle_after: Duration,
}

impl QueryTiming {
    /// The time until the next query, for records with this TTL.
    #[must_use]
    pub fn within_bounds(&self, ttl: Duration) -> Duration {
        ttl.clamp(*self.ttl.start(), *self.ttl.end())
    }
}

/// Tracks the known nodes and schedules queries.
pub struct Directory {
    pace: QueryTiming,
    nodes: BTreeMap<NodeName, ListedNode>,
    /// The time of the next query; `None` while a query is in flight.
    ask_at: Option<Instant>,
    pause: Duration,
    started_at: Option<Instant>,
    is_settled: bool,
}

struct ListedNode {
    address: String,
    left_out_since: Option<Instant>,
}

impl Directory {
    /// An empty directory.
    #[must_use]
    pub fn new(pace: QueryTiming) -> Self {
        Self {
            pace,
            nodes: BTreeMap::new(),
            ask_at: Some(Instant::default()),
            pause: Duration::ZERO,
            started_at: None,
            is_settled: false,
        }
    }

    fn answered(&mut self, now: Instant, answer: LookupResult, jitter: f64, out: &mut Outbox<Out>) {
        let wait = match answer {
            LookupResult::Listed { nodes, ttl, is_whole } => {
                if is_whole {
                    self.leave_out(now, &nodes, out);
                }
                nodes.into_iter().for_each(|(name, found)| self.see(name, &found, out));
                let ttl = self.pace.within_bounds(ttl);
                if is_whole {
                    self.settle(out);
                    self.pause = Duration::ZERO;
                    ttl
                } else {
                    self.settle_in_time(now, out);
                    self.back_off(jitter).min(ttl)
                }
            }
            LookupResult::Nothing => {
                self.settle_in_time(now, out);
                self.back_off(jitter)
            }
            LookupResult::Failed if planted!("failure-is-last") => return,
            LookupResult::Failed => self.back_off(jitter),
        };
        self.ask_at = Some(now + wait);
    }

    /// Marks the nodes that a complete list omits, and removes those omitted for `forget_after`.
    fn leave_out(
        &mut self,
        now: Instant,
        listed: &BTreeMap<NodeName, BTreeSet<String>>,
        out: &mut Outbox<Out>,
    ) {
        let forget_after = self.pace.forget_after;
        self.nodes.retain(|name, node| {
            if listed.contains_key(name) {
                return true;
            }
            let since = *node.left_out_since.get_or_insert(now);
            let stays = now < since + forget_after;
            if !stays {
                out.push(Out::Fact(Fact::Lost(name.clone())));
            }
            planted!("forgotten-unseen", stays, true)
        });
    }

    /// Records a listed node. If it has several addresses, the previously reported one is
    /// preferred.
    fn see(&mut self, name: NodeName, found: &BTreeSet<String>, out: &mut Outbox<Out>) {
        let Some(first) = found.first() else { return };
        let node = self
            .nodes
            .entry(name.clone())
            .or_insert_with(|| ListedNode { address: String::new(), left_out_since: None });
        node.left_out_since = None;
        if !found.contains(&node.address) {
            node.address.clone_from(first);
            out.push(Out::Fact(Fact::Seen(Sighting::new(name, first.as_str()))));
        }
    }

    /// Settles once the wait for a fuller response has lasted `settle_after`.
    fn settle_in_time(&mut self, now: Instant, out: &mut Outbox<Out>) {
        if self.started_at.is_some_and(|start| now >= start + self.pace.settle_after) {
            self.settle(out);
        }
    }

    fn settle(&mut self, out: &mut Outbox<Out>) {
        if !std::mem::replace(&mut self.is_settled, true) {
            out.push(Out::Fact(Fact::Settled));
        }
    }

    fn back_off(&mut self, jitter: f64) -> Duration {
        let (least, most) = self.pace.pauses;
        self.pause = (self.pause * 2).clamp(least, most);
        self.pause.mul_f64(jitter)
    }
}

impl Actor for Directory {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match input {
            In::Answered { answer, jitter } => self.answered(now.tick, answer, jitter, out),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.ask_at
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.started_at.get_or_insert(now.tick);
        if self.ask_at.is_some_and(|at| at <= now.tick) {
            self.ask_at = None;
            out.push(Out::Ask);
        }
    }
}

#[cfg(test)]
mod tests;
