//! Determines which node the records on a disk belong to, and whether they include every write that
//! it acknowledged.

use std::fmt;
use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use bytes::BufMut;
use peer_ring_core::id::NodeId;
use xxhash_rust::xxh3::xxh3_64;

use crate::format::{self, VERSION, take};
use crate::mark::Mark;

const KEY: &[u8] = b"about";
const IS_SYNCED: u8 = 1;

/// The owner of the records, and the conditions under which they were last written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DatabaseMetadata {
    /// The identity of the node's data.
    pub id: NodeId,
    /// The identity of the directory.
    pub spot: DirectoryFingerprint,
    /// A hash of the machine's boot id, or zero if unknown.
    pub boot: u64,
    /// Whether every write was synced before it was acknowledged.
    pub is_synced: bool,
}

/// Distinguishes a directory from its copies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DirectoryFingerprint {
    inode: u64,
    created: u64,
}

/// What was found on a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskFindings {
    /// Nothing.
    Nothing,
    /// Every write that this node has acknowledged.
    Whole,
    /// Records that may be stale.
    Doubtful(Doubt),
}

/// Why the records may lack acknowledged writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The node has run without these records since they were written.
    Left,
    /// The directory is a copy of the one in which the records were written.
    Copied,
    /// The machine rebooted without a clean shutdown of the node.
    LostPower,
    /// Some records that were written are missing.
    Cut,
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Left => "the node has run without them since they were written",
            Self::Copied => "the directory is a copy",
            Self::LostPower => "the machine went down while the node ran",
            Self::Cut => "some records are missing",
        })
    }
}

impl DatabaseMetadata {
    /// The current conditions for `id`'s records in `directory`.
    pub fn now(id: NodeId, directory: &Path, is_synced: bool) -> Self {
        Self { id, spot: DirectoryFingerprint::of(directory), boot: boot(), is_synced }
    }

    /// Decides how far the node described by `now` can trust the records described by `self`.
    /// `written` is the number of log frames found.
    pub fn judge(&self, now: &Self, mark: Option<Mark>, written: u64) -> DiskFindings {
        let is_same_boot = self.boot == now.boot && self.boot != 0;
        match mark {
            _ if self.id != now.id => DiskFindings::Doubtful(Doubt::Left),
            Some(mark) if mark.written > written => DiskFindings::Doubtful(Doubt::Cut),
            _ if self.spot != now.spot => DiskFindings::Doubtful(Doubt::Copied),
            None => DiskFindings::Doubtful(Doubt::Left),
            Some(mark) if mark.is_clean || self.is_synced || is_same_boot => DiskFindings::Whole,
            Some(_) => DiskFindings::Doubtful(Doubt::LostPower),
        }
    }

    /// Whether `directory` is still the same directory.
    pub fn is_at(&self, directory: &Path) -> bool {
        DirectoryFingerprint::of(directory) == self.spot
    }

    pub fn entry(&self) -> (&'static [u8], Vec<u8>) {
        let flags = if self.is_synced { IS_SYNCED } else { 0 };
        let mut bytes = [KEY, &[VERSION, flags]].concat();
        for number in [self.id.0, self.spot.inode, self.spot.created, self.boot] {
            bytes.put_u64_le(number);
        }
        format::seal(&mut bytes, 0, KEY.len());
        (KEY, bytes.split_off(KEY.len()))
    }

    pub fn read(bytes: &[u8]) -> Option<Self> {
        let mut rest = format::open(KEY, bytes)?;
        let [flags] = take(&mut rest)?;
        let mut number = || take(&mut rest).map(u64::from_le_bytes);
        let id = NodeId(number()?);
        let spot = DirectoryFingerprint { inode: number()?, created: number()? };
        let boot = number()?;
        Some(Self { id, spot, boot, is_synced: flags & IS_SYNCED != 0 })
    }

    pub fn key() -> &'static [u8] {
        KEY
    }
}

impl DirectoryFingerprint {
    /// Identifies `directory`. Fields that the system does not report are zero.
    fn of(directory: &Path) -> Self {
        let Ok(found) = fs::metadata(directory) else {
            return Self::default();
        };
        let created = found.created().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok());
        let created = created.and_then(|at| u64::try_from(at.as_nanos()).ok());
        Self { inode: inode(&found), created: created.unwrap_or_default() }
    }
}

#[cfg(unix)]
fn inode(found: &fs::Metadata) -> u64 {
    std::os::unix::fs::MetadataExt::ino(found)
}

#[cfg(not(unix))]
fn inode(_: &fs::Metadata) -> u64 {
    0
}

/// A value that changes at each boot.
fn boot() -> u64 {
    let said = fs::read("/proc/sys/kernel/random/boot_id");
    said.map_or(0, |said| xxh3_64(&said))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_can_be_all_that_was_acknowledged_is_believed() {
        let folder = tempfile::tempdir().unwrap();
        let now =
            DatabaseMetadata { boot: 5, ..DatabaseMetadata::now(NodeId(1), folder.path(), false) };
        let judge = |is_clean, written, change: fn(&mut DatabaseMetadata)| {
            let mut before = now;
            change(&mut before);
            before.judge(&now, Some(Mark { written: 7, is_clean }), written)
        };
        let before = |change| judge(false, 7, change);
        assert_eq!(before(|_| {}), DiskFindings::Whole);
        assert_eq!(before(|it| it.boot = 4), DiskFindings::Doubtful(Doubt::LostPower));
        assert_eq!(judge(true, 7, |it| it.boot = 4), DiskFindings::Whole);
        assert_eq!(judge(true, 6, |_| {}), DiskFindings::Doubtful(Doubt::Cut));
        assert_eq!(before(|it| (it.boot, it.is_synced) = (4, true)), DiskFindings::Whole);
        assert_eq!(before(|it| it.id = NodeId(2)), DiskFindings::Doubtful(Doubt::Left));
        assert_eq!(before(|it| it.spot.inode += 1), DiskFindings::Doubtful(Doubt::Copied));
        let unknown = DatabaseMetadata { boot: 0, ..now };
        assert_eq!(
            unknown.judge(&unknown, Some(Mark { written: 7, is_clean: false }), 7),
            DiskFindings::Doubtful(Doubt::LostPower)
        );
    }

    #[test]
    fn it_comes_back_as_it_was() {
        let about = DatabaseMetadata::now(NodeId(7), Path::new("/"), true);
        let (_, bytes) = about.entry();
        assert_eq!(DatabaseMetadata::read(&bytes), Some(about));
        assert_eq!(DatabaseMetadata::read(&bytes[1..]), None);
    }
}
