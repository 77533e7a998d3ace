//! Human-readable durations: `60s`, `1m 30s`, `1.5h`. Configuration and requests use the same
//! syntax.

use std::time::Duration;

/// Parses a duration into whole milliseconds. A number without a unit means milliseconds.
#[must_use]
pub fn millis(text: &str) -> Option<u64> {
    let text = text.trim();
    text.parse().ok().or_else(|| {
        let span = parse(text)?;
        let is_whole = span.subsec_nanos() % 1_000_000 == 0;
        u64::try_from(span.as_millis()).ok().filter(|_| is_whole)
    })
}

/// Parses a duration. The unit is required.
#[must_use]
pub fn parse(text: &str) -> Option<Duration> {
    // The parser panics if several parts add up to just 2^64 seconds.
    let numbers = || text.split(char::is_alphabetic).filter(|it| !it.trim().is_empty());
    if numbers().count() > 32 || numbers().count() > 1 && numbers().any(|it| it.trim().len() > 10) {
        return None;
    }
    humantime::parse_duration(text).ok().or_else(|| fraction(text))
}

/// A number with a fraction and one unit.
fn fraction(text: &str) -> Option<Duration> {
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let number: f64 = text[..text.len() - unit.len()].parse().ok()?;
    let each = humantime::parse_duration(&format!("1{unit}")).ok()?;
    Duration::try_from_secs_f64(number * each.as_secs_f64()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_units_and_may_have_a_fraction() {
        for (text, expected) in
            [("90s", 90_000), ("1m 30s", 90_000), ("1.5m", 90_000), ("0.25s", 250), ("1ms", 1)]
        {
            assert_eq!(parse(text), Some(Duration::from_millis(expected)), "{text}");
        }
        for text in ["", "5", "1.5", "s", "-1s", "1.5x", "1.2.3s", "99999999999999999999999s"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_time_without_a_unit_is_in_milliseconds() {
        for (text, expected) in
            [("1500", 1_500), ("1d", 86_400_000), ("1h30m", 5_400_000), (" 5 min ", 300_000)]
        {
            assert_eq!(millis(text), Some(expected), "{text}");
        }
        for text in ["", "-1", "1.5", "10us", "99999999999999999h"] {
            assert_eq!(millis(text), None, "{text}");
        }
    }

    #[test]
    fn a_sum_that_just_overflows_is_no_time() {
        assert_eq!(parse("18446744073709551615s1000ms"), None);
    }
}
