//! The records of a dropped namespace at a replica that was no owner at the drop.
//!
//! A drop deletes the keys at all owners. A former owner or a fallback may have others, and would hand them to a later
//! namespace of that name. It must learn the present layout first, so it removes them then.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::replica::ReplicaStore;
use crate::ring::Ring;

impl ReplicaStore {
    /// Removes the records of the namespaces that were dropped up to `ring`, which follows the one `before`.
    pub(super) fn remove_dropped(&mut self, ring: &Ring, before: Option<&Ring>) {
        let is_outsider = self.place.is_outsider();
        let has_news = before.map_or(is_outsider, |it| it.defined_at() != ring.defined_at());
        // An outsider also removes the records of a namespace whose drop is under way.
        let has_news = has_news && (is_outsider || !ring.lineage().dropped.is_empty());
        if crate::planted!("dropped-keys-are-handed-over", !has_news, true)
            || self.place.is_filled()
        {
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
