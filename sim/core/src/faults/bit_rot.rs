//! A node goes down, and then finds corrupt data on its disk.
//!
//! The node detects the corruption by a checksum. The affected partition counts as empty and is
//! recovered from the other owners.
//!
//! Under a ring with a feature level, the whole disk may instead be back at a snapshot. That happens only where the
//! other members can tell, as witnesses.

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
        let rolls_back =
            world.is_snapshot_refuted(self.node) && budget::allows_wipe(world, self.node);
        world.crash(self.node);
        match rolls_back {
            true => world.restore_snapshot(self.node),
            false => world.damage_disk(self.node),
        }
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.start(self.node);
    }
}
