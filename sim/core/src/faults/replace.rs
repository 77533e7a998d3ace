//! A node loses its memory and its disk, and restarts on its seat with a new identity.
//!
//! Without persistence this is a [`crate::faults::Crash`]. The fault lasts while the node is down.

use crate::faults::budget;
use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect};
use crate::world::World;

fault_of_a_node! {
    /// A node restarts with empty memory and an empty disk.
    Replace
}

impl FaultEffect for Replace {
    fn begin(&self, world: &mut World) -> Begun {
        if !budget::allows_wipe(world, self.node) {
            return Begun::OverBudget;
        }
        world.crash(self.node);
        world.wipe(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.start(self.node);
    }
}
