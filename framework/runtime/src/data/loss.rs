//! Reports data loss: a restarted node logs if no owner has a partition's records any more.
//!
//! Records are lost if all owners of a partition lose them at once. If no node has any records, the
//! cluster may always have been empty. So a node with a data directory notes there whether it held
//! any.

use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use crate::data::Marker;
use crate::handle::HandleState;

/// How often the node checks whether it still holds records.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The interval while the node holds no records, so that a loss right after the first write is
/// detected too.
const LOOK_FOR_FIRST_EVERY: Duration = Duration::from_millis(100);

/// Whether the node held records when it ran last.
#[derive(Debug, Default)]
pub(crate) struct PreviousRun {
    /// The marker file. `None` without a data directory.
    pub marker: Option<Marker>,
    /// Whether the node is known to have held records.
    pub had_records: bool,
}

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
                "records may be lost: when this node came back, a majority of the owners of \
                 these partitions had restarted empty and recovered from the rest, which may \
                 have missed writes"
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
        let Some(marker) = &self.past.marker else {
            return pending().await;
        };
        let (mut is_marked, mut has_failed) = (self.past.had_records, false);
        loop {
            let has_records = self.stats().await.shards.table.records > 0;
            if has_records != is_marked {
                match marker.set(has_records) {
                    Ok(()) => (is_marked, has_failed) = (has_records, false),
                    Err(error) if !has_failed => {
                        has_failed = true;
                        tracing::warn!(%error, "cannot persist whether this node holds records");
                    }
                    Err(_) => {}
                }
            }
            let is_urgent = !is_marked && !has_failed;
            tokio::time::sleep(if is_urgent { LOOK_FOR_FIRST_EVERY } else { LOOK_EVERY }).await;
        }
    }
}
