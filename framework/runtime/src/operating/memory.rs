//! Warns when records come near the memory limit.

use std::convert::Infallible;
use std::time::Duration;

use crate::handle::HandleState;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The percentage of the limit at which the warning begins, and the one below which it ends.
const WARN_FROM: u64 = 80;
const WARN_UNTIL: u64 = 75;
/// A cache stays below this unless its tombstones cannot be collected.
const CACHE_WARN_FROM: u64 = 97;

impl HandleState {
    /// The warning, if records take at least `percent` of the limit.
    async fn memory_warning(&self, percent: u64) -> Option<String> {
        let bytes_max = self.tuning.borrow().memory_bytes_max?;
        let table = self.stats().await.shards.table;
        let remedy = match table.tombstones > table.records {
            true => {
                "most are tombstones; those of records that are not agreed go when all owners are up or evicted"
            }
            false => "delete keys, add nodes, or raise data.memory_bytes_max",
        };
        let used = table.memory_bytes() * 100 / bytes_max.max(1);
        // A cache at work fills the last quarter with the tombstones of evicted keys.
        let live = (table.memory_bytes() - table.tombstone_bytes()) * 100 / bytes_max.max(1);
        let is_cache_at_work = table.evicted_keys > 0 && live < WARN_FROM && used < CACHE_WARN_FROM;
        (used >= percent && !is_cache_at_work).then(|| {
            format!(
                "the records of {} take {used} % of its memory limit of {bytes_max} bytes; at the limit \
                 it refuses new data: {remedy}",
                self.name
            )
        })
    }

    /// Describes a shortage of memory for the operator.
    pub(crate) async fn memory_trouble(&self) -> Option<String> {
        self.memory_warning(WARN_FROM).await
    }

    /// Describes the hints that this node holds for the operator.
    pub(crate) async fn hint_trouble(&self) -> Option<String> {
        let partitions = Some(self.all_shards.hinted()).filter(|count| *count > 0)?;
        let table = self.stats().await.shards.table;
        Some(format!(
            "{} holds {} bytes of hints for {partitions} partitions until all their owners have \
             them; since its start it has refused {} at its limits",
            self.name, table.hint_bytes, table.hints_refused
        ))
    }

    /// Logs the start and the end of each shortage, for as long as the future is polled.
    pub(crate) async fn watch_memory(&self) -> Infallible {
        let (mut is_short, mut tuning) = (false, self.tuning.subscribe());
        loop {
            drop(tuning.wait_for(|it| it.memory_bytes_max.is_some()).await);
            tokio::time::sleep(LOOK_EVERY).await;
            let warning = self.memory_warning(if is_short { WARN_UNTIL } else { WARN_FROM }).await;
            match (std::mem::replace(&mut is_short, warning.is_some()), warning) {
                (false, Some(warning)) => tracing::warn!("{warning}"),
                (true, None) => tracing::info!("records have enough memory again"),
                (false, None) | (true, Some(_)) => {}
            }
        }
    }
}
