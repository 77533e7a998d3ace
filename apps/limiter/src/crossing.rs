//! A sliding window whose limit has crossed [`LOG_MAX`].
//!
//! Its log and its weighted form are two records, with different owners. So an empty record decides nothing until it has
//! been told the other's use. The caller looks that up, and sends the command again. A copy counts from when it is made.
//!
//! A refund changes only the record that it names, since the other may hold different hits. A reset comes to both.

use bytes::Bytes;

use crate::app::{Action, Answer, Command, Settlement};
use crate::limit::{Algorithm, COUNT_MAX, LOG_MAX, Limit, Mode};

/// An action on the other form of a sliding window.
fn at_other_form(budget: &[u8], limit: &Limit, action: Action) -> Command {
    let mut name = budget.to_vec();
    name[0] ^= b'l' ^ b'w';
    let (count, burst) = (LOG_MAX + u64::from(limit.has_log()), COUNT_MAX);
    let other = Limit { count, burst, mode: Mode::Exact, slack: 0, ..limit.clone() };
    Command::new(name.into(), other, action)
}

/// The resets of both forms, in order. Each form is reset once after the other, so a copy of the old use is erased or refused,
/// whichever way it goes.
pub(crate) fn resets(budget: &Bytes, limit: &Limit) -> [Command; 3] {
    let own = Command::new(budget.clone(), limit.clone(), Action::Reset);
    [own.clone(), at_other_form(budget, limit, Action::Reset), own]
}

/// Keeps a command from running on an empty record, if it depends on a sliding window's use.
pub(crate) fn guard(command: &mut Command) {
    let depends = |(limit, action): &&(Limit, Action)| {
        limit.algorithm == Algorithm::SlidingWindow
            && matches!(action, Action::Hit { .. } | Action::Peek { .. } | Action::Refund { .. })
    };
    if let Some((limit, _)) = command.actions.iter().find(depends) {
        command.actions.insert(0, (limit.clone(), Action::Settle(vec![Settlement::UNLESS_EMPTY])));
    }
}

/// The look at the other form, for a guarded command that has not run.
pub(crate) fn look_for(command: &Command) -> Command {
    at_other_form(&command.budget, &command.actions[0].0, Action::hit(0))
}

/// The command that was `held` back, with the use that the look has `found` in place of its guard.
pub(crate) fn with_copy(command: &Command, held: &Answer, found: &Answer) -> Command {
    let (mut command, used) = (command.clone(), COUNT_MAX - found.decision.remaining);
    let seen = held.decision.slot.map_or(0, |it| it.serial);
    command.actions[0].1 = Action::Settle(vec![Settlement::copying(used, seen)]);
    command
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use peer_ring_core::actor::Wall;

    use super::*;
    use crate::app::{Stored, name_of};
    use crate::limit::tests::parse;

    fn window(count: u64) -> (Bytes, Limit) {
        let limit = parse(&format!("algorithm=sliding-window limit={count} period=1h")).unwrap();
        (name_of(&limit, b"k", false), limit)
    }

    #[derive(Default)]
    struct Owners(BTreeMap<Bytes, Stored>);

    impl Owners {
        fn run(&mut self, command: &Command) -> Vec<Answer> {
            let (answers, written) = command.run(self.0.get(&command.budget).cloned(), Wall(9));
            self.0.extend(written.map(|(stored, _)| (command.budget.clone(), stored)));
            answers.to_vec()
        }

        /// Runs the `actions` under a limit of `count`. All make each step before any makes the next.
        fn race(&mut self, count: u64, actions: &[Action]) -> Vec<Answer> {
            let (name, limit) = window(count);
            let (mut answers, mut held) = (Vec::new(), Vec::new());
            for action in actions {
                let mut command = Command::new(name.clone(), limit.clone(), action.clone());
                guard(&mut command);
                match self.run(&command)[..] {
                    [it] => held.push(with_copy(&command, &it, &self.run(&look_for(&command))[0])),
                    ref all => answers.push(all[1]),
                }
            }
            answers.extend(held.iter().map(|command| self.run(command)[1]));
            answers
        }
    }

    #[test]
    fn hits_that_race_with_the_copy_get_only_what_was_left() {
        for (before, after) in [(200, 100), (128, 129), (129, 128)] {
            let mut owners = Owners::default();
            owners.race(before, &[Action::hit(80)]);
            let answers = owners.race(after, &vec![Action::hit(1); 80]);
            let admitted = answers.iter().filter(|it| !it.decision.is_over).count();
            assert_eq!(admitted as u64, after - 80);
        }
    }

    #[test]
    fn the_use_is_copied_once_whatever_races() {
        let (hit, refund) = (Action::hit, |cost| Action::Refund { cost });
        for (actions, left) in [
            (vec![hit(0), hit(0), hit(7), Action::Peek { cost: 1 }], 191),
            (vec![hit(1), refund(1), hit(1)], 197),
            (vec![refund(1), hit(5), refund(2)], 196),
        ] {
            let mut owners = Owners::default();
            owners.race(100, &[hit(2)]);
            owners.race(200, &actions);
            assert_eq!(owners.race(200, &[hit(0)])[0].decision.remaining, left, "{actions:?}");
        }
    }

    #[test]
    fn no_copy_undoes_a_reset_in_any_order_of_their_steps() {
        let orders = (0..64_u8).filter(|it| it.count_ones() == 3);
        let limits = [(100, 200, 100), (100, 200, 200), (200, 100, 100), (200, 100, 200)];
        for (order, (before, after, named)) in orders.flat_map(|it| limits.map(|all| (it, all))) {
            let (mut owners, (name, limit)) = (Owners::default(), window(named));
            owners.race(before, &[Action::hit(60)]);
            let mut resets = resets(&name, &limit).into_iter();
            let (name, limit) = window(after);
            let (mut hit, mut answers) = (Command::new(name, limit, Action::hit(1)), Vec::new());
            guard(&mut hit);
            for step in 0..6 {
                match answers[..] {
                    _ if order >> step & 1 == 1 => _ = owners.run(&resets.next().unwrap()),
                    [] => answers.extend(owners.run(&hit)),
                    [_] => answers.extend(owners.run(&look_for(&hit))),
                    [held, found, ..] => _ = owners.run(&with_copy(&hit, &held, &found)),
                }
            }
            let left = owners.race(after, &[Action::hit(0)])[0].decision.remaining;
            assert!(
                left >= after - 1,
                "{order:06b}, {before} to {after}, reset at {named}: {left}"
            );
        }
    }

    #[test]
    fn a_record_that_was_reset_copies_what_the_other_has_counted_since() {
        let (mut owners, (name, limit)) = (Owners::default(), window(200));
        resets(&name, &limit).iter().for_each(|it| _ = owners.run(it));
        owners.race(100, &[Action::hit(80)]);
        assert_eq!(owners.race(200, &[Action::hit(1)])[0].decision.remaining, 119);
    }

    #[test]
    fn what_was_refunded_is_not_copied_again() {
        let mut owners = Owners::default();
        owners.race(100, &[Action::hit(80)]);
        let answers = owners.race(200, &[Action::Refund { cost: 80 }, Action::hit(1)]);
        assert_eq!(answers[1].decision.remaining, 199);
        owners.race(200, &[Action::Refund { cost: 1 }]);
        assert_eq!(owners.race(200, &[Action::hit(0)])[0].decision.remaining, 200);
    }

    #[test]
    fn a_look_at_an_unused_key_stores_nothing() {
        let mut owners = Owners::default();
        assert_eq!(owners.race(200, &[Action::hit(0)])[0].decision.remaining, 200);
        assert!(owners.0.is_empty());
    }
}
