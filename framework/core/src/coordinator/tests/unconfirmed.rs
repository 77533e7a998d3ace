use super::*;

/// A write that is acknowledged by the first two owners, while the third has not answered.
fn acknowledged() -> World {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, written());
    world.answer(1, written());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
    world
}

#[test]
fn an_owner_that_is_away_when_a_write_is_acknowledged_misses_it() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.lose(2, false);
    world.answer(0, written());
    assert!(world.missed.is_empty(), "nothing is acknowledged yet");
    world.answer(1, written());
    assert_eq!(world.missed, [world.owner(2)]);
}

#[test]
fn an_owner_that_confirms_a_write_after_the_client_was_answered_misses_nothing() {
    for late in [written(), Response::superseded(version(9))] {
        let mut world = acknowledged();
        world.answer(2, late);
        world.tell(In::LinkLost(world.owner(2)));
        assert!(world.missed.is_empty());
    }
}

#[test]
fn an_owner_that_does_not_confirm_an_acknowledged_write_may_miss_it() {
    let mut world = acknowledged();
    world.refuse(2, Refusal::WrongEpoch);
    assert_eq!(world.missed, [world.owner(2)]);
    let mut world = acknowledged();
    world.lose(2, true);
    assert_eq!(world.missed, [world.owner(2)]);
    let mut world = acknowledged();
    world.tell(In::LinkLost(world.owner(1)));
    assert!(world.missed.is_empty(), "it has confirmed");
    world.tell(In::LinkLost(world.owner(2)));
    assert_eq!(world.missed, [world.owner(2)]);
}

#[test]
fn an_owner_that_says_nothing_for_long_may_miss_it() {
    let mut world = acknowledged();
    world.pass(Duration::from_millis(2_999));
    assert!(world.missed.is_empty());
    world.pass(millis(1));
    assert_eq!(world.missed, [world.owner(2)]);
    assert_eq!(world.coordinator.under_way(), UnderWay::default());
}

#[test]
fn a_recovering_owner_keeps_what_it_is_sent_and_misses_nothing() {
    let mut world = acknowledged();
    world.refuse(2, Refusal::Recovering);
    assert!(world.missed.is_empty());
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.refuse(2, Refusal::Recovering);
    world.answer(0, written());
    world.answer(1, written());
    assert!(world.missed.is_empty());
}

#[test]
fn nobody_misses_what_was_not_acknowledged_or_only_read() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 3), &set("k", 1));
    world.answer(0, written());
    world.lose(1, false);
    world.lose(2, false);
    assert!(world.missed.is_empty());
    world.ask(Plan::read(3, 2), &get("k"));
    world.answer(0, executed(1, 1));
    world.answer(1, executed(1, 1));
    world.tell(In::LinkLost(world.owner(2)));
    assert!(world.missed.is_empty());
}

#[test]
fn an_owner_that_is_down_misses_what_it_does_not_answer_though_its_link_stands() {
    let mut world = acknowledged();
    world.set_down(&[2]);
    assert_eq!(world.missed, [world.owner(2)], "what it was asked before");
    let mut world = World::primary();
    world.set_down(&[2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, written());
    world.answer(1, written());
    assert_eq!(world.missed, [world.owner(2)], "what it was asked then");
}

#[test]
fn an_owner_whose_fence_stops_a_write_misses_it_even_if_the_write_fails() {
    for is_acknowledged in [true, false] {
        let mut world = World::primary();
        world.ask(Plan::write(3, if is_acknowledged { 2 } else { 3 }), &set("k", 1));
        world.answer(0, written());
        world.answer(1, Response::superseded(Version { node: NodeId(0), ..version(1 << 60) }));
        match is_acknowledged {
            true => world.answer(2, written()),
            false => world.lose(2, false),
        }
        assert_eq!(world.reply().map(Result::is_ok), Some(is_acknowledged));
        assert_eq!(world.missed, [world.owner(1)]);
    }
}
