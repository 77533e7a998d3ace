use super::*;

const LONG: Duration = Duration::from_secs(4);

#[test]
fn a_node_that_comes_is_let_in_when_all_has_moved_to_it() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    nodes.unready.insert(seat("d"));
    nodes.start("d");
    nodes.pass(Duration::from_millis(500));
    assert_eq!(nodes.epoch("a"), Epoch(1));
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving());
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving());
    nodes.ready("d");
    nodes.pass(LONG);
    assert_eq!(nodes.reasons("a"), [Reason::Founded, Reason::Moving, Reason::Settled]);
    assert!(nodes.ring("d").owned_by(seat("d")).next().is_some());
}

#[test]
fn nodes_that_come_together_make_one_change() {
    let mut nodes = Nodes::founded(&["a"]);
    for name in ["b", "c", "d", "e"] {
        nodes.start(name);
        nodes.pass(Duration::from_millis(300));
    }
    nodes.pass(LONG);
    assert_eq!(nodes.reasons("a"), [Reason::Founded, Reason::Moving, Reason::Settled]);
    assert_eq!(nodes.members("e"), ["a", "b", "c", "d", "e"]);
}

#[test]
fn a_node_that_came_back_with_nothing_is_named_anew_and_nothing_moves() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    let lists = nodes.ring("a").to_parts().layout;
    nodes.stop("b");
    nodes.start("b");
    nodes.pass(Duration::from_millis(200));
    let id = nodes.nodes[&seat("b")].id;
    assert_eq!(nodes.ring("a").member(seat("b")).unwrap().id, id);
    assert!(!nodes.reasons("a").contains(&Reason::Moving));
    assert_eq!(nodes.ring("b").to_parts().layout, lists);
}

#[test]
fn of_two_nodes_one_may_come_back_with_nothing() {
    let mut nodes = Nodes::founded(&["a", "b"]);
    nodes.stop("b");
    nodes.start("b");
    nodes.pass(LONG);
    let id = nodes.nodes[&seat("b")].id;
    assert_eq!(nodes.ring("a").member(seat("b")).unwrap().id, id);
    assert_eq!(nodes.ring("b"), nodes.ring("a"));
}

#[test]
fn the_primacy_of_a_node_that_is_down_passes_on_and_comes_back_with_it() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    nodes.stop("a");
    nodes.pass(Duration::from_millis(1_500));
    assert_eq!(nodes.ring("b").deposed(), [seat("a")]);
    let partitions = nodes.ring("c").partitions();
    assert!(partitions.iter().all(|p| nodes.ring("c").primary(p, 3) != seat("a")));
    nodes.start("a");
    nodes.pass(LONG);
    assert!(nodes.ring("b").deposed().is_empty());
}

#[test]
fn when_all_were_down_one_by_one_those_who_are_back_are_primaries_at_once() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    for name in ["b", "c"] {
        nodes.stop(name);
        nodes.pass(Duration::from_millis(1_200));
        nodes.start(name);
        nodes.pass(Duration::from_millis(200));
    }
    nodes.stop("a");
    nodes.pass(Duration::from_millis(1_500));
    assert_eq!(nodes.ring("b").deposed(), [seat("a")]);
}

#[test]
fn one_that_only_one_cannot_reach_is_not_down() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    nodes.tell(seat("a"), ControlIn::LinkDown { seat: seat("c") });
    nodes.tell(seat("c"), ControlIn::LinkDown { seat: seat("a") });
    nodes.deliver();
    nodes.pass(LONG);
    assert_eq!(nodes.epoch("b"), Epoch(1));
}

#[test]
fn one_that_is_down_for_too_long_is_evicted() {
    let mut nodes = Nodes::new(4);
    nodes.settings.evict_after = Some(Duration::from_secs(10));
    for name in ["a", "b", "c", "d"] {
        nodes.start(name);
    }
    nodes.stop("d");
    nodes.pass(Duration::from_secs(9));
    assert_eq!(nodes.members("a"), ["a", "b", "c", "d"]);
    nodes.pass(Duration::from_secs(5));
    assert_eq!(nodes.members("a"), ["a", "b", "c"]);
    assert_eq!(nodes.ring("c"), nodes.ring("a"));
}

#[test]
fn who_is_down_amid_the_move_that_evicts_another_is_evicted_next() {
    let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i"];
    let mut nodes = Nodes::new(names.len());
    nodes.settings.evict_after = Some(Duration::from_secs(10));
    for name in names {
        nodes.start(name);
    }
    let ring = nodes.ring("a").clone();
    let share_nothing = |one: &str, other: &str| {
        let mut owned = ring.owned_by(seat(one));
        owned.all(|it| !ring.owners(it, ring.replicas()).contains(&seat(other)))
    };
    let pairs = names.iter().flat_map(|one| names.iter().map(move |other| (*one, *other)));
    let (first, second) = pairs
        .filter(|(one, other)| seat(one) < seat(other) && *one != "a" && *other != "a")
        .find(|(one, other)| share_nothing(one, other))
        .unwrap();
    nodes.stop(first);
    nodes.pass(Duration::from_secs(8));
    // It is slow in the move, and lacked nothing before.
    nodes.unready.insert(seat("a"));
    nodes.pass(Duration::from_secs(6));
    assert!(nodes.ring("a").is_moving());
    nodes.stop(second);
    nodes.pass(Duration::from_secs(15));
    nodes.has_all("a");
    nodes.pass(Duration::from_secs(30));
    let members = nodes.members("a");
    assert!(!members.contains(&first) && !members.contains(&second), "{members:?}");
}

#[test]
fn nobody_is_evicted_while_an_owner_that_lacks_records_may_wait_for_it() {
    let mut nodes = Nodes::new(4);
    nodes.settings.evict_after = Some(Duration::from_secs(10));
    for name in ["a", "b", "c", "d"] {
        nodes.start(name);
    }
    nodes.unready.insert(seat("a"));
    nodes.stop("d");
    nodes.pass(Duration::from_secs(30));
    assert!(!nodes.ring("a").is_moving() && nodes.members("a").contains(&"d"));
    nodes.has_all("a");
    nodes.pass(Duration::from_secs(30));
    assert!(!nodes.members("a").contains(&"d"));
}

#[test]
fn a_minority_changes_nothing() {
    let mut nodes = Nodes::new(3);
    nodes.settings.evict_after = Some(Duration::from_secs(1));
    for name in ["a", "b", "c"] {
        nodes.start(name);
    }
    nodes.stop("b");
    nodes.stop("c");
    let epoch = nodes.epoch("a");
    nodes.pass(Duration::from_secs(60));
    assert_eq!(nodes.epoch("a"), epoch);
    assert_eq!(nodes.members("a"), ["a", "b", "c"]);
}

#[test]
fn a_joiner_that_is_lost_on_the_way_holds_nobody_up() {
    let mut nodes = Nodes::new(3);
    nodes.settings.evict_after = Some(Duration::from_secs(5));
    for name in ["a", "b", "c"] {
        nodes.start(name);
    }
    nodes.unready.insert(seat("d"));
    nodes.start("d");
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving());
    nodes.stop("d");
    nodes.pass(Duration::from_secs(10));
    assert_eq!(nodes.members("a"), ["a", "b", "c"]);
    assert!(!nodes.ring("a").is_moving());
}

#[test]
fn where_nobody_is_evicted_a_joiner_is_given_up_and_a_member_is_not() {
    let mut nodes = Nodes::new(3);
    nodes.settings.evict_after = None;
    for name in ["a", "b", "c"] {
        nodes.start(name);
    }
    nodes.unready.insert(seat("d"));
    nodes.start("d");
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving());
    nodes.stop("d");
    nodes.pass(Duration::from_secs(40));
    assert!(!nodes.ring("a").is_moving());
    nodes.stop("c");
    nodes.pass(Duration::from_secs(40));
    assert_eq!(nodes.members("a"), ["a", "b", "c"]);
}

#[test]
fn others_propose_when_the_steward_is_silent() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    // The node neither receives nor sends, but its links stay up.
    nodes.nodes.get_mut(&seat("a")).unwrap().is_down = true;
    nodes.start("d");
    nodes.pass(Duration::from_secs(6));
    assert!(nodes.reasons("b").contains(&Reason::Moving));
}

#[test]
fn one_that_missed_rings_learns_the_latest() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    nodes.nodes.get_mut(&seat("c")).unwrap().is_down = true;
    for number in 0..5 {
        let caller = nodes.order(
            "a",
            Order::Apply {
                epoch: None,
                change: Change { weights: vec![(name("b"), 2 + number)], ..Change::default() },
            },
        );
        nodes.pass(Duration::from_millis(50));
        assert!(nodes.answers.contains_key(&caller), "{number}");
        nodes.pass(Duration::from_millis(50));
        let _ = nodes.order("a", Order::Cancel);
    }
    nodes.nodes.get_mut(&seat("c")).unwrap().is_down = false;
    nodes.pass(LONG);
    assert_eq!(nodes.ring("c"), nodes.ring("a"));
    assert!(nodes.reasons("c").len() < nodes.reasons("a").len());
}

#[test]
fn a_node_that_was_never_let_in_is_forgotten_when_it_has_gone() {
    let mut nodes = Nodes::new(2);
    nodes.settings.change = ChangeMode::Manual;
    nodes.start("a");
    nodes.start("b");
    nodes.start("x");
    nodes.pass(LONG);
    let statuses =
        |nodes: &Nodes| nodes.nodes[&seat("a")].control.reconfigurator().known().statuses().count();
    assert_eq!(statuses(&nodes), 3);
    nodes.stop("x");
    for node in ["a", "b"] {
        nodes.tell(seat(node), ControlIn::Fact(Fact::Lost(name("x"))));
    }
    nodes.pass(LONG);
    assert_eq!(statuses(&nodes), 2);
}

#[test]
fn where_an_operator_evicts_one_that_goes_down_amid_a_move_is_waited_for() {
    let mut nodes = Nodes::new(4);
    nodes.settings.change = ChangeMode::Manual;
    nodes.settings.evict_after = Some(Duration::from_secs(3));
    for name in ["a", "b", "c", "d"] {
        nodes.start(name);
    }
    nodes.unready.insert(seat("c"));
    let change = Change { weights: vec![(name("c"), 3)], ..Change::default() };
    nodes.order("a", Order::Apply { epoch: None, change });
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving());
    nodes.stop("b");
    nodes.pass(Duration::from_secs(20));
    nodes.ready("c");
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b", "c", "d"]);
    let said = nodes.nodes[&seat("a")].control.reconfigurator().stuck().unwrap().to_string();
    let order = "`peer-ring ring cancel` and then `peer-ring ring apply --remove b`";
    assert!(said.contains(order), "{said}");
    nodes.order("a", Order::Cancel);
    let change = Change { remove: vec![name("b")], ..Change::default() };
    nodes.order("a", Order::Apply { epoch: None, change });
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "c", "d"]);
}

#[test]
fn who_waits_to_leave_or_to_join_while_a_member_is_down_says_so() {
    let mut nodes = Nodes::founded(&["a", "b", "c", "d"]);
    nodes.stop("b");
    nodes.order("d", Order::Leave);
    nodes.start("e");
    nodes.pass(LONG);
    let said =
        |at: &str| nodes.nodes[&seat(at)].control.reconfigurator().stuck().map(|it| it.to_string());
    for (at, wish) in [("d", "d waits to leave"), ("e", "e waits to join")] {
        let said = said(at).unwrap();
        assert!(said.starts_with(wish) && said.contains("b is down"), "{said}");
        assert!(said.contains("`peer-ring ring apply --remove b`"), "{said}");
    }
    assert_eq!(said("a"), None);
    nodes.start("b");
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b", "c", "e"]);
}

#[test]
fn partitions_of_which_most_owners_are_gone_are_said_to_need_all_of_them_back() {
    let names = ["a", "b", "c", "d", "e"];
    let mut nodes = Nodes::new(5);
    nodes.settings.evict_after = Some(Duration::from_secs(1));
    names.iter().for_each(|name| nodes.start(name));
    nodes.stop("b");
    nodes.stop("c");
    nodes.pass(Duration::from_secs(60));
    assert_eq!(nodes.members("a"), names, "what they had cannot be copied from the others");
    let reconfigurator = |at: &str| nodes.nodes[&seat(at)].control.reconfigurator();
    let said = reconfigurator("a").stuck().unwrap().to_string();
    let remedy =
        "if b and c are gone for good, start nodes under all of these names, with empty data";
    assert!(said.contains(remedy), "{said}");
    let plan = reconfigurator("a").plan(&Change::default()).unwrap();
    assert!(!plan.is_empty() && plan.waits.is_some_and(|it| it.contains("all of their names")));
    nodes.start("b");
    nodes.start("c");
    nodes.pass(LONG);
    assert_eq!(nodes.nodes[&seat("a")].control.reconfigurator().stuck(), None);
}

#[test]
fn who_is_being_filled_while_another_owner_is_gone_is_no_source() {
    let mut nodes = Nodes::new(3);
    ["a", "b", "c"].iter().for_each(|name| nodes.start(name));
    nodes.unready.insert(seat("b"));
    nodes.stop("b");
    nodes.start("b");
    nodes.pass(Duration::from_secs(5));
    let stuck = |nodes: &Nodes| nodes.nodes[&seat("a")].control.reconfigurator().stuck();
    assert_eq!(stuck(&nodes), None, "it can be filled by the others");
    nodes.stop("c");
    nodes.pass(Duration::from_secs(5));
    let said = stuck(&nodes).unwrap().to_string();
    assert!(said.contains("this clears when c is back"), "{said}");
}

#[test]
fn only_a_member_without_a_disk_is_replaced_at_once_and_a_joiner_is_not() {
    for (are_ephemeral, gone, seconds) in [(true, "c", 0), (true, "d", 5), (false, "c", 5)] {
        let mut nodes = Nodes { are_ephemeral, ..Nodes::new(3) };
        ["a", "b", "c"].iter().for_each(|name| nodes.start(name));
        nodes.unready.insert(seat("d"));
        nodes.start("d");
        nodes.pass(LONG);
        nodes.start("e");
        nodes.pass(Duration::from_millis(100));
        let after = nodes.nodes[&seat("a")].control.reconfigurator().replaced_after(seat(gone));
        assert_eq!(after, Some(Duration::from_secs(seconds)), "{are_ephemeral} {gone}");
    }
}
