//! The consistency of an app that a later release adds.

use super::*;
use crate::reconfiguration::witness::COUNT_EVERY;
use crate::ring::{Definition, FEATURE_LEVEL};

const NAMES: [&str; 3] = ["a", "b", "c"];

/// Three nodes that were founded with the app `old`, and speak `wire`.
fn founded(wire: u32) -> Nodes {
    let mut nodes = Nodes { wire, has_disks: true, ..Nodes::new(3) };
    nodes.agreed.insert("old".to_owned());
    NAMES.iter().for_each(|name| nodes.start(name));
    nodes.pass(Duration::from_secs(1));
    nodes
}

fn restart(nodes: &mut Nodes, names: &[&str]) {
    for name in names {
        nodes.stop(name);
        nodes.start(name);
        nodes.pass(Duration::from_secs(20));
    }
}

fn agreed(nodes: &Nodes) -> Vec<&str> {
    nodes.ring("b").agreed().iter().map(String::as_str).collect()
}

fn set(nodes: &mut Nodes, namespace: &str, is_agreed: bool) {
    let caller = nodes.order("a", Order::SetAgreed { namespace: namespace.to_owned(), is_agreed });
    nodes.pass(Duration::from_secs(20));
    assert!(nodes.answers[&caller].is_ok(), "{:?}", nodes.answers[&caller]);
}

#[test]
fn an_app_becomes_agreed_when_the_first_member_runs_it() {
    for first in NAMES {
        let mut nodes = founded(FEATURE_LEVEL);
        nodes.agreed.insert("new".to_owned());
        restart(&mut nodes, &[first]);
        assert_eq!(agreed(&nodes), ["new", "old"]);
    }
}

#[test]
fn an_app_that_an_operator_has_made_quorum_stays_so_until_the_next_order() {
    let mut nodes = founded(FEATURE_LEVEL);
    set(&mut nodes, "old", false);
    restart(&mut nodes, &NAMES);
    assert!(agreed(&nodes).is_empty());
    set(&mut nodes, "old", true);
    assert_eq!(agreed(&nodes), ["old"]);
    assert!(nodes.ring("b").lineage().unagreed.is_empty());
}

#[test]
fn a_switch_stays_on_the_disk_as_uncompared_until_nothing_is_under_replicated() {
    fn uncompared(nodes: &Nodes) -> Vec<&str> {
        nodes.kept[&seat("b")].ledger.doubts.uncompared.iter().map(String::as_str).collect()
    }
    for wire in [FEATURE_LEVEL - 1, FEATURE_LEVEL] {
        let mut nodes = founded(wire);
        nodes.under_replicated = 1;
        ["x", "y", "z"].iter().for_each(|name| set(&mut nodes, name, true));
        set(&mut nodes, "y", false);
        restart(&mut nodes, &["b"]);
        assert_eq!(uncompared(&nodes), ["x", "z"]);
        nodes.ready("b");
        nodes.pass(COUNT_EVERY);
        assert!(uncompared(&nodes).is_empty());
        set(&mut nodes, "y", true);
        assert_eq!(uncompared(&nodes), ["y"]);
    }
}

#[test]
fn an_upgrade_changes_the_consistency_of_no_app_that_is_there() {
    let mut nodes = founded(FEATURE_LEVEL - 1);
    set(&mut nodes, "old", false);
    nodes.wire = FEATURE_LEVEL;
    restart(&mut nodes, &NAMES);
    nodes.tell(seat("a"), ControlIn::Finalize { caller: CallerId(0) });
    nodes.pass(Duration::from_secs(20));
    assert!(nodes.ring("b").is_finalized() && agreed(&nodes).is_empty());
    nodes.agreed.insert("new".to_owned());
    restart(&mut nodes, &["c"]);
    assert_eq!(agreed(&nodes), ["new"]);
}

fn configure(nodes: &mut Nodes, namespace: &str) {
    nodes.agreed.insert(namespace.to_owned());
    let (app, settings, logged_since) = (crate::id::AppId(1), Default::default(), Epoch::NONE);
    let definition = Definition { app, n: 3, r: None, w: None, settings, logged_since };
    nodes.definitions.insert(namespace.to_owned(), definition);
}

#[test]
fn a_namespace_that_only_the_configuration_of_a_later_node_has_is_not_created() {
    let mut nodes = Nodes { wire: FEATURE_LEVEL, has_disks: true, ..Nodes::new(3) };
    configure(&mut nodes, "old");
    NAMES.iter().for_each(|name| nodes.start(name));
    nodes.pass(Duration::from_secs(1));
    configure(&mut nodes, "carts");
    restart(&mut nodes, &NAMES);
    assert_eq!(agreed(&nodes), ["old"]);
}

#[test]
fn the_namespaces_of_a_store_that_is_added_become_agreed() {
    let mut nodes = founded(FEATURE_LEVEL);
    configure(&mut nodes, "carts");
    restart(&mut nodes, &["a"]);
    assert_eq!(agreed(&nodes), ["carts", "old"]);
}

#[test]
fn the_first_member_with_an_added_store_defines_its_namespaces_for_all() {
    for is_agreed in [true, false] {
        let mut nodes = founded(FEATURE_LEVEL);
        configure(&mut nodes, "carts");
        nodes.agreed.retain(|name| is_agreed || name == "old");
        let since = if is_agreed { Definition::FROM_NOW } else { Epoch::NONE };
        nodes.definitions.values_mut().for_each(|it| (it.n, it.logged_since) = (2, since));
        restart(&mut nodes, &["a"]);
        let first = nodes.ring("b").definitions().cloned();
        configure(&mut nodes, "carts");
        configure(&mut nodes, "orders");
        restart(&mut nodes, &["b", "c"]);
        let defined = nodes.ring("b").definitions().unwrap();
        assert_eq!(Some(defined), first.as_ref());
        assert_eq!((defined["carts"].n, defined["carts"].is_logged()), (2, is_agreed));
        assert_eq!(agreed(&nodes).contains(&"carts"), is_agreed);
    }
}

#[test]
fn an_added_store_is_defined_for_all_though_another_app_has_one_of_its_names() {
    let mut nodes = founded(FEATURE_LEVEL);
    ["default", "old"].iter().for_each(|name| configure(&mut nodes, name));
    restart(&mut nodes, &["a"]);
    let defined = nodes.ring("b").definitions().unwrap();
    assert!(defined.keys().eq(["default", "old"]), "{defined:?}");
    assert_eq!(agreed(&nodes), ["default", "old"]);
}

#[test]
fn an_added_store_gets_no_quorum_above_the_replicas_of_the_ring() {
    let mut nodes = founded(FEATURE_LEVEL);
    configure(&mut nodes, "carts");
    let [one, four] = [1, 4].map(std::num::NonZeroU8::new);
    nodes.definitions.values_mut().for_each(|it| (it.n, it.r, it.w) = (4, one, four));
    restart(&mut nodes, &["a"]);
    let carts = nodes.ring("b").definitions().unwrap()["carts"].clone();
    assert_eq!((carts.n, carts.r, carts.w.map(u8::from)), (3, one, Some(3)));
}

#[test]
fn an_upgraded_cluster_goes_on_with_the_namespaces_of_its_files() {
    let mut nodes = founded(FEATURE_LEVEL - 1);
    configure(&mut nodes, "carts");
    nodes.agreed.remove("carts");
    nodes.wire = FEATURE_LEVEL;
    restart(&mut nodes, &NAMES);
    nodes.tell(seat("a"), ControlIn::Finalize { caller: CallerId(0) });
    nodes.pass(Duration::from_secs(20));
    assert!(nodes.ring("b").is_finalized() && nodes.ring("b").definitions().is_none());
}

#[test]
fn an_upgrade_changes_the_consistency_of_no_namespace_of_a_configuration() {
    let mut nodes = founded(FEATURE_LEVEL - 1);
    configure(&mut nodes, "carts");
    nodes.wire = FEATURE_LEVEL;
    restart(&mut nodes, &NAMES);
    nodes.tell(seat("a"), ControlIn::Finalize { caller: CallerId(0) });
    nodes.pass(Duration::from_secs(20));
    assert!(nodes.ring("b").is_finalized());
    assert_eq!(agreed(&nodes), ["old"]);
}

#[test]
fn an_added_store_gets_no_read_quorum_above_the_replicas_of_the_ring() {
    let mut nodes = founded(FEATURE_LEVEL);
    configure(&mut nodes, "carts");
    let [one, four] = [1, 4].map(std::num::NonZeroU8::new);
    nodes.definitions.values_mut().for_each(|it| (it.n, it.r, it.w) = (4, four, one));
    restart(&mut nodes, &["a"]);
    let carts = nodes.ring("b").definitions().unwrap()["carts"].clone();
    assert_eq!((carts.n, carts.r.map(u8::from), carts.w), (3, Some(3), one));
}

#[test]
fn an_upgraded_cluster_does_not_take_its_store_for_new_when_a_file_gains_a_namespace() {
    for first in ["default", "carts"] {
        let mut nodes = founded(FEATURE_LEVEL - 1);
        configure(&mut nodes, first);
        nodes.wire = FEATURE_LEVEL;
        restart(&mut nodes, &NAMES);
        nodes.tell(seat("a"), ControlIn::Finalize { caller: CallerId(0) });
        nodes.pass(Duration::from_secs(20));
        configure(&mut nodes, "orders");
        restart(&mut nodes, &["a"]);
        assert!(nodes.ring("b").is_finalized(), "{first}");
        assert_eq!(nodes.ring("b").definitions(), None, "{first}");
    }
}

#[test]
fn an_added_app_that_defines_no_namespace_leaves_the_definitions_to_a_later_store() {
    let mut nodes = founded(FEATURE_LEVEL);
    nodes.agreed.insert("new".to_owned());
    restart(&mut nodes, &["a"]);
    configure(&mut nodes, "carts");
    restart(&mut nodes, &["b"]);
    assert!(nodes.ring("b").definitions().unwrap().contains_key("carts"));
}

#[test]
fn a_node_that_is_no_member_does_not_wait_for_its_apps_to_be_added() {
    let mut nodes = founded(FEATURE_LEVEL);
    let ring = nodes.ring("b").clone();
    nodes.agreed.insert("new".to_owned());
    nodes.stop("a");
    ["a", "d"].iter().for_each(|name| nodes.begin(name));
    let added = |name| nodes.nodes[&seat(name)].control.reconfigurator().added(&ring).count();
    assert_eq!(["a", "d"].map(added), [1, 0]);
}

#[test]
fn an_alteration_is_put_off_only_if_nothing_but_a_lag_holds_it_up() {
    let mut nodes = Nodes { wire: FEATURE_LEVEL, ..Nodes::new(3) };
    configure(&mut nodes, "old");
    NAMES.iter().for_each(|name| nodes.start(name));
    nodes.pass(Duration::from_secs(1));
    let report = |nodes: &mut Nodes, pending, is_lagging| {
        let epoch = nodes.epoch("c");
        let report =
            Report::Progress(Progress { epoch, pending, is_lagging, ..Progress::default() });
        nodes.tell(seat("c"), ControlIn::Shard { index: 0, report });
        nodes.pass(Duration::from_secs(3));
    };
    nodes.unready.insert(seat("c"));
    let define = policy::Define {
        defined_at: nodes.ring("a").defined_at(),
        name: "old".to_owned(),
        definition: Some(Definition { n: 2, ..nodes.definitions["old"].clone() }),
        is_agreed: true,
        waits: false,
    };
    nodes.order("a", Order::Define(define.into()));
    nodes.pass(Duration::from_secs(3));
    report(&mut nodes, 0, false);
    let altering = nodes.epoch("a");
    assert!(nodes.ring("a").is_altering());
    report(&mut nodes, 1, true);
    assert_eq!(nodes.epoch("a"), altering);
    report(&mut nodes, 0, true);
    assert!(!nodes.ring("a").is_moving() && nodes.ring("a").goal().is_some());
    let put_off = nodes.epoch("a");
    report(&mut nodes, 0, true);
    assert_eq!(nodes.epoch("a"), put_off);
    nodes.unready.clear();
    report(&mut nodes, 0, false);
    assert_eq!(nodes.ring("a").definitions().unwrap()["old"].n, 2);
}
