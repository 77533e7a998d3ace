//! A shard follows the namespaces of its ring.

use std::time::Duration;

use crate::ring::Ring;
use crate::wiring::shard::Shard;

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
        self.replica_counts = self.apps.replica_counts();
        self.incoming.know(self.replica_counts.iter().copied());
        let has_other_quotas = self.memory.define(&self.apps, self.replicas.shards());
        let hint_window = self.hint_window();
        for (_, store) in self.replicas.iter_mut() {
            store.set_apps(&self.apps);
            store.take_hints_for(hint_window);
            if has_other_quotas {
                self.memory.attach(store);
            }
        }
    }

    /// How long replicas take hints; `None` if no write is sloppy.
    pub(super) fn hint_window(&self) -> Option<Duration> {
        self.apps.have_sloppy_writes().then_some(self.transfers.hint_window)
    }
}
