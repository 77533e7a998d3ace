//! Membership and ring view as one actor.

use super::*;
use crate::actor::{Actor, Instant, Now, Outbox, Wall};
use crate::id::ClusterId;
use crate::membership::{self, Fact};
use crate::options::Options;
use crate::reconfiguration::node_status::NodeStatus;
use crate::reconfiguration::{paxos, policy, reconfigurator};
use crate::view::{PeerState, View};

struct World {
    control: Control,
    said: Vec<ControlOut>,
}

impl World {
    fn new() -> Self {
        Self { control: Control::new(settings(paxos::State::default())), said: Vec::new() }
    }

    /// Restarted with its previous ring of three nodes.
    fn back() -> Self {
        let kept = paxos::State { ring: Some(sample::ring(&NODES)), ..paxos::State::default() };
        let mut world = Self { control: Control::new(settings(kept)), said: Vec::new() };
        world.tell(ControlIn::Fact(Fact::Settled));
        world
    }

    fn tell(&mut self, input: ControlIn) {
        let mut out = Outbox::new();
        self.control.handle(Now::default(), input, &mut out);
        self.said = out.drain().collect();
    }

    /// The view in its latest outputs.
    fn pushed(&self) -> Option<&View> {
        self.said.iter().find_map(|out| match out {
            ControlOut::View(view) => Some(view),
            _ => None,
        })
    }
}

fn settings(kept: paxos::State) -> ControlSettings {
    let ring = sample::ring(&NODES);
    ControlSettings {
        options: Default::default(),
        is_ephemeral: false,
        hears_of_deletions: false,
        me: ring.member(seat("a")).unwrap().clone(),
        founding: ClusterId(1),
        definitions: Default::default(),
        declared_counts: Default::default(),
        membership: membership::Settings::default(),
        ring: reconfigurator::Settings { partitions: ring.partitions(), ..Default::default() },
        policy: policy::Settings::default(),
        wire: 2,
        shards: 1,
        kept,
        agreed: Default::default(),
    }
}

fn from_b(body: Body) -> ControlIn {
    ControlIn::Peer { from: seat("b"), message: Message { epoch: Epoch(1), body } }
}

#[test]
fn a_ring_that_was_kept_is_pushed_when_discovery_has_said_all() {
    let world = World::back();
    assert_eq!(world.pushed().unwrap().ring.as_ref(), Some(&sample::ring(&NODES)));
}

#[test]
fn options_are_pushed_when_they_change() {
    let (mut world, mut options) = (World::back(), Options::default());
    options.housekeeping.holds_back = false;
    world.tell(ControlIn::Options(options.clone()));
    assert_eq!(world.pushed().unwrap().health.options(), &options);
    world.tell(ControlIn::Options(options));
    assert!(world.pushed().is_none());
}

#[test]
fn the_ring_reaches_every_replica() {
    let ring = World::back().pushed().unwrap().ring.clone().unwrap();
    let mut shard = Shard::new(ShardSettings {
        seat: seat("a"),
        node: NodeId(1),
        run: NodeId(1),
        index: 0,
        shards: 1,
        partitions: ring.partitions(),
        coordinator: coordinator::Settings::default(),
        durability: None,
        cache_bytes_max: None,
        transfers: crate::handoff::transfer::Settings::default(),
        apps: sample::apps(),
    });
    let view = View { ring: Some(ring), ..View::default() };
    shard.handle(Now::default(), ShardIn::View(view), &mut Outbox::new());
    let Response::Copied { .. } = answer_of(&mut shard, copy(0)) else { panic!() };
}

#[test]
fn a_peers_health_is_pushed_when_it_changes() {
    let mut world = World::back();
    world.tell(ControlIn::LinkUp { seat: seat("b"), id: NodeId(2) });
    assert_eq!(world.pushed().unwrap().health.state(seat("b")), PeerState::Alive);
    world.tell(from_b(Body::Response {
        id: RequestId(255),
        response: Response::Alive { wall: None, tick: None, held_up_ms: 0 },
    }));
    assert!(world.pushed().is_none());
    world.tell(from_b(Body::Leaving));
    assert_eq!(world.pushed().unwrap().health.state(seat("b")), PeerState::Leaving);
}

#[test]
fn a_probe_is_answered_whatever_the_ring() {
    let mut world = World::new();
    world.tell(from_b(Body::Request { id: RequestId(3), request: Request::Probe }));
    let [ControlOut::Send { to, message }] = &world.said[..] else { panic!() };
    assert_eq!(*to, seat("b"));
    let wall = Some(Wall(0));
    let response = Response::Alive { wall, tick: Some(Instant(0)), held_up_ms: 0 };
    let body = Body::Response { id: RequestId(3), response };
    assert_eq!(message.body, body);
}

#[test]
fn a_node_that_leaves_says_so_to_all() {
    let mut world = World::back();
    world.tell(ControlIn::Leave);
    let told = world.said.iter().filter(|out| match out {
        ControlOut::Send { message, .. } => message.body == Body::Leaving,
        _ => false,
    });
    assert_eq!(told.count(), 2);
}

#[test]
fn nobody_speaks_for_another() {
    let mut world = World::back();
    world.tell(ControlIn::LinkUp { seat: seat("b"), id: NodeId(2) });
    let member = sample::ring(&NODES).member(seat("c")).unwrap().clone();
    let status = NodeStatus { member, ..world.control.reconfigurator().known().own().clone() };
    world.tell(from_b(Body::NodeStatus(status.into())));
    assert!(world.control.reconfigurator().known().status(seat("c")).is_none());
}

#[test]
fn the_shards_hear_whether_a_members_wire_has_watermarks() {
    let kept = paxos::State { ring: Some(sample::ring(&NODES)), ..paxos::State::default() };
    let control = Control::new(ControlSettings { wire: 3, ..settings(kept) });
    let mut world = World { control, said: Vec::new() };
    world.tell(ControlIn::Fact(Fact::Settled));
    let member = sample::ring(&NODES).member(seat("b")).unwrap().clone();
    world.tell(ControlIn::LinkUp { seat: seat("b"), id: member.id });
    for (wire, lacks) in [(2, true), (3, false)] {
        let own = world.control.reconfigurator().known().own().clone();
        let status = NodeStatus { member: member.clone(), wire, ..own };
        world.tell(from_b(Body::NodeStatus(status.into())));
        assert_eq!(world.pushed().unwrap().health.lacks_watermarks(), lacks);
    }
}
