//! Rendezvous hashing by MurmurHash3, for each key by itself.
//!
//! A ring places partitions, not keys. So a partition here stands for one *team*: a set of as many ids as
//! a key has replicas. A key lies in a partition of the team that scores highest for it.
//!
//! The ids are those that the cluster was founded with, so no key ever changes its partition. A later node
//! takes over the partitions for which it scores highest.

use anyhow::ensure;
use peer_ring::core::id::PartitionId;
use peer_ring::core::key::Partitions;
use peer_ring::core::ring::Definitions;
use peer_ring::{Key, Member, Placement};
use serde::{Deserialize, Serialize};

use crate::api::Topology;

/// Where there are few teams, each gets several partitions. There are then at least so many.
const PARTITIONS_MIN: u64 = 64;

/// The namespace whose settings, in the ring, are the founders' [`Rendezvous`].
pub const NAMESPACE: &str = "entries";

#[derive(Clone, Serialize, Deserialize)]
pub struct Rendezvous {
    seed: u32,
    pub replicas: u8,
    ids: Vec<String>,
}

impl Rendezvous {
    pub fn new(topology: &Topology) -> anyhow::Result<Self> {
        let (level, mut ids) = (topology.replication_level, topology.ids.clone());
        ids.sort();
        ids.dedup();
        ensure!(
            level as usize <= ids.len(),
            "replication_level is {level}, but there are {} nodes",
            ids.len()
        );
        ensure!((1..=16).contains(&level), "replication_level is {level}, and must be 1 to 16");
        let rendezvous = Self { seed: topology.seed, replicas: level as u8, ids };
        ensure!(
            rendezvous.teams() <= Partitions::MAX.into(),
            "too many nodes for replication_level {level}"
        );
        Ok(rendezvous)
    }

    pub fn of_ring(definitions: &Definitions) -> Option<Self> {
        peer_ring::core::app::decode(&definitions.get(NAMESPACE)?.settings).ok()
    }

    pub fn partitions(&self) -> Partitions {
        Partitions::any((self.teams() * self.slices()) as u32).expect("the teams were counted")
    }

    pub fn position(&self, key: &str) -> Key {
        let mut team = self.ranking(key.as_bytes(), &self.ids, |id| id);
        team.truncate(self.replicas.into());
        team.sort_unstable();
        // The combinatorial number system numbers the teams.
        let number: u64 = (1..).zip(team).map(|(size, at)| choose(at as u64, size)).sum();
        let spread = Key::from(key).position();
        let partition = PartitionId((number * self.slices() + spread % self.slices()) as u16);
        Key::at(self.partitions().start(partition).position() + 1 + (spread >> 32))
    }

    pub fn placement(self) -> Placement {
        Placement::new(move |placing| {
            let founded = placing.previous.and_then(|ring| Self::of_ring(ring.definitions()?));
            founded.as_ref().unwrap_or(&self).list(placing.partition, placing.members)
        })
    }

    /// First the later nodes that score highest for `partition`, then its team, then all others.
    fn list<'a>(&self, partition: PartitionId, members: &'a [Member]) -> Vec<&'a Member> {
        let (mut number, mut team) = (u64::from(partition.0) / self.slices(), Vec::new());
        for size in (1..=self.replicas.into()).rev() {
            let at =
                (0..self.ids.len()).rfind(|at| choose(*at as u64, size) <= number).unwrap_or(0);
            number -= choose(at as u64, size);
            team.push(self.ids[at].as_str());
        }
        let ranking =
            self.ranking(&partition.0.to_le_bytes(), members, |member| member.name.as_str());
        let mut list: Vec<_> =
            (0..).zip(ranking).map(|(rank, at): (usize, _)| (rank, &members[at])).collect();
        list.sort_by_key(|(rank, member)| {
            let is_later = !self.ids.iter().any(|id| id == member.name.as_str());
            (!(is_later && *rank < self.replicas.into()), !team.contains(&member.name.as_str()))
        });
        list.into_iter().map(|(_, member)| member).collect()
    }

    /// The indexes of `nodes`, from the highest score for `key` down.
    fn ranking<T>(&self, key: &[u8], nodes: &[T], id: impl Fn(&T) -> &str) -> Vec<usize> {
        let score = |node| {
            let seed = murmur3::murmur3_32(&mut id(node).as_bytes(), self.seed).ok()?;
            murmur3::murmur3_x64_128(&mut &*key, seed).ok().map(|hash| hash as u64)
        };
        let mut ranking: Vec<_> = (0..nodes.len()).collect();
        ranking.sort_by_cached_key(|at| std::cmp::Reverse(score(&nodes[*at])));
        ranking
    }

    fn teams(&self) -> u64 {
        choose(self.ids.len() as u64, self.replicas.into())
    }

    fn slices(&self) -> u64 {
        PARTITIONS_MIN.div_ceil(self.teams())
    }
}

/// The number of ways to choose `size` of `all`; something huge if that overflows.
fn choose(all: u64, size: u64) -> u64 {
    (0..size)
        .try_fold(1_u64, |ways, at| Some(ways.checked_mul(all.saturating_sub(at))? / (at + 1)))
        .unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use peer_ring::NodeName;

    use super::*;

    fn cluster(nodes: u32, replication_level: u32) -> anyhow::Result<Rendezvous> {
        Rendezvous::new(&Topology {
            replication_level,
            ids: (0..nodes).map(|it| it.to_string()).collect(),
            ..Topology::default()
        })
    }

    fn owners(rendezvous: &Rendezvous, key: &str, nodes: u32) -> Vec<String> {
        let members: Vec<_> =
            (0..nodes).map(|it| Member::new(NodeName::new(&it.to_string()).unwrap())).collect();
        let list = rendezvous.list(rendezvous.partitions().of(rendezvous.position(key)), &members);
        let mut owners: Vec<_> =
            list[..rendezvous.replicas.into()].iter().map(|it| it.name.to_string()).collect();
        owners.sort();
        owners
    }

    #[test]
    fn scores_are_those_of_the_original() {
        let six = cluster(6, 3).unwrap();
        let hashes: Vec<_> =
            six.ids.iter().map(|id| murmur3::murmur3_32(&mut id.as_bytes(), 0).unwrap()).collect();
        assert_eq!(
            hashes,
            [3_530_670_207, 2_484_513_939, 19_522_071, 264_741_300, 3_778_137_224, 1_394_226_660]
        );
        for (key, best) in
            [("a", [2, 1, 0]), ("b", [4, 0, 1]), ("hello", [1, 5, 4]), ("key-1", [3, 1, 0])]
        {
            assert_eq!(six.ranking(key.as_bytes(), &six.ids, |id| id)[..3], best, "{key}");
        }
    }

    #[test]
    fn every_key_is_owned_by_the_nodes_that_score_highest() {
        for (nodes, level) in [(1, 1), (3, 3), (6, 3), (9, 5), (59, 3)] {
            let rendezvous = cluster(nodes, level).unwrap();
            for key in (0..200).map(|it| format!("key{it}")) {
                let ranking = rendezvous.ranking(key.as_bytes(), &rendezvous.ids, |id| id);
                let mut best: Vec<_> = ranking[..level as usize]
                    .iter()
                    .map(|at| rendezvous.ids[*at].clone())
                    .collect();
                best.sort();
                assert_eq!(owners(&rendezvous, &key, nodes), best);
            }
        }
        assert!(cluster(60, 3).is_err() && cluster(9_999, 16).is_err());
    }

    #[test]
    fn a_later_node_takes_its_share_and_moves_nothing_else() {
        let three = cluster(3, 2).unwrap();
        let keys = (0..1_000).map(|it| format!("key{it}"));
        let lists: Vec<_> =
            keys.map(|key| (owners(&three, &key, 3), owners(&three, &key, 4))).collect();
        assert!(
            lists
                .iter()
                .all(|(before, after)| after.iter().all(|id| id == "3" || before.contains(id)))
        );
        assert!(
            (350..650).contains(&lists.iter().filter(|(before, after)| before != after).count())
        );
    }
}
