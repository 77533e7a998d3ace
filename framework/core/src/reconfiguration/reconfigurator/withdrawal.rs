//! A node that is told to leave before it knows of a ring that admits it.
//!
//! The members may have admitted it already, and would then wait for it. So it stays until it would have heard of that.

use std::collections::BTreeSet;

use crate::actor::Instant;
use crate::id::Seat;
use crate::ring::Ring;

pub(super) struct Withdrawal {
    /// Until when it waits for a ring that was being decided.
    until: Option<Instant>,
    /// The peers that have since told it of no later ring than its own.
    heard: BTreeSet<Seat>,
}

impl Withdrawal {
    pub fn lasting(until: Instant) -> Self {
        Self { until: Some(until), heard: BTreeSet::new() }
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.until
    }

    /// Returns whether its time has just run out.
    pub fn wake(&mut self, now: Instant) -> bool {
        self.until.take_if(|at| *at <= now).is_some()
    }

    /// Returns whether `peer` is heard for the first time.
    pub fn hear(&mut self, peer: Seat) -> bool {
        self.heard.insert(peer)
    }

    /// Silence shows nothing: the node may be cut off.
    pub fn is_over(&self, ring: &Ring) -> bool {
        let heard = ring.voters().iter().filter(|seat| self.heard.contains(seat)).count();
        self.until.is_none() && heard * 2 > ring.voters().len()
    }
}
