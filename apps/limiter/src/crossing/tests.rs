use std::collections::BTreeMap;

use peer_ring_core::actor::Wall;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::app::{Stored, name_of};
use crate::limit::tests::parse;

const HOUR: u64 = 3_600_000;

fn command(count: u64, action: Action) -> Command {
    let text = format!("algorithm=sliding-window limit={count} period=1h mode=global slack=20");
    let limit = parse(&text).unwrap();
    Command::new(name_of(&limit, b"k", false), limit, action)
}

/// A command on its way.
struct Search {
    first: Command,
    sent: Command,
    step: Step,
}

impl Search {
    fn new(count: u64, action: Action, has_moved: bool) -> Self {
        let mut first = command(count, action);
        guard(&mut first, |_| has_moved);
        Self { sent: first.clone(), first, step: Step::First }
    }
}

#[derive(Default)]
struct Owners {
    records: BTreeMap<Bytes, Stored>,
    now: u64,
    /// The first byte of the record whose owner ignores guards.
    old: Option<u8>,
}

impl Owners {
    fn run(&mut self, command: &Command) -> Vec<Answer> {
        let mut command = command.clone();
        if self.old == Some(command.budget[0]) && command.is_guarded() {
            command.actions[0].1 = Action::Settle(Vec::new());
        }
        let (answers, written) =
            command.run(self.records.get(&command.budget).cloned(), Wall(self.now));
        self.records.extend(written.map(|(stored, _)| (command.budget, stored)));
        answers.to_vec()
    }

    /// Makes one round trip. Returns the answer after the last.
    fn step(&mut self, search: &mut Search) -> Option<Answer> {
        let answers = self.run(&search.sent);
        let Some(next) = search.step.next(&search.first, &search.sent, &answers) else {
            return answers.last().copied();
        };
        (search.sent, search.step) = next;
        None
    }

    fn end(&mut self, mut search: Search) -> Answer {
        (0..4).find_map(|_| self.step(&mut search)).unwrap()
    }

    fn ask(&mut self, count: u64, action: Action) -> Answer {
        self.end(Search::new(count, action, false))
    }

    fn left(&mut self, count: u64) -> u64 {
        self.ask(count, Action::Peek { cost: 1 }).decision.remaining
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    /// Each takes effect with its last step, as on one counter.
    #[test]
    fn commands_under_any_limits_and_in_any_order_of_steps_share_one_use(
        began in prop::sample::select(vec![128, 129]),
        calls in prop::collection::vec((prop::sample::select(vec![100, 128, 129, 500]), 0..4_u8, 0..60_u64, any::<bool>()), 1..30),
        turns in prop::collection::vec(any::<prop::sample::Index>(), 120),
    ) {
        let (mut owners, mut used) = (Owners::default(), 1);
        owners.ask(began, Action::hit(1));
        let mut searches = Vec::from_iter(calls.into_iter().map(|(count, kind, cost, has_moved)| {
            let action = [Action::Peek { cost }, Action::Refund { cost }].get(usize::from(kind)).cloned();
            let action = action.unwrap_or(Action::hit(cost));
            (count, action.clone(), Search::new(count, action, has_moved))
        }));
        for turn in turns {
            if searches.is_empty() || used == 0 {
                break;
            }
            let at = turn.index(searches.len());
            let Some(Answer { decision, .. }) = owners.step(&mut searches[at].2) else { continue };
            let (count, action, _) = searches.swap_remove(at);
            match action {
                Action::Refund { cost } => used -= cost.min(used),
                Action::Hit { cost, .. } if cost <= count.saturating_sub(used) => used += cost,
                Action::Hit { .. } => prop_assert!(decision.is_over),
                _ => {}
            }
            prop_assert_eq!(decision.remaining, count.saturating_sub(used));
        }
        prop_assert_eq!(owners.records.len(), 1);
    }
}

#[test]
fn a_look_under_another_limit_changes_nothing() {
    let mut owners = Owners::default();
    owners.ask(100, Action::hit(10));
    assert_eq!(owners.left(500), 490);
    owners.ask(100, Action::hit(80));
    assert_eq!(owners.ask(500, Action::hit(1)).decision.remaining, 409);
}

#[test]
fn a_window_that_empties_during_a_search_begins_in_the_record_that_its_limit_names() {
    for has_moved in [false, true] {
        let mut owners = Owners::default();
        owners.ask(100, Action::hit(10));
        let mut slow = Search::new(500, Action::hit(7), has_moved);
        if !has_moved {
            assert_eq!([owners.step(&mut slow), owners.step(&mut slow)], [None; 2]);
        }
        owners.now += HOUR;
        owners.ask(500, Action::hit(1));
        assert_eq!(owners.end(slow).decision.remaining, 492);
    }
}

#[test]
fn a_wrong_memory_begins_no_window_in_the_other_record() {
    let mut owners = Owners::default();
    owners.end(Search::new(500, Action::hit(1), true));
    assert_eq!(Vec::from_iter(owners.records.keys()), [&command(500, Action::Reset).budget]);
}

#[test]
fn a_share_is_settled_where_it_was_opened_even_if_nothing_counts_there() {
    let mut owners = Owners::default();
    let share = owners.ask(100, Action::Hit { cost: 0, want: 9, settled: Vec::new() }).share;
    owners.ask(500, Action::Settle(vec![Settlement { ticket: share.unwrap().ticket, used: 4 }]));
    assert_eq!([owners.left(100), owners.left(500)], [96, 496]);
}

#[test]
fn an_owner_that_ignores_guards_counts_no_hit_in_the_other_record() {
    for (count, old) in [(100, b'w'), (500, b'l')] {
        let mut owners = Owners { old: Some(old), ..Owners::default() };
        owners.ask(count, Action::hit(3));
        let released = owners.run(&command(count, Action::hit(1)));
        assert_eq!((released[0].decision.remaining, owners.records.len()), (count - 4, 1));
    }
}

#[test]
fn a_reset_under_either_limit_empties_the_window() {
    for (began, named) in [(100, 100), (100, 500), (500, 100), (500, 500)] {
        let (mut owners, own) = (Owners::default(), command(named, Action::Reset));
        owners.ask(began, Action::hit(60));
        owners.ask(named, Action::Reset);
        owners.run(&other_reset(&own.budget, &own.actions[0].0));
        assert_eq!([owners.left(100), owners.left(500)], [100, 500]);
    }
}

#[test]
fn a_look_at_an_unused_key_stores_nothing() {
    let mut owners = Owners::default();
    assert_eq!(owners.left(200), 200);
    assert!(owners.records.is_empty());
}

#[test]
fn a_moved_window_is_known_for_a_while_or_until_it_is_found_in_its_own_record() {
    let (moved, own, now) = (Moved::default(), command(500, Action::hit(1)), Instant(0));
    let away = Command { budget: other(&own.budget), ..own.clone() };
    moved.note(&away, now);
    assert!(moved.has(&own.budget, now) && !moved.has(&away.budget, now));
    assert!(!moved.has(&own.budget, now + KNOWN_FOR));
    moved.note(&own, now);
    assert!(!moved.has(&own.budget, now));
}

#[test]
fn a_window_whose_hits_have_ended_is_empty() {
    let mut owners = Owners::default();
    owners.ask(500, Action::hit(10));
    owners.now += 2 * HOUR;
    owners.ask(100, Action::hit(1));
    assert!(owners.records.contains_key(&command(100, Action::Reset).budget));
}

#[test]
fn a_window_of_a_rule_begins_in_the_record_that_its_limit_names() {
    for count in [100, 500] {
        let (mut owners, mut first) = (Owners::default(), command(count, Action::hit(1)));
        let own = name_of(&first.actions[0].0, b"k", true);
        first.budget = own.clone();
        guard(&mut first, |_| false);
        owners.end(Search { sent: first.clone(), first, step: Step::First });
        assert_eq!(Vec::from_iter(owners.records.keys()), [&own]);
    }
}

#[test]
fn a_window_that_is_known_to_have_moved_takes_one_round_trip() {
    let mut owners = Owners::default();
    owners.ask(100, Action::hit(1));
    assert!(owners.step(&mut Search::new(500, Action::hit(1), true)).is_some());
}

#[test]
fn a_look_for_a_hit_is_a_hit_so_that_a_shadow_keeps_its_timeout() {
    let mut search = Search::new(100, Action::hit(1), false);
    assert_eq!(Owners::default().step(&mut search), None);
    assert_eq!(search.sent.actions[1].1, Action::hit(0));
}

#[test]
fn a_reset_goes_to_each_record_under_a_limit_that_names_it() {
    for count in [128, 129] {
        let own = Search::new(count, Action::Reset, true).sent;
        assert_eq!(own, command(count, Action::Reset));
        let other = other_reset(&own.budget, &own.actions[0].0);
        assert_eq!(other.budget, name_of(&other.actions[0].0, b"k", false));
    }
}

#[test]
fn other_algorithms_have_one_record() {
    let limit = parse("limit=5 period=1h").unwrap();
    let hit = Command::new(name_of(&limit, b"k", false), limit, Action::hit(1));
    let mut sent = hit.clone();
    guard(&mut sent, |_| true);
    assert_eq!(sent, hit);
}
