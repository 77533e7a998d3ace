//! The settings of the flight recorder.

use std::path::PathBuf;
use std::time::Duration;

/// The lowest size limit for a recording: enough for the header and the first entries.
pub const BYTES_MIN: u64 = 64 * 1024;

/// The location and limits of a node's recordings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FlightSettings {
    /// The directory for recordings, created if needed. Each start of the node adds one file.
    pub directory: PathBuf,
    /// The size of a recording's head.
    pub bytes_max: u64,
    /// The size of its tail. With zero, the recording ends with its head.
    pub tail_bytes_max: u64,
    /// The time that the tail covers, as far as its size allows.
    pub tail_age_max: Duration,
    /// The maximum number of this node's recordings in the directory. The oldest are removed at
    /// startup.
    pub recordings_max: usize,
}

impl FlightSettings {
    /// Records into `directory`, keeping the first 64 MiB and the last six hours, up to 256 MiB, of each of
    /// the last four starts.
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self {
            directory: directory.into(),
            bytes_max: 64 * 1024 * 1024,
            tail_bytes_max: 256 * 1024 * 1024,
            tail_age_max: Duration::from_secs(6 * 60 * 60),
            recordings_max: 4,
        }
    }
}
