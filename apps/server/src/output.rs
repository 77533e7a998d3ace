//! Non-blocking output: a dedicated thread writes it, and lines are dropped when the buffer is
//! full.
//!
//! Threads that log also serve clients. A full disk, a closed pipe or a stalled reader may lose
//! lines, but must have no other effect.

use std::fmt::Display;
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::os::fd::AsFd;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

/// The maximum number of buffered bytes.
const WAITING_BYTES_MAX: usize = 1024 * 1024;

/// How long shutdown waits for a stalled output.
const FINISH_TIMEOUT: Duration = Duration::from_secs(1);

/// The delay before a failed write is retried.
const PAUSE: Duration = Duration::from_millis(100);

/// Buffers text for a writer thread.
#[derive(Clone)]
pub struct Output(Arc<OutputQueue>);

#[derive(Default)]
struct OutputQueue {
    content: Mutex<OutputBuffer>,
    changed: Condvar,
}

#[derive(Default)]
struct OutputBuffer {
    waiting: Vec<u8>,
    /// The number of lines dropped after the buffered ones because the buffer was full.
    lost: u64,
    is_writing: bool,
}

impl Output {
    /// Starts writing to `to`. `notice` formats the line that replaces dropped lines, given their
    /// count.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub fn start(
        mut to: impl Write + Send + 'static,
        notice: impl Fn(u64) -> String + Send + 'static,
    ) -> std::io::Result<Self> {
        let output = Self(Arc::default());
        let shared = Arc::clone(&output.0);
        let write = move || {
            loop {
                let (mut text, lost) = shared.take();
                if lost > 0 {
                    text.extend(notice(lost).into_bytes());
                }
                write_whole(&mut to, &text);
            }
        };
        thread::Builder::new().name("output".to_owned()).spawn(write)?;
        Ok(output)
    }

    /// Writes to the same destination as `to`, without ever holding the lock of `to`.
    ///
    /// # Errors
    /// As [`Output::start`].
    pub fn beside(
        to: &impl AsFd,
        notice: impl Fn(u64) -> String + Send + 'static,
    ) -> std::io::Result<Self> {
        Self::start(File::from(to.as_fd().try_clone_to_owned()?), notice)
    }

    /// Queues one line, like [`Output::put`].
    pub fn say(&self, what: impl Display) {
        self.put(format!("{what}\n").as_bytes());
    }

    /// Queues whole lines, or drops them if the buffer is full.
    pub fn put(&self, lines: &[u8]) {
        let mut content = self.0.content();
        let has_room = content.lost == 0
            && (content.waiting.is_empty()
                || content.waiting.len() + lines.len() <= WAITING_BYTES_MAX);
        if has_room {
            content.waiting.extend_from_slice(lines);
        } else {
            content.lost += lines.iter().filter(|byte| **byte == b'\n').count() as u64;
        }
        drop(content);
        self.0.changed.notify_all();
    }

    /// Waits up to one second for the buffer to be flushed.
    pub fn finish(&self) {
        self.finish_within(FINISH_TIMEOUT);
    }

    fn finish_within(&self, patience: Duration) {
        let is_busy =
            |content: &mut OutputBuffer| content.is_writing || !content.waiting.is_empty();
        let waited = self.0.changed.wait_timeout_while(self.0.content(), patience, is_busy);
        drop(waited.unwrap_or_else(PoisonError::into_inner));
    }
}

impl OutputQueue {
    fn content(&self) -> MutexGuard<'_, OutputBuffer> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for text, and returns it with the number of lines dropped after it.
    fn take(&self) -> (Vec<u8>, u64) {
        let mut content = self.content();
        content.is_writing = false;
        self.changed.notify_all();
        let has_none = |content: &mut OutputBuffer| content.waiting.is_empty();
        let waited = self.changed.wait_while(content, has_none);
        content = waited.unwrap_or_else(PoisonError::into_inner);
        content.is_writing = true;
        (std::mem::take(&mut content.waiting), std::mem::take(&mut content.lost))
    }
}

/// Writes all of `text`, retrying indefinitely. No byte is written twice.
fn write_whole(to: &mut impl Write, mut text: &[u8]) {
    while !text.is_empty() {
        match to.write(text) {
            Ok(0) => thread::sleep(PAUSE),
            Ok(written) => text = &text[written..],
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            // The disk may get free space again, or the pipe a reader.
            Err(_) => thread::sleep(PAUSE),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    const SOON: Duration = Duration::from_secs(10);

    /// A file on a disk that is full until the test frees it. It then accepts a few bytes per
    /// write.
    #[derive(Clone, Default)]
    struct Disk(Arc<Mutex<(bool, Vec<u8>)>>);

    impl Disk {
        fn make_room(&self) {
            self.0.lock().unwrap().0 = true;
        }

        fn text(&self) -> String {
            String::from_utf8(self.0.lock().unwrap().1.clone()).unwrap()
        }
    }

    impl Write for Disk {
        fn write(&mut self, text: &[u8]) -> io::Result<usize> {
            let mut disk = self.0.lock().unwrap();
            if !disk.0 {
                return Err(ErrorKind::StorageFull.into());
            }
            let taken = text.len().min(100_000);
            disk.1.extend_from_slice(&text[..taken]);
            Ok(taken)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn notice(lost: u64) -> String {
        format!("{lost} lost\n")
    }

    #[test]
    fn lines_that_wait_for_a_full_disk_are_there_when_it_has_room() {
        let disk = Disk::default();
        let output = Output::start(disk.clone(), notice).unwrap();
        output.put(b"one\n");
        output.put(b"two\n");
        disk.make_room();
        output.finish_within(SOON);
        assert_eq!(disk.text(), "one\ntwo\n");
    }

    #[test]
    fn what_finds_no_room_is_lost_and_counted_in_its_place() {
        let disk = Disk::default();
        let output = Output::start(disk.clone(), notice).unwrap();
        let line = [vec![b'x'; 1023], vec![b'\n']].concat();
        let lines = 5_000;
        (0..lines).for_each(|_| output.put(&line));
        disk.make_room();
        output.finish_within(SOON);
        output.put(b"later\n");
        output.finish_within(SOON);
        let text = disk.text();
        let kept = text.lines().filter(|line| line.starts_with('x')).count();
        assert!(kept >= WAITING_BYTES_MAX / line.len(), "{kept}");
        // There are several notices if the writer thread had already taken some lines.
        let counts = text.lines().filter_map(|line| line.strip_suffix(" lost"));
        let lost: usize = counts.map(|count| count.parse::<usize>().unwrap()).sum();
        assert_eq!(kept + lost, lines);
        assert!(text.ends_with(" lost\nlater\n"), "{}", &text[text.len() - 40..]);
    }

    #[test]
    fn nobody_waits_longer_than_they_said_for_an_output_that_stands_still() {
        let output = Output::start(Disk::default(), notice).unwrap();
        output.put(b"never\n");
        let since = std::time::Instant::now();
        output.finish_within(Duration::from_millis(50));
        assert!(since.elapsed() < SOON);
    }
}
