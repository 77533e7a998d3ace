//! Which apps a node runs. It tells its peers by capabilities of its hello.

use std::collections::BTreeSet;

use peer_ring_core::app::Apps;
use peer_ring_core::id::check_name;
use peer_ring_proto::hello::PeerIdentity;

const PREFIX: &str = "app.";

/// Half of the capabilities that every release takes. A node with more apps names none.
const NAMED_MAX: usize = 32;

/// The capabilities of a node with `apps`.
pub fn capabilities(apps: &Apps) -> BTreeSet<String> {
    let named = apps.names().map(|name| format!("{PREFIX}{name}"));
    let named: BTreeSet<_> = named.filter(|it| check_name(it).is_ok()).collect();
    if named.len() <= NAMED_MAX { named } else { BTreeSet::new() }
}

/// Logs each app that only one of two linked nodes runs, as is usual amid a rollout.
pub(super) fn log_differences(ours: &PeerIdentity, theirs: &PeerIdentity) {
    for (node, other) in [(theirs, ours), (ours, theirs)] {
        for app in lacking(&node.capabilities, &other.capabilities) {
            let (node, other) = (&node.name, &other.name);
            tracing::warn!(
                "{node} does not run the app {app}, unlike {other}: its commands may fail until all nodes do"
            );
        }
    }
}

/// The apps of `other` that `node` lacks. An earlier release names none.
fn lacking<'o>(node: &'o BTreeSet<String>, other: &'o BTreeSet<String>) -> Vec<&'o str> {
    let names_any = node.iter().any(|it| it.starts_with(PREFIX));
    other.difference(node).filter_map(|it| it.strip_prefix(PREFIX)).filter(|_| names_any).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_that_names_its_apps_is_known_to_lack_one() {
        let of = |all: &[&str]| all.iter().map(ToString::to_string).collect();
        let other = of(&["app.kv", "app.shop", "zstd"]);
        assert_eq!(lacking(&of(&["app.kv"]), &other), ["shop"]);
        assert!(lacking(&of(&[]), &other).is_empty() && lacking(&other, &other).is_empty());
    }
}
