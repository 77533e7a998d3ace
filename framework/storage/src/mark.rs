//! The mark: a file beside the database that records how much was written.
//!
//! A truncated log looks like one whose last write did not finish. So the number of frames is
//! recorded in a separate file, once a second during writes and at shutdown. Records without a mark
//! were abandoned by their node.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::Path;

const BYTES: usize = 9;

/// The number of log frames written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mark {
    pub written: u64,
    /// Whether the node shut down cleanly, with everything synced.
    pub is_clean: bool,
}

impl Mark {
    /// Reads the mark, if there is one.
    pub fn read(path: &Path) -> Option<Self> {
        let mut bytes = [0; BYTES];
        File::open(path).ok()?.read_exact(&mut bytes).ok()?;
        let (written, is_clean) = bytes.split_first_chunk()?;
        Some(Self { written: u64::from_le_bytes(*written), is_clean: is_clean == [1] })
    }
}

/// The open mark file. It is overwritten in place, which needs no free disk space.
#[derive(Debug)]
pub(crate) struct MarkFile(File);

impl MarkFile {
    pub fn open(path: &Path) -> io::Result<Self> {
        OpenOptions::new().create(true).truncate(false).write(true).open(path).map(Self)
    }

    pub fn write(&mut self, mark: Mark, is_synced: bool) -> io::Result<()> {
        let mut bytes = [0; BYTES];
        bytes[..8].copy_from_slice(&mark.written.to_le_bytes());
        bytes[8] = mark.is_clean.into();
        self.0.rewind()?;
        self.0.write_all(&bytes)?;
        if is_synced { self.0.sync_all() } else { Ok(()) }
    }
}
