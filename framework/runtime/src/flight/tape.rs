//! Moves entries from the actors to disk: one buffer per actor, and one thread that drains them.
//!
//! An actor's thread locks a buffer only to append. The writer thread locks it only to swap in an
//! empty buffer. Neither waits for the disk while it holds that lock. The control actor's buffer is
//! taken last and written first. So a shard's reaction to a message from the control actor never
//! appears in the file without its cause.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{io, thread};

use peer_ring_core::id::ActorId;
use peer_ring_proto::flight::End;

use crate::flight::file::{File, RecordingSpace};
use crate::lock::lock;

/// How often the buffers are drained. A killed process loses this much of the recording.
const PAUSE: Duration = Duration::from_millis(20);
/// The maximum bytes in one buffer. If the disk falls further behind, the recording ends.
const BUFFER_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The maximum capacity that an empty buffer retains.
const KEPT_BYTES_MAX: usize = 1024 * 1024;

/// The buffers and the file.
#[derive(Clone)]
pub(super) struct Tape(Arc<TapeState>);

/// One actor's buffer.
pub(super) struct Track {
    shared: Arc<TapeState>,
    at: usize,
}

struct TapeState {
    /// The control actor's, then the shards'.
    buffers: Vec<Mutex<Vec<u8>>>,
    is_over: AtomicBool,
    reel: Mutex<Option<TapeWriter>>,
}

/// The file, and an empty buffer for each full one.
struct TapeWriter {
    file: File,
    spare: Vec<Vec<u8>>,
}

impl Tape {
    /// Starts the writer thread, which exits when the recording ends.
    pub(super) fn start(file: File, shards: u8) -> io::Result<Self> {
        let count = usize::from(shards) + 1;
        let shared = Arc::new(TapeState {
            buffers: (0..count).map(|_| Mutex::default()).collect(),
            is_over: AtomicBool::new(false),
            reel: Mutex::new(Some(TapeWriter { file, spare: vec![Vec::new(); count] })),
        });
        let weak = Arc::downgrade(&shared);
        let write = move || {
            while let Some(shared) = weak.upgrade().filter(|shared| shared.is_on()) {
                shared.empty(None);
                drop(shared);
                thread::sleep(PAUSE);
            }
        };
        thread::Builder::new().name("peer-ring-flight".to_owned()).spawn(write)?;
        Ok(Self(shared))
    }

    /// The buffer of the actor at `actor`.
    pub(super) fn track(&self, actor: ActorId) -> Track {
        let at = match actor {
            ActorId::Control => 0,
            ActorId::Shard(index) => usize::from(index) + 1,
        };
        Track { shared: Arc::clone(&self.0), at }
    }

    /// Flushes the buffers and records that the node has stopped.
    pub(super) fn end(&self) {
        self.0.empty(Some(End::Stopped));
    }
}

impl Track {
    /// Appends an entry's record. Returns whether the recording continues.
    pub(super) fn append(&self, record: &[u8]) -> bool {
        // Checked first: once an entry is lost, its consequences must be dropped too.
        if self.shared.is_over.load(Ordering::Acquire) {
            return false;
        }
        let mut buffer = lock(&self.shared.buffers[self.at]);
        if !buffer.is_empty() && buffer.len() + record.len() > BUFFER_BYTES_MAX {
            self.shared.is_over.store(true, Ordering::Release);
            return false;
        }
        buffer.extend_from_slice(record);
        true
    }

    /// Writes all buffers now.
    pub(super) fn flush(&self) {
        self.shared.empty(None);
    }
}

impl TapeState {
    /// Whether the file is still open.
    fn is_on(&self) -> bool {
        lock(&self.reel).is_some()
    }

    /// Writes all buffers, and ends the recording when there is a reason to.
    fn empty(&self, end: Option<End>) {
        let mut reel = lock(&self.reel);
        let Some(TapeWriter { file, spare }) = &mut *reel else { return };
        let has_lost = self.is_over.load(Ordering::Acquire);
        for (buffer, spare) in self.buffers.iter().zip(&mut *spare).rev() {
            std::mem::swap(&mut *lock(buffer), spare);
        }
        let mut written = Ok(RecordingSpace::Left);
        for full in spare {
            if matches!(written, Ok(RecordingSpace::Left)) && !full.is_empty() {
                written = file.append(full, Instant::now());
            }
            full.clear();
            full.shrink_to(KEPT_BYTES_MAX);
        }
        let end = match written {
            Ok(RecordingSpace::Left) if has_lost => Some(End::Behind),
            Ok(RecordingSpace::Left) => end,
            Ok(RecordingSpace::None) => Some(End::Full),
            Err(error) => {
                let path = file.path().display();
                tracing::warn!(%path, %error, "the flight recorder stopped: it cannot write");
                self.is_over.store(true, Ordering::Release);
                *reel = None;
                return;
            }
        };
        let Some(end) = end else { return };
        self.is_over.store(true, Ordering::Release);
        if let Some(TapeWriter { file, .. }) = reel.take() {
            conclude(file, end);
        }
    }
}

/// Ends a file, and logs a warning if the node keeps running.
fn conclude(file: File, end: End) {
    let path = file.path().to_owned();
    let path = path.display();
    match end {
        End::Stopped => {}
        End::Full => tracing::warn!(%path, "the flight recorder stopped: the recording is full"),
        End::Behind => tracing::warn!(%path, "the flight recorder stopped: the disk is too slow"),
    }
    if let Err(error) = file.end(end) {
        tracing::warn!(%path, %error, "the flight recorder cannot record why it stopped");
    }
}

impl Drop for TapeState {
    fn drop(&mut self) {
        self.empty(Some(End::Stopped));
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use peer_ring_core::id::{NodeId, NodeName};
    use peer_ring_core::membership::Fact;
    use peer_ring_core::wiring::{ControlIn, ControlOut, ShardIn, ShardOut};
    use peer_ring_proto::flight::{Ending, Recorder, Recording, RecordingHeader};
    use tempfile::TempDir;

    use super::*;
    use crate::flight::settings::FlightSettings;

    fn start(bytes_max: u64) -> (TempDir, Tape) {
        let directory = tempfile::tempdir().unwrap();
        let settings = FlightSettings {
            bytes_max,
            tail_bytes_max: 0,
            ..FlightSettings::new(directory.path())
        };
        let header = RecordingHeader::new("c", NodeName::new("n1").unwrap(), NodeId(1));
        let file = File::create(&settings, &header).unwrap();
        (directory, Tape::start(file, 1).unwrap())
    }

    fn bytes(directory: &TempDir) -> Bytes {
        let mut files = std::fs::read_dir(directory.path()).unwrap();
        std::fs::read(files.next().unwrap().unwrap().path()).unwrap().into()
    }

    fn read(directory: &TempDir) -> Recording {
        Recording::read(bytes(directory)).unwrap()
    }

    fn wake() -> Vec<u8> {
        let mut recorder = Recorder::new(ActorId::Shard(0));
        recorder.begin::<ShardIn>(peer_ring_core::actor::Now::default(), None);
        recorder.end(Vec::<ShardOut>::new().iter(), false).to_vec()
    }

    fn settled() -> Vec<u8> {
        let mut recorder = Recorder::new(ActorId::Control);
        let input = ControlIn::Fact(Fact::Settled);
        recorder.begin(peer_ring_core::actor::Now::default(), Some(&input));
        recorder.end(Vec::<ControlOut>::new().iter(), false).to_vec()
    }

    #[test]
    fn what_is_left_is_written_when_the_node_stops() {
        let (directory, tape) = start(1 << 20);
        let (shard, control) = (tape.track(ActorId::Shard(0)), tape.track(ActorId::Control));
        assert!(shard.append(&wake()) && shard.append(&wake()) && control.append(&settled()));
        tape.end();
        let recording = read(&directory);
        assert_eq!((recording.len(), recording.ending()), (3, &Ending::Said(End::Stopped)));
        assert!(!shard.append(&wake()), "it has ended");
        assert_eq!(read(&directory).len(), 3);
    }

    #[test]
    fn whoever_drops_it_last_ends_it() {
        let (directory, tape) = start(1 << 20);
        let shard = tape.track(ActorId::Shard(0));
        drop(tape);
        assert!(shard.append(&wake()));
        drop(shard);
        // The writer thread may have held the last reference and still be writing.
        let has_ended = || {
            thread::sleep(PAUSE);
            read(&directory).ending() == &Ending::Said(End::Stopped)
        };
        assert!((0..100).any(|_| has_ended()));
        assert_eq!(read(&directory).len(), 1);
    }

    #[test]
    fn a_recording_that_is_full_ends_and_says_so() {
        let (directory, tape) = start(2_000);
        let shard = tape.track(ActorId::Shard(0));
        let all = (0..1_000).all(|_| shard.append(&wake()));
        assert!(all || !tape.0.is_on());
        shard.flush();
        assert!(!shard.append(&wake()));
        let recording = read(&directory);
        assert_eq!(recording.ending(), &Ending::Said(End::Full));
        assert!((10..60).contains(&recording.len()), "{}", recording.len());
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_disk_that_is_full_ends_the_recording() {
        let tape = Tape::start(File::on_a_full_disk(), 1).unwrap();
        let shard = tape.track(ActorId::Shard(0));
        assert!(shard.append(&wake()));
        shard.flush();
        assert!(!shard.append(&wake()));
        tape.end();
    }

    #[test]
    fn a_disk_that_is_too_slow_ends_the_recording_before_an_entry_is_missing() {
        let (directory, tape) = start(1 << 30);
        let shard = tape.track(ActorId::Shard(0));
        let control = tape.track(ActorId::Control);
        // Nothing is written while this lock is held.
        let reel = lock(&tape.0.reel);
        let mut big = Vec::new();
        peer_ring_proto::flight::record::put(&mut big, &vec![0; BUFFER_BYTES_MAX]);
        assert!(shard.append(&big));
        assert!(!shard.append(&wake()));
        assert!(!control.append(&settled()), "what follows from what was lost is lost too");
        drop(reel);
        shard.flush();
        assert!(bytes(&directory).ends_with(&End::Behind.encode()));
    }
}
