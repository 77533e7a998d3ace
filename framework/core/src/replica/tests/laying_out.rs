//! How a replica handles a change of its partition's layout.

use super::*;
use crate::replica_counts::ReplicaCounts;
use crate::ring::{Blueprint, Strategy};

const P: PartitionId = PartitionId(0);
const NOBODY: NodeId = NodeId(99);

/// A settled ring of three owners, and the same ring moving to the members `new`.
fn rings(new: &[&str]) -> (Arc<Ring>, Arc<Ring>) {
    let ring = sample::ring(&["a", "b", "c"]);
    let members = new.iter().map(|member| Member::new(sample::name(member)));
    let moving = Arc::new(ring.begin(Wall::default(), members.collect()).unwrap());
    (ring, moving)
}

impl World {
    /// The replica on the seat called `name` of the node that `ring` has there.
    fn at(name: &str, ring: &Arc<Ring>) -> Self {
        let mut world = Self::new(sample::seat(name), NodeId::default(), Arc::clone(ring));
        world.learn(ring);
        world
    }

    fn learn(&mut self, ring: &Arc<Ring>) -> Option<Wants> {
        self.ring = Arc::clone(ring);
        let said = self.tell(In::Ring(Arc::clone(ring)));
        said.iter().find_map(|out| if let Out::Wants(wants) = out { Some(*wants) } else { None })
    }

    fn asked_under(&mut self, epoch: u64, request: Request) -> Response {
        let (from, epoch) = (Origin::Peer(Seat(1)), Epoch(epoch));
        match self.tell(In::Request { from, id: ID, epoch, request }).pop() {
            Some(Out::Answer { response, .. }) => response,
            other => panic!("{other:?} is no answer"),
        }
    }

    fn counts(&mut self) -> bool {
        self.run(&get("k"), None) != refused(Refusal::Recovering)
    }
}

fn recover() -> Wants {
    Wants { recover: true, ..Wants::default() }
}

fn join() -> Wants {
    Wants { join: true, ..Wants::default() }
}

fn caught_up() -> Wants {
    Wants { has_caught_up: true, ..Wants::default() }
}

#[test]
fn who_has_learnt_a_newer_layout_refuses_writes_of_the_older_one() {
    let (ring, moving) = rings(&["a", "b", "d"]);
    let mut world = World::at("a", &ring);
    let write = execute(&set("k", 1), Some(10));
    world.learn(&moving);
    assert_eq!(world.asked_under(1, write.clone()), refused(Refusal::WrongEpoch));
    assert_eq!(world.store.stats(), TableStats::default());
    assert!(matches!(world.asked_under(2, write), Response::Executed { .. }));
}

#[test]
fn who_has_not_learnt_the_layout_of_a_request_says_that_it_is_behind() {
    let (ring, _) = rings(&["a", "b", "d"]);
    let write = execute(&set("k", 1), Some(10));
    assert_eq!(World::at("a", &ring).asked_under(2, write), refused(Refusal::Behind));
}

#[test]
fn a_newer_ring_that_lays_out_only_other_partitions_refuses_nothing() {
    let (ring, _) = rings(&["a"]);
    let held = Arc::new(ring.hold(Wall::default(), true));
    let mut world = World::at("a", &ring);
    assert_eq!(world.learn(&held), None);
    assert!(matches!(
        world.asked_under(1, execute(&set("k", 1), Some(10))),
        Response::Executed { .. }
    ));
}

#[test]
fn whom_the_founding_ring_names_has_lost_nothing() {
    let (ring, _) = rings(&["a"]);
    let mut world = World::new(sample::seat("a"), NodeId::default(), Arc::clone(&ring));
    assert_eq!(world.learn(&ring), Some(caught_up()));
    assert!(!world.store.is_pending());
}

#[test]
fn whom_no_ring_names_counts_for_nothing_and_is_not_filled_yet() {
    let (ring, _) = rings(&["a"]);
    let mut world = World::new(sample::seat("a"), NOBODY, Arc::clone(&ring));
    assert_eq!(world.learn(&ring), Some(Wants::default()));
    assert!(world.store.is_pending());
    assert_eq!(world.run(&set("k", 1), Some(10)), refused(Refusal::Recovering));
    assert_eq!(world.store.stats().records, 1);
    let named = Arc::new(ring.replace(Wall::default(), &[sample::member("a", NOBODY.0)]));
    assert_eq!(world.learn(&named), Some(recover()));
    assert!(!world.counts());
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    assert!(world.counts() && !world.store.is_pending());
}

#[test]
fn a_later_ring_that_names_a_node_for_the_first_time_does_not_make_it_trusted() {
    let (ring, _) = rings(&["a"]);
    let deposed = Arc::new(ring.depose(Wall::default(), vec![ring.preference(P)[0]]));
    let mut world = World::new(ring.preference(P)[1], NodeId::default(), ring);
    assert_eq!(world.learn(&deposed), Some(recover()));
}

#[test]
fn who_is_trusted_stays_so_while_it_is_an_owner_under_its_identity() {
    let (ring, moving) = rings(&["a", "b", "d"]);
    let settled = Arc::new(moving.settle(Wall::default()));
    let stayer = ["a", "b"].into_iter().find(|it| settled.has_replica(P, sample::seat(it)));
    let mut world = World::at(stayer.unwrap(), &ring);
    let wants = world.learn(&moving).unwrap();
    assert_eq!(wants, Wants { join: true, has_caught_up: true, ..Wants::default() });
    assert!(world.counts());
    assert_eq!(world.learn(&settled), Some(caught_up()));
    let is_now = |id| sample::member(stayer.unwrap(), id);
    let other = Arc::new(settled.replace(Wall::default(), &[is_now(NOBODY.0)]));
    assert_eq!(world.learn(&other), Some(Wants::default()));
    let again = Arc::new(other.replace(Wall::default(), &[is_now(0)]));
    assert_eq!(world.learn(&again), Some(recover()));
}

#[test]
fn a_target_answers_and_takes_writes_before_it_has_joined_and_is_trusted_once_it_has() {
    let (_, moving) = rings(&["a", "b", "d"]);
    let mut world = World::at("d", &moving);
    assert!(world.store.is_pending());
    assert!(matches!(world.run(&set("k", 1), Some(10)), Response::Executed { .. }));
    assert_eq!(world.read("k"), Some(1));
    assert!(world.copy(None).2, "its pages prove nothing");
    world.tell(In::Joined(ReplicaCounts::ALL));
    assert!(!world.store.is_pending());
    let settled = Arc::new(moving.settle(Wall::default()));
    assert_eq!(world.learn(&settled), Some(caught_up()));
    assert!(!world.copy(None).2);
}

#[test]
fn a_target_that_had_joined_joins_anew_when_the_layout_changes_before_it_is_settled() {
    let (ring, moving) = rings(&["a", "b", "d"]);
    let mut world = World::at("d", &moving);
    world.tell(In::Joined(ReplicaCounts::ALL));
    let deposed = Arc::new(moving.depose(Wall::default(), vec![ring.preference(P)[0]]));
    assert_eq!(world.learn(&deposed), Some(join()));
    let settled = Arc::new(deposed.settle(Wall::default()));
    assert_eq!(world.learn(&settled), Some(recover()));
}

#[test]
fn what_a_target_holds_when_the_change_is_cancelled_is_a_stray() {
    let (_, moving) = rings(&["a", "b", "d"]);
    let mut world = World::at("d", &moving);
    world.run(&set("k", 1), Some(10));
    assert!(!world.store.is_orphaned());
    world.learn(&Arc::new(moving.cancel(Wall::default())));
    assert!(world.store.is_orphaned());
    assert_eq!(world.run(&get("k"), None), refused(Refusal::NotOwner));
}

#[test]
fn what_is_to_be_dropped_goes_unless_the_node_owns_it_again() {
    let (ring, moving) = rings(&["a", "b", "d"]);
    let settled = Arc::new(moving.settle(Wall::default()));
    let mut world = World::at("c", &ring);
    world.run(&set("k", 1), Some(10));
    world.tell(In::Drop);
    assert_eq!(world.store.stats().records, 1);
    world.learn(&settled);
    assert!(world.store.is_orphaned());
    world.tell(In::Drop);
    assert!(!world.store.is_orphaned() && world.store.stats().is_empty());
}

#[test]
fn a_founding_primary_leads_at_once_and_goes_on_under_the_very_next_ring() {
    let ring = sample::ring(&["a", "b", "c"]);
    let [first, second, _] = ring.preference(P) else { panic!() };
    let mut world = World::new(*first, NodeId::default(), Arc::clone(&ring));
    world.learn(&ring);
    assert!(world.lead(&set("k", 1), 10).is_ok());
    let back = Member { id: NOBODY, ..ring.member(*second).unwrap().clone() };
    let next = Arc::new(ring.replace(Wall::default(), &[back]));
    world.learn(&next);
    assert!(world.lead(&set("k", 2), 20).is_ok());
    let unseen = next.depose(Wall::default(), vec![*first]);
    world.learn(&Arc::new(unseen.depose(Wall::default(), Vec::new())));
    assert_eq!(world.lead(&set("k", 3), 30).unwrap_err(), Refusal::NotReady);
}

#[test]
fn a_primary_that_restarts_with_its_records_asks_for_what_others_led_meanwhile() {
    let before = World::primary();
    let mut world = World::new(before.store.seat, NodeId::default(), Arc::clone(&before.ring));
    world.store.restore(before.store.place.persisted());
    world.learn(&before.ring);
    assert!(world.counts());
    assert_eq!(world.lead(&set("k", 1), 10).unwrap_err(), Refusal::NotReady);
}

#[test]
fn a_primary_that_was_deposed_and_is_restored_asks_for_what_others_led() {
    let ring = sample::ring(&["a", "b", "c"]);
    let first = ring.preference(P)[0];
    let mut world = World::new(first, NodeId::default(), Arc::clone(&ring));
    world.learn(&ring);
    assert!(world.lead(&set("k", 1), 10).is_ok());
    // It is still the primary for n = 1, but other nodes lead for larger replica counts.
    let deposed = ring.depose(Wall::default(), vec![first]);
    world.learn(&Arc::new(deposed.clone()));
    assert_eq!(world.lead(&set("k", 2), 20).unwrap_err(), Refusal::NotPrimary);
    world.learn(&Arc::new(deposed.depose(Wall::default(), Vec::new())));
    assert_eq!(world.lead(&set("k", 3), 30).unwrap_err(), Refusal::NotReady);
}

#[test]
fn a_new_primary_asks_for_what_its_predecessor_had_once_and_leads_when_it_is_there() {
    let ring = sample::ring(&["a", "b", "c"]);
    let [first, second, _] = ring.preference(P) else { panic!() };
    let mut world = World::new(*second, NodeId::default(), Arc::clone(&ring));
    world.learn(&ring);
    assert_eq!(world.lead(&set("k", 1), 10).unwrap_err(), Refusal::NotPrimary);
    world.learn(&Arc::new(ring.depose(Wall::default(), vec![*first])));
    let mut wanted = Vec::new();
    for _ in 0..2 {
        let (app, command) = (AppId::of(sample::APP), encode(&set("k", 1)));
        let stamp = version(10);
        let said = world.tell(In::ExecuteAndReplicate {
            id: ID,
            app,
            command,
            stamp,
            n: 3,
            leader: Leader::Primary,
        });
        assert!(matches!(
            said.last(),
            Some(Out::ExecutedAndReplicated { outcome: Err(Refusal::NotReady), .. })
        ));
        wanted.extend(said.iter().filter_map(|it| match it {
            Out::Wants(wants) => Some(*wants),
            _ => None,
        }));
    }
    assert_eq!(wanted, [Wants { lead: ReplicaCounts::only(3), ..caught_up() }]);
    world.tell(In::Leads(ReplicaCounts::ALL));
    assert!(world.lead(&set("k", 1), 10).is_ok());
}

#[test]
fn whoever_may_be_the_primary_of_so_many_owners_writes_as_primary() {
    let ring = sample::ring(&["a", "b", "c"]);
    let [first, second, third] = ring.preference(P) else { panic!() };
    let deposed = Arc::new(ring.depose(Wall::default(), vec![*first]));
    let mut world = World::new(*third, NodeId::default(), Arc::clone(&ring));
    world.learn(&ring);
    world.learn(&deposed);
    let mut is_taken = |from: Seat| {
        let request =
            Request::Apply { partition: P, records: Vec::new(), as_primary: true, is_write: false };
        let (from, epoch) = (Origin::Peer(from), Epoch(2));
        let said = world.tell(In::Request { from, id: ID, epoch, request });
        matches!(said[..], [Out::Answer { response: Response::Applied, .. }])
    };
    assert!(is_taken(*first), "of one owner, it is the primary");
    assert!(is_taken(*second));
    assert!(!is_taken(*third));
}

#[test]
fn an_owner_says_what_it_lacks_of_what_it_is_offered() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 1, 10), entry("l", 1, 10)]);
    let held = ["k", "l", "m"].map(|key| (table_key_of(key), freshness(10)));
    let mut held = held.to_vec();
    held[1].1 = freshness(20);
    let answer = world.asked(Request::Offer { partition: P, held });
    let keys = vec![table_key_of("l"), table_key_of("m")];
    assert_eq!(answer, Response::Lacking { keys });
}

#[test]
fn a_recovering_owner_confirms_nothing() {
    let mut world = World::of(0, true);
    let compare =
        Request::Compare { partition: P, after: None, until: None, digest: 0, asks_back: false };
    assert_eq!(world.asked(compare), refused(Refusal::Recovering));
    assert_eq!(
        world.asked(Request::Offer { partition: P, held: Vec::new() }),
        refused(Refusal::Recovering)
    );
}

#[test]
fn a_part_is_the_same_if_it_holds_just_what_was_described() {
    let mut world = World::primary();
    world.apply(["k", "l", "m"].map(|key| entry(key, 1, 10)).to_vec());
    let [k, l, m] = ["k", "l", "m"].map(table_key_of);
    let mut is_same = |after: Option<&Bytes>, until: Option<&Bytes>, keys: &[&Bytes]| {
        let digest = digest(keys.iter().map(|key| (&key[..], freshness(10))));
        let (after, until) = (after.cloned(), until.cloned());
        let compare = Request::Compare { partition: P, after, until, digest, asks_back: false };
        world.asked(compare) == Response::Compared { is_same: true }
    };
    assert!(is_same(None, None, &[&k, &l, &m]));
    assert!(is_same(Some(&k), Some(&l), &[&l]));
    assert!(is_same(Some(&m), None, &[]));
    assert!(!is_same(None, Some(&l), &[&k]));
    assert!(!is_same(None, None, &[&k, &l]));
}

#[test]
fn any_owner_that_counts_runs_a_write_that_is_no_command_of_the_owner() {
    let ring = sample::ring(&["a", "b", "c"]);
    let lead = |mut world: World| {
        let (app, command, stamp) = (AppId::of(sample::APP), encode(&set("k", 1)), version(10));
        let said = world.tell(In::ExecuteAndReplicate {
            id: ID,
            app,
            command,
            stamp,
            n: 3,
            leader: Leader::Writer,
        });
        said.into_iter().find_map(|out| match out {
            Out::ExecutedAndReplicated { outcome, .. } => Some(outcome.map(|led| led.records)),
            _ => None,
        })
    };
    let mut world = World::new(ring.preference(P)[2], NodeId::default(), Arc::clone(&ring));
    world.learn(&ring);
    assert_eq!(lead(world), Some(Ok(vec![entry("k", 1, 10)])));
    assert_eq!(lead(World::of(2, true)), Some(Err(Refusal::Recovering)));
    assert_eq!(lead(World::of(3, false)), Some(Err(Refusal::NotOwner)));
}

/// The ring of a recovery that has lost the members `gone`.
fn without(ring: &Ring, gone: &[&str]) -> Arc<Ring> {
    let gone = Vec::from_iter(gone.iter().map(|it| sample::seat(it)));
    Arc::new(ring.without(Wall::default(), &gone, &[]).unwrap())
}

#[test]
fn owners_that_a_recovery_leaves_fewer_count_only_when_they_have_copied_each_other() {
    let three = sample::ring(&["a", "b", "c"]);
    let five = sample::ring_with(1, 5, &["a", "b", "c", "d", "e"]);
    for (ring, gone) in [(three, &["c"][..]), (five, &["d", "e"])] {
        let recovered = without(&ring, gone);
        let later = Arc::new(recovered.hold(Wall::default(), true));
        for next in [recovered, later] {
            let mut world = World::at("a", &ring);
            assert_eq!(world.learn(&next), Some(recover()));
            assert!(!world.counts());
        }
    }
}

#[test]
fn among_fewer_owners_a_join_holds_only_if_they_are_the_targets() {
    let (ring, fewer) = rings(&["a", "b"]);
    let (_, others) = rings(&["a", "b", "d"]);
    let settled = Arc::new(fewer.settle(Wall::default()));
    for (name, moving, next, wants) in [
        ("a", &fewer, settled, caught_up()),
        ("a", &others, without(&others, &["c", "d"]), recover()),
        ("d", &others, without(&others, &["b", "c"]), recover()),
    ] {
        let mut world = World::at(name, &ring);
        world.learn(moving);
        world.store.place.set_joined(ReplicaCounts::ALL);
        assert_eq!(world.learn(&next), Some(wants), "{name}");
    }
}

/// The replica of `before` after a restart, under the `kept` ring.
fn restarted(before: &World, kept: &Arc<Ring>) -> World {
    let mut world = World::new(before.store.seat, NodeId::default(), Arc::clone(kept));
    world.store.restore(before.store.place.persisted());
    world.learn(kept);
    world
}

#[test]
fn after_a_restart_fewer_owners_copy_each_other_unless_they_have() {
    let ring = sample::ring_with(1, 5, &["a", "b", "c", "d", "e"]);
    let (mut world, recovered) = (World::at("a", &ring), without(&ring, &["d", "e"]));
    assert!(!restarted(&world, &recovered).counts());
    world.learn(&recovered);
    assert!(!restarted(&world, &recovered).counts());
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    let world = restarted(&world, &recovered);
    assert!(restarted(&world, &recovered).counts());
    assert!(world.store.place.is_whole());
    assert!(!restarted(&world, &without(&recovered, &["c"])).counts(), "a second recovery");
}

#[test]
fn an_heir_of_an_owner_that_has_caught_up_after_a_recovery_is_whole() {
    let ring = sample::ring_with(1, 5, &["a", "b", "c", "d", "e"]);
    let (mut world, recovered) = (World::at("a", &ring), without(&ring, &["d", "e"]));
    world.learn(&recovered);
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    let mut heir = World::new(world.store.seat, NodeId::default(), Arc::clone(&recovered));
    heir.store.place.inherit(world.store.place.persisted());
    heir.learn(&recovered);
    assert!(heir.counts() && heir.store.place.is_whole());
}

#[test]
fn a_restart_adds_no_replica_count_to_an_owner_that_has_caught_up_for_some() {
    let ring = sample::ring_with(1, 5, &["a", "b", "c", "d", "e"]);
    let recovered = without(&ring, &["d", "e"]);
    let held = Arc::new(recovered.hold(Wall::default(), true));
    for (kept, counts) in [(&recovered, &[1, 3][..]), (&held, &[1, 2])] {
        let first = recovered.owners(P, 3)[0];
        let mut world = World::new(first, NodeId::default(), Arc::clone(&ring));
        world.learn(&ring);
        world.learn(kept);
        world.tell(In::CaughtUp(counts.iter().copied().collect()));
        let mut world = restarted(&world, kept);
        assert!(world.counts());
        for n in 1..=3 {
            assert_eq!(world.store.place.check_count(n, |_| {}).is_ok(), counts.contains(&n));
        }
    }
}

#[test]
fn an_owner_counts_after_a_restart_if_a_recovery_took_only_votes() {
    let ring = full(&["a", "b", "c"]);
    let recovered = ring.recover(Wall::default(), &[sample::seat("c")], sample::seat("a"));
    let (mut world, recovered) = (World::at("a", &ring), Arc::new(recovered));
    assert_eq!(world.learn(&recovered), Some(caught_up()));
    assert!(restarted(&world, &recovered).counts());
}

#[test]
fn an_owner_that_joins_and_restarts_counts_when_a_removal_settles() {
    let (ring, fewer) = rings(&["a", "b"]);
    let mut world = World::at("a", &ring);
    world.learn(&fewer);
    world.tell(In::Joined(ReplicaCounts::ALL));
    let settled = Arc::new(fewer.settle(Wall::default()));
    assert_eq!(restarted(&world, &fewer).learn(&settled), Some(caught_up()));
}

#[test]
fn an_owner_that_hears_of_fewer_owners_only_after_the_finalize_copies_the_others() {
    let ring = Ring::clone(&sample::ring(&["a", "b", "c"]));
    let ring = Arc::new(ring.founded_with([sample::APP.to_owned()].into()));
    let later = Arc::new(without(&ring, &["c"]).finalize(Wall::default()));
    assert!(World::at("a", &ring).learn(&later).unwrap().recover);
}

#[test]
fn an_owner_goes_on_counting_if_a_recovery_leaves_as_many_owners_or_no_other() {
    let four = sample::ring(&["a", "b", "c", "d"]);
    let owners = four.owners(P, 3);
    let mut world = World::new(owners[0], NodeId::default(), Arc::clone(&four));
    world.learn(&four);
    let recovered = Arc::new(four.without(Wall::default(), &owners[1..2], &[]).unwrap());
    assert_eq!(world.learn(&recovered), Some(caught_up()));

    let three = sample::ring(&["a", "b", "c"]);
    let mut world = World::at("a", &three);
    assert_eq!(world.learn(&without(&three, &["b", "c"])), Some(caught_up()));
}

#[test]
fn an_owner_that_has_not_joined_copies_the_others_if_a_recovery_leaves_only_the_targets() {
    let (ring, fewer) = rings(&["a", "b"]);
    let mut world = World::at("a", &ring);
    world.learn(&fewer);
    assert_eq!(world.learn(&without(&fewer, &["c"])), Some(recover()));
}

#[test]
fn an_owner_goes_on_counting_if_its_owners_were_already_too_few() {
    let two = sample::ring(&["a", "b"]);
    let mut world = World::at("a", &two);
    let recovered = two.recover(Wall::default(), &[sample::seat("b")], sample::seat("a"));
    assert_eq!(world.learn(&Arc::new(recovered)), Some(caught_up()));
}

#[test]
fn an_owner_goes_on_counting_if_it_restarts_after_a_recovery_that_left_enough_owners() {
    let four = sample::ring(&["a", "b", "c", "d"]);
    let owners = four.owners(P, 3);
    let recovered = Arc::new(four.without(Wall::default(), &owners[1..2], &[]).unwrap());
    let mut world = World::new(owners[0], NodeId::default(), Arc::clone(&recovered));
    world.store.restore(World::primary().store.place.persisted());
    assert_eq!(world.learn(&recovered), Some(caught_up()));
}

#[test]
fn only_generations_spare_fewer_owners_the_copy() {
    for (is_finalized, is_agreed) in [(true, true), (true, false), (false, true)] {
        let agreed = is_agreed.then(|| sample::APP.to_owned()).into_iter().collect();
        let ring = Ring::clone(&sample::ring(&["a", "b", "c"])).founded_with(agreed);
        let ring = Arc::new(if is_finalized { ring.finalized() } else { ring });
        let wants = World::at("a", &ring).learn(&without(&ring, &["c"])).unwrap();
        assert_eq!(wants.recover, !(is_finalized && is_agreed), "{is_finalized} {is_agreed}");
    }
}

/// A ring in which each of the members `names` owns everything.
fn full(names: &[&str]) -> Arc<Ring> {
    let members = names.iter().map(|it| Member::new(sample::name(it))).collect();
    let (strategy, partitions) = (Strategy::Full, crate::key::Partitions::new(1).unwrap());
    let blueprint = Blueprint { epoch: Epoch(1), strategy, partitions, replicas: 3, members };
    Arc::new(Ring::build(blueprint, None).unwrap())
}

#[test]
fn where_all_own_everything_any_lost_member_leaves_fewer_owners() {
    let ring = full(&["a", "b", "c", "d", "e"]);
    for last in [&ring, &sample::begin_with(&ring, &["a", "b", "c"])] {
        let mut world = World::at("a", &ring);
        world.learn(last);
        assert_eq!(world.learn(&without(last, &["d", "e"])), Some(recover()));
    }
}

#[test]
fn a_join_does_not_hold_among_as_many_other_owners() {
    let (ring, fewer) = rings(&["a", "b"]);
    let mut world = World::at("a", &ring);
    world.learn(&fewer);
    world.store.place.set_joined(ReplicaCounts::ALL);
    assert_eq!(world.learn(&without(&fewer, &["b"])), Some(recover()));
}

#[test]
fn an_owner_copies_once_after_a_restart_under_a_later_ring_than_that_of_the_recovery() {
    let ring = sample::ring(&["a", "b", "c"]);
    let later = Arc::new(without(&ring, &["c"]).hold(Wall::default(), true));
    let mut world = restarted(&World::at("a", &ring), &later);
    assert!(!world.counts());
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    assert!(restarted(&world, &later).counts());
}

#[test]
fn after_a_restart_a_move_to_fewer_owners_spares_the_copy_only_if_it_had_joined() {
    for has_joined in [false, true] {
        let (ring, fewer) = rings(&["a", "b"]);
        let mut world = World::at("a", &ring);
        world.learn(&fewer);
        if has_joined {
            world.store.place.set_joined(ReplicaCounts::ALL);
        }
        let settled = Arc::new(fewer.settle(Wall::default()));
        assert_eq!(restarted(&world, &settled).counts(), has_joined);
    }
}

#[test]
fn an_owner_copies_after_a_restart_under_a_recovery_if_its_place_names_no_owners() {
    let ring = sample::ring(&["a", "b", "c"]);
    let before = World::at("a", &ring);
    let mut place = before.store.place.persisted();
    place.caught_up = ReplicaCounts::such_that(|n| n > 0);
    let mut world = World::new(before.store.seat, NodeId::default(), Arc::clone(&ring));
    world.store.restore(place);
    assert_eq!(world.learn(&without(&ring, &["c"])), Some(recover()));
}

#[test]
fn an_owner_among_few_counts_after_a_restart_if_they_were_no_more_before() {
    let later = Arc::new(sample::ring(&["a", "b"]).hold(Wall::default(), true));
    for before in [&["a"][..], &["a", "b"]] {
        assert!(restarted(&World::at("a", &sample::ring(before)), &later).counts());
    }
}

#[test]
fn an_owner_that_has_not_copied_its_fewer_peers_persists_no_counts() {
    let ring = sample::ring(&["a", "b", "c"]);
    let mut world = World::at("a", &ring);
    world.learn(&without(&ring, &["c"]));
    assert_eq!(world.store.place.persisted().caught_up, ReplicaCounts::NONE);
}

#[test]
fn generations_spare_fewer_owners_the_copy_after_a_restart() {
    let ring = Ring::clone(&sample::ring(&["a", "b", "c"]));
    let ring = Arc::new(ring.founded_with([sample::APP.to_owned()].into()).finalized());
    let world = restarted(&World::at("a", &ring), &without(&ring, &["c"]));
    assert!(!world.store.place.wants().recover);
}

#[test]
fn fewer_owners_copy_each_other_if_the_generations_have_ended() {
    let ring = Ring::clone(&sample::ring(&["a", "b", "c"]));
    let ring = Arc::new(ring.founded_with([sample::APP.to_owned()].into()).finalized());
    let plain = ring.agree_on(Wall::default(), [].into());
    assert!(World::at("a", &ring).learn(&without(&plain, &["c"])).unwrap().recover);
}
