//! Encodes an actor's turns as entries, in a reused buffer.

use peer_ring_core::actor::Now;
use peer_ring_core::id::ActorId;

use crate::flight::entry::{TurnOutcome, put_actor, put_now, put_outcome};
use crate::flight::{Digest, Digested, Recorded, input, record};

/// The maximum buffer capacity retained between entries. Large commands are rare.
const KEPT_BYTES_MAX: usize = 64 * 1024;

/// Encodes one actor's turns as entries.
#[derive(Debug)]
pub struct Recorder {
    actor: ActorId,
    record: Vec<u8>,
    scratch: Vec<u8>,
}

impl Recorder {
    /// A recorder for the turns of `actor`.
    #[must_use]
    pub fn new(actor: ActorId) -> Self {
        Self { actor, record: Vec::new(), scratch: Vec::new() }
    }

    /// The recorded actor.
    #[must_use]
    pub fn actor(&self) -> ActorId {
        self.actor
    }

    /// Begins an entry, before the actor receives the input. `input` is `None` for an expired
    /// deadline.
    pub fn begin<I: Recorded>(&mut self, now: Now, input: Option<&I>) {
        for room in [&mut self.record, &mut self.scratch] {
            room.clear();
            room.shrink_to(KEPT_BYTES_MAX);
        }
        self.record.extend_from_slice(&[0; record::HEAD_BYTES]);
        put_actor(&mut self.record, self.actor);
        put_now(&mut self.record, now);
        match input {
            Some(input) => input.lay_down(&mut self.record),
            None => input::put_wake(&mut self.record),
        }
    }

    /// Ends the current entry, before the actor's orders are executed. Returns the entry's record.
    pub fn end<'a, O: Digested + 'a>(
        &mut self,
        orders: impl ExactSizeIterator<Item = &'a O>,
        is_panicked: bool,
    ) -> &[u8] {
        let digest = Digest::of(orders, &mut self.scratch);
        put_outcome(&mut self.record, TurnOutcome { digest, is_panicked });
        record::seal(&mut self.record);
        &self.record
    }
}
