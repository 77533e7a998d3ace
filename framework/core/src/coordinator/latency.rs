//! How long a peer takes to answer, and when it is late.
//!
//! Jacobson, *Congestion Avoidance and Control* (1988): a smoothed mean and a smoothed deviation,
//! in integers. An answer is late after the mean and four deviations.

use std::time::Duration;

use crate::coordinator::op::Op;
use crate::coordinator::{Coordinator, Settings};
use crate::id::Seat;
use crate::view::PeerState;

/// A disk that takes this long for a write lengthens the wait for a proposer, by so many writes.
const DISK_SLOW_FROM: Duration = Duration::from_millis(5);
const DISK_WRITES: u32 = 5;

/// The response times of one peer.
#[derive(Clone, Copy, Debug, Default)]
pub struct Latency {
    mean_ns: u64,
    deviation_ns: u64,
}

impl Latency {
    /// Takes one response time into account.
    pub fn sample(&mut self, time: Duration) {
        let time = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX >> 8);
        if self.mean_ns == 0 {
            self.mean_ns = time.max(1);
            self.deviation_ns = time / 2;
            return;
        }
        let error = time.abs_diff(self.mean_ns);
        self.deviation_ns = self.deviation_ns - self.deviation_ns / 4 + error / 4;
        self.mean_ns = (self.mean_ns - self.mean_ns / 8 + time / 8).max(1);
    }

    /// The smoothed mean in nanoseconds; zero before the first sample.
    #[must_use]
    pub fn mean_ns(self) -> u64 {
        self.mean_ns
    }

    /// How long to wait before an answer is late.
    #[must_use]
    pub fn late_after(self) -> Duration {
        Duration::from_nanos(self.mean_ns.saturating_add(self.deviation_ns.saturating_mul(4)))
    }
}

/// How long a proposer may be silent, besides the time of its messages.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Patience {
    pub least: Duration,
    /// What slow disks add.
    pub for_disk: Duration,
}

impl Coordinator {
    /// The index of the replica likely to respond first, among those not passed over. Preferred
    /// replicas come first unless they are down.
    pub(super) fn fastest(
        &self,
        replicas: &[Seat],
        is_passed_over: impl Fn(u8) -> bool,
        is_preferred: impl Fn(u8) -> bool,
    ) -> Option<u8> {
        let speed = |seat: Seat| {
            if seat == self.seat {
                return (PeerState::Alive, 0);
            }
            let mean = self.latencies.get(&seat).map_or(1, |latency| latency.mean_ns());
            (self.view.health.state(seat), mean)
        };
        let rank = |index, seat| {
            let speed = speed(seat);
            (speed.0 == PeerState::Down, !is_preferred(index), speed)
        };
        let left = (0..).zip(replicas).filter(|(index, _)| !is_passed_over(*index));
        left.min_by_key(|(index, seat)| rank(*index, **seat)).map(|(index, _)| index)
    }

    /// The longest wait for an owner of `op` that needs so many `round_trips` to answer. A setting other than the default stands.
    #[inline]
    pub(super) fn hedge_after_max(&self, op: &Op, round_trips: u32) -> Duration {
        self.hedge_among(op.owners(), round_trips)
    }

    /// The same for one of `owners`.
    #[inline]
    pub(super) fn hedge_among(&self, owners: &[Seat], round_trips: u32) -> Duration {
        let is_set = self.settings.hedge_after_max != Settings::default().hedge_after_max;
        if is_set {
            return self.settings.hedge_after_max;
        }
        self.settings.hedge_after_max + self.view.health.round_trip_of_most(owners) * round_trips
    }

    /// Records that a write to the local disk took `time`.
    pub(crate) fn sample_disk(&mut self, time: Duration) {
        self.disk.sample(time);
        self.review_patience();
    }

    /// Sets how long a proposer may be silent, besides the time of its messages. Its disk is taken to be like this node's.
    /// That at most doubles the time, since this one may be the only slow one. A setting other than the default stands.
    pub(super) fn review_patience(&mut self) {
        let (least, write) =
            (self.settings.hedge_after_max / 2, Duration::from_nanos(self.disk.mean_ns()));
        let is_set = self.settings.hedge_after_max != Settings::default().hedge_after_max;
        let for_disk = if is_set || write < DISK_SLOW_FROM {
            Duration::ZERO
        } else {
            least.min(write * DISK_WRITES)
        };
        self.proposers.patience = Patience { least, for_disk };
    }

    pub(crate) fn sees_a_peer_down(&self) -> bool {
        self.view.health.peers().iter().any(|it| it.state == PeerState::Down)
    }

    /// Records that `seat` responded after `time`, or has been silent for `time`.
    pub(super) fn sample(&mut self, seat: Seat, time: Duration) {
        if seat != self.seat {
            self.latencies.entry(seat).or_default().sample(time);
        }
    }

    /// How long to wait for `seat`. Zero for the local replica, which responds at once.
    pub(super) fn late_after(&self, seat: Seat) -> Duration {
        if seat == self.seat {
            return Duration::ZERO;
        }
        let known = self.latencies.get(&seat);
        known.map_or(self.settings.hedge_after_max, |latency| latency.late_after())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_steady_peer_is_late_soon_after_its_usual_time() {
        let mut latency = Latency::default();
        for _ in 0..100 {
            latency.sample(Duration::from_millis(2));
        }
        assert!(latency.late_after() < Duration::from_millis(3));
        assert!(latency.late_after() >= Duration::from_micros(1_990));
    }

    #[test]
    fn a_jittery_peer_is_given_more_time() {
        let mut latency = Latency::default();
        for round in 0..100 {
            latency.sample(Duration::from_millis(if round % 2 == 0 { 1 } else { 9 }));
        }
        assert!(latency.late_after() > Duration::from_millis(12));
    }
}
