//! The pages of each collection and queue make one tree. Replies show only the parts that clients have read.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use peer_ring_core::app::App;
use peer_ring_core::id::{AppId, PartitionId};
use peer_ring_core::record::Freshness;
use peer_ring_kv_core::Kv;
use peer_ring_kv_core::collection::damaged_keys;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::world::World;

pub const NAME: &str = "trees";

/// Checks the newest records of each partition. One owner alone may lack some, until it is repaired.
pub(crate) fn check(world: &World) -> Result<(), Violation> {
    let is_reported = |partition| {
        let mut unchecked = world.renewals().iter().filter(|it| !it.is_checked);
        unchecked.any(|it| it.overlaps(world.partitions(), partition))
    };
    for partition in world.partitions().iter().filter(|it| !is_reported(*it)) {
        if let Some((key, why)) = damaged_keys(&newest(world, partition)).pop_first() {
            return Err(Violation::new(NAME, format!("{} is damaged: {why}", key.escape_ascii())));
        }
    }
    Ok(())
}

/// The store's values that have not expired on any clock.
fn newest(world: &World, partition: PartitionId) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let app = AppId::of(Kv::NAME).0.to_be_bytes();
    let mut newest = BTreeMap::<_, (Freshness, Option<Vec<u8>>)>::new();
    for node in world.owners(partition) {
        let Some(replica) = world.replica(node, partition) else { continue };
        replica.table().scan(Bound::Included(&app), &mut |key, held| {
            let Some(own) = key.strip_prefix(&app) else { return ControlFlow::Break(()) };
            let record =
                held.cached().or_else(|| Some(world.on_disk(node, partition, key)?.view()));
            let is_expired = world.up().any(|it| held.freshness.is_expired(world.clock(it).wall));
            let value = record.and_then(|it| it.value).filter(|_| !is_expired).map(<[u8]>::to_vec);
            if newest.get(own).is_none_or(|(known, _)| held.freshness > *known) {
                newest.insert(own.to_vec(), (held.freshness, value));
            }
            ControlFlow::Continue(())
        });
    }
    newest.into_iter().filter_map(|(key, (_, value))| Some((key, value?))).collect()
}
