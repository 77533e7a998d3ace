//! Whether the tables have all their files.
//!
//! fjall takes a keyspace without its file `current`, or one that keyspace 0 does not name, for one whose
//! creation was interrupted. It deletes that keyspace and opens the rest. So this is checked first.

use std::fs;
use std::path::{Path, PathBuf};

/// A missing file without which fjall would delete records, if there is one.
pub(crate) fn missing_file(directory: &Path) -> Option<PathBuf> {
    let keyspaces = directory.join("keyspaces");
    let has_tables = |keyspace: &PathBuf| {
        keyspace.join("tables").read_dir().is_ok_and(|mut tables| tables.next().is_some())
    };
    let all = keyspaces.read_dir().ok()?.flatten().map(|entry| entry.path());
    all.filter(has_tables).find_map(|keyspace| {
        // fjall notices missing files of large values only if their folder is there; else a read panics. A
        // disk that takes no folder is noticed next.
        let _ = fs::create_dir(keyspace.join("blobs"));
        [keyspace.join("current"), keyspaces.join("0/current")].into_iter().find(|it| !it.exists())
    })
}
