//! Whether and where a node records its actors' inputs.

use std::path::PathBuf;
use std::time::Duration;

use peer_ring::FlightSettings;
use peer_ring::flight::BYTES_MIN;
use serde::{Deserialize, Serialize};

use super::block::Block;
use super::problem::ProblemCollector;

/// The flight recorder.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct FlightSection {
    /// The directory for recordings, one per node start. If unset, nothing is recorded.
    pub directory: Option<PathBuf>,
    /// The size of a recording's head: the beginning of a run.
    pub bytes_max: u64,
    /// The size of its tail. With 0, recording stops when the head is full.
    pub tail_bytes_max: u64,
    /// The time that the tail covers, as far as its size allows.
    pub tail_ms: u64,
    /// The maximum number of recordings per node in the directory. The oldest are removed at
    /// startup.
    pub recordings_max: usize,
}

impl FlightSection {
    /// Converts to the node's settings.
    #[must_use]
    pub fn settings(&self) -> Option<FlightSettings> {
        let Self { directory, bytes_max, tail_bytes_max, tail_ms, recordings_max } = self.clone();
        let tail_age_max = Duration::from_millis(tail_ms);
        Some(FlightSettings {
            directory: directory?,
            bytes_max,
            tail_bytes_max,
            tail_age_max,
            recordings_max,
        })
    }
}

impl Block for FlightSection {
    fn check(&self, found: &mut ProblemCollector) {
        if self.bytes_max < BYTES_MIN {
            let problem = format!("{} is less than {BYTES_MIN}", self.bytes_max);
            found.add("flight.bytes_max", problem);
        }
        if self.tail_ms < 1_000 {
            found.add("flight.tail_ms", format!("{} is less than 1000", self.tail_ms));
        }
        found.positive("flight.recordings_max", self.recordings_max);
    }
}

impl Default for FlightSection {
    fn default() -> Self {
        let FlightSettings { bytes_max, tail_bytes_max, tail_age_max, recordings_max, .. } =
            FlightSettings::new("");
        Self {
            directory: None,
            bytes_max,
            tail_bytes_max,
            tail_ms: peer_ring_core::millis::of(tail_age_max),
            recordings_max,
        }
    }
}
