//! Faults, as values: what goes wrong, where, from when and for how long.
//!
//! A schedule is an explicit list of [`Scheduled`] faults. A run is a function of its seed and that
//! list, and a swarm draws nothing about faults except the list. So any fault can be removed or
//! moved, and the run repeated. Each fault draws from its own stream, keyed by its id, which
//! therefore never changes.
//!
//! Each fault implements [`FaultEffect`] in the file of its name. A network fault inspects each
//! message in flight and may change its [`Passage`]. A node fault changes the world when it begins,
//! and reverts the change when it ends.

pub mod alter;
pub mod bit_rot;
pub mod blackout;
pub mod budget;
pub mod burst;
pub mod circle;
pub mod corrupt;
pub mod crash;
pub mod cut;
pub mod delay;
pub mod discovery_outage;
pub mod drift;
pub mod drop;
pub mod duplicate;
pub mod evict;
pub mod failing_disk;
pub mod flap;
pub mod full_disk;
pub mod full_memory;
pub mod join;
pub mod jump;
pub mod leave;
mod meddling;
mod of_a_node;
pub mod partial_discovery;
pub mod partition;
pub mod pause;
pub mod probe_loss;
pub mod readdress;
pub mod recover;
pub mod reorder;
pub mod repartition;
pub mod replace;
pub mod scope;
pub mod sever;
pub mod slow;
pub mod slow_disk;
pub mod stale_discovery;
pub mod swizzle;
mod table;
pub mod timetable;
pub mod unsynced;
pub mod upgrade;

use std::fmt;
use std::time::Duration;

pub use alter::{Alter, Alteration};
pub use bit_rot::BitRot;
pub use blackout::Blackout;
pub use burst::Burst;
pub use circle::Circle;
pub use corrupt::{Corrupt, Damage};
pub use crash::Crash;
pub use cut::Cut;
pub use delay::Delay;
pub use discovery_outage::DiscoveryOutage;
pub use drift::Drift;
pub use drop::Drop;
pub use duplicate::Duplicate;
pub use evict::Evict;
pub use failing_disk::FailingDisk;
pub use flap::Flap;
pub use full_disk::FullDisk;
pub use full_memory::FullMemory;
pub use join::Join;
pub use jump::Jump;
pub use leave::Leave;
pub use partial_discovery::PartialDiscovery;
pub use partition::Partition;
pub use pause::Pause;
pub use probe_loss::ProbeLoss;
pub use readdress::Readdress;
pub use recover::Recover;
pub use reorder::Reorder;
pub use repartition::Repartition;
pub use replace::Replace;
pub use scope::Scope;
pub use sever::Sever;
pub use slow::Slow;
pub use slow_disk::SlowDisk;
pub use stale_discovery::StaleDiscovery;
pub use swizzle::Swizzle;
pub use table::{Fault, Kind, WAITING};
pub use unsynced::Unsynced;
pub use upgrade::Upgrade;

use crate::schedule::span::Span;
use crate::topology::Hop;
pub use crate::world::passage::{Memory, Passage};
use crate::world::time::Time;
use crate::world::{Activity, Packet, World};

/// A fault with its start time and duration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scheduled {
    /// Unique within the schedule, and stable when other faults are removed.
    pub id: u32,
    /// When it begins.
    pub at: Time,
    /// An activity that the fault awaits after `at` before it begins.
    pub during: Option<Activity>,
    /// How long it lasts.
    pub lasts: Duration,
    /// What goes wrong.
    pub fault: Fault,
}

/// What a fault does.
pub trait FaultEffect {
    /// Applies the fault to the world, if the budget allows it.
    fn begin(&self, _: &mut World) -> Begun {
        Begun::Yes
    }

    /// Ends the fault's effect on the world.
    fn end(&self, _: &mut World) {}

    /// Applies the fault to a message in flight.
    fn touch(&self, _: Packet, _: &mut Memory, _: &mut Passage) {}

    /// Whether the fault completely cuts `hop` once it has lasted for `age`.
    fn cuts(&self, _hop: Hop, _age: Duration) -> bool {
        false
    }
}

/// The result of starting a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Begun {
    /// The fault is active.
    Yes,
    /// The fault was skipped, because no system of this kind could survive it.
    OverBudget,
}

impl Fault {
    /// Starts the fault, if the budget allows it.
    pub fn begin(&self, id: u32, world: &mut World) -> Begun {
        let begun = self.meddler().begin(world);
        if begun == Begun::Yes {
            world.meddle(id, self.clone());
        }
        begun
    }

    /// Ends a fault that has begun.
    pub fn end(&self, id: u32, world: &mut World) {
        world.cease(id);
        self.meddler().end(world);
    }
}

impl fmt::Display for Scheduled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, at, during, lasts, fault } = self;
        write!(f, "#{id} at {} ", Span(at.since(Time::ZERO)))?;
        if let Some(activity) = during {
            write!(f, "during {} ", activity.as_str())?;
        }
        write!(f, "for {} {fault}", Span(*lasts))
    }
}
