//! How long a peer takes to answer probes.

use std::collections::VecDeque;
use std::time::Duration;

use crate::actor::Instant;
use crate::view::RoundTrip;

/// How many round trips are remembered.
const SAMPLES_MAX: usize = 8;

/// The last round trips to one peer.
#[derive(Default)]
pub(super) struct RoundTrips {
    samples: VecDeque<Duration>,
    sampled_at: Option<Instant>,
}

impl RoundTrips {
    /// Notes an answer at `now` to a probe `sent_at`. Of those that come within `apart`, as after a pause, only the first counts.
    pub fn sample(&mut self, now: Instant, sent_at: Instant, apart: Duration) {
        if self.sampled_at.is_some_and(|at| now.since(at) < apart) {
            return;
        }
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back(now.since(sent_at));
        self.sampled_at = Some(now);
    }

    /// Their median, and the longest but one. So a single late answer changes nothing.
    pub fn measured(&self) -> RoundTrip {
        let mut sorted = [Duration::ZERO; SAMPLES_MAX];
        let sorted = &mut sorted[..self.samples.len().max(1)];
        sorted.iter_mut().zip(&self.samples).for_each(|(place, sample)| *place = *sample);
        sorted.sort_unstable();
        let last = sorted.len() - 1;
        RoundTrip { usual: sorted[last / 2], long: sorted[last.saturating_sub(1)] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is measured if a probe is sent every 500 ms, and the answers come at these times.
    fn measured(answers: &[u64]) -> (u128, u128) {
        let (mut trips, at) =
            (RoundTrips::default(), |ms| Instant::default() + Duration::from_millis(ms));
        for (probe, answer) in (0..).zip(answers) {
            trips.sample(at(*answer), at(probe * 500), Duration::from_millis(250));
        }
        (trips.measured().usual.as_millis(), trips.measured().long.as_millis())
    }

    #[test]
    fn a_steady_round_trip_is_measured_even_if_probes_overlap() {
        assert_eq!(measured(&[]), (0, 0));
        assert_eq!(measured(&[150]), (150, 150));
        assert_eq!(measured(&[700, 1_200, 1_700]), (700, 700));
    }

    #[test]
    fn one_pause_is_no_latency() {
        assert_eq!(measured(&[1, 501, 3_000, 3_000, 3_000, 3_000, 3_001, 3_501]), (1, 1));
    }
}
