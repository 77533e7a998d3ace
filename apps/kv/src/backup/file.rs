//! The format of a backup file.
//!
//! A file is the line `peer-ring backup`, the version (4 bytes), and these records:
//!
//! | kind | how many | payload |
//! |---|---|---|
//! | `H` | one | the [`BackupHeader`], as JSON |
//! | `B` | any | a [`BackupBlock`]: name length (4 bytes), the name, a list as in `entry.rs` |
//! | `E` | one | the number of entries in the file (8 bytes) |
//!
//! A record is its kind (1 byte), the payload's length and that length inverted (4 bytes each), the
//! payload, and a checksum (8 bytes). Numbers are big-endian. The checksum is the payload's XXH3,
//! seeded with the previous checksum XOR the kind. So a lost or repeated record is detected too.

use std::io::{self, Read, Write};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::entry::{self, Entry};

const MAGIC: [u8; 17] = *b"peer-ring backup\n";
const VERSION: u32 = 1;

const HEADER: u8 = b'H';
const BLOCK: u8 = b'B';
const END: u8 = b'E';

/// Where and when a backup was made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// The cluster's name.
    pub cluster: String,
    /// The node whose partitions were read; `None` for the whole cluster.
    pub node: Option<String>,
    /// When the backup began, in milliseconds since the Unix epoch.
    pub began_at_ms: u64,
}

/// Some entries of one namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupBlock {
    /// The namespace's name.
    pub namespace: String,
    /// The entries.
    pub entries: Vec<Entry>,
}

/// Why a backup file cannot be read.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum FileError {
    /// The file does not begin like a backup.
    #[error("this is not a peer-ring backup")]
    NotABackup,
    /// The file has this unknown version.
    #[error("the backup has format version {0}, but this release reads only version {VERSION}")]
    Version(u32),
    /// The end record is missing.
    #[error("the backup is incomplete: its end is missing")]
    Incomplete,
    /// The record at this offset is invalid.
    #[error("the backup is damaged in the record at byte {0}")]
    Damaged(u64),
    /// The operating system reported an error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Writes a backup file. The file is invalid until [`BackupWriter::finish`] returns.
pub struct BackupWriter<W> {
    to: W,
    checksum: u64,
    entries: u64,
}

impl<W: Write> BackupWriter<W> {
    /// Begins a file.
    ///
    /// # Errors
    /// The error of `to`. The same applies to the methods below.
    pub fn new(mut to: W, header: &BackupHeader) -> io::Result<Self> {
        to.write_all(&MAGIC)?;
        to.write_all(&VERSION.to_be_bytes())?;
        let mut writer = Self { to, checksum: 0, entries: 0 };
        writer.record(HEADER, &serde_json::to_vec(header)?)?;
        Ok(writer)
    }

    /// Appends a block.
    pub fn block(&mut self, block: &BackupBlock) -> io::Result<()> {
        let mut payload = Vec::new();
        entry::put_field(block.namespace.as_bytes(), &mut payload);
        entry::encode(&block.entries, &mut payload);
        self.entries += block.entries.len() as u64;
        self.record(BLOCK, &payload)
    }

    /// Appends the end record, and flushes.
    pub fn finish(mut self) -> io::Result<()> {
        self.record(END, &self.entries.to_be_bytes())?;
        self.to.flush()
    }

    fn record(&mut self, kind: u8, payload: &[u8]) -> io::Result<()> {
        let length = u32::try_from(payload.len()).map_err(io::Error::other)?;
        self.checksum = checksum(self.checksum, kind, payload);
        self.to.write_all(&[kind])?;
        self.to.write_all(&length.to_be_bytes())?;
        self.to.write_all(&(!length).to_be_bytes())?;
        self.to.write_all(payload)?;
        self.to.write_all(&self.checksum.to_be_bytes())
    }
}

/// Reads and verifies a backup file, one block at a time.
pub struct BackupReader<R> {
    from: R,
    offset: u64,
    checksum: u64,
    entries: u64,
}

impl<R: Read> BackupReader<R> {
    /// Reads the beginning of a file.
    ///
    /// # Errors
    /// [`FileError`] says what is wrong with the file. The same applies to [`BackupReader::block`].
    pub fn open(from: R) -> Result<(BackupHeader, Self), FileError> {
        let mut reader = Self { from, offset: 0, checksum: 0, entries: 0 };
        if reader.up_to(MAGIC.len() as u64)? != MAGIC {
            return Err(FileError::NotABackup);
        }
        let version = u32::from_be_bytes(reader.array()?);
        if version != VERSION {
            return Err(FileError::Version(version));
        }
        let damaged = FileError::Damaged(reader.offset);
        let (kind, payload) = reader.record()?;
        let header = serde_json::from_slice(&payload).ok().filter(|_| kind == HEADER);
        Ok((header.ok_or(damaged)?, reader))
    }

    /// The next block. `None` means that the whole file has been read and is intact.
    pub fn block(&mut self) -> Result<Option<BackupBlock>, FileError> {
        let damaged = FileError::Damaged(self.offset);
        let (kind, payload) = self.record()?;
        if kind == END && *payload == self.entries.to_be_bytes() && self.up_to(1)?.is_empty() {
            return Ok(None);
        }
        let block = decode_block(payload).filter(|_| kind == BLOCK).ok_or(damaged)?;
        self.entries += block.entries.len() as u64;
        Ok(Some(block))
    }

    fn record(&mut self) -> Result<(u8, Bytes), FileError> {
        let damaged = FileError::Damaged(self.offset);
        let [kind] = self.array()?;
        let length = u32::from_be_bytes(self.array()?);
        // A damaged length would otherwise read gigabytes into memory.
        if u32::from_be_bytes(self.array()?) != !length {
            return Err(damaged);
        }
        let payload = self.up_to(length.into())?;
        self.checksum = checksum(self.checksum, kind, &payload);
        if u64::from_be_bytes(self.array()?) != self.checksum {
            return Err(damaged);
        }
        Ok((kind, payload.into()))
    }

    fn array<const BYTES: usize>(&mut self) -> Result<[u8; BYTES], FileError> {
        self.up_to(BYTES as u64)?.try_into().map_err(|_| FileError::Incomplete)
    }

    /// Reads `count` bytes, or fewer at the end of the file.
    fn up_to(&mut self, count: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.offset += self.from.by_ref().take(count).read_to_end(&mut bytes)? as u64;
        Ok(bytes)
    }
}

fn checksum(previous: u64, kind: u8, payload: &[u8]) -> u64 {
    xxh3_64_with_seed(payload, previous ^ u64::from(kind))
}

fn decode_block(mut payload: Bytes) -> Option<BackupBlock> {
    let namespace = String::from_utf8(entry::take_field(&mut payload)?.into()).ok()?;
    Some(BackupBlock { namespace, entries: entry::decode(payload)? })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::Expiry;

    /// Written by `peer-ring backup` in format 1. Every later release must read it.
    const GOLDEN: &[u8] = include_bytes!("../../tests/golden/v1.backup");

    fn read(file: &[u8]) -> Result<Vec<BackupBlock>, FileError> {
        let (_, mut reader) = BackupReader::open(file)?;
        std::iter::from_fn(|| reader.block().transpose()).collect()
    }

    #[test]
    fn the_golden_file_is_read() {
        let block =
            |namespace: &str, key: &'static [u8], value: &'static str, expires| BackupBlock {
                namespace: namespace.to_owned(),
                entries: vec![Entry { key: key.into(), value: value.into(), expires }],
            };
        let blocks = read(GOLDEN).unwrap();
        assert_eq!(blocks.len(), 3);
        assert!(blocks.contains(&block("default", b"\0\xff", "", None)));
        assert!(blocks.contains(&block(
            "default",
            b"until",
            "2100",
            Some(Expiry(4_102_444_800_000))
        )));
        assert!(blocks.contains(&block("sessions", b"alice", "logged in", None)));
    }

    #[test]
    fn a_file_that_is_cut_anywhere_is_incomplete() {
        for end in MAGIC.len()..GOLDEN.len() {
            assert!(matches!(read(&GOLDEN[..end]), Err(FileError::Incomplete)), "{end}");
        }
    }

    #[test]
    fn every_flipped_bit_is_detected() {
        for bit in 0..8 * GOLDEN.len() {
            let mut file = GOLDEN.to_vec();
            file[bit / 8] ^= 1 << (bit % 8);
            assert!(read(&file).is_err(), "{bit}");
        }
    }

    #[test]
    fn nothing_may_follow_the_end_record() {
        assert!(matches!(read(&GOLDEN.repeat(2)), Err(FileError::Damaged(_))));
    }
}
