//! The block `namespaces`. It is read when a cluster is founded.

use std::collections::BTreeMap;
use std::num::NonZeroU8;

use anyhow::Context;
use peer_ring::core::id::check_name;
use peer_ring::core::ring;
use peer_ring_kv::history::History;
use peer_ring_kv::namespace;
use peer_ring_kv::namespace::Definition;
use peer_ring_kv::siblings::Merge;
use peer_ring_kv::{Namespace, Namespaces};
use serde::{Deserialize, Serialize};

use crate::config::NodeConfig;
use crate::config::problem::ConfigProblem;
use crate::config::section::Section;

/// Replication and expiry for each namespace. `default` always exists.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "BTreeMap<String, NamespaceSection>")]
pub struct NamespacesSection(pub BTreeMap<String, NamespaceSection>);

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

impl Section for NamespacesSection {
    const NAME: &'static str = "namespaces";
}

impl From<BTreeMap<String, NamespaceSection>> for NamespacesSection {
    fn from(mut all: BTreeMap<String, NamespaceSection>) -> Self {
        all.entry(namespace::DEFAULT.to_owned()).or_default();
        Self(all)
    }
}

impl Default for NamespacesSection {
    fn default() -> Self {
        BTreeMap::new().into()
    }
}

impl NamespacesSection {
    /// The namespaces of a store on a ring with `replicas` replicas.
    ///
    /// # Errors
    /// The block was not validated and is invalid.
    pub fn for_store(&self, replicas: u8) -> anyhow::Result<Namespaces> {
        let mut namespaces = Namespaces::default();
        for (name, namespace) in &self.0 {
            let definition = namespace.definition(replicas).context("a count is zero")?;
            namespaces.insert(Namespace::new(name)?, definition);
        }
        Ok(namespaces)
    }

    /// What is wrong with any namespace, on the ring of `config`.
    pub fn problems(&self, config: &NodeConfig) -> Vec<ConfigProblem> {
        let counts = self.0.values().filter_map(|it| it.n).collect();
        let exchanges = config.transfers.exchanges(config.replicas().into(), &counts);
        let mut found = Vec::new();
        for (name, namespace) in &self.0 {
            let block = format!("namespaces.{name}");
            let bad_name = check_name(name).err();
            found.extend(
                bad_name.map(|it| ConfigProblem::new(&block, format!("{it}, in {name:?}"))),
            );
            for (field, problem) in namespace.problems(config.replicas(), exchanges) {
                found.push(ConfigProblem::new(format!("{block}.{field}"), problem));
            }
        }
        found
    }

    /// Warns of a namespace that turns the exchange off.
    pub fn doubt(&self, config: &NodeConfig) -> Option<ConfigProblem> {
        let transfers = &config.transfers;
        let is_wanted = !transfers.exchange_every.is_zero() && !transfers.fill_all_owners;
        let has_fewer = |it: &NamespaceSection| it.n.is_some_and(|n| n < config.replicas());
        let (name, _) = self.0.iter().find(|(_, it)| is_wanted && has_fewer(it))?;
        let problem = "it is less than ring.replicas, so the exchange is off and no tombstone is collected: \
            make them equal, or set transfers.fill_all_owners";
        Some(ConfigProblem::new(format!("namespaces.{name}.n"), problem))
    }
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

    /// Each field that is wrong, with its problem.
    fn problems(&self, replicas: u8, exchanges: bool) -> Vec<(&'static str, String)> {
        let (n, mut found) = (self.n.unwrap_or(replicas), Vec::new());
        if n == 0 || n > replicas {
            found.push(("n", format!("{n} is not 1 to ring.replicas, {replicas}")));
        }
        for (quorum, count) in [("r", self.r), ("w", self.w)] {
            if count == Some(0) {
                found.push((quorum, format!("0 is not 1 to n, {n}")));
            }
        }
        let [n, r, w] = [self.n, self.r, self.w].map(|count| count.filter(|it| *it > 0));
        let definition = Self { n, r, w, ..self.clone() }.definition(replicas);
        let flaws = definition.iter().flat_map(|it| it.flaws()).filter(|it| it.field != "n");
        found.extend(flaws.map(|it| (it.field, it.problem)));
        for (choice, is_chosen) in [("sloppy", self.sloppy), ("cache", self.cache)] {
            if is_chosen && !exchanges {
                let problem = "it needs the exchange, which is off: set transfers.exchange_every_ms \
                    above 0, and transfers.fill_all_owners if an n is less than ring.replicas";
                found.push((choice, problem.to_owned()));
            }
        }
        found
    }
}
