//! Records that the cluster has gone on without. They may be the last copies, so their values are **set aside** for an
//! operator. The agreed records of an earlier [generation](super::generation) are the most common case.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::actor::Outbox;
use crate::app::Apps;
use crate::record::Freshness;
use crate::replica::{Loss, Out, ReplicaStore};
use crate::storage::Change;

impl ReplicaStore {
    /// Sets aside the records of the namespaces `names`, which the ring lacks after a fork or a recovery.
    pub(super) fn set_undefined_aside(&mut self, names: &[String], out: &mut Outbox<Out>) {
        let count = self.move_aside(|apps, key, _| {
            let namespace = apps.origin_of(key).and_then(|(_, namespace)| namespace);
            namespace.is_some_and(|it| names.iter().any(|name| name == it))
        });
        if count > 0 {
            out.push(Out::Lost(Loss::Undefined(count)));
        }
    }

    /// Sets aside the records of the agreed namespaces `names` that may be failed writes from before the switch. If an app
    /// tells no namespace, only its primary commands have become changes.
    pub(super) fn set_uncompared_aside(&mut self, names: &[String], out: &mut Outbox<Out>) {
        let count = self.move_aside(|apps, key, freshness| {
            apps.origin_of(key).is_some_and(|(app, told)| {
                (told.is_some() || freshness.is_provisional())
                    && names.iter().any(|name| name == told.unwrap_or(app.name()))
            })
        });
        if count > 0 {
            out.push(Out::Lost(Loss::Superseded(count)));
        }
    }

    /// Notes that the partition has lost a majority. A former owner goes on to hand its records over, but the owners may
    /// lack some below their fence, and will take those for deleted.
    pub(super) fn doubt_handover(&mut self, out: &mut Outbox<Out>) {
        if !self.place.is_named()
            && let (_, count @ 1..) = self.copy_aside(|_, _, _| true)
        {
            out.push(Out::Lost(Loss::Doubtful(count)));
        }
    }

    /// Drops its records and its votes, and sets the values aside.
    pub(super) fn set_all_aside(&mut self) -> Option<Loss> {
        let (_, count) = self.copy_aside(|_, _, _| true);
        self.clear();
        (count > 0).then_some(Loss::Superseded(count))
    }

    /// Sets aside the values of the records that are `chosen`, and removes these records. Returns the number of values.
    fn move_aside(&mut self, chosen: impl Fn(&Apps, &[u8], Freshness) -> bool) -> usize {
        let (keys, count) = self.copy_aside(chosen);
        keys.into_iter().for_each(|key| self.remove(key));
        self.hints.since.take_if(|_| self.table.stats().is_empty());
        count
    }

    /// Sets aside the values of the records that are `chosen`, and removes none. Returns their keys, and the number of values.
    fn copy_aside(
        &mut self,
        chosen: impl Fn(&Apps, &[u8], Freshness) -> bool,
    ) -> (Vec<Bytes>, usize) {
        let (partition, mut keys, mut values) = (self.partition, Vec::new(), Vec::new());
        self.table.scan(Bound::Unbounded, &mut |key, held| {
            if chosen(&self.apps, key, held.freshness) {
                let key = Bytes::copy_from_slice(key);
                if held.value.is_some() {
                    let record = held.cached().map(|it| it.to_record());
                    values.push(Change::SetAside { partition, key: key.clone(), record });
                }
                keys.push(key);
            }
            ControlFlow::Continue(())
        });
        let count = values.len();
        self.changes.iter_mut().for_each(|all| all.append(&mut values));
        (keys, count)
    }
}
