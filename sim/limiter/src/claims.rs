//! What a limit promises, checked on what clients were told.
//!
//! Hits are placed on the budget's clock; one from a share counts when the share was given. That a share is
//! used only while it lasts is checked in the simulator's own time, which no node knows.

use std::time::Duration;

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
    (UNDERSHOOT, "a fixed window refuses only when it is full but for the stated bound"),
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
    no_undershoot(limit, period, (&admitted, unknown), &refused)
        .map_err(|text| Violation::new(UNDERSHOOT, text))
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

/// A fixed window refuses a hit only if it is full but for the slack. Hits of `unknown` cost may be in it.
fn no_undershoot(
    limit: &Limit,
    period: u64,
    (admitted, unknown): (&[Hit], u64),
    refused: &[Hit],
) -> Result<(), String> {
    for hit in refused.iter().filter(|_| limit.algorithm() == Algorithm::FixedWindow) {
        let sum: u64 =
            admitted.iter().filter(|it| it.at / period == hit.at / period).map(|it| it.cost).sum();
        if sum + unknown + limit.undershoot_max() + hit.cost <= limit.count() {
            return Err(format!(
                "call #{} was refused, though its window has only {sum} of {}",
                hit.id,
                limit.count()
            ));
        }
    }
    Ok(())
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
