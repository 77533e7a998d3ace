//! Wall-clock time in the format of logs.

use std::fmt;

use jiff::Timestamp;
use peer_ring_core::actor::Wall;

/// A reading of a wall clock, in UTC.
#[derive(Clone, Copy, Debug)]
pub struct Utc(pub Wall);

impl fmt::Display for Utc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Wall(ms) = self.0;
        let time = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        // The calendar ends with the year 9999.
        write!(f, "{:.3}", time.unwrap_or(Timestamp::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_calendar_is_right_about_leap_days() {
        let text = |ms| Utc(Wall(ms)).to_string();
        assert_eq!(text(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(text(951_782_399_999), "2000-02-28T23:59:59.999Z");
        assert_eq!(text(951_782_400_000), "2000-02-29T00:00:00.000Z");
        assert_eq!(text(1_700_000_000_123), "2023-11-14T22:13:20.123Z");
        assert_eq!(text(4_107_542_400_000), "2100-03-01T00:00:00.000Z");
        assert!(text(u64::MAX).starts_with("9999-12-"));
    }
}
