//! Replay protection: remembers which datagrams were received.
//!
//! At each start a sender picks a random number, its *run*, and then counts the datagrams that it
//! sends. A receiver records which recent counts it has seen for each run. It can eventually forget
//! a run, because a datagram also carries the sender's clock and old datagrams are rejected.
//! Neither side therefore needs to persist anything across restarts. A receiver that has just
//! started knows no runs, so a recorded datagram could be replayed to it for up to
//! `clock_skew_max_ms`. Such a datagram is either addressed to the receiver's previous identity,
//! and foca drops it, or asks for a response, which is harmless.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::actor::Wall;

/// How far a datagram may fall behind later ones of its sender, in datagrams.
const WINDOW: u64 = 1_024;

/// The recently seen runs.
pub(super) struct ReplayGuard {
    skew_max: Duration,
    runs: BTreeMap<u64, ReplayWindow>,
}

struct ReplayWindow {
    /// The highest count received.
    highest: u64,
    /// Bit `count % WINDOW`: whether that count was received.
    seen: [u64; (WINDOW / 64) as usize],
    heard_at: Wall,
}

/// Why a correctly signed datagram is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplayRejection {
    /// The datagram was already received, or too many later ones were.
    Replayed,
    /// Its timestamp is too far from this node's clock.
    Stale,
}

impl ReplayGuard {
    pub(super) fn new(skew_max: Duration) -> Self {
        Self { skew_max, runs: BTreeMap::new() }
    }

    /// Records or rejects the datagram with this run and count, sent at `sent`.
    pub(super) fn note(
        &mut self,
        now: Wall,
        run: u64,
        count: u64,
        sent: Wall,
    ) -> Result<(), ReplayRejection> {
        if u128::from(now.0.abs_diff(sent.0)) > self.skew_max.as_millis() {
            return Err(ReplayRejection::Stale);
        }
        if !self.runs.contains_key(&run) {
            self.forget(now);
        }
        let run = self.runs.entry(run).or_insert(ReplayWindow {
            highest: 0,
            seen: ReplayWindow::NONE,
            heard_at: now,
        });
        run.note(count)?;
        run.heard_at = now;
        Ok(())
    }

    /// Forgets runs whose received datagrams are all too old to be replayed.
    fn forget(&mut self, now: Wall) {
        let skew_max = self.skew_max;
        self.runs.retain(|_, run| now <= run.heard_at.after(skew_max * 2));
    }
}

impl ReplayWindow {
    const NONE: [u64; (WINDOW / 64) as usize] = [0; (WINDOW / 64) as usize];

    fn note(&mut self, count: u64) -> Result<(), ReplayRejection> {
        if count.saturating_add(WINDOW) <= self.highest {
            return Err(ReplayRejection::Replayed);
        }
        if count > self.highest.saturating_add(WINDOW) {
            self.seen = Self::NONE;
        } else {
            (self.highest + 1..=count).for_each(|fresh| self.set(fresh, false));
        }
        self.highest = self.highest.max(count);
        if self.is_seen(count) {
            return Err(ReplayRejection::Replayed);
        }
        self.set(count, true);
        Ok(())
    }

    fn is_seen(&self, count: u64) -> bool {
        let bit = count % WINDOW;
        self.seen[(bit / 64) as usize] & (1 << (bit % 64)) != 0
    }

    fn set(&mut self, count: u64, is_seen: bool) {
        let bit = count % WINDOW;
        let (word, mask) = (&mut self.seen[(bit / 64) as usize], 1 << (bit % 64));
        *word = if is_seen { *word | mask } else { *word & !mask };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Wall = Wall(1_000_000);

    fn heard() -> ReplayGuard {
        ReplayGuard::new(Duration::from_secs(10))
    }

    #[test]
    fn nothing_is_heard_twice_whatever_the_order() {
        let mut heard = heard();
        let counts = [0, 3, 1, 2, 1_000, 999, 5_000, 4_900, 5_001];
        for count in counts {
            assert_eq!(heard.note(NOW, 7, count, NOW), Ok(()), "{count}");
        }
        for count in counts {
            assert_eq!(heard.note(NOW, 7, count, NOW), Err(ReplayRejection::Replayed), "{count}");
        }
    }

    #[test]
    fn what_fell_behind_the_window_is_not_heard() {
        let mut heard = heard();
        heard.note(NOW, 7, WINDOW, NOW).unwrap();
        assert_eq!(heard.note(NOW, 7, 0, NOW), Err(ReplayRejection::Replayed));
        assert_eq!(heard.note(NOW, 7, 1, NOW), Ok(()));
    }

    #[test]
    fn a_sender_that_starts_again_counts_from_zero() {
        let mut heard = heard();
        heard.note(NOW, 7, 99, NOW).unwrap();
        assert_eq!(heard.note(NOW, 8, 0, NOW), Ok(()));
    }

    #[test]
    fn clocks_may_lie_apart_so_far_and_no_further() {
        let mut heard = heard();
        for sent in [990_000, 1_010_000] {
            assert_eq!(heard.note(NOW, sent, 0, Wall(sent)), Ok(()));
        }
        for sent in [989_999, 1_010_001] {
            assert_eq!(heard.note(NOW, 7, 0, Wall(sent)), Err(ReplayRejection::Stale));
        }
    }

    #[test]
    fn a_run_is_forgotten_only_when_all_it_said_is_stale() {
        let mut heard = heard();
        // The sender's clock is ahead by the maximum skew.
        let sent = Wall(1_010_000);
        heard.note(NOW, 7, 0, sent).unwrap();
        for later in (1_000_000..1_040_000).step_by(1_000).map(Wall) {
            heard.note(later, later.0, 0, later).unwrap();
            assert!(heard.note(later, 7, 0, sent).is_err(), "{later:?}");
        }
        assert!(!heard.runs.contains_key(&7));
    }
}
