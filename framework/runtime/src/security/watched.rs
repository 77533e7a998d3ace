//! Values that follow their files.
//!
//! A thread compares the contents, so it notices every way to replace a file: a write, a rename, or
//! the symbolic link that Kubernetes swaps. A change is applied once the files have stayed the same
//! for one interval. That skips a half-written file, and a new certificate beside its old key. An
//! invalid change is logged, and the earlier value stays. It is tried again, since a certificate may become valid.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, fs, thread};

use thiserror::Error;
use tokio::sync::watch;

const POLL_EVERY: Duration = Duration::from_millis(500);
/// Invalid files are parsed again at every so many polls.
const RETRY_POLLS: u64 = 10;
const FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// The latest valid value of some files. The files are watched until the last clone is dropped.
pub struct Watched<T> {
    value: watch::Receiver<Arc<T>>,
    is_stale: Arc<AtomicBool>,
}

/// A file that cannot be used. The message quotes no file that has secrets.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{}: {problem}", path.display())]
pub struct FileError {
    /// The file.
    pub path: PathBuf,
    /// What is wrong with it.
    pub problem: String,
}

/// A file, as it was read.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct FileContents {
    path: PathBuf,
    pub bytes: Vec<u8>,
}

impl<T: Send + Sync + 'static> Watched<T> {
    /// A value that never changes.
    pub fn fixed(value: T) -> Self {
        Self { value: watch::channel(Arc::new(value)).1, is_stale: Arc::default() }
    }

    /// Parses a file of text now, and again after each change. `what` names the value in the log.
    ///
    /// # Errors
    /// The file is unreadable, or `parse` finds it wrong.
    pub fn text(
        what: &'static str,
        path: &Path,
        mut parse: impl FnMut(&str) -> Result<T, String> + Send + 'static,
    ) -> Result<Self, FileError> {
        Self::files(what, [path], move |[file]| {
            let text = str::from_utf8(&file.bytes).map_err(|_| file.wrong("it is not UTF-8"))?;
            parse(text.trim_start_matches('\u{feff}')).map_err(|problem| file.wrong(problem))
        })
    }

    /// Parses the files now, and again after each change. `what` names the value in the log.
    pub(super) fn files<const N: usize>(
        what: &'static str,
        paths: [&Path; N],
        mut parse: impl FnMut(&[FileContents; N]) -> Result<T, FileError> + Send + 'static,
    ) -> Result<Self, FileError> {
        let paths = paths.map(Path::to_owned);
        let first = read_all(&paths)?;
        let (sender, value) = watch::channel(Arc::new(parse(&first)?));
        let watched = Self { value, is_stale: Arc::default() };
        let is_stale = Arc::clone(&watched.is_stale);
        let no_thread = first[0].wrong("cannot start a thread to watch it");
        let follow = move || {
            let (mut applied, mut seen) = (Ok(first.clone()), Ok(first));
            for poll in (1_u64..).take_while(|_| !sender.is_closed()) {
                thread::sleep(POLL_EVERY);
                let before = std::mem::replace(&mut seen, read_all(&paths));
                let is_new = seen != applied;
                let is_retry = is_stale.load(Ordering::Relaxed) && poll.is_multiple_of(RETRY_POLLS);
                if seen != before || !(is_new || is_retry) {
                    continue;
                }
                applied = before;
                let parsed = applied.as_ref().map_err(Clone::clone).and_then(&mut parse);
                is_stale.store(parsed.is_err(), Ordering::Relaxed);
                match parsed {
                    Ok(value) => {
                        sender.send_replace(Arc::new(value));
                        tracing::info!(file = %paths[0].display(), "reloaded {what}");
                    }
                    Err(_) if !is_new => {}
                    Err(error) => tracing::error!(%error, "cannot reload {what}: nothing changes"),
                }
            }
        };
        thread::Builder::new().name("watch-files".to_owned()).spawn(follow).or(Err(no_thread))?;
        Ok(watched)
    }

    /// The latest value.
    #[must_use]
    pub fn current(&self) -> Arc<T> {
        Arc::clone(&self.value.borrow())
    }

    /// Whether the files are invalid now, so that the value is an earlier one.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.is_stale.load(Ordering::Relaxed)
    }

    /// Waits until [`Watched::changed`] has a value.
    pub fn change(&self) -> impl Future<Output = ()> + Send + use<T> {
        let mut value = self.value.clone();
        async move {
            if value.changed().await.is_err() {
                std::future::pending().await
            }
        }
    }

    /// The latest value, unless this method has returned it before. It takes no lock if not.
    #[inline]
    pub fn changed(&mut self) -> Option<Arc<T>> {
        self.value
            .has_changed()
            .unwrap_or(false)
            .then(|| Arc::clone(&self.value.borrow_and_update()))
    }
}

impl<T> Clone for Watched<T> {
    fn clone(&self) -> Self {
        Self { value: self.value.clone(), is_stale: Arc::clone(&self.is_stale) }
    }
}

impl<T> fmt::Debug for Watched<T> {
    /// Shows nothing of the value, which may hold secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Watched").finish_non_exhaustive()
    }
}

impl FileContents {
    pub fn read(path: &Path) -> Result<Self, FileError> {
        let wrong = |problem: String| FileError { path: path.to_owned(), problem };
        let unreadable = |error: std::io::Error| wrong(format!("cannot read it: {error}"));
        let metadata = fs::metadata(path).map_err(unreadable)?;
        if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
            return Err(wrong(format!("it is not a file of at most {FILE_BYTES_MAX} bytes")));
        }
        Ok(Self { path: path.to_owned(), bytes: fs::read(path).map_err(unreadable)? })
    }

    pub fn wrong(&self, problem: impl fmt::Display) -> FileError {
        FileError { path: self.path.clone(), problem: problem.to_string() }
    }
}

fn read_all<const N: usize>(paths: &[PathBuf; N]) -> Result<[FileContents; N], FileError> {
    let files = paths.iter().map(|path| FileContents::read(path));
    let mut files = files.collect::<Result<Vec<_>, _>>()?.into_iter();
    Ok(std::array::from_fn(|_| files.next().expect("one for each path")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_valid_change_is_followed_and_any_other_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("number");
        let parse = |[file]: &[FileContents; 1]| {
            String::from_utf8_lossy(&file.bytes).parse::<u8>().map_err(|error| file.wrong(error))
        };
        let missing = Watched::files("a number", [&path], parse).unwrap_err();
        assert!(missing.to_string().contains("number: cannot read it"), "{missing}");
        fs::write(&path, "1").unwrap();
        let mut watched = Watched::files("a number", [&path], parse).unwrap();
        fs::write(&path, "one").unwrap();
        (0..100).take_while(|_| !watched.is_stale()).for_each(|_| thread::sleep(POLL_EVERY / 5));
        assert_eq!((watched.changed(), *watched.current()), (None, 1));
        assert!(watched.is_stale());
        fs::write(&path, "2").unwrap();
        let mut polls = (0..100).map(|_| thread::sleep(POLL_EVERY / 5));
        assert_eq!(polls.find_map(|()| watched.changed()), Some(Arc::new(2)));
        assert_eq!((watched.changed(), watched.is_stale()), (None, false));
    }
}
