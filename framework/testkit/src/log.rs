//! Captures what a thread logs.

use tempfile::NamedTempFile;
use tracing::subscriber::{DefaultGuard, set_default};

/// The log of the thread that has started it, until it is dropped.
pub struct Log {
    file: NamedTempFile,
    _guard: DefaultGuard,
}

impl Log {
    /// Starts to capture.
    pub fn start() -> Self {
        let file = NamedTempFile::new().unwrap();
        let lines = tracing_subscriber::fmt().with_ansi(false).with_writer(file.reopen().unwrap());
        Self { file, _guard: set_default(lines.finish()) }
    }

    /// All of it so far.
    pub fn text(&self) -> String {
        std::fs::read_to_string(&self.file).unwrap()
    }

    /// The number of lines that contain `what`.
    pub fn lines(&self, what: &str) -> usize {
        self.text().lines().filter(|line| line.contains(what)).count()
    }
}
