//! A sliding window whose limit has crossed [`LOG_MAX`].
//!
//! Its log and its weighted form are two records, with different owners. So an empty record decides nothing until it has
//! been told the other's use. The caller looks that up, and sends the command again. A copy counts from when it is made.

use crate::app::{Action, Answer, Command, Settlement};
use crate::limit::{Algorithm, COUNT_MAX, LOG_MAX, Limit, Mode};

/// An action on the other form of a sliding window.
pub(crate) fn at_other_form(budget: &[u8], limit: &Limit, action: Action) -> Command {
    let mut name = budget.to_vec();
    name[0] ^= b'l' ^ b'w';
    let (count, burst) = (LOG_MAX + u64::from(limit.has_log()), COUNT_MAX);
    let other = Limit { count, burst, mode: Mode::Exact, slack: 0, ..limit.clone() };
    Command::new(name.into(), other, action)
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

/// The command with the use that the look has `found` in place of its guard.
pub(crate) fn with_copy(command: &Command, found: &Answer) -> Command {
    let (mut command, used) = (command.clone(), COUNT_MAX - found.decision.remaining);
    command.actions[0].1 = Action::Settle(vec![Settlement::copying(used)]);
    command
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use bytes::Bytes;
    use peer_ring_core::actor::Wall;

    use super::*;
    use crate::app::{Stored, name_of};
    use crate::limit::tests::parse;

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
            let limit =
                parse(&format!("algorithm=sliding-window limit={count} period=1h")).unwrap();
            let name = name_of(&limit, b"k", false);
            let (mut answers, mut held) = (Vec::new(), Vec::new());
            for action in actions {
                let mut command = Command::new(name.clone(), limit.clone(), action.clone());
                guard(&mut command);
                match self.run(&command)[..] {
                    [] => held.push(with_copy(&command, &self.run(&look_for(&command))[0])),
                    [.., last] => answers.push(last),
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
    fn a_look_at_an_unused_key_stores_nothing() {
        let mut owners = Owners::default();
        assert_eq!(owners.race(200, &[Action::hit(0)])[0].decision.remaining, 200);
        assert!(owners.0.is_empty());
    }
}
