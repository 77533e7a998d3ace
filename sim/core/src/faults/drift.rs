//! A clock runs too fast or too slow, and so do all deadlines of its node.

use std::fmt;

use crate::faults::scope::draw_node;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;

/// A clock runs too fast or too slow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drift {
    /// The node.
    pub node: NodeIndex,
    /// By how many parts per million it is fast; slow if negative.
    pub ppm: i32,
}

impl Drift {
    /// Fast or slow by 200 ppm, like quartz, or by 0.5% or 10%.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let ppm = *stream.pick(&[200, 5_000, 100_000]);
        let ppm = if stream.below(2) == 0 { ppm } else { -ppm };
        Self { node: draw_node(nodes, stream), ppm }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let node = words.node()?;
        words.the("by")?;
        let ppm = words.number("a number of parts per million")?;
        words.the("ppm")?;
        Ok(Self { node, ppm })
    }
}

impl FaultEffect for Drift {
    fn begin(&self, world: &mut World) -> Begun {
        world.set_drift(self.node, self.ppm);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.set_drift(self.node, 0);
    }
}

impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {:+} ppm", self.node, self.ppm)
    }
}
