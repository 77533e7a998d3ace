use super::*;
use crate::id::AppId;
use crate::ring::{Definition, FEATURE_LEVEL};

const LONG: Duration = Duration::from_secs(4);

/// The members a, b and c, with disks and an agreed namespace.
fn three() -> Nodes {
    let mut nodes = Nodes { has_disks: true, wire: FEATURE_LEVEL, ..Nodes::new(3) };
    ["a", "b", "c"].into_iter().for_each(|name| nodes.start(name));
    nodes.pass(LONG);
    nodes.order("a", Order::SetAgreed { namespace: "x".to_owned(), is_agreed: true });
    nodes.pass(LONG);
    nodes
}

fn report(nodes: &mut Nodes, epoch: Epoch, partition: u16) {
    let (partition, counts) = (PartitionId(partition), ReplicaCounts::ALL);
    let report = Report::Suspect { epoch, partition, counts };
    nodes.tell(seat("c"), ControlIn::Shard { index: 0, report });
}

fn accept(nodes: &mut Nodes, epoch: Epoch) -> Result<Epoch, OrderRefused> {
    nodes.tell(seat("b"), ControlIn::AcceptSuspects { caller: CallerId(99), epoch });
    nodes.pass(LONG);
    nodes.answers.remove(&CallerId(99)).unwrap()
}

/// The node `a` goes on alone, and returns its state from before that.
fn recover(nodes: &mut Nodes) -> paxos::State {
    ["b", "c"].into_iter().for_each(|name| nodes.stop(name));
    nodes.pass(LONG);
    let snapshot = nodes.kept[&seat("a")].clone();
    nodes.order("a", Order::Recover { lost: vec![name("b"), name("c")] });
    nodes.pass(LONG);
    snapshot
}

/// What `a` has forgotten if it starts from `state`, and hears of `ring`.
fn forgotten(nodes: &mut Nodes, state: &paxos::State, ring: &Ring) -> Option<usize> {
    nodes.stop("a");
    nodes.kept.insert(seat("a"), state.clone());
    nodes.start("a");
    let message = Message { epoch: ring.epoch(), body: Body::Ring(Arc::new(ring.clone())) };
    nodes.tell(seat("a"), ControlIn::Peer { from: seat("b"), message });
    nodes.nodes[&seat("a")].control.reconfigurator().forgotten_partitions()
}

#[test]
fn the_suspects_that_are_reported_under_the_current_ring_go_into_one_ring() {
    let mut nodes = three();
    let epoch = nodes.epoch("c");
    [(epoch, 0), (epoch, 1), (Epoch(1), 2)]
        .into_iter()
        .for_each(|it| report(&mut nodes, it.0, it.1));
    nodes.pass(LONG);
    let ring = nodes.ring("a");
    assert_eq!([0, 1, 2].map(|it| ring.is_suspect("x", PartitionId(it))), [true, true, false]);
    assert_eq!(ring.epoch(), epoch.next());
}

#[test]
fn an_operator_accepts_only_the_suspects_of_the_ring_that_was_seen() {
    let mut nodes = three();
    let planned = nodes.epoch("c");
    assert_eq!(accept(&mut nodes, planned), Err(OrderRefused::Nothing));
    report(&mut nodes, planned, 0);
    nodes.pass(LONG);
    let found = planned.next();
    assert_eq!(accept(&mut nodes, planned), Err(OrderRefused::Outdated { planned, found }));
    assert_eq!(accept(&mut nodes, found), Ok(found.next()));
    assert_eq!((nodes.ring("c").suspect_partitions(), nodes.epoch("c")), (0, found.next()));
}

#[test]
fn a_sole_survivor_notices_that_it_has_forgotten_its_own_recovery() {
    let mut nodes = three();
    let snapshot = recover(&mut nodes);
    let (ring, all) = (nodes.ring("a").clone(), nodes.partitions as usize);
    assert_eq!(nodes.nodes[&seat("a")].control.reconfigurator().forgotten_partitions(), None);
    assert_eq!(forgotten(&mut nodes, &snapshot, &ring.hold(Wall(1), true)), Some(all));
    assert_eq!(forgotten(&mut nodes, &snapshot, &ring.imposed_by(NodeId(77))), None);
}

#[test]
fn a_sole_voter_notices_a_ring_that_it_has_not_voted_for() {
    let mut nodes = three();
    recover(&mut nodes);
    let (mut state, known) = (nodes.kept[&seat("a")].clone(), nodes.ring("a").clone());
    let next = known.hold(Wall(1), true);
    assert_eq!(forgotten(&mut nodes, &state, &next), Some(nodes.partitions as usize));
    assert_eq!(forgotten(&mut nodes, &state, &known), None);
    let by_another = known.recover(Wall(1), &[], seat("b")).imposed_by(NodeId(77));
    assert_eq!(forgotten(&mut nodes, &state, &by_another), None);
    state.accepted = Some((paxos::Ballot::default(), next.clone().into()));
    assert_eq!(forgotten(&mut nodes, &state, &next), None);
}

#[test]
fn no_suspects_are_accepted_during_a_pause() {
    let mut nodes = three();
    let ring = nodes.ring("b").suspect(Wall(1), &[(PartitionId(0), ReplicaCounts::ALL)].into());
    let to = crate::key::Partitions::new(ring.partitions().count() * 2).unwrap();
    let mut ring = ring.repartition(Wall(1), to).unwrap();
    while !ring.is_paused() {
        ring = ring.step(Wall(1)).unwrap();
    }
    let message = Message { epoch: ring.epoch(), body: Body::Ring(Arc::new(ring.clone())) };
    nodes.tell(seat("b"), ControlIn::Peer { from: seat("a"), message });
    assert_eq!(accept(&mut nodes, ring.epoch()), Err(OrderRefused::Busy));
}

#[test]
fn the_last_voter_lists_its_suspects_without_the_usual_patience() {
    let mut nodes = three();
    let epoch = nodes.epoch("c");
    report(&mut nodes, epoch, 0);
    nodes.pass(Duration::from_millis(600));
    assert_eq!(nodes.ring("a").suspect_partitions(), 1);
}

#[test]
fn a_recovery_begins_generations_for_the_counts_of_namespaces_that_the_ring_does_not_define() {
    let (app, settings, logged_since) = (AppId(1), bytes::Bytes::new(), Epoch::NONE);
    let single = Definition { app, n: 1, r: None, w: None, settings, logged_since };
    for (declared, configured, has_single) in
        [(3, None, false), (1, None, true), (3, Some("x"), true), (3, Some("plain"), false)]
    {
        let mut nodes = six(&[]);
        nodes.order("a", Order::SetAgreed { namespace: "x".to_owned(), is_agreed: true });
        nodes.pass(LONG);
        nodes.declared_counts = [declared].into();
        nodes.definitions.extend(configured.map(|name| (name.to_owned(), single.clone())));
        nodes.stop("a");
        nodes.start("a");
        nodes.pass(LONG);
        let before = nodes.ring("a").clone();
        lose_two(&mut nodes, 3);
        for partition in before.partitions().iter() {
            let owners = before.owners(partition, 3);
            let is_gone = |it: &&Seat| [seat("e"), seat("f")].contains(it);
            let is_lost =
                owners.iter().filter(is_gone).count() == 2 || has_single && is_gone(&&owners[0]);
            assert_eq!(nodes.ring("a").generation(partition) > Epoch::NONE, is_lost);
        }
    }
}

#[test]
fn a_recovery_takes_the_count_of_a_namespace_from_the_ring_before_the_configuration() {
    let (app, settings, logged_since) = (AppId(1), bytes::Bytes::new(), Epoch::NONE);
    let single = Definition { app, n: 1, r: None, w: None, settings, logged_since };
    let mut nodes = Nodes { has_disks: true, wire: FEATURE_LEVEL, partitions: 64, ..Nodes::new(6) };
    nodes.definitions.insert("x".to_owned(), single.clone());
    ["a", "b", "c", "d", "e", "f"].into_iter().for_each(|name| nodes.start(name));
    nodes.pass(LONG);
    nodes.order("a", Order::SetAgreed { namespace: "x".to_owned(), is_agreed: true });
    nodes.pass(LONG);
    nodes.definitions.insert("x".to_owned(), Definition { n: 3, ..single });
    nodes.stop("a");
    nodes.start("a");
    nodes.pass(LONG);
    let before = nodes.ring("a").clone();
    lose_two(&mut nodes, 1);
    for partition in before.partitions().iter().filter(|it| before.owners(*it, 1) == [seat("e")]) {
        assert!(nodes.ring("a").generation(partition) > Epoch::NONE);
    }
}

#[test]
fn each_survivor_counts_the_partitions_that_a_recovery_leaves_without_most_owners_of_any_namespace()
{
    let (app, settings, logged_since) = (AppId(1), bytes::Bytes::new(), Epoch::NONE);
    let plain = Definition { app, n: 1, r: None, w: None, settings, logged_since };
    for (declared, defined) in [(3, 3), (1, 3), (3, 1)] {
        let mut nodes = Nodes { wire: FEATURE_LEVEL, partitions: 64, ..Nodes::new(6) };
        nodes.declared_counts = [declared].into();
        nodes.definitions.insert("plain".to_owned(), Definition { n: defined, ..plain.clone() });
        ["a", "b", "c", "d", "e", "f"].into_iter().for_each(|name| nodes.start(name));
        nodes.pass(LONG);
        ["e", "f"].into_iter().for_each(|name| nodes.stop(name));
        nodes.pass(LONG);
        let in_doubt = |nodes: &Nodes| {
            let of = |at| nodes.nodes[&seat(at)].control.reconfigurator().partitions_in_doubt();
            ["a", "d"].map(of)
        };
        assert_eq!(in_doubt(&nodes), [0, 0]);
        let before = nodes.ring("a").clone();
        nodes.order("a", Order::Recover { lost: vec![name("e"), name("f")] });
        nodes.pass(LONG);
        let is_gone = |it: &&Seat| [seat("e"), seat("f")].contains(it);
        let is_lost = |owners: &&[Seat]| {
            owners.iter().filter(is_gone).count() == 2
                || declared.min(defined) == 1 && is_gone(&&owners[0])
        };
        let lost = before.partitions().iter().map(|it| before.owners(it, 3)).filter(is_lost);
        assert_eq!(in_doubt(&nodes), [lost.count(); 2]);
    }
}

/// The members a to f, with disks and the declared replica `counts`.
fn six(counts: &[u8]) -> Nodes {
    let mut nodes = Nodes { has_disks: true, wire: FEATURE_LEVEL, partitions: 64, ..Nodes::new(6) };
    nodes.declared_counts = counts.iter().copied().collect();
    ["a", "b", "c", "d", "e", "f"].into_iter().for_each(|name| nodes.start(name));
    nodes.pass(LONG);
    nodes
}

/// Goes on without e and f. Returns how many partitions had most of their first `n` owners among them.
fn lose_two(nodes: &mut Nodes, n: u8) -> usize {
    ["e", "f"].into_iter().for_each(|name| nodes.stop(name));
    nodes.pass(LONG);
    let before = nodes.ring("a").clone();
    nodes.order("a", Order::Recover { lost: vec![name("e"), name("f")] });
    nodes.pass(LONG);
    let is_gone = |it: &&Seat| [seat("e"), seat("f")].contains(it);
    let gone = |it| before.owners(it, n).iter().filter(is_gone).count();
    let lost = before.partitions().iter().filter(|it| gone(*it) * 2 > n.into()).count();
    assert!(lost > 0);
    lost
}

fn in_doubt(nodes: &Nodes, at: &str) -> usize {
    nodes.nodes[&seat(at)].control.reconfigurator().partitions_in_doubt()
}

#[test]
fn a_recovery_is_judged_for_all_owners_even_if_no_count_is_declared() {
    let mut nodes = six(&[]);
    let lost = lose_two(&mut nodes, 3);
    assert_eq!(in_doubt(&nodes, "a"), lost);
}

#[test]
fn a_later_recovery_that_gives_up_nothing_leaves_the_partitions_in_doubt() {
    let mut nodes = six(&[3]);
    let lost = lose_two(&mut nodes, 3);
    let ring = nodes.ring("a").without(Wall(1), &[seat("d")], &[]).unwrap();
    let epoch = ring.epoch();
    let message = Message { epoch, body: Body::Ring(Arc::new(ring)) };
    nodes.tell(seat("a"), ControlIn::Peer { from: seat("b"), message });
    assert_eq!((nodes.epoch("a"), in_doubt(&nodes, "a")), (epoch, lost));
}

#[test]
fn a_member_that_leaves_casts_no_doubt_even_at_a_node_that_missed_the_move() {
    let (mut nodes, mut behind) = (six(&[1]), six(&[1]));
    nodes.order("f", Order::Leave);
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b", "c", "d", "e"]);
    let epoch = nodes.epoch("a");
    let message = Message { epoch, body: Body::Ring(Arc::new(nodes.ring("a").clone())) };
    behind.tell(seat("a"), ControlIn::Peer { from: seat("b"), message });
    assert_eq!(behind.epoch("a"), epoch);
    assert_eq!([in_doubt(&nodes, "a"), in_doubt(&behind, "a")], [0, 0]);
}

#[test]
fn a_survivor_counts_by_the_definitions_of_the_ring_before_those_of_its_configuration() {
    let (app, settings, logged_since) = (AppId(1), bytes::Bytes::new(), Epoch::NONE);
    let single = Some(Definition { app, n: 1, r: None, w: None, settings, logged_since });
    let mut nodes = six(&[]);
    let ring = nodes.ring("a").define(Wall(1), &Default::default(), ("x", single), (false, false));
    let message = Message { epoch: ring.epoch(), body: Body::Ring(Arc::new(ring)) };
    nodes.tell(seat("a"), ControlIn::Peer { from: seat("b"), message });
    let lost = lose_two(&mut nodes, 1);
    assert!(in_doubt(&nodes, "a") >= lost);
}

#[test]
fn the_partitions_that_a_sole_survivor_has_forgotten_are_in_doubt() {
    let mut nodes = three();
    recover(&mut nodes);
    let (state, next) = (nodes.kept[&seat("a")].clone(), nodes.ring("a").hold(Wall(1), true));
    forgotten(&mut nodes, &state, &next);
    assert_eq!(in_doubt(&nodes, "a"), nodes.partitions as usize);
}

fn show(nodes: &mut Nodes, at: &str, ring: &Ring) {
    let message = Message { epoch: ring.epoch(), body: Body::Ring(Arc::new(ring.clone())) };
    nodes.tell(seat(at), ControlIn::Peer { from: seat("b"), message });
    assert_eq!(nodes.epoch(at), ring.epoch());
}

#[test]
fn a_survivor_that_misses_the_ring_of_a_recovery_counts_what_it_gave_up() {
    let (mut nodes, mut behind) = (six(&[3]), six(&[3]));
    let lost = lose_two(&mut nodes, 3);
    show(&mut behind, "d", &nodes.ring("a").hold(Wall(1), true));
    assert_eq!(in_doubt(&behind, "d"), lost);
}

#[test]
fn a_member_that_leaves_before_a_generation_casts_no_doubt_at_a_node_that_missed_the_move() {
    let (mut nodes, mut behind) = (six(&[1]), six(&[1]));
    nodes.order("f", Order::Leave);
    nodes.pass(LONG);
    show(&mut behind, "a", &nodes.ring("a").renew(Wall(1), &[], &[]));
    assert_eq!(in_doubt(&behind, "a"), 0);
}

#[test]
fn a_survivor_counts_the_partitions_of_all_recoveries_since_its_start() {
    let mut nodes = six(&[]);
    for (partitions, wanted) in [([0, 1], 2), ([1, 2], 3)] {
        let ring = nodes.ring("a").hold(Wall(1), true).giving_up(&partitions.map(PartitionId));
        show(&mut nodes, "a", &ring);
        assert_eq!(in_doubt(&nodes, "a"), wanted);
    }
    nodes.stop("a");
    nodes.start("a");
    nodes.pass(LONG);
    assert_eq!(in_doubt(&nodes, "a"), 0);
}

#[test]
fn a_survivor_counts_the_partitions_of_lost_members_that_are_back_without_their_data() {
    let mut nodes = three();
    for name in ["b", "c"] {
        nodes.stop(name);
        nodes.kept.remove(&seat(name));
    }
    ["b", "c"].into_iter().for_each(|name| nodes.start(name));
    nodes.pass(LONG);
    nodes.order("a", Order::Recover { lost: vec![name("b"), name("c")] });
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b", "c"]);
    assert_eq!(in_doubt(&nodes, "a"), nodes.partitions as usize);
}

#[test]
fn without_the_feature_level_the_node_that_takes_the_order_counts() {
    let mut nodes = Nodes { wire: FEATURE_LEVEL - 1, partitions: 64, ..Nodes::new(6) };
    ["a", "b", "c", "d", "e", "f"].into_iter().for_each(|name| nodes.start(name));
    nodes.pass(LONG);
    let lost = lose_two(&mut nodes, 3);
    assert_eq!((in_doubt(&nodes, "a"), nodes.ring("a").lineage()), (lost, &Default::default()));
}

#[test]
fn without_the_feature_level_a_later_recovery_leaves_the_partitions_in_doubt() {
    let mut nodes = Nodes { wire: FEATURE_LEVEL - 1, partitions: 64, ..Nodes::new(4) };
    ["a", "b", "c", "d"].into_iter().for_each(|name| nodes.start(name));
    nodes.pass(LONG);
    let counts = [&["c", "d"][..], &["b"]].map(|lost| {
        lost.iter().for_each(|name| nodes.stop(name));
        nodes.pass(LONG);
        nodes.order("a", Order::Recover { lost: lost.iter().map(|it| name(it)).collect() });
        nodes.pass(LONG);
        in_doubt(&nodes, "a")
    });
    assert_eq!(nodes.members("a"), ["a"]);
    assert!(counts[0] > 0);
    assert_eq!(counts[1], counts[0]);
}

#[test]
fn a_recovery_that_is_not_decided_casts_no_doubt() {
    let mut nodes = six(&[3]);
    ["e", "f"].into_iter().for_each(|name| nodes.stop(name));
    nodes.pass(LONG);
    let (epoch, order) = (nodes.epoch("a"), Order::Recover { lost: vec![name("e"), name("f")] });
    nodes.tell(seat("a"), ControlIn::Order { caller: CallerId(99), order });
    assert_eq!((nodes.epoch("a"), in_doubt(&nodes, "a")), (epoch, 0));
    nodes.pass(LONG);
    assert!(in_doubt(&nodes, "a") > 0);
}

#[test]
fn a_survivor_counts_a_partition_that_is_given_up_again_after_its_start() {
    let mut nodes = six(&[]);
    for _ in 0..2 {
        let ring = nodes.ring("a").hold(Wall(1), true).giving_up(&[PartitionId(0)]);
        show(&mut nodes, "a", &ring);
        assert_eq!(in_doubt(&nodes, "a"), 1);
        nodes.stop("a");
        nodes.start("a");
        assert_eq!(in_doubt(&nodes, "a"), 0);
    }
}

#[test]
fn without_the_feature_level_a_recovery_counts_unless_another_ring_has_taken_its_place() {
    for (rings, counts) in [(1, false), (2, true)] {
        let mut nodes = Nodes { wire: FEATURE_LEVEL - 1, partitions: 64, ..Nodes::new(6) };
        ["a", "b", "c", "d", "e", "f"].into_iter().for_each(|name| nodes.start(name));
        nodes.pass(LONG);
        ["e", "f"].into_iter().for_each(|name| nodes.stop(name));
        nodes.pass(LONG);
        let order = Order::Recover { lost: vec![name("e"), name("f")] };
        nodes.tell(seat("a"), ControlIn::Order { caller: CallerId(99), order });
        assert_eq!(in_doubt(&nodes, "a"), 0);
        let other = (0..rings).fold(nodes.ring("a").clone(), |it, _| it.hold(Wall(1), true));
        show(&mut nodes, "a", &other);
        assert_eq!(in_doubt(&nodes, "a") > 0, counts);
    }
}
