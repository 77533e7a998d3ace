//! Connects the exchange and the poll for hints to the replicas.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::actor::Outbox;
use crate::handoff::{exchange, poll};
use crate::id::PartitionId;
use crate::replica;
use crate::ring::Ring;
use crate::shard::message::ShardOut;
use crate::wiring::shard::{Shard, Step};

impl Shard {
    /// The partitions that this shard exchanges with other owners.
    #[must_use]
    pub fn exchanged(&self) -> BTreeSet<PartitionId> {
        self.exchange.partitions()
    }

    /// Selects the partitions that are exchanged under `ring`, and whose tombstones are collected.
    pub(super) fn plan_exchange(&mut self, ring: &Arc<Ring>) {
        let mut partitions = Vec::new();
        for (partition, store) in self.replicas.iter_mut() {
            let owners = ring.owners(partition, ring.replicas());
            let counts =
                if ring.fills_all_owners() { &BTreeSet::new() } else { &self.replica_counts };
            let is_on = self.transfers.exchanges(owners.len(), counts);
            store.collect_after(is_on.then_some(self.transfers.tombstone_grace));
            if is_on && (!ring.is_moving() || ring.has_generations()) && owners.contains(&self.seat)
            {
                partitions.push(partition);
            }
        }
        let ring = Arc::clone(ring);
        self.steps.push_back(Step::Exchange(exchange::In::Ring { ring, partitions }));
    }

    pub(super) fn route_poll(&mut self, out: &mut Outbox<ShardOut>) {
        while let Some(order) = self.from_poll.pop() {
            match order {
                poll::Out::Send { to, id, request } => self.send(to, id, request, out),
                poll::Out::Agreed(partition, fence) => {
                    self.steps.push_back(Step::Replica(partition, replica::In::Polled(fence)));
                }
            }
        }
    }

    pub(super) fn route_exchange(&mut self) {
        while let Some(order) = self.from_exchange.pop() {
            match order {
                exchange::Out::Ask { to, id, partition, wanted } => {
                    let input = replica::In::TransferRequest { to, id, wanted };
                    self.steps.push_back(Step::Replica(partition, input));
                }
                exchange::Out::Pulled { partition, from, id, response } => {
                    let input = replica::In::Pulled { from, id, response };
                    self.steps.push_back(Step::Replica(partition, input));
                }
                exchange::Out::Progress => {
                    self.has_moved |= self.exchange.overdue().next().is_some()
                }
            }
        }
    }
}
