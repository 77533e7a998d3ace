use super::*;

const LONG: Duration = Duration::from_secs(4);

fn remove(text: &str) -> Change {
    Change { remove: vec![name(text)], ..Change::default() }
}

/// Why `a` is stuck, and what it advises.
fn advice(nodes: &Nodes) -> String {
    nodes.nodes[&seat("a")].control.reconfigurator().stuck().unwrap().to_string()
}

#[test]
fn by_hand_nothing_changes_before_it_is_ordered() {
    let mut nodes = Nodes::new(2);
    nodes.settings.change = ChangeMode::Manual;
    nodes.start("a");
    nodes.start("b");
    nodes.start("c");
    nodes.pass(LONG);
    assert_eq!(nodes.epoch("a"), Epoch(1));
    let plan = nodes.nodes[&seat("b")].control.plan(&Change::default()).unwrap();
    assert_eq!(plan.join, [name("c")]);
    assert!(plan.waits.is_some() && plan.moves.gained > 0 && plan.bytes > 0);
    let caller =
        nodes.order("b", Order::Apply { epoch: Some(plan.epoch), change: Change::default() });
    nodes.pass(LONG);
    assert_eq!(nodes.answers[&caller], Ok(Epoch(2)));
    assert_eq!(nodes.members("a"), ["a", "b", "c"]);
}

#[test]
fn an_order_for_another_ring_is_refused() {
    let mut nodes = Nodes::founded(&["a", "b"]);
    let change = remove("b");
    let caller = nodes.order("a", Order::Apply { epoch: Some(Epoch(7)), change });
    let refused = OrderRefused::Outdated { planned: Epoch(7), found: Epoch(1) };
    assert_eq!(nodes.answers[&caller], Err(refused));
}

#[test]
fn what_is_cancelled_stays_as_it_was_until_an_order_goes_on() {
    let mut nodes = Nodes::founded(&["a", "b"]);
    let lists = nodes.ring("a").to_parts().layout;
    nodes.unready.insert(seat("c"));
    nodes.start("c");
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving());
    let caller = nodes.order("b", Order::Cancel);
    nodes.pass(LONG);
    assert!(nodes.answers[&caller].is_ok());
    assert_eq!(nodes.ring("a").to_parts().layout, lists);
    assert!(nodes.ring("a").is_held());
    nodes.unready.clear();
    nodes.order("a", Order::Apply { epoch: None, change: Change::default() });
    nodes.pass(LONG);
    assert_eq!(nodes.members("c"), ["a", "b", "c"]);
    assert!(!nodes.ring("c").is_held());
}

#[test]
fn weights_that_were_cancelled_are_made_by_the_next_order() {
    let mut nodes = Nodes::founded(&["a", "b", "c", "d"]);
    nodes.unready.insert(seat("d"));
    let change = Change { weights: vec![(name("d"), 4)], ..Change::default() };
    nodes.order("a", Order::Apply { epoch: None, change });
    nodes.pass(LONG);
    nodes.order("a", Order::Cancel);
    nodes.pass(LONG);
    let lists = nodes.ring("a").to_parts().layout;
    nodes.unready.clear();
    nodes.order("a", Order::Apply { epoch: None, change: Change::default() });
    nodes.pass(LONG);
    assert!(!nodes.ring("a").is_held());
    assert_ne!(nodes.ring("a").to_parts().layout, lists);
    let caller = nodes.order("a", Order::Apply { epoch: None, change: Change::default() });
    assert_eq!(nodes.answers[&caller], Err(OrderRefused::Nothing));
}

#[test]
fn a_node_that_leaves_has_left_when_it_is_no_member() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    nodes.order("c", Order::Leave);
    assert!(nodes.left.is_empty());
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b"]);
    assert!(nodes.left.contains(&seat("c")));
}

#[test]
fn a_joiner_that_is_told_to_leave_waits_for_a_ring_that_may_admit_it() {
    for is_admitted in [false, true] {
        let mut nodes = Nodes::founded(&["a", "b", "c"]);
        nodes.start("d");
        nodes.uninformed = Some(seat("d"));
        nodes.pass(if is_admitted { Duration::from_secs(3) } else { Duration::ZERO });
        assert_eq!(nodes.members("a").len(), 3 + usize::from(is_admitted));
        assert_eq!(nodes.members("d"), ["a", "b", "c"]);
        nodes.order("d", Order::Leave);
        assert!(nodes.left.is_empty());
        nodes.uninformed = None;
        nodes.pass(if is_admitted { LONG } else { Duration::from_millis(1_100) });
        assert!(nodes.left.contains(&seat("d")));
        assert_eq!(nodes.members("a"), ["a", "b", "c"]);
    }
}

#[test]
fn a_joiner_lingers_for_its_patience_from_the_first_order_to_leave() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    nodes.start("d");
    nodes.uninformed = Some(seat("d"));
    nodes.pass(Duration::from_millis(30));
    nodes.order("d", Order::Leave);
    nodes.uninformed = None;
    nodes.pass(Duration::from_millis(990));
    nodes.order("d", Order::Leave);
    assert!(nodes.left.is_empty());
    nodes.pass(Duration::from_millis(10));
    assert!(nodes.left.contains(&seat("d")));
}

#[test]
fn the_last_owner_cannot_leave() {
    let mut nodes = Nodes::founded(&["a"]);
    let caller = nodes.order("a", Order::Leave);
    assert!(matches!(nodes.answers[&caller], Err(OrderRefused::Ring(_))));
}

#[test]
fn an_operator_goes_on_without_voters_that_are_gone_for_good() {
    let mut nodes = Nodes::new(3);
    nodes.settings.evict_after = Some(Duration::from_secs(1));
    for name in ["a", "b", "c"] {
        nodes.start(name);
    }
    let there = nodes.order("a", Order::Recover { lost: vec![name("b"), name("c")] });
    assert!(matches!(nodes.answers[&there], Err(OrderRefused::NotLost { .. })));
    nodes.stop("b");
    let needless = nodes.order("a", Order::Recover { lost: vec![name("b")] });
    assert_eq!(nodes.answers[&needless], Err(OrderRefused::NotNeeded));
    nodes.stop("c");
    let caller = nodes.order("a", Order::Recover { lost: vec![name("b"), name("c")] });
    assert!(nodes.answers[&caller].is_ok());
    nodes.start("b");
    nodes.pass(LONG);
    let id = nodes.nodes[&seat("b")].id;
    assert_eq!(nodes.ring("b").member(seat("b")).unwrap().id, id);
}

#[test]
fn a_recovery_counts_on_no_joining_or_leaving_node_that_is_down() {
    for (founders, is_joining) in [(&["a", "b", "c"][..], true), (&["a", "b", "c", "d"], false)] {
        let mut nodes = Nodes::founded(founders);
        nodes.unready.extend(["a", "b", "c", "d"].map(seat));
        if is_joining {
            nodes.start("d");
        } else {
            nodes.order("d", Order::Leave);
        }
        nodes.pass(LONG);
        assert!(nodes.ring("a").is_moving());
        for name in ["b", "c", "d"] {
            nodes.stop(name);
        }
        let stuck = advice(&nodes);
        assert!(stuck.contains("`peer-ring ring recover --lost b c d`"), "{stuck}");
        let mut recover = |lost: &[&str]| {
            let caller =
                nodes.order("a", Order::Recover { lost: lost.iter().map(|it| name(it)).collect() });
            nodes.answers[&caller].clone()
        };
        assert_eq!(
            recover(&["b", "c"]),
            Err(OrderRefused::Unreachable { members: vec![name("d")] })
        );
        assert!(recover(&["b", "c", "d"]).is_ok());
        assert_eq!(nodes.ring("a").voters(), [seat("a")]);
    }
}

#[test]
fn a_cluster_whose_voters_have_all_lost_their_votes_can_be_recovered() {
    let mut nodes = Nodes::new(3);
    for name in ["a", "b", "c"] {
        nodes.start(name);
    }
    nodes.pass(LONG);
    // The last one when the others have learnt the ring from it.
    for lost in [&["a", "b"][..], &["c"]] {
        lost.iter().for_each(|name| nodes.stop(name));
        lost.iter().for_each(|name| nodes.start(name));
        nodes.pass(Duration::from_secs(5));
    }
    let caller = nodes.order("c", Order::Recover { lost: ["a", "b", "c"].map(name).to_vec() });
    assert!(nodes.answers[&caller].is_ok(), "{:?}", nodes.answers[&caller]);
    nodes.pass(LONG);
    for name in ["a", "b", "c"] {
        let (ring, id) = (nodes.ring(name), nodes.nodes[&seat(name)].id);
        assert_eq!((ring.voters().len(), ring.member(seat(name)).unwrap().id), (3, id));
    }
}

#[test]
fn recoveries_ordered_at_two_nodes_are_of_two_epochs() {
    let nodes = Nodes::founded(&["a", "b", "c"]);
    let lost = [seat("c")];
    let [one, other] = ["a", "b"].map(|by| nodes.ring(by).recover(Wall(0), &lost, seat(by)));
    assert_ne!(one.epoch(), other.epoch());
}

#[test]
fn a_node_may_leave_while_nodes_of_two_versions_run_and_none_may_join() {
    let mut nodes = Nodes::new(3);
    for name in ["a", "b"] {
        nodes.start(name);
    }
    nodes.wire = 1;
    nodes.start("c");
    nodes.start("d");
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b", "c"]);
    nodes.order("c", Order::Leave);
    nodes.stop("d");
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b"]);
}

#[test]
fn the_past_is_remembered() {
    let mut nodes = Nodes::founded(&["a", "b"]);
    nodes.start("c");
    nodes.pass(LONG);
    let view = nodes.nodes[&seat("b")].control.reconfigurator();
    let past: Vec<_> = view.history().map(|past| (past.epoch, past.joined.len())).collect();
    assert_eq!(past, [(Epoch(1), 2), (Epoch(2), 1), (Epoch(3), 0)]);
}

#[test]
fn an_order_moves_a_member_to_a_zone_with_a_valid_name() {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    let mut move_to = |zone: &str| {
        let change = Change { zones: vec![(name("b"), Some(zone.into()))], ..Change::default() };
        let caller = nodes.order("a", Order::Apply { epoch: None, change });
        nodes.pass(Duration::from_secs(1));
        nodes.answers[&caller].clone()
    };
    assert!(matches!(move_to("no zone"), Err(OrderRefused::BadName(_))));
    assert!(move_to("east").is_ok());
    assert_eq!(nodes.ring("c").member(seat("b")).unwrap().zone.as_deref(), Some("east"));
}

fn joining(founders: &[&str], joiner: &str) -> Nodes {
    let mut nodes = Nodes::founded(founders);
    nodes.unready.extend(founders.iter().chain([&joiner]).map(|it| seat(it)));
    nodes.start(joiner);
    nodes.pass(LONG);
    assert!(nodes.ring("a").is_moving());
    nodes
}

#[test]
fn a_recovery_needs_no_word_on_a_joiner_that_is_up_or_a_member_that_is_down() {
    let mut nodes = joining(&["a", "b", "c", "d"], "e");
    ["b", "c", "d"].iter().for_each(|it| nodes.stop(it));
    let caller = nodes.order("a", Order::Recover { lost: vec![name("b"), name("c")] });
    assert!(nodes.answers[&caller].is_ok(), "{:?}", nodes.answers[&caller]);
}

#[test]
fn a_recovery_that_the_voters_decide_counts_on_no_joiner_that_is_down() {
    let mut nodes = joining(&["a", "b", "c", "d", "e"], "f");
    let ring = nodes.ring("a");
    let lost = [["b", "c"], ["b", "d"], ["b", "e"], ["c", "d"], ["c", "e"], ["d", "e"]]
        .into_iter()
        .find(|it| !crate::reconfiguration::policy::can_evict(ring, &it.map(seat)))
        .unwrap();
    nodes.stop("f");
    nodes.stop(lost[0]);
    let needless = nodes.order("a", Order::Recover { lost: vec![name(lost[0])] });
    assert_eq!(nodes.answers[&needless], Err(OrderRefused::NotNeeded));
    nodes.stop(lost[1]);
    let order = format!("`peer-ring ring recover --lost {} f`", lost.join(" "));
    assert!(advice(&nodes).contains(&order), "{}", advice(&nodes));
    let caller = nodes.order("a", Order::Recover { lost: lost.map(name).to_vec() });
    let refused = OrderRefused::Unreachable { members: vec![name("f")] };
    assert_eq!(nodes.answers.get(&caller), Some(&Err(refused)));
}

#[test]
fn the_advice_does_not_promise_that_a_joiner_brings_lost_votes_back() {
    let mut nodes = joining(&["a", "b", "c"], "d");
    ["b", "c", "d"].iter().for_each(|it| nodes.stop(it));
    ["b", "c"].iter().for_each(|it| nodes.start(it));
    nodes.pass(LONG);
    assert!(advice(&nodes).contains("first start d if you can"), "{}", advice(&nodes));
}

#[test]
fn a_joiner_that_is_down_does_not_hold_up_the_automatic_recovery() {
    let mut nodes = Nodes::new(3);
    nodes.options.housekeeping.recovers_by_itself = true;
    ["a", "b", "c"].iter().for_each(|it| nodes.start(it));
    nodes.unready.extend(["a", "b", "c", "d"].map(seat));
    nodes.start("d");
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b", "c", "d"]);
    ["b", "c", "d"].iter().for_each(|it| nodes.stop(it));
    ["b", "c"].iter().for_each(|it| nodes.start(it));
    nodes.unready.clear();
    nodes.pass(LONG);
    assert_eq!(nodes.members("a"), ["a", "b", "c"]);
}
