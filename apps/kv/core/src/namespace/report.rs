//! The namespaces as an operator sees them.

use std::num::NonZeroU8;

use peer_ring_core::id::NamespaceId;
use peer_ring_core::ring::{Goal, Ring};
use serde::{Deserialize, Serialize};

use super::{Consistency, Definition, Namespace, Namespaces, Settings};
use crate::merge::Merge;

/// `GET /v1/namespaces`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NamespaceList {
    /// The default one first, then by name.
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
    #[serde(default)]
    pub memory_bytes_max: Option<u64>,
    #[serde(default)]
    pub history_ms: Option<u64>,
    /// Whether other settings are ordered, and do not hold yet.
    #[serde(default)]
    pub is_changing: bool,
    /// Whether its keys are being deleted, before it is removed.
    #[serde(default)]
    pub is_dropped: bool,
}

impl Namespaces {
    /// All namespaces, as they are under `ring`.
    #[must_use]
    pub fn report(&self, ring: &Ring) -> NamespaceList {
        let agreed = ring.agreed().iter().filter_map(|name| Namespace::new(name).ok());
        let others = agreed.filter(|it| self.definition(it).is_none()).map(|it| {
            let settings = Settings { ttl_ms: None, ..*self.settings(&it) };
            let definition = Definition { settings, ..Definition::default() };
            (it, definition)
        });
        let all = self.definitions().chain(others);
        NamespaceList { namespaces: all.map(|(name, it)| it.report(name.name(), ring)).collect() }
    }
}

impl Definition {
    /// This definition of `name`, with the consistency that it has under `ring`.
    #[must_use]
    pub fn under(self, name: &str, ring: &Ring) -> Self {
        let consistency = match self.consistency {
            _ if ring.is_agreed(NamespaceId::of(name)) && !self.is_led() => Consistency::Agreed,
            None | Some(Consistency::Agreed) => Consistency::Quorum,
            Some(chosen) => chosen,
        };
        Self { consistency: Some(consistency), ..self }
    }

    #[doc(hidden)]
    pub fn report(self, name: &str, ring: &Ring) -> NamespaceReport {
        let Self {
            settings,
            consistency,
            merge,
            sloppy,
            cache,
            memory_bytes_max,
            history,
            is_dropped,
        } = self.under(name, ring);
        let Settings { n, r, w, ttl_ms } = settings;
        let is_changing = match ring.goal() {
            Some(Goal::Namespace { name: it, .. }) if it == name => true,
            // A new namespace serves at once, but has its `n` only when the ring has as many owners.
            // They are added after any other goal.
            Some(_) => n.get() > ring.replicas(),
            None => false,
        };
        let n = n.get().min(ring.replicas());
        let [r, w] = [r, w].map(|quorum| quorum.map_or(n / 2 + 1, NonZeroU8::get));
        NamespaceReport {
            name: name.to_owned(),
            consistency: consistency.unwrap_or(Consistency::Quorum),
            n,
            r,
            w,
            ttl_ms,
            sloppy,
            cache,
            merge,
            memory_bytes_max,
            history_ms: history.filter(|_| ring.has_logs()).map(|it| it.keep_ms),
            is_dropped,
            is_changing,
        }
    }
}
