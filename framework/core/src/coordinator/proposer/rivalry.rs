//! How long a proposer leaves a rival alone that is starting under its ballot.
//!
//! If each outbid the other at once, neither would ever decide a command. But an owner with a bad link may start again and
//! again. So a proposer outbids it after a while, unless it was itself outbid a moment ago. A proposer with bad links
//! or a failing disk also pauses between its ballots, because each of its prepares interrupts a rival that is making progress.

use std::time::Duration;

use crate::actor::Instant;
use crate::change::Task;
use crate::coordinator::latency::Patience;

/// How long a proposer that was outbid lets every rival finish its start.
const YIELDS_FOR: Duration = Duration::from_secs(2);
/// After this time without an attempt, a wait begins anew.
const WAIT_GAP_MAX: Duration = Duration::from_millis(250);
/// The first and the longest rest.
const REST_MIN: Duration = Duration::from_millis(5);
const REST_MAX: Duration = Duration::from_millis(800);
/// After this time without a rest, the next one is the shortest again.
const REST_GAP_MAX: Duration = Duration::from_secs(2);
/// The round trips of a start: a prepare, the first batch, a check and the commands' batch.
const START_ROUND_TRIPS: u32 = 4;

#[derive(Default)]
pub(super) struct Rivalry {
    /// The first and the last time of the present wait.
    waited: Option<(Instant, Instant)>,
    yields_until: Instant,
    /// The last rest, and its end.
    rest: (Duration, Instant),
}

impl Rivalry {
    /// Notes that a rival was starting.
    pub fn wait(&mut self, now: Instant) {
        self.waited = Some((self.waits_since(now), now));
    }

    /// Notes that this proposer was outbid.
    pub fn lose(&mut self, now: Instant) {
        self.yields_until = now + YIELDS_FOR;
    }

    /// Notes that a round has failed because its requests did not reach owners that are up, or its disk has failed.
    pub fn miss(&mut self, now: Instant) {
        let (last, end) = self.rest;
        let rest = if now.since(end) < REST_GAP_MAX { last * 2 } else { Duration::ZERO };
        let rest = rest.clamp(REST_MIN, REST_MAX);
        self.rest = (rest, now + rest);
    }

    /// Notes that commands were decided.
    pub fn succeed(&mut self) {
        self.rest = Default::default();
    }

    /// Whether it begins no ballot now.
    pub fn rests(&self, now: Instant) -> bool {
        now < self.rest.1
    }

    /// Whether the present wait has lasted as long as a start takes.
    pub fn has_waited(&self, now: Instant, patience: Patience, round_trip: Duration) -> bool {
        // `for_disk` covers all writes of a start. The reads get as much again.
        let start = patience.least + round_trip * START_ROUND_TRIPS + patience.for_disk * 2;
        now >= self.waits_since(now) + start
    }

    /// The task that asks whether to begin a ballot.
    pub fn volunteer(&self, now: Instant, patience: Patience, round_trip: Duration) -> Task {
        // A rival's check is no step that the acceptor notes.
        Task::Volunteer {
            more: 2 * round_trip + patience.for_disk,
            yields: !self.has_waited(now, patience, round_trip) || now < self.yields_until,
        }
    }

    fn waits_since(&self, now: Instant) -> Instant {
        self.waited.filter(|(_, last)| now.since(*last) <= WAIT_GAP_MAX).map_or(now, |it| it.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For how many tenths of a second it yields to a rival that is always starting.
    fn tenths_yielded(mut rivalry: Rivalry) -> Option<u32> {
        (0..100).find(|tenths| {
            let now = Instant::default() + Duration::from_millis(100) * *tenths;
            let task = rivalry.volunteer(
                now,
                Patience { least: Duration::from_millis(300), ..Patience::default() },
                Duration::ZERO,
            );
            rivalry.wait(now);
            matches!(task, Task::Volunteer { yields: false, .. })
        })
    }

    #[test]
    fn rests_grow_while_rounds_fail_and_end_with_a_decision() {
        let (mut rivalry, mut now) = (Rivalry::default(), Instant::default());
        let mut rest = |rivalry: &mut Rivalry| {
            rivalry.miss(now);
            let rest =
                (0..).map(Duration::from_millis).find(|it| !rivalry.rests(now + *it)).unwrap();
            now = now + rest;
            rest.as_millis()
        };
        assert_eq!(
            [(); 10].map(|()| rest(&mut rivalry)),
            [5, 10, 20, 40, 80, 160, 320, 640, 800, 800]
        );
        rivalry.succeed();
        assert_eq!(rest(&mut rivalry), 5);
    }

    #[test]
    fn a_rest_long_after_the_last_one_is_the_shortest_again() {
        let mut rivalry = Rivalry::default();
        rivalry.miss(Instant::default());
        let later = Instant::default() + REST_MIN + REST_GAP_MAX;
        rivalry.miss(later);
        assert!(rivalry.rests(later) && !rivalry.rests(later + REST_MIN));
    }

    #[test]
    fn a_rival_is_outbid_after_a_while_and_later_by_a_proposer_that_has_just_lost() {
        assert_eq!(tenths_yielded(Rivalry::default()), Some(3));
        let mut loser = Rivalry::default();
        loser.lose(Instant::default());
        assert_eq!(tenths_yielded(loser), Some(20));
    }
}
