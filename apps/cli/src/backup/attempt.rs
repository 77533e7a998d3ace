//! One attempt at a backup: what it is to hold, the snapshot, and then the namespaces that no snapshot has.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use anyhow::{Context, anyhow};
use futures::stream::{self, TryStreamExt};
use peer_ring::App;
use peer_ring::admin::api::RingReport;
use peer_ring::backup::{Contents, Scope};
use peer_ring_kv::Kv;
use peer_ring_kv::backup::Page;
use peer_ring_kv::backup::file::{BackupBlock, BackupHeader, Manifest};
use peer_ring_kv::namespace::{NamespaceReport, configured_name};

use super::draft::DraftFile;
use super::output::{Counts, Output};
use super::progress::BackupProgress;
use super::remote::{BEGIN_AGAIN, REQUESTS_MAX, Rejected};
use super::snapshot::SnapshotReader;
use super::{BackupArgs, is_among};
use crate::exit::{CommandFailure, complain};

/// How an attempt is made.
pub struct Attempt<'a> {
    pub options: &'a BackupArgs,
    pub draft: &'a DraftFile<'a>,
    pub has_store: bool,
    /// The other apps to copy; `None` for a backup without a snapshot.
    pub apps: Option<Vec<String>>,
    pub hold_ms: u32,
    pub is_refreshed: bool,
}

/// What an attempt has written.
pub struct Written {
    pub counts: Counts,
    /// So many partitions, of so many.
    pub partitions: (usize, usize),
}

impl<'a> Attempt<'a> {
    /// Writes the whole file.
    pub async fn run(&mut self) -> Result<Written, CommandFailure> {
        let BackupArgs { node, remote, .. } = self.options;
        let began_at_ms = u64::try_from(UNIX_EPOCH.elapsed()?.as_millis())?;
        let ring = remote.ring().await?;
        let partitions = partitions(&ring, node.as_deref())?;
        if partitions.len() < ring.owners.len() {
            self.leave_out_apps()?;
        }
        let header =
            BackupHeader { cluster: ring.cluster.clone(), node: node.clone(), began_at_ms };
        let (output, agreed) = match self.apps.clone() {
            Some(apps) => self.copy_snapshot(&header, (&ring, &partitions), apps).await?,
            None => (Output::new(self.draft, &header, None)?, BTreeMap::new()),
        };
        if self.has_store {
            self.copy_others(&partitions, &agreed, &output).await?;
        }
        let after = remote.ring().await?;
        if after.generation != ring.generation {
            let cause =
                anyhow!("the number of partitions has changed meanwhile; no backup was written");
            return Err(cause.into());
        }
        if after.cluster_id != ring.cluster_id {
            return Err(
                anyhow!("the node now belongs to another cluster; no backup was written").into()
            );
        }
        Ok(Written { counts: output.finish()?, partitions: (partitions.len(), ring.owners.len()) })
    }

    fn leave_out_apps(&mut self) -> Result<(), CommandFailure> {
        let why = "an app is restored as a whole, and that node owns only a part";
        if !self.has_store {
            return Err(anyhow!("{why}; leave out --node").into());
        }
        let names = self.apps.iter_mut().flat_map(std::mem::take);
        names.for_each(|name| complain(format_args!("leaving out app {name}: {why}")));
        Ok(())
    }

    /// Begins the file with a snapshot. Returns it, and the namespaces that it has.
    async fn copy_snapshot(
        &mut self,
        header: &BackupHeader,
        (ring, partitions): (&RingReport, &[usize]),
        apps: Vec<String>,
    ) -> Result<(Output<'a>, BTreeMap<String, u8>), CommandFailure> {
        let BackupArgs { skip_namespace: skipped, remote, .. } = self.options;
        let (namespaces, agreed) = self.namespaces().await?;
        let among = u32::try_from(ring.owners.len())?;
        let partitions =
            partitions.iter().map(|it| u16::try_from(*it)).collect::<Result<_, _>>()?;
        let manifest = Manifest { partitions: among, apps: apps.clone(), namespaces };
        let output = Output::new(self.draft, header, Some(&manifest))?;
        let namespaces = agreed.keys().cloned().collect();
        let scope = Scope { apps, namespaces, partitions, among, hold_ms: self.hold_ms };
        let reader =
            SnapshotReader { remote, scope, counts: agreed.values().copied().collect(), skipped };
        if !self.is_refreshed {
            reader.refresh().await?;
            self.is_refreshed = true;
        }
        reader.copy(&output).await?;
        let (_, now) = self.namespaces().await?;
        if agreed.iter().any(|(name, n)| now.get(name) != Some(n)) {
            let message = "a namespace has been altered or dropped".to_owned();
            return Err(Rejected { code: BEGIN_AGAIN.to_owned(), message }.into());
        }
        Ok((output, agreed))
    }

    /// The store's namespaces that are wanted, and the registers of those that are agreed.
    async fn namespaces(
        &self,
    ) -> Result<(Vec<NamespaceReport>, BTreeMap<String, u8>), CommandFailure> {
        let BackupArgs { skip_namespace: skipped, remote, .. } = self.options;
        if !self.has_store {
            return Ok(Default::default());
        }
        let (store, mut all) = (remote.settings().await?, remote.definitions().await?);
        // The list also has the namespaces that stand for other apps.
        all.retain(|it| {
            store.namespaces.contains(&it.name) && !it.is_dropped && !skipped.contains(&it.name)
        });
        let mut agreed = remote.contents().await?.agreed;
        agreed.retain(|name, _| all.iter().any(|it| it.name == *name));
        Ok((all, agreed))
    }

    /// Reads the namespaces that are not `copied` key by key, several partitions at a time.
    async fn copy_others(
        &self,
        partitions: &[usize],
        copied: &BTreeMap<String, u8>,
        to: &Output<'_>,
    ) -> Result<(), CommandFailure> {
        let BackupArgs { skip_namespace, remote, .. } = self.options;
        let is_wanted = |name: &str| {
            !is_among(name, skip_namespace) && !copied.contains_key(configured_name(name))
        };
        let units =
            if copied.is_empty() { "partitions" } else { "partitions, for the other namespaces" };
        let progress = BackupProgress::new(partitions.len() as u64, units);
        let each = async |partition: &usize| {
            for namespace in remote.namespaces(*partition).await? {
                let mut from = is_wanted(&namespace).then_some(0);
                while let Some(slot) = from {
                    let Page { entries, next } = remote.page(*partition, &namespace, slot).await?;
                    to.keys(BackupBlock { namespace: namespace.clone(), entries }, &progress)?;
                    from = next;
                }
            }
            progress.advance(1);
            Ok(())
        };
        stream::iter(partitions.iter().map(Ok)).try_for_each_concurrent(REQUESTS_MAX, each).await
    }
}

/// The apps whose records are copied as they are, and those that the user may not read.
pub fn apps_of(
    contents: Contents,
    has_store: bool,
    skipped: &[String],
) -> anyhow::Result<(Vec<String>, Vec<String>)> {
    let mut apps = contents.apps;
    apps.retain(|it| !(has_store && it.name == Kv::NAME));
    if let Some(name) = skipped.iter().find(|name| apps.iter().all(|it| it.name != **name)) {
        return Err(anyhow!("there is no app {name} to skip"));
    }
    apps.retain(|it| !skipped.contains(&it.name));
    let names = |may_read| {
        apps.iter().filter(|it| it.may_read == may_read).map(|it| it.name.clone()).collect()
    };
    Ok((names(true), names(false)))
}

/// The partitions that `node` owns, or all partitions.
fn partitions(ring: &RingReport, node: Option<&str>) -> anyhow::Result<Vec<usize>> {
    let all = 0..ring.owners.len();
    let Some(node) = node else {
        return Ok(all.collect());
    };
    let names: Vec<_> = ring.members.iter().map(|member| member.name.as_str()).collect();
    let unknown = || format!("{node} is not a member; the members are {}", names.join(", "));
    let member = names.iter().position(|name| *name == node).with_context(unknown)?;
    Ok(all.filter(|partition| ring.owners[*partition].contains(&member)).collect())
}
