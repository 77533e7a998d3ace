//! The plan of a run of a subject, as data. [`crate::plan`] draws it.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::rare::Mark;

use crate::faults::Scheduled;
use crate::subject::Subject;
use crate::topology::NodeIndex;
use crate::world::cluster::Cluster;
use crate::world::time::Time;

/// Everything that a run is a function of, besides its subject.
pub struct Plan<S: Subject> {
    /// The seed of all random streams.
    pub seed: u64,
    /// The drawn settings of the app and its guarantees.
    pub settings: S::Settings,
    /// The nodes and the network.
    pub cluster: Cluster,
    /// The timeouts of the clients and the system.
    pub patience: Patience,
    /// The client calls, ordered by time and number. Each client makes one call at a time.
    pub calls: Vec<Planned<S::Call>>,
    /// What goes wrong.
    pub faults: Vec<Scheduled>,
    /// When all faults are ended. Calls from then on meet a healthy cluster.
    pub heal: Time,
    /// The chance, per thousand, that each rare branch is forced until the heal.
    pub switches: BTreeMap<Mark, u16>,
    /// Multiplies the chance that a fault hits a message during a rare activity.
    pub intensity: u32,
}

/// A call with its start time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planned<C> {
    /// Unique within the plan, and stable when other calls are removed.
    pub id: u32,
    /// Which client makes it.
    pub client: u32,
    /// The earliest start; the client also waits for the reply to its previous call. Times from
    /// [`Plan::heal`] on are counted from when the cluster is whole again.
    pub at: Time,
    /// Which node is asked.
    pub node: NodeIndex,
    /// What is asked.
    pub call: C,
}

/// The timeouts of the clients and the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Patience {
    /// How long the system is given for a call.
    pub timeout: Duration,
    /// How long a client waits for an answer before it gives up.
    pub patience: Duration,
}

impl<S: Subject> Plan<S> {
    /// How many steps it has: calls and faults.
    #[must_use]
    pub fn steps(&self) -> usize {
        self.calls.len() + self.faults.len()
    }
}

impl<S: Subject> Clone for Plan<S> {
    fn clone(&self) -> Self {
        Self {
            seed: self.seed,
            settings: self.settings.clone(),
            cluster: self.cluster.clone(),
            patience: self.patience,
            calls: self.calls.clone(),
            faults: self.faults.clone(),
            heal: self.heal,
            switches: self.switches.clone(),
            intensity: self.intensity,
        }
    }
}
