//! Writes one recording: its head until that is full, and then its tail, whose oldest files are removed.

use std::collections::VecDeque;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use peer_ring_proto::flight::{End, RecordingHeader, record};

use crate::flight::parts::{tail_file, tail_of};
use crate::flight::settings::FlightSettings;

/// The file extension of recordings.
const EXTENSION: &str = "flight";
/// Digits of the milliseconds in a recording's name: enough until the year 2286.
const DIGITS: usize = 13;
/// A shorter recording is taken for that of a failed start.
const BRIEF: Duration = Duration::from_secs(10);
/// A file of the tail has at most this share of its size and of its time.
const TAIL_FILES: u32 = 8;

/// A recording on disk.
pub(super) struct File {
    /// The path of the head.
    path: PathBuf,
    /// The file that is being written, and the bytes that it still takes.
    file: fs::File,
    room: u64,
    tail: Tail,
}

#[derive(Default)]
struct Tail {
    bytes_max: u64,
    age_max: Duration,
    /// The number of the last file.
    last: u64,
    /// When each file was begun, and its size. The oldest comes first.
    files: VecDeque<(Instant, u64)>,
}

/// Whether a recording can continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordingSpace {
    /// There is room for more.
    Left,
    /// The recording is full and has ended.
    None,
}

impl File {
    /// Creates the file for a new recording and removes the oldest recordings.
    pub(super) fn create(settings: &FlightSettings, header: &RecordingHeader) -> io::Result<Self> {
        let FlightSettings { directory, bytes_max, recordings_max, .. } = settings;
        fs::create_dir_all(directory)?;
        let name = header.name().as_str();
        remove_oldest(directory, name, recordings_max.saturating_sub(1))?;
        let path = directory.join(format!("{name}-{:0DIGITS$}.{EXTENSION}", header.started.0));
        let mut file = private(&path)?;
        let head = header.encode();
        file.write_all(&head)?;
        let spent = head.len() + End::Full.encode().len();
        let tail = Tail {
            bytes_max: settings.tail_bytes_max,
            age_max: settings.tail_age_max,
            ..Tail::default()
        };
        Ok(Self { path, file, room: bytes_max.saturating_sub(spent as u64), tail })
    }

    /// A recording whose writes fail because the disk is full.
    #[cfg(all(test, target_os = "linux"))]
    pub(super) fn on_a_full_disk() -> Self {
        let path = PathBuf::from("/dev/full");
        let file = fs::File::options().write(true).open(&path).expect("every Linux has it");
        Self { path, file, room: u64::MAX, tail: Tail::default() }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Appends these records, or as many as the head has room for if there is no tail.
    pub(super) fn append(
        &mut self,
        mut records: &[u8],
        now: Instant,
    ) -> io::Result<RecordingSpace> {
        if self
            .tail
            .files
            .back()
            .is_some_and(|(begun, _)| now - *begun >= self.tail.age_max / TAIL_FILES)
        {
            self.room = 0;
        }
        loop {
            let room = usize::try_from(self.room).unwrap_or(usize::MAX);
            let fits =
                if records.len() <= room { records.len() } else { record::whole(records, room) };
            self.file.write_all(&records[..fits])?;
            self.room -= fits as u64;
            self.tail.files.back_mut().into_iter().for_each(|(_, bytes)| *bytes += fits as u64);
            records = &records[fits..];
            match record::first(records) {
                None => return Ok(RecordingSpace::Left),
                Some(_) if self.tail.bytes_max == 0 => return Ok(RecordingSpace::None),
                Some(first) => self.begin_tail_file(first.end as u64, now)?,
            }
        }
    }

    /// Makes room for the next file of the tail, and begins it. It takes at least `bytes`.
    fn begin_tail_file(&mut self, bytes: u64, now: Instant) -> io::Result<()> {
        let Tail { bytes_max, age_max, last, files } = &mut self.tail;
        self.room = bytes.max(*bytes_max / u64::from(TAIL_FILES));
        while !files.is_empty() {
            let is_large =
                files.iter().map(|(_, bytes)| bytes).sum::<u64>() + self.room > *bytes_max;
            // A file ends when the next one begins.
            let is_old = files.get(1).is_some_and(|(begun, _)| now - *begun >= *age_max);
            if !is_large && !is_old {
                break;
            }
            files.pop_front();
            remove(&tail_file(&self.path, *last - files.len() as u64))?;
        }
        *last += 1;
        files.push_back((now, 0));
        self.file = private(&tail_file(&self.path, *last))?;
        Ok(())
    }

    /// Writes the reason why the recording ends.
    pub(super) fn end(mut self, why: End) -> io::Result<()> {
        self.file.write_all(&why.encode())
    }
}

/// Creates a file that only its owner can read, because it will contain client data.
fn private(path: &Path) -> io::Result<fs::File> {
    let mut options = fs::OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path)
}

/// Removes the oldest recordings of the node called `name` until `kept` are left. Brief ones go first, or a
/// few failed starts would remove the recording of the crash before them.
fn remove_oldest(directory: &Path, name: &str, kept: usize) -> io::Result<()> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if is_recording_of(&path, name) {
            found.push(path);
        }
    }
    // The names contain a fixed-width timestamp, so they sort by age.
    found.sort_by_cached_key(|head| (!is_brief(head), head.clone()));
    let old = found.len().saturating_sub(kept);
    for head in &found[..old] {
        tail_of(head)?.iter().try_for_each(|(_, file)| remove(file))?;
        remove(head)?;
    }
    Ok(())
}

fn is_brief(head: &Path) -> bool {
    let length = || {
        let started = head.file_stem()?.to_str()?.rsplit_once('-')?.1.parse().ok()?;
        let ended = fs::metadata(head).ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
        Some(ended.saturating_sub(Duration::from_millis(started)))
    };
    length().is_some_and(|length| length < BRIEF) && tail_of(head).is_ok_and(|tail| tail.is_empty())
}

/// Removes a file, unless an operator has.
fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path)
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

fn is_recording_of(path: &Path, name: &str) -> bool {
    let stem = path.file_stem().and_then(|stem| stem.to_str());
    let started = stem.and_then(|stem| stem.strip_prefix(name)?.strip_prefix('-'));
    let is_time = |text: &str| text.len() == DIGITS && text.bytes().all(|b| b.is_ascii_digit());
    path.extension().is_some_and(|found| found == EXTENSION) && started.is_some_and(is_time)
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;
    use peer_ring_core::id::{NodeId, NodeName};

    use super::*;

    fn header(started: u64) -> RecordingHeader {
        let header = RecordingHeader::new("c", NodeName::new("n1").unwrap(), NodeId(1));
        RecordingHeader { started: Wall(started), ..header }
    }

    fn names(directory: &Path) -> Vec<String> {
        let name = |entry: io::Result<fs::DirEntry>| entry.unwrap().file_name().into_string();
        let mut names: Vec<_> =
            fs::read_dir(directory).unwrap().map(|entry| name(entry).unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn only_the_last_few_recordings_of_this_node_are_kept() {
        let directory = tempfile::tempdir().unwrap();
        for other in ["n1-x.flight", "n1-2-0000000000009.flight", "n1-0000000000001.txt"] {
            fs::write(directory.path().join(other), "").unwrap();
        }
        let settings =
            FlightSettings { recordings_max: 2, ..FlightSettings::new(directory.path()) };
        for started in 1..=5 {
            let file = File::create(&settings, &header(started)).unwrap();
            if started < 4 {
                fs::write(tail_file(file.path(), 7), "").unwrap();
            }
        }
        let kept = ["n1-0000000000001.txt", "n1-0000000000004.flight", "n1-0000000000005.flight"];
        let others = ["n1-2-0000000000009.flight", "n1-x.flight"];
        assert_eq!(names(directory.path()), [&kept[..], &others[..]].concat());
    }

    #[test]
    fn failed_starts_do_not_remove_the_recording_of_a_long_run() {
        let directory = tempfile::tempdir().unwrap();
        let (settings, now) = (FlightSettings::new(directory.path()), crate::clock::wall().0);
        let long = File::create(&settings, &header(now - 60_000)).unwrap();
        (0..9).for_each(|start| drop(File::create(&settings, &header(now + start)).unwrap()));
        assert!(long.path().exists() && names(directory.path()).len() == 4);
    }

    /// Writes records of 100 bytes with these numbers, a minute apart. Returns the numbers before and after the gap.
    fn kept(count: u8, tail_bytes_max: u64, minutes: u64) -> [Vec<u8>; 2] {
        let directory = tempfile::tempdir().unwrap();
        let (head, tail_age_max) = (header(1).encode().len(), Duration::from_secs(minutes * 60));
        let settings = FlightSettings::new(directory.path());
        let settings = FlightSettings {
            bytes_max: head as u64 + 350,
            tail_bytes_max,
            tail_age_max,
            ..settings
        };
        let (mut file, start) = (File::create(&settings, &header(1)).unwrap(), Instant::now());
        for number in 0..count {
            let mut bytes = Vec::new();
            record::put(&mut bytes, &[number; 92]);
            file.append(&bytes, start + Duration::from_secs(60) * number.into()).unwrap();
        }
        let parts = crate::flight::Parts::read(file.path()).unwrap();
        [&parts.beginning[head..], &parts.end]
            .map(|bytes| bytes.as_chunks::<100>().0.iter().map(|it| it[99]).collect())
    }

    #[test]
    fn a_recording_is_whole_until_its_tail_is_full() {
        assert_eq!(kept(19, 1_600, 600), [(0..19).collect(), vec![]]);
    }

    #[test]
    fn a_tail_keeps_the_last_bytes_and_the_last_minutes() {
        assert_eq!(kept(101, 1_600, 600), [vec![0, 1, 2], (85..101).collect()]);
        assert_eq!(kept(101, 1 << 20, 16), [vec![0, 1, 2], (83..101).collect()]);
        assert_eq!(
            kept(101, 10, 600),
            [vec![0, 1, 2], vec![100]],
            "a record may be larger than the tail"
        );
    }

    #[cfg(unix)]
    #[test]
    fn nobody_but_the_owner_may_read_a_recording() {
        use std::os::unix::fs::PermissionsExt;
        let directory = tempfile::tempdir().unwrap();
        let settings = FlightSettings::new(directory.path());
        let file = File::create(&settings, &header(1)).unwrap();
        let mode = fs::metadata(file.path()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn a_recording_without_a_tail_is_never_longer_than_it_may_be() {
        let directory = tempfile::tempdir().unwrap();
        let settings = FlightSettings {
            bytes_max: 400,
            tail_bytes_max: 0,
            ..FlightSettings::new(directory.path())
        };
        let mut file = File::create(&settings, &header(1)).unwrap();
        let mut records = Vec::new();
        (0..100).for_each(|_| record::put(&mut records, &[7; 12]));
        assert_eq!(file.append(&records[..20], Instant::now()).unwrap(), RecordingSpace::Left);
        assert_eq!(file.append(&records, Instant::now()).unwrap(), RecordingSpace::None);
        let path = file.path().to_owned();
        file.end(End::Full).unwrap();
        let length = fs::metadata(path).unwrap().len();
        assert!((380..=400).contains(&length), "{length}");
    }
}
