//! Closing the registers while the ring is [paused](crate::ring::Ring::is_paused).
//!
//! No proposer takes a command under a paused layout. The first slot of its ballot finishes what earlier
//! layouts have left, and the second is empty. Who accepts the second has applied the first. So once a
//! second slot is decided, every write is in the tables of a majority, and nothing more can be decided.

use std::time::Duration;

use crate::actor::{Now, Outbox};
use crate::change::{Register, Slot};
use crate::replica::{Out, ReplicaStore};

/// How soon an acceptor asks again for a register to be closed.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(100);

impl ReplicaStore {
    /// The registers that this replica does not know to be closed, if the ring is paused.
    pub(super) fn open_registers(&self) -> impl Iterator<Item = u8> {
        let ring = self.place.ring().filter(|ring| ring.is_paused());
        let is_open = move |Register { n, slot, undecided, .. }: &&Register| {
            let is_in_use = ring.is_some_and(|ring| ring.register(*n) == *n);
            let decided = slot.number.saturating_sub(undecided.is_some().into());
            let is_closed = slot.ballot.epoch() == self.place.layout_epoch() && decided >= 2;
            is_in_use && *slot != Slot::default() && !is_closed
        };
        let registers = self.acceptor.registers.0.iter().filter(is_open);
        registers.filter(|_| !crate::planted!("registers-stay-open")).map(|register| register.n)
    }

    /// Has an empty batch decided in each open register.
    pub(super) fn close_registers(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.open_registers().for_each(|n| out.push(Out::Unsettled { n }));
        self.acceptor.close_at = self.place.is_paused().then(|| now.tick + ASK_AGAIN_AFTER);
    }

    /// Gives the receipts of the register `n` to the one that takes over from it after the pause.
    pub(super) fn pass_receipts_on(&mut self, now: Now, n: u8) {
        let Some(next) =
            self.place.ring().filter(|it| it.is_paused()).map(|it| it.next_register(n))
        else {
            return;
        };
        if next != n && self.place.is_among(next) && !crate::planted!("receipts-stay-behind") {
            let register = self.acceptor.registers.entry(n).bequest();
            self.acceptor.registers.entry(next).inherit(now.tick, &register);
        }
    }
}
