//! Namespaces: each with its own replicas, quorums and time to live.

mod definition;
mod namespaces;
mod report;
mod retention;

use std::num::NonZeroU8;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use definition::{Definition, Flaw, Patch};
pub use namespaces::Namespaces;
#[doc(inline)]
pub use peer_ring_fronts::namespace::{DATABASES, DEFAULT, Namespace, configured_name};
pub use report::{NamespaceList, NamespaceReport};
#[doc(hidden)]
pub use retention::History;

/// What the writes of a namespace are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consistency {
    /// Every write is a [change](peer_ring_core::change), so all commands on a key are linearizable.
    Agreed,
    /// Writes go to all owners at once, and the last one wins.
    Quorum,
    /// As [`Consistency::Quorum`], and a write first asks a quorum for its versions. So it takes effect
    /// once, and plain reads and writes are linearizable.
    #[serde(rename = "quorum-clock")]
    QuorumClock,
    /// [Sessions](crate::causal) see causes before their effects, even at a single owner.
    Causal,
    /// Concurrent writes are [all kept](crate::siblings).
    Siblings,
}

impl Consistency {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Agreed => "agreed",
            Self::Quorum => "quorum",
            Self::QuorumClock => "quorum-clock",
            Self::Causal => "causal",
            Self::Siblings => "siblings",
        }
    }
}

/// The replication and expiry settings of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// The number of replicas.
    pub n: NonZeroU8,
    /// The number of replicas that must respond to a read. Defaults to a majority of `n`.
    pub r: Option<NonZeroU8>,
    /// The number of replicas that must acknowledge a write. Defaults to a majority of `n`.
    pub w: Option<NonZeroU8>,
    /// The time to live in milliseconds for writes that specify none. Defaults to no expiry.
    pub ttl_ms: Option<u64>,
}

impl Default for Settings {
    fn default() -> Self {
        let n = NonZeroU8::new(3).expect("three is not zero");
        Self { n, r: None, w: None, ttl_ms: None }
    }
}

impl Settings {
    /// The time to live for writes that specify none.
    #[must_use]
    pub fn ttl(&self) -> Option<Duration> {
        self.ttl_ms.map(Duration::from_millis)
    }
}
