//! Errors in reading a recording.

use thiserror::Error;

use crate::error::WireError;
use crate::flight::VERSION;

/// Why a recording cannot be read. Truncation is not an error: see [`crate::flight::Ending`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum FlightError {
    /// The file does not start like a recording.
    #[error("this is not a flight recording")]
    NotARecording,
    /// Another version of peer-ring wrote it.
    #[error("this recording is of version {found}, and this build reads version {VERSION}")]
    Version {
        /// Its version.
        found: u32,
    },
    /// The file ends before the header is complete.
    #[error("this recording is truncated before the end of its header")]
    NoHeader,
    /// The checksum is correct but the content is invalid.
    #[error("{what} in the recording is malformed at its {part}")]
    Malformed {
        /// The invalid item.
        what: &'static str,
        /// The invalid part of the item.
        part: &'static str,
    },
    /// A recorded message cannot be decoded.
    #[error("a message in the recording: {0}")]
    Wire(#[from] WireError),
}
