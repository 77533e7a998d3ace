//! The records of a dropped namespace at a replica that was no owner at the drop.
//!
//! A drop deletes the keys at all owners. A former owner or a fallback may have others, and would hand them to a later
//! namespace of that name. It must learn the present layout first, so it removes them then.
//!
//! The same holds for a namespace that was created by nodes which the cluster has gone on without.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::actor::Outbox;
use crate::id::Epoch;
use crate::replica::{Loss, Out, ReplicaStore};
use crate::ring::Ring;
use crate::storage::Change;

impl ReplicaStore {
    /// Sets aside the records of the namespaces that only the history of the ring `before` has had.
    pub(super) fn set_undefined_aside(
        &mut self,
        ring: &Ring,
        before: &Ring,
        out: &mut Outbox<Out>,
    ) {
        if ring.defined_at() == before.defined_at() {
            return;
        }
        let names = ring.never_had(before);
        if names.is_empty() {
            return;
        }
        let (partition, mut keys, mut values) = (self.partition, Vec::new(), Vec::new());
        self.table.scan(Bound::Unbounded, &mut |key, held| {
            if self.apps.origin_of(key).and_then(|it| it.1).is_some_and(|it| names.contains(&it)) {
                let (key, record) =
                    (Bytes::copy_from_slice(key), held.cached().map(|it| it.to_record()));
                keys.push(key.clone());
                values.extend(held.value.is_some().then_some(Change::SetAside {
                    partition,
                    key,
                    record,
                }));
            }
            ControlFlow::Continue(())
        });
        if !values.is_empty() {
            out.push(Out::Lost(Loss::Undefined(values.len())));
        }
        self.changes.iter_mut().for_each(|all| all.append(&mut values));
        keys.into_iter().for_each(|key| self.remove(key));
        self.hints.since.take_if(|_| self.table.stats().is_empty());
    }

    /// Removes the records of the namespaces that were dropped up to `ring`, which follows the one `before`.
    pub(super) fn remove_dropped(&mut self, ring: &Ring, before: Option<&Ring>) {
        let is_outsider = self.place.is_outsider();
        let has_news = before.map_or(is_outsider, |it| it.defined_at() != ring.defined_at());
        // An outsider also removes the records of a namespace whose drop is under way.
        let has_news = has_news && (is_outsider || !ring.lineage().dropped.is_empty());
        if !has_news || self.place.is_filled() || crate::planted!("dropped-keys-are-handed-over") {
            return;
        }
        // A mixed change may write a new key under an old version. Only an outsider can do without such a record.
        let known = before.filter(|_| !is_outsider).map_or(Epoch::NONE, Ring::epoch);
        let mut remains = Vec::new();
        self.table.scan(Bound::Unbounded, &mut |key, record| {
            let namespace = self.apps.origin_of(key).and_then(|(_, namespace)| namespace);
            let removed_at = namespace.and_then(|it| ring.lineage().dropped.get(it));
            if removed_at.is_some_and(|at| known.max(record.freshness.version.epoch) < *at)
                || is_outsider && self.apps.is_dropped(key)
            {
                remains.push(Bytes::copy_from_slice(key));
            }
            ControlFlow::Continue(())
        });
        remains.into_iter().for_each(|key| self.remove(key));
        self.hints.since.take_if(|_| self.table.stats().is_empty());
    }
}
