//! The transfer budget: a rate limit in bytes per second, and a throttle under client load.

use std::time::Duration;

use crate::actor::Instant;
use crate::handoff::transfer::{Settings, Waits};

/// The debt allowed before transfers pause, as time at the full rate.
const BURST: Duration = Duration::from_millis(50);

/// The interval between pages under client load. It ensures that a move finishes, however heavy and
/// long the load is.
const TRICKLE_PAUSE: Duration = Duration::from_millis(100);

/// Admits one page per interval.
#[derive(Debug, Default)]
pub struct TransferWindow {
    /// When the next page may go through.
    at: Instant,
}

impl TransferWindow {
    /// Whether a page may go through.
    #[must_use]
    pub fn is_open(&self, now: Instant) -> bool {
        now >= self.at
    }

    /// Records that a page goes through.
    pub fn pass(&mut self, now: Instant) {
        self.at = now + TRICKLE_PAUSE;
    }
}

/// A token bucket that may go into debt, since a page's size is unknown until it arrives.
#[derive(Debug)]
pub struct TransferBudget {
    bytes_per_second: u64,
    /// When the debt is paid off.
    paid_at: Instant,
    is_foreground_busy: bool,
    window: TransferWindow,
}

impl TransferBudget {
    /// A budget with no debt.
    #[must_use]
    pub fn new(settings: &Settings) -> Self {
        let bytes_per_second = settings.bytes_per_second.max(1);
        Self {
            bytes_per_second,
            paid_at: Instant::default(),
            is_foreground_busy: false,
            window: TransferWindow::default(),
        }
    }

    /// Sets the rate. The debt stays the same in bytes, so a higher rate pays it off sooner.
    pub fn set_rate(&mut self, now: Instant, bytes_per_second: u64) {
        let owed = self.paid_at.since(now).as_nanos() * u128::from(self.bytes_per_second);
        self.bytes_per_second = bytes_per_second.max(1);
        let nanos = u64::try_from(owed / u128::from(self.bytes_per_second)).unwrap_or(u64::MAX);
        self.paid_at = now + Duration::from_nanos(nanos);
    }

    /// Sets whether transfers are throttled because too many commands are in flight.
    pub fn set_foreground_busy(&mut self, is_busy: bool) {
        self.is_foreground_busy = is_busy;
    }

    /// Records a page that no client waits for.
    pub fn pass(&mut self, now: Instant) {
        self.window.pass(now);
    }

    /// Charges transferred bytes to the budget.
    pub fn spend(&mut self, now: Instant, bytes: u64) {
        let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(self.bytes_per_second);
        let cost = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
        self.paid_at = self.paid_at.max(now) + cost;
    }

    /// Why no page may go through now; `None` if one may. Client load does not throttle a page that
    /// clients wait for (`is_urgent`).
    #[must_use]
    pub fn closed(&self, now: Instant, is_urgent: bool) -> Option<Waits> {
        if self.is_foreground_busy && !is_urgent && !self.window.is_open(now) {
            return Some(Waits::Foreground);
        }
        (self.paid_at > now + BURST).then_some(Waits::Limit)
    }

    /// When the rate limit and, under client load, the throttle admit the next page.
    #[must_use]
    pub fn opens_at(&self) -> Instant {
        let burst = u64::try_from(BURST.as_nanos()).unwrap_or(u64::MAX);
        let paid_at = Instant(self.paid_at.0.saturating_sub(burst));
        if self.is_foreground_busy { paid_at.max(self.window.at) } else { paid_at }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_higher_rate_pays_off_an_old_debt_sooner() {
        let mut budget =
            TransferBudget::new(&Settings { bytes_per_second: 1, ..Settings::default() });
        budget.spend(Instant(0), 1_000);
        budget.set_rate(Instant(0), 1_000);
        assert_eq!(budget.paid_at, Instant(0) + Duration::from_secs(1));
    }

    fn gate(bytes_per_second: u64) -> TransferBudget {
        TransferBudget::new(&Settings { bytes_per_second, ..Settings::default() })
    }

    #[test]
    fn no_more_goes_through_in_a_second_than_allowed_but_for_one_page() {
        let mut gate = gate(1_000_000);
        let (mut now, mut bytes) = (Instant(1_000_000_000), 0);
        let end = now + Duration::from_secs(1);
        while now < end {
            match gate.closed(now, false) {
                None => {
                    gate.spend(now, 10_000);
                    bytes += 10_000;
                }
                Some(why) => {
                    assert_eq!(why, Waits::Limit);
                    now = gate.opens_at();
                }
            }
        }
        assert!((990_000..=1_070_000).contains(&bytes), "{bytes}");
    }

    #[test]
    fn while_clients_are_many_only_what_they_wait_for_goes_through_and_a_trickle() {
        let mut gate = gate(1_000);
        gate.set_foreground_busy(true);
        gate.pass(Instant(1));
        assert_eq!(gate.closed(Instant(2), false), Some(Waits::Foreground));
        assert_eq!(gate.closed(Instant(2), true), None);
        assert_eq!(gate.opens_at(), Instant(1) + TRICKLE_PAUSE);
        assert_eq!(gate.closed(gate.opens_at(), false), None);
        gate.set_foreground_busy(false);
        assert_eq!(gate.closed(Instant(2), false), None);
    }
}
