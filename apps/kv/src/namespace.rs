//! Namespaces: each with its own replicas, quorums and time to live.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_core::id::{BadName, check_name};
use serde::{Deserialize, Serialize};

/// The namespace that always exists. It is used when a client names none.
pub const DEFAULT: &str = "default";

/// The name of [`Namespace::index`]. Clients cannot use it, because it is not a valid name.
const INDEX: &str = "*";

/// The name of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Namespace(String);

impl Namespace {
    /// The namespace with this name.
    ///
    /// # Errors
    /// [`BadName`] if the name is invalid.
    pub fn new(name: &str) -> Result<Self, BadName> {
        check_name(name)?;
        Ok(Self(if name == DEFAULT { String::new() } else { name.to_owned() }))
    }

    /// A virtual namespace that can only be listed. Its keys are the names of the namespaces that
    /// have keys, configured or not. Nodes of earlier releases list it as empty.
    pub(crate) fn index() -> Self {
        Self(INDEX.to_owned())
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        if self.0.is_empty() { DEFAULT } else { &self.0 }
    }

    /// The name as stored in record keys: empty for the default namespace.
    pub(crate) fn stored_name(&self) -> &str {
        &self.0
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

/// The namespaces of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Namespaces {
    fallback: Settings,
    named: BTreeMap<Namespace, Settings>,
    sloppy: BTreeSet<Namespace>,
    caches: BTreeSet<Namespace>,
}

impl Namespaces {
    /// The namespaces in `named`. The default namespace is added, with default settings, if
    /// missing.
    #[must_use]
    pub fn new(named: BTreeMap<Namespace, Settings>) -> Self {
        let fallback = named.get(&Namespace::default()).copied().unwrap_or_default();
        Self { fallback, named, ..Self::default() }
    }

    /// Gives these namespaces a sloppy write quorum: when too few owners answer, other nodes
    /// acknowledge a write or a delete, and hand it off later.
    #[must_use]
    pub fn with_sloppy(self, sloppy: impl IntoIterator<Item = Namespace>) -> Self {
        Self { sloppy: sloppy.into_iter().collect(), ..self }
    }

    /// Makes these namespaces caches: their keys are evicted when a node is short of memory.
    #[must_use]
    pub fn with_caches(self, caches: impl IntoIterator<Item = Namespace>) -> Self {
        Self { caches: caches.into_iter().collect(), ..self }
    }

    /// The namespaces with a sloppy write quorum.
    #[must_use]
    pub fn sloppy(&self) -> &BTreeSet<Namespace> {
        &self.sloppy
    }

    /// The namespaces that are caches.
    #[must_use]
    pub fn caches(&self) -> &BTreeSet<Namespace> {
        &self.caches
    }

    /// Whether there is such a namespace.
    #[must_use]
    pub fn contains(&self, namespace: &Namespace) -> bool {
        *namespace == Namespace::default() || self.named.contains_key(namespace)
    }

    /// The namespace with this name, if there is one.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<Namespace> {
        Namespace::new(name).ok().filter(|namespace| self.contains(namespace))
    }

    /// The settings of a namespace.
    #[must_use]
    pub fn settings(&self, namespace: &Namespace) -> &Settings {
        self.named.get(namespace).unwrap_or(&self.fallback)
    }

    /// The replica counts that the namespaces use.
    #[must_use]
    pub fn replica_counts(&self) -> Vec<u8> {
        let all = self.named.values().chain([&self.fallback]);
        all.map(|settings| settings.n.get()).collect()
    }

    /// All namespace names, with the default first.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let named = self.named.keys().map(Namespace::name);
        std::iter::once(DEFAULT).chain(named.filter(|name| *name != DEFAULT))
    }
}
