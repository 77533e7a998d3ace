//! A node loses its memory, stays down for a while, and restarts with empty memory.
//!
//! The node returns to its seat with a new identity. The fault lasts while the node is down.
//! [`crate::faults::budget`] decides whether the cluster can tolerate it.

use crate::faults::budget;
use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect};
use crate::world::World;

fault_of_a_node! {
    /// A node loses its memory.
    Crash
}

impl FaultEffect for Crash {
    fn begin(&self, world: &mut World) -> Begun {
        if !budget::allows_crash(world, self.node) {
            return Begun::OverBudget;
        }
        world.crash(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.start(self.node);
    }
}
