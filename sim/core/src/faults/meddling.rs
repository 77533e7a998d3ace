//! Hands faults to the network, which knows them only as [`LinkFault`]s.

use std::time::Duration;

use crate::faults::{Fault, FaultEffect};
use crate::topology::Hop;
use crate::world::World;
use crate::world::network::{LinkFault, Network, Packet};
use crate::world::passage::{Memory, Passage};
use crate::world::random::Stream;
use crate::world::time::Time;

impl World {
    /// Starts applying a fault to messages.
    pub fn meddle(&mut self, id: u32, fault: Fault) {
        self.begin_fault(id, fault.to_string(), fault.into_link_fault());
    }
}

impl Network {
    /// Activates a fault.
    pub fn add(&mut self, id: u32, fault: Fault, began: Time, stream: Stream) {
        if let Some(fault) = fault.into_link_fault() {
            self.activate(id, fault, began, stream);
        }
    }
}

impl<F: FaultEffect + Send + Sync> LinkFault for F {
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage) {
        FaultEffect::touch(self, packet, memory, passage);
    }

    fn cuts(&self, hop: Hop, age: Duration) -> bool {
        FaultEffect::cuts(self, hop, age)
    }
}
