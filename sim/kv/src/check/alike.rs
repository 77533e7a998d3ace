//! Owners that hold one version of an agreed key hold one value.
//!
//! Repair compares versions, so it never mends such a difference. Queries ask only the proposer, and the next write may hide
//! it. So this checker inspects the replicas whenever a call on the key is answered.

use peer_ring_core::record::RecordRef;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::world::{NodeIndex, World};

use crate::check::durable::Place;

/// The name of this checker.
pub const NAME: &str = "alike";

/// Checks the values of a key that are in memory.
pub(crate) fn check(world: &World, key: u32) -> Result<(), Violation> {
    let place = Place::of(world, key);
    let held = |owner| {
        let table = world.replica_at(owner, place.position)?.table();
        Some((owner, table.get(&place.stored)?.cached()?))
    };
    verdict(&Vec::from_iter(place.owners(world).filter_map(held)), key)
}

fn verdict(all: &[(NodeIndex, RecordRef<'_>)], key: u32) -> Result<(), Violation> {
    for (at, (one, record)) in all.iter().enumerate() {
        let differs = |it: &RecordRef<'_>| {
            it.freshness == record.freshness
                && it.value.zip(record.value).is_some_and(|(one, other)| one != other)
        };
        if let Some((other, _)) = all[..at].iter().find(|it| differs(&it.1)) {
            let text = format!("{other} and {one} hold one version of key-{key}, with two values");
            return Err(Violation::new(NAME, text));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use peer_ring_core::record::Freshness;

    use super::*;

    #[test]
    fn two_values_of_one_version_are_seen() {
        let held = |owner, expires, value: &'static [u8]| {
            let freshness = Freshness { expires, ..Freshness::NONE };
            (NodeIndex(owner), RecordRef { freshness, value: Some(value) })
        };
        assert_eq!(verdict(&[held(0, 1, b"a"), held(1, 1, b"a"), held(2, 2, b"b")], 0), Ok(()));
        assert_eq!(verdict(&[held(0, 1, b"a"), held(1, 1, b"b")], 0).unwrap_err().checker, NAME);
    }
}
