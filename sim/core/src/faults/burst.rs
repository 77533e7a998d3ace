//! A burst of concurrent calls, as from a retry storm or a popular page.
//!
//! The callers wait for as long as the fault lasts. They repeat the last read made at any node, so
//! that only the load changes.

use std::fmt;

use crate::faults::scope::draw_node;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;

/// The maximum number of calls in a burst.
const CALLS_MAX: u32 = 100_000;

/// A burst of concurrent calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Burst {
    /// The node that receives the calls.
    pub node: NodeIndex,
    /// The number of calls.
    pub calls: u32,
}

impl Burst {
    /// Some tens or hundreds at any node.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        Self { node: draw_node(nodes, stream), calls: *stream.pick(&[30, 200, 500]) }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let node = words.node()?;
        let calls = words.number("a number of calls")?;
        words.the("calls")?;
        if calls > CALLS_MAX {
            return Err(Wrong(format!("{calls} calls are more than {CALLS_MAX}")));
        }
        Ok(Self { node, calls })
    }
}

impl FaultEffect for Burst {
    fn begin(&self, world: &mut World) -> Begun {
        world.repeat_last_read(self.node, self.calls);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.send_nobodies_away(self.node);
    }
}

impl fmt::Display for Burst {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} calls", self.node, self.calls)
    }
}
