//! What the store's sessions share, besides the state of the Redis front itself.

use peer_ring_fronts::RespSettings;
use peer_ring_fronts::redis::front::AppCommands;
use peer_ring_kv_core::resp::scripts::Scripts;
use peer_ring_kv_core::resp::terms::NamespaceTerms;

use super::pace::Pace;
use crate::namespace::{Namespace, Namespaces};
use crate::redis::command::ROWS;

/// The store's part of a Redis front.
pub(crate) struct StoreFront {
    /// As the node is configured.
    pub(super) terms: NamespaceTerms,
    pub(super) allows_flush: bool,
    pub(super) pace: Pace,
    pub(super) scripts: Scripts,
}

impl StoreFront {
    /// That of a front of `namespace`.
    pub(crate) fn new(
        settings: &RespSettings,
        namespace: &Namespace,
        namespaces: &Namespaces,
    ) -> Self {
        Self {
            terms: NamespaceTerms::of(namespace, namespaces),
            allows_flush: settings.allow_flush,
            pace: Pace::new(),
            scripts: Scripts::default(),
        }
    }
}

/// The store's commands, for a front of `namespace`.
pub(crate) fn commands(namespace: Namespace) -> AppCommands {
    AppCommands { namespace, specs: ROWS.iter().map(|row| row.spec).collect() }
}
