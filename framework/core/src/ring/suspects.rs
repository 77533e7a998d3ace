//! The **suspects** of a ring: the namespaces and partitions whose hash tags may be in a state that they never had.
//!
//! A replica reports them when it goes on after the loss of a majority, and no whole state was kept
//! (`replica/suspect.rs`). They are part of the ring, so every node names them, whatever restarts or moves, until an
//! operator **accepts** them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::actor::Wall;
use crate::id::{Epoch, PartitionId};
use crate::key::Partitions;
use crate::replica_counts::ReplicaCounts;
use crate::ring::{Lineage, Parts, Reason, Ring};

/// Stands for the replica count of a namespace that the ring does not define.
pub(crate) const UNDEFINED: u8 = 0;

/// Each of these namespaces is suspect in each of these partitions. The fields and their order are a persisted format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Suspects {
    /// Their names.
    pub namespaces: BTreeSet<String>,
    /// Their numbers.
    pub partitions: BTreeSet<u16>,
}

impl Suspects {
    /// The same keys, when the partitions go `from` one number `to` another.
    pub(super) fn regroup(&mut self, from: Partitions, to: Partitions) {
        let parts = self.partitions.iter().flat_map(|it| to.across(from, PartitionId(*it)));
        self.partitions = parts.map(|it| it.0).collect();
    }

    fn has(&self, namespace: &str, partition: PartitionId) -> bool {
        self.partitions.contains(&partition.0) && self.namespaces.contains(namespace)
    }
}

impl Ring {
    /// Whether the hash tags of `namespace` in `partition` may be in a state that they never had.
    #[must_use]
    pub fn is_suspect(&self, namespace: &str, partition: PartitionId) -> bool {
        self.lineage.suspects.values().any(|it| it.has(namespace, partition))
    }

    /// How many partitions have such hash tags.
    #[must_use]
    pub fn suspect_partitions(&self) -> usize {
        let all = self.lineage.suspects.values().flat_map(|it| &it.partitions);
        all.collect::<BTreeSet<_>>().len()
    }

    /// The replica count of `namespace`, or [`UNDEFINED`].
    pub(crate) fn count_of(&self, namespace: &str) -> u8 {
        self.definitions().and_then(|all| all.get(namespace)).map_or(UNDEFINED, |it| it.n)
    }

    /// The agreed namespaces that have one of `counts`, each with its count.
    pub(crate) fn agreed_with(&self, counts: ReplicaCounts) -> impl Iterator<Item = (&String, u8)> {
        let all = self.agreed().iter().map(|name| (name, self.count_of(name)));
        all.filter(move |(_, n)| counts.contains(*n))
    }

    /// The next ring, in which the agreed namespaces with the `reported` counts are suspect in those partitions.
    pub(crate) fn suspect(
        &self,
        now: Wall,
        reported: &BTreeMap<PartitionId, ReplicaCounts>,
    ) -> Self {
        let mut suspects = self.lineage.suspects.clone();
        let counts = reported.values().copied().fold(ReplicaCounts::NONE, ReplicaCounts::and);
        for (name, n) in self.agreed_with(counts) {
            suspects.entry(n).or_default().namespaces.insert(name.clone());
        }
        for (n, group) in &mut suspects {
            let own = reported.iter().filter(|(_, counts)| counts.contains(*n));
            group.partitions.extend(own.map(|(partition, _)| partition.0));
        }
        self.with_suspects(now, suspects, self.epoch().next())
    }

    /// The next ring, which has no suspects.
    pub(crate) fn accept_suspects(&self, now: Wall) -> Self {
        self.with_suspects(now, BTreeMap::new(), Epoch::NONE)
    }

    fn with_suspects(
        &self,
        now: Wall,
        suspects: BTreeMap<u8, Suspects>,
        suspected_at: Epoch,
    ) -> Self {
        let next = self.succeed(now, Parts { reason: Reason::Defined, ..self.to_parts() });
        let lineage = Lineage { suspects, suspected_at, ..next.lineage.clone() };
        next.descended(lineage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{AppId, NodeName};
    use crate::ring::tests::ring_by;
    use crate::ring::{Definition, Definitions, Member, Strategy};

    fn define(ring: &Ring, name: &str, n: Option<u8>, is_agreed: bool) -> Ring {
        let (app, logged_since) = (AppId(1), Epoch::NONE);
        let to = n.map(|n| Definition {
            app,
            n,
            r: None,
            w: None,
            settings: [].as_slice().into(),
            logged_since,
        });
        ring.define(Wall(1), &Definitions::new(), (name, to), (is_agreed, false))
    }

    /// The namespaces with `n` = 2 are suspect in partition 1, and all in partition 3.
    fn suspecting() -> (Ring, Ring) {
        let members = ["a", "b", "c"].map(|name| Member::new(NodeName::new(name).unwrap()));
        let ring = ring_by(Strategy::Balanced, &members, 4, 3, None);
        let ring = ring.founded_with(["app".to_owned()].into()).finalized();
        let all = [("two", 2, true), ("three", 3, true), ("plain", 2, false)];
        let ring = all.iter().fold(ring, |ring, it| define(&ring, it.0, Some(it.1), it.2));
        let first = ring.suspect(Wall(2), &[(PartitionId(1), ReplicaCounts::only(2))].into());
        (ring, first.suspect(Wall(2), &[(PartitionId(3), ReplicaCounts::ALL)].into()))
    }

    fn named(ring: &Ring, namespace: &str) -> Vec<u16> {
        let all = ring.partitions().iter();
        all.filter(|it| ring.is_suspect(namespace, *it)).map(|it| it.0).collect()
    }

    #[test]
    fn only_agreed_namespaces_with_a_reported_count_are_suspect() {
        let (before, ring) = suspecting();
        let all = ["two", "three", "app", "plain"].map(|name| named(&ring, name));
        assert_eq!(all, [&[1, 3][..], &[3], &[3], &[]]);
        assert_eq!(ring.suspect_partitions(), 2);
        assert_eq!(ring.layout_epoch(PartitionId(1)), before.layout_epoch(PartitionId(1)));
    }

    #[test]
    fn suspects_stay_until_they_are_accepted_or_dropped() {
        let ring = suspecting().1.hold(Wall(3), true);
        assert_eq!(named(&define(&ring, "two", Some(2), false), "two"), [1, 3]);
        let dropped = define(&ring, "two", None, false);
        assert_eq!((named(&dropped, "two"), dropped.suspect_partitions()), (vec![], 1));
        let [kept, accepted] = [ring.suspect(Wall(4), &[].into()), ring.accept_suspects(Wall(4))];
        assert_eq!([&kept, &accepted].map(Ring::suspect_partitions), [2, 0]);
        assert_ne!(kept.fingerprint(), accepted.fingerprint());
    }

    #[test]
    fn a_report_leaves_the_suspects_with_other_counts_as_they_are() {
        let reported = [(PartitionId(0), ReplicaCounts::only(2))].into();
        let ring = suspecting().1.suspect(Wall(3), &reported);
        assert_eq!(["two", "three"].map(|name| named(&ring, name)), [&[0, 1, 3][..], &[3]]);
    }

    #[test]
    fn a_dropped_namespace_leaves_the_others_with_its_count_suspect() {
        let ring = define(&suspecting().0, "other", Some(2), true);
        let ring = ring.suspect(Wall(2), &[(PartitionId(1), ReplicaCounts::only(2))].into());
        assert_eq!(named(&define(&ring, "two", None, false), "other"), [1]);
    }

    #[test]
    fn the_date_of_the_suspects_is_part_of_the_fingerprint() {
        let ring = suspecting().1;
        let earlier = Lineage { suspected_at: Epoch(1), ..ring.lineage().clone() };
        assert_ne!(ring.clone().with_lineage(earlier).unwrap().fingerprint(), ring.fingerprint());
    }

    #[test]
    fn suspects_outlive_a_split_and_a_merge() {
        let ring = suspecting().1;
        for (count, wanted) in [(8, &[6, 7][..]), (2, &[1])] {
            let parts = Parts { partitions: Partitions::new(count).unwrap(), ..ring.to_parts() };
            assert!(Lineage::carried(&ring, &parts).suspects[&3].partitions.iter().eq(wanted));
        }
    }

    #[test]
    fn suspects_that_do_not_fit_their_ring_are_refused() {
        let ring = suspecting().1;
        let fits = |n, partition| {
            let group = Suspects { partitions: [partition].into(), ..Suspects::default() };
            let lineage = Lineage { suspects: [(n, group)].into(), ..Lineage::default() };
            ring.clone().with_lineage(lineage).is_ok()
        };
        assert_eq!([fits(16, 3), fits(17, 3), fits(16, 4)], [true, false, false]);
    }
}
