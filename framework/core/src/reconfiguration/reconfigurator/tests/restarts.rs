use super::*;

const LONG: Duration = Duration::from_secs(4);

#[test]
fn one_that_comes_back_amid_a_move_does_not_take_it_for_done() {
    let mut nodes = Nodes::new(1);
    nodes.has_disks = true;
    nodes.start("a");
    nodes.unready.insert(seat("b"));
    nodes.start("b");
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving());
    nodes.stop("a");
    nodes.start("a");
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving(), "b does not have its partitions yet");
    nodes.ready("b");
    nodes.pass(LONG);
    assert!(!nodes.ring("a").is_moving());
}

#[test]
fn one_that_was_replaced_is_not_named_again_before_it_knows_that_it_was() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    let c = seat("c");
    nodes.stop("c");
    let first = nodes.nodes.remove(&c).unwrap();
    nodes.start("c");
    nodes.pass(LONG);
    let second = nodes.nodes[&c].id;
    assert_eq!(nodes.ring("a").member(c).unwrap().id, second);
    // The first node was only unreachable. Now it is reachable again, and the second is gone.
    nodes.stop("c");
    let id = first.id;
    nodes.nodes.insert(c, Node { is_down: false, ..first });
    nodes.uninformed = Some(c);
    nodes.link(c);
    nodes.pass(LONG);
    // The first node lacks the writes that the second acknowledged, but would count as caught up.
    assert_eq!(nodes.ring("a").member(c).unwrap().id, second);
    nodes.uninformed = None;
    nodes.pass(LONG);
    assert_eq!(nodes.ring("a").member(c).unwrap().id, id);
    let named: Vec<_> = nodes.nodes[&c].rings.iter().map(|it| it.member(c).unwrap().id).collect();
    assert!(named.contains(&second));
}

#[test]
fn one_that_kept_a_ring_of_another_number_of_partitions_keeps_to_it() {
    let mut nodes = Nodes::new(1);
    nodes.has_disks = true;
    nodes.start("a");
    nodes.pass(LONG);
    nodes.stop("a");
    nodes.partitions = 16;
    nodes.start("a");
    nodes.pass(LONG);
    assert_eq!((nodes.ring("a").partitions().count(), &nodes.impossible), (8, &None));
}

#[test]
fn no_two_starts_of_a_node_number_their_ballots_alike() {
    let starts = (0..100).map(|founding| start_of(ClusterId(founding), NodeId(7)));
    assert_eq!(starts.collect::<BTreeSet<_>>().len(), 100);
}

#[test]
fn nodes_that_see_different_halves_do_not_depose_one_and_take_it_back_for_ever() {
    let mut nodes = Nodes::founded(&["a", "b", "c", "d", "e"]);
    nodes.stop("e");
    nodes.unready.insert(seat("e"));
    nodes.start("e");
    nodes.pass(Duration::from_secs(5));
    // A majority cannot reach c. Only a reaches c, and a hears from just one node of that majority.
    for (one, other) in [("a", "b"), ("a", "e"), ("c", "b"), ("c", "d"), ("c", "e")] {
        nodes.cut_link(seat(one), seat(other));
    }
    nodes.pass(Duration::from_secs(10));
    let epoch = nodes.epoch("a");
    assert!(nodes.ring("a").deposed().contains(&seat("c")));
    nodes.pass(Duration::from_secs(10));
    assert_eq!(nodes.epoch("a"), epoch);
}
