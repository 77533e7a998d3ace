//! An owner sends the other owners the writes that they missed.

use super::*;
use crate::view::{PeerHealth, PeerState};

impl World {
    /// At the owner `a` of a partition that stays.
    fn owner_among_others() -> Self {
        let mut world = Self::with(Settings::default());
        world.see(PeerState::Alive);
        world
    }

    /// Puts all peers in `state`.
    fn see(&mut self, state: PeerState) {
        let peer = |seat: &Seat| PeerHealth { seat: *seat, state, id: None };
        let peers = self.ring.preference(P).iter().map(peer).collect();
        self.tell(In::Health(Arc::new(Health::new(peers))));
    }

    fn miss(&mut self, index: usize) {
        self.tell(In::Missed { partition: P, owner: self.owner(index), asks_back: false });
    }

    fn is_under_replicated(&self) -> bool {
        self.drain.under_replicated() == 1
    }
}

#[test]
fn a_partition_is_under_replicated_until_who_missed_something_has_confirmed_all_of_it() {
    let mut world = World::owner_among_others();
    world.miss(2);
    assert!(world.is_under_replicated());
    assert_eq!(
        world.drain.transfers().next().map(|it| it.kind),
        Some(crate::handoff::transfer::Kind::Repair)
    );
    assert!(world.take_asked(1).is_none(), "the others have confirmed what they wrote");
    world.answer(2, Some("m"), Response::Compared { is_same: false });
    let lacking = vec![Bytes::from_static(b"l")];
    world.answer(2, None, Response::Lacking { keys: lacking.clone() });
    assert_eq!(world.answer(2, None, Response::Applied), TransferRequest::Give { keys: lacking });
    assert!(world.is_under_replicated());
    world.holds_all(2);
    assert!(!world.is_under_replicated());
    assert_eq!(world.dropped, 0, "this node goes on owning it");
}

#[test]
fn what_is_missed_while_pages_are_compared_is_compared_again() {
    let mut world = World::owner_among_others();
    world.miss(2);
    world.miss(2);
    world.holds_all(2);
    assert!(world.is_under_replicated());
    world.holds_all(2);
    assert!(!world.is_under_replicated());
}

#[test]
fn who_is_away_is_asked_when_it_is_back() {
    let mut world = World::owner_among_others();
    world.see(PeerState::Down);
    world.miss(2);
    world.pass(RETRY_PAUSE);
    assert!(world.asked.is_empty() && world.is_under_replicated());
    world.see(PeerState::Alive);
    world.holds_all(2);
    assert!(!world.is_under_replicated());
}

#[test]
fn a_partition_that_is_laid_out_anew_is_compared_anew() {
    let mut world = World::owner_among_others();
    world.miss(2);
    let (late, _) = world.take_asked(2).unwrap();
    world.learn(world.ring.depose(Wall(1), vec![world.owner(0)]));
    world.tell(In::Orphaned { partition: P, is_orphaned: false });
    let response = Response::Compared { is_same: true };
    world.tell(In::Answer { from: world.owner(2), id: late, response });
    assert!(world.is_under_replicated());
    world.holds_all(2);
    assert!(!world.is_under_replicated());
}

#[test]
fn who_owns_nothing_any_more_misses_nothing() {
    let mut world = World::owner_among_others();
    world.miss(2);
    let stay = [0, 1].map(|index| {
        let seat = world.owner(index);
        world.ring.member(seat).unwrap().clone()
    });
    world.learn(world.ring.begin(Wall(1), stay.to_vec()).unwrap());
    world.learn(if world.ring.is_moving() {
        world.ring.settle(Wall(1))
    } else {
        (*world.ring).clone()
    });
    world.pass(RETRY_PAUSE);
    assert!(!world.is_under_replicated());
}

#[test]
fn who_owns_nothing_when_it_is_said_to_have_missed_something_is_not_waited_for() {
    let mut world = World::owner_among_others();
    world.tell(In::Missed { partition: P, owner: sample::name("d").seat(), asks_back: false });
    assert!(!world.is_under_replicated() && world.asked.is_empty());
    let mut world = World::new();
    world.tell(In::Missed { partition: P, owner: sample::name("d").seat(), asks_back: false });
    (0..3).for_each(|owner| world.holds_all(owner));
    assert_eq!(world.dropped, 1);
}

#[test]
fn who_was_started_again_asks_back_also_when_the_partition_is_laid_out_anew_before_an_answer() {
    let mut world = World::owner_among_others();
    world.tell(In::Missed { partition: P, owner: world.owner(2), asks_back: true });
    world.take_asked(2).unwrap();
    world.learn(world.ring.depose(Wall(1), vec![world.owner(0)]));
    let (_, asked) = world.take_asked(2).unwrap();
    assert_eq!(asked, TransferRequest::Compare { after: None, asks_back: true });
}

#[test]
fn an_owner_is_asked_back_though_it_confirms_an_earlier_comparison() {
    for is_confirmed_first in [true, false] {
        let mut world = World::owner_among_others();
        world.miss(1);
        world.miss(2);
        let (from, (id, _)) = (world.owner(2), world.take_asked(2).unwrap());
        let mut inputs = [
            In::Missed { partition: P, owner: from, asks_back: true },
            In::Answer { from, id, response: Response::Compared { is_same: true } },
        ];
        inputs.rotate_left(is_confirmed_first.into());
        for input in inputs {
            world.tell(input);
        }
        let (_, asked) = world.take_asked(2).unwrap();
        assert_eq!(asked, TransferRequest::Compare { after: None, asks_back: true });
    }
}
