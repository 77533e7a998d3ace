//! The limits on what a front's clients may send and have in flight.

use std::time::Duration;

use peer_ring_core::failure::{Failure, SizeOf};
use serde::{Deserialize, Serialize};
use thiserror::Error;

const KIB: u32 = 1024;
const MIB: u32 = 1024 * KIB;

/// The key and value size limits of the first release.
const FORMER_KEY_BYTES_MAX: u32 = 64 * KIB;
const FORMER_VALUE_BYTES_MAX: u32 = 16 * MIB;

/// The limits of a front.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// The maximum key size.
    pub key_bytes_max: u32,
    /// The maximum value size.
    pub value_bytes_max: u32,
    /// Concurrent connections. Further connections receive an error and are closed.
    pub connections_max: u32,
    /// Commands in flight per connection. Further input waits unread.
    pub pipeline_max: u32,
    /// Bytes of requests in flight per connection. Further input waits unread.
    pub pipeline_bytes_max: u32,
    /// The size of one Redis request. A client that exceeds it is disconnected.
    pub request_bytes_max: u32,
    /// Arguments per Redis request. A client that sends more is disconnected.
    pub arguments_max: u32,
    /// Bytes of unread replies per client. A client that exceeds this is disconnected.
    pub output_bytes_max: u32,
    /// Total bytes of requests, replies and messages across all fronts, excluding small ones. A request
    /// that does not fit is rejected with an overload error. Replies may take as much again.
    pub memory_bytes_max: u32,
    /// How long a client may leave replies unread before it is disconnected.
    pub stall_timeout_ms: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            key_bytes_max: MIB,
            value_bytes_max: 32 * MIB,
            connections_max: 10_000,
            pipeline_max: 1_024,
            pipeline_bytes_max: 32 * MIB,
            request_bytes_max: 64 * MIB,
            arguments_max: MIB,
            output_bytes_max: 128 * MIB,
            memory_bytes_max: 1024 * MIB,
            stall_timeout_ms: 30_000,
        }
    }
}

impl Limits {
    /// Lowers the key and value size limits to fit the other limits, if the two are at their
    /// defaults. Limits configured for an earlier release thus remain valid.
    #[must_use]
    pub fn with_room(mut self) -> Self {
        let (given, default) = (self, Self::default());
        if self.check().is_err() && self.key_bytes_max == default.key_bytes_max {
            self.key_bytes_max = FORMER_KEY_BYTES_MAX;
        }
        let room = [
            self.request_bytes_max.saturating_sub(KIB),
            self.output_bytes_max / 2,
            self.memory_bytes_max / 2,
        ];
        let room = room.into_iter().min().unwrap_or(0).saturating_sub(self.key_bytes_max);
        let is_chosen = self.value_bytes_max != default.value_bytes_max;
        if self.check().is_err() && !is_chosen && room >= FORMER_VALUE_BYTES_MAX {
            self.value_bytes_max = room;
        }
        // If the limits are still invalid, the error should refer to the configured values.
        if self.check().is_ok() { self } else { given }
    }

    /// Checks that the limits leave room for values of the maximum size.
    ///
    /// # Errors
    /// [`BadLimit`] names the first limit that is too low.
    pub fn check(&self) -> Result<(), BadLimit> {
        let largest = self.value_bytes_max.saturating_add(self.key_bytes_max);
        let least = [
            ("key_bytes_max", self.key_bytes_max, 1),
            ("value_bytes_max", self.value_bytes_max, 1),
            ("connections_max", self.connections_max, 1),
            ("pipeline_max", self.pipeline_max, 1),
            ("pipeline_bytes_max", self.pipeline_bytes_max, 1),
            ("request_bytes_max", self.request_bytes_max, largest.saturating_add(KIB)),
            ("arguments_max", self.arguments_max, 8),
            ("output_bytes_max", self.output_bytes_max, largest.saturating_mul(2)),
            ("memory_bytes_max", self.memory_bytes_max, largest.saturating_mul(2)),
            ("stall_timeout_ms", self.stall_timeout_ms, 1),
        ];
        match least.into_iter().find(|(_, given, least)| given < least) {
            Some((name, given, least)) => Err(BadLimit { name, given, least }),
            None => Ok(()),
        }
    }

    /// Checks the size of a key.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if the key exceeds the limit.
    #[inline]
    pub fn check_key(&self, key: &[u8]) -> Result<(), Failure> {
        check(SizeOf::Key, key.len(), self.key_bytes_max)
    }

    /// Checks the size of a value.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if the value exceeds the limit.
    #[inline]
    pub fn check_value(&self, value: &[u8]) -> Result<(), Failure> {
        check(SizeOf::Value, value.len(), self.value_bytes_max)
    }

    /// The limits on what a change writes.
    #[must_use]
    #[inline]
    pub fn sizes(&self) -> Sizes {
        Sizes { key_bytes_max: self.key_bytes_max, value_bytes_max: self.value_bytes_max }
    }

    /// How long a client may leave replies unread.
    #[must_use]
    pub fn stall_timeout(&self) -> Duration {
        Duration::from_millis(self.stall_timeout_ms.into())
    }
}

/// The size limits of the front that a change came through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sizes {
    /// The maximum key size.
    pub key_bytes_max: u32,
    /// The maximum value size. All keys and values that a change writes may together be as large as
    /// one key and one value.
    pub value_bytes_max: u32,
}

impl Default for Sizes {
    fn default() -> Self {
        Self { key_bytes_max: 1 << 20, value_bytes_max: 32 << 20 }
    }
}

/// A limit that is too low.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("{name}: {given} is too low, it must be at least {least}")]
pub struct BadLimit {
    /// Its name.
    pub name: &'static str,
    /// The configured value.
    pub given: u32,
    /// The minimum value, given the other limits.
    pub least: u32,
}

#[inline]
fn check(what: SizeOf, bytes: usize, bytes_max: u32) -> Result<(), Failure> {
    if bytes > bytes_max as usize {
        return Err(Failure::TooLarge { what, bytes: bytes as u64, bytes_max: bytes_max.into() });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_at_its_limit_is_taken_and_one_beyond_is_not() {
        let limits = Limits { key_bytes_max: 3, ..Limits::default() };
        assert_eq!(limits.check_key(b"abc"), Ok(()));
        let failure = limits.check_key(b"abcd").unwrap_err();
        assert_eq!(failure.to_string(), "a key of 4 bytes is larger than 3");
    }

    #[test]
    fn bounds_must_leave_room_for_the_largest_value() {
        assert_eq!(Limits::default().check(), Ok(()));
        let tight = Limits { output_bytes_max: MIB, ..Limits::default() };
        let refusal = tight.check().unwrap_err().to_string();
        assert!(refusal.starts_with("output_bytes_max: 1048576 is too low"), "{refusal}");
    }

    #[test]
    fn bounds_that_were_right_for_the_first_release_stay_so() {
        let room = 2 * (FORMER_KEY_BYTES_MAX + FORMER_VALUE_BYTES_MAX);
        for memory_bytes_max in [room, 64 * MIB] {
            let limits = Limits { memory_bytes_max, ..Limits::default() }.with_room();
            assert_eq!(limits.check(), Ok(()));
            assert!(limits.value_bytes_max >= FORMER_VALUE_BYTES_MAX, "{limits:?}");
        }
        let chosen = Limits { value_bytes_max: FORMER_VALUE_BYTES_MAX, ..Limits::default() };
        let chosen = Limits { output_bytes_max: room, ..chosen }.with_room();
        assert_eq!((chosen.check(), chosen.value_bytes_max), (Ok(()), FORMER_VALUE_BYTES_MAX));
        let small = Limits { memory_bytes_max: room - 1, ..Limits::default() };
        assert_eq!(small.with_room(), small, "it never was right");
        assert_eq!(Limits::default().with_room(), Limits::default());
    }
}
