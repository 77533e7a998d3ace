//! A node loses its memory and stays down long enough to be evicted.
//!
//! The other nodes decide whether to evict it. The fault is a [`crate::faults::Crash`] that
//! outlasts their timeout, in a cluster that can tolerate losing a member.

use crate::faults::budget;
use crate::faults::of_a_node::fault_of_a_node;
use crate::faults::{Begun, FaultEffect};
use crate::world::World;

fault_of_a_node! {
    /// A node stays away for so long that it is evicted.
    Evict
}

impl FaultEffect for Evict {
    fn begin(&self, world: &mut World) -> Begun {
        if !budget::allows_eviction(world, self.node) {
            return Begun::OverBudget;
        }
        world.crash(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.start(self.node);
    }
}
