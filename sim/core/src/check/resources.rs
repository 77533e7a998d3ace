//! Nothing leaks, and nothing grows without bound.
//!
//! A leaked command would hold its memory and its admission slot, until the node admits no more
//! commands. So when no client waits, no coordinator may hold anything for a command: no bytes
//! counted against its limit, no client, and no acknowledged write. Commands in flight, including
//! those parked until the ring is known, never exceed the configured limit. Pages in flight never
//! exceed what a shard may request and offer at once; pages requested from silent peers are counted
//! per peer. Values that no request needs fit into the cache.

use peer_ring_core::coordinator::UnderWay;

use crate::check::Violation;
use crate::topology::NodeIndex;
use crate::world::World;

/// The name of this checker.
pub const NAME: &str = "resources";

/// Whether no node keeps anything for commands, now that no client waits.
///
/// # Errors
/// The first node that still holds something, and what it holds.
pub fn check(world: &World) -> Result<(), Violation> {
    world.nodes().try_for_each(|node| {
        world.kept(node).try_for_each(|(under_way, pages)| check_node(node, under_way, pages))?;
        let bytes_max = world.cluster().cache_bytes_max.filter(|_| world.keeps_records());
        check_cache(node, world.cached_bytes(node), bytes_max)
    })
}

/// Checks that every node is within its limits. This must hold at all times.
///
/// # Errors
/// The first node over a limit, and which limit.
pub fn check_bounds(world: &World) -> Result<(), Violation> {
    let commands_max = world.cluster().coordinator.inflight_max;
    // Pages requested, pages offered, and pages requested from silent peers.
    let pages_max = world.cluster().transfers.pages_max * (1 + usize::from(world.cluster().nodes));
    world.nodes().try_for_each(|node| {
        world.kept(node).try_for_each(|(under_way, pages)| {
            check_bound(node, "commands", under_way.commands, commands_max)?;
            check_bound(node, "pages", pages, pages_max)
        })
    })
}

fn check_node(node: NodeIndex, under_way: UnderWay, pages: usize) -> Result<(), Violation> {
    let UnderWay { commands, bytes, clients, unconfirmed } = under_way;
    let kept = [
        (commands, "commands"),
        (bytes, "bytes of commands"),
        (clients, "clients"),
        (unconfirmed, "acknowledged writes"),
        (pages, "pages"),
    ];
    match kept.into_iter().find(|(count, _)| *count > 0) {
        None => Ok(()),
        Some((count, what)) => {
            let text = format!("{node} keeps {count} {what}, and nobody waits for any");
            Err(Violation::new(NAME, text))
        }
    }
}

fn check_cache(node: NodeIndex, bytes: u64, bytes_max: Option<u64>) -> Result<(), Violation> {
    let Some(max) = bytes_max.filter(|max| bytes > *max) else {
        return Ok(());
    };
    let text = format!("{node} has {bytes} bytes of values in memory, and its cache holds {max}");
    Err(Violation::new(NAME, text))
}

fn check_bound(node: NodeIndex, what: &str, count: usize, max: usize) -> Result<(), Violation> {
    if count <= max {
        return Ok(());
    }
    let text = format!("{count} {what} are under way in one shard of {node}, where {max} may be");
    Err(Violation::new(NAME, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_is_kept_for_nobody_is_reported() {
        let kept = |under_way, pages| check_node(NodeIndex(1), under_way, pages);
        let none = UnderWay::default();
        assert_eq!(kept(none, 0), Ok(()));
        for (under_way, pages, what) in [
            (UnderWay { commands: 2, ..none }, 0, "n2 keeps 2 commands"),
            (UnderWay { bytes: 9, ..none }, 0, "n2 keeps 9 bytes"),
            (UnderWay { clients: 1, ..none }, 0, "n2 keeps 1 clients"),
            (UnderWay { unconfirmed: 1, ..none }, 0, "n2 keeps 1 acknowledged writes"),
            (none, 3, "n2 keeps 3 pages"),
        ] {
            assert!(kept(under_way, pages).unwrap_err().text.starts_with(what), "{what}");
        }
    }

    #[test]
    fn more_under_way_than_may_be_is_reported() {
        assert_eq!(check_bound(NodeIndex(1), "pages", 64, 64), Ok(()));
        let text = check_bound(NodeIndex(1), "pages", 65, 64).unwrap_err().text;
        assert!(text.starts_with("65 pages are under way in one shard of n2"), "{text}");
    }

    #[test]
    fn more_values_in_memory_than_the_cache_holds_are_reported() {
        let is_ok = [None, Some(9), Some(8)].map(|max| check_cache(NodeIndex(1), 9, max).is_ok());
        assert_eq!(is_ok, [true, true, false]);
    }
}
