//! A node goes down, and then finds corrupt data on its disk.
//!
//! The node detects the corruption by a checksum. The affected partition counts as empty and is
//! recovered from the other owners.

use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect, budget};
use crate::world::World;

fault_of_a_node! {
    /// Something on a disk is damaged.
    BitRot
}

impl FaultEffect for BitRot {
    fn begin(&self, world: &mut World) -> Begun {
        if !budget::allows_loss_of_records(world, self.node) {
            return Begun::OverBudget;
        }
        world.crash(self.node);
        world.damage_disk(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.start(self.node);
    }
}
