//! Fixed rings, and at least one of every kind of message about rings.

use std::sync::Arc;

use peer_ring_core::actor::Wall;
use peer_ring_core::id::{ClusterId, Epoch, NodeId, NodeName, Seat};
use peer_ring_core::key::Partitions;
use peer_ring_core::peer::{Body, Message};
use peer_ring_core::reconfiguration::node_status::{Capacity, NodeStatus, Wants};
use peer_ring_core::reconfiguration::paxos::{Ballot, PaxosMessage, State};
use peer_ring_core::ring::{Layout, Member, Parts, Reason, Ring, Strategy, Tenure};

use crate::samples::Sample;

const BALLOT: Ballot = Ballot { round: 3, seat: Seat(0xb1b2_b3b4_b5b6_b7b8) };
const EPOCH: Epoch = Epoch(7);

pub fn word(body: Body) -> Message {
    Message { epoch: EPOCH, body }
}

fn member(name: &str, id: u64, tenure: Tenure) -> Member {
    let name = NodeName::new(name).unwrap();
    Member { id: NodeId(id), vote: NodeId(id + 1), tenure, ..Member::new(name) }
}

fn full() -> Member {
    let (zone, address) = (Some("b".into()), "10.0.0.2:7600".into());
    Member { zone, weight: 200, address, ..member("n2", 0x22, Tenure::Leaving) }
}

/// The parts of a ring of up to 300 members, with distinct values where possible.
pub fn parts(members: Vec<Member>) -> Parts {
    let seats: Vec<_> = members.iter().map(Member::seat).collect();
    let mut voters = seats[..seats.len().min(3)].to_vec();
    voters.sort_unstable();
    let lists = |by: usize| (0..8).map(|at| seats[at * by % seats.len()]).collect();
    Parts {
        cluster: ClusterId(0xc1c2_c3c4_c5c6_c7c8),
        epoch: Epoch(300),
        strategy: Strategy::Tokens,
        partitions: Partitions::new(4).unwrap(),
        replicas: 2,
        voters,
        deposed: vec![seats[1]],
        layout: Layout::new(2, 2, lists(1)),
        target: Some(Layout::new(3, 2, lists(members.len() - 1))),
        layout_epochs: [1, 1, 300, 300].map(Epoch).into(),
        is_held: true,
        reason: Reason::Moving,
        decided_at: Wall(1_700_000_000_000),
        members,
        agreed: Default::default(),
        shape: Default::default(),
    }
}

/// Three members, in the order of their names.
pub fn three() -> Vec<Member> {
    let (first, third) = (member("n1", 1, Tenure::Member), member("n3", 5, Tenure::Joining));
    vec![first, full(), third]
}

/// `members` members, sorted by name.
pub fn many(members: u64) -> Vec<Member> {
    (0..members).map(|at| member(&format!("n{at:05}"), 2 * at + 1, Tenure::Member)).collect()
}

fn moving() -> Arc<Ring> {
    Arc::new(Ring::from_parts(parts(three())).unwrap())
}

fn settled(reason: Reason, strategy: Strategy) -> Arc<Ring> {
    let voters = parts(three()).voters;
    let layout_epochs = vec![Epoch(1); 4];
    let parts = Parts {
        reason,
        strategy,
        target: None,
        deposed: vec![],
        voters,
        layout_epochs,
        ..parts(three())
    };
    Arc::new(Ring::from_parts(Parts { epoch: Epoch(1), is_held: false, ..parts }).unwrap())
}

fn rings() -> Vec<(&'static str, Arc<Ring>)> {
    vec![
        ("moving", moving()),
        ("founded", settled(Reason::Founded, Strategy::Balanced)),
        ("settled", settled(Reason::Settled, Strategy::Tokens)),
        ("cancelled", settled(Reason::Cancelled, Strategy::Rendezvous)),
        ("replaced", settled(Reason::Replaced, Strategy::Modulo)),
        ("primacy", settled(Reason::Primacy, Strategy::Full)),
        ("held", settled(Reason::Held, Strategy::Balanced)),
        ("recovered", settled(Reason::Recovered, Strategy::Balanced)),
    ]
}

fn statuses() -> Vec<(&'static str, NodeStatus)> {
    let young = NodeStatus { pending: 0, ..NodeStatus::new(member("n1", 1, Tenure::Member), 2) };
    let old = NodeStatus {
        epoch: EPOCH,
        member: full(),
        wants: Wants::Leave,
        pending: 300,
        strays: 1,
        bytes: 1 << 33,
        down: vec![Seat(1), Seat(BALLOT.seat.0)],
        ..young.clone()
    };
    let burdened = NodeStatus {
        memory: Capacity { used: 1 << 30, max: Some(1 << 32) },
        disk: Capacity { used: 1 << 34, max: Some(0) },
        is_ephemeral: true,
        has_too_many_tombstones: true,
        is_lagging: true,
        slow: vec![Seat(2)],
        ..young.clone()
    };
    vec![("young", young), ("old", old), ("burdened", burdened)]
}

fn chain() -> Vec<(&'static str, PaxosMessage)> {
    let (epoch, ballot, ring) = (EPOCH, BALLOT, settled(Reason::Founded, Strategy::Balanced));
    vec![
        ("ballot", PaxosMessage::Prepare { epoch, ballot }),
        ("least", PaxosMessage::Prepare { epoch: Epoch(1), ballot: Ballot::default() }),
        ("nothing", PaxosMessage::Promise { epoch, ballot, accepted: None }),
        (
            "accepted",
            PaxosMessage::Promise { epoch, ballot, accepted: Some((ballot, Arc::clone(&ring))) },
        ),
        ("ring", PaxosMessage::Accept { ballot, ring }),
        ("ballot", PaxosMessage::Accepted { epoch, ballot }),
        ("ballot", PaxosMessage::Reject { epoch, promised: ballot }),
    ]
}

/// The persisted state of a voter that has accepted a proposal.
pub fn state() -> State {
    let accepted = Some((BALLOT, settled(Reason::Founded, Strategy::Balanced)));
    State { ring: Some(moving()), promised: BALLOT, accepted, ..State::default() }
}

/// Messages with descriptive labels.
pub fn words() -> Vec<Sample> {
    let mut all = vec![("word", word(Body::Leaving))];
    all.extend(statuses().into_iter().map(|(what, s)| (what, word(Body::NodeStatus(Arc::new(s))))));
    all.extend(rings().into_iter().map(|(what, ring)| (what, word(Body::Ring(ring)))));
    all.extend(chain().into_iter().map(|(what, it)| (what, word(Body::Paxos(it)))));
    all
}
