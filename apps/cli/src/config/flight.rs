//! Whether and where a node records its actors' inputs.

use std::path::PathBuf;

use peer_ring::FlightSettings;
use serde::{Deserialize, Serialize};

/// The flight recorder.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct FlightSection {
    /// The directory for recordings, one per node start. If unset, nothing is recorded.
    pub directory: Option<PathBuf>,
    /// The maximum size of a recording in bytes. Recording stops at this size.
    pub bytes_max: u64,
    /// The maximum number of recordings per node in the directory. The oldest are removed at
    /// startup.
    pub recordings_max: usize,
}

impl FlightSection {
    /// Converts to the node's settings.
    #[must_use]
    pub fn settings(&self) -> Option<FlightSettings> {
        let Self { directory, bytes_max, recordings_max } = self;
        let settings = FlightSettings::new(directory.as_ref()?);
        let (bytes_max, recordings_max) = (*bytes_max, *recordings_max);
        Some(FlightSettings { bytes_max, recordings_max, ..settings })
    }
}

impl Default for FlightSection {
    fn default() -> Self {
        let FlightSettings { bytes_max, recordings_max, .. } = FlightSettings::new("");
        Self { directory: None, bytes_max, recordings_max }
    }
}
