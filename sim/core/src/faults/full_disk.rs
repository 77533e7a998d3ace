//! A disk accepts no writes for a while: it is full, or hangs.
//!
//! Pending writes are persisted when there is room again, or lost if the node goes down first.

use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect};
use crate::world::World;

fault_of_a_node! {
    /// A disk accepts no writes for a while.
    FullDisk
}

impl FaultEffect for FullDisk {
    fn begin(&self, world: &mut World) -> Begun {
        world.fill_disk(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.make_room(self.node);
    }
}
