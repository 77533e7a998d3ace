//! The discovery source is down, so no node gets updates.
//!
//! Nodes continue with their last view. A node that starts meanwhile learns nothing until the
//! outage ends.

use std::fmt;

use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::world::World;
use crate::world::random::Stream;

/// The discovery source is down.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscoveryOutage;

impl DiscoveryOutage {
    /// The fault has no parameters to draw.
    #[must_use]
    pub fn draw(_nodes: u8, _: &mut Stream) -> Self {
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

impl FaultEffect for DiscoveryOutage {
    fn begin(&self, world: &mut World) -> Begun {
        world.begin_outage();
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.end_outage();
    }
}

impl fmt::Display for DiscoveryOutage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("everywhere")
    }
}
