//! The time that a limit's count is for: a fixed length, or a unit of the calendar in a time zone.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use jiff::civil::Date;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, ToSpan};
use serde::{Deserialize, Serialize};

use crate::limit::BadLimit;

const DAY_MS: u64 = 86_400_000;

/// The time that a limit's count is for. It parses from `90s`, `1h30m`, `second` and so on up to `year`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Period {
    /// So many milliseconds. Fixed windows begin at its multiples since 1970.
    Millis(u64),
    /// A unit of the calendar, in the time zone of this name, or in UTC.
    Calendar(Unit, Option<Box<str>>),
}

/// A unit of the calendar. It begins at local midnight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unit {
    /// A day, which may have 23 or 25 hours.
    Day,
    /// From Monday to Sunday.
    Week,
    /// A month.
    Month,
    /// A year.
    Year,
}

impl Period {
    /// Its length in milliseconds, unless that varies.
    #[must_use]
    pub fn millis(&self) -> Option<u64> {
        match self {
            Self::Millis(millis) => Some(*millis),
            Self::Calendar(Unit::Day, None) => Some(DAY_MS),
            Self::Calendar(Unit::Week, None) => Some(7 * DAY_MS),
            Self::Calendar(..) => None,
        }
    }

    /// Envoy's `unit_multiplier`. Several months have 30 days each, and several years 365.
    pub(crate) fn times(self, multiplier: u64) -> Result<Self, BadLimit> {
        let millis = match (&self, multiplier) {
            (_, 0) => return Err(BadLimit::new("unit_multiplier", "it is at least 1")),
            (_, 1) => return Ok(self),
            (Self::Millis(millis), _) => *millis,
            (Self::Calendar(unit, _), _) => unit.usual_millis(),
        };
        Ok(Self::Millis(millis.saturating_mul(multiplier)))
    }

    /// The start and the end of the fixed window that contains `at`, in milliseconds since 1970.
    pub(crate) fn window(&self, at: u64) -> (u64, u64) {
        match self {
            Self::Millis(millis) => (at - at % millis, at - at % millis + millis),
            Self::Calendar(unit, name) => {
                let zone = name.as_deref().map_or(Some(TimeZone::UTC), zone);
                let zone = zone.expect("the sender knows a time zone that this node does not");
                unit.window(&zone, at).expect("a time before the year 9999")
            }
        }
    }
}

/// The time zone of an IANA name.
pub(crate) fn zone(name: &str) -> Option<TimeZone> {
    TimeZoneDatabase::bundled().get(name).ok().filter(|zone| !zone.is_unknown())
}

impl Unit {
    const NAMED: [(&str, Self); 4] =
        [("day", Self::Day), ("week", Self::Week), ("month", Self::Month), ("year", Self::Year)];

    pub(crate) const fn usual_millis(self) -> u64 {
        DAY_MS
            * match self {
                Self::Day => 1,
                Self::Week => 7,
                Self::Month => 30,
                Self::Year => 365,
            }
    }

    fn window(self, zone: &TimeZone, at: u64) -> Option<(u64, u64)> {
        let date = zone.to_datetime(Timestamp::from_millisecond(at.try_into().ok()?).ok()?).date();
        let (mut first, length) = match self {
            Self::Day => (date, 1.day()),
            Self::Week => (date - date.weekday().to_monday_zero_offset().days(), 1.week()),
            Self::Month => (date.first_of_month(), 1.month()),
            Self::Year => (date.first_of_year(), 1.year()),
        };
        let midnight = |date: Date| {
            let time = zone.to_timestamp(date.into()).ok()?;
            Some(time.as_millisecond().try_into().unwrap_or(0))
        };
        // Clocks that are set back after midnight show the day before once more.
        loop {
            let next = first.checked_add(length).ok()?;
            match midnight(next)? {
                end if end > at => return Some((midnight(first)?.min(at), end)),
                _ => first = next,
            }
        }
    }
}

impl From<Duration> for Period {
    fn from(length: Duration) -> Self {
        Self::Millis(length.as_millis().try_into().unwrap_or(u64::MAX))
    }
}

impl FromStr for Period {
    type Err = BadLimit;

    fn from_str(text: &str) -> Result<Self, BadLimit> {
        let is = |name: &str| text.eq_ignore_ascii_case(name);
        let fixed = [("second", 1_000), ("minute", 60_000), ("hour", 3_600_000)];
        if let Some((_, millis)) = fixed.into_iter().find(|(name, _)| is(name)) {
            return Ok(Self::Millis(millis));
        }
        if let Some((_, unit)) = Unit::NAMED.into_iter().find(|(name, _)| is(name)) {
            return Ok(Self::Calendar(unit, None));
        }
        let problem = "give a time such as 10s, or second, minute, hour, day, week, month or year";
        whole_millis(text).map(Self::from).ok_or(BadLimit::new("period", problem))
    }
}

/// Parses a time such as `1h30m`. It takes no months: `1M` is too like `1m`, and is no month of the calendar.
pub(crate) fn whole_millis(text: &str) -> Option<Duration> {
    // The parser panics on a sum of just 2^64 seconds.
    let is_short = text.len() <= 64 && text.split(char::is_alphabetic).all(|it| it.len() <= 10);
    let text = Some(text).filter(|_| is_short && !text.contains('M') && !text.contains("mo"))?;
    humantime::parse_duration(text).ok().filter(|time| time.subsec_nanos() % 1_000_000 == 0)
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Millis(millis) if millis % 1_000 == 0 => write!(f, "{}s", millis / 1_000),
            Self::Millis(millis) => write!(f, "{millis}ms"),
            Self::Calendar(unit, zone) => {
                f.write_str(Unit::NAMED[*unit as usize].0)?;
                zone.iter().try_for_each(|zone| write!(f, " in {zone}"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    /// The year, month and day of each day since 1970, by counting.
    fn dates() -> Vec<(u64, u64, u64)> {
        let is_leap = |year: u64| {
            year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400))
        };
        let days = move |year, month| match month {
            2 => 28 + u64::from(is_leap(year)),
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        };
        let months = (1970..2110).flat_map(|year| (1..=12).map(move |month| (year, month)));
        months.flat_map(|(y, m)| (1..=days(y, m)).map(move |day| (y, m, day))).collect()
    }

    /// The offset from UTC. Berlin's summer begins and ends at 1:00 UTC, on the last Sundays of March and October.
    fn offset(dates: &[(u64, u64, u64)], zone: &str, at: u64) -> u64 {
        let day = (at - HOUR_MS) / DAY_MS;
        let (_, month, date) = dates[day as usize];
        let is_past_last_sunday = date >= 25 + (day + 4) % 7;
        match (zone, month) {
            ("UTC", _) => 0,
            ("Asia/Kolkata", _) => 11 * HOUR_MS / 2,
            (_, 4..=9) => 2 * HOUR_MS,
            (_, 3 | 10) if is_past_last_sunday == (month == 3) => 2 * HOUR_MS,
            _ => HOUR_MS,
        }
    }

    #[test]
    fn a_window_of_the_calendar_is_all_the_time_that_has_its_name() {
        let dates = dates();
        let zones = prop::sample::select(vec!["UTC", "Asia/Kolkata", "Europe/Berlin"]);
        // From 2000 to 2106, which has leap days, and a century without one.
        let times = 11_000 * DAY_MS..49_900 * DAY_MS;
        let config =
            ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(4_000) };
        proptest!(config, |(zone in zones, unit in 0..4_usize, at in times)| {
            let unit = Unit::NAMED[unit].1;
            let name = |at: u64| {
                let day = (at + offset(&dates, zone, at)) / DAY_MS;
                let (year, month, _) = dates[day as usize];
                [day, (day + 3) / 7, year * 12 + month, year][unit as usize]
            };
            let (start, end) = Period::Calendar(unit, Some(zone.into())).window(at);
            let around = [start - 1, start, end - 1, end].map(name);
            prop_assert_eq!(around, [name(at) - 1, name(at), name(at), name(at) + 1]);
        });
    }

    #[test]
    fn odd_days_and_months_have_their_lengths() {
        let hours = |unit, zone: &str, at: &str| {
            let at = at.parse::<Timestamp>().unwrap().as_millisecond() as u64;
            let (start, end) = Period::Calendar(unit, Some(zone.into())).window(at);
            assert!((start..end).contains(&at));
            (end - start) / HOUR_MS
        };
        assert_eq!(hours(Unit::Month, "UTC", "2028-02-29T12:00Z"), 29 * 24);
        assert_eq!(hours(Unit::Month, "UTC", "2100-02-28T12:00Z"), 28 * 24);
        assert_eq!(hours(Unit::Day, "Europe/Berlin", "2027-03-28T12:00Z"), 23);
        assert_eq!(hours(Unit::Day, "Europe/Berlin", "2027-10-31T12:00Z"), 25);
        // A day without a midnight, and the hour in which the day before came back.
        assert_eq!(hours(Unit::Day, "America/Santiago", "2024-09-08T12:00Z"), 23);
        assert_eq!(hours(Unit::Day, "America/St_Johns", "2006-10-29T03:00Z"), 25);
    }
}
