//! Shrinking: minimizes a failing plan while it still fails in the same way.
//!
//! The seed never changes. The shrinker first removes unneeded faults, then calls, nodes and
//! clients, and applies the app's own simplifications (fewer keys, shorter values). It then
//! simplifies the remaining faults. Finally it moves the steps closer together, to round times. A
//! smaller plan is accepted only if the same checker fails with the same class and, where known,
//! the same cause. This avoids trading one bug for another.
//!
//! Removal uses *delta debugging* (Zeller and Hildebrandt, "Simplifying and isolating
//! failure-inducing input", 2002): halves of a list, then quarters, down to single items, until
//! nothing can be removed. Calls are first pinned to the times at which they were actually made, so
//! removing a call does not shift later calls.

mod erased;
mod pieces;
mod reworded;
mod smaller;
mod sooner;
mod wander;

use crate::check::Violation;
use crate::run::Outcomes;
use crate::run::panics;
use crate::schedule::shrink::erased::{Draft, ErasedSubject, Trial, Typed};
use crate::subject::Subject;
use crate::subject::plan::Plan;
use crate::world::random::Stream;

/// The number of neighbouring plans to try per step before a plan counts as minimal, and the limit
/// on the total.
const WANDERINGS: usize = 200;
const WANDERINGS_MAX: usize = 1_000;

/// The result of shrinking.
pub struct Shrunk<S: Subject> {
    /// The smallest plan found.
    pub plan: Plan<S>,
    /// The violation of the smallest plan.
    pub violation: Violation,
    /// The violation of the original plan.
    pub first: Violation,
    /// How many plans were tried.
    pub tried: u64,
}

/// Shrinks a failing plan. Returns `None` if the plan does not fail.
///
/// Calls `goes_on` after each attempt. If it returns false, the result is the smallest plan so far.
pub fn shrink<S: Subject>(
    subject: &S,
    plan: &Plan<S>,
    mut goes_on: impl FnMut(u64) -> bool,
) -> Option<Shrunk<S>> {
    let subject = Typed::new(subject);
    let draft = subject.draft(plan.clone());
    let (Shrinker { best, violation, tried, .. }, first) =
        panics::quietly(|| minimize(&subject, draft, &mut goes_on))?;
    Some(Shrunk { plan: subject.plan(best), violation, first, tried })
}

/// The shrinker at its end, and the violation of the original plan.
fn minimize<'a>(
    subject: &'a dyn ErasedSubject,
    plan: Draft,
    goes_on: &'a mut dyn FnMut(u64) -> bool,
) -> Option<(Shrinker<'a>, Violation)> {
    let trial = subject.run(&plan);
    let first = trial.outcomes.violation.clone()?;
    let mut shrink = Shrinker {
        subject,
        best: plan,
        violation: first.clone(),
        cause: trial.outcomes.cause.clone(),
        tried: 0,
        is_over: false,
        goes_on,
    };
    shrink.pin(&trial);
    loop {
        shrink.settle();
        if shrink.wander() {
            continue;
        }
        // Compress time last, because steps that are close together are hard to separate again.
        let steps = shrink.best.steps();
        shrink.hurry();
        if shrink.is_over || shrink.best.steps() == steps {
            break;
        }
    }
    Some((shrink, first))
}

struct Shrinker<'a> {
    subject: &'a dyn ErasedSubject,
    best: Draft,
    violation: Violation,
    /// The cause that a violation must have to be accepted.
    cause: Option<String>,
    tried: u64,
    is_over: bool,
    goes_on: &'a mut dyn FnMut(u64) -> bool,
}

impl Shrinker<'_> {
    /// Returns the plan's violation if it fails in the same way.
    fn violation_of(&mut self, plan: &Draft) -> Option<Violation> {
        if self.is_over {
            return None;
        }
        self.tried += 1;
        let Outcomes { violation, cause, .. } = self.subject.run(plan).outcomes;
        self.is_over = !(self.goes_on)(self.tried);
        violation.filter(|it| it.is_like(&self.violation) && cause == self.cause)
    }

    /// Makes `plan` the best plan if it fails in the same way. Returns whether it did.
    fn try_plan(&mut self, mut plan: Draft) -> bool {
        // Use the same order as a parsed schedule.
        plan.calls.sort_by_key(|planned| (planned.at, planned.id));
        let Some(violation) = self.violation_of(&plan) else {
            return false;
        };
        self.violation = violation;
        self.best = plan;
        true
    }

    /// Pins calls to the times at which they were made, and drops calls that were not made before
    /// the violation.
    fn pin(&mut self, trial: &Trial) {
        let mut plan = self.best.clone();
        plan.calls.retain_mut(|planned| {
            let Some((_, invoked)) = trial.invoked.iter().find(|(id, _)| *id == planned.id) else {
                return false;
            };
            if planned.at < plan.heal {
                planned.at = *invoked;
            }
            true
        });
        plan.faults.retain(|fault| fault.at <= trial.end);
        self.try_plan(plan);
    }

    fn take_away(&mut self) {
        let faults = self.best.faults.len();
        pieces::remove(faults, |keep| {
            let mut plan = self.best.clone();
            pieces::keep(&mut plan.faults, keep);
            self.try_plan(plan)
        });
        let calls = self.best.calls.len();
        pieces::remove(calls, |keep| {
            let mut plan = self.best.clone();
            pieces::keep(&mut plan.calls, keep);
            self.try_plan(plan)
        });
    }

    /// Applies every reduction until none makes progress.
    fn settle(&mut self) {
        let subject = self.subject;
        loop {
            let steps = self.best.steps();
            self.take_away();
            self.improve(smaller::without_extras);
            self.improve(|plan| smaller::with_fewer_nodes(subject, plan));
            self.improve(smaller::with_fewer_clients);
            self.improve(smaller::with_fewer_asked);
            self.improve(|plan| {
                let simpler = subject.simpler(&plan.calls).into_iter();
                simpler.map(|calls| Draft { calls, ..plan.clone() }).collect()
            });
            self.improve(smaller::with_plainer_faults);
            self.take_away();
            if self.is_over || self.best.steps() == steps {
                return;
            }
        }
    }

    /// Repeatedly accepts the first candidate that fails in the same way. Each candidate must be
    /// simpler than the plan it was derived from.
    fn improve(&mut self, simpler: impl Fn(&Draft) -> Vec<Draft>) {
        let mut is_better = true;
        while is_better && !self.is_over {
            is_better = false;
            let mut failed = 0;
            let mut plans = simpler(&self.best).into_iter();
            while let Some(plan) = plans.next() {
                if self.try_plan(plan) {
                    is_better = true;
                    plans = simpler(&self.best).into_iter();
                    // Skip the earlier candidates: they were tried already and are unlikely to work
                    // now.
                    plans.by_ref().take(failed).for_each(drop);
                } else if self.is_over {
                    return;
                } else {
                    failed += 1;
                }
            }
        }
    }

    /// Moves every step as early as possible.
    fn hurry(&mut self) {
        self.improve(sooner::with_shorter_faults);
        self.improve(sooner::with_shorter_pauses);
        self.take_away();
    }

    /// Searches for a plan with fewer steps by a random walk through neighbouring plans of equal
    /// size. Returns whether it found one.
    fn wander(&mut self) -> bool {
        let steps = self.best.steps();
        let mut stream = Stream::new(self.best.seed, "shrink", &[steps as u64]);
        let mut here = self.best.clone();
        for _ in 0..(WANDERINGS * steps).min(WANDERINGS_MAX) {
            let plan = wander::beside(&here, &mut stream);
            let Some(violation) = self.violation_of(&plan) else {
                continue;
            };
            if plan.steps() < steps {
                (self.best, self.violation) = (plan, violation);
                return true;
            }
            here = plan;
        }
        false
    }
}

#[cfg(test)]
mod tests;
