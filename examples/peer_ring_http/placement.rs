//! Consistent hashing by FarmHash. The circle has 2^32 positions, and each *token* is a partition.

use peer_ring::core::id::PartitionId;
use peer_ring::core::key::Partitions;
use peer_ring::{Key, Member, Placement};

/// The `hash32` of npm's farmhash, which is built with that library's debug tweak.
fn hash(text: &str) -> u32 {
    !farmhash::fingerprint32(text.as_bytes()).wrapping_mul(0xcc9e_2d51).swap_bytes()
}

fn token(position: u32, tokens: Partitions) -> PartitionId {
    let count = u64::from(tokens.count());
    let size = ((1 << 32) + count / 2) / count;
    PartitionId((u64::from(position).div_ceil(size).clamp(1, count) - 1) as u16)
}

/// A position of its own for `key`, within its token.
pub fn position(key: &str, tokens: Partitions) -> Key {
    let hash = hash(key);
    Key::at(tokens.start(token(hash, tokens)).position() + 1 + u64::from(hash))
}

/// A token belongs to the nodes that follow its start, clockwise. A node has as many places as its weight.
pub fn placement() -> Placement {
    Placement::new(|placing| {
        let mut circle = Vec::new();
        for member in placing.members {
            let ip =
                member.address.rsplit_once(':').map_or("", |(ip, _)| ip.trim_matches(['[', ']']));
            circle.extend((0..member.weight).map(|place| (hash(&format!("{ip}:{place}")), member)));
        }
        circle.sort_by_key(|(at, _)| (token(*at, placing.partitions) < placing.partition, *at));
        let mut list: Vec<&Member> = Vec::new();
        for (_, member) in circle {
            if list.iter().all(|listed| listed.name != member.name) {
                list.push(member);
            }
        }
        list
    })
}

#[cfg(test)]
mod tests {
    use peer_ring::NodeName;
    use peer_ring::core::ring::{Blueprint, Ring, Strategy};

    use super::*;

    #[test]
    fn the_hash_is_that_of_npm_s_farmhash() {
        let hashes = ["127.0.0.1:0", "10.0.1.5:0", "a", "hello", ""].map(hash);
        assert_eq!(hashes, [344_330_664, 729_126_737, 2_719_078_668, 3_111_026_382, 1_699_113_348]);
    }

    /// The rule for one key: its successor, unless its predecessor is in the same token.
    #[test]
    fn each_key_is_where_a_lookup_on_the_circle_finds_it() {
        let ips: Vec<_> = (1..=5).map(|it| format!("10.0.1.{it}")).collect();
        for (tokens, weight) in [(1000_u32, 4), (777, 1), (32_768, 9)] {
            let member = |ip: &String| Member {
                weight,
                address: format!("{ip}:4444").into(),
                ..Member::new(NodeName::new(ip).unwrap())
            };
            let (partitions, members) =
                (Partitions::any(tokens).unwrap(), ips.iter().map(member).collect());
            let blueprint = Blueprint {
                epoch: Default::default(),
                strategy: Strategy::Custom,
                partitions,
                replicas: 3,
                members,
            };
            let ring = Ring::found_by(
                Some(&placement()),
                Default::default(),
                Default::default(),
                blueprint,
            )
            .unwrap();
            let places = ips
                .iter()
                .flat_map(|ip| (0..weight).map(move |it| (hash(&format!("{ip}:{it}")), ip)));
            let mut circle: Vec<_> = places.collect();
            circle.sort();
            let block =
                |at: u32| (f64::from(at) / (2_f64.powi(32) / f64::from(tokens)).round()).ceil();
            for key in (0..5_000).map(|it| format!("key{it}")) {
                let next = circle.partition_point(|(at, _)| *at < hash(&key));
                let (before, after) =
                    (circle[(next + circle.len() - 1) % circle.len()], circle[next % circle.len()]);
                let owner = if block(before.0) == block(hash(&key)) { before.1 } else { after.1 };
                let primary = ring.primary(ring.partition(position(&key, partitions)), 3);
                assert_eq!(ring.member(primary).unwrap().name.as_str(), owner, "{key}");
            }
        }
    }
}
