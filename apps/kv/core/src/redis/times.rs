//! Times in commands and replies, computed as Redis computes them.

use peer_ring_core::actor::Wall;
use peer_ring_fronts::resp::arguments;
use serde::{Deserialize, Serialize};

use crate::record::Expiry;
use crate::redis::CommandError;

/// The unit and origin of a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unit {
    /// In seconds from now.
    Seconds,
    /// In milliseconds from now.
    Millis,
    /// In seconds since the Unix epoch.
    AtSeconds,
    /// In milliseconds since the Unix epoch.
    AtMillis,
}

/// Parses an integer as Redis does.
#[inline]
pub fn integer(bytes: &[u8]) -> Result<i64, CommandError> {
    arguments::integer(bytes).map_err(|_| CommandError::NotAnInteger)
}

impl Unit {
    /// Converts a relative or absolute `time` to a Unix time in milliseconds.
    ///
    /// # Errors
    /// [`CommandError::InvalidExpireTime`] if the time is out of range.
    pub fn instant(self, time: i64, now: Wall, command: &'static str) -> Result<i64, CommandError> {
        let invalid = CommandError::InvalidExpireTime(command);
        let now = i64::try_from(now.0).unwrap_or(i64::MAX);
        let millis = match self {
            Self::Seconds => time.checked_mul(1_000).and_then(|millis| millis.checked_add(now)),
            Self::Millis => time.checked_add(now),
            Self::AtSeconds => time.checked_mul(1_000),
            Self::AtMillis => Some(time),
        };
        millis.ok_or(invalid)
    }

    /// Converts `expires` to the remaining time or to an absolute time, in this unit.
    pub fn of(self, expires: Expiry, now: Wall) -> i64 {
        let at = i64::try_from(expires.0).unwrap_or(i64::MAX);
        let left = i64::try_from(expires.0.saturating_sub(now.0)).unwrap_or(i64::MAX);
        match self {
            Self::Seconds => rounded(left),
            Self::Millis => left,
            Self::AtSeconds => rounded(at),
            Self::AtMillis => at,
        }
    }
}

/// Milliseconds as the nearest number of seconds.
fn rounded(millis: i64) -> i64 {
    millis.saturating_add(500) / 1_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_integer_is_what_redis_takes_for_one() {
        for (text, wanted) in [("0", 0), ("-1", -1), ("9223372036854775807", i64::MAX)] {
            assert_eq!(integer(text.as_bytes()), Ok(wanted));
        }
        for text in ["", "-", "+1", " 1", "1 ", "01", "-0", "1x", "9223372036854775808"] {
            assert_eq!(integer(text.as_bytes()), Err(CommandError::NotAnInteger), "{text}");
        }
    }

    #[test]
    fn a_time_is_counted_from_now_or_from_the_epoch() {
        let now = Wall(10_000);
        assert_eq!(Unit::Seconds.instant(2, now, "set"), Ok(12_000));
        assert_eq!(Unit::Millis.instant(2, now, "set"), Ok(10_002));
        assert_eq!(Unit::AtSeconds.instant(12, now, "set"), Ok(12_000));
        assert_eq!(Unit::AtMillis.instant(9_999, now, "set"), Ok(9_999));
        assert_eq!(Unit::Seconds.instant(-1, now, "set"), Ok(9_000));
        let invalid = Err(CommandError::InvalidExpireTime("set"));
        assert_eq!(Unit::Seconds.instant(i64::MAX, now, "set"), invalid);
        assert_eq!(Unit::Millis.instant(i64::MAX, now, "set"), invalid);
    }

    #[test]
    fn what_is_left_is_rounded_to_the_nearest_second() {
        let now = Wall(10_000);
        assert_eq!(Unit::Seconds.of(Expiry(11_499), now), 1);
        assert_eq!(Unit::Seconds.of(Expiry(11_500), now), 2);
        assert_eq!(Unit::Millis.of(Expiry(9_000), now), 0);
        assert_eq!(Unit::AtSeconds.of(Expiry(11_500), now), 12);
    }
}
