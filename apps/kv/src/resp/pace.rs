//! Commands per second, measured from one `INFO` to the next.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The minimum measurement interval. An earlier call returns the previous rate.
const SPAN_MIN: Duration = Duration::from_secs(1);

/// Measures commands per second.
pub(super) struct Pace(Mutex<Sample>);

struct Sample {
    at: Instant,
    commands: u64,
    per_second: u64,
}

impl Pace {
    /// A measurement that begins now.
    pub(super) fn new() -> Self {
        Self(Mutex::new(Sample { at: Instant::now(), commands: 0, per_second: 0 }))
    }

    /// The rate at `now`, given the total count `commands`.
    pub(super) fn per_second(&self, now: Instant, commands: u64) -> u64 {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let span = now.saturating_duration_since(last.at);
        if span >= SPAN_MIN {
            let count = commands.saturating_sub(last.commands);
            let per_second = (count as f64 / span.as_secs_f64()).round() as u64;
            *last = Sample { at: now, commands, per_second };
        }
        last.per_second
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_measured_over_a_second_at_least() {
        let pace = Pace::new();
        let start = Instant::now();
        assert_eq!(pace.per_second(start, 500), 0);
        assert_eq!(pace.per_second(start + Duration::from_secs(10), 1_000), 100);
        assert_eq!(pace.per_second(start + Duration::from_millis(10_500), 9_000), 100);
        assert_eq!(pace.per_second(start + Duration::from_secs(12), 1_000), 0);
    }
}
