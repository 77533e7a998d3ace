//! Compresses time: shorter gaps between steps, round numbers, and faults that last no longer than
//! needed.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::schedule::shrink::erased::Draft;
use crate::world::time::Time;

/// Steps on a founded cluster are never moved before this time.
const FOUNDED: Time = Time(1_000_000_000);
const MILLISECOND: u64 = 1_000_000;
/// Candidate durations, shortest first.
const SPANS: [u64; 10] = [
    0,
    MILLISECOND,
    10 * MILLISECOND,
    50 * MILLISECOND,
    100 * MILLISECOND,
    200 * MILLISECOND,
    500 * MILLISECOND,
    1_000 * MILLISECOND,
    2_000 * MILLISECOND,
    4_000 * MILLISECOND,
];
/// The units to which spans are rounded.
const GRAINS: [u64; 4] = [1_000 * MILLISECOND, 100 * MILLISECOND, 10 * MILLISECOND, MILLISECOND];

/// Variants with one pause shortened and all later steps moved earlier by the same amount. Ordered
/// by earliest pause, then by shortest duration.
pub(super) fn with_shorter_pauses(plan: &Draft) -> Vec<Draft> {
    let calls = plan.calls.iter().map(|planned| planned.at);
    let faults = plan.faults.iter().map(|fault| fault.at);
    let mut times: BTreeSet<_> = calls.chain(faults).chain([plan.heal]).collect();
    times.remove(&Time::ZERO);
    let is_founded = times.first().is_some_and(|at| *at >= FOUNDED);
    let mut before = if is_founded { FOUNDED } else { Time::ZERO };
    times.remove(&before);
    let mut sooner = Vec::new();
    for at in times {
        let pause = at.0 - before.0;
        sooner.extend(shorter(pause).into_iter().map(|shorter| moved(plan, at, pause, shorter)));
        before = at;
    }
    sooner
}

/// Variants in which one fault ends sooner. Faults present from the start are part of the
/// environment and stay unchanged.
pub(super) fn with_shorter_faults(plan: &Draft) -> Vec<Draft> {
    let mut sooner = Vec::new();
    for (place, fault) in plan.faults.iter().enumerate() {
        if fault.at == Time::ZERO {
            continue;
        }
        let lasts = u64::try_from(fault.lasts.as_nanos()).unwrap_or(u64::MAX);
        // A fault needs a nonzero duration.
        for shorter in shorter(lasts).into_iter().filter(|shorter| *shorter > 0) {
            let mut plan = plan.clone();
            plan.faults[place].lasts = Duration::from_nanos(shorter);
            sooner.push(plan);
        }
    }
    sooner
}

/// Spans that are shorter than this one, or rounder; the shortest first.
fn shorter(span: u64) -> Vec<u64> {
    let shorter = SPANS.into_iter().filter(|shorter| *shorter < span);
    let rounder = GRAINS.into_iter().map(|grain| span / grain * grain);
    let mut spans: Vec<_> = shorter.chain(rounder.filter(|span| *span > 0)).collect();
    spans.push(span.next_multiple_of(MILLISECOND));
    spans.retain(|other| *other != span);
    spans.sort_unstable();
    spans.dedup();
    spans
}

/// Moves all steps from `from` onwards earlier, so that the gap before them is `shorter` instead of
/// `pause`.
fn moved(plan: &Draft, from: Time, pause: u64, shorter: u64) -> Draft {
    let move_up = |at: &mut Time| {
        if *at >= from {
            *at = Time(at.0 - pause + shorter);
        }
    };
    let mut plan = plan.clone();
    plan.calls.iter_mut().for_each(|planned| move_up(&mut planned.at));
    plan.faults.iter_mut().for_each(|fault| move_up(&mut fault.at));
    move_up(&mut plan.heal);
    plan
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;
    use crate::schedule::shrink::erased::Typed;

    #[test]
    fn all_that_comes_after_a_pause_comes_as_much_earlier() {
        let campaign = sample::campaign();
        let plan = Typed::new(&campaign.subject).draft(campaign.plan(4));
        for sooner in with_shorter_pauses(&plan).into_iter().step_by(50) {
            // Rounding may move a step slightly later.
            let pairs = sooner.calls.iter().zip(&plan.calls);
            let moved = pairs.map(|(now, before)| i128::from(now.at.0) - i128::from(before.at.0));
            let moves: BTreeSet<_> = moved.filter(|by| *by != 0).collect();
            assert!(moves.len() <= 1, "{moves:?}");
            assert!(sooner.calls.is_sorted_by_key(|planned| planned.at));
        }
    }

    #[test]
    fn a_span_becomes_shorter_or_rounder() {
        assert_eq!(shorter(MILLISECOND), [0]);
        assert!(shorter(0).is_empty());
        let (odd, ten) = (10 * MILLISECOND + 1, 10 * MILLISECOND);
        assert_eq!(shorter(odd), [0, MILLISECOND, ten, 11 * MILLISECOND]);
    }
}
