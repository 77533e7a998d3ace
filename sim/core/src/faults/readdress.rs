//! An address is reassigned: a node crashes, and while it is down its address reaches another node.
//!
//! This happens where machines come and go and addresses are reused. A peer that still dials the
//! first node reaches the second, which must not lose its existing links. [`crate::faults::budget`]
//! decides whether the cluster can tolerate the crash.

use std::fmt;

use crate::faults::budget;
use crate::faults::scope::draw_hop;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::Hop;
use crate::world::World;
use crate::world::random::Stream;

/// The address of a node that is away leads to another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Readdress {
    /// From the node that had the address to the one that has it.
    pub hands: Hop,
}

impl Readdress {
    /// Any two nodes.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        Self { hands: draw_hop(nodes, stream) }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        Ok(Self { hands: words.hop()? })
    }
}

impl FaultEffect for Readdress {
    fn begin(&self, world: &mut World) -> Begun {
        if !budget::allows_crash(world, self.hands.from) {
            return Begun::OverBudget;
        }
        world.crash(self.hands.from);
        world.readdress(self.hands);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.give_back_address(self.hands.from);
        world.start(self.hands.from);
    }
}

impl fmt::Display for Readdress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.hands.fmt(f)
    }
}
