//! How long a proposer leaves a rival alone that is starting under its ballot.
//!
//! If each outbid the other at once, neither would ever decide a command. But an owner with a bad link may start again and
//! again. So a proposer outbids it after a while, unless it was itself outbid a moment ago.

use std::time::Duration;

use crate::actor::Instant;
use crate::change::Task;

/// How long a proposer that was outbid lets every rival finish its start.
const YIELDS_FOR: Duration = Duration::from_secs(2);
/// After this time without an attempt, a wait begins anew.
const WAIT_GAP_MAX: Duration = Duration::from_millis(250);
/// The round trips of a start: a prepare, the first batch, a check and the commands' batch.
const START_ROUND_TRIPS: u32 = 4;

#[derive(Default)]
pub(super) struct Rivalry {
    /// The first and the last time of the present wait.
    waited: Option<(Instant, Instant)>,
    yields_until: Instant,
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

    /// The task that asks whether to begin a ballot.
    pub fn volunteer(&self, now: Instant, patience: Duration, round_trip: Duration) -> Task {
        let has_waited = now >= self.waits_since(now) + patience + round_trip * START_ROUND_TRIPS;
        // A rival's check is no step that the acceptor notes.
        Task::Volunteer { more: 2 * round_trip, yields: !has_waited || now < self.yields_until }
    }

    fn waits_since(&self, now: Instant) -> Instant {
        self.waited.filter(|(_, last)| now.since(*last) <= WAIT_GAP_MAX).map_or(now, |it| it.0)
    }
}
