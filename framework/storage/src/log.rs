//! The log: the most recent writes, in arrival order.
//!
//! Appending to a file costs little more than a copy. When a log file is large enough, a new one is
//! started, and the [merger](crate::merge) merges the old one into the tables.
//!
//! A file begins with the version of its format, one byte. Then come frames, each written in one piece:
//!
//! ```text
//! length       8    of the content, in bytes
//! checksum     8    XXH3-64 of the content, seeded with the number
//! number       8    the previous frame's number plus one
//! content           entries, each
//!     kind          1    1: a record; 2: a replica's place; 3: a partition was emptied;
//!                        4: a record was removed, which has no value
//!     key length    4
//!     value length  4
//!     key, value         as in the tables; of an emptied partition its first position, and the next one's
//! ```
//!
//! Zeros after the last complete frame are [padding](ActiveLog::pad). Any other bytes there were being written when
//! the process ended. A frame that is bad or missing before a complete one is [damage](has_frame_after).

mod index;

use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::BufMut;
use peer_ring_core::id::PartitionId;
use peer_ring_core::key::Partitions;
use peer_ring_core::storage::Change;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::format;
pub(crate) use index::{Extent, LogIndex};

const EXTENSION: &str = "log";
/// Version 1 has no removals.
const VERSION: u8 = 2;
const HEADER_BYTES: usize = 3 * 8;
/// After so much work, the search for a frame takes the file for damaged.
const HASHED_BYTES_MAX: u64 = 16 << 30;
/// The maximum buffer capacity retained between frames.
const FRAME_BYTES_KEPT: usize = 4 * 1024 * 1024;

/// The zeros that are written at once, and the largest frame that is followed by them. Padding writes each byte
/// twice, which pays only for small frames.
const PADDING_BYTES: usize = 256 * 1024;
const PADDED_FRAME_BYTES_MAX: usize = 64 * 1024;

/// The type of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogEntryKind {
    Record = 1,
    Place = 2,
    Cleared = 3,
    Removed = 4,
}

/// One log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LogEntry<'a> {
    pub kind: LogEntryKind,
    pub key: &'a [u8],
    pub value: &'a [u8],
}

/// The log that is being written.
pub(crate) struct ActiveLog {
    directory: PathBuf,
    partitions: Partitions,
    /// The number of the current file.
    number: u64,
    /// `None` until the first write to the current file.
    file: Option<File>,
    /// The file's length up to the end of its last complete frame.
    length: u64,
    /// Whether a partial frame may follow.
    is_torn: bool,
    /// Whether each frame is synced, so that padding pays.
    pub is_padded: bool,
    /// Where the padding ends.
    padded_length: u64,
    /// Finished files that are neither synced nor merged.
    ended: Vec<(PathBuf, File)>,
    /// The reusable buffer for the frame being written.
    frame: Vec<u8>,
    syncs: u64,
    /// None unless records are read while the node runs.
    pub index: Option<LogIndex>,
}

impl ActiveLog {
    /// A log in `directory`, after the file with this number.
    pub fn after(directory: &Path, partitions: Partitions, number: u64) -> Self {
        Self {
            directory: directory.to_owned(),
            partitions,
            number: number + 1,
            file: None,
            length: 0,
            is_torn: false,
            is_padded: false,
            padded_length: 0,
            ended: Vec::new(),
            frame: Vec::new(),
            syncs: 0,
            index: None,
        }
    }

    /// The length of the current file.
    pub fn length(&self) -> u64 {
        self.length
    }

    /// The number of partitions that changes are numbered by.
    pub fn partitions(&self) -> Partitions {
        self.partitions
    }

    /// Writes `changes` atomically as frame `number`. The call can be retried after an error.
    pub fn append(&mut self, number: u64, changes: &[Change]) -> io::Result<()> {
        if self.file.is_none() {
            let path = path(&self.directory, self.number);
            let mut file =
                OpenOptions::new().create(true).truncate(true).write(true).open(&path)?;
            file.write_all(&[VERSION])?;
            File::open(&self.directory)?.sync_all()?;
            (self.file, self.length) = (Some(file), 1);
            if let Some(index) = &mut self.index {
                index.begin(path);
            }
        }
        self.frame.clear();
        self.frame.put_bytes(0, HEADER_BYTES);
        for change in changes {
            put(&mut self.frame, &mut self.partitions, change);
        }
        let (header, content) = self.frame.split_at_mut(HEADER_BYTES);
        let mut header = &mut header[..];
        header.put_u64_le(content.len() as u64);
        header.put_u64_le(xxh3_64_with_seed(content, number));
        header.put_u64_le(number);
        let file = self.file.as_mut().expect("it was opened");
        if self.is_torn {
            file.set_len(self.length)?;
            file.seek(SeekFrom::Start(self.length))?;
        }
        self.is_torn = true;
        file.write_all(&self.frame)?;
        self.is_torn = false;
        self.length += self.frame.len() as u64;
        if let Some(index) = &mut self.index {
            index.add(&self.frame[HEADER_BYTES..], self.length);
        }
        let is_small = self.frame.len() <= PADDED_FRAME_BYTES_MAX;
        if self.is_padded && is_small && self.length > self.padded_length {
            self.pad();
        }
        self.frame.clear();
        self.frame.shrink_to(FRAME_BYTES_KEPT);
        Ok(())
    }

    /// Writes zeros for the next frames to overwrite. Their syncs then change no metadata, and take a third of the
    /// time on ext4. `fallocate` does not have that effect.
    fn pad(&mut self) {
        let file = self.file.as_mut().expect("a frame was just written");
        self.frame.clear();
        self.frame.resize(PADDING_BYTES, 0);
        let padded = file.write_all(&self.frame);
        // On a full disk the next frame cuts off what was written.
        self.is_torn = padded.and_then(|()| file.seek(SeekFrom::Start(self.length))).is_err();
        self.padded_length = self.length + PADDING_BYTES as u64;
    }

    /// Removes the padding, of which earlier releases would warn.
    pub fn trim(&mut self) -> io::Result<()> {
        let is_longer = std::mem::take(&mut self.padded_length) > self.length;
        self.file.iter().filter(|_| is_longer).try_for_each(|file| file.set_len(self.length))
    }

    /// Syncs all written frames to disk.
    pub fn sync(&mut self) -> io::Result<()> {
        self.ended.iter().map(|(_, file)| file).chain(&self.file).try_for_each(File::sync_data)?;
        self.ended.clear();
        self.syncs += 1;
        Ok(())
    }

    /// The number of syncs to disk.
    pub fn syncs(&self) -> u64 {
        self.syncs
    }

    /// Rotates the log, so that the next write starts a new file. Returns the path of the finished
    /// file, if any.
    pub fn turn(&mut self) -> Option<PathBuf> {
        let ended = path(&self.directory, self.number);
        self.ended.push((ended.clone(), self.file.take()?));
        self.number += 1;
        (self.length, self.padded_length, self.is_torn) = (0, 0, false);
        Some(ended)
    }

    /// Closes the files that the merger has removed. An open file still occupies disk space.
    pub fn close_merged(&mut self) {
        self.ended.retain(|(path, _)| !is_merged(path));
        self.index.iter_mut().for_each(LogIndex::forget_merged);
    }
}

/// Whether this finished log file has been merged into the tables.
fn is_merged(file: &Path) -> bool {
    matches!(file.try_exists(), Ok(false))
}

fn path(directory: &Path, number: u64) -> PathBuf {
    directory.join(format!("{number}.{EXTENSION}"))
}

/// The files of the log in a directory, in order, and their numbers.
pub(crate) fn files(directory: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut files = Vec::new();
    for entry in directory.read_dir()? {
        let path = entry?.path();
        let is_log = path.extension().is_some_and(|it| it == EXTENSION);
        let number = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok());
        files.extend(number.filter(|_| is_log).map(|number| (number, path)));
    }
    files.sort();
    Ok(files)
}

fn put(out: &mut Vec<u8>, count: &mut Partitions, change: &Change) {
    let partitions = *count;
    let begin = |partition: PartitionId| format::position(partitions, partition);
    let (kind, lengths) = (out.len(), out.len() + 1);
    out.put_bytes(0, 9);
    let key = out.len();
    let (said, value) = match change {
        Change::Record { partition, key: table_key, record } => {
            out.extend(begin(*partition));
            out.extend_from_slice(table_key);
            let value = out.len();
            format::put_record(out, key, record.view());
            (LogEntryKind::Record, value)
        }
        Change::Removed { partition, key: table_key } => {
            out.extend(begin(*partition));
            out.extend_from_slice(table_key);
            (LogEntryKind::Removed, out.len())
        }
        Change::Place(partition, place) => {
            out.extend(begin(*partition));
            let value = out.len();
            format::put_place(out, key, *place);
            (LogEntryKind::Place, value)
        }
        Change::Cleared(partition) => {
            out.extend(begin(*partition));
            let value = out.len();
            out.extend(format::end(partitions, *partition).into_iter().flatten());
            (LogEntryKind::Cleared, value)
        }
        Change::Copied { .. } | Change::SetAside { .. } => {
            unreachable!("the writer resolves these")
        }
        // Entries name positions, so the log needs no entry for this.
        Change::Partitions(partitions) => {
            *count = *partitions;
            return out.truncate(kind);
        }
    };
    let length = |from: usize, to: usize| u32::try_from(to - from).unwrap_or(u32::MAX);
    let (key, value) = (length(key, value), length(value, out.len()));
    out[kind] = said as u8;
    let mut lengths = &mut out[lengths..][..8];
    lengths.put_u32_le(key);
    lengths.put_u32_le(value);
}

/// The result of reading a log file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LogReadResult {
    /// The number up to which no frame is missing.
    pub last: u64,
    /// Whether only padding follows the last whole frame.
    pub is_whole: bool,
    /// Whether frames were read that come after a missing one.
    pub skips: bool,
}

/// Passes the entries of the frames after number `after` to `take`, in order, each with the place of its frame. Returns
/// `None` if a newer release wrote the file.
pub(crate) fn read(
    mut file: impl BufRead,
    after: u64,
    mut take: impl FnMut(Range<u64>, LogEntry<'_>),
) -> io::Result<Option<LogReadResult>> {
    let (mut last, mut skips, mut bytes, mut place) = (after, false, Vec::new(), 0..1);
    (&mut file).take(1).read_to_end(&mut bytes)?;
    match bytes[..] {
        [] => return Ok(Some(LogReadResult { last, is_whole: true, skips })),
        // After a power failure a file may have its length but not its content.
        [0] => return Ok(Some(LogReadResult { last, is_whole: false, skips })),
        [1..=VERSION] => {}
        _ => return Ok(None),
    }
    loop {
        bytes.clear();
        (&mut file).take(HEADER_BYTES as u64).read_to_end(&mut bytes)?;
        let length = bytes.first_chunk().copied().map_or(0, u64::from_le_bytes);
        (&mut file).take(length).read_to_end(&mut bytes)?;
        let Some((number, content, _)) = frame(&bytes) else { break };
        place = place.end..place.end + bytes.len() as u64;
        if number <= after {
            continue;
        }
        entries(content).for_each(|entry| take(place.clone(), entry));
        // After a power failure, earlier frames may be missing while later ones are present.
        skips |= number != last + 1;
        if !skips {
            last = number;
        }
    }
    file.read_to_end(&mut bytes)?;
    Ok(Some(LogReadResult { last, is_whole: bytes.iter().all(|byte| *byte == 0), skips }))
}

/// Passes the entries of the frames in `bytes` to `take`, in order. Returns whether there is nothing else.
pub(crate) fn read_frames(mut bytes: &[u8], mut take: impl FnMut(LogEntry<'_>)) -> bool {
    while let Some((_, content, more)) = frame(bytes) {
        entries(content).for_each(&mut take);
        bytes = more;
    }
    bytes.is_empty()
}

/// Whether a complete frame with a higher number than `last` lies anywhere in a file. The length of a bad frame
/// cannot be trusted, so each offset is tried.
pub(crate) fn has_frame_after(bytes: &[u8], last: u64) -> bool {
    // Values that look like frames could make the search take for ever.
    let (mut rest, mut hashed) = (bytes.get(1..).unwrap_or_default(), 0);
    while let Some(header) = rest.first_chunk::<HEADER_BYTES>() {
        let [length, _, number] = [0, 1, 2].map(|at| u64::from_le_bytes(header.as_chunks().0[at]));
        let is_plausible =
            (1..last.saturating_add(1 << 32)).contains(&number) && length <= rest.len() as u64;
        hashed += if is_plausible { length } else { 0 };
        rest = match is_plausible.then(|| frame(rest)).flatten() {
            Some((number, ..)) if number > last => return true,
            Some((.., more)) => more,
            None if hashed > HASHED_BYTES_MAX => return true,
            None => &rest[1..],
        };
    }
    false
}

/// Returns the first frame's number and content, and the remaining bytes. `None` if the frame is
/// incomplete or corrupt.
fn frame(bytes: &[u8]) -> Option<(u64, &[u8], &[u8])> {
    let mut rest = bytes;
    let length = usize::try_from(u64::from_le_bytes(format::take(&mut rest)?)).ok()?;
    let checksum = u64::from_le_bytes(format::take(&mut rest)?);
    let number = u64::from_le_bytes(format::take(&mut rest)?);
    let (content, more) = rest.split_at_checked(length)?;
    (checksum == xxh3_64_with_seed(content, number)).then_some((number, content, more))
}

fn entries(mut content: &[u8]) -> impl Iterator<Item = LogEntry<'_>> {
    std::iter::from_fn(move || {
        let (entry, more) = entry(content)?;
        content = more;
        Some(entry)
    })
}

fn entry(mut bytes: &[u8]) -> Option<(LogEntry<'_>, &[u8])> {
    let [kind] = format::take(&mut bytes)?;
    let kind =
        [LogEntryKind::Record, LogEntryKind::Place, LogEntryKind::Cleared, LogEntryKind::Removed]
            .into_iter()
            .find(|it| *it as u8 == kind)?;
    let key = u32::from_le_bytes(format::take(&mut bytes)?);
    let value = u32::from_le_bytes(format::take(&mut bytes)?);
    let (key, rest) = bytes.split_at_checked(key as usize)?;
    let (value, rest) = rest.split_at_checked(value as usize)?;
    Some((LogEntry { kind, key, value }, rest))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use peer_ring_core::record::{Freshness, Record};

    use super::*;

    fn changes(name: &str) -> Vec<Change> {
        let record = Record { freshness: Freshness::NONE, value: Some(Bytes::from_static(b"v")) };
        let key = Bytes::copy_from_slice(name.as_bytes());
        vec![Change::Record { partition: PartitionId(0), key, record }]
    }

    fn up_to(last: u64, is_whole: bool) -> LogReadResult {
        LogReadResult { last, is_whole, skips: false }
    }

    /// The last letters of the keys in a file, and the result of reading it.
    fn said(bytes: &[u8], after: u64) -> (String, LogReadResult) {
        let mut said = String::new();
        let found =
            read(bytes, after, |_, entry| said.push(char::from(*entry.key.last().unwrap())));
        (said, found.unwrap().unwrap())
    }

    #[test]
    fn what_is_not_whole_is_not_read_and_hides_nothing_before_it() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = ActiveLog::after(folder.path(), Partitions::default(), 4);
        for (number, name) in (1..).zip(["a", "b", "c"]) {
            log.append(number, &changes(name)).unwrap();
        }
        let path = log.turn().unwrap();
        assert_eq!(files(folder.path()).unwrap(), [(5, path.clone())]);
        let bytes = std::fs::read(path).unwrap();
        assert_eq!(said(&bytes, 0), ("abc".to_owned(), up_to(3, true)));
        assert_eq!(said(&bytes, 2), ("c".to_owned(), up_to(3, true)));
        let two = said(&bytes[..bytes.len() - 1], 0);
        assert_eq!(two, ("ab".to_owned(), up_to(2, false)));
        let mut changed = bytes.clone();
        changed[1 + (bytes.len() - 1) / 3 + HEADER_BYTES] ^= 1;
        assert_eq!(said(&changed, 0), ("a".to_owned(), up_to(1, false)));
        changed[0] = VERSION + 1;
        assert_eq!(read(&changed[..], 0, |_, _| {}).unwrap(), None);
        assert_eq!(said(&[0; 100], 7), (String::new(), up_to(7, false)));
    }

    #[test]
    fn any_flipped_bit_before_the_last_frame_is_damage_and_a_cut_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = ActiveLog::after(folder.path(), Partitions::default(), 0);
        (1..=3).for_each(|number| log.append(number, &changes("a")).unwrap());
        let bytes = std::fs::read(log.turn().unwrap()).unwrap();
        let is_damaged = |bytes: &[u8]| has_frame_after(bytes, said(bytes, 0).1.last);
        let last_frame = bytes.len() - (bytes.len() - 1) / 3;
        for (at, bit) in (1..bytes.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
            let mut changed = bytes.clone();
            changed[at] ^= 1 << bit;
            assert_eq!(is_damaged(&changed), at < last_frame, "byte {at}, bit {bit}");
            assert!(!is_damaged(&bytes[..at]), "cut at {at}");
        }
        assert!(is_damaged(&[&[0], &bytes[1..]].concat()) && !is_damaged(&bytes));
    }

    #[test]
    fn small_frames_overwrite_the_padding_and_it_is_no_damage() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = ActiveLog::after(folder.path(), Partitions::default(), 0);
        log.is_padded = true;
        let bytes = || std::fs::read(path(folder.path(), 1)).unwrap();
        let mut sizes = Vec::new();
        for number in 1..=500 {
            log.append(number, &changes(&"a".repeat(1_000))).unwrap();
            sizes.push(log.file.as_ref().unwrap().metadata().unwrap().len());
        }
        sizes.dedup();
        assert_eq!(sizes.len(), 3, "{sizes:?}");
        let whole = ("a".repeat(500), up_to(500, true));
        assert_eq!(said(&bytes(), 0), whole);
        let mut torn = bytes();
        *torn.last_mut().unwrap() = 1;
        assert!(!said(&torn, 0).1.is_whole);
        log.trim().unwrap();
        assert_eq!((bytes().len() as u64, said(&bytes(), 0)), (log.length(), whole));
    }

    #[test]
    fn what_comes_after_a_gap_is_there_and_does_not_count_as_all() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = ActiveLog::after(folder.path(), Partitions::default(), 0);
        for (number, name) in [(1, "a"), (2, "b"), (4, "d")] {
            log.append(number, &changes(name)).unwrap();
        }
        let bytes = std::fs::read(log.turn().unwrap()).unwrap();
        assert_eq!(
            said(&bytes, 0),
            ("abd".to_owned(), LogReadResult { skips: true, ..up_to(2, true) })
        );
    }

    #[test]
    fn a_frame_that_failed_half_way_hides_nothing_that_comes_after_it() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = ActiveLog::after(folder.path(), Partitions::default(), 0);
        log.append(1, &changes("a")).unwrap();
        // Simulate a partial write: this handle rejects writes, and the real file gets part of a
        // frame.
        let unwritable = File::open(path(folder.path(), 1)).unwrap();
        let mut file = log.file.replace(unwritable).unwrap();
        assert!(log.append(2, &changes("b")).is_err());
        file.write_all(b"part of a frame").unwrap();
        log.file = Some(file);
        log.append(2, &changes("b")).unwrap();
        let bytes = std::fs::read(log.turn().unwrap()).unwrap();
        assert_eq!(said(&bytes, 0), ("ab".to_owned(), up_to(2, true)));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_file_that_is_ended_is_synced_too() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = ActiveLog::after(folder.path(), Partitions::default(), 0);
        // Syncing this file returns an error.
        log.file = Some(File::open("/dev/null").unwrap());
        log.turn().unwrap();
        assert!(log.sync().is_err());
    }

    #[test]
    fn the_tenth_file_comes_after_the_ninth() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = ActiveLog::after(folder.path(), Partitions::default(), 8);
        let written = [9, 10, 11].map(|number| {
            log.append(number, &changes("a")).unwrap();
            (number, log.turn().unwrap())
        });
        assert_eq!(files(folder.path()).unwrap(), written);
    }

    #[test]
    fn padding_that_failed_half_way_hides_nothing_that_comes_after_it() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = ActiveLog::after(folder.path(), Partitions::default(), 0);
        log.append(1, &changes("a")).unwrap();
        let unwritable = File::open(path(folder.path(), 1)).unwrap();
        let mut file = log.file.replace(unwritable).unwrap();
        log.pad();
        file.write_all(&[0; 100]).unwrap();
        log.file = Some(file);
        log.append(2, &changes("b")).unwrap();
        let bytes = std::fs::read(log.turn().unwrap()).unwrap();
        assert_eq!(said(&bytes, 0), ("ab".to_owned(), up_to(2, true)));
    }
}
