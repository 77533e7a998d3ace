//! Takes a snapshot and reads it: the store's agreed namespaces, and the records of all other apps.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, TryStreamExt};
use peer_ring::backup::{RawPage, Scope, Snapshot};
use peer_ring_core::app::{decode, encode};
use peer_ring_core::backup::{IDLE_MAX, unpack};
use peer_ring_kv::backup::file::{AppBlock, BackupBlock};
use peer_ring_kv::backup::{SnapshotPage, SnapshotQuery};

use super::is_among;
use super::output::Output;
use super::progress::BackupProgress;
use super::remote::{REQUESTS_MAX, RemoteNode, json};
use crate::exit::CommandFailure;
use crate::http::segment;

const SNAPSHOTS: &str = "/v1/backup/snapshots";
/// How often the partitions that are not read yet hear that the snapshot is still wanted.
const KEEP_EVERY: Duration = Duration::from_secs(IDLE_MAX.as_secs() / 4);

/// What is read from a snapshot.
pub struct SnapshotReader<'a> {
    pub remote: &'a RemoteNode,
    pub scope: Scope,
    /// The registers of its namespaces.
    pub counts: BTreeSet<u8>,
    /// The namespaces and databases to leave out.
    pub skipped: &'a [String],
}

impl SnapshotReader<'_> {
    /// Has the proposers fetch the plain writes that are acknowledged.
    pub async fn refresh(&self) -> Result<(), CommandFailure> {
        if self.scope.apps.is_empty() {
            return Ok(());
        }
        self.remote.ask("POST", "/v1/backup/refresh", &serde_json::to_vec(&self.scope)?, json).await
    }

    /// Takes one snapshot, and writes all of it.
    pub async fn copy(&self, to: &Output<'_>) -> Result<(), CommandFailure> {
        if self.scope.apps.is_empty() && self.scope.namespaces.is_empty() {
            return Ok(());
        }
        let taken =
            self.remote.ask("POST", SNAPSHOTS, &serde_json::to_vec(&self.scope)?, json).await;
        let snapshot: Snapshot = taken.map_err(|it| it.context("cannot take a snapshot"))?;
        let unread = RefCell::new(snapshot.clone());
        let progress = BackupProgress::new(self.scope.partitions.len() as u64, "partitions");
        let each = async |parts: &[(u16, u8)]| {
            let (partition, own) =
                (parts[0].0, Snapshot { id: snapshot.id, registers: parts.into() });
            let copied = self.copy_partition(&own, to, &progress).await;
            copied.map_err(|it| it.context(format!("cannot back up partition {partition}")))?;
            unread.borrow_mut().registers.retain(|it| it.0 != partition);
            self.tell("end", own).await;
            progress.advance(1);
            Ok(())
        };
        let partitions = stream::iter(snapshot.registers.chunk_by(|a, b| a.0 == b.0).map(Ok));
        let keeping = async {
            loop {
                tokio::time::sleep(KEEP_EVERY).await;
                let unread = unread.borrow().clone();
                self.tell("keep", unread).await;
            }
        };
        let outcome = tokio::select! {
            biased;
            outcome = partitions.try_for_each_concurrent(REQUESTS_MAX, each) => outcome,
            () = keeping => unreachable!("it never ends"),
        };
        if outcome.is_err() {
            self.tell("end", unread.into_inner()).await;
        }
        outcome
    }

    async fn copy_partition(
        &self,
        parts: &Snapshot,
        to: &Output<'_>,
        progress: &BackupProgress,
    ) -> Result<(), CommandFailure> {
        let partition = parts.registers[0].0;
        let prefix = format!("{SNAPSHOTS}/{}/{partition}", parts.id);
        for n in &self.counts {
            let (path, mut next) = (format!("{prefix}/store/{n}"), Some(Bytes::new()));
            while let Some(from) = next {
                let query = encode(&SnapshotQuery { skipped: self.skipped.to_vec(), from });
                let page =
                    self.remote.ask("POST", &path, &query, |it| SnapshotPage::decode(&it)).await?;
                // A namespace that has become agreed meanwhile is read with the others.
                let is_wanted = |it: &BackupBlock| is_among(&it.namespace, &self.scope.namespaces);
                page.blocks
                    .into_iter()
                    .filter(is_wanted)
                    .try_for_each(|block| to.keys(block, progress))?;
                next = page.next;
            }
        }
        for app in &self.scope.apps {
            let (path, mut next) = (format!("{prefix}/apps/{}", segment(app)), Some(Bytes::new()));
            while let Some(from) = next {
                let page =
                    |it: Bytes| decode::<RawPage>(&it).ok().filter(|it| unpack(&it.0).is_some());
                let read = self.remote.ask("POST", &path, &from, page).await;
                let (records, rest) = read.map_err(|it| it.context(format!("app {app}")))?;
                to.records(&AppBlock { app: app.clone(), partition, records })?;
                next = rest;
            }
        }
        // A read has proven only the ballot of its own register.
        if parts.registers.len() > 1 {
            let path = format!("{SNAPSHOTS}/keep");
            self.remote.ask("POST", &path, &serde_json::to_vec(parts)?, json::<()>).await?;
        }
        Ok(())
    }

    /// Sends a request whose failure does no harm: a snapshot expires, and a read then says so.
    async fn tell(&self, verb: &str, parts: Snapshot) {
        let body = serde_json::json!(parts).to_string();
        _ = self
            .remote
            .client()
            .binary("POST", &format!("{SNAPSHOTS}/{verb}"), body.as_bytes())
            .await;
    }
}
