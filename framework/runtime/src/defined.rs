//! An app's copy outside the shards, which follows the namespaces of the ring.

use std::collections::BTreeMap;
use std::sync::MutexGuard;

use peer_ring_core::app::{App, Apps};
use peer_ring_core::id::Epoch;

use crate::handle::{Handle, HandleState};
use crate::lock::lock;

/// An app, and the epoch of the definitions that it has.
#[derive(Clone)]
pub(crate) struct Defined<A> {
    pub at: Epoch,
    pub app: A,
}

impl<A: App> Handle<A> {
    /// The app, with the namespaces that the ring has now. See [`App::define`].
    #[must_use]
    pub fn current_app(&self) -> A {
        self.defined().app.clone()
    }

    /// See [`Apps::declared`].
    #[doc(hidden)]
    #[must_use]
    pub fn declared_namespaces(&self) -> BTreeMap<String, (&'static str, Option<u8>)> {
        self.shared.current_apps().declared()
    }

    /// Whether owners compare their records in the background. Caches and sloppy writes need that.
    #[must_use]
    pub fn exchanges(&self) -> bool {
        let Some(ring) = self.view().ring.clone() else { return false };
        let mut transfers = self.shared.transfers.clone();
        transfers.fill_all_owners |= ring.fills_all_owners();
        let counts = self.shared.current_apps().replica_counts();
        transfers.exchanges(usize::from(ring.replicas()).min(ring.members().len()), &counts)
    }

    pub(crate) fn defined(&self) -> MutexGuard<'_, Defined<A>> {
        let mut known = lock(&self.defined);
        if self.is_behind(&known)
            && let Some(ring) = &self.view().ring
        {
            known.at = ring.defined_at();
            ring.definitions().into_iter().for_each(|all| known.app.define(all));
        }
        known
    }

    #[inline]
    pub(crate) fn is_behind(&self, known: &Defined<A>) -> bool {
        known.at != self.shared.links.routing().defined_at()
    }
}

impl HandleState {
    /// Copies of all apps, as they were given to the builder.
    pub(crate) fn configured_apps(&self) -> Apps {
        lock(&self.apps).clone()
    }

    /// Copies of all apps, with the namespaces that the ring has now.
    pub(crate) fn current_apps(&self) -> Apps {
        let (mut apps, ring) = (self.configured_apps(), self.view.borrow().ring.clone());
        ring.iter().filter_map(|ring| ring.definitions()).for_each(|all| apps.define(all));
        apps
    }
}
