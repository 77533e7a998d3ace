//! Closing the registers while the ring is [paused](crate::ring::Ring::is_paused).
//!
//! No proposer takes a command under a paused layout. The first slot of its ballot finishes what earlier
//! layouts have left, and the second is empty. Who accepts the second has applied the first. So once a
//! second slot is decided, every write is in the tables of a majority, and nothing more can be decided.

use std::time::Duration;

use crate::actor::{Now, Outbox};
use crate::change::{Register, Slot};
use crate::replica::{Out, ReplicaStore};

/// How soon an acceptor asks for a register to be closed if the primary has not done so, and the longest wait until it asks
/// again. Thousands of registers are closed at once, and each request adds to that work.
const ASK_AFTER_MIN: Duration = Duration::from_millis(100);
const ASK_AFTER_MAX: Duration = Duration::from_millis(800);

impl ReplicaStore {
    /// The registers that this replica does not know to be closed, if the ring is paused.
    pub(super) fn open_registers(&self) -> impl Iterator<Item = u8> {
        let ring = self.place.ring().filter(|ring| ring.is_paused());
        let is_open = move |Register { n, slot, undecided, .. }: &&Register| {
            let is_in_use = ring.is_some_and(|ring| ring.register(*n) == *n);
            let decided = slot.number.saturating_sub(undecided.is_some().into());
            let is_closed = slot.ballot.epoch() == self.place.layout_epoch() && decided >= 2;
            is_in_use
                && *slot != Slot::default()
                && crate::planted!("registers-stay-open", !is_closed, false)
        };
        self.acceptor.registers.0.iter().filter(is_open).map(|register| register.n)
    }

    /// Begins to close the registers, if its new layout is paused.
    pub(super) fn begin_closing(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.place.is_paused() && self.place.is_primary(self.seat) {
            self.open_registers().for_each(|n| out.push(Out::Unsettled { n }));
        }
        self.plan_closing(now, ASK_AFTER_MIN);
    }

    /// Has an empty batch decided in each open register, if that is due.
    pub(super) fn wake_closing(&mut self, now: Now, out: &mut Outbox<Out>) {
        if let Some((_, pause)) = self.acceptor.closes.filter(|(at, _)| *at <= now.tick) {
            self.open_registers().for_each(|n| out.push(Out::Unsettled { n }));
            self.plan_closing(now, ASK_AFTER_MAX.min(pause * 2));
        }
    }

    fn plan_closing(&mut self, now: Now, pause: Duration) {
        self.acceptor.closes = self.place.is_paused().then(|| (now.tick + pause, pause));
    }

    /// Gives the receipts of the register `n` to the one that takes over from it after the pause.
    pub(super) fn pass_receipts_on(&mut self, now: Now, n: u8) {
        let Some(next) =
            self.place.ring().filter(|it| it.is_paused()).map(|it| it.next_register(n))
        else {
            return;
        };
        if next != n && crate::planted!("receipts-stay-behind", self.place.is_among(next), false) {
            let register = self.acceptor.registers.entry(n).bequest();
            self.acceptor.registers.entry(next).inherit(now.tick, &register);
        }
    }
}
