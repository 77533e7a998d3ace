//! All namespaces of a store, arranged for the look-ups of a command.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU8;

use peer_ring_core::ring::Definitions;

use super::{Consistency, DEFAULT, Definition, Namespace, Settings};
use crate::level::Level;
use crate::merge::Merge;
use crate::namespace::History;

/// The namespaces of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Namespaces {
    fallback: Settings,
    named: BTreeMap<Namespace, Settings>,
    sloppy: BTreeSet<Namespace>,
    caches: BTreeSet<Namespace>,
    consistencies: BTreeMap<Namespace, Consistency>,
    merges: BTreeMap<Namespace, Merge>,
    memory_limits: BTreeMap<Namespace, u64>,
    histories: BTreeMap<Namespace, History>,
    dropped: BTreeSet<Namespace>,
    /// Whether they come from a ring, so that all nodes have the same.
    are_shared: bool,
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
    /// or a `w`. Like all settings here, it counts only until the ring has namespaces of its own.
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

    /// Adds a namespace that it does not have yet, or defines the default one.
    pub fn insert(&mut self, namespace: Namespace, definition: Definition) {
        let Definition {
            settings,
            consistency,
            merge,
            sloppy,
            cache,
            memory_bytes_max,
            history,
            is_dropped,
        } = definition;
        let name = || namespace.clone();
        if namespace == Namespace::default() {
            self.fallback = settings;
        }
        self.sloppy.extend(sloppy.then(name));
        self.caches.extend(cache.then(name));
        self.dropped.extend(is_dropped.then(name));
        self.consistencies.extend(consistency.map(|it| (name(), it)));
        self.merges.extend(merge.map(|it| (name(), it)));
        self.memory_limits.extend(memory_bytes_max.map(|it| (name(), it)));
        self.histories.extend(history.map(|it| (name(), it)));
        self.named.insert(namespace, settings);
    }

    /// The definition of a namespace; `None` if there is none. One that is being dropped still has one.
    #[must_use]
    pub fn definition(&self, namespace: &Namespace) -> Option<Definition> {
        let name = namespace.configured();
        Some(Definition {
            settings: *self.named.get(name).or(name.is_empty().then_some(&self.fallback))?,
            consistency: self.consistencies.get(name).copied(),
            merge: self.merges.get(name).copied(),
            sloppy: self.sloppy.contains(name),
            cache: self.caches.contains(name),
            memory_bytes_max: self.memory_limits.get(name).copied(),
            history: self.histories.get(name).copied(),
            is_dropped: self.dropped.contains(name),
        })
    }

    /// All namespaces with their definitions, the default first.
    pub fn definitions(&self) -> impl Iterator<Item = (Namespace, Definition)> {
        let named = self.named.keys().filter(|it| it.name() != DEFAULT).cloned();
        let all = std::iter::once(Namespace::default()).chain(named);
        all.filter_map(|it| self.definition(&it).map(|definition| (it, definition)))
    }

    /// The store's namespaces among those of a ring.
    pub(crate) fn of_ring(all: &Definitions) -> Self {
        let mut namespaces = Self { are_shared: true, ..Self::default() };
        for (name, definition) in all {
            if let (Ok(name), Some(it)) = (Namespace::new(name), Definition::of_ring(definition)) {
                namespaces.insert(name, it);
            }
        }
        namespaces
    }

    /// Whether writes are refused, since the cluster has no such namespace or is dropping it.
    #[inline]
    pub(crate) fn is_closed(&self, namespace: &Namespace) -> bool {
        self.are_shared && !namespace.stored_name().is_empty() && !self.contains(namespace)
    }

    /// The namespaces whose keys are being deleted, before they are removed.
    #[must_use]
    pub fn dropped(&self) -> &BTreeSet<Namespace> {
        &self.dropped
    }

    #[doc(hidden)]
    pub fn histories(&self) -> impl Iterator<Item = (&Namespace, &History)> {
        self.histories.iter().filter(|_| self.are_shared)
    }

    pub(crate) fn memory_limits(&self) -> &BTreeMap<Namespace, u64> {
        &self.memory_limits
    }

    /// The history of a namespace, if it has one. Only a ring can give it one.
    #[must_use]
    #[inline]
    pub fn history(&self, namespace: &Namespace) -> Option<History> {
        if self.histories.is_empty() || !self.are_shared {
            return None;
        }
        self.histories.get(namespace.configured()).copied()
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
        let name = namespace.configured();
        name.is_empty() || self.named.contains_key(name) && !self.dropped.contains(name)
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
        let named = self.named.keys().filter(|it| !self.dropped.contains(*it)).map(Namespace::name);
        std::iter::once(DEFAULT).chain(named.filter(|name| *name != DEFAULT))
    }
}
