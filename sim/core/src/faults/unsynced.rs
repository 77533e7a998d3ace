//! A machine loses power, and comes back with what its disk has.
//!
//! If records are synced before they are acknowledged, this equals a crash. Otherwise the node may
//! lack acknowledged writes, so it returns with a new identity and untrusted records.

use peer_ring_core::storage::Durability;

use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect, budget};
use crate::world::World;

fault_of_a_node! {
    /// A machine loses power.
    Unsynced
}

impl FaultEffect for Unsynced {
    fn begin(&self, world: &mut World) -> Begun {
        let allows = match world.cluster().records {
            Some(Durability::Synced) => budget::allows_crash(world, self.node),
            Some(Durability::Written) | None => budget::allows_loss_of_records(world, self.node),
        };
        if !(allows || world.allows_losses() && world.is_up(self.node)) {
            return Begun::OverBudget;
        }
        world.lose_power(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.start(self.node);
    }
}
