//! A disk syncs slowly for a while.
//!
//! The node's responses arrive late, some of them after its peers have timed out.

use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect};
use crate::world::World;

fault_of_a_node! {
    /// A disk is slow for a while.
    SlowDisk
}

impl FaultEffect for SlowDisk {
    fn begin(&self, world: &mut World) -> Begun {
        world.slow_disk(self.node, true);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.slow_disk(self.node, false);
    }
}
