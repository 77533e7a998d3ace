//! Tells operators what a shard's replicas have lost.

use std::time::Duration;

use peer_ring_core::actor::Instant;
use peer_ring_core::id::PartitionId;
use peer_ring_core::replica::Loss;

/// The log of one shard's rollbacks.
#[derive(Default)]
pub struct Rollbacks {
    logged_at: Option<Instant>,
}

impl Rollbacks {
    /// A rollback hits all partitions, so one line a minute stands for them.
    pub fn log(&mut self, now: Instant, partition: PartitionId) {
        if self.logged_at.is_none_or(|at| now.since(at) >= Duration::from_secs(60)) {
            self.logged_at = Some(now);
            tracing::warn!(
                %partition,
                "the records do not fit what other nodes know, as after a disk was rolled back, here or at another node: recovering"
            );
        }
    }
}

pub fn log_loss(partition: PartitionId, loss: Loss) {
    match loss {
        Loss::Undone(values) => tracing::error!(
            %partition,
            values,
            "a majority of the owners is lost while this node was catching up: it goes back to its last whole state. \
             With a data directory, the later values are in `records.set-aside`"
        ),
        Loss::Superseded(values) => tracing::error!(
            %partition,
            values,
            "the partition has gone on without some records of this node, after a recovery or a switch to `agreed`, so \
             they are dropped here. With a data directory, their values are in `records.set-aside`"
        ),
        Loss::Doubtful(values) => tracing::warn!(
            %partition,
            values,
            "the partition has gone on without this node, and its owners may take older records of this node for deleted. \
             With a data directory, a copy of their values is in `records.set-aside`"
        ),
        Loss::Undefined(values) => tracing::error!(
            %partition,
            values,
            "the cluster has gone on without a namespace that this node had, so its records are dropped here. With a data \
             directory, their values are in `records.set-aside`"
        ),
        Loss::Unchecked => tracing::error!(
            %partition,
            "a majority of the owners is lost, and this node may have only a part of some changes: the partition becomes \
             suspect, and `peer-ring check` names the keys that may be torn"
        ),
    }
}
