//! Looks for an order of an object's calls in which the model gives their replies (Wing and Gong, with Lowe's memo).
//!
//! A call comes after those that had returned when it began. A call in doubt comes at any time after it began, or never.
//! At a renewal the object may go back to any state that the search has met before it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use crate::model::Model;
use crate::told::Told;

/// The search is exponential in the calls in doubt. It gives up after so many states.
const STATES_MAX: usize = 10_000;

/// A call that may have had an effect, or has a reply.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    /// The number of its call.
    pub id: u32,
    pub commands: Vec<Vec<String>>,
    /// The events at which it began and ended. One in doubt never ends.
    pub events: (u64, Option<u64>),
    /// Its reply, if that tells anything.
    pub told: Option<Told>,
    /// What expires up to the first of these times has expired. What expires after the last has not.
    pub walls: RangeInclusive<u64>,
    /// Whether it may have had no effect, although it has ended.
    pub is_optional: bool,
}

impl Operation {
    /// The beginning of a generation, at this event.
    pub fn renewal(event: u64) -> Self {
        Self {
            id: u32::MAX,
            commands: Vec::new(),
            events: (event, Some(event)),
            told: None,
            walls: 0..=0,
            is_optional: false,
        }
    }

    fn is_renewal(&self) -> bool {
        self.commands.is_empty()
    }
}

/// What the search has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Linearizable,
    /// The longest order ends before this call, to which the model would have told this.
    Not(u32, Told),
    Undecided,
}

/// The calls that have come so far, and their result.
#[derive(Clone)]
struct State {
    ended: Vec<bool>,
    /// One bit for each call in doubt.
    doubted: u128,
    model: Model,
}

/// `operations` are in the order in which they began.
pub(crate) fn search(operations: &[Operation]) -> Verdict {
    let (ended, mut doubted): (Vec<_>, Vec<_>) =
        operations.iter().partition(|it| it.events.1.is_some());
    // A call whose value nobody has read is seldom needed, so the first search does without.
    let is_unread = |it: &Operation| {
        let own = it.commands.iter().flatten().filter(|word| word.contains(&it.id.to_string()));
        let is_read = |word: &&String| ended.iter().flat_map(|it| &it.told).any(|it| it.has(word));
        own.clone().next().is_some() && !own.into_iter().any(|word| is_read(&word))
    };
    doubted.sort_by_cached_key(|it| is_unread(it));
    let likely = doubted.partition_point(|it| !is_unread(it));
    match explore(&ended, &doubted[..likely]) {
        Verdict::Not(..) | Verdict::Undecided if likely < doubted.len() => {
            explore(&ended, &doubted)
        }
        verdict => verdict,
    }
}

/// Searches again for as long as that finds more states to go back to.
fn explore(ended: &[&Operation], doubted: &[&Operation]) -> Verdict {
    let mut past = vec![BTreeSet::new(); ended.iter().filter(|it| it.is_renewal()).count()];
    loop {
        let before = past.clone();
        let verdict = explore_once(ended, doubted, &mut past);
        if !matches!(verdict, Verdict::Not(..)) || past == before {
            return verdict;
        }
    }
}

/// `past` has the states that were met before each renewal, and after the one before it.
fn explore_once(
    ended: &[&Operation],
    doubted: &[&Operation],
    past: &mut [BTreeSet<Model>],
) -> Verdict {
    if doubted.len() > u128::BITS as usize {
        return Verdict::Undecided;
    }
    let first = State { ended: vec![false; ended.len()], doubted: 0, model: Model::default() };
    let (mut stack, mut seen) = (vec![first], BTreeMap::<_, Vec<u128>>::new());
    let mut furthest = (0, Verdict::Undecided);
    for _ in 0..STATES_MAX {
        let Some(state) = stack.pop() else { return furthest.1 };
        let left = || (0..ended.len()).filter(|at| !state.ended[*at]);
        let Some(horizon) = left().filter_map(|at| ended[at].events.1).min() else {
            return Verdict::Linearizable;
        };
        // With fewer calls in doubt used up, all the same is possible.
        let before = seen.entry((state.ended.clone(), state.model.clone())).or_default();
        if before.iter().any(|used| used & !state.doubted == 0) {
            continue;
        }
        before.push(state.doubted);
        let renewed = past.len() - left().filter(|at| ended[*at].is_renewal()).count();
        if let Some(states) = past.get_mut(renewed) {
            states.insert(state.model.clone());
        }
        let may_come = |it: &Operation| it.events.0 <= horizon;
        let is_open = |at: &usize| may_come(doubted[*at]) && state.doubted & 1 << at == 0;
        for at in (0..doubted.len()).rev().filter(is_open) {
            let models = outcomes(&state.model, doubted[at]).into_iter().map(|(model, _)| model);
            let next = |model| State {
                ended: state.ended.clone(),
                doubted: state.doubted | 1 << at,
                model,
            };
            stack.extend(models.filter(|model| *model != state.model).map(next));
        }
        let depth = ended.len() - left().count() + 1;
        for at in left().filter(|at| may_come(ended[*at])).rev() {
            let outcomes = match ended[at].is_renewal() {
                true => {
                    let states = past[..=renewed].iter().flatten().chain([&state.model]);
                    states.map(|model| (model.clone(), Told::Nil)).collect()
                }
                false => outcomes(&state.model, ended[at]),
            };
            for (model, told) in outcomes {
                if ended[at].told.as_ref().is_none_or(|it| *it == told) {
                    let mut next =
                        State { ended: state.ended.clone(), doubted: state.doubted, model };
                    next.ended[at] = true;
                    stack.push(next);
                } else if depth > furthest.0 && ended[at].events.1 == Some(horizon) {
                    furthest = (depth, Verdict::Not(ended[at].id, told));
                }
            }
        }
    }
    Verdict::Undecided
}

/// Runs a call at each time that makes a difference. Clocks differ, so a key is gone for good only once a call that
/// took it for expired has written it.
fn outcomes(model: &Model, operation: &Operation) -> Vec<(Model, Told)> {
    let (mut seen, mut all) = (model.clone(), Vec::new());
    all.extend(operation.is_optional.then(|| (model.clone(), Told::Nil)));
    let is_named = |key: &str| operation.commands.iter().flatten().any(|word| word == key);
    seen.expire(*operation.walls.start(), is_named);
    loop {
        let mut after = seen.clone();
        let told = after.run(&operation.commands);
        all.push((if after == seen { model.clone() } else { after }, told));
        match seen.next_expiry(is_named).filter(|at| at <= operation.walls.end()) {
            Some(at) => seen.expire(at, is_named),
            None => return all,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::call::commands;

    /// Each call is `TEXT = REPLY`, or only its text if it is in doubt. One follows the other, 100 ms later.
    fn is_linearizable(calls: &[&str]) -> bool {
        let operation = |(id, call): (u32, &&str)| {
            let (text, reply) = call.split_once(" = ").unwrap_or((call, ""));
            let told = (!reply.is_empty()).then(|| Told::read(&mut reply.split(' '), 0));
            let (event, wall) = (2 * u64::from(id), 100 * u64::from(id));
            let events = (event, told.as_ref().map(|_| event + 1));
            match text {
                "renewal" => Operation::renewal(event),
                _ => Operation {
                    id,
                    commands: commands(text, id, wall),
                    events,
                    told,
                    walls: wall..=wall,
                    is_optional: false,
                },
            }
        };
        search(&(0..).zip(calls).map(operation).collect::<Vec<_>>()) == Verdict::Linearizable
    }

    #[test]
    fn half_of_a_command_is_reported() {
        assert!(is_linearizable(&["MSET a 7 b 7", "MGET a b = *2 +7 +7"]));
        assert!(is_linearizable(&["MSET a 7 b 7", "MGET a b = *2 $-1 $-1"]));
        assert!(!is_linearizable(&["MSET a 7 b 7", "MGET a b = *2 +7 $-1"]));
    }

    #[test]
    fn a_retry_that_counts_again_is_reported() {
        assert!(is_linearizable(&["ONCE n x", "GET n = +1", "ONCE n x = :1"]));
        assert!(!is_linearizable(&["ONCE n x", "GET n = +1", "ONCE n x = :2"]));
    }

    #[test]
    fn a_lost_field_and_a_wrong_count_are_reported() {
        assert!(is_linearizable(&["HSET h a # b #", "HLEN h = :2"]));
        assert!(!is_linearizable(&["HSET h a # b #", "HLEN h = :1"]));
        assert!(!is_linearizable(&["HSET h a # = :1", "HGET h a = $-1"]));
    }

    #[test]
    fn a_renewal_goes_back_to_a_state_that_was_and_only_once() {
        let after = |calls: &[&str]| {
            let before = ["MSET a 1 b 1 = +OK", "MSET a 2 b 2 = +OK", "renewal"];
            is_linearizable(&[&before, calls].concat())
        };
        assert!(after(&["MGET a b = *2 +1 +1"]) && after(&["MGET a b = *2 +2 +2"]));
        assert!(!after(&["MGET a b = *2 +1 +2"]));
        assert!(!after(&["GET a = +1", "GET a = +2"]));
    }

    #[test]
    fn a_value_ends_at_its_time() {
        let set = "SET a # PXAT +150 = +OK";
        assert!(is_linearizable(&[set, "GET a = +0", "GET a = $-1"]));
        assert!(!is_linearizable(&[set, "GET a = $-1"]));
        assert!(!is_linearizable(&[set, "GET a = +0", "GET a = +0"]));
    }
}
