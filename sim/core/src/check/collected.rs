//! Memory comes back: where the exchange runs, no tombstone is left in the end.

use crate::check::Violation;
use crate::topology::NodeIndex;
use crate::world::World;

/// The name of this checker.
pub const NAME: &str = "collected";

/// Checks that no node holds a tombstone.
///
/// # Errors
/// The first node that does.
pub fn check(world: &World) -> Result<(), Violation> {
    world.up().try_for_each(|node| verdict(node, world.stats(node).tombstones))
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
