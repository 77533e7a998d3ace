//! How long a peer takes to answer probes.

use std::collections::VecDeque;
use std::time::Duration;

use crate::actor::Instant;
use crate::view::RoundTrip;

/// How many round trips are remembered.
const SAMPLES_MAX: usize = 8;
/// A delay has ended if the last two round trips were shorter by more than this. A node that is short of CPU time stalls for less.
const STALL_MAX: Duration = Duration::from_millis(100);

/// The last round trips to one peer.
#[derive(Default)]
pub(super) struct RoundTrips {
    samples: VecDeque<Duration>,
    sampled_at: Option<Instant>,
}

impl RoundTrips {
    /// Notes an answer at `now` to a probe `sent_at`. Of those that were awaited together and come within `apart`, as after a
    /// pause, only the first counts.
    pub fn sample(&mut self, now: Instant, sent_at: Instant, apart: Duration) {
        if self.sampled_at.is_some_and(|at| sent_at <= at && now.since(at) < apart) {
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
        let long = sorted[last.saturating_sub(1)];
        let ceiling = self.samples.iter().rev().take(2).max().map_or(long, |it| *it + STALL_MAX);
        let current = sorted.iter().rfind(|it| **it <= long.min(ceiling)).map_or(long, |it| *it);
        RoundTrip { usual: sorted[last / 2], long, current }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is measured if a probe is sent every 500 ms, and the answers come at these times.
    fn trip(answers: &[u64]) -> RoundTrip {
        let (mut trips, at) =
            (RoundTrips::default(), |ms| Instant::default() + Duration::from_millis(ms));
        for (probe, answer) in (0..).zip(answers) {
            trips.sample(at(*answer), at(probe * 500), Duration::from_millis(250));
        }
        trips.measured()
    }

    fn measured(answers: &[u64]) -> (u128, u128) {
        (trip(answers).usual.as_millis(), trip(answers).long.as_millis())
    }

    #[test]
    fn two_quick_answers_end_a_long_delay_and_no_short_stalls() {
        let current = |answers| trip(answers).current.as_millis();
        assert_eq!(current(&[1, 700, 1_200, 1_700, 2_001]), 200);
        assert_eq!(current(&[1, 700, 1_200, 1_700, 2_001, 2_501]), 1);
        assert_eq!(current(&[1, 590, 1_090, 1_590, 2_001, 2_501]), 90);
    }

    #[test]
    fn a_quick_answer_counts_even_just_after_late_ones() {
        assert_eq!(trip(&[1, 900, 1_900, 1_900, 2_001, 2_501]).current.as_millis(), 1);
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
