//! What one node knows of one budget: its share, or a refusal that it may repeat.
//!
//! A hit that the holder cannot decide goes to the owners, and never waits for another. One at a time
//! also asks for a share, as large as the recent demand. So a rare key has none, and a busy key's shares
//! double until they reach what the slack allows.

use std::time::Duration;

use peer_ring_core::actor::Instant;
use peer_ring_core::planted;

use crate::app::{Action, Answer, Settlement, Share};
use crate::decision::Decision;
use crate::limit::{Limit, Mode};

/// A settlement that has no answer is sent again after this time.
const RESENT_AFTER: Duration = Duration::from_secs(1);
/// How much longer an idle holder is kept while a settlement has no answer.
const GIVEN_UP_AFTER: Duration = Duration::from_secs(120);

/// One node's part in one budget whose limit is not exact. Times are those of the monotonic clock.
#[derive(Clone, Debug)]
pub struct Holder {
    limit: Limit,
    share: Option<Held>,
    refusal: Option<Refusal>,
    /// The shares that it has closed, until the owners confirm that.
    closed: Vec<Settlement>,
    settles_at: Instant,
    /// Until when it waits for the share that it has asked for.
    asks_until: Instant,
    /// The cost of the hits in the last lease, and in this one.
    demand: [u64; 2],
    demand_since: Instant,
}

#[derive(Clone, Copy, Debug)]
struct Held {
    share: Share,
    used: u64,
    told: Told,
}

#[derive(Clone, Copy, Debug)]
struct Refusal {
    cost: u64,
    told: Told,
}

/// A decision of the owners, and how long it holds.
#[derive(Clone, Copy, Debug)]
struct Told {
    decision: Decision,
    heard_at: Instant,
    until: Instant,
}

/// What becomes of a hit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Turn {
    /// The node has decided.
    Decided(Decision),
    /// Send this to the owners, and pass their answer to [`Holder::take_answer`].
    Ask(Errand),
}

/// An action that a holder sends to the owners.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Errand {
    /// The action.
    pub action: Action,
    sent_at: Instant,
}

impl Holder {
    /// A holder without a share.
    #[must_use]
    pub fn new(limit: Limit, now: Instant) -> Self {
        let (share, refusal, closed) = (None, None, Vec::new());
        Self {
            limit,
            share,
            refusal,
            closed,
            settles_at: now,
            asks_until: now,
            demand: [0; 2],
            demand_since: now,
        }
    }

    /// The limit of its last hit.
    #[must_use]
    pub fn limit(&self) -> &Limit {
        &self.limit
    }

    /// How much it may still admit.
    #[must_use]
    pub fn unused(&self) -> u64 {
        self.share.map_or(0, |held| held.share.amount - held.used)
    }

    /// Decides on a hit if it can. `clock` is read after the decision, so that a process which was
    /// paused meanwhile gives no answer from a share that has ended.
    pub fn hit(&mut self, limit: &Limit, cost: u64, clock: impl FnOnce() -> Instant) -> Turn {
        if *limit != self.limit {
            self.close();
            self.limit = limit.clone();
        }
        let has_room = cost <= self.unused();
        let now = clock();
        let want = self.count(cost, now);
        if let Some(Held { share, used, told }) = &mut self.share
            && has_room
            && (now < told.until || planted!("share-never-ends"))
        {
            *used += cost;
            return Turn::Decided(with_share(limit, told.aged(now), share, *used));
        }
        let refusal =
            self.refusal.filter(|it| cost >= it.cost && cost <= limit.burst && now < it.told.until);
        if let Some(refusal) = refusal {
            return Turn::Decided(refusal.told.aged(now));
        }
        self.close_share();
        let action = if now < self.asks_until {
            Action::hit(cost)
        } else {
            let want = want.min(limit.slack);
            self.asks_until = if want > 0 { now + limit.lease() } else { now };
            self.settles_at = now + RESENT_AFTER;
            Action::Hit { cost, want, settled: self.closed.clone() }
        };
        Turn::Ask(Errand { action, sent_at: now })
    }

    /// Takes the owners' answer to an errand with `limit`. Returns the decision for the client.
    pub fn take_answer(
        &mut self,
        limit: &Limit,
        errand: &Errand,
        answer: Answer,
        now: Instant,
    ) -> Decision {
        let Answer { decision, share } = answer;
        // The time of a share begins before the owners gave it, and is cut for clocks that run slow.
        let begun = if planted!("share-timed-from-its-arrival") { now } else { errand.sent_at };
        let told = |lasts: Duration| Told { decision, heard_at: now, until: begun + lasts * 7 / 8 };
        if let Action::Hit { settled, .. } | Action::Settle(settled) = &errand.action {
            self.closed.retain(|it| !settled.contains(it));
        }
        if self.closed.is_empty() {
            self.settles_at = now;
        }
        let Action::Hit { cost, want, .. } = errand.action else { return decision };
        if want > 0 {
            self.asks_until = now;
        }
        if let Some(share) = share {
            self.close();
            self.share = Some(Held { share, used: 0, told: told(share.lasts) });
        }
        if *limit != self.limit {
            self.close();
        } else if let Some(wait) = decision.retry_after {
            self.refusal = Some(Refusal { cost, told: told(wait.min(limit.lease())) });
        }
        share.map_or(decision, |share| with_share(limit, decision, &share, 0))
    }

    /// Closes a share that has ended. Returns the settlements that are due.
    pub fn tick(&mut self, now: Instant) -> Option<Errand> {
        if self.share.is_some_and(|held| now >= held.told.until) {
            self.close_share();
        }
        if now < self.settles_at { None } else { self.settle(now) }
    }

    /// Returns all settlements that the owners have not confirmed.
    pub fn settle(&mut self, now: Instant) -> Option<Errand> {
        let action = (!self.closed.is_empty()).then(|| Action::Settle(self.closed.clone()))?;
        self.settles_at = now + RESENT_AFTER;
        Some(Errand { action, sent_at: now })
    }

    /// Stops deciding, until the owners say more.
    pub fn close(&mut self) {
        self.close_share();
        self.refusal = None;
    }

    /// Whether it can be dropped.
    #[must_use]
    pub fn is_idle(&self, now: Instant) -> bool {
        let patience = if self.closed.is_empty() { Duration::ZERO } else { GIVEN_UP_AFTER };
        self.share.is_none() && now.since(self.demand_since) > self.limit.lease() * 2 + patience
    }

    fn close_share(&mut self) {
        let Some(Held { share, used, .. }) = self.share else { return };
        self.closed.push(Settlement { ticket: share.ticket, used });
        planted!("share-used-after-its-return", self.share = None, {});
    }

    /// Adds a hit to the demand. Returns the demand before it.
    fn count(&mut self, cost: u64, now: Instant) -> u64 {
        let (age, lease) = (now.since(self.demand_since), self.limit.lease());
        if age >= lease {
            self.demand = [if age < lease * 2 { self.demand[1] } else { 0 }, 0];
            self.demand_since = now;
        }
        let [last, this] = self.demand;
        self.demand[1] = this.saturating_add(cost);
        last.max(this)
    }
}

/// The owners' decision, with what is left after `used` of a share.
fn with_share(limit: &Limit, decision: Decision, share: &Share, used: u64) -> Decision {
    let paid = if limit.mode == Mode::Leased { share.amount } else { 0 };
    Decision { remaining: (decision.remaining + paid).saturating_sub(used), ..decision }
}

impl Told {
    fn aged(&self, now: Instant) -> Decision {
        let less = |time: Duration| time.saturating_sub(now.since(self.heard_at));
        let Decision { retry_after, reset_after, .. } = self.decision;
        Decision {
            retry_after: retry_after.map(less),
            reset_after: less(reset_after),
            ..self.decision
        }
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;

    use super::*;
    use crate::budget::Budget;
    use crate::limit::tests::parse;

    struct Node {
        holder: Holder,
        budget: Budget,
        errands: u64,
    }

    fn ms(millis: u64) -> Instant {
        Instant(millis * 1_000_000)
    }

    impl Node {
        fn new(limit: &str) -> Self {
            let limit = parse(limit).unwrap();
            Self { budget: Budget::new(&limit), holder: Holder::new(limit, ms(0)), errands: 0 }
        }

        fn send(&mut self, errand: &Errand, at: u64) -> Decision {
            let limit = self.holder.limit.clone();
            let (answer, _) = self.budget.apply(&limit, &errand.action, Wall(at));
            self.errands += 1;
            self.holder.take_answer(&limit, errand, answer, ms(at))
        }

        fn hit(&mut self, at: u64) -> Decision {
            match self.holder.hit(&self.holder.limit.clone(), 1, || ms(at)) {
                Turn::Decided(decision) => decision,
                Turn::Ask(errand) => self.send(&errand, at),
            }
        }
    }

    #[test]
    fn a_busy_key_gets_all_of_its_limit_for_few_errands() {
        for mode in ["leased", "global"] {
            let mut node = Node::new(&format!("limit=10000 period=1m mode={mode}"));
            let hits: Vec<_> = (0..20_000).map(|hit| node.hit(hit / 100)).collect();
            assert!(
                hits[..10_000]
                    .iter()
                    .rev()
                    .zip(0..)
                    .all(|(it, left)| !it.is_over && it.remaining == left)
            );
            assert!(hits[10_000..].iter().all(|it| it.is_over && it.retry_after.is_some()));
            assert!(node.errands < 50, "{}", node.errands);
        }
    }

    #[test]
    fn a_rare_key_has_no_share() {
        let mut node = Node::new("limit=100 period=1m mode=leased");
        for at in [0, 3_000, 6_000] {
            assert!(!node.hit(at).is_over && node.holder.unused() == 0);
        }
        assert!(node.holder.is_idle(ms(8_001)));
    }

    #[test]
    fn a_share_ends_early_and_is_settled_until_that_is_confirmed() {
        let mut node = Node::new("limit=100 period=1m mode=leased");
        assert!((0..4).all(|_| !node.hit(0).is_over) && node.holder.unused() == 3);
        assert_eq!(node.holder.tick(ms(874)), None);
        let lost = node.holder.tick(ms(875)).unwrap();
        assert_eq!((node.holder.unused(), node.holder.tick(ms(1_874))), (0, None));
        let again = node.holder.tick(ms(1_875)).unwrap();
        assert!(again.action == lost.action && !node.holder.is_idle(ms(9_000)));
        assert_eq!(node.send(&again, 1_875).remaining, 96);
        assert!(node.holder.is_idle(ms(9_000)));
    }

    #[test]
    fn a_share_of_another_limit_decides_nothing() {
        let mut node = Node::new("limit=100 period=1m mode=leased");
        assert!((0..4).all(|_| !node.hit(0).is_over));
        let lowered = parse("limit=2 period=1m mode=leased").unwrap();
        assert!(matches!(node.holder.hit(&lowered, 1, || ms(1)), Turn::Ask(_)));
    }

    #[test]
    fn a_refusal_is_repeated_for_a_lease_and_no_lower_cost() {
        let mut node = Node::new("limit=3 period=1h mode=leased");
        let limit = node.holder.limit.clone();
        assert!(!node.hit(0).is_over);
        let Turn::Ask(errand) = node.holder.hit(&limit, 3, || ms(0)) else {
            panic!("it has no share")
        };
        assert!(node.send(&errand, 0).is_over);
        let is_local = |holder: &Holder, cost, at| {
            matches!(holder.clone().hit(&limit, cost, || ms(at)), Turn::Decided(_))
        };
        assert_eq!(
            [(3, 800), (2, 800), (3, 900)].map(|(cost, at)| is_local(&node.holder, cost, at)),
            [true, false, false]
        );
        node.holder.close();
        assert!(!is_local(&node.holder, 3, 1));
    }

    #[test]
    fn a_late_answer_brings_no_share_of_an_earlier_limit_and_confirms_only_its_own() {
        let mut node = Node::new("limit=100 period=1m mode=leased");
        let (earlier, lowered) =
            (node.holder.limit.clone(), parse("limit=50 period=1m mode=leased").unwrap());
        assert!(!node.hit(0).is_over);
        let Turn::Ask(errand) = node.holder.hit(&earlier, 1, || ms(0)) else {
            panic!("it has no share")
        };
        let (answer, _) = node.budget.apply(&earlier, &errand.action, Wall(0));
        node.holder.hit(&lowered, 1, || ms(0));
        let _ = node.holder.take_answer(&earlier, &errand, answer, ms(0));
        assert!(answer.share.is_some() && node.holder.unused() == 0);
        let _ = node.holder.take_answer(&earlier, &errand, Answer::default(), ms(0));
        assert!(node.holder.settle(ms(0)).is_some());
    }
}
