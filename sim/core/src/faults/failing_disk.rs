//! For a while every other read of a disk fails.
//!
//! Its node notices that only if it evicts values. A disk that fails to write is a [full](super::FullDisk) one.

use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect};
use crate::world::World;

fault_of_a_node! {
    /// Reads of a disk fail for a while.
    FailingDisk
}

impl FaultEffect for FailingDisk {
    fn begin(&self, world: &mut World) -> Begun {
        world.fail_disk(self.node, true);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.fail_disk(self.node, false);
    }
}
