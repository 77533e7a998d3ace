//! The location of each record in the log files that are not merged yet.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128;

use crate::log::{LogEntryKind, entry, is_merged};

/// The last record under each key, for each file, the oldest file first.
#[derive(Default)]
pub(crate) struct LogIndex(Vec<FileIndex>);

struct FileIndex {
    path: Arc<Path>,
    /// Offset and length by the hash of the key. A record's checksum covers the key itself.
    records: HashMap<u128, (u64, usize)>,
}

/// The location of an encoded record in the log.
pub(crate) struct Extent {
    path: Arc<Path>,
    offset: u64,
    length: usize,
}

impl LogIndex {
    /// Starts indexing a new file.
    pub fn begin(&mut self, path: PathBuf) {
        self.0.push(FileIndex { path: path.into(), records: HashMap::new() });
    }

    /// Indexes the content of a frame that ends at offset `end` of the last file.
    pub fn add(&mut self, mut content: &[u8], end: u64) {
        let file = self.0.last_mut().expect("a file is begun before it is written");
        while let Some((entry, rest)) = entry(content) {
            if entry.kind == LogEntryKind::Record {
                let offset = end - (rest.len() + entry.value.len()) as u64;
                file.records.insert(xxh3_128(entry.key), (offset, entry.value.len()));
            }
            content = rest;
        }
    }

    /// Locates the latest record for `key`.
    pub fn find(&self, key: &[u8]) -> Option<Extent> {
        let hash = xxh3_128(key);
        self.0.iter().rev().find_map(|file| {
            let (offset, length) = *file.records.get(&hash)?;
            Some(Extent { path: Arc::clone(&file.path), offset, length })
        })
    }

    /// Drops the indexes of merged files, except for the last file.
    pub fn forget_merged(&mut self) {
        while self.0.len() > 1 && is_merged(&self.0[0].path) {
            self.0.remove(0);
        }
    }
}

impl Extent {
    /// The encoded record; `None` when its file has been merged into the tables.
    pub fn read(&self) -> io::Result<Option<Vec<u8>>> {
        let mut file = match File::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let mut bytes = vec![0; self.length];
        file.seek(SeekFrom::Start(self.offset))?;
        file.read_exact(&mut bytes)?;
        Ok(Some(bytes))
    }
}
