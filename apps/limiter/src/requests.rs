//! The hits of one request, which costs nothing if one of them is refused.
//!
//! Their budgets have different owners. So all are hit at once, and the others are undone after a refusal. A budget that has
//! just refused is hit before the others. The requests of a client that is over its limit then never reach those.

use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use peer_ring::Failure;

use crate::app::{Action, Command, Settlement};
use crate::decision::Decision;
use crate::limiter::{Limiter, Target};

/// How many refusals are remembered, at most.
const REFUSALS_MAX: usize = 8_192;
/// For so long after a refused hit could be admitted, its budget still goes first.
const REMEMBERED_FOR_S: u32 = 10;

/// `None` if the request was refused before this hit.
type Decided = Option<Result<Decision, Failure>>;

/// Decides on requests.
pub(crate) struct Requests {
    limiter: Limiter,
    /// Half of the hash of a budget, and the second until which it goes first. One may replace another.
    refusals: Box<[AtomicU64]>,
}

impl Requests {
    pub fn new(limiter: Limiter) -> Self {
        Self { limiter, refusals: (0..REFUSALS_MAX).map(|_| AtomicU64::new(0)).collect() }
    }

    pub fn limiter(&self) -> &Limiter {
        &self.limiter
    }

    /// Decides on the hits of a request. One of no cost says that the cost comes after the response.
    ///
    /// The hits at the places in `quotas` refuse it only if they all do.
    pub async fn decide(&self, hits: &[(Target, u64)], quotas: &[usize]) -> Vec<Decided> {
        if hits.len() < 2 {
            return self.limiter.hit_each(hits, true).await.into_iter().map(Some).collect();
        }
        let now = (self.limiter.0.now().0 / 1_000_000_000) as u32;
        let (first, rest): (Vec<_>, Vec<_>) =
            (0..hits.len()).partition(|at| self.goes_first(&hits[*at].0, now));
        let (mut decided, mut is_refused_for_now) = (vec![None; hits.len()], false);
        for places in [first, rest] {
            let some = Vec::from_iter(places.iter().map(|at| hits[*at].clone()));
            for (at, it) in places.into_iter().zip(self.limiter.hit_each(&some, true).await) {
                // A late cost has no time to retry, and must reach the other budgets. A limit of 0 serves no request.
                let is_closed = hits[at].0.limit().burst == 0;
                if let Ok(decision @ Decision { retry_after, .. }) = it
                    && !decision.is_admitted()
                    && !quotas.contains(&at)
                    && let Some(wait) = retry_after.or(is_closed.then_some(Duration::ZERO))
                {
                    let wait = wait.as_secs().try_into().unwrap_or(u32::MAX);
                    self.remember(&hits[at].0, (now + REMEMBERED_FOR_S).saturating_add(wait));
                    is_refused_for_now = true;
                }
                decided[at] = Some(it);
            }
            if is_refused_for_now {
                break;
            }
        }
        if is_refused(&decided, quotas) {
            self.undo(hits, &mut decided).await;
        }
        decided
    }

    /// Takes back the hits that were admitted. One whose owners do not answer may stay counted.
    async fn undo(&self, hits: &[(Target, u64)], decided: &mut [Decided]) {
        let undo = |((target, cost), decided): (&(Target, u64), &Decided)| {
            let decision = decided.as_ref()?.as_ref().ok().filter(|it| !it.is_over && *cost > 0)?;
            let settle = || Action::Settle(vec![Settlement::undoing(decision.at, *cost)]);
            let action = decision.slot.map_or_else(settle, Action::Release);
            Some(Command::new(target.budget.clone(), target.limit().clone(), action))
        };
        let commands = hits.iter().zip(&*decided).map(undo).enumerate();
        let mut commands =
            Vec::from_iter(commands.filter_map(|(at, command)| Some((command?, at))));
        let shared = &self.limiter.0;
        shared
            .decide_all(&mut commands, |at, answers| {
                if let Ok([answer]) = answers {
                    decided[*at] = Some(Ok(Decision { is_over: false, ..answer.decision }));
                }
            })
            .await;
    }

    fn goes_first(&self, target: &Target, now: u32) -> bool {
        let (place, hash) = self.place_of(target);
        let refusal = place.load(Ordering::Relaxed);
        refusal >> 32 == hash && now < refusal as u32
    }

    fn remember(&self, target: &Target, until: u32) {
        let (place, hash) = self.place_of(target);
        place.store(hash << 32 | u64::from(until), Ordering::Relaxed);
    }

    fn place_of(&self, target: &Target) -> (&AtomicU64, u64) {
        let hash = self.limiter.0.hasher.hash_one(&target.budget);
        (&self.refusals[hash as usize % REFUSALS_MAX], hash >> 32)
    }
}

/// Whether a request with these hits is refused.
pub(crate) fn is_refused(decided: &[Decided], quotas: &[usize]) -> bool {
    let is_over = |at: &usize| decided[*at].as_ref().is_some_and(refuses);
    (0..decided.len()).any(|at| !quotas.contains(&at) && is_over(&at))
        || !quotas.is_empty() && quotas.iter().all(is_over)
}

fn refuses(decided: &Result<Decision, Failure>) -> bool {
    match decided {
        Ok(decision) => !decision.is_admitted(),
        Err(failure) => matches!(failure, Failure::TooLarge { .. }),
    }
}
