//! Keeps the owners of a [cache](crate::app::App::cache_prefixes) in step: what was read, and what
//! was evicted.
//!
//! No response is awaited. If a message is lost, an owner evicts a key that it need not, or learns of
//! an eviction through the exchange.

use crate::actor::Outbox;
use crate::app::seen;
use crate::coordinator::op::{Op, ReplicaAnswer};
use crate::coordinator::{Coordinator, Out};
use crate::entry::Entry;
use crate::id::PartitionId;
use crate::peer::Request;
use crate::record::Freshness;

impl Coordinator {
    /// Tells the replicas that have not answered a read which cached keys it found. Any owner may
    /// evict a key for all, so each must know that it is in use.
    pub(super) fn share_read(&mut self, op: &Op, answers: &[ReplicaAnswer], out: &mut Outbox<Out>) {
        let Some(first) = answers.first().filter(|_| !self.cache_prefixes.is_empty()) else {
            return;
        };
        let mut held = seen::entries(first.seen.clone()).unwrap_or_default();
        held.retain(|(key, freshness)| {
            let before = self.cache_prefixes.partition_point(|it| it <= key).checked_sub(1);
            *freshness != Freshness::NONE
                && before.is_some_and(|at| key.starts_with(&self.cache_prefixes[at]))
        });
        let has_answered = |index: &u8| answers.iter().any(|answer| answer.replica == *index);
        for index in op.quorums.all().iter().filter(|it| !held.is_empty() && !has_answered(it)) {
            let request = Request::Offer { partition: op.partition, held: held.clone() };
            let id = self.ids.draw();
            self.send(op.partition, op.seat(index), id, request, out);
        }
    }

    /// Sends the tombstones of evicted keys to all replicas, so that the others do not evict other
    /// keys for the same reason. The local one has them, and starts their collection.
    pub(super) fn share_evictions(
        &mut self,
        partition: PartitionId,
        records: &[Entry],
        out: &mut Outbox<Out>,
    ) {
        let Some(ring) = self.view.ring.clone() else {
            return;
        };
        for owner in ring.owners(partition, ring.replicas()) {
            let request = Request::Apply {
                partition,
                records: records.to_vec(),
                as_primary: false,
                is_write: false,
            };
            let id = self.ids.draw();
            self.send(partition, *owner, id, request, out);
        }
    }
}
