//! The changes that need a record from the disk, and the file of the records that are set aside.
//!
//! That file is text, for an operator. Each record is a line with four fields, and tabs between them:
//!
//! ```text
//! written      when, in milliseconds since the Unix epoch
//! expires      likewise, or 0
//! key          the table key: four bytes for the app, then the app's own key
//! value
//! ```
//!
//! In key and value, a backslash, a quote and each byte that is not printable ASCII are escaped as in Rust and Python.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Write as _};
use std::path::PathBuf;

use bytes::Bytes;
use peer_ring_core::id::PartitionId;
use peer_ring_core::record::Record;
use peer_ring_core::storage::Change;

use crate::Database;

/// Turns `changes` into those that the log takes. `pending` are the earlier ones, which are not written yet.
pub(crate) fn resolve(
    database: &Database,
    pending: &[Change],
    changes: Vec<Change>,
) -> Vec<Change> {
    let mut latest: BTreeMap<_, Option<Record>> =
        changes.iter().filter_map(source).map(|key| (key, None)).collect();
    if latest.is_empty() {
        return changes;
    }
    pending.iter().for_each(|change| note(&mut latest, change));
    let mut aside = Aside { path: database.beside("set-aside"), file: None, error: None };
    let mut resolved = Vec::with_capacity(changes.len());
    for change in changes {
        let read = |key: (PartitionId, Bytes)| {
            latest[&key].clone().or_else(|| database.fetch(key.0, &key.1))
        };
        let change = match change {
            Change::Copied { partition, from, to: key } => match read((partition, from)) {
                Some(record) => Change::Record { partition, key, record },
                None => Change::Removed { partition, key },
            },
            Change::SetAside { partition, key, record } => {
                let record = record.or_else(|| read((partition, key.clone())));
                record.iter().for_each(|record| aside.add(&key, record));
                continue;
            }
            other => other,
        };
        note(&mut latest, &change);
        resolved.push(change);
    }
    aside.end();
    resolved
}

fn source(change: &Change) -> Option<(PartitionId, Bytes)> {
    match change {
        Change::Copied { partition, from: key, .. } | Change::SetAside { partition, key, .. } => {
            Some((*partition, key.clone()))
        }
        _ => None,
    }
}

fn note(latest: &mut BTreeMap<(PartitionId, Bytes), Option<Record>>, change: &Change) {
    if let Change::Record { partition, key, record } = change
        && let Some(latest) = latest.get_mut(&(*partition, key.clone()))
    {
        *latest = Some(record.clone());
    }
}

/// The file, while records are added to it.
struct Aside {
    path: PathBuf,
    file: Option<BufWriter<File>>,
    error: Option<io::Error>,
}

impl Aside {
    fn add(&mut self, key: &[u8], Record { freshness, value }: &Record) {
        let (written, expires) = (freshness.version.stamp.wall().0, freshness.expires);
        let (key, value) =
            (key.escape_ascii(), value.as_deref().unwrap_or_default().escape_ascii());
        if self.error.is_none() {
            self.error = self
                .open()
                .and_then(|it| writeln!(it, "{written}\t{expires}\t{key}\t{value}"))
                .err();
        }
    }

    fn open(&mut self) -> io::Result<&mut BufWriter<File>> {
        Ok(match &mut self.file {
            Some(file) => file,
            none => none.insert(BufWriter::new(
                OpenOptions::new().create(true).append(true).open(&self.path)?,
            )),
        })
    }

    /// Syncs the file, before its records are removed. The node goes on if that fails: they must not be served.
    fn end(self) {
        let sync = |mut file: BufWriter<File>| {
            file.flush().and_then(|()| file.get_ref().sync_data())?;
            self.path.parent().map_or(Ok(()), |parent| File::open(parent)?.sync_all())
        };
        if let Some(error) = self.error.or_else(|| sync(self.file?).err()) {
            tracing::error!(%error, file = %self.path.display(), "records cannot be set aside, and are dropped");
        }
    }
}
