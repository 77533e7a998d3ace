//! What a backup file contains, and whether a cluster can accept it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::File;
use std::io::BufReader;
use std::time::UNIX_EPOCH;

use anyhow::ensure;
use peer_ring::Wall;
use peer_ring_kv::backup::StoreSettings;
use peer_ring_kv::backup::file::{AnyBlock, BackupHeader, BackupReader, FileError, Manifest};
use peer_ring_kv::namespace::{Consistency, NamespaceReport, configured_name};

use crate::backup::is_among;
use crate::backup::output::AppCounts;
use crate::backup::progress::{keys, records};
use crate::table::thousands;
use crate::utc::Utc;

/// The summary of an intact backup file.
pub struct BackupSummary {
    header: BackupHeader,
    /// `None` without a snapshot.
    manifest: Option<Manifest>,
    apps: AppCounts,
    namespaces: BTreeMap<String, NamespaceSizes>,
}

/// The sizes of one namespace.
#[derive(Default)]
struct NamespaceSizes {
    keys: u64,
    bare_heads: u64,
    key_bytes_max: usize,
    value_bytes_max: usize,
    /// The values that will expire.
    expiring: u64,
    /// The values after the first of their key.
    siblings: u64,
}

impl BackupSummary {
    /// Reads and verifies the whole file.
    pub fn verify(file: &File) -> Result<Self, FileError> {
        let (header, mut reader) = BackupReader::open(BufReader::new(file))?;
        let mut namespaces = BTreeMap::<_, NamespaceSizes>::new();
        let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        let (manifest, mut apps) = (reader.manifest().cloned(), AppCounts::default());
        while let Some(block) = reader.any_block()? {
            let block = match block {
                AnyBlock::Store(block) => block,
                AnyBlock::App(block) => {
                    apps.add(&block);
                    continue;
                }
            };
            let sizes = namespaces.entry(block.namespace).or_default();
            let pairs = block.entries.windows(2).filter(|it| it[0].key == it[1].key);
            sizes.siblings += pairs.filter(|it| it[1].is_counted()).count() as u64;
            for entry in block.entries {
                let will_expire = entry.expires.is_some_and(|at| u128::from(at.0) > now_ms);
                sizes.expiring += u64::from(will_expire && entry.is_counted());
                sizes.keys += u64::from(entry.is_counted());
                sizes.bare_heads += u64::from(entry.is_bare_head());
                sizes.key_bytes_max = sizes.key_bytes_max.max(entry.key.len());
                if !entry.is_chunk() {
                    sizes.value_bytes_max = sizes.value_bytes_max.max(entry.value.len());
                }
            }
        }
        Ok(Self { header, manifest, apps, namespaces })
    }

    /// The apps besides the store.
    pub fn apps(&self) -> Vec<String> {
        self.manifest.iter().flat_map(|it| it.apps.clone()).collect()
    }

    /// The number of an app's records.
    pub fn records_of(&self, app: &str) -> u64 {
        self.apps.records.get(app).copied().unwrap_or(0)
    }

    /// Whether an app has siblings.
    pub fn has_siblings(&self, app: &str) -> bool {
        self.apps.with_siblings.contains(app)
    }

    /// The number of partitions that its apps had.
    pub fn partitions(&self) -> u32 {
        self.manifest.as_ref().map_or(0, |it| it.partitions)
    }

    /// Checks the names of apps on the command line.
    pub fn check_apps(&self, skipped: &[String], replaced: &[String]) -> anyhow::Result<()> {
        for name in skipped.iter().chain(replaced) {
            ensure!(self.apps().contains(name), "the backup has no app {name}");
        }
        Ok(())
    }

    /// Whether it has keys of the store.
    pub fn has_keys(&self) -> bool {
        !self.namespaces.is_empty()
    }

    /// The namespaces whose settings it has, and that the node lacks.
    pub fn missing<'a>(
        &'a self,
        node: &'a StoreSettings,
    ) -> impl Iterator<Item = &'a NamespaceReport> {
        let all = self.manifest.iter().flat_map(|it| &it.namespaces);
        all.filter(|it| !node.namespaces.contains(&it.name))
    }

    /// The number of keys.
    pub fn keys(&self) -> u64 {
        self.namespaces.values().map(|sizes| sizes.keys).sum()
    }

    /// The number of collections whose elements it lacks.
    pub fn bare_heads(&self) -> u64 {
        self.namespaces.values().map(|sizes| sizes.bare_heads).sum()
    }

    /// Leaves out namespaces. An unknown name is an error, since a typo would overwrite the keys
    /// that the operator meant to keep.
    pub fn skip(&mut self, names: &[String]) -> anyhow::Result<()> {
        for name in names {
            let mut defined = self.manifest.iter().flat_map(|it| &it.namespaces);
            ensure!(
                self.namespaces.keys().any(|it| is_among(it, std::slice::from_ref(name)))
                    || defined.any(|it| it.name == *name),
                "the backup has no namespace {name} to skip"
            );
        }
        self.namespaces.retain(|name, _| !is_among(name, names));
        self.manifest
            .iter_mut()
            .for_each(|it| it.namespaces.retain(|it| !names.contains(&it.name)));
        Ok(())
    }

    /// Checks that a node with these settings accepts every entry.
    pub fn check_fit(&self, node: &StoreSettings) -> anyhow::Result<()> {
        let names = self.namespaces.keys().map(|name| configured_name(name));
        let missing =
            BTreeSet::from_iter(names.filter(|name| !node.namespaces.iter().any(|it| it == name)));
        let cure = match missing.iter().all(|name| self.missing(node).any(|it| it.name == *name)) {
            true => "--create-namespaces",
            false => {
                "`peer-ring namespace create` with the former settings, which this backup does not hold,"
            }
        };
        ensure!(
            missing.is_empty(),
            "the cluster has no namespace {}; use {cure} or --skip-namespace",
            Vec::from_iter(missing).join(", ")
        );
        for (name, sizes) in &self.namespaces {
            let name = &configured_name(name).to_owned();
            ensure!(
                !node.read_only.contains(name),
                "this user lacks the right write:{name}; use another, or --skip-namespace {name}"
            );
            for (what, bytes, limit) in [
                ("key", sizes.key_bytes_max, node.key_bytes_max),
                ("value", sizes.value_bytes_max, node.value_bytes_max),
            ] {
                ensure!(
                    bytes <= limit as usize,
                    "namespace {name} has a {what} of {bytes} bytes, but the node's \
                     fronts.limits.{what}_bytes_max is {limit}"
                );
            }
        }
        Ok(())
    }

    /// Checks that these namespaces keep every expiry time and every sibling.
    pub fn check_no_loss(&self, namespaces: &[NamespaceReport]) -> anyhow::Result<()> {
        for (name, sizes) in &self.namespaces {
            let target = namespaces.iter().find(|it| it.name == configured_name(name));
            let (has, count, what) = match target.map(|it| it.consistency) {
                Some(Consistency::Siblings) => ("has", sizes.expiring, "expiry times"),
                Some(_) | None => ("has no", sizes.siblings, "siblings"),
            };
            ensure!(
                count == 0,
                "namespace {name} {has} siblings, so {} of the backup's {what} would be lost; \
                 give it the former consistency, or use --allow-loss",
                thousands(count)
            );
        }
        Ok(())
    }
}

impl fmt::Display for BackupSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let BackupHeader { cluster, node, began_at_ms } = &self.header;
        let node = node.as_ref().map(|node| format!("node {node} in ")).unwrap_or_default();
        let began = Utc(Wall(*began_at_ms));
        let what = if self.manifest.is_some() { "" } else { ", which is no snapshot" };
        write!(f, "verified the backup of {node}cluster {cluster} from {began}{what}")?;
        for (name, sizes) in &self.namespaces {
            write!(f, "\n  {name}: {}", keys(sizes.keys))?;
        }
        for (name, count) in &self.apps.records {
            write!(f, "\n  app {name}: {}", records(*count))?;
        }
        Ok(())
    }
}
