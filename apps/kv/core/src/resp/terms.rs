//! The settings of the front's namespace that requests depend on. A session reads them once in a turn.

use crate::level::Level;
use crate::namespace::{Namespace, Namespaces, Settings};

#[derive(Clone, Copy)]
pub struct NamespaceTerms {
    pub settings: Settings,
    /// Whether the namespace does without a majority.
    pub is_weak: bool,
    /// Whether all its writes are changes, once the ring has its definition.
    pub is_agreed: bool,
    pub level: Option<Level>,
    /// Redis's name for what happens to the namespace when memory is short.
    pub eviction_policy: &'static str,
    /// Whether the cluster has dropped it, or has not created it yet.
    pub is_closed: bool,
    pub has_history: bool,
}

impl NamespaceTerms {
    pub fn of(namespace: &Namespace, namespaces: &Namespaces) -> Self {
        let is_cache = namespaces.caches().contains(namespace);
        Self {
            settings: *namespaces.settings(namespace),
            is_weak: namespaces.is_weak(namespace),
            is_agreed: namespaces.agreed().any(|name| name == namespace.configured_name()),
            level: namespaces.level(namespace),
            eviction_policy: if is_cache { "allkeys-lru" } else { "noeviction" },
            is_closed: namespaces.is_closed(namespace),
            has_history: namespaces.history(namespace).is_some(),
        }
    }
}
