//! The file of a backup while it is written, and what it has so far.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufWriter, Seek};

use anyhow::{Context, anyhow};
use peer_ring_core::app::key_of_sibling;
use peer_ring_core::backup::unpack;
use peer_ring_kv::backup::Entry;
use peer_ring_kv::backup::file::{AppBlock, BackupBlock, BackupHeader, BackupWriter, Manifest};

use super::draft::DraftFile;
use super::progress::{BackupProgress, key_in};
use crate::exit::{CommandFailure, Exit, OrExit};

/// One attempt's writer. The readers of several partitions share it.
pub struct Output<'a> {
    draft: &'a DraftFile<'a>,
    writer: RefCell<BackupWriter<BufWriter<&'a File>>>,
    counts: RefCell<Counts>,
}

/// What a backup has.
#[derive(Default)]
pub struct Counts {
    /// By namespace.
    pub keys: BTreeMap<String, u64>,
    /// The records of other apps.
    pub apps: AppCounts,
    /// The keys that are left out.
    pub damaged: u64,
}

/// What a backup has of the apps besides the store.
#[derive(Default)]
pub struct AppCounts {
    /// By app.
    pub records: BTreeMap<String, u64>,
    /// The apps that have siblings. Those name each other by versions, which a restore does not keep.
    pub with_siblings: BTreeSet<String>,
}

impl AppCounts {
    /// Counts a block.
    pub fn add(&mut self, AppBlock { app, records, .. }: &AppBlock) {
        let records = unpack(records).unwrap_or_default();
        *self.records.entry(app.clone()).or_default() += records.len() as u64;
        if records.iter().any(|it| key_of_sibling(it.key) != it.key) {
            self.with_siblings.insert(app.clone());
        }
    }
}

impl<'a> Output<'a> {
    /// Begins the file anew. Without a manifest, it has version 1.
    pub fn new(
        draft: &'a DraftFile<'a>,
        header: &BackupHeader,
        manifest: Option<&Manifest>,
    ) -> Result<Self, CommandFailure> {
        let mut file = draft.file();
        let writer = file.set_len(0).and_then(|()| file.rewind()).and_then(|()| match manifest {
            Some(manifest) => BackupWriter::with_manifest(BufWriter::new(file), header, manifest),
            None => BackupWriter::new(BufWriter::new(file), header),
        });
        Ok(Self { draft, writer: written(draft, writer)?.into(), counts: RefCell::default() })
    }

    /// Writes entries of the store, and names those that are damaged.
    pub fn keys(
        &self,
        mut block: BackupBlock,
        progress: &BackupProgress,
    ) -> Result<(), CommandFailure> {
        let (namespace, mut counts) = (&block.namespace, self.counts.borrow_mut());
        if block.entries.iter().any(Entry::is_bare_head) {
            let cause = anyhow!(
                "namespace {namespace} has collections, which this node's release cannot read; \
                 no backup was written: use an upgraded node"
            );
            return Err(cause.into());
        }
        block.entries.retain(|entry| {
            let Some(reason) = entry.damage() else { return true };
            let key = key_in(namespace, &entry.key);
            progress.say(format_args!("damaged, and left out: {key}: {reason}"));
            counts.damaged += 1;
            false
        });
        if block.entries.is_empty() {
            return Ok(());
        }
        *counts.keys.entry(namespace.clone()).or_default() +=
            block.entries.iter().filter(|it| it.is_counted()).count() as u64;
        written(self.draft, self.writer.borrow_mut().block(&block))
    }

    /// Writes records of another app.
    pub fn records(&self, block: &AppBlock) -> Result<(), CommandFailure> {
        if block.records.is_empty() {
            return Ok(());
        }
        self.counts.borrow_mut().apps.add(block);
        written(self.draft, self.writer.borrow_mut().app_block(block))
    }

    /// Ends the file.
    pub fn finish(self) -> Result<Counts, CommandFailure> {
        written(self.draft, self.writer.into_inner().finish())?;
        Ok(self.counts.into_inner())
    }
}

fn written<T>(draft: &DraftFile<'_>, outcome: io::Result<T>) -> Result<T, CommandFailure> {
    outcome
        .with_context(|| format!("cannot write {}", draft.path().display()))
        .or_exit(Exit::System)
}
