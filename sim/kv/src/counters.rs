//! Counters: an app beside the store whose commands run at the partition's primary.
//!
//! The store never exercises that path, because its commands go directly to the replicas. Some
//! counter commands write, some only read, and one reads many records.

use std::ops::{Bound, ControlFlow};

use peer_ring_core::app::{App, Kind, Plan, Records};
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;
use peer_ring_sim_core::world::cluster;
use serde::{Deserialize, Serialize};

use crate::values::counter_name;

/// Counters on `n` owners, of which `w` must hold a count before it is returned.
#[derive(Clone, Copy, Debug)]
pub struct Counters {
    /// The number of replicas.
    pub n: u8,
    /// The read quorum.
    pub r: u8,
    /// The write quorum.
    pub w: u8,
    /// Whether the primary's commands run as changes.
    pub is_agreed: bool,
}

/// A command for a counter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The counter's name.
    pub counter: String,
    /// The operation.
    pub action: Action,
}

/// An operation on a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Increments the count at the primary.
    Hit,
    /// Reads the count at the primary.
    Look,
    /// Reads all counters of the partition from a quorum.
    Survey,
    /// Like `Survey`, but reads all replicas.
    Audit,
}

/// Counters with their counts.
pub type Counts = Vec<(String, u64)>;

impl App for Counters {
    const NAME: &'static str = "counters";
    type Command = Command;
    type Reply = Counts;

    const POSITION: Option<fn(&[u8]) -> Key> = Some(Key::new);

    fn key(command: &Command) -> Key {
        Key::new(command.counter.as_bytes())
    }

    fn plan(&self, command: &Command) -> Plan {
        let Self { n, r, w, .. } = *self;
        match command.action {
            Action::Hit | Action::Look => Plan::new(Kind::Primary, n, Need::up_to(w)),
            Action::Survey => Plan::new(Kind::Read, n, Need::up_to(r)),
            Action::Audit => Plan::new(Kind::Read, n, Need::up_to(n)),
        }
    }

    fn agreed_namespaces(&self) -> Vec<String> {
        self.is_agreed.then(|| Self::NAME.to_owned()).into_iter().collect()
    }

    fn handle(
        &mut self,
        records: &mut Records<'_>,
        Command { counter, action }: Command,
    ) -> Counts {
        match action {
            Action::Hit => {
                let count = records.get_as::<u64>(&counter).unwrap_or(0) + 1;
                records.put_as(&counter, &count);
                vec![(counter, count)]
            }
            Action::Look => {
                let count = records.get_as(&counter).unwrap_or(0);
                vec![(counter, count)]
            }
            Action::Survey | Action::Audit => {
                let mut names = Vec::new();
                records.scan(Bound::Unbounded, |key, _| {
                    names.push(String::from_utf8_lossy(key).into_owned());
                    ControlFlow::Continue(())
                });
                names
                    .into_iter()
                    .map(|name| (name.clone(), records.get_as(&name).unwrap_or(0)))
                    .collect()
            }
        }
    }
}

/// The number of the `nth` counter in the partition of the first. A survey of these reads several records.
pub(crate) fn neighbour(nth: u64) -> u32 {
    let partition = |counter| cluster::partitions().of(Key::from(&counter_name(counter)));
    let first = partition(0);
    let mut together = (0..).filter(|counter| partition(*counter) == first);
    together.nth(usize::try_from(nth).expect("a few")).expect("there are many numbers")
}
