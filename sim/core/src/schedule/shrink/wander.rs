//! Wandering: escapes a local minimum by moving to a neighbouring plan that can shrink further.
//!
//! Removing a step shifts the timing of later steps, which can hide a narrow race. So some
//! remaining steps also get different times, nodes or clients. The draws are keyed by the plan's
//! seed, so shrinking is deterministic.

use crate::schedule::shrink::erased::Draft;
use crate::schedule::shrink::reworded;
use crate::topology::NodeIndex;
use crate::world::random::Stream;
use crate::world::time::Time;

/// Changes some steps of the plan and, half of the time, removes one or two.
pub(super) fn beside(plan: &Draft, stream: &mut Stream) -> Draft {
    let mut plan = plan.clone();
    for _ in 0..*stream.pick(&[0, 0, 1, 2]) {
        remove(&mut plan, stream);
    }
    for _ in 0..stream.within(1..=3) {
        change(&mut plan, stream);
    }
    plan.calls.sort_by_key(|planned| (planned.at, planned.id));
    plan
}

fn remove(plan: &mut Draft, stream: &mut Stream) {
    if plan.steps() == 0 {
        return;
    }
    match stream.index(plan.steps()) {
        at if at < plan.calls.len() => drop(plan.calls.remove(at)),
        at => drop(plan.faults.remove(at - plan.calls.len())),
    }
}

fn change(plan: &mut Draft, stream: &mut Stream) {
    if plan.steps() == 0 {
        return;
    }
    let heal = plan.heal;
    match stream.index(plan.steps()) {
        at if at < plan.calls.len() => {
            let client = stream.pick(&plan.calls).client;
            let planned = &mut plan.calls[at];
            match stream.below(3) {
                0 => {
                    let node = stream.below(plan.cluster.nodes.into());
                    planned.node = NodeIndex(u8::try_from(node).expect("below a u8"));
                }
                1 => planned.client = client,
                _ if planned.at < heal => planned.at = near(planned.at, stream),
                _ => {}
            }
        }
        at => {
            let at = at - plan.calls.len();
            let nodes = plan.cluster.nodes;
            let fault = &mut plan.faults[at];
            let plainer = reworded::plainer(&fault.fault, nodes);
            if stream.below(2) == 0 && !plainer.is_empty() {
                fault.fault = stream.pick(&plainer).clone();
            } else if fault.at > Time::ZERO {
                // Faults present from the start are not moved.
                fault.at = near(fault.at, stream);
            }
        }
    }
}

/// A time within a few milliseconds, or a few hundred milliseconds, of `at`.
fn near(at: Time, stream: &mut Stream) -> Time {
    let most = *stream.pick(&[2_000_000, 20_000_000, 500_000_000]);
    let by = stream.within(0..=2 * most);
    Time((at.0 + by).saturating_sub(most).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;
    use crate::schedule::shrink::erased::Typed;

    #[test]
    fn a_plan_beside_another_one_has_no_more_steps_and_keeps_its_seed_and_order() {
        let campaign = sample::campaign();
        let mut plan = Typed::new(&campaign.subject).draft(campaign.plan(4));
        let mut stream = Stream::new(4, "test", &[]);
        for _ in 0..200 {
            let beside = beside(&plan, &mut stream);
            assert!(beside.steps() <= plan.steps());
            assert_eq!(beside.seed, 4);
            assert!(beside.calls.is_sorted_by_key(|planned| planned.at));
            plan = beside;
        }
    }
}
