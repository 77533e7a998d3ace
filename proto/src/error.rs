//! Errors in the bytes received from a peer.

use peer_ring_core::id::BadName;
use thiserror::Error;

/// Why bytes from a peer are not a frame or a message.
///
/// A well-behaved peer never causes these errors. Later data on the same link cannot be trusted, so
/// each error closes the connection. A sender gets the same errors, before sending, for a message
/// that the peer would reject.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum WireError {
    /// An item has more bytes than the limit.
    #[error("{what} has {bytes} bytes, the maximum is {bytes_max}")]
    TooLarge {
        /// The item.
        what: &'static str,
        /// Its size, as far as it was read.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// A collection has more elements than the limit.
    #[error("{what}: at least {count}, and at most {count_max} are allowed")]
    TooMany {
        /// The kind of element.
        what: &'static str,
        /// The number of elements read so far.
        count: usize,
        /// The limit.
        count_max: usize,
    },
    /// A number that is not in its range.
    #[error("{what} is {value}, and must be from {min} to {max}")]
    OutOfRange {
        /// Which number.
        what: &'static str,
        /// Its value.
        value: u64,
        /// The minimum.
        min: u64,
        /// The maximum.
        max: u64,
    },
    /// A value of an enum that is unspecified, or that this version does not know.
    #[error("{what} has the unknown value {value}")]
    NoSuchValue {
        /// Which enum.
        what: &'static str,
        /// The value.
        value: i32,
    },
    /// A required field is missing.
    #[error("{what} is missing")]
    Missing {
        /// The field.
        what: &'static str,
    },
    /// A frame has two bodies.
    #[error("a frame has two bodies, fields {first} and {second}")]
    TwoBodies {
        /// The field number of the first body.
        first: u32,
        /// The field number of the second body.
        second: u32,
    },
    /// An invalid name.
    #[error("{what} is not a valid name")]
    BadName {
        /// Which name.
        what: &'static str,
        /// What is wrong with it.
        #[source]
        reason: BadName,
    },
    /// A frame was corrupted in transit.
    #[error("a frame with checksum {said:016x}, whose bytes hash to {found:016x}")]
    Checksum {
        /// The checksum in the frame.
        said: u64,
        /// The checksum computed from its bytes.
        found: u64,
    },
    /// A frame lacks a required checksum.
    #[error("a frame without a checksum")]
    NoChecksum,
    /// Not the encoding of any message.
    #[error("{what} cannot be decoded: {detail}")]
    Malformed {
        /// The expected type.
        what: &'static str,
        /// The decoder's error message.
        detail: String,
    },
    /// A chunk starts a stream whose number is not higher than those of all earlier streams.
    #[error("a chunk of stream {stream}, which is neither open nor after {begun}, the last begun")]
    StreamNotOpen {
        /// The chunk's stream.
        stream: u64,
        /// The last stream that was begun.
        begun: u64,
    },
    /// A chunk without bytes.
    #[error("an empty chunk of stream {stream}")]
    EmptyChunk {
        /// The chunk's stream.
        stream: u64,
    },
}

impl WireError {
    /// Whether the checksum shows that the bytes were corrupted in transit.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Checksum { .. } | Self::NoChecksum)
    }

    pub(crate) fn malformed(what: &'static str, reason: &prost::DecodeError) -> Self {
        Self::Malformed { what, detail: reason.to_string() }
    }
}

/// `value` as the narrower type `T`, when it is from `min` to `max`.
pub(crate) fn in_range<T: TryFrom<u64>>(
    what: &'static str,
    value: impl Into<u64>,
    min: u64,
    max: u64,
) -> Result<T, WireError> {
    let value = value.into();
    let wrong = WireError::OutOfRange { what, value, min, max };
    if value < min || value > max {
        return Err(wrong);
    }
    T::try_from(value).map_err(|_| wrong)
}

/// Refuses `bytes` over `bytes_max`.
#[inline]
pub(crate) fn check_size(
    what: &'static str,
    bytes: usize,
    bytes_max: usize,
) -> Result<(), WireError> {
    if bytes > bytes_max {
        return Err(WireError::TooLarge { what, bytes, bytes_max });
    }
    Ok(())
}

/// Refuses `count` over `count_max`.
#[inline]
pub(crate) fn check_count(
    what: &'static str,
    count: usize,
    count_max: usize,
) -> Result<(), WireError> {
    if count > count_max {
        return Err(WireError::TooMany { what, count, count_max });
    }
    Ok(())
}
