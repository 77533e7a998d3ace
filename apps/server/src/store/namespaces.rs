//! A namespace's settings as they appear in the file. They are read when a cluster is founded.

use std::num::NonZeroU8;

use peer_ring::core::ring;
use peer_ring_kv::history::History;
use peer_ring_kv::namespace;
use peer_ring_kv::namespace::Definition;
use peer_ring_kv::siblings::Merge;
use serde::{Deserialize, Serialize};

use super::NodeConfig;
use super::check::ConfigProblem;

/// Replication and expiry of a namespace's records.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NamespaceSection {
    /// The number of replicas. Defaults to the ring's number of owners per partition.
    pub n: Option<u8>,
    /// How many replicas must answer a read. Defaults to a majority of `n`.
    pub r: Option<u8>,
    /// How many replicas must acknowledge a write. Defaults to a majority of `n`.
    pub w: Option<u8>,
    /// The time to live of records written without one. If unset, they never expire.
    pub ttl_ms: Option<u64>,
    /// Defaults to `agreed`, unless `r`, `w` or `sloppy` is set.
    pub consistency: Option<namespace::Consistency>,
    /// How siblings become one value when they are read.
    pub merge: Option<Merge>,
    /// Whether other nodes acknowledge a write when fewer than `w` owners answer.
    pub sloppy: bool,
    /// Whether keys are evicted when a node is short of memory.
    pub cache: bool,
    /// The most bytes that its records take on one node.
    pub memory_bytes_max: Option<u64>,
    /// How long its updates are kept for watches.
    pub history_ms: Option<u64>,
}

impl NamespaceSection {
    /// Its definition for a ring with `replicas` replicas, or `None` if a count is zero.
    #[must_use]
    pub fn definition(&self, replicas: u8) -> Option<Definition> {
        let Self { consistency, merge, sloppy, cache, memory_bytes_max, history_ms, .. } = *self;
        let settings = self.settings(replicas)?;
        Some(Definition {
            settings,
            consistency,
            merge,
            sloppy,
            cache,
            memory_bytes_max,
            history: history_ms
                .map(|keep_ms| History { keep_ms, since: ring::Definition::FROM_NOW }),
            is_dropped: false,
        })
    }

    /// The store's settings for a ring with `replicas` replicas, or `None` if a count is zero.
    #[must_use]
    pub fn settings(&self, replicas: u8) -> Option<namespace::Settings> {
        let count = |given: Option<u8>| match given {
            Some(count) => NonZeroU8::new(count).map(Some),
            None => Some(None),
        };
        let n = NonZeroU8::new(self.n.unwrap_or(replicas))?;
        Some(namespace::Settings { n, r: count(self.r)?, w: count(self.w)?, ttl_ms: self.ttl_ms })
    }
}

/// Warns of a namespace that turns the exchange off.
pub fn doubts(config: &NodeConfig) -> Option<ConfigProblem> {
    let is_wanted = !config.transfers.exchange_every.is_zero() && !config.transfers.fill_all_owners;
    let has_fewer =
        |namespace: &NamespaceSection| namespace.n.is_some_and(|n| n < config.replicas());
    let (name, _) = config.namespaces.iter().find(|(_, it)| is_wanted && has_fewer(it))?;
    let problem = "it is less than ring.replicas, so the exchange is off and no tombstone is collected: \
        make them equal, or set transfers.fill_all_owners";
    Some(ConfigProblem { field: format!("namespaces.{name}.n"), problem: problem.to_owned() })
}
