//! A node does nothing for a while: a suspended machine, a process stopped by a signal.
//!
//! The node's clocks keep running, it sends nothing, and incoming messages are queued. When it
//! resumes, they all arrive at once, and every deadline that passed meanwhile is due.

use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect};
use crate::world::World;

fault_of_a_node! {
    /// A node does nothing for a while.
    Pause
}

impl FaultEffect for Pause {
    fn begin(&self, world: &mut World) -> Begun {
        world.pause(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.resume(self.node);
    }
}
