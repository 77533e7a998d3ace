//! Commands at a shard whose disk has stalled.

use super::*;

fn led_add() -> Ask {
    sample::ask(Plan::led(2, 1), &Note::Add("k".into(), 1))
}

impl World {
    /// Like [`World::cold`], with a second owner.
    fn cold_with_peer() -> Self {
        let mut world = Self::with_ring(sample::ring_of(1, &["a", "b"]), 0);
        world.tell(ShardIn::Ask { caller: CallerId(1), ask: led_add() });
        assert_eq!(world.replies.pop(), Some(Ok(Some(1))));
        world
    }

    fn forwarded(&self) -> usize {
        self.requests.iter().filter(|it| matches!(it.1, Request::Forward { .. })).count()
    }
}

#[test]
fn a_node_whose_disk_has_stalled_proposes_nothing_until_it_answers() {
    let mut world = World::cold();
    let add = |world: &mut World, caller, key: &str| {
        let ask = sample::ask(Plan::change(3), &Note::Add(key.into(), 1));
        world.tell(ShardIn::Ask { caller: CallerId(caller), ask });
    };
    add(&mut world, 10, "k");
    world.pass(coordinator::Settings::default().hedge_after_max);
    add(&mut world, 11, "l");
    assert!(world.replies.iter().all(Result::is_err), "{:?}", world.replies);
    world.load_all();
    add(&mut world, 12, "m");
    assert_eq!(world.replies.last(), Some(&Ok(Some(1))));
}

#[test]
fn led_writes_go_to_another_owner_while_the_disk_has_stalled_and_never_run_here() {
    let mut world = World::cold_with_peer();
    let before = world.disk.clone();
    world.tell(ShardIn::Ask { caller: CallerId(10), ask: led_add() });
    assert_eq!(world.forwarded(), 0);
    world.pass(coordinator::Settings::default().hedge_after_max);
    assert_eq!(world.forwarded(), 1);
    world.tell(ShardIn::Ask { caller: CallerId(11), ask: led_add() });
    assert_eq!(world.forwarded(), 2);
    world.load_all();
    assert_eq!((&world.disk, &world.replies[..]), (&before, &[][..]));
    world.tell(ShardIn::Ask { caller: CallerId(12), ask: led_add() });
    world.load_all();
    assert_eq!((world.forwarded(), &world.replies[..]), (2, &[Ok(Some(2))][..]));
}

#[test]
fn a_led_write_that_was_forwarded_to_a_stalled_disk_is_handed_back() {
    let mut world = World::cold_with_peer();
    let before = world.disk.clone();
    let Ask { app, key, plan, command, .. } = led_add();
    let (until, stamp, namespace, change) = Default::default();
    let forward = Request::Forward {
        app,
        key,
        plan,
        command,
        timeout_ms: 5_000,
        until,
        stamp,
        namespace,
        change,
    };
    world.tell(ShardIn::Peer { from: seat("b"), message: request(page_id(1), forward) });
    world.pass(coordinator::Settings::default().hedge_after_max);
    world.load_all();
    assert_eq!(
        (&world.responses[&1], &world.disk),
        (&Response::Refused(Refusal::NotReady), &before)
    );
}

#[test]
fn a_led_write_that_no_other_owner_takes_waits_for_the_stalled_disk() {
    let mut world = World::cold_with_peer();
    let stall = coordinator::Settings::default().hedge_after_max;
    world.tell(ShardIn::Ask { caller: CallerId(10), ask: led_add() });
    world.pass(stall);
    let (id, _) = *world.requests.last().unwrap();
    world.tell(ShardIn::Undelivered { to: seat("b"), id, may_have_arrived: false });
    (0..2).for_each(|_| world.pass(stall));
    world.load_all();
    assert_eq!((world.forwarded(), &world.replies[..]), (1, &[Ok(Some(2))][..]));
}

#[test]
fn a_led_write_waits_for_the_stalled_disk_of_its_only_owner() {
    let mut world = World::cold();
    world.tell(ShardIn::Ask { caller: CallerId(10), ask: led_add() });
    world.pass(coordinator::Settings::default().hedge_after_max);
    world.tell(ShardIn::Ask { caller: CallerId(11), ask: led_add() });
    world.load_all();
    assert_eq!(world.replies, [Ok(Some(6)), Ok(Some(7))]);
}

#[test]
fn a_disk_that_answers_only_later_reads_has_stalled() {
    let mut world = World::cold();
    world.run(&set("l", 6)).unwrap();
    let ask = sample::ask(Plan::change(3), &Note::Add("k".into(), 1));
    world.tell(ShardIn::Ask { caller: CallerId(10), ask });
    let oldest = world.loads.pop_front().unwrap();
    let half = coordinator::Settings::default().hedge_after_max / 2;
    for _ in 0..2 {
        assert_eq!(world.run(&get("l")), Ok(Some(6)));
        world.pass(half);
    }
    world.tell(ShardIn::Loaded(oldest));
    assert!(world.replies.iter().all(Result::is_err), "{:?}", world.replies);
}

#[test]
fn a_disk_that_takes_long_for_a_page_has_not_stalled() {
    let mut world = World::cold();
    world.ask_page(1, 1, copy(0));
    world.pass(coordinator::Settings::default().hedge_after_max);
    let ask = sample::ask(Plan::change(3), &Note::Add("l".into(), 1));
    world.tell(ShardIn::Ask { caller: CallerId(10), ask });
    assert_eq!(world.replies, [Ok(Some(1))]);
}

#[test]
fn a_led_write_waits_for_a_stalled_disk_if_the_other_owner_is_suspect() {
    let mut world = World::cold_with_peer();
    let ring = sample::ring_of(1, &["a", "b"]);
    let suspect =
        |it: &Member| PeerHealth { seat: it.seat(), state: PeerState::Suspect, id: Some(it.id) };
    let health = Arc::new(Health::new(ring.members().iter().map(suspect).collect()));
    world.tell(ShardIn::View(View { ring: Some(ring), health }));
    world.tell(ShardIn::Ask { caller: CallerId(10), ask: led_add() });
    world.pass(coordinator::Settings::default().hedge_after_max);
    world.load_all();
    assert_eq!((world.forwarded(), &world.replies[..]), (0, &[Ok(Some(2))][..]));
}

#[test]
fn a_stall_begins_on_time_reaches_past_a_read_and_lasts() {
    let mut world = World::cold_with_peer();
    let half = coordinator::Settings::default().hedge_after_max / 2;
    world.ask(&get("k"));
    world.tell(ShardIn::Ask { caller: CallerId(10), ask: led_add() });
    world.pass(half);
    assert_eq!(world.forwarded(), 0);
    world.pass(half);
    assert_eq!(world.forwarded(), 1);
    world.pass(half);
    world.tell(ShardIn::Ask { caller: CallerId(11), ask: led_add() });
    assert_eq!(world.forwarded(), 2);
}

#[test]
fn a_command_of_the_primary_waits_for_its_stalled_disk() {
    let mut world = World::cold();
    world.ask(&Note::Add("k".into(), 1));
    world.pass(coordinator::Settings::default().hedge_after_max);
    world.load_all();
    assert_eq!(world.replies, [Ok(Some(6))]);
}
