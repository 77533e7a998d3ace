//! The format of a backup file.
//!
//! A file is the line `peer-ring backup`, the version (4 bytes), and these records:
//!
//! | kind | how many | payload |
//! |---|---|---|
//! | `H` | one | the [`BackupHeader`], as JSON |
//! | `M` | one | the [`Manifest`], as JSON |
//! | `B` | any | a [`BackupBlock`]: name length (4 bytes), the name, a list as in `entry.rs` |
//! | `A` | any | an [`AppBlock`]: name length (4 bytes), the name, the partition (2 bytes), [packed records](peer_ring_core::backup::RawRecord) |
//! | `E` | one | the number of the store's entries in the file (8 bytes) |
//!
//! The payload of `B` and `A` is compressed: its length (4 bytes, little-endian), then one LZ4 block. Version 1 has
//! neither `M` nor `A`, and is not compressed.
//!
//! A record is its kind (1 byte), the payload's length and that length inverted (4 bytes each), the
//! payload, and a checksum (8 bytes). Numbers are big-endian. The checksum is the payload's XXH3,
//! seeded with the previous checksum XOR the kind. So a lost or repeated record is detected too.

use std::io::{self, Read, Write};

use bytes::{Buf, Bytes};
use peer_ring_core::backup::unpack;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::entry::{self, Entry};
use crate::namespace::NamespaceReport;

const MAGIC: [u8; 17] = *b"peer-ring backup\n";
const VERSION: u32 = 2;
/// No LZ4 block holds more than so many times its own size.
const RATIO_MAX: usize = 255;

const HEADER: u8 = b'H';
const MANIFEST: u8 = b'M';
const APP: u8 = b'A';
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

/// What a backup with a snapshot holds besides the store's keys.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Manifest {
    /// The cluster's number of partitions.
    pub partitions: u32,
    /// The apps besides the store, also those without records.
    pub apps: Vec<String>,
    /// The settings of the store's namespaces.
    pub namespaces: Vec<NamespaceReport>,
}

/// Some records of an app besides the store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct AppBlock {
    /// The app's name.
    pub app: String,
    /// The partition that they were in.
    pub partition: u16,
    /// They are [packed](peer_ring_core::backup::RawRecord::pack).
    pub records: Bytes,
}

/// A block of either kind.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum AnyBlock {
    /// Of the store.
    Store(BackupBlock),
    /// Of another app.
    App(AppBlock),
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
    #[error(
        "the backup has format version {0}, but this release reads only up to version {VERSION}"
    )]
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
    is_compressed: bool,
    checksum: u64,
    entries: u64,
}

impl<W: Write> BackupWriter<W> {
    /// Begins a file of version 1, which every release reads.
    ///
    /// # Errors
    /// The error of `to`. The same applies to the methods below.
    pub fn new(to: W, header: &BackupHeader) -> io::Result<Self> {
        Self::begin(to, 1, header)
    }

    /// Begins a file of the latest version.
    #[doc(hidden)]
    pub fn with_manifest(to: W, header: &BackupHeader, manifest: &Manifest) -> io::Result<Self> {
        let mut writer = Self::begin(to, VERSION, header)?;
        writer.record(MANIFEST, &serde_json::to_vec(manifest)?)?;
        Ok(writer)
    }

    fn begin(mut to: W, version: u32, header: &BackupHeader) -> io::Result<Self> {
        to.write_all(&MAGIC)?;
        to.write_all(&version.to_be_bytes())?;
        let mut writer = Self { to, is_compressed: version > 1, checksum: 0, entries: 0 };
        writer.record(HEADER, &serde_json::to_vec(header)?)?;
        Ok(writer)
    }

    /// Appends a block.
    pub fn block(&mut self, block: &BackupBlock) -> io::Result<()> {
        let mut payload = Vec::new();
        entry::put_field(block.namespace.as_bytes(), &mut payload);
        entry::encode(&block.entries, &mut payload);
        self.entries += block.entries.len() as u64;
        self.record(BLOCK, &if self.is_compressed { compress(&payload)? } else { payload })
    }

    /// Appends a block of another app, to a file with a manifest.
    #[doc(hidden)]
    pub fn app_block(&mut self, AppBlock { app, partition, records }: &AppBlock) -> io::Result<()> {
        let mut name = Vec::new();
        entry::put_field(app.as_bytes(), &mut name);
        self.record(APP, &compress(&[&name[..], &partition.to_be_bytes(), records].concat())?)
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
    /// `None` in version 1.
    manifest: Option<Manifest>,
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
        let mut reader = Self { from, manifest: None, offset: 0, checksum: 0, entries: 0 };
        if reader.up_to(MAGIC.len() as u64)? != MAGIC {
            return Err(FileError::NotABackup);
        }
        let version = u32::from_be_bytes(reader.array()?);
        if !(1..=VERSION).contains(&version) {
            return Err(FileError::Version(version));
        }
        let header = reader.json(HEADER)?;
        reader.manifest = (version > 1).then(|| reader.json(MANIFEST)).transpose()?;
        Ok((header, reader))
    }

    /// `None` for a backup without a snapshot.
    #[doc(hidden)]
    pub fn manifest(&self) -> Option<&Manifest> {
        self.manifest.as_ref()
    }

    /// The next block of the store. `None` means that the whole file has been read and is intact.
    pub fn block(&mut self) -> Result<Option<BackupBlock>, FileError> {
        loop {
            match self.any_block()? {
                Some(AnyBlock::App(_)) => {}
                Some(AnyBlock::Store(block)) => return Ok(Some(block)),
                None => return Ok(None),
            }
        }
    }

    /// The same, with the blocks of other apps.
    #[doc(hidden)]
    pub fn any_block(&mut self) -> Result<Option<AnyBlock>, FileError> {
        let damaged = FileError::Damaged(self.offset);
        let (kind, payload) = self.record()?;
        if kind == END && *payload == self.entries.to_be_bytes() && self.up_to(1)?.is_empty() {
            return Ok(None);
        }
        let block = match (kind, &self.manifest) {
            (BLOCK, None) => decode_block(payload),
            (BLOCK, Some(_)) => decompress(&payload).and_then(decode_block),
            (APP, Some(manifest)) => {
                decompress(&payload).and_then(|it| decode_app_block(it, manifest))
            }
            _ => None,
        };
        if let Some(AnyBlock::Store(block)) = &block {
            self.entries += block.entries.len() as u64;
        }
        block.map(Some).ok_or(damaged)
    }

    fn json<T: DeserializeOwned>(&mut self, wanted: u8) -> Result<T, FileError> {
        let damaged = FileError::Damaged(self.offset);
        let (kind, payload) = self.record()?;
        serde_json::from_slice(&payload).ok().filter(|_| kind == wanted).ok_or(damaged)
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

fn compress(payload: &[u8]) -> io::Result<Vec<u8>> {
    u32::try_from(payload.len()).map_err(io::Error::other)?;
    Ok(lz4_flex::block::compress_prepend_size(payload))
}

fn decompress(payload: &[u8]) -> Option<Bytes> {
    let (length, block) = lz4_flex::block::uncompressed_size(payload).ok()?;
    let whole =
        (length / RATIO_MAX <= block.len()).then(|| lz4_flex::block::decompress(block, length));
    Some(whole?.ok()?.into())
}

fn decode_app_block(mut payload: Bytes, manifest: &Manifest) -> Option<AnyBlock> {
    let app = String::from_utf8(entry::take_field(&mut payload)?.into()).ok()?;
    let partition = payload.try_get_u16().ok()?;
    let is_known = manifest.apps.contains(&app) && u32::from(partition) < manifest.partitions;
    (is_known && unpack(&payload).is_some()).then_some(AnyBlock::App(AppBlock {
        app,
        partition,
        records: payload,
    }))
}

fn decode_block(mut payload: Bytes) -> Option<AnyBlock> {
    let namespace = String::from_utf8(entry::take_field(&mut payload)?.into()).ok()?;
    Some(AnyBlock::Store(BackupBlock { namespace, entries: entry::decode(payload)? }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::Expiry;

    /// Written by `peer-ring backup` in format 1. Every later release must read it.
    const GOLDEN: &[u8] = include_bytes!("../../tests/golden/v1.backup");
    /// The same in format 2.
    const GOLDEN_2: &[u8] = include_bytes!("../../tests/golden/v2.backup");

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
    fn the_golden_file_with_a_snapshot_is_read() {
        let (_, mut reader) = BackupReader::open(GOLDEN_2).unwrap();
        let Manifest { partitions, apps, namespaces } = reader.manifest().unwrap().clone();
        assert_eq!(
            (partitions, &apps[..], namespaces[1].ttl_ms),
            (2, &["limiter".into()][..], Some(3_600_000))
        );
        let blocks: Vec<_> = std::iter::from_fn(|| reader.any_block().unwrap()).collect();
        assert!(blocks.iter().any(|it| matches!(it, AnyBlock::App(it) if it.app == "limiter")));
        let entries: Vec<_> =
            read(GOLDEN_2).unwrap().into_iter().flat_map(|it| it.entries).collect();
        let until = Entry {
            key: "until".into(),
            value: "2100".into(),
            expires: Some(Expiry(4_102_444_800_000)),
        };
        assert!(
            entries.len() == 2 && entries.contains(&until) && entries.iter().any(Entry::is_chunk)
        );
    }

    #[test]
    fn a_file_that_is_cut_anywhere_is_incomplete() {
        for file in [GOLDEN, GOLDEN_2] {
            for end in MAGIC.len()..file.len() {
                assert!(matches!(read(&file[..end]), Err(FileError::Incomplete)), "{end}");
            }
        }
    }

    #[test]
    fn every_flipped_bit_is_detected() {
        for golden in [GOLDEN, GOLDEN_2] {
            for bit in 0..8 * golden.len() {
                let mut file = golden.to_vec();
                file[bit / 8] ^= 1 << (bit % 8);
                assert!(read(&file).is_err(), "{bit}");
            }
        }
    }

    #[test]
    fn nothing_may_follow_the_end_record() {
        assert!(matches!(read(&GOLDEN.repeat(2)), Err(FileError::Damaged(_))));
    }
}
