//! Power is lost on all machines at once.
//!
//! Every node loses its unsynced data. This is harmless if records are synced before they are
//! acknowledged. Otherwise the cluster cannot tolerate it.

use std::fmt;

use peer_ring_core::storage::Durability;

use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::world::World;
use crate::world::random::Stream;

/// Power is lost on all machines at once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blackout;

impl Blackout {
    /// The fault has no parameters to draw.
    #[must_use]
    pub fn draw(_: u8, _: &mut Stream) -> Self {
        Self
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        words.the("everywhere").map(|()| Self)
    }
}

impl FaultEffect for Blackout {
    fn begin(&self, world: &mut World) -> Begun {
        let is_synced =
            world.keeps_records() && world.cluster().records == Some(Durability::Synced);
        if !is_synced && !world.allows_losses() {
            return Begun::OverBudget;
        }
        world.black_out();
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.end_blackout();
    }
}

impl fmt::Display for Blackout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("everywhere")
    }
}
