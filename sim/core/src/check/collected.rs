//! Memory comes back: where the exchange runs, no tombstone is left in the end.
//!
//! A node whose clock was set back may have swept a value that has yet to expire. That tombstone has to stay until then.

use std::ops::ControlFlow;

use crate::check::Violation;
use crate::topology::NodeIndex;
use crate::world::World;

/// The name of this checker.
pub const NAME: &str = "collected";

/// Checks that no node holds a tombstone that is due.
///
/// # Errors
/// The first node that does.
pub fn check(world: &World) -> Result<(), Violation> {
    world.up().try_for_each(|node| verdict(node, due_tombstones(world, node)))
}

/// The tombstones of `node`, but for those whose value has expired only on a clock that was set back since.
fn due_tombstones(world: &World, node: NodeIndex) -> u64 {
    let is_taken_back =
        |at| at <= world.latest_wall() && world.up().all(|it| world.clock(it).wall < at);
    let mut early = 0;
    for replica in world.partitions().iter().filter_map(|it| world.replica(node, it)) {
        replica.table().scan_tombstones(b"", &mut |_, held| {
            early += u64::from(held.freshness.expiry().is_some_and(is_taken_back));
            ControlFlow::Continue(())
        });
    }
    world.stats(node).tombstones.saturating_sub(early)
}

fn verdict(node: NodeIndex, tombstones: u64) -> Result<(), Violation> {
    match tombstones {
        0 => Ok(()),
        _ => {
            Err(Violation::of_liveness(NAME, format!("{node} still holds {tombstones} tombstones")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tombstone_that_stays_is_reported() {
        assert_eq!(verdict(NodeIndex(0), 0), Ok(()));
        assert_eq!(verdict(NodeIndex(0), 2).unwrap_err().text, "n1 still holds 2 tombstones");
    }
}
