//! A change fails as "not done" only if no owner that was late may still run it.

use super::*;

impl World {
    /// A node that owns nothing. The primary was late with its change, so the second owner has that too.
    fn with_late_primary() -> Self {
        let mut world = Self::at(3);
        world.ask(Plan::change(3), &set("k", 1));
        world.pass_until_asked(&[0, 1]);
        world
    }

    fn pass_until_asked(&mut self, owners: &[usize]) {
        for _ in 0..1_000 {
            if self.sent.len() < owners.len() {
                self.pass(millis(1));
            }
        }
        assert_eq!(self.asked(), owners);
    }

    /// A node that owns nothing. The primary has answered only other requests since it got the changes.
    fn with_busy_primary(changes: u64) -> Self {
        let mut world = Self::at(3);
        (0..changes).for_each(|_| world.ask(Plan::change(3), &set("k", 1)));
        for _ in 0..8 {
            let (from, response) = (world.owner(0), Response::Forwarded(Ok(Bytes::new())));
            world.tell(In::Answer { from, id: RequestId(0), response });
            world.pass(millis(100));
        }
        world
    }

    /// The owner `index` finds no quorum for the change.
    fn fail_at(&mut self, index: usize, may_have_happened: bool) {
        let failure = not_met(1, may_have_happened).unwrap_err();
        self.answer(index, Response::Forwarded(Err(failure)));
    }
}

#[test]
fn a_change_may_have_happened_unless_the_late_owner_denies_it() {
    for (says, may_have_happened) in [(None, true), (Some(true), true), (Some(false), false)] {
        let mut world = World::with_late_primary();
        says.into_iter().for_each(|it| world.fail_at(0, it));
        (1..3).for_each(|index| world.fail_at(index, false));
        assert_eq!(world.reply(), Some(&not_met(1, may_have_happened)), "{says:?}");
    }
}

#[test]
fn a_denial_of_the_first_late_owner_says_nothing_of_a_second() {
    let mut world = World::with_late_primary();
    world.pass_until_asked(&[0, 1, 2]);
    [0, 2].into_iter().for_each(|index| world.fail_at(index, false));
    assert_eq!(world.reply(), Some(&not_met(1, true)));
}

#[test]
fn a_denial_of_the_late_owner_says_nothing_of_a_later_request_to_it() {
    let mut world = World::with_late_primary();
    world.fail_at(0, false);
    world.answer(1, Response::Forwarded(Err(Failure::WrongEpoch { may_have_happened: false })));
    world.pass_until_asked(&[0, 1, 0, 1]);
    (1..3).for_each(|index| world.fail_at(index, false));
    assert_eq!(world.reply(), Some(&not_met(1, true)));
}

#[test]
fn a_slow_disk_at_most_doubles_the_wait_for_the_primary() {
    for (write_ms, wait_ms) in [(4, 125), (10, 175), (900, 250)] {
        let mut world = World::at(3);
        world.coordinator.sample_disk(millis(write_ms));
        world.ask(Plan::change(3), &set("k", 1));
        world.pass(millis(wait_ms - 1));
        assert_eq!(world.asked(), [0]);
        world.pass(millis(1));
        assert_eq!(world.asked(), [0, 1]);
    }
}

#[test]
fn a_primary_that_answers_only_other_requests_gets_the_change_again_and_again() {
    let world = World::with_busy_primary(1);
    assert_eq!(world.asked(), [0; 7]);
    assert!(world.sent.iter().all(|it| it.1 == world.sent[0].1), "it has the same id");
}

#[test]
fn an_overloaded_primary_gets_each_change_twice_and_few_copies_more() {
    assert_eq!(World::with_busy_primary(500).asked(), [0; 2 * 500 + 5 * 32]);
}

#[test]
fn a_denial_of_a_busy_primary_says_nothing_of_the_second_copy() {
    let mut world = World::with_busy_primary(1);
    (0..3).for_each(|index| world.fail_at(index, false));
    assert_eq!(world.reply(), Some(&not_met(1, true)));
}

#[test]
fn a_primary_that_fails_with_a_change_does_not_get_it_handed_back() {
    let (mut world, mut out) = (World::primary(), Outbox::new());
    let ask = sample::ask(Plan::change(3), &set("k", 1));
    world.coordinator.handle(world.now, In::Ask { caller: CallerId(1), ask }, &mut out);
    let Some(Out::Task { id, .. }) = out.drain().next() else { panic!("it does not volunteer") };
    world.tell(In::TaskDone { id, result: Err(Refusal::Overloaded) });
    let Request::Forward { change: Some(relayed), .. } = world.last_to(1).1 else { panic!() };
    assert_eq!(relayed.detours, crate::change::Relayed::DETOURS_MAX);
}
