//! When a client's next operation is due.
//!
//! In a *closed loop*, an operation is due as soon as the pipeline has room, so a slow server gets
//! fewer requests. In an *open loop*, it is due at a predetermined instant, and its latency counts
//! from then even if it is sent later. A server stall therefore shows in every operation that was
//! due during the stall. This avoids Tene's "coordinated omission".
//!
//! Instants are nanoseconds since the origin of the run.

/// When the next operation is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DueTime {
    /// Now; its latency counts from this instant.
    Since(u64),
    /// Not before this instant.
    At(u64),
    /// No operations remain.
    Over,
}

/// The pace of one client.
#[derive(Clone, Debug)]
pub struct ClientPace {
    /// The instant of the first operation and the time from one to the next; `None` in a closed
    /// loop.
    schedule: Option<OpenLoopSchedule>,
    /// Operations before this are a warm-up: they are not counted.
    counts_from: u64,
    /// No operation is due from here on.
    until: u64,
    /// The number of measured operations that remain.
    left: u64,
}

/// Instants of an open loop.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct OpenLoopSchedule {
    /// The first instant.
    pub first: f64,
    /// The time between instants.
    pub interval: f64,
}

impl ClientPace {
    /// Creates a pace that measures at most `left` operations, starting at `counts_from` and ending
    /// before `until`.
    #[must_use]
    pub fn new(
        schedule: Option<OpenLoopSchedule>,
        counts_from: u64,
        until: u64,
        left: u64,
    ) -> Self {
        Self { schedule, counts_from, until, left }
    }

    /// Takes the next operation, if it is due.
    #[inline]
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is time")]
    pub fn next(&mut self, now: u64) -> DueTime {
        let at = match &mut self.schedule {
            None => now,
            Some(schedule) => {
                let at = schedule.first as u64;
                if at > now && at < self.until && self.left > 0 {
                    return DueTime::At(at);
                }
                schedule.first += schedule.interval;
                at
            }
        };
        if at >= self.until || self.left == 0 {
            return DueTime::Over;
        }
        if self.counts(at) {
            self.left -= 1;
        }
        DueTime::Since(at)
    }

    /// Whether no operations remain.
    #[must_use]
    pub fn is_over(&self, now: u64) -> bool {
        now >= self.until || self.left == 0
    }

    /// Whether the pace ends regardless of how many operations have run.
    #[must_use]
    pub fn has_end(&self) -> bool {
        self.until < u64::MAX
    }

    /// Whether an operation that was due at this instant counts.
    #[inline]
    #[must_use]
    pub fn counts(&self, at: u64) -> bool {
        at >= self.counts_from
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn a_closed_loop_is_always_due_until_it_is_over() {
        let mut pace = ClientPace::new(None, 0, SECOND, u64::MAX);
        assert_eq!(pace.next(5), DueTime::Since(5));
        assert_eq!(pace.next(SECOND - 1), DueTime::Since(SECOND - 1));
        assert_eq!(pace.next(SECOND), DueTime::Over);
    }

    #[test]
    fn a_warm_up_takes_nothing_from_the_count() {
        let mut pace = ClientPace::new(None, 10, u64::MAX, 1);
        assert_eq!(pace.next(0), DueTime::Since(0));
        assert!(!pace.counts(0));
        assert_eq!(pace.next(10), DueTime::Since(10));
        assert_eq!(pace.next(11), DueTime::Over);
    }

    #[test]
    fn an_open_loop_that_fell_behind_counts_from_when_it_was_due() {
        let schedule = OpenLoopSchedule { first: 100.0, interval: 50.0 };
        let mut pace = ClientPace::new(Some(schedule), 0, 1_000, u64::MAX);
        assert_eq!(pace.next(0), DueTime::At(100));
        assert_eq!(pace.next(220), DueTime::Since(100));
        assert_eq!(pace.next(220), DueTime::Since(150));
        assert_eq!(pace.next(220), DueTime::Since(200));
        assert_eq!(pace.next(220), DueTime::At(250));
        let taken = (0..).take_while(|_| pace.next(5_000) != DueTime::Over).count();
        assert_eq!(taken, 15, "250, 300, .. 950");
    }
}
