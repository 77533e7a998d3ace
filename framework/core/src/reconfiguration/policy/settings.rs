//! When the ring changes.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// When the ring changes, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// A cluster is founded when this many nodes see each other and none has a ring.
    pub bootstrap_expect: usize,
    /// How long a node with no peers waits before founding a cluster alone. If it has lost the
    /// state of an earlier cluster, that cluster's members connect to it during this time.
    pub alone_for: Duration,
    /// Whether nodes join and leave without an operator's order.
    pub change: ChangeMode,
    /// How long membership must be stable before the ring changes, so that nodes that start
    /// together cause one change.
    pub settle_delay: Duration,
    /// A member is evicted after being down this long; `None` for never.
    pub evict_after: Option<Duration>,
    /// How long the others wait for the voter whose turn it is.
    pub patience: Duration,
    /// The rate limit at which a node receives records, used for a plan's estimates.
    pub bytes_per_second: u64,
    /// Whether the node only follows the ring: it never joins, founds or proposes one, and its clock
    /// counts for no other node.
    pub is_sidecar: bool,
}

/// What a cluster does by itself about members that are down, beyond [`Settings`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Housekeeping {
    /// Whether a change of members [waits](super::HeldBack) if it would leave fewer owners than replicas, or does not fit.
    pub holds_back: bool,
    /// Whether members that are down are evicted without [`Settings::evict_after`] once as many new nodes wait to join, or
    /// discovery says that they are deleted.
    pub replaces_at_once: bool,
    /// Whether a member that is down [lapses](crate::ring::Ring::is_lapsed) when tombstones fill the memory.
    pub collects_without_absent: bool,
    /// Whether the cluster gives itself the order to recover when most voters are back without their votes. It never does
    /// while a namespace is agreed. Off by default: nodes that are cut off may go on with a ring of their own.
    pub recovers_by_itself: bool,
    /// Whether a node that is stopped for good hands its partitions off, if enough others stay. That is one without a data
    /// directory, or one that discovery knows to be removed.
    pub hands_off_for_good: bool,
}

impl Default for Housekeeping {
    fn default() -> Self {
        Self {
            holds_back: true,
            replaces_at_once: true,
            collects_without_absent: true,
            recovers_by_itself: false,
            hands_off_for_good: true,
        }
    }
}

/// Who initiates membership changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeMode {
    /// The cluster itself.
    #[default]
    Automatic,
    /// An operator, with [`crate::reconfiguration::policy::Order::Apply`]. If a member goes down
    /// during a move, the move waits until it returns or the operator cancels.
    Manual,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            bootstrap_expect: 1,
            alone_for: Duration::from_secs(3),
            change: ChangeMode::Automatic,
            settle_delay: Duration::from_secs(2),
            evict_after: Some(Duration::from_secs(600)),
            patience: Duration::from_secs(1),
            bytes_per_second: 64 * 1024 * 1024,
            is_sidecar: false,
        }
    }
}
