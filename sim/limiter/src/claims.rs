//! What a limit promises, checked on what clients were told.
//!
//! Hits are placed on the budget's clock; one from a share counts when the share was given. That a share is
//! used only while it lasts is checked in the simulator's own time, which no node knows.

use std::time::Duration;

use peer_ring_limiter::app::Action;
use peer_ring_limiter::{Algorithm, Limit, Mode};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::Claims;
use peer_ring_sim_core::subject::JournalOf;

use crate::Limits;

pub const OVERSHOOT: &str = "overshoot";
pub const UNDERSHOOT: &str = "undershoot";
pub const SHARE_ENDS: &str = "share ends";

/// Each claim in words.
pub const ALL: Claims = &[
    (OVERSHOOT, "no more is admitted than the algorithm allows, and the stated bound"),
    (UNDERSHOOT, "a hit is refused only when the budget is used up but for the stated bound"),
    (SHARE_ENDS, "a node admits nothing from a share that has ended"),
];

/// A hit that was decided.
#[derive(Clone, Copy)]
struct Hit {
    id: u32,
    at: u64,
    cost: u64,
    is_over: bool,
}

/// All that may have used the budget.
struct Used {
    /// In order of time.
    admitted: Vec<Hit>,
    /// The cost of the hits without an answer.
    unknown: u64,
    /// The amount of each share that a bucket has taken for used, and from when at the earliest.
    lost: Vec<(u64, u64)>,
}

pub fn check(limit: &Limit, journal: &JournalOf<Limits>) -> Result<(), Violation> {
    let period = limit.period().millis().expect("a run's period is fixed");
    let decided = journal.done().filter_map(|(entry, reply)| {
        let decision = reply.answer.decision;
        Some(Hit {
            id: entry.id,
            at: decision.at.0,
            cost: entry.call.cost?,
            is_over: decision.is_over,
        })
    });
    let (refused, mut admitted): (Vec<_>, Vec<_>) = decided.partition(|hit| hit.is_over);
    admitted.sort_by_key(|hit| hit.at);
    let unknown = journal.entries().iter().filter(|it| it.returned().is_none());
    let unknown = unknown.filter_map(|entry| entry.call.cost).sum();
    shares_end(limit, period, journal).map_err(|text| Violation::new(SHARE_ENDS, text))?;
    no_overshoot(limit, period, &admitted).map_err(|text| Violation::new(OVERSHOOT, text))?;
    let used = Used { admitted, unknown, lost: lost_shares(limit, period, journal) };
    no_undershoot(limit, period, &used, &refused).map_err(|text| Violation::new(UNDERSHOOT, text))
}

/// No stretch of time has more than the algorithm allows. A global limit may add its slack within a period.
fn no_overshoot(limit: &Limit, period: u64, admitted: &[Hit]) -> Result<(), String> {
    let (count, burst) = (limit.count(), limit.burst());
    // Leased shares are paid for at the time at which their hits are placed.
    let slack = if limit.mode() == Mode::Global { limit.overshoot_max() } else { 0 };
    for (place, first) in admitted.iter().enumerate() {
        let mut sum = 0;
        for last in &admitted[place..] {
            let span = last.at - first.at;
            let allowed = match limit.algorithm() {
                _ if slack > 0 && span > period => None,
                Algorithm::Concurrency => (span < period).then_some(count),
                Algorithm::SlidingWindow if count <= 128 => (span < period).then_some(count),
                Algorithm::FixedWindow | Algorithm::SlidingWindow => {
                    (first.at / period == last.at / period).then_some(count)
                }
                Algorithm::Gcra | Algorithm::LeakyBucket => Some(burst + span * count / period),
                Algorithm::TokenBucket => Some(burst + span.div_ceil(period) * count),
            };
            let Some(allowed) = allowed else { break };
            sum += last.cost;
            if sum > allowed + slack {
                let (first, last) = (first.id, last.id);
                return Err(format!(
                    "{sum} were admitted in the {span} ms from call #{first} to call #{last}, and not {allowed} + {slack}"
                ));
            }
        }
    }
    Ok(())
}

/// A hit is refused only if the budget is used up but for the slack.
fn no_undershoot(limit: &Limit, period: u64, used: &Used, refused: &[Hit]) -> Result<(), String> {
    for hit in refused {
        let lost: u64 = used.lost.iter().filter(|(_, at)| *at <= hit.at).map(|it| it.0).sum();
        let counted = counted_at(limit, period, &used.admitted, hit.at) + used.unknown + lost;
        let (slack, burst) = (limit.undershoot_max(), limit.burst());
        if counted + slack + hit.cost <= burst {
            let Hit { id, cost, .. } = hit;
            return Err(format!(
                "call #{id} of cost {cost} was refused, though at most {counted} + {slack} of {burst} were used"
            ));
        }
    }
    Ok(())
}

/// The most that the algorithm counts of the `admitted` hits at the time `now`.
fn counted_at(limit: &Limit, period: u64, admitted: &[Hit], now: u64) -> u64 {
    let count = limit.count();
    let earlier = admitted.iter().rev().filter(|it| it.at <= now);
    let in_window = |window| -> u64 {
        earlier.clone().filter(|it| Some(it.at / period) == window).map(|it| it.cost).sum()
    };
    // What a bucket lacks: the most by which the hits since any of them exceed what it has gained since.
    let lacking = |gained_in: &dyn Fn(u64) -> u64| {
        let excess = |sum: &mut u64, hit: &Hit| {
            *sum += hit.cost;
            Some(sum.saturating_sub(gained_in(now - hit.at)))
        };
        earlier.clone().scan(0, excess).max().unwrap_or(0)
    };
    match limit.algorithm() {
        Algorithm::FixedWindow => in_window(Some(now / period)),
        Algorithm::SlidingWindow if count > 128 => {
            let before = in_window((now / period).checked_sub(1));
            in_window(Some(now / period)) + (before * (period - now % period)).div_ceil(period)
        }
        Algorithm::SlidingWindow | Algorithm::Concurrency => {
            earlier.clone().filter(|it| now - it.at < period).map(|it| it.cost).sum()
        }
        Algorithm::Gcra | Algorithm::LeakyBucket => lacking(&|span| span * count / period),
        Algorithm::TokenBucket => lacking(&|span| span / period * count),
    }
}

/// The leased shares of a bucket that may have stayed open to their end. Nobody knows how much of them was used.
fn lost_shares(limit: &Limit, period: u64, journal: &JournalOf<Limits>) -> Vec<(u64, u64)> {
    let is_bucket = matches!(limit.algorithm(), Algorithm::Gcra | Algorithm::TokenBucket);
    let open_for = limit.lease().as_millis() as u64 + 2 * period;
    let is_settled = |ticket, end| {
        journal.done().any(|(entry, reply)| match entry.call.errand.as_ref().map(|it| &it.action) {
            Some(Action::Hit { settled, .. } | Action::Settle(settled)) => {
                reply.answer.decision.at.0 < end && settled.iter().any(|it| it.ticket == ticket)
            }
            _ => false,
        })
    };
    let entries = journal.entries().iter().filter(|_| is_bucket && limit.mode() == Mode::Leased);
    let lost =
        entries.filter_map(|entry| match (entry.reply(), &entry.call.errand.as_ref()?.action) {
            (Some(reply), _) => {
                let share = reply.answer.share?;
                let end = share.ticket.at.0 + open_for;
                (!is_settled(share.ticket, end)).then_some((share.amount, end))
            }
            (None, Action::Hit { want, .. }) if entry.returned().is_none() => Some((*want, 0)),
            (None, _) => None,
        });
    lost.collect()
}

/// A node admits a hit only within a lease of asking for its share, and within the window of that share.
fn shares_end(limit: &Limit, period: u64, journal: &JournalOf<Limits>) -> Result<(), String> {
    let from_shares = journal.done().filter(|(entry, reply)| {
        reply.is_local && entry.call.cost.is_some() && !reply.answer.decision.is_over
    });
    for (hit, reply) in from_shares {
        let at = reply.answer.decision.at;
        let window = Duration::from_millis(period - at.0 % period);
        let lasts = if limit.algorithm() == Algorithm::FixedWindow {
            limit.lease().min(window)
        } else {
            limit.lease()
        };
        let mut asked = journal.done().filter(|(entry, reply)| {
            entry.node == hit.node && reply.answer.share.is_some_and(|it| it.ticket.at == at)
        });
        if !asked.any(|(entry, _)| hit.invoked.at <= entry.invoked.at + lasts) {
            return Err(format!(
                "call #{} was admitted from a share that had ended after {lasts:?}",
                hit.id
            ));
        }
    }
    Ok(())
}
