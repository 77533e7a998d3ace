//! The records of a dropped namespace at a replica that was no owner at the drop.
//!
//! A drop deletes the keys at all owners. A former owner or a fallback may have others, and would hand them to a later
//! namespace of that name. It must learn the present layout first, so it removes them then.
//!
//! After a fork or a recovery, an owner may also have records of a namespace that the ring lacks. It sets those aside.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::actor::Outbox;
use crate::replica::{Loss, Out, ReplicaStore};
use crate::ring::Ring;
use crate::storage::Change;

impl ReplicaStore {
    /// Sets aside the records of the namespaces `names`.
    pub(super) fn set_undefined_aside(&mut self, names: &[String], out: &mut Outbox<Out>) {
        let (partition, mut keys, mut values) = (self.partition, Vec::new(), Vec::new());
        self.table.scan(Bound::Unbounded, &mut |key, held| {
            if self
                .apps
                .origin_of(key)
                .and_then(|it| it.1)
                .is_some_and(|it| names.iter().any(|name| name == it))
            {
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
        let known = before.filter(|_| !is_outsider).map(|it| &it.lineage().dropped);
        let mut remains = Vec::new();
        self.table.scan(Bound::Unbounded, &mut |key, record| {
            let namespace = self.apps.origin_of(key).and_then(|(_, namespace)| namespace);
            let removed_at = namespace.and_then(|name| {
                let at = ring.lineage().dropped.get(name);
                at.filter(|_| at != known.and_then(|it| it.get(name)))
            });
            if removed_at.is_some_and(|at| record.freshness.version.epoch < *at)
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
