//! For a while a node has no memory for more records.

use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect};
use crate::world::World;

fault_of_a_node! {
    /// A node is beyond its memory limit, until the fault ends or the node restarts.
    FullMemory
}

impl FaultEffect for FullMemory {
    fn begin(&self, world: &mut World) -> Begun {
        world.fill_memory(self.node, true);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.fill_memory(self.node, false);
    }
}
