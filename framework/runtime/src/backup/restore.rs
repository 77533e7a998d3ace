//! The steps of an app's restore: each goes to the proposers, and records go to the partitions of their positions.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use peer_ring_core::app::table_key;
use peer_ring_core::backup::{Command, Reply, Step, unpack};
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, PartitionId};
use peer_ring_core::key::Partitions;
use peer_ring_core::replica::PAGE_BYTES_MAX;

use super::{BackupError, Backups, Found, RestoreStep, counts_of, is_undeclared};

/// The most records in one change.
const LOAD_RECORDS_MAX: usize = 2_000;
/// The most changes in flight for one call.
const LOADS_MAX: usize = 16;

impl Backups {
    /// The size above which no page of records can be loaded.
    #[must_use]
    pub fn page_bytes_max(&self) -> usize {
        self.0.shared.link_bytes_max
    }

    /// Does a step of the restore `id`, which has begun among so many `partitions`. Only a load has `records`.
    ///
    /// # Errors
    /// [`BackupError`] gives the cause.
    pub async fn restore(
        &self,
        (id, app): (u64, &str),
        (partition, partitions): (u16, Partitions),
        step: RestoreStep,
        records: &[u8],
    ) -> Result<Found, BackupError> {
        let ring = self.ring()?;
        let (counts, is_undeclared, has_only_changes) = self
            .with_app(app, |it| (counts_of(&ring, it), is_undeclared(it), it.has_only_changes()))?;
        let n = counts[counts.len() - 1];
        // A majority of these owners may miss a majority of fewer.
        let needs_all = counts.len() > 1 || is_undeclared && ring.replicas() > 3;
        let ask = |partition, step| async move {
            let command = Command::Restore {
                id,
                app: AppId::of(app).0,
                partitions: partitions.count(),
                step,
            };
            self.ask_needing(partitions, &command, (partition, n), needs_all).await
        };
        let partition = PartitionId(partition);
        let reply = match step {
            RestoreStep::Survey => {
                if !has_only_changes {
                    self.ask(partitions, &Command::Refresh, (partition, n)).await?;
                }
                ask(partition, Step::Survey).await?
            }
            RestoreStep::Close => ask(partition, Step::Close { replaces: false }).await?,
            RestoreStep::Replace => ask(partition, Step::Close { replaces: true }).await?,
            RestoreStep::Clear => {
                let mut from = Bytes::new();
                while let Reply::Page { next: Some(next), .. } =
                    ask(partition, Step::Clear(from)).await?
                {
                    from = next;
                }
                Reply::Done
            }
            RestoreStep::Load => {
                let loads = stream::iter(self.place(app, (partition, partitions), records)?);
                let loads = loads.map(|(partition, packed)| ask(partition, Step::Load(packed)));
                loads.buffer_unordered(LOADS_MAX).map_ok(drop).try_collect::<()>().await?;
                Reply::Done
            }
            RestoreStep::Open => ask(partition, Step::Open).await?,
        };
        Ok(match reply {
            Reply::Found { has_records, is_closed } => Found { has_records, is_closed },
            _ => Found::default(),
        })
    }

    /// Sorts packed records into changes. Those of an app without positions stay in the partition that they are `from`.
    fn place(
        &self,
        app: &str,
        (from, partitions): (PartitionId, Partitions),
        packed: &[u8],
    ) -> Result<Vec<(PartitionId, Bytes)>, Failure> {
        let (apps, app) = (self.0.shared.configured_apps(), AppId::of(app));
        let has_position = apps.get(app).is_some_and(|it| it.position().is_some());
        let (mut full, mut open) = (Vec::new(), BTreeMap::<_, (usize, Vec<u8>)>::new());
        for record in unpack(packed).ok_or(Failure::BadCommand)? {
            let key = table_key(app, record.key);
            if apps.is_unplaced(&key) {
                continue;
            }
            let partition = if has_position { partitions.of(apps.position(&key)) } else { from };
            let (count, load) = open.entry(partition).or_default();
            record.pack(load);
            *count += 1;
            if *count == LOAD_RECORDS_MAX || load.len() >= PAGE_BYTES_MAX {
                full.extend(open.remove_entry(&partition));
            }
        }
        Ok(full
            .into_iter()
            .chain(open)
            .map(|(partition, (_, load))| (partition, load.into()))
            .collect())
    }
}
