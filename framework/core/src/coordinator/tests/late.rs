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
        (0..8).for_each(|_| world.pass_busy(100));
        world
    }

    /// The primary answers another request, and time passes.
    fn pass_busy(&mut self, ms: u64) {
        let (from, response) = (self.owner(0), Response::Forwarded(Ok(Bytes::new())));
        self.tell(In::Answer { from, id: RequestId(0), response });
        self.pass(millis(ms));
    }

    /// The primary says that large records hold up the change that it got as the `nth`.
    fn hold_up(&mut self, nth: usize, held_up_ms: u32) {
        let response = Response::Alive { wall: None, tick: Some(self.now.tick), held_up_ms };
        self.tell(In::Answer { from: self.owner(0), id: self.sent[nth].1, response });
    }

    /// The milliseconds until the `nth` change goes to another owner.
    fn wait_for_detour(&mut self, nth: usize) -> Option<u64> {
        let (primary, id, _) = self.sent[nth];
        (1..1_000).find(|_| {
            self.pass(millis(1));
            self.sent.iter().any(|it| it.0 != primary && it.1 == id)
        })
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

/// The answer of an owner that finds a receipt without the reply.
const HAS_RUN: Failure = Failure::TimedOut { acked: 0, wanted: 2, may_have_happened: true };

#[test]
fn a_late_owner_is_asked_for_a_reply_that_another_lacks() {
    let mut world = World::with_late_primary();
    world.answer(1, Response::Forwarded(Err(HAS_RUN)));
    assert_eq!((world.asked(), world.reply()), (vec![0, 1, 0], None));
    world.answer(0, Response::Forwarded(Err(HAS_RUN)));
    assert_eq!(world.reply(), Some(&Err(HAS_RUN)));
}

#[test]
fn a_large_reply_is_awaited_although_the_answer_to_a_copy_overtakes_it() {
    let mut world = World::with_late_primary();
    world.answer(0, Response::Alive { wall: None, tick: None, held_up_ms: 0 });
    [1, 0].into_iter().for_each(|index| world.answer(index, Response::Forwarded(Err(HAS_RUN))));
    world.answer(0, Response::Forwarded(Ok(encode(&Some(7_u64)))));
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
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
fn copies_keep_their_pace_and_their_detours() {
    let (mut world, mut times) = (World::at(3), Vec::new());
    world.ask(Plan::change(3), &set("k", 1));
    for ms in 1..=400 {
        world.pass_busy(1);
        times.resize(world.sent.len() - 1, ms);
    }
    assert_eq!(times, [250, 313, 376]);
    let Request::Forward { change: Some(relayed), .. } = world.last_to(0).1 else { panic!() };
    assert_eq!(relayed.detours, crate::change::Relayed::DETOURS_MAX);
}

#[test]
fn an_overloaded_primary_gets_few_copies() {
    assert_eq!(World::with_busy_primary(500).asked(), [0; 500 + 6 * 32]);
}

#[test]
fn it_gets_fewer_of_large_changes_and_none_of_bulky_ones() {
    for (bytes, copies) in [(100_000, 3), (1 << 20, 0)] {
        let mut world = World::at(3);
        (0..5).for_each(|_| world.ask(Plan::change(3), &set(&"k".repeat(bytes), 1)));
        (0..8).for_each(|_| world.pass_busy(100));
        assert_eq!(world.asked(), vec![0; 5 + copies], "{bytes}");
    }
}

#[test]
fn a_busy_primary_may_run_a_change_until_it_has_denied_each_copy() {
    for (denials, may_have_happened) in [(6, true), (7, false)] {
        let mut world = World::with_busy_primary(1);
        (0..denials).for_each(|_| world.fail_at(0, false));
        (1..3).for_each(|index| world.fail_at(index, false));
        assert_eq!(world.reply(), Some(&not_met(1, may_have_happened)), "{denials}");
    }
}

#[test]
fn only_the_owner_that_has_a_change_lengthens_the_wait_for_it() {
    for (owner, wait_ms) in [(0, 425), (1, 125)] {
        let mut world = World::at(3);
        world.ask(Plan::change(3), &set("k", 1));
        let response = Response::Alive { wall: None, tick: Some(world.now.tick), held_up_ms: 300 };
        world.tell(In::Answer { from: world.owner(owner), id: world.sent[0].1, response });
        (1..wait_ms).for_each(|_| world.pass(millis(1)));
        assert_eq!(world.asked(), [0]);
        world.pass(millis(1));
        assert_eq!(world.asked(), [0, 1]);
    }
}

#[test]
fn large_records_hold_up_the_other_changes_at_that_owner_until_theirs_is_answered() {
    for (answered_at, wait_ms) in [(None, 425), (Some(200), 325)] {
        let mut world = World::at(3);
        (0..2).for_each(|_| world.ask(Plan::change(3), &set("k", 1)));
        let (from, id) = (world.owner(0), world.sent[0].1);
        let response = Response::Alive { wall: None, tick: Some(world.now.tick), held_up_ms: 300 };
        world.tell(In::Answer { from, id, response });
        let other = world.sent[1].1;
        let is_detoured = |world: &World| world.sent.iter().any(|it| it.0 != from && it.1 == other);
        for ms in 0..wait_ms {
            assert!(!is_detoured(&world), "{ms}");
            if answered_at == Some(ms) {
                let response = Response::Forwarded(Ok(crate::app::encode(&Some(1_u64))));
                world.tell(In::Answer { from, id, response });
            }
            world.pass(millis(1));
        }
        assert!(is_detoured(&world));
    }
}

#[test]
fn a_shorter_hold_does_not_end_a_longer_one() {
    for (second, watched) in [(0, 0), (1, 2)] {
        let mut world = World::at(3);
        (0..3).for_each(|_| world.ask(Plan::change(3), &set("k", 1)));
        world.hold_up(0, 300);
        world.hold_up(second, 100);
        assert_eq!(world.wait_for_detour(watched), Some(425), "{second}");
    }
}

#[test]
fn a_hold_that_has_ended_early_gives_way_to_a_shorter_one() {
    let mut world = World::at(3);
    (0..3).for_each(|_| world.ask(Plan::change(3), &set("k", 1)));
    world.hold_up(0, 300);
    let response = Response::Forwarded(Ok(crate::app::encode(&Some(1_u64))));
    world.tell(In::Answer { from: world.owner(0), id: world.sent[0].1, response });
    world.hold_up(1, 200);
    assert_eq!(world.wait_for_detour(2), Some(325));
}

#[test]
fn a_detour_tells_its_sender_what_holds_the_change_up() {
    let first = World::with_late_primary();
    let (id, Request::Forward { change, .. }) = first.last_to(1) else { panic!() };
    let change = change.clone();
    let (mut world, ask) = (World::at(1), sample::ask(Plan::change(3), &set("k", 1)));
    world.tell(In::Forwarded { from: first.coordinator.seat, id, ask, stamp: None, change });
    let notice = Response::Alive { wall: None, tick: Some(world.now.tick), held_up_ms: 300 };
    world.answer(0, notice.clone());
    assert_eq!(world.responses, [notice]);
}

#[test]
fn a_node_without_any_patience_goes_on_waiting_for_the_last_owner() {
    let mut world =
        World::with(3, Settings { hedge_after_max: Duration::ZERO, ..Settings::default() });
    world.ask(Plan::change(3), &set("k", 1));
    (0..10).for_each(|_| world.pass(millis(1)));
    assert_eq!((world.asked(), world.reply()), (vec![0, 1, 2], None));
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

#[test]
fn a_change_whose_detour_is_outbid_goes_to_another_owner_but_not_to_this_one() {
    for (at, asked) in [(3, &[1, 2][..]), (2, &[1])] {
        let mut world = World::at(at);
        world.set_down(&[0]);
        world.ask(Plan::change(3), &set("k", 1));
        world.answer(1, Response::Forwarded(Err(Failure::WrongEpoch { may_have_happened: false })));
        assert_eq!(world.asked(), asked);
        assert!(world.led.is_none() && world.reply().is_none());
    }
}

#[test]
fn a_change_waits_if_the_primary_is_outbid_or_every_detour_that_is_alive() {
    for (down, outbid) in [(&[][..], &[0][..]), (&[0], &[1, 2]), (&[0, 2], &[1])] {
        let ring = sample::ring_with(1, 4, &["a", "b", "c", "d"]);
        let mut world = World::on(ring, 3, Settings::default());
        world.set_down(down);
        world.ask(Plan::change(4), &set("k", 1));
        for index in outbid {
            let failure = Failure::WrongEpoch { may_have_happened: false };
            world.answer(*index, Response::Forwarded(Err(failure)));
        }
        assert_eq!(world.asked(), outbid);
        assert!(world.led.is_none() && world.reply().is_none());
    }
}

/// A node that owns nothing has handed the primary a change for two owners. The app now plans three.
fn with_change_for_two() -> World {
    let mut world = World::at(3);
    world.ask_in_namespace(Plan::change(2), &Note::Add("k".into(), 1));
    world
}

/// The number of owners in each request's plan.
fn planned_owners(world: &World) -> Vec<u8> {
    let owners = |(.., request): &(_, _, Request)| match request {
        Request::Forward { plan, .. } => plan.n,
        other => panic!("{other:?}"),
    };
    world.sent.iter().map(owners).collect()
}

#[test]
fn a_change_with_an_old_plan_does_not_wait_for_a_busy_primary() {
    let mut world = with_change_for_two();
    world.learn(world.defined_anew());
    (0..2).for_each(|_| world.pass_busy(100));
    assert_eq!(planned_owners(&world), [2, 3]);
}

#[test]
fn a_change_with_an_old_plan_goes_on_although_all_its_owners_were_tried() {
    let mut world = with_change_for_two();
    world.pass_until_asked(&[0, 1]);
    world.learn(world.defined_anew());
    world.pass(millis(300));
    assert_eq!(planned_owners(&world), [2, 2, 3]);
}

#[test]
fn a_change_that_has_run_awaits_its_reply_and_sends_no_copy_with_an_old_plan() {
    let mut world = with_change_for_two();
    world.pass_until_asked(&[0, 1]);
    world.learn(world.defined_anew());
    world.answer(1, Response::Forwarded(Err(HAS_RUN)));
    (0..4).for_each(|_| world.pass_busy(100));
    assert_eq!((world.asked(), world.reply()), (vec![0, 1], None));
}

#[test]
fn a_large_reply_of_one_owner_does_not_hide_the_answer_of_another() {
    let mut world = World::with_late_primary();
    world.answer(1, Response::Alive { wall: None, tick: None, held_up_ms: 0 });
    world.fail_at(1, true);
    world.answer(2, Response::Forwarded(Err(HAS_RUN)));
    assert_eq!(world.asked(), [0, 1, 2, 0]);
}

#[test]
fn a_late_owner_that_stays_silent_is_not_awaited_until_the_deadline() {
    let mut world = World::with_late_primary();
    world.answer(1, Response::Forwarded(Err(HAS_RUN)));
    let waited = (1..10_000).find(|_| {
        world.pass(millis(1));
        world.reply().is_some()
    });
    assert_eq!(waited, Some(250));
}

#[test]
fn a_late_owner_of_a_bulky_change_is_not_awaited_until_the_deadline_either() {
    let mut world = World::at(3);
    let key = "k".repeat(usize::try_from(crate::change::BULKY_BYTES).unwrap());
    world.ask(Plan::change(3), &set(&key, 1));
    world.pass_until_asked(&[0, 1]);
    world.answer(1, Response::Forwarded(Err(HAS_RUN)));
    world.pass(millis(250));
    assert_eq!((world.asked(), world.reply().is_some()), (vec![0, 1], true));
}
