//! Reports data loss: a restarted node logs if no owner has a partition's records any more.
//!
//! Records are lost if all owners of a partition lose them at once. If no node has any records, the
//! cluster may always have been empty. So a node with a data directory notes there which partitions
//! had any: one byte for each, 1 or 0, or 2 if it is no owner and cannot tell. An empty file, as earlier releases write
//! it, stands for all.

use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use peer_ring_core::wiring::Shard;
use tokio::sync::oneshot;

use crate::handle::HandleState;
use crate::host::actor_host::Look;

/// How often the node checks whether it still holds records.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The interval while the node holds no records, so that a loss right after the first write is
/// detected too.
const LOOK_FOR_FIRST_EVERY: Duration = Duration::from_millis(100);

impl HandleState {
    /// When the node first becomes ready, logs what was lost while it was down. Then keeps the
    /// marker up to date for as long as the future is polled.
    pub(crate) async fn say_what_is_lost(&self) -> Infallible {
        while self.ready().is_err() {
            tokio::time::sleep(LOOK_FOR_FIRST_EVERY).await;
        }
        let stats = self.stats().await;
        if stats.partitions_in_doubt > 0 {
            tracing::error!(
                partitions = stats.partitions_in_doubt,
                "records may be lost: a majority of the owners of these partitions had lost \
                 all or the last of their records. They go on from what is left, which may \
                 lack writes"
            );
        }
        let partitions = stats.partitions_lost;
        if partitions > 0 {
            tracing::error!(
                partitions,
                "records are lost: no owner has records of these partitions, since a majority of \
                 the owners had lost theirs when this node came back"
            );
        }
        let marker = match &self.past.marker {
            Some(marker) => marker,
            None => pending().await,
        };
        let (mut marked, mut has_failed) = (marker.details(), false);
        loop {
            let held = self.partitions_with_records().await;
            if held != marked {
                match marker.set(held.as_deref()) {
                    Ok(()) => (marked, has_failed) = (held, false),
                    Err(error) if !has_failed => {
                        has_failed = true;
                        tracing::warn!(%error, "cannot persist whether this node holds records");
                    }
                    Err(_) => {}
                }
            }
            let is_urgent = marked.is_none() && !has_failed;
            tokio::time::sleep(if is_urgent { LOOK_FOR_FIRST_EVERY } else { LOOK_EVERY }).await;
        }
    }

    /// The details of the marker; `None` without any record. It is empty while the shards differ in their partitions.
    async fn partitions_with_records(&self) -> Option<Vec<u8>> {
        let mut all: Option<Vec<u8>> = None;
        for shard in &self.shards {
            let (sender, receiver) = oneshot::channel();
            shard.do_send(Look(Box::new(move |shard: &Shard| {
                let mut flags = vec![0; shard.partitions().count() as usize];
                shard.replicas().for_each(|(at, it)| {
                    flags[usize::from(at.0)] = match it.stats().records {
                        0 if it.has_caught_up() => 0,
                        0 => 2,
                        _ => 1,
                    }
                });
                _ = sender.send(flags);
            })));
            // A shard that has stopped may have had records.
            let flags = receiver.await.unwrap_or_default();
            let all = all.get_or_insert_with(|| flags.clone());
            if all.len() != flags.len() || flags.is_empty() {
                return Some(Vec::new());
            }
            all.iter_mut().zip(flags).for_each(|(all, flag)| *all |= flag);
        }
        all.filter(|flags| flags.contains(&1))
    }
}
