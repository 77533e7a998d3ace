//! Namespaces: each with its own replicas, quorums and time to live.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_core::id::{BadName, NAME_BYTES_MAX, NamespaceId, check_name};
use peer_ring_core::ring::Ring;
use serde::{Deserialize, Serialize};

use crate::level::Level;
use crate::siblings::Merge;

/// The namespace that always exists. It is used when a client names none.
pub const DEFAULT: &str = "default";

/// The name of [`Namespace::index`]. Clients cannot use it, because it is not a valid name.
const INDEX: &str = "*";

/// The number of databases of a namespace, as in Redis.
pub const DATABASES: u8 = 16;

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

/// `GET /v1/namespaces`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NamespaceList {
    /// Those that the node is configured with, and any other that is agreed.
    pub namespaces: Vec<NamespaceReport>,
}

/// A namespace with its current consistency, and its settings without any defaults left open.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "they are the fields of the configuration")]
pub struct NamespaceReport {
    pub name: String,
    pub consistency: Consistency,
    pub n: u8,
    pub r: u8,
    pub w: u8,
    pub ttl_ms: Option<u64>,
    pub sloppy: bool,
    pub cache: bool,
    #[serde(default)]
    pub merge: Option<Merge>,
}

/// The name of a namespace, or of one of its databases.
///
/// A namespace is its own database 0. The others are called `NAME:1` to `NAME:15`. They have keys of
/// their own, and the settings of their namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Namespace(String);

impl Namespace {
    /// The namespace with this name.
    ///
    /// # Errors
    /// [`BadName`] if the name is invalid.
    pub fn new(name: &str) -> Result<Self, BadName> {
        if let Some((configured, _)) = name.split_once(':') {
            let database = Self::new(configured)?.databases().find(|it| it.name() == name);
            return database.ok_or(BadName::Character { found: ':' });
        }
        check_name(name)?;
        Ok(Self(if name == DEFAULT { String::new() } else { name.to_owned() }))
    }

    /// Its database with this number; `None` if there is none, or its name would be too long.
    #[must_use]
    pub fn database(&self, number: u8) -> Option<Self> {
        let name = match number {
            0 => self.configured().to_owned(),
            _ => format!("{}:{number}", self.configured_name()),
        };
        (number < DATABASES && name.len() <= NAME_BYTES_MAX).then_some(Self(name))
    }

    /// All its databases.
    pub fn databases(&self) -> impl Iterator<Item = Self> + use<> {
        let namespace = self.clone();
        (0..DATABASES).filter_map(move |number| namespace.database(number))
    }

    /// The name under which it is configured: that of a database's namespace.
    #[must_use]
    pub fn configured_name(&self) -> &str {
        configured_name(self.name())
    }

    /// The same in its stored form.
    pub(crate) fn configured(&self) -> &str {
        Some(self.configured_name()).filter(|name| *name != DEFAULT).unwrap_or_default()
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

impl Borrow<str> for Namespace {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// `name` without the number of a database.
#[must_use]
pub fn configured_name(name: &str) -> &str {
    name.split_once(':').map_or(name, |(namespace, _)| namespace)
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
    consistencies: BTreeMap<Namespace, Consistency>,
    merges: BTreeMap<Namespace, Merge>,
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

    /// Chooses the consistency of these namespaces. Any other is agreed, unless it is sloppy or has an `r`
    /// or a `w`. Whether a namespace is agreed is only read when a cluster is founded. All nodes must
    /// make the same choices.
    #[must_use]
    pub fn with_consistencies(
        self,
        chosen: impl IntoIterator<Item = (Namespace, Consistency)>,
    ) -> Self {
        Self { consistencies: chosen.into_iter().collect(), ..self }
    }

    /// Has the siblings of these namespaces merged when they are read.
    #[must_use]
    pub fn with_merges(self, merges: impl IntoIterator<Item = (Namespace, Merge)>) -> Self {
        Self { merges: merges.into_iter().collect(), ..self }
    }

    /// The consistency that was chosen for a namespace, if any.
    #[must_use]
    #[inline]
    pub fn chosen(&self, namespace: &Namespace) -> Option<Consistency> {
        if self.consistencies.is_empty() {
            return None;
        }
        self.consistencies.get(namespace.configured()).copied()
    }

    /// The level of a namespace, unless its records are plain values.
    #[must_use]
    #[inline]
    pub fn level(&self, namespace: &Namespace) -> Option<Level> {
        match self.chosen(namespace)? {
            Consistency::Causal => Some(Level::Causal),
            Consistency::Siblings => {
                Some(Level::Siblings(self.merges.get(namespace.configured()).copied()))
            }
            Consistency::Agreed | Consistency::Quorum | Consistency::QuorumClock => None,
        }
    }

    /// The names of the namespaces that are agreed when a cluster is founded.
    pub fn agreed(&self) -> impl Iterator<Item = &str> {
        self.names().filter(|name| {
            let stored = if *name == DEFAULT { "" } else { name };
            let Settings { r, w, .. } = self.named.get(stored).unwrap_or(&self.fallback);
            let is_plain = r.is_none() && w.is_none() && !self.sloppy.contains(stored);
            self.consistencies.get(stored).map_or(is_plain, |it| *it == Consistency::Agreed)
        })
    }

    /// All namespaces, as they are under `ring`.
    #[must_use]
    pub fn report(&self, ring: &Ring) -> NamespaceList {
        let report = |namespace: Namespace| {
            let Settings { n, r, w, ttl_ms } = *self.settings(&namespace);
            let n = n.get().min(ring.replicas());
            let [r, w] = [r, w].map(|quorum| quorum.map_or(n / 2 + 1, NonZeroU8::get));
            let is_agreed = ring.is_agreed(NamespaceId::of(namespace.name()));
            let consistency = match self.chosen(&namespace) {
                _ if is_agreed && self.level(&namespace).is_none() => Consistency::Agreed,
                None | Some(Consistency::Agreed) => Consistency::Quorum,
                Some(chosen) => chosen,
            };
            let (sloppy, cache) =
                (self.sloppy.contains(&namespace), self.caches.contains(&namespace));
            NamespaceReport {
                name: namespace.name().to_owned(),
                consistency,
                n,
                r,
                w,
                ttl_ms,
                sloppy,
                cache,
                merge: self.merges.get(&namespace).copied(),
            }
        };
        let others = ring.agreed().iter().map(String::as_str).filter(|it| self.find(it).is_none());
        let all = self.names().chain(others).filter_map(|name| Namespace::new(name).ok());
        NamespaceList { namespaces: all.map(report).collect() }
    }

    /// Whether the namespace reads or writes with less than a majority of its owners.
    #[must_use]
    pub fn is_weak(&self, namespace: &Namespace) -> bool {
        let Settings { n, r, w, .. } = self.settings(namespace);
        let is_minority = |quorum: &NonZeroU8| quorum.get() <= n.get() / 2;
        self.sloppy.contains(namespace.configured()) || r.iter().chain(w).any(is_minority)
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
        namespace.configured().is_empty() || self.named.contains_key(namespace.configured())
    }

    /// The namespace with this name, if there is one.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<Namespace> {
        Namespace::new(name).ok().filter(|namespace| self.contains(namespace))
    }

    /// The settings of a namespace.
    #[must_use]
    pub fn settings(&self, namespace: &Namespace) -> &Settings {
        self.named.get(namespace.configured()).unwrap_or(&self.fallback)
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
