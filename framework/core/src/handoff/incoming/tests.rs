mod bounds;
mod counts;
mod joining;
mod lapses;

use std::sync::Arc;

use super::work::Source;
use super::*;
use crate::handoff::transfer::Kind;
use crate::id::RequestId;
use crate::peer::{Entry, Refusal, Response};
use crate::ring::Ring;
use crate::sample::{self, entry};

/// The timeout for a silent peer.
const SILENCE_MAX: Duration = Duration::from_secs(2);
const GONE_AFTER: Duration = Duration::from_secs(2 * LOST_AFTER as u64);
const FILL: Wants = Wants {
    retained: ReplicaCounts::NONE,
    generation: crate::replica::Generation::Unused,
    recover: true,
    join: false,
    count: ReplicaCounts::NONE,
    lead: ReplicaCounts::NONE,
    has_caught_up: false,
};

/// The incoming handoff of the only partition at its first owner, and its outputs.
struct World {
    ring: Arc<Ring>,
    copying: IncomingHandoff,
    now: Now,
    /// Pages asked for and not answered yet.
    asked: Vec<(Seat, RequestId, Option<Bytes>)>,
    /// The recovering node named in the last request.
    said_recovering: Option<NodeId>,
    merged: Vec<Entry>,
    done: Vec<(PartitionId, Kind)>,
}

impl World {
    /// One of `nodes` owners, just started.
    fn of(nodes: usize) -> Self {
        let members = &["a", "b", "c", "d", "e"][..nodes];
        Self::on(sample::ring_with(1, u8::try_from(nodes).unwrap(), members))
    }

    fn on(ring: Arc<Ring>) -> Self {
        let seat = ring.preference(PartitionId(0))[0];
        let mut world = Self::at(seat, ring, &[], Settings::default());
        world.want(FILL);
        world
    }

    /// A node with nothing to copy yet. The replica counts `counts` are also in use.
    fn at(seat: Seat, ring: Arc<Ring>, counts: &[u8], settings: Settings) -> Self {
        let counts = counts.iter().copied();
        let copying = IncomingHandoff::new(seat, NodeId(1), ActorId::Shard(0), &settings, counts);
        let mut world = Self {
            ring: Arc::clone(&ring),
            copying,
            now: Now::default(),
            asked: Vec::new(),
            said_recovering: None,
            merged: Vec::new(),
            done: Vec::new(),
        };
        world.tell(In::Ring(ring));
        world
    }

    /// Sets `wants` for the replicas of all partitions.
    fn want(&mut self, wants: Wants) {
        for partition in self.ring.partitions().iter() {
            self.tell(In::Wants { partition, wants });
        }
    }

    fn tell(&mut self, input: In) {
        let mut out = Outbox::new();
        self.copying.handle(self.now, input, &mut out);
        self.note(out);
    }

    fn pass(&mut self, span: Duration) {
        self.now.tick = self.now.tick + span;
        let mut out = Outbox::new();
        self.copying.wake(self.now, &mut out);
        self.note(out);
    }

    /// Records the outputs. Every record counts as new the first time it is merged.
    fn note(&mut self, mut out: Outbox<Out>) {
        for order in out.drain() {
            match order {
                Out::Outnumbered(it) => panic!("no replica of {it} has lapsed"),
                Out::Stranded(it) => panic!("these rings have no generations: {it:?}"),
                Out::Ask { to, id, wanted: TransferRequest::Copy { after, node }, .. } => {
                    self.said_recovering = node;
                    self.asked.push((to, id, after));
                }
                Out::Ask { wanted, .. } => panic!("{wanted:?} is no page request"),
                Out::Merge { id, records, .. } => {
                    let news = records.iter().filter(|it| !self.merged.contains(it)).count();
                    self.merged.extend(records);
                    self.tell(In::Merged { id, news });
                }
                Out::Done(partition, kind, _) => self.done.push((partition, kind)),
            }
        }
        self.asked.retain(|(_, id, _)| self.copying.pages.has(*id));
    }

    /// The seat of the owner `index`; a recovered one's is 0.
    fn owner(&self, index: usize) -> Seat {
        self.ring.preference(PartitionId(0))[index]
    }

    /// Takes the pending request to the owner, if any.
    fn take_asked(&mut self, index: usize) -> Option<(RequestId, Option<Bytes>)> {
        let owner = self.owner(index);
        let at = self.asked.iter().position(|(to, ..)| *to == owner)?;
        let (_, id, after) = self.asked.remove(at);
        Some((id, after))
    }

    /// The owner responds. If another owner was asked instead, first waits for that one.
    fn answer(&mut self, index: usize, records: Vec<Entry>, has_more: bool, is_recovering: bool) {
        if !self.asked.iter().any(|(to, ..)| *to == self.owner(index)) {
            self.pass(RETRY_PAUSE);
        }
        let (id, _) = self.take_asked(index).expect("was asked");
        let upto = records.last().filter(|_| has_more).map(|entry| entry.key.clone());
        let response = Response::Copied { records, upto, is_recovering, marks: None };
        self.tell(In::Answer { from: self.owner(index), id, response });
    }

    fn refuse(&mut self, index: usize, refusal: Refusal) {
        let (id, _) = self.take_asked(index).expect("was asked");
        let response = Response::Refused(refusal);
        self.tell(In::Answer { from: self.owner(index), id, response });
    }

    fn is_recovering(&mut self, index: usize) {
        self.answer(index, Vec::new(), false, true);
    }

    /// The owner has exactly one record, which the verification pass confirms.
    fn has_data(&mut self, index: usize) {
        self.answer(index, vec![entry(&format!("{index}"), 1, 10)], false, false);
        self.is_same(index);
    }

    /// The owner's records match the local ones.
    fn is_same(&mut self, index: usize) {
        self.answer(index, Vec::new(), false, false);
    }

    fn hear_recovering(&mut self, index: usize, node: u64) {
        let (peer, partition) = (self.owner(index), PartitionId(0));
        self.tell(In::PeerIsRecovering { peer, node: NodeId(node), partition });
    }

    fn has_caught_up(&self) -> bool {
        self.copying.transfers().next().is_none()
    }
}

#[test]
fn a_cluster_of_one_begins_at_once() {
    let world = World::of(1);
    assert_eq!(world.done, [(PartitionId(0), Kind::Recover)]);
    assert!(world.asked.is_empty());
}

#[test]
fn a_cluster_of_two_begins_when_both_are_there() {
    let mut world = World::of(2);
    world.pass(2 * SILENCE_MAX);
    assert!(!world.has_caught_up());
    world.is_recovering(1);
    assert!(world.has_caught_up());
}

#[test]
fn a_cluster_of_three_begins_when_all_have_said_that_they_have_nothing() {
    let mut world = World::of(3);
    world.is_recovering(1);
    assert!(!world.has_caught_up());
    world.is_recovering(2);
    assert!(world.has_caught_up());
}

#[test]
fn a_cluster_of_three_begins_without_one_that_does_not_answer() {
    let mut world = World::of(3);
    world.is_recovering(1);
    // It may only hang, and have the only copy.
    world.pass(GONE_AFTER - Duration::from_millis(1));
    assert!(!world.has_caught_up());
    world.pass(Duration::from_millis(1));
    world.pass(RETRY_PAUSE);
    assert!(world.has_caught_up());
}

#[test]
fn a_new_cluster_begins_everywhere_although_one_node_began_before_another() {
    let mut world = World::of(3);
    world.is_recovering(1);
    world.pass(RETRY_PAUSE);
    // It was recovering, has begun without the third, and has even been written to.
    world.has_data(1);
    world.pass(GONE_AFTER);
    assert!(world.has_caught_up());
}

#[test]
fn an_owner_that_was_copied_and_then_lost_its_data_makes_no_new_cluster() {
    let mut world = World::of(3);
    world.has_data(1);
    world.hear_recovering(1, 7);
    world.pass(2 * SILENCE_MAX);
    assert!(!world.has_caught_up());
}

#[test]
fn a_cluster_of_five_begins_with_a_majority() {
    let mut world = World::of(5);
    world.is_recovering(1);
    world.pass(GONE_AFTER);
    assert!(!world.has_caught_up());
    // The three other owners have their turns first.
    (0..3).for_each(|_| world.pass(RETRY_PAUSE));
    world.is_recovering(2);
    world.pass(RETRY_PAUSE);
    assert!(world.has_caught_up());
}

#[test]
fn one_of_three_that_restarted_needs_both_others() {
    let mut world = World::of(3);
    world.has_data(1);
    assert!(!world.has_caught_up());
    world.has_data(2);
    assert!(world.has_caught_up());
    assert_eq!(world.merged.len(), 2);
}

#[test]
fn one_of_three_that_restarted_is_not_trusted_while_another_is_away() {
    let mut world = World::of(3);
    world.has_data(1);
    world.pass(10 * SILENCE_MAX);
    assert!(!world.has_caught_up());
}

#[test]
fn one_of_five_that_restarted_needs_three_others() {
    let mut world = World::of(5);
    for other in [1, 2] {
        world.has_data(other);
    }
    assert!(!world.has_caught_up());
    world.has_data(3);
    assert!(world.has_caught_up());
}

#[test]
fn two_of_three_that_restarted_copy_what_the_third_still_has() {
    let mut world = World::of(3);
    world.is_recovering(1);
    world.answer(2, vec![entry("k", 1, 10)], true, false);
    assert!(!world.has_caught_up());
    world.answer(2, vec![entry("l", 1, 10)], false, false);
    assert!(!world.has_caught_up(), "it is verified first");
    world.is_same(2);
    assert!(world.has_caught_up());
    assert_eq!(world.merged, [entry("k", 1, 10), entry("l", 1, 10)]);
}

#[test]
fn a_peer_is_known_to_be_recovering_by_being_asked() {
    let mut world = World::of(2);
    world.hear_recovering(1, 7);
    assert!(!world.has_caught_up(), "it may hold records that nobody else has");
    world.is_recovering(1);
    assert!(world.has_caught_up());
}

#[test]
fn a_late_word_of_a_node_that_was_filled_meanwhile_undoes_no_copying() {
    let mut world = World::of(3);
    world.hear_recovering(1, 7);
    world.pass(RETRY_PAUSE);
    world.answer(1, vec![entry("k", 1, 10)], true, false);
    world.has_data(2);
    world.hear_recovering(1, 7);
    assert!(!world.has_caught_up(), "the rest of the peer's pages is still to come");
    world.has_data(1);
    assert!(world.has_caught_up());
}

#[test]
fn the_successor_of_a_blank_node_is_recovering_on_its_own_account() {
    let mut world = World::of(3);
    world.hear_recovering(1, 7);
    world.pass(RETRY_PAUSE);
    world.answer(1, vec![entry("k", 1, 10)], true, false);
    world.has_data(2);
    world.hear_recovering(1, 8);
    world.is_recovering(1);
    assert!(!world.has_caught_up(), "that page began in the middle");
    world.is_recovering(1);
    assert!(world.has_caught_up(), "two of three have lost what they had, and the third is copied");
}

#[test]
fn a_page_request_says_which_node_is_recovering_and_only_if_it_is() {
    assert_eq!(World::of(3).said_recovering, Some(NodeId(1)));
    let ring = sample::ring(&["a", "b", "c"]);
    let mut world = World::at(ring.preference(PartitionId(0))[0], ring, &[], Settings::default());
    let lead = ReplicaCounts::only(3);
    world.want(Wants { lead, has_caught_up: true, ..Wants::default() });
    assert_eq!((world.asked.len(), world.said_recovering), (1, None));
}

#[test]
fn what_was_copied_stays_copied_although_its_owner_lost_it() {
    let mut world = World::of(3);
    world.has_data(1);
    world.hear_recovering(1, 7);
    world.has_data(2);
    assert!(world.has_caught_up());
}

#[test]
fn a_page_begins_where_the_one_before_ended() {
    let mut world = World::of(3);
    world.answer(1, vec![entry("k", 1, 10), entry("l", 1, 10)], true, false);
    let (_, after) = world.take_asked(1).unwrap();
    assert_eq!(after, Some(entry("l", 1, 10).key));
}

#[test]
fn what_was_not_delivered_is_asked_for_again_later() {
    let mut world = World::of(3);
    let (id, _) = world.take_asked(1).unwrap();
    world.tell(In::Undelivered { id });
    assert_eq!(world.take_asked(1), None);
    world.pass(RETRY_PAUSE);
    assert!(world.take_asked(1).is_some());
}

#[test]
fn what_a_lost_link_carried_is_asked_for_again_where_it_stopped() {
    let mut world = World::of(3);
    world.answer(1, vec![entry("k", 1, 10)], true, false);
    world.take_asked(1);
    world.tell(In::LinkLost(world.owner(1)));
    world.pass(RETRY_PAUSE);
    assert_eq!(world.take_asked(1).unwrap().1, Some(entry("k", 1, 10).key));
}

#[test]
fn a_refusal_teaches_nothing_and_is_no_reason_to_give_up() {
    let mut world = World::of(2);
    world.refuse(1, Refusal::NotReady);
    world.pass(RETRY_PAUSE);
    world.has_data(1);
    assert!(world.has_caught_up());
}

#[test]
fn an_answer_under_anothers_id_is_not_believed() {
    let mut world = World::of(3);
    let (id, _) = world.take_asked(1).unwrap();
    let response =
        Response::Copied { records: Vec::new(), upto: None, is_recovering: false, marks: None };
    world.tell(In::Answer { from: world.owner(2), id, response: response.clone() });
    world.has_data(2);
    assert!(!world.has_caught_up());
    world.tell(In::Answer { from: world.owner(1), id, response });
    assert!(world.has_caught_up());
}

#[test]
fn an_owner_that_promises_more_and_has_nothing_new_is_not_asked_for_ever() {
    let mut world = World::of(3);
    world.answer(1, vec![entry("l", 1, 10)], true, false);
    world.answer(1, vec![entry("l", 1, 10)], true, false);
    assert_eq!(world.take_asked(1), None);
    world.answer(2, vec![entry("l", 1, 10)], true, false);
    world.answer(2, vec![entry("k", 1, 10)], true, false);
    assert_eq!(world.take_asked(2), None);
    assert!(!world.has_caught_up());
}

#[test]
fn a_copy_that_commands_wait_for_soon_turns_to_another_owner() {
    let ring = sample::ring_with(1, 3, &["a", "b", "c"]);
    let mut world = World::at(ring.preference(PartitionId(0))[0], ring, &[], Settings::default());
    world.want(Wants { lead: ReplicaCounts::only(3), has_caught_up: true, ..Wants::default() });
    assert_eq!(world.asked.len(), 1);
    assert_eq!(world.copying.deadline(), Some(world.now.tick + work::AWAITED_PAUSE));
    world.pass(work::AWAITED_PAUSE);
    assert_eq!(world.asked.len(), 2);
}

#[test]
fn a_filled_replica_rests() {
    let mut world = World::of(3);
    world.has_data(1);
    world.has_data(2);
    world.pass(RETRY_PAUSE);
    assert_eq!(world.copying.deadline(), None);
    assert!(world.asked.is_empty());
}

#[test]
fn an_owner_that_was_recovering_was_so_under_whatever_ring() {
    let mut world = World::of(3);
    world.is_recovering(1);
    let next = world.ring.depose(crate::actor::Wall(1), vec![world.owner(0)]);
    world.tell(In::Ring(Arc::new(next)));
    world.want(FILL);
    // It has begun without this one, and the third is gone for good.
    world.has_data(1);
    world.pass(GONE_AFTER);
    assert!(world.has_caught_up());
}

#[test]
fn an_answer_that_comes_after_the_next_ring_still_tells_who_is_blank() {
    let mut world = World::of(3);
    let (id, _) = world.take_asked(1).unwrap();
    let next = world.ring.depose(crate::actor::Wall(1), vec![world.owner(0)]);
    assert_ne!(next.layout_epoch(PartitionId(0)), world.ring.layout_epoch(PartitionId(0)));
    world.tell(In::Ring(Arc::new(next)));
    world.want(FILL);
    let response =
        Response::Copied { records: Vec::new(), upto: None, is_recovering: true, marks: None };
    world.tell(In::Answer { from: world.owner(1), id, response });
    // Both owners lost their records, and that one has since started afresh.
    world.has_data(1);
    assert!(world.copying.was_forgotten(PartitionId(0)));
    assert!(!world.copying.has_copied(PartitionId(0)));
}

#[test]
fn recovering_owners_take_turns_although_each_has_rested_by_the_next_page() {
    let (ring, mut now) = (sample::ring(&["a", "b", "c"]), Now::default().tick);
    let owners = ring.preference(PartitionId(0));
    let mut work = Work::new(now, PartitionId(0), owners[0], &ring, ReplicaCounts::ALL, None);
    work.set_wants(FILL);
    let asked = [(); 4].map(|()| {
        let (owner, _) = work.next(now, None, |_| true).unwrap();
        work.learn(owner, Source::Recovering);
        work.rest(now, owner, RETRY_PAUSE);
        now = now + 2 * RETRY_PAUSE;
        owner
    });
    assert_eq!(asked, [1, 2, 1, 2].map(|at| owners[at]));
}

/// The copying of a recovering primary among three owners, and their seats. The second is deposed.
fn work_with_a_deposed_owner() -> (Work, Vec<Seat>) {
    let ring = sample::ring(&["a", "b", "c"]);
    let owners = ring.preference(PartitionId(0)).to_vec();
    let ring = ring.depose(crate::actor::Wall(1), vec![owners[1]]);
    let now = Now::default().tick;
    let mut work = Work::new(now, PartitionId(0), owners[0], &ring, ReplicaCounts::ALL, None);
    work.set_wants(FILL);
    (work, owners)
}

#[test]
fn a_recovering_owner_comes_after_a_deposed_one_unless_its_pass_has_begun() {
    for (first, asked) in [(None, 1), (Some(2), 2)] {
        let (mut work, owners) = work_with_a_deposed_owner();
        work.learn(owners[2], Source::Recovering);
        let rested = work.rest(Now::default().tick, owners[2], RETRY_PAUSE).unwrap();
        let next = work.next(rested, first.map(|at| owners[at]), |_| true);
        assert_eq!(next, Some((owners[asked], None)));
    }
}

#[test]
fn a_deposed_owner_comes_after_one_that_has_failed_and_rested() {
    let (mut work, owners) = work_with_a_deposed_owner();
    let rested = work.rest(Now::default().tick, owners[2], RETRY_PAUSE).unwrap();
    assert_eq!(work.next(rested, None, |_| true), Some((owners[2], None)));
}

#[test]
fn an_owner_that_fails_in_a_pass_comes_last_until_a_page_is_of_use() {
    for (is_of_use, asked) in [(false, 2), (true, 0)] {
        let (ring, now) = (sample::ring(&["a", "b", "c"]), Now::default().tick);
        let owners = ring.preference(PartitionId(0));
        let mut work = Work::new(now, PartitionId(0), owners[1], &ring, ReplicaCounts::ALL, None);
        work.set_wants(FILL);
        work.learn(owners[0], Source::Walking(Default::default()));
        let rested = work.rest(now, owners[0], RETRY_PAUSE).unwrap();
        if is_of_use {
            work.learn(owners[0], Source::Walking(Default::default()));
        }
        assert_eq!(work.next(rested, None, |_| true), Some((owners[asked], None)));
    }
}
