//! What a backup file contains, and whether a cluster can accept it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::File;
use std::io::BufReader;
use std::time::UNIX_EPOCH;

use anyhow::ensure;
use peer_ring::Wall;
use peer_ring_kv::backup::StoreSettings;
use peer_ring_kv::backup::file::{BackupHeader, BackupReader, FileError};
use peer_ring_kv::namespace::{Consistency, NamespaceReport, configured_name};

use crate::backup::is_among;
use crate::backup::progress::keys;
use crate::table::thousands;
use crate::utc::Utc;

/// The summary of an intact backup file.
pub struct BackupSummary {
    header: BackupHeader,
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
        while let Some(block) = reader.block()? {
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
        Ok(Self { header, namespaces })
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
            ensure!(
                self.namespaces.keys().any(|it| is_among(it, std::slice::from_ref(name))),
                "the backup has no namespace {name} to skip"
            );
        }
        self.namespaces.retain(|name, _| !is_among(name, names));
        Ok(())
    }

    /// Checks that a node with these settings accepts every entry.
    pub fn check_fit(&self, node: &StoreSettings) -> anyhow::Result<()> {
        let names = self.namespaces.keys().map(|name| configured_name(name));
        let missing =
            BTreeSet::from_iter(names.filter(|name| !node.namespaces.iter().any(|it| it == name)));
        ensure!(
            missing.is_empty(),
            "the cluster has no namespace {}; use `peer-ring namespace create` with the former settings, \
             which a backup does not hold, or --skip-namespace",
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
        write!(f, "verified the backup of {node}cluster {cluster} from {began}")?;
        for (name, sizes) in &self.namespaces {
            write!(f, "\n  {name}: {}", keys(sizes.keys))?;
        }
        Ok(())
    }
}
