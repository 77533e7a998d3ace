use super::*;
use crate::ring::{Member, Parts};
use crate::sample::{self, name, seat};

/// The membership as the node `a` sees it.
struct World {
    membership: Membership,
    now: Now,
}

const ID: NodeId = NodeId(1);

impl World {
    /// It knows of `b`, which is not linked.
    fn new() -> Self {
        let membership = Membership::new(seat("a"), Settings::default());
        let mut world = Self { membership, now: Now::default() };
        world.see("b", "host:1");
        world
    }

    /// It is linked to `b`.
    fn linked() -> Self {
        let mut world = Self::new();
        world.link_up("b");
        world
    }

    fn tell(&mut self, input: In) -> Vec<Out> {
        let mut out = Outbox::new();
        self.membership.handle(self.now, input, &mut out);
        out.drain().collect()
    }

    fn see(&mut self, node: &str, address: &str) -> Vec<Out> {
        self.tell(In::Fact(Fact::Seen(Sighting::new(name(node), address))))
    }

    fn link_up(&mut self, node: &str) -> Vec<Out> {
        self.tell(In::LinkUp { seat: seat(node), id: ID })
    }

    fn link_down(&mut self, node: &str) -> Vec<Out> {
        self.tell(In::LinkDown { seat: seat(node) })
    }

    fn answer_probe(&mut self, node: &str) -> Vec<Out> {
        self.tell(In::ProbeAnswered { from: seat(node), id: probe_id(0), wall: None, tick: None })
    }

    /// Lets time pass as it does for a node that is awake.
    fn pass(&mut self, span: Duration) -> Vec<Out> {
        let end = self.now.tick + span;
        let mut out = Outbox::new();
        while let Some(at) = self.membership.deadline().filter(|at| *at <= end) {
            self.now.tick = at;
            self.membership.wake(self.now, &mut out);
        }
        self.now.tick = end;
        out.drain().collect()
    }

    fn state(&self, node: &str) -> PeerState {
        self.membership.health().state(seat(node))
    }
}

fn connect(node: &str, address: &str) -> Out {
    Out::Connect { name: name(node), address: address.into() }
}

fn has_health(said: &[Out]) -> bool {
    said.iter().any(|out| matches!(out, Out::Health(_)))
}

#[test]
fn a_node_that_is_seen_is_connected_to_and_down_until_it_is() {
    let mut world = World::new();
    assert!(world.see("c", "host:2").contains(&connect("c", "host:2")));
    assert_eq!(world.state("c"), PeerState::Down);
    world.link_up("c");
    assert_eq!(world.state("c"), PeerState::Alive);
}

#[test]
fn a_node_is_no_peer_of_its_own() {
    let mut world = World::new();
    assert_eq!(world.see("a", "host:0"), []);
    assert_eq!(world.membership.health().peers().len(), 1);
}

#[test]
fn a_silent_peer_is_suspect_and_then_down() {
    let mut world = World::linked();
    let Settings { suspect_after, down_after, .. } = Settings::default();
    world.pass(suspect_after);
    assert_eq!(world.state("b"), PeerState::Suspect);
    world.pass(down_after - suspect_after);
    assert_eq!(world.state("b"), PeerState::Down);
}

#[test]
fn a_peer_that_answers_again_is_alive_again() {
    let mut world = World::linked();
    for silence in [Settings::default().suspect_after, Settings::default().down_after] {
        world.pass(silence);
        assert_ne!(world.state("b"), PeerState::Alive);
        world.answer_probe("b");
        assert_eq!(world.state("b"), PeerState::Alive);
    }
}

#[test]
fn a_peer_that_answers_every_probe_stays_alive() {
    let mut world = World::linked();
    for _ in 0..20 {
        world.pass(Settings::default().probe_interval);
        world.answer_probe("b");
    }
    assert_eq!(world.state("b"), PeerState::Alive);
}

#[test]
fn a_peer_whose_link_breaks_is_down_at_once() {
    let mut world = World::linked();
    assert!(has_health(&world.link_down("b")));
    assert_eq!(world.state("b"), PeerState::Down);
}

#[test]
fn what_came_over_a_broken_link_revives_nobody() {
    let mut world = World::linked();
    world.link_down("b");
    world.answer_probe("b");
    world.tell(In::Leaving { from: seat("b") });
    assert_eq!(world.state("b"), PeerState::Down);
}

#[test]
fn a_peer_that_leaves_is_leaving_until_its_link_breaks() {
    let mut world = World::linked();
    world.tell(In::Leaving { from: seat("b") });
    world.answer_probe("b");
    world.pass(2 * Settings::default().down_after);
    assert_eq!(world.state("b"), PeerState::Leaving);
    world.link_down("b");
    assert_eq!(world.state("b"), PeerState::Down);
}

#[test]
fn a_new_link_brings_back_a_peer_that_left_with_the_data_it_has_now() {
    let mut world = World::linked();
    world.tell(In::Leaving { from: seat("b") });
    world.tell(In::LinkUp { seat: seat("b"), id: NodeId(2) });
    let b = PeerHealth { seat: seat("b"), state: PeerState::Alive, id: Some(NodeId(2)) };
    assert_eq!(world.membership.health().peers(), [b]);
}

#[test]
fn a_peer_that_linked_before_it_was_discovered_is_alive_when_it_is() {
    let mut world = World::new();
    world.link_up("c");
    assert_eq!(world.state("c"), PeerState::Down);
    world.see("c", "host:2");
    assert_eq!(world.state("c"), PeerState::Alive);
}

#[test]
fn a_new_address_is_connected_to_and_an_old_one_not_again() {
    let mut world = World::linked();
    assert_eq!(world.see("b", "host:1"), []);
    assert_eq!(world.see("b", "host:9"), [connect("b", "host:9")]);
    assert_eq!(world.state("b"), PeerState::Alive);
}

#[test]
fn a_peer_that_nobody_names_any_more_is_forgotten_when_its_link_breaks() {
    let mut world = World::linked();
    assert_eq!(world.tell(In::Fact(Fact::Lost(name("b")))), []);
    assert_eq!(world.state("b"), PeerState::Alive);
    let said = world.tell(In::LinkDown { seat: seat("b") });
    assert_eq!(said[0], Out::Disconnect { seat: seat("b") });
    assert!(has_health(&said));
    assert_eq!(world.membership.health().peers(), []);
    assert_eq!(world.tell(In::Fact(Fact::Lost(name("b")))), []);
}

#[test]
fn a_member_is_not_forgotten_whatever_discovery_says() {
    let mut world = World::linked();
    world.tell(In::Ring(sample::ring(&["a", "b"])));
    world.tell(In::Fact(Fact::Lost(name("b"))));
    world.tell(In::LinkDown { seat: seat("b") });
    assert_eq!(world.state("b"), PeerState::Down);
    assert_eq!(world.membership.health().peers().len(), 1);
    let said = world.tell(In::Ring(sample::ring(&["a"])));
    assert_eq!(said[0], Out::Disconnect { seat: seat("b") });
}

#[test]
fn a_members_address_in_the_ring_serves_until_discovery_says_another() {
    let mut world = World::linked();
    let parts = sample::ring(&["a", "c"]).to_parts();
    let at = |member: Member| Member { address: "host:3".into(), ..member };
    let members = parts.members.into_iter().map(at).collect();
    let ring = Ring::from_parts(Parts { members, ..parts }).unwrap();
    assert_eq!(world.tell(In::Ring(Arc::new(ring.clone())))[0], connect("c", "host:3"));
    assert_eq!(world.see("c", "host:4"), [connect("c", "host:4")]);
    assert_eq!(world.tell(In::Ring(Arc::new(ring))), []);
}

#[test]
fn one_that_links_itself_and_says_who_it_is_becomes_a_peer() {
    let mut world = World::linked();
    world.link_up("c");
    world.tell(In::Met { name: name("c"), address: "".into() });
    assert_eq!(world.state("c"), PeerState::Alive);
    world.tell(In::LinkDown { seat: seat("c") });
    assert_eq!(world.membership.health().peers().len(), 1);
}

#[test]
fn the_distance_of_a_peers_clock_is_pushed_when_it_moves_and_ends_with_its_process() {
    const AHEAD: Duration = Duration::from_secs(9);
    let mut world = World::linked();
    // The peer reads its clock on receiving the probe, and the response takes `after`.
    let answers = |world: &mut World, after: Duration, ahead: Duration| {
        let tick = world.now.tick + ahead;
        world.pass(after);
        let (from, id) = (seat("b"), probe_id(world.membership.probes));
        let before = world.membership.health().clock(from);
        let said = world.tell(In::ProbeAnswered { from, id, wall: None, tick: Some(tick) });
        has_health(&said) && world.membership.health().clock(from) != before
    };
    let there = |world: &World| world.membership.health().tick_there(seat("b"), world.now.tick);
    assert!(answers(&mut world, Duration::ZERO, AHEAD));
    // Slow responses change nothing, however many there are.
    let interval = Settings::default().probe_interval;
    let late = interval * 9 / 10;
    world.pass(interval);
    for _ in 0..3 {
        assert!(!answers(&mut world, late, AHEAD));
        world.pass(interval - late);
    }
    assert_eq!(there(&world), Some(world.now.tick + AHEAD));
    let slept = Duration::from_secs(5);
    assert!(answers(&mut world, Duration::ZERO, AHEAD - slept), "its clock stood still");
    assert_eq!(there(&world), Some(world.now.tick + (AHEAD - slept)));
    world.link_down("b");
    world.link_up("b");
    assert_eq!(there(&world), None);
}

#[test]
fn an_answer_that_was_long_on_its_way_sets_no_bounds_to_the_wall_clock_back() {
    let mut world = World::linked();
    // The peer reads its clock on receiving the probe, and the response takes `after`.
    let sets_bounds = |world: &mut World, after: Duration| {
        let wall = Some(Wall(1_000_000).after(Duration::from_nanos(world.now.tick.0)));
        world.pass(after);
        let (from, id) = (seat("b"), probe_id(world.membership.probes));
        let said = world.tell(In::ProbeAnswered { from, id, wall, tick: None });
        said.iter().any(|out| matches!(out, Out::Clocks(_)))
    };
    assert!(sets_bounds(&mut world, Duration::ZERO));
    let interval = Settings::default().probe_interval;
    let late = interval * 9 / 10;
    world.pass(interval);
    for _ in 0..3 {
        assert!(!sets_bounds(&mut world, late));
        world.pass(interval - late);
    }
}

#[test]
fn a_probe_that_was_long_on_its_way_widens_no_bounds_to_the_wall_clock() {
    let mut world = World::linked();
    let interval = Settings::default().probe_interval;
    // The peer reads its clock on receiving the probe, and the response takes no time.
    let sets_bounds = [Duration::ZERO, interval * 9 / 10].map(|delay| {
        world.pass(interval + delay);
        let wall = Some(Wall(1_000_000).after(Duration::from_nanos(world.now.tick.0)));
        let (from, id) = (seat("b"), probe_id(world.membership.probes));
        let said = world.tell(In::ProbeAnswered { from, id, wall, tick: None });
        said.iter().any(|out| matches!(out, Out::Clocks(_)))
    });
    assert_eq!(sets_bounds, [true, false]);
}

#[test]
fn a_slow_network_corrects_no_clock_that_is_right() {
    let right = |tick: Instant| Wall(1_000_000).after(Duration::from_nanos(tick.0));
    let interval = Settings::default().probe_interval;
    let mut world = World::linked();
    world.pass(interval);
    let (from, id, wall) = (seat("b"), probe_id(world.membership.probes), right(world.now.tick));
    world.pass(interval * 9 / 10);
    world.tell(In::ProbeAnswered { from, id, wall: Some(wall), tick: None });
    let (tick, own) = (world.now.tick, right(world.now.tick));
    let agreed = |wall| world.membership.clocks.agree(Now { tick, wall }).wall;
    assert_eq!([own, Wall(own.0 + 700)].map(agreed), [own, Wall(own.0 + 50)]);
}

#[test]
fn slow_probes_put_no_clock_forward_that_is_right() {
    let right = |tick: Instant| Wall(1_000_000).after(Duration::from_nanos(tick.0));
    let interval = Settings::default().probe_interval;
    let mut world = World::linked();
    world.see("c", "host:2");
    world.link_up("c");
    world.pass(interval);
    // The peers read their clocks only at the end of the round trip.
    world.pass(interval * 9 / 10);
    let now = Now { wall: right(world.now.tick), ..world.now };
    for from in ["b", "c"].map(seat) {
        let (id, _) = *world.membership.peers[&from].probed.back().unwrap();
        world.tell(In::ProbeAnswered { from, id, wall: Some(now.wall), tick: None });
    }
    let agreed = |wall| world.membership.clocks.agree(Now { wall, ..now }).wall;
    assert_eq!([now.wall, Wall(0)].map(agreed), [now.wall, Wall(now.wall.0 - 50)]);
}

#[test]
fn the_clock_of_a_peer_that_is_forgotten_sets_no_bounds_any_more() {
    let mut world = World::linked();
    let (from, id) = (seat("b"), probe_id(world.membership.probes));
    let said = world.tell(In::ProbeAnswered { from, id, wall: Some(Wall(9)), tick: None });
    assert!(matches!(said[..], [Out::Clocks(bounds)] if bounds != ClockBounds::default()));
    world.tell(In::Fact(Fact::Lost(name("b"))));
    let said = world.tell(In::LinkDown { seat: from });
    assert!(said.contains(&Out::Clocks(ClockBounds::default())), "{said:?}");
}

#[test]
fn health_is_pushed_only_when_it_has_changed() {
    let mut world = World::linked();
    assert_eq!(world.answer_probe("b"), []);
    assert!(!has_health(&world.pass(Settings::default().probe_interval)));
    assert!(has_health(&world.pass(Settings::default().suspect_after)));
}

#[test]
fn peers_that_are_linked_are_probed_at_every_interval() {
    let mut world = World::linked();
    world.see("c", "host:2");
    let said = world.pass(2 * Settings::default().probe_interval);
    let probes = said.iter().filter_map(|out| match out {
        Out::Probe { to, .. } => Some(*to),
        Out::Connect { .. } | Out::Disconnect { .. } | Out::Health(_) | Out::Clocks(_) => None,
    });
    assert_eq!(probes.collect::<Vec<_>>(), [seat("b"), seat("b")]);
}

#[test]
fn a_node_that_overslept_does_not_blame_its_peers() {
    let mut world = World::linked();
    world.now.tick = world.now.tick + Duration::from_secs(60);
    world.membership.wake(world.now, &mut Outbox::new());
    assert_eq!(world.state("b"), PeerState::Alive);
}
