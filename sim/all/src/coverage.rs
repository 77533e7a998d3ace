//! Which features have met which faults.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use peer_ring_sim_core::Kind;
use peer_ring_sim_core::plan::Plan;
use peer_ring_sim_core::subject::JournalOf;
use peer_ring_sim_core::world::time::Time;

use crate::Product;
use crate::call::FEATURES;

/// What holds for a whole run, and counts like a fault.
const CONDITIONS: [&str; 2] = ["values-on-disk", "gathering"];

/// What the runs so far have reached.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Coverage {
    /// For a feature and a fault, the runs in which a call of the one began during the other.
    pub pairs: BTreeMap<(&'static str, &'static str), u64>,
    /// The objects whose calls had too many possible orders to be checked.
    pub undecided: u64,
    /// The runs in which a generation began.
    pub renewed: u64,
    /// Those of them in which a node reported that it had no checkpoint. Its partition is not checked.
    pub unchecked: u64,
}

impl Coverage {
    /// The pairs of a feature and a fault that no run has reached.
    #[must_use]
    pub fn missed(&self) -> Vec<(&'static str, &'static str)> {
        let features = FEATURES.iter().map(|(name, _)| *name).chain(["queues", "limits"]);
        let faults = || Kind::ALL.iter().map(|kind| kind.as_str()).chain(CONDITIONS);
        let all = features.flat_map(|feature| faults().map(move |fault| (feature, fault)));
        all.filter(|pair| !self.pairs.contains_key(pair)).collect()
    }

    pub(crate) fn add(&mut self, pairs: BTreeSet<(&'static str, &'static str)>) {
        pairs.into_iter().for_each(|pair| *self.pairs.entry(pair).or_default() += 1);
    }
}

/// The pairs of one run.
pub(crate) fn pairs(
    Plan { cluster, heal, .. }: &Plan<Product>,
    journal: &JournalOf<Product>,
    faults: &[(Kind, RangeInclusive<Time>)],
) -> BTreeSet<(&'static str, &'static str)> {
    let holds = [cluster.cache_bytes_max.is_some(), !cluster.gathers_for.is_zero()];
    let conditions = CONDITIONS.into_iter().zip(holds).filter(|it| it.1).map(|it| it.0);
    let mut pairs = BTreeSet::new();
    for entry in journal.entries().iter().filter(|it| it.invoked.at < *heal) {
        let during = faults.iter().filter(|(_, span)| span.contains(&entry.invoked.at));
        let met = during.map(|(kind, _)| kind.as_str()).chain(conditions.clone());
        if let Some(feature) = entry.call.feature() {
            pairs.extend(met.map(|fault| (feature, fault)));
        }
    }
    pairs
}
