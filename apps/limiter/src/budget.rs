//! One key's record: its meter, and the shares that nodes have of it.
//!
//! The bound on the error rests on one rule: the open shares add up to at most the limit's slack. A share
//! is open until its node settles it. If that node is gone, it stays open for as long as its hits could
//! count. So dead nodes use up the slack, and then the owners decide on every hit.
//!
//! A bucket reserves a leased share, and begins to regain it when it is settled. So it may lack both the shares that are open,
//! and those that were open when it would have been full. Its leased shares therefore get half of the slack.

use std::time::Duration;

use peer_ring_core::actor::Wall;
use peer_ring_core::planted;
use serde::{Deserialize, Serialize};

use crate::app::{Action, Answer, Settlement, Share};
use crate::decision::{Decision, Ticket};
use crate::limit::{Algorithm, Limit, Mode};
use crate::meter::Meter;

/// The most open shares, which bounds the size of a record.
const SHARES_MAX: usize = 128;
/// For at least so long after the notice that costs come late, refused ones count. It is stored for twice that.
const LATE_FOR_MS: u64 = 15 * 60_000;

/// It is stored, so its fields must stay as they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// The budget's clock: the latest time of any owner that has changed it.
    now: u64,
    serial: u64,
    meter: Meter,
    shares: Vec<OpenShare>,
}

/// One with the serial zero has no amount, and marks that costs come late.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct OpenShare {
    ticket: Ticket,
    amount: u64,
    /// Whether the meter has counted it in advance.
    is_paid: bool,
    until: u64,
}

impl Budget {
    pub fn new(limit: &Limit) -> Self {
        Self { now: 0, serial: 0, meter: Meter::new(limit), shares: Vec::new() }
    }

    /// Carries out an action at the time `wall`. Also returns whether the budget must be stored.
    pub fn apply(&mut self, limit: &Limit, action: &Action, wall: Wall) -> (Answer, bool) {
        if *action == Action::Reset {
            *self = Self { serial: self.serial, ..Self::new(limit) };
        }
        self.now = if planted!("budget-clock-goes-back") { wall.0 } else { self.now.max(wall.0) };
        let now = self.now;
        let reserved = self.shares.iter().filter(|it| it.is_paid).map(|it| it.amount).sum();
        self.meter.advance(limit, now, reserved);
        self.shares.retain(|share| share.until > now);
        let mut answer = Answer::default();
        let has_changed = match action {
            Action::Hit { cost, want, settled } => {
                let has_settled = self.settle(limit, settled);
                let needed = u64::from(settled.contains(&Settlement::COSTS_COME_LATE)).max(*cost);
                answer.decision = self.decide(limit, needed);
                let is_late = answer.decision.is_over && *cost > 0 && self.costs_come_late();
                if is_late {
                    self.charge_late(limit, *cost);
                    // So no node repeats this refusal by itself.
                    answer.decision.retry_after = None;
                } else if !answer.decision.is_over {
                    self.admit(limit, *cost, &mut answer.decision);
                    answer.share = self.share(limit, *want);
                }
                let is_counted = is_late || !answer.decision.is_over && *cost > 0;
                has_settled || answer.share.is_some() || is_counted
            }
            Action::Peek { cost } => {
                answer.decision = self.decide(limit, *cost);
                false
            }
            Action::Settle(settled) => self.settle(limit, settled),
            Action::Refund { .. } if limit.algorithm == Algorithm::Concurrency => false,
            Action::Refund { cost } => {
                self.meter.refund(limit, now, *cost);
                true
            }
            Action::Release(slot) => {
                answer.decision.is_over = !self.meter.release(slot.at.0, slot.serial);
                !answer.decision.is_over
            }
            Action::Reset => true,
        };
        let decision = &mut answer.decision;
        (decision.at, decision.is_shadow) = (Wall(now), limit.is_shadow);
        decision.remaining = self.meter.room(limit, now);
        decision.reset_after = Duration::from_millis(self.meter.wait_for(limit, now, limit.burst));
        (answer, has_changed)
    }

    /// Whether nothing counts at the time `wall`, and no share is open.
    pub fn is_empty(&mut self, limit: &Limit, wall: Wall) -> bool {
        self.apply(limit, &Action::Peek { cost: 0 }, wall);
        self.meter.used(limit, self.now) == 0 && self.shares.is_empty()
    }

    /// From when it is as good as a new one.
    pub fn idle_at(&self, limit: &Limit) -> Wall {
        let whole_at = self.now.saturating_add(self.meter.wait_for(limit, self.now, limit.burst));
        Wall(self.shares.iter().map(|share| share.until).fold(whole_at, u64::max))
    }

    fn decide(&self, limit: &Limit, cost: u64) -> Decision {
        let is_over = cost > self.meter.room(limit, self.now);
        let wait = || Duration::from_millis(self.meter.wait_for(limit, self.now, cost));
        let retry_after = (is_over && cost <= limit.burst).then(wait);
        Decision { is_over, retry_after, ..Decision::default() }
    }

    fn admit(&mut self, limit: &Limit, cost: u64, decision: &mut Decision) {
        if self.meter.room(limit, self.now) > 0 {
            self.meter.adopt(limit, self.now);
        }
        if limit.algorithm == Algorithm::LeakyBucket && !limit.is_shadow {
            decision.delay =
                Duration::from_millis(self.meter.wait_for(limit, self.now, limit.burst));
        }
        decision.slot =
            (limit.algorithm == Algorithm::Concurrency && cost > 0).then(|| self.ticket());
        self.meter.charge(limit, self.now, cost, decision.slot.map_or(0, |slot| slot.serial));
    }

    fn costs_come_late(&self) -> bool {
        self.shares.iter().any(|share| share.ticket.serial == 0)
    }

    /// Counts a cost for which there is no room, up to a debt of one burst.
    fn charge_late(&mut self, limit: &Limit, cost: u64) {
        let allowed = (2 * limit.burst).saturating_sub(self.meter.used(limit, self.now));
        self.meter.charge(limit, self.now, cost.min(allowed), 0);
    }

    /// Takes a [notice](Settlement). Returns whether it has changed anything.
    fn take_notice(&mut self, limit: &Limit, notice: &Settlement) -> bool {
        if limit.algorithm == Algorithm::Concurrency {
            return false;
        }
        if *notice != Settlement::COSTS_COME_LATE {
            // A late cost is that of a request which was served.
            let is_undone = !self.costs_come_late();
            if is_undone {
                // Overlapping hits would each be taken to have drained meanwhile, so together they would empty the bucket.
                let drains = matches!(self.meter, Meter::Cells { .. });
                let at = notice.ticket.at.0.saturating_add(if drains { limit.lease_ms } else { 0 });
                self.meter.undo(limit, self.now, notice.used, at);
            }
            return is_undone;
        }
        self.shares.retain(|it| it.ticket.serial > 0 || it.until >= self.now + LATE_FOR_MS);
        let is_new = !self.costs_come_late();
        if is_new {
            let (ticket, until) = (notice.ticket, self.now + 2 * LATE_FOR_MS);
            self.shares.push(OpenShare { ticket, amount: 0, is_paid: false, until });
        }
        is_new
    }

    /// Opens a share of up to `want`. It leaves half of what is free to other nodes.
    fn share(&mut self, limit: &Limit, want: u64) -> Option<Share> {
        let open: u64 = self.shares.iter().map(|share| share.amount).sum();
        let open = if planted!("slack-for-each-share") { 0 } else { open };
        let is_paid = limit.mode == Mode::Leased;
        let slack = if is_paid && self.meter.is_bucket() { limit.slack / 2 } else { limit.slack };
        let free = slack.saturating_sub(open).min(self.meter.room(limit, self.now));
        let amount = want.min(free.div_ceil(2));
        if amount == 0 || self.shares.len() >= SHARES_MAX {
            return None;
        }
        let lease_end = self.now + limit.lease_ms;
        let until = self.meter.end().unwrap_or_else(|| {
            let periods = limit.burst.div_ceil(limit.count.max(1)).max(2);
            lease_end.saturating_add(periods.saturating_mul(limit.period_ms()))
        });
        let until = if planted!("lost-share-is-forgotten") { until.min(lease_end) } else { until };
        let ticket = self.ticket();
        self.shares.push(OpenShare { ticket, amount, is_paid, until });
        self.meter.charge(limit, self.now, if is_paid { amount } else { 0 }, 0);
        let end =
            if planted!("share-outlives-its-window") { lease_end } else { lease_end.min(until) };
        Some(Share { ticket, amount, lasts: Duration::from_millis(end - self.now) })
    }

    /// Closes those of the shares that are open, and takes the notices. Returns whether anything has changed.
    fn settle(&mut self, limit: &Limit, settled: &[Settlement]) -> bool {
        let mut has_changed = false;
        for settlement @ Settlement { ticket, used } in settled {
            if ticket.serial == 0 {
                has_changed |= self.take_notice(limit, settlement);
                continue;
            }
            let Some(place) = self.shares.iter().position(|it| it.ticket == *ticket) else {
                continue;
            };
            let OpenShare { amount, is_paid, .. } = self.shares[place];
            planted!("share-returned-twice", _ = self.shares.remove(place), {});
            let is_reserved =
                planted!("share-returned-less-the-gain", self.meter.is_bucket(), false);
            let unused = amount.saturating_sub(*used);
            match is_paid {
                true if is_reserved => self.meter.refund(limit, self.now, unused),
                true => self.meter.undo(limit, self.now, unused, ticket.at.0),
                false if planted!("count-is-not-merged") => {}
                // The share may be from a larger limit.
                false => self.meter.charge(limit, self.now, amount.min(*used).min(limit.burst), 0),
            }
            has_changed = true;
        }
        has_changed
    }

    fn ticket(&mut self) -> Ticket {
        self.serial += 1;
        Ticket { at: Wall(self.now), serial: self.serial }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limit::tests::parse;

    struct Key(Limit, Budget);

    impl Key {
        fn new(limit: &str) -> Self {
            let limit = parse(limit).unwrap();
            Self(limit.clone(), Budget::new(&limit))
        }

        fn apply(&mut self, at: u64, action: Action) -> Answer {
            self.1.apply(&self.0, &action, Wall(1_000_000 + at)).0
        }

        fn hit(&mut self, at: u64, cost: u64, want: u64) -> Answer {
            self.apply(at, Action::Hit { cost, want, settled: Vec::new() })
        }

        fn settle(&mut self, at: u64, share: Share, used: u64) -> u64 {
            self.apply(at, Action::Settle(vec![Settlement { ticket: share.ticket, used }]))
                .decision
                .remaining
        }
    }

    #[test]
    fn a_leased_share_is_paid_first_and_returned_once() {
        let mut key = Key::new("limit=100 period=10s mode=leased slack=20");
        let Answer { decision, share } = key.hit(0, 1, 50);
        assert_eq!((decision.remaining, share.unwrap().amount), (89, 10));
        assert_eq!([0, 1].map(|at| key.settle(at, share.unwrap(), 4)), [95, 95]);
    }

    #[test]
    fn a_bucket_reserves_a_leased_share_from_half_of_the_slack_and_gets_its_rest_back() {
        for algorithm in ["gcra", "token-bucket"] {
            let mut key = Key::new(&format!(
                "limit=100 period=1s mode=leased slack=40 lease=10s algorithm={algorithm}"
            ));
            let share = key.hit(0, 1, 50).share.unwrap();
            assert_eq!(share.amount, 10);
            assert_eq!(key.hit(5_000, 50, 0).decision.remaining, 40, "{algorithm}");
            assert_eq!(key.settle(5_000, share, 4), 46, "{algorithm}");
        }
    }

    #[test]
    fn once_costs_come_late_a_refused_one_counts_up_to_a_debt_of_one_burst() {
        let mut key = Key::new("limit=100 period=100s algorithm=gcra");
        let check = || Action::Hit { cost: 0, want: 0, settled: vec![Settlement::COSTS_COME_LATE] };
        assert_eq!([90, 30].map(|cost| key.hit(0, cost, 0).decision.remaining), [10, 10]);
        assert!(!key.apply(0, check()).decision.is_over);
        assert!(!key.1.apply(&key.0, &check(), Wall(0)).1, "the notice is stored again");
        assert_eq!(key.hit(0, 30, 0).decision.retry_after, None);
        key.apply(0, Action::Settle(vec![Settlement::undoing(Wall(1_000_000), 90)]));
        let wait = |key: &mut Key| key.apply(0, check()).decision.retry_after.unwrap().as_secs();
        assert_eq!(wait(&mut key), 21);
        key.hit(0, u64::MAX, 0);
        assert_eq!(wait(&mut key), 101);
        assert!(!key.hit(0, 0, 0).decision.is_over, "an ordinary hit of no cost needs no room");
        assert_eq!(key.hit(2 * LATE_FOR_MS, 101, 0).decision.remaining, 100);
    }

    #[test]
    fn overlapping_hits_that_are_undone_within_a_lease_leave_a_bucket_full() {
        let mut key = Key::new("limit=100 period=1s algorithm=gcra");
        let hits = [0; 50].map(|at| key.hit(at, 1, 0).decision.at);
        let notices = hits.map(|at| Settlement::undoing(at, 1));
        assert_eq!(key.apply(20, Action::Settle(notices.into())).decision.remaining, 100);
        key.hit(5_000, 100, 0);
        assert_eq!(key.apply(5_000, Action::Settle(notices.into())).decision.remaining, 0);
    }

    #[test]
    fn an_undone_hit_frees_nothing_in_a_later_window() {
        let mut key = Key::new("limit=10 period=1s");
        let undo = |key: &mut Key, now, hit: Answer| {
            let notice = Settlement::undoing(hit.decision.at, 3);
            key.apply(now, Action::Settle(vec![notice])).decision.remaining
        };
        let [earlier, later] = [999, 1_000].map(|at| key.hit(at, 3, 0));
        assert_eq!([undo(&mut key, 1_001, earlier), undo(&mut key, 1_001, later)], [7, 10]);
    }

    #[test]
    fn a_global_share_is_counted_when_it_is_settled() {
        let mut key = Key::new("limit=100 period=10s mode=global slack=20");
        let Answer { decision, share } = key.hit(0, 1, 50);
        assert_eq!(decision.remaining, 99);
        assert_eq!([0, 1].map(|at| key.settle(at, share.unwrap(), 4)), [95, 95]);
    }

    #[test]
    fn lost_shares_use_up_the_slack_until_their_window_ends() {
        let mut key = Key::new("limit=100 period=10s mode=leased slack=7");
        let shares = [0, 2_000, 9_900, 9_950, 10_000].map(|at| key.hit(at, 1, 50).share);
        let shares = shares.map(|share| share.map(|it| (it.amount, it.lasts.as_millis())));
        assert_eq!(
            shares,
            [Some((4, 1_000)), Some((2, 1_000)), Some((1, 100)), None, Some((4, 1_000))]
        );
    }

    #[test]
    fn a_slow_clock_does_not_open_the_last_window_again() {
        let mut key = Key::new("limit=1 period=1s");
        let are_over = [999, 1_000, 998].map(|at| key.hit(at, 1, 0).decision.is_over);
        assert_eq!(are_over, [false, false, true]);
    }

    #[test]
    fn a_slot_is_free_after_its_release_or_its_period() {
        let mut key = Key::new("limit=2 period=1s algorithm=concurrency");
        let [first, second, third] = [0, 0, 10].map(|at| key.hit(at, 1, 0).decision);
        assert_ne!(first.slot, second.slot);
        assert_eq!((third.slot, third.retry_after), (None, Some(Duration::from_millis(990))));
        let mut release = || key.apply(20, Action::Release(first.slot.unwrap())).decision.remaining;
        assert_eq!([release(), release()], [1, 1]);
        assert_eq!(key.apply(20, Action::Refund { cost: 1 }).decision.remaining, 1);
        assert_eq!(key.apply(1_000, Action::Peek { cost: 1 }).decision.remaining, 2);
    }

    #[test]
    fn another_count_keeps_what_was_used_but_no_long_debt() {
        for algorithm in ["fixed-window", "sliding-window", "gcra", "token-bucket"] {
            let limit = |count| format!("limit={count} period=1h algorithm={algorithm}");
            let mut key = Key::new(&limit(50));
            assert!(!key.hit(0, 50, 0).decision.is_over);
            key.0 = parse(&limit(100)).unwrap();
            assert_eq!(key.hit(0, 1, 0).decision.remaining, 49, "{algorithm}");
            key.0 = parse(&limit(1)).unwrap();
            assert!(key.hit(0, 1, 0).decision.retry_after.unwrap() <= Duration::from_secs(3_600));
        }
    }

    #[test]
    fn a_late_settlement_under_a_lower_limit_forgets_nothing() {
        for algorithm in ["gcra", "token-bucket"] {
            let limit = |count| {
                parse(&format!("limit={count} period=1h mode=leased slack=2 algorithm={algorithm}"))
                    .unwrap()
            };
            let mut key = Key(limit(10), Budget::new(&limit(10)));
            let share = key.hit(0, 1, 1).share.unwrap();
            key.0 = limit(1_000);
            assert!(!key.hit(0, 998, 0).decision.is_over);
            key.0 = limit(10);
            key.settle(900, share, 1);
            key.0 = limit(1_000);
            assert!(key.hit(900, 2, 0).decision.is_over, "{algorithm}");
        }
    }

    #[test]
    fn a_global_share_is_a_debt_that_keeps_the_record_and_fits_a_lower_limit() {
        let mut key = Key::new("limit=10 period=10s algorithm=gcra mode=global slack=10");
        let share = key.hit(0, 1, 5).share.unwrap();
        assert_eq!(key.1.idle_at(&key.0), Wall(1_021_000));
        assert!(!key.hit(0, 9, 0).decision.is_over);
        let hit = Action::Hit {
            cost: 1,
            want: 0,
            settled: vec![Settlement { ticket: share.ticket, used: 5 }],
        };
        let (answer, has_changed) = key.1.apply(&key.0, &hit, Wall(0));
        assert_eq!(
            (answer.decision.retry_after, has_changed),
            (Some(Duration::from_secs(6)), true)
        );

        let mut key = Key::new("limit=999999999999999 period=1d algorithm=gcra mode=global");
        let share = key.hit(0, 1, u64::MAX).share.unwrap();
        key.0 = parse("limit=1 period=1d algorithm=gcra").unwrap();
        assert!(!key.hit(1, 1, 0).decision.is_over);
        assert_eq!(key.settle(1, share, share.amount), 0);
        assert!(!key.hit(3 * 86_400_000, 1, 0).decision.is_over);
    }

    #[test]
    fn a_leaky_bucket_spaces_its_hits() {
        let mut key = Key::new("limit=10 period=1s algorithm=leaky-bucket burst=3");
        let hits = [0, 0, 30, 30].map(|at| key.hit(at, 1, 0).decision);
        assert_eq!(
            hits.map(|it| (it.is_over, it.delay.as_millis())),
            [(false, 0), (false, 100), (false, 170), (true, 0)]
        );
    }

    #[test]
    fn a_shadow_delays_no_hit() {
        let mut key = Key::new("limit=10 period=1s algorithm=leaky-bucket shadow=true");
        assert_eq!([0, 0].map(|at| key.hit(at, 1, 0).decision.delay), [Duration::ZERO; 2]);
    }

    #[test]
    fn a_cost_above_the_burst_has_no_time_to_retry() {
        let decision = Key::new("limit=3 period=1s").hit(0, u64::MAX, 0).decision;
        assert_eq!((decision.is_over, decision.retry_after, decision.remaining), (true, None, 3));
    }
}
