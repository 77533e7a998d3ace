//! Both links between two nodes break at once, and are re-established.
//!
//! Messages in flight are lost. Each side notices independently and treats its pending requests as
//! lost, although some may have been executed.

use std::fmt;

use crate::faults::scope::draw_hop;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::Hop;
use crate::world::World;
use crate::world::random::Stream;

/// Links break and are re-established.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sever {
    /// Between which two nodes.
    pub between: Hop,
}

impl Sever {
    /// Any two nodes.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        Self { between: draw_hop(nodes, stream) }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let from = words.node()?;
        words.the("<->")?;
        Ok(Self { between: Hop { from, to: words.node()? } })
    }
}

impl FaultEffect for Sever {
    fn begin(&self, world: &mut World) -> Begun {
        world.sever(self.between);
        Begun::Yes
    }
}

impl fmt::Display for Sever {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} <-> {}", self.between.from, self.between.to)
    }
}
