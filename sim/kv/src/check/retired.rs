//! A sibling is retired only when every owner has its successor.
//!
//! A client sees an early retirement only if the tombstone overtakes the successor, and its read misses all who have that.
//! So this checker inspects the replicas whenever a call on the key is answered. A successor is later than the
//! write that it retires. A delete leaves the same tombstones without a successor, so a key is checked until the first is sent.

use std::ops::{Bound, ControlFlow};

use peer_ring_core::app::key_of_sibling;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::AppId;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::world::{NodeIndex, World};

use crate::check::durable::Place;

/// The name of this checker.
pub const NAME: &str = "retired";

/// What one owner holds of a key's siblings.
struct Held {
    owner: NodeIndex,
    /// The stamp of the latest write.
    written: Stamp,
    /// The stamp of the latest write that is retired.
    retired: Option<Stamp>,
}

/// Checks the owners of a key that nobody has tried to delete.
pub(crate) fn check(world: &World, key: u32) -> Result<(), Violation> {
    let place = Place::of(world, key);
    // An owner that has restarted gets its records back one by one.
    let is_whole = |owner: &NodeIndex| {
        world.crashed_at(*owner).is_none() && world.has_caught_up(*owner, place.partition)
    };
    let owners = place.owners(world).filter(is_whole);
    let all: Vec<_> = owners.filter_map(|owner| held(world, &place, owner)).collect();
    verdict(&all, key)
}

fn held(world: &World, place: &Place, owner: NodeIndex) -> Option<Held> {
    let mut held = Held { owner, written: Stamp::ZERO, retired: None };
    let table = world.replica_at(owner, place.position)?.table();
    table.scan(Bound::Excluded(&place.stored), &mut |key, record| {
        if !key.starts_with(&place.stored) {
            return ControlFlow::Break(());
        }
        let app = size_of::<AppId>();
        if key_of_sibling(&key[app..]) == &place.stored[app..] {
            held.written = held.written.max(record.freshness.version.stamp);
            if record.value.is_none() {
                held.retired = held.retired.max(Some(record.freshness.version.stamp));
            }
        }
        ControlFlow::Continue(())
    });
    Some(held)
}

fn verdict(all: &[Held], key: u32) -> Result<(), Violation> {
    let ahead = all.iter().max_by_key(|it| it.retired);
    let behind = all.iter().min_by_key(|it| it.written);
    match ahead.zip(behind) {
        Some((ahead, behind)) if Some(behind.written) <= ahead.retired => {
            let (ahead, behind) = (ahead.owner, behind.owner);
            let text = format!(
                "{ahead} has retired a sibling of key-{key}, and {behind} lacks its successor"
            );
            Err(Violation::new(NAME, text))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_without_the_successor_of_a_retired_sibling_is_seen() {
        let held = |owner, written, retired| Held {
            owner: NodeIndex(owner),
            written: Stamp(written),
            retired: Option::map(retired, Stamp),
        };
        let ahead = || held(0, 9, Some(5));
        assert_eq!(verdict(&[ahead(), held(1, 6, None)], 0), Ok(()));
        assert_eq!(verdict(&[ahead(), held(1, 5, None)], 0).unwrap_err().checker, NAME);
    }
}
