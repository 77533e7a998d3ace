//! The part of a log file that is merged at once, and its net effect.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom};
use std::ops::Bound::{Included, Unbounded};
use std::ops::Range;

use super::stretches::Stretches;
use crate::format::POSITION_BYTES;
use crate::log::{self, LogEntry, LogEntryKind, LogReadResult};
use crate::long_key;

const READ_BYTES: usize = 128 * 1024;

/// The entries of a log file at the positions from `begin` on, and before `end`.
#[derive(Default)]
pub(super) struct Slice {
    begin: u64,
    end: Option<u64>,
    /// The keys and values of the records, as the tables store them, in the order in which they were written.
    bytes: Vec<u8>,
    records: Vec<Stored>,
    pub places: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The ranges that were cleared, by their first position: each with its end, and the length of `bytes` at the time.
    cleared: BTreeMap<u64, (Option<u64>, usize)>,
}

/// Where a record is in the bytes of its slice.
struct Stored {
    start: usize,
    key_bytes: u32,
    /// `None` if it is removed.
    value_bytes: Option<u32>,
    /// Whether it is from the file. Otherwise it removes a record that the tables have, and comes before all others.
    is_logged: bool,
}

impl Slice {
    /// A slice of all positions, with room for so many bytes.
    pub fn with_capacity(bytes: usize) -> Self {
        Self { bytes: Vec::with_capacity(bytes), ..Self::default() }
    }

    /// Makes it the first slice of `count`, with its entries in the frames after `written`. Notes where those of all are.
    pub fn read_first(
        &mut self,
        count: u64,
        (file, written): (&File, u64),
        stretches: &mut Stretches,
    ) -> io::Result<Option<LogReadResult>> {
        self.restart(0..1, count);
        log::read(BufReader::with_capacity(READ_BYTES, file), written, |frame, entry| {
            let index = (position(entry.key).unwrap_or(0) / width(count)).min(count - 1);
            stretches.add(frame, (entry.kind != LogEntryKind::Cleared).then_some(index));
            self.add(entry);
        })
    }

    /// Makes it the later slices `indices`, as one. Returns whether the file still has all the frames of its stretches.
    pub fn read_later(
        &mut self,
        (indices, count): (Range<u64>, u64),
        mut file: &File,
        stretches: &Stretches,
    ) -> io::Result<bool> {
        self.restart(indices.clone(), count);
        let mut bytes = Vec::new();
        for Range { start, end } in stretches.of(indices) {
            bytes.resize(usize::try_from(end - start).map_err(io::Error::other)?, 0);
            file.seek(SeekFrom::Start(start))?;
            file.read_exact(&mut bytes)?;
            if !log::read_frames(&bytes, |entry| self.add(entry)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn restart(&mut self, indices: Range<u64>, count: u64) {
        self.begin = width(count) * indices.start;
        self.end = (indices.end < count).then(|| width(count) * indices.end);
        (self.places, self.cleared) = Default::default();
        self.bytes.clear();
        self.records.clear();
    }

    /// Takes what `entry` does to this slice.
    pub fn add(&mut self, LogEntry { kind, key, value }: LogEntry<'_>) {
        let first = position(key).unwrap_or(0);
        match kind {
            LogEntryKind::Cleared => {
                let (begin, end) =
                    (first.max(self.begin), position(value).into_iter().chain(self.end).min());
                if end.is_none_or(|end| begin < end) {
                    self.cleared.insert(begin, (end, self.bytes.len()));
                }
            }
            _ if first < self.begin || self.end.is_some_and(|end| end <= first) => {}
            LogEntryKind::Place => drop(self.places.insert(key.to_vec(), value.to_vec())),
            LogEntryKind::Removed => self.push(&long_key::stored_key(key), None, true),
            LogEntryKind::Record => {
                self.push(
                    &long_key::stored_key(key),
                    Some(&long_key::stored_value(key, value)),
                    true,
                );
            }
        }
    }

    /// The ranges of keys that were cleared, each with its end if it has one.
    pub fn cleared(&self) -> Vec<([u8; POSITION_BYTES], Option<[u8; POSITION_BYTES]>)> {
        let ranges = self.cleared.iter();
        ranges.map(|(begin, (end, _))| (begin.to_be_bytes(), end.map(u64::to_be_bytes))).collect()
    }

    /// Removes a record that the tables have in such a range, unless it was written again.
    pub fn remove_stored(&mut self, key: &[u8]) {
        self.push(key, None, false);
    }

    /// The last state of each key, in their order: its value, or `None` if it is removed.
    pub fn net_changes(&mut self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        let Self { bytes, records, cleared, .. } = self;
        let key = |it: &Stored| &bytes[it.start..][..it.key_bytes as usize];
        records.retain(|record| {
            let at = position(key(record)).unwrap_or(0);
            let range = cleared.range((Unbounded, Included(at))).next_back();
            !range.is_some_and(|(_, (end, time))| {
                record.start < *time && end.is_none_or(|end| at < end)
            })
        });
        let time = |it: &Stored| (it.is_logged, it.start);
        records.sort_unstable_by(|one, other| {
            key(one).cmp(key(other)).then(time(other).cmp(&time(one)))
        });
        records.dedup_by(|earlier, last| key(earlier) == key(last));
        let bytes = &**bytes;
        records.iter().map(move |it| {
            let (key, rest) = bytes[it.start..].split_at(it.key_bytes as usize);
            (key, it.value_bytes.map(|length| &rest[..length as usize]))
        })
    }

    fn push(&mut self, key: &[u8], value: Option<&[u8]>, is_logged: bool) {
        let length = |it: &[u8]| u32::try_from(it.len()).expect("keys and values are bounded");
        let (start, key_bytes, value_bytes) = (self.bytes.len(), length(key), value.map(length));
        self.records.push(Stored { start, key_bytes, value_bytes, is_logged });
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value.unwrap_or_default());
    }
}

/// The positions of each slice but the last.
fn width(count: u64) -> u64 {
    u64::MAX / count
}

fn position(key: &[u8]) -> Option<u64> {
    key.first_chunk().copied().map(u64::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(slice: &mut Slice, at: u64) {
        slice.add(LogEntry { kind: LogEntryKind::Record, key: &at.to_be_bytes(), value: b"v" });
    }

    fn clear(slice: &mut Slice, begin: u64, end: u64) {
        let (key, value) = (&begin.to_be_bytes(), &end.to_be_bytes());
        slice.add(LogEntry { kind: LogEntryKind::Cleared, key, value });
    }

    /// The positions that get a value.
    fn written(slice: &mut Slice) -> Vec<u64> {
        slice.net_changes().filter_map(|(key, value)| value.and(position(key))).collect()
    }

    #[test]
    fn a_slice_has_its_first_position_and_leaves_its_end_to_the_next() {
        let mut slice = Slice { begin: 10, end: Some(20), ..Slice::default() };
        clear(&mut slice, 5, 25);
        [9, 10, 19, 20].into_iter().for_each(|at| write(&mut slice, at));
        assert_eq!(slice.cleared(), [(10u64.to_be_bytes(), Some(20u64.to_be_bytes()))]);
        assert_eq!(written(&mut slice), [10, 19]);
    }

    #[test]
    fn a_clearing_spares_the_next_partition_and_the_very_next_write() {
        let mut slice = Slice::default();
        [9, 10, 20].into_iter().for_each(|at| write(&mut slice, at));
        clear(&mut slice, 10, 20);
        write(&mut slice, 11);
        assert_eq!(written(&mut slice), [9, 11, 20]);
    }
}
