//! A write that needs a majority is stamped under a layout only after a majority of the owners have
//! known that layout.
//!
//! Until then the other owners can acknowledge writes under the layout before. The new write would replace
//! those, even after its client was told that it has timed out.

use peer_ring_core::id::{Epoch, PartitionId};

use crate::check::Violation;
use crate::story::nodes;
use crate::topology::NodeIndex;

/// The name of this checker.
pub const NAME: &str = "sealed";

/// Checks that `node` may write to `partition` under the layout of `epoch`. `owners` is the number
/// of owners, and `unaware` are those that have never known the layout.
///
/// # Errors
/// The unaware owners, if the others are not a majority.
pub fn check(
    node: NodeIndex,
    partition: PartitionId,
    epoch: Epoch,
    owners: usize,
    unaware: &[NodeIndex],
) -> Result<(), Violation> {
    if unaware.len() * 2 < owners {
        return Ok(());
    }
    let text = format!(
        "{node} writes to partition {partition} under ring {epoch}; of {owners} owners, {} never knew it",
        nodes(unaware)
    );
    Err(Violation::new(NAME, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_layout_that_only_half_of_the_owners_know_is_reported() {
        let verdict =
            |owners| check(NodeIndex(0), PartitionId(3), Epoch(7), owners, &[NodeIndex(1)]);
        assert_eq!(verdict(3), Ok(()));
        assert!(verdict(2).unwrap_err().text.ends_with("n2 never knew it"));
    }
}
