//! Checks that the tables have all their files.
//!
//! If a keyspace has no `current` file or is not listed in keyspace 0, fjall assumes that its
//! creation was interrupted. It deletes that keyspace and opens the rest. This check therefore runs
//! first.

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
        // fjall detects missing blob files only if their directory exists; otherwise a read panics.
        // If the directory cannot be created, the next step detects the disk error.
        let _ = fs::create_dir(keyspace.join("blobs"));
        [keyspace.join("current"), keyspaces.join("0/current")].into_iter().find(|it| !it.exists())
    })
}
