//! A shard follows the namespaces of its ring.

use std::time::Duration;

use crate::memory::quotas::Quotas;
use crate::ring::Ring;
use crate::wiring::shard::Shard;
use crate::wiring::shard::eviction::Eviction;

impl Shard {
    /// Gives the definitions of `ring` to all copies of the apps, if they are new.
    pub(super) fn define(&mut self, ring: &Ring) {
        let Some(definitions) = ring.definitions().filter(|_| ring.defined_at() != self.defined_at)
        else {
            return;
        };
        self.defined_at = ring.defined_at();
        self.apps.define(definitions);
        self.coordinator.set_apps(self.apps.clone());
        self.eviction = Eviction::new(self.apps.cache_prefixes());
        self.replica_counts = self.apps.replica_counts();
        self.incoming.know(self.replica_counts.iter().copied());
        let (quotas, hint_window) = (Quotas::new(&self.apps, self.shards), self.hint_window());
        let has_other_quotas = !quotas.is_like(&self.quotas);
        if has_other_quotas {
            self.quotas = quotas;
        }
        for store in self.replicas.iter_mut().flatten() {
            store.set_apps(&self.apps);
            store.take_hints_for(hint_window);
            if has_other_quotas {
                store.meter(self.quotas.groups());
            }
        }
    }

    /// How long replicas take hints; `None` if no write is sloppy.
    pub(super) fn hint_window(&self) -> Option<Duration> {
        self.apps.have_sloppy_writes().then_some(self.transfers.hint_window)
    }
}
