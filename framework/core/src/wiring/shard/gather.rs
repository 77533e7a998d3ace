//! Commands that arrive together take their steps together.
//!
//! One command passes through more code than a processor's instruction cache holds. If many take each step before
//! any takes the next, that code is fetched once for all of them. They also share one order to persist.
//!
//! Messages between two inner actors keep their order, but those of different commands interleave. Only clients'
//! commands and their messages are put off. Any other input first releases them, so they never meet another ring.

use std::time::Duration;

use crate::actor::{Actor, Instant, Now, Outbox};
use crate::peer::{Body, Request};
use crate::shard::message::{ShardIn, ShardOut};
use crate::wiring::shard::Shard;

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

    pub(super) fn put_off(&mut self, now: Now, input: ShardIn, out: &mut Outbox<ShardOut>) {
        if self.gathered.is_some_and(|it| now.tick.since(it.first) > APART_MAX) {
            self.release(out);
        }
        let first = self.gathered.map_or(now.tick, |it| it.first);
        self.gathered = Some(Gathered { first, last: now });
        // All that this may say is a refusal, which does not wait for a disk.
        self.begin_input(now, input, out);
        if self.steps.len() >= STEPS_MAX {
            self.release(out);
        }
    }
}
