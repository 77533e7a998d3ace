//! Reports ring changes: each new ring, and how much data is left to move.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring::AnyApp;
use peer_ring::Handle;
use peer_ring_core::ring::Ring;
use tokio::time::Instant;

use crate::table::thousands;

/// How often the progress of a ring change is printed.
const PROGRESS_EVERY: Duration = Duration::from_secs(1);

/// Tracks what has been reported.
#[derive(Default)]
pub struct ClusterWatcher {
    epoch: u64,
    progress: Option<(u64, Instant)>,
}

impl ClusterWatcher {
    /// Marks the current ring as reported.
    pub fn know(&mut self, handle: &Handle<AnyApp>) {
        self.epoch = handle.view().ring.as_ref().map_or(0, |ring| ring.epoch().0);
    }

    /// Describes any change at this node since the last report.
    pub async fn news(&mut self, handle: &Handle<AnyApp>) -> Option<String> {
        let ring = handle.view().ring.clone()?;
        if ring.epoch().0 > self.epoch {
            self.epoch = ring.epoch().0;
            self.progress = None;
            return Some(said(&ring));
        }
        if !ring.is_moving() {
            return None;
        }
        let pending = pending(handle).await;
        let is_news = self
            .progress
            .is_none_or(|(said, at)| said != pending && at.elapsed() >= PROGRESS_EVERY);
        is_news.then(|| {
            self.progress = Some((pending, Instant::now()));
            format!("ring {}: {} replicas to go", self.epoch, thousands(pending))
        })
    }
}

/// How many replicas of the cluster miss data, as far as this node knows.
async fn pending(handle: &Handle<AnyApp>) -> u64 {
    let own = handle.stats().await.ring.progress.map_or(0, |progress| progress.pending);
    let statuses = handle.statuses().await;
    let by_name: BTreeMap<_, _> = statuses.iter().map(|it| (&it.member.name, it.pending)).collect();
    by_name.values().map(|pending| u64::from(*pending)).sum::<u64>() + u64::from(own)
}

/// Formats a ring as one line.
pub fn said(ring: &Ring) -> String {
    let loads = ring.balance();
    let owns: Vec<_> = loads.iter().map(|load| format!("{} {}", load.name, load.owned)).collect();
    let (epoch, reason) = (ring.epoch(), ring.reason().as_str());
    let what = if ring.is_moving() { "; data moves" } else { "" };
    format!("ring {epoch}: {reason}; partitions owned: {}{what}", owns.join(", "))
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;
    use peer_ring_core::id::{Epoch, NodeName};
    use peer_ring_core::key::Partitions;
    use peer_ring_core::ring::{Blueprint, Member, Strategy};

    use super::*;

    #[test]
    fn a_ring_is_said_in_a_line() {
        let member = |name| Member::new(NodeName::new(name).unwrap());
        let blueprint = Blueprint {
            epoch: Epoch(1),
            strategy: Strategy::default(),
            partitions: Partitions::new(8).unwrap(),
            replicas: 1,
            members: vec![member("n1"), member("n2")],
        };
        let ring = Ring::build(blueprint, None).unwrap();
        assert_eq!(said(&ring), "ring 1: founded; partitions owned: n1 4, n2 4");
        let moving = ring.begin(Wall(0), vec![member("n1"), member("n2"), member("n3")]).unwrap();
        assert!(said(&moving).starts_with("ring 2: moving; "), "{}", said(&moving));
        assert!(said(&moving).ends_with("; data moves"), "{}", said(&moving));
    }
}
