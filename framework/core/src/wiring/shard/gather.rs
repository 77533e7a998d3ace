//! Commands that arrive together take their steps together.
//!
//! One command passes through more code than a processor's instruction cache holds. If many take each step before
//! any takes the next, that code is fetched once for all of them. They also share one order to persist.
//!
//! Messages between two inner actors keep their order, but those of different commands interleave. Only clients'
//! commands and their messages are put off. Any other input first releases them, so they never meet another ring.
//!
//! On a short cut an input has one step, which it takes at once unless others wait. Only the end of the turn is put off.

use std::time::Duration;

use crate::actor::{Actor, Instant, Now, Outbox};
use crate::coordinator;
use crate::peer::{Body, Request};
use crate::shard::message::{ShardIn, ShardOut};
use crate::wiring::shard::{Shard, Step};

/// The most inputs that go together. The data of more would leave the cache between their steps.
const STEPS_MAX: usize = 32;

/// Inputs further apart do not go together, since all get the time of the last. A process may have been
/// stopped in between, and a command whose time has run out must not get a fresh stamp.
const APART_MAX: Duration = Duration::from_millis(1);

/// When the inputs arrived whose steps are put off.
#[derive(Clone, Copy)]
pub(super) struct Gathered {
    first: Instant,
    pub last: Now,
}

impl Shard {
    #[inline]
    pub(super) fn may_gather(&self, input: &ShardIn) -> bool {
        let is_of_a_command = match input {
            ShardIn::Ask { .. } => true,
            ShardIn::Peer { message, .. } => match &message.body {
                // It must find the command that it is for.
                Body::Request { request: Request::Cancel { .. }, .. } => false,
                Body::Request { id, .. } | Body::Response { id, .. } => !id.is_background(),
                _ => false,
            },
            _ => false,
        };
        // Evictions keep pace with the writes only if they come between any two.
        let evicts = self.persistence.has_cache() || self.memory.evicts_keys();
        is_of_a_command && !evicts && !self.repartitioning.is_waiting()
    }

    /// Whether the step of an input is taken at once.
    #[inline]
    pub(super) fn steps_at_once(&self) -> bool {
        self.gathered.is_some() && self.steps.is_empty() && self.coordinator.takes_short_cuts()
    }

    /// Gives the coordinator an input, at once or in its turn.
    #[inline(always)]
    pub(super) fn for_coordinator(
        &mut self,
        now: Now,
        input: coordinator::In,
        out: &mut Outbox<ShardOut>,
    ) {
        match self.steps_at_once() {
            true => self.tell_coordinator(now, input, out),
            false => self.steps.push_back(Step::Coordinator(input)),
        }
    }

    #[inline]
    pub(super) fn put_off(&mut self, now: Now, input: ShardIn, out: &mut Outbox<ShardOut>) {
        if self.gathered.is_some_and(|it| now.tick > it.first + APART_MAX) {
            self.release(out);
        }
        let first = self.gathered.map_or(now.tick, |it| it.first);
        self.gathered = Some(Gathered { first, last: now });
        // Without short cuts, all that this may say is a refusal, which does not wait for a disk.
        let is_gated = self.persistence.is_on() && self.coordinator.takes_short_cuts();
        let mut outputs = is_gated.then(|| std::mem::take(&mut self.from_turn));
        let said = outputs.as_mut().unwrap_or(out);
        match input {
            ShardIn::Ask { caller, ask } => {
                self.for_coordinator(now, coordinator::In::Ask { caller, ask }, said)
            }
            ShardIn::Peer { from, message } => self.peer(now, from, message, said),
            _ => unreachable!("only commands and their messages are put off"),
        }
        if let Some(outputs) = outputs {
            self.from_turn = outputs;
        }
        if self.steps.len() >= STEPS_MAX {
            self.release(out);
        }
    }
}
