//! The readiness checks of the first of three nodes.

use std::sync::Arc;

use peer_ring_core::actor::Wall;
use peer_ring_core::id::Epoch;
use peer_ring_core::key::Partitions;
use peer_ring_core::ring::{Blueprint, Strategy};
use peer_ring_core::view::{Health, PeerHealth};

use super::*;

/// The first node's view of its cluster.
struct Seen {
    ring: Ring,
    health: Vec<PeerHealth>,
    statuses: Vec<NodeStatus>,
    progress: Option<Progress>,
    serves: bool,
    hinted: u32,
    is_unkept: bool,
}

fn member(at: usize) -> Member {
    let name = NodeName::new(&format!("n{}", at + 1)).unwrap();
    Member { id: NodeId(at as u64 + 1), ..Member::new(name) }
}

impl Seen {
    /// A healthy cluster of `nodes` nodes, with `replicas` replicas of each partition.
    fn calm(nodes: usize, replicas: u8) -> Self {
        let members: Vec<_> = (0..nodes).map(member).collect();
        let blueprint = Blueprint {
            epoch: Epoch(4),
            strategy: Strategy::default(),
            partitions: Partitions::new(8).unwrap(),
            replicas,
            members: members.clone(),
        };
        let health = |member: &Member| PeerHealth {
            seat: member.seat(),
            state: PeerState::Alive,
            id: Some(member.id),
        };
        let status = |member: &Member| NodeStatus {
            epoch: Epoch(4),
            pending: 0,
            ..NodeStatus::new(member.clone(), 3)
        };
        let progress = Progress { epoch: Epoch(4), ..Progress::default() };
        Self {
            ring: Ring::build(blueprint, None).unwrap(),
            health: members[1..].iter().map(health).collect(),
            statuses: members[1..].iter().map(status).collect(),
            progress: Some(progress),
            serves: true,
            hinted: 0,
            is_unkept: false,
        }
    }

    fn asked<T>(&self, ask: impl FnOnce(&ReadinessSnapshot<'_>, &[NodeStatus]) -> T) -> T {
        let health = Arc::new(Health::new(self.health.clone()));
        let view = View { ring: Some(Arc::new(self.ring.clone())), health };
        let me = member(0);
        let (here, id, progress) = (me.seat(), me.id, self.progress);
        ask(
            &ReadinessSnapshot {
                here,
                id,
                view: &view,
                progress,
                serves: self.serves,
                hinted: self.hinted,
                is_unkept: self.is_unkept,
                is_sidecar: false,
            },
            &self.statuses,
        )
    }

    fn ready(&self) -> Result<(), NotYet> {
        self.asked(|sight, _| sight.ready())
    }

    fn replicated(&self) -> Result<(), NotYet> {
        self.asked(|sight, statuses| sight.replicated(statuses))
    }

    fn safe(&self) -> Result<(), NotYet> {
        self.asked(|sight, statuses| sight.safe_to_stop(statuses))
    }
}

#[test]
fn in_a_calm_cluster_all_is_well() {
    let seen = Seen::calm(3, 3);
    assert_eq!((seen.ready(), seen.replicated(), seen.safe()), (Ok(()), Ok(()), Ok(())));
}

#[test]
fn a_node_is_ready_when_the_ring_names_it_and_it_has_its_data() {
    let mut seen = Seen::calm(3, 3);
    seen.serves = false;
    seen.progress = None;
    assert_eq!(seen.ready(), Err(NotYet::Behind { epoch: 4 }));
    seen.progress = Some(Progress { epoch: Epoch(4), pending: 2, ..Progress::default() });
    assert_eq!(seen.ready(), Err(NotYet::Pending { replicas: 2 }));
    seen.ring = seen.ring.replace(Wall(0), &[Member { id: NodeId(9), ..member(0) }]);
    assert_eq!(seen.ready(), Err(NotYet::NotAMember { epoch: 5 }), "another one sits there");
}

#[test]
fn who_serves_stays_ready_while_partitions_come_to_it() {
    let mut seen = Seen::calm(3, 3);
    seen.progress = Some(Progress { epoch: Epoch(4), pending: 2, ..Progress::default() });
    assert_eq!((seen.ready(), seen.replicated()), (Ok(()), Err(NotYet::Pending { replicas: 2 })));
    seen.progress = None;
    assert_eq!(seen.ready(), Ok(()), "its shards are about to take the next ring in");
}

#[test]
fn a_node_without_a_ring_says_so() {
    let view = View::default();
    let sight = ReadinessSnapshot {
        here: Seat(1),
        id: NodeId(1),
        view: &view,
        progress: None,
        serves: false,
        hinted: 0,
        is_unkept: false,
        is_sidecar: false,
    };
    assert_eq!(sight.ready(), Err(NotYet::NoRing));
    assert_eq!(sight.safe_to_stop(&[]), Err(NotYet::NoRing));
}

#[test]
fn all_is_replicated_only_when_every_member_says_so_under_this_ring() {
    let mut seen = Seen::calm(3, 2);
    seen.statuses[1].pending = 5;
    let n3 = member(2).name;
    assert_eq!(seen.replicated(), Err(NotYet::PeerPending { name: n3.clone(), replicas: 5 }));
    seen.statuses[1].epoch = Epoch(5);
    assert_eq!(seen.replicated(), Err(NotYet::Behind { epoch: 5 }));
    seen.statuses[1].epoch = Epoch(3);
    assert_eq!(seen.replicated(), Err(NotYet::PeerBehind { name: n3.clone(), epoch: 4 }));
    seen.statuses[1] = NodeStatus { member: member(7), ..seen.statuses[1].clone() };
    assert_eq!(seen.replicated(), Err(NotYet::PeerBehind { name: n3.clone(), epoch: 4 }));
    seen.health[1].state = PeerState::Down;
    assert_eq!(seen.replicated(), Err(NotYet::Away { name: n3, state: PeerState::Down }));
}

#[test]
fn while_partitions_move_nothing_is_replicated_and_nobody_should_stop() {
    let mut seen = Seen::calm(3, 3);
    seen.ring = seen.ring.begin(Wall(0), (0..4).map(member).collect()).unwrap();
    seen.progress = Some(Progress { epoch: Epoch(5), ..Progress::default() });
    assert_eq!(seen.replicated(), Err(NotYet::Moving { epoch: 5 }));
    assert_eq!(seen.safe(), Err(NotYet::Moving { epoch: 5 }));
}

#[test]
fn a_second_node_should_not_stop_while_one_of_three_is_down() {
    let mut seen = Seen::calm(3, 3);
    seen.health[0].state = PeerState::Down;
    let refused = seen.safe().unwrap_err();
    assert!(matches!(refused, NotYet::MinorityLeft { left: 1, owners: 3, .. }), "{refused}");
    seen.health[0].state = PeerState::Alive;
    seen.statuses[0].pending = 1;
    let n2 = member(1).name;
    assert_eq!(seen.safe(), Err(NotYet::PeerPending { name: n2, replicas: 1 }));
}

#[test]
fn what_an_owner_may_miss_is_not_replicated_whoever_knows_of_it() {
    let under_replicated = Err(NotYet::UnderReplicated { partitions: 3 });
    let mut seen = Seen::calm(3, 3);
    seen.statuses[1].under_replicated = 3;
    assert_eq!(
        (seen.replicated(), seen.safe()),
        (under_replicated.clone(), under_replicated.clone())
    );
    let mut seen = Seen::calm(3, 3);
    let epoch = Epoch(4);
    seen.progress = Some(Progress { epoch, under_replicated: 3, ..Progress::default() });
    assert_eq!((seen.ready(), seen.replicated()), (Ok(()), under_replicated));
}

#[test]
fn who_is_away_and_misses_writes_holds_up_nobody_who_shares_no_partition_with_it() {
    let mut seen = Seen::calm(3, 1);
    seen.statuses[0].under_replicated = 3;
    seen.health[1].state = PeerState::Down;
    let refused = seen.safe().unwrap_err();
    assert!(matches!(refused, NotYet::MinorityLeft { .. }), "{refused}");
}

#[test]
fn the_last_copy_is_never_safe_to_stop() {
    let refused = Seen::calm(3, 1).safe().unwrap_err();
    assert!(matches!(refused, NotYet::MinorityLeft { left: 0, owners: 1, .. }));
    assert!(refused.to_string().ends_with("let the node leave instead"), "{refused}");
}

#[test]
fn one_of_two_owners_is_no_majority() {
    let refused = Seen::calm(2, 2).safe().unwrap_err();
    assert!(matches!(refused, NotYet::MinorityLeft { left: 1, owners: 2, .. }), "{refused}");
}

#[test]
fn a_node_that_has_left_is_safe_to_stop() {
    let mut seen = Seen::calm(3, 3);
    seen.ring = seen.ring.begin(Wall(0), vec![member(1), member(2)]).unwrap();
    seen.ring = if seen.ring.is_moving() { seen.ring.settle(Wall(0)) } else { seen.ring };
    assert_eq!(seen.safe(), Ok(()));
}

#[test]
fn nothing_is_replicated_while_a_member_is_about_to_hand_over() {
    let mut seen = Seen::calm(4, 3);
    seen.statuses[1].wants = Wants::Leave;
    let name = seen.statuses[1].member.name.clone();
    assert_eq!(seen.replicated(), Err(NotYet::Leaving { name }));
}

#[test]
fn a_node_with_a_bad_disk_may_stop_though_it_misses_writes() {
    let mut seen = Seen { is_unkept: true, ..Seen::calm(3, 3) };
    assert_eq!(seen.replicated(), Err(NotYet::Unkept { name: member(0).name }));
    seen.statuses[0].under_replicated = 8;
    assert_eq!(seen.safe(), Ok(()));
    seen.statuses[1].is_unkept = true;
    assert_eq!(seen.safe(), Err(NotYet::Unkept { name: member(2).name }));
}

#[test]
fn a_node_with_hints_is_not_safe_to_stop() {
    let mut seen = Seen::calm(5, 3);
    seen.hinted = 2;
    let answer = seen.asked(|sight, statuses| sight.safe_to_stop(statuses));
    assert_eq!(answer, Err(NotYet::UnderReplicated { partitions: 2 }));
}

#[test]
fn the_last_status_of_a_stranger_counts_only_while_it_is_there() {
    let (mut seen, stranger) = (Seen::calm(3, 3), member(3));
    let (seat, id) = (stranger.seat(), Some(stranger.id));
    seen.health.push(PeerHealth { seat, state: PeerState::Alive, id });
    seen.statuses.push(NodeStatus { under_replicated: 8, ..NodeStatus::new(stranger, 3) });
    assert_eq!(seen.replicated(), Err(NotYet::UnderReplicated { partitions: 8 }));
    seen.health[2].state = PeerState::Down;
    assert_eq!((seen.replicated(), seen.safe()), (Ok(()), Ok(())));
}
