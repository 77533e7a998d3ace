//! A sliding window whose limit has crossed [`LOG_MAX`].
//!
//! Its log and its weighted form are two records, with different owners. So a command that finds its own form empty looks
//! at the other. If that has use, the use is copied, and the command is decided again. A copy counts from when it is made.

use bytes::Bytes;
use smallvec::SmallVec;

use crate::app::{Action, Answer, Command, Settlement};
use crate::limit::{Algorithm, COUNT_MAX, LOG_MAX, Limit, Mode};

/// An action on the other form of a budget, if it has one.
pub(crate) fn at_other_form(budget: &Bytes, limit: &Limit, action: Action) -> Option<Command> {
    if limit.algorithm != Algorithm::SlidingWindow {
        return None;
    }
    let mut name = budget.to_vec();
    name[0] ^= b'l' ^ b'w';
    let (count, burst) = (LOG_MAX + u64::from(limit.has_log()), COUNT_MAX);
    // As a shadow, it is not waited for long.
    let other =
        Limit { count, burst, mode: Mode::Exact, slack: 0, is_shadow: true, ..limit.clone() };
    Some(Command::new(name.into(), other, action))
}

/// The look at the other form, if `command` has found its own empty.
pub(crate) fn look_after(command: &Command, answers: &[Answer]) -> Option<Command> {
    let ((limit, action), answer) = (command.actions.first()?, answers.first()?);
    if limit.algorithm != Algorithm::SlidingWindow || cost_of(action).is_none() {
        return None;
    }
    let paid = answer.share.filter(|_| limit.mode == Mode::Leased).map_or(0, |it| it.amount);
    let was_empty = answer.decision.remaining + charged(action, answer) + paid >= limit.burst;
    was_empty.then(|| at_other_form(&command.budget, limit, Action::hit(0)))?
}

/// The command that takes `command` back, copies the use that the look has `found`, and repeats `command`.
pub(crate) fn again(command: &Command, answers: &[Answer], found: &Answer) -> Option<Command> {
    let (used, (limit, _)) = (COUNT_MAX - found.decision.remaining, command.actions.first()?);
    if used == 0 {
        return None;
    }
    let both = command.actions.iter().zip(answers);
    let cost = both.map(|((_, action), answer)| charged(action, answer)).sum();
    let first = [Action::Refund { cost }, Action::Settle(vec![Settlement::copying(used)])];
    let mut actions = SmallVec::from_iter(first.map(|action| (limit.clone(), action)));
    actions.extend(command.actions.iter().map(|(limit, action)| match action {
        Action::Hit { cost, .. } => (limit.clone(), Action::hit(*cost)),
        other => (limit.clone(), Action::Peek { cost: cost_of(other).unwrap_or(0) }),
    }));
    Some(Command { budget: command.budget.clone(), actions })
}

/// Puts the decisions of the repetition in place of the first ones. A share stays, since it must be settled.
pub(crate) fn correct(answers: &mut [Answer], again: &[Answer]) {
    for (answer, again) in answers.iter_mut().zip(again.iter().skip(2)) {
        answer.decision = again.decision;
    }
}

fn cost_of(action: &Action) -> Option<u64> {
    if let Action::Hit { cost, .. } | Action::Peek { cost } = action { Some(*cost) } else { None }
}

fn charged(action: &Action, answer: &Answer) -> u64 {
    match action {
        Action::Hit { cost, .. } if !answer.decision.is_over => *cost,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;

    use super::*;
    use crate::budget::Budget;
    use crate::limit::tests::parse;

    /// What is left of 200 if the log has 2. The `actions` all run before the first of them has looked.
    fn left_after(actions: impl IntoIterator<Item = Action>) -> u64 {
        let limit = parse("algorithm=sliding-window limit=200 period=1h").unwrap();
        let command = |action| Command::new(Bytes::from_static(b"wk"), limit.clone(), action);
        let mut budget = Budget::new(&limit);
        let mut run = |command: &Command| {
            let apply = |(limit, action): &(Limit, Action)| budget.apply(limit, action, Wall(9)).0;
            Vec::from_iter(command.actions.iter().map(apply))
        };
        let mut found = Answer::default();
        found.decision.remaining = COUNT_MAX - 2;
        let ran = Vec::from_iter(actions.into_iter().map(command).map(|it| (it.clone(), run(&it))));
        for (command, answers) in ran.iter().filter(|(it, ran)| look_after(it, ran).is_some()) {
            run(&again(command, answers, &found).unwrap());
        }
        run(&command(Action::hit(0)))[0].decision.remaining
    }

    #[test]
    fn the_use_is_copied_once_whatever_comes_in_between() {
        for costs in [&[1][..], &[0], &[0, 0], &[1, 1, 1, 5], &[0, 1], &[0, 0, 7, 1, 0]] {
            let hits = costs.iter().copied().map(Action::hit);
            assert_eq!(left_after(hits), 198 - costs.iter().sum::<u64>(), "{costs:?}");
        }
        assert_eq!(left_after([Action::hit(1), Action::Refund { cost: 1 }, Action::hit(1)]), 197);
    }

    #[test]
    fn nothing_is_repeated_if_the_other_form_is_empty_too() {
        let limit = parse("algorithm=sliding-window limit=200 period=1h").unwrap();
        let command = Command::new(Bytes::from_static(b"wk"), limit, Action::hit(1));
        let mut found = Answer::default();
        found.decision.remaining = COUNT_MAX;
        assert!(again(&command, &[Answer::default()], &found).is_none());
    }

    #[test]
    fn the_other_record_is_asked_under_a_limit_of_its_own_form() {
        for (count, name, has_log) in [(LOG_MAX, "lk", true), (LOG_MAX + 1, "wk", false)] {
            let limit =
                parse(&format!("algorithm=sliding-window limit={count} period=1h")).unwrap();
            let other = at_other_form(&name.into(), &limit, Action::Reset).unwrap();
            assert_eq!(other.actions[0].0.has_log(), !has_log);
        }
    }
}
