use super::*;
use crate::reconfiguration::witness::{COUNT_EVERY, Runs, Testimony, Verdict};
use crate::ring::{Definition, FEATURE_LEVEL};

const LONG: Duration = Duration::from_secs(4);

/// The members a, b and c, which have disks and have heard each other.
fn three() -> Nodes {
    let mut nodes = Nodes { has_disks: true, wire: FEATURE_LEVEL, ..Nodes::new(3) };
    for name in ["a", "b", "c"] {
        nodes.start(name);
    }
    nodes.pass(LONG);
    nodes
}

/// The same, after b has restarted while c is down.
fn doubting_c() -> Nodes {
    let mut nodes = three();
    nodes.stop("c");
    nodes.pass(LONG);
    assert_eq!(nodes.doubted_by("a"), []);
    nodes.restart("b");
    nodes
}

fn define(ring: &Ring, name: &str) -> Ring {
    let (app, settings, logged_since) = (crate::id::AppId(1), Default::default(), Epoch::NONE);
    let definition = Definition { app, n: 3, r: None, w: None, settings, logged_since };
    ring.define(Wall(1), &Definitions::new(), (name, Some(definition)), (false, false))
}

impl Nodes {
    fn at(&self, name: &str) -> &Reconfigurator {
        self.nodes[&seat(name)].control.reconfigurator()
    }

    fn doubted_by(&self, name: &str) -> Vec<Seat> {
        self.at(name).doubts().unheard.keys().copied().map(Seat).collect()
    }

    fn restart(&mut self, name: &str) {
        self.stop(name);
        self.start(name);
        self.pass(LONG);
    }

    /// Changes the records of a node, and waits until it has raised its count.
    fn write_at(&mut self, name: &str) {
        self.tell(seat(name), ControlIn::Shard { index: 0, report: Report::Written });
        self.pass(COUNT_EVERY);
    }

    fn testimony_of(&self, name: &str) -> Testimony {
        let (own, runs) = (self.at(name).witness.own, Some(self.at(name).runs().clone()));
        let ring = self.at(name).ring_mark();
        Testimony { own, wall: self.now.wall, runs, ring, ..Testimony::default() }
    }

    /// A testimony of `witness` that knows a run of `subject` far beyond its present one.
    fn refutation_of(&self, subject: &str, witness: &str) -> Testimony {
        let lost = Reading { run: 999, began: 999, ..self.at(subject).reading(1_000) };
        let runs = Some(Runs([(seat(subject).0, vec![lost])].into()));
        Testimony { runs, ..self.testimony_of(witness) }
    }

    /// Hands `body` to a, and delivers none of its answers.
    fn say_to_a(&mut self, from: &str, body: Body) {
        let message = Message { epoch: self.epoch(from), body };
        self.tell(seat("a"), ControlIn::Peer { from: seat(from), message });
    }

    fn testify_to_a(&mut self, from: &str, testimony: Testimony) {
        self.say_to_a(from, Body::Testimony(testimony.into()));
    }

    fn show_to_a(&mut self, ring: &Ring) {
        self.say_to_a("b", Body::Ring(Arc::new(ring.clone())));
    }

    /// Has b tell a that it has `ring`.
    fn show_as_that_of_b(&mut self, ring: &Ring) {
        self.tell_epoch_of_b(ring.epoch());
        self.show_to_a(ring);
    }

    /// Has b tell a that its ring is of `epoch`.
    fn tell_epoch_of_b(&mut self, epoch: Epoch) {
        let status = NodeStatus { epoch, ..self.at("b").known().own().clone() };
        self.say_to_a("b", Body::NodeStatus(status.into()));
    }

    /// Has b testify to another ring of the epoch that a has.
    fn make_b_a_rival(&mut self) {
        self.testify_to_a("b", Testimony { ring: (self.epoch("a"), 1), ..self.testimony_of("b") });
    }

    fn trouble_of_a(&self) -> String {
        self.at("a").stuck().map(|it| it.to_string()).unwrap_or_default()
    }

    fn dismiss_a(&mut self, at: Epoch) {
        self.testify_to_a("b", Testimony { given_up_at: Some(at), ..self.testimony_of("b") });
    }
}

#[test]
fn a_node_that_hears_of_a_restart_doubts_the_members_that_it_does_not_reach() {
    assert_eq!(doubting_c().doubted_by("a"), [seat("c")]);
}

#[test]
fn a_doubt_keeps_its_date_through_another_restart() {
    let mut nodes = doubting_c();
    let since = nodes.at("a").doubts().unheard[&seat("c").0];
    nodes.restart("b");
    assert_eq!(nodes.at("a").doubts().unheard[&seat("c").0], since);
}

#[test]
fn a_witness_with_a_slower_clock_dates_a_doubt_earlier() {
    let mut nodes = doubting_c();
    nodes.testify_to_a("b", Testimony { wall: Wall(5), ..nodes.testimony_of("b") });
    assert_eq!(nodes.at("a").doubts().unheard[&seat("c").0], Wall(5));
}

#[test]
fn a_count_without_the_runs_ends_no_doubt() {
    let mut nodes = doubting_c();
    nodes.testify_to_a("c", Testimony { runs: None, ..nodes.testimony_of("c") });
    assert_eq!(nodes.doubted_by("a"), [seat("c")]);
    nodes.testify_to_a("c", nodes.testimony_of("c"));
    assert_eq!(nodes.doubted_by("a"), []);
}

#[test]
fn earlier_runs_are_remembered_until_the_last_doubt_ends() {
    let mut nodes = doubting_c();
    nodes.restart("b");
    assert_eq!(nodes.at("a").runs().of(seat("b")).len(), 3);
    nodes.testify_to_a("c", nodes.testimony_of("c"));
    assert_eq!(nodes.at("a").runs().of(seat("b")).len(), 1);
}

#[test]
fn a_member_that_was_heard_is_doubted_when_another_refutes_it() {
    let mut nodes = three();
    nodes.testify_to_a("b", nodes.refutation_of("c", "b"));
    assert_eq!(nodes.doubted_by("a"), [seat("c")]);
}

#[test]
fn a_restarted_node_waits_for_every_member_that_it_reaches() {
    let mut nodes = three();
    nodes.stop("a");
    nodes.begin("a");
    let verdicts = ["b", "c"].map(|witness| {
        nodes.testify_to_a(witness, nodes.testimony_of(witness));
        nodes.at("a").verdict()
    });
    assert_eq!(verdicts, [Verdict::Pending, Verdict::Trusted]);
}

#[test]
fn a_count_is_not_told_before_it_is_synced() {
    let mut nodes = three();
    nodes.keeps_late = true;
    nodes.write_at("a");
    nodes.write_at("a");
    let (at, number, first) = nodes.to_keep.iter().find(|it| it.0 == seat("a")).unwrap().clone();
    nodes.tell(at, ControlIn::Persisted(number));
    nodes.deliver();
    assert_eq!(nodes.at("b").runs().of(at)[0].count, first.ledger.count);
}

#[test]
fn a_member_that_misses_another_hears_of_its_count_from_a_third() {
    let mut nodes = three();
    nodes.cut_link(seat("b"), seat("c"));
    nodes.pass(LONG);
    nodes.write_at("c");
    nodes.write_at("a");
    assert_eq!(nodes.at("b").runs().of(seat("c")), [nodes.at("c").witness.own]);
}

#[test]
fn a_second_refutation_does_not_take_the_first_witness_into_the_fork() {
    let mut nodes = three();
    let is_b_in_the_fork = ["b", "c"].map(|witness| {
        nodes.testify_to_a(witness, nodes.refutation_of("a", witness));
        assert_eq!(nodes.at("a").verdict(), Verdict::RolledBack);
        nodes.at("a").doubts().fork.shared_with.contains(&seat("b").0)
    });
    assert_eq!(is_b_in_the_fork, [false, false]);
}

#[test]
fn a_former_member_that_is_refuted_is_given_up() {
    let mut nodes = three();
    nodes.show_to_a(&nodes.ring("b").without(Wall(1), &[seat("a")], &[]).unwrap());
    assert_eq!((nodes.members("a"), nodes.at("a").verdict()), (vec!["b", "c"], Verdict::Trusted));
    nodes.testify_to_a("b", nodes.refutation_of("a", "b"));
    assert_eq!(nodes.at("a").verdict(), Verdict::RolledBack);
}

#[test]
fn a_dismissal_under_an_earlier_ring_is_ignored() {
    let mut nodes = three();
    let earlier = nodes.epoch("a");
    nodes.show_to_a(&nodes.ring("a").hold(Wall(1), true));
    let verdicts = [earlier, earlier.next()].map(|epoch| {
        nodes.dismiss_a(epoch);
        nodes.at("a").verdict()
    });
    assert_eq!(verdicts, [Verdict::Trusted, Verdict::RolledBack]);
}

#[test]
fn a_node_stays_given_up_until_a_ring_names_its_new_vote() {
    let mut nodes = three();
    nodes.dismiss_a(nodes.epoch("a"));
    nodes.show_to_a(&nodes.ring("a").hold(Wall(1), true));
    assert!(nodes.at("a").doubts().is_given_up);
    let renewed = nodes.at("a").known().own().member.clone();
    nodes.show_to_a(&nodes.ring("a").replace(Wall(1), &[renewed]));
    assert!(!nodes.at("a").doubts().is_given_up);
}

#[test]
fn a_node_that_is_given_up_joins_before_it_leaves() {
    let mut nodes = three();
    nodes.dismiss_a(nodes.epoch("a"));
    nodes.tell(seat("a"), ControlIn::Order { caller: CallerId(1), order: Order::Leave });
    assert!(nodes.at("a").is_leaving);
    assert_eq!(nodes.at("a").known().own().wants, Wants::Stay);
}

#[test]
fn a_member_adopts_the_ring_of_another_history_only_once_it_is_refuted() {
    let mut nodes = three();
    let own = nodes.ring("a").depose(Wall(1), vec![seat("c")]);
    let other = nodes.ring("a").hold(Wall(1), true).hold(Wall(1), false);
    nodes.show_to_a(&own);
    nodes.show_to_a(&other);
    assert_eq!(nodes.epoch("a"), own.epoch());
    nodes.testify_to_a("b", nodes.refutation_of("a", "b"));
    nodes.show_to_a(&other);
    assert_eq!(nodes.epoch("a"), other.epoch());
}

#[test]
fn a_member_with_another_ring_of_the_same_epoch_is_doubted_until_it_has_the_same() {
    let mut nodes = three();
    let (epoch, fingerprint) = nodes.at("a").ring_mark();
    let rings = [(epoch.next(), 1), (epoch, 1), (epoch.next(), 1), (epoch, fingerprint)];
    let found = rings.map(|ring| {
        nodes.testify_to_a("b", Testimony { ring, ..nodes.testimony_of("b") });
        let is_said = nodes.trouble_of_a().contains("of two histories");
        assert_eq!(nodes.nodes[&seat("a")].control.view_of_shards().doubts(seat("b")), is_said);
        is_said
    });
    assert_eq!(found, [false, true, true, false]);
}

#[test]
fn a_refuted_node_leaves_the_recovery_to_a_witness_with_another_ring_of_its_epoch() {
    let mut nodes = three();
    nodes.testify_to_a("b", nodes.refutation_of("a", "b"));
    assert!(nodes.at("a").witness_with_another_ring().is_none());
    let ring = (nodes.epoch("a"), 1);
    nodes.testify_to_a("b", Testimony { ring, ..nodes.testimony_of("b") });
    assert!(nodes.trouble_of_a().contains("`peer-ring status` on b"), "{}", nodes.trouble_of_a());
}

#[test]
fn a_member_keeps_its_ring_against_a_later_one_of_another_history_and_says_so() {
    let mut nodes = three();
    let own = define(nodes.ring("a"), "x");
    let other = define(&nodes.ring("a").hold(Wall(1), true), "y");
    nodes.show_to_a(&own);
    nodes.show_as_that_of_b(&other);
    assert_eq!((nodes.epoch("a"), nodes.doubted_by("a")), (own.epoch(), vec![seat("b")]));
    assert!(nodes.trouble_of_a().contains("of two histories"), "{}", nodes.trouble_of_a());
}

#[test]
fn a_refuted_member_waits_for_the_recovery_if_it_would_miss_the_change_of_its_namespaces() {
    let mut nodes = three();
    let [own, other] = ["x", "y"].map(|name| define(nodes.ring("a"), name));
    nodes.show_to_a(&own);
    nodes.testify_to_a("b", nodes.refutation_of("a", "b"));
    nodes.show_as_that_of_b(&other.hold(Wall(1), true));
    assert_eq!(nodes.epoch("a"), own.epoch());
    assert!(nodes.trouble_of_a().contains("`peer-ring status` on b"), "{}", nodes.trouble_of_a());
    let recovered = other.recover(Wall(1), &[], seat("b"));
    nodes.show_to_a(&recovered);
    assert_eq!(nodes.epoch("a"), recovered.epoch());
    assert_eq!(nodes.kept[&seat("a")].ledger.doubts.undefined, ["x".to_owned()].into());
    nodes.show_to_a(&define(&recovered, "x"));
    assert!(nodes.at("a").doubts().undefined.is_empty());
}

#[test]
fn a_refuted_node_with_other_namespaces_is_declared_lost_by_a_ring_that_has_evicted_it() {
    let mut nodes = three();
    let [own, other] = ["x", "y"].map(|name| define(nodes.ring("a"), name));
    nodes.show_to_a(&own);
    nodes.testify_to_a("b", nodes.refutation_of("a", "b"));
    let other = Arc::new(other.without(Wall(1), &[seat("a")], &[]).unwrap());
    let message = Message { epoch: other.epoch(), body: Body::Ring(other) };
    let (a, mut out) = (nodes.nodes.get_mut(&seat("a")).unwrap(), Outbox::new());
    a.control.handle(nodes.now, ControlIn::Peer { from: seat("b"), message }, &mut out);
    assert!(out.drain().any(|it| matches!(it, ControlOut::DeclaredLost { forked: Some(_), .. })));
}

#[test]
fn a_rival_is_asked_under_each_new_ring_until_it_is_no_member() {
    let mut nodes = three();
    nodes.testify_to_a("b", Testimony { ring: (nodes.epoch("a"), 1), ..nodes.testimony_of("b") });
    nodes.packets.clear();
    nodes.show_to_a(&nodes.ring("a").hold(Wall(1), true));
    let asked =
        nodes.packets.iter().filter(|it| matches!(&it.2.body, Body::Testimony(it) if it.asks));
    assert_eq!(Vec::from_iter(asked.map(|it| it.1)), [seat("b")]);
    nodes.show_to_a(&nodes.ring("a").without(Wall(1), &[seat("b")], &[]).unwrap());
    assert!(nodes.at("a").witness.rivals.is_empty());
    assert!(!nodes.nodes[&seat("a")].control.view_of_shards().doubts(seat("b")));
}

#[test]
fn a_refuted_node_leaves_the_recovery_to_a_witness_with_an_earlier_ring_but_not_with_none() {
    let mut nodes = three();
    let earlier = nodes.epoch("a");
    nodes.show_to_a(&nodes.ring("a").hold(Wall(1), true));
    nodes.testify_to_a("b", nodes.refutation_of("a", "b"));
    let is_left_to_b = [earlier, Epoch::NONE].map(|epoch| {
        nodes.tell_epoch_of_b(epoch);
        nodes.at("a").witness_with_another_ring().is_some_and(|it| it.member.seat() == seat("b"))
    });
    assert_eq!(is_left_to_b, [true, false]);
}

#[test]
fn no_operator_is_asked_to_choose_once_either_rival_is_refuted() {
    let mut nodes = three();
    nodes.testify_to_a("b", nodes.refutation_of("a", "b"));
    nodes.make_b_a_rival();
    assert!(nodes.at("a").unrefuted_rival().is_none());
    let mut nodes = three();
    nodes.make_b_a_rival();
    assert!(nodes.at("a").unrefuted_rival().is_some());
    let mut status = nodes.at("b").known().own().clone();
    status.member.vote = NodeId(99);
    nodes.say_to_a("b", Body::NodeStatus(status.into()));
    assert!(nodes.at("a").unrefuted_rival().is_none());
}

#[test]
fn a_former_member_with_another_ring_is_no_rival() {
    let mut nodes = doubting_c();
    nodes.show_to_a(&nodes.ring("a").without(Wall(1), &[seat("c")], &[]).unwrap());
    assert_eq!(nodes.doubted_by("a"), [seat("c")]);
    nodes.testify_to_a("c", Testimony { ring: (nodes.epoch("a"), 1), ..nodes.testimony_of("c") });
    assert_eq!(nodes.doubted_by("a"), []);
}

#[test]
fn a_member_adopts_the_ring_of_another_history_that_has_evicted_it_once_it_is_given_up() {
    let mut nodes = three();
    let own = nodes.ring("a").depose(Wall(1), vec![seat("c")]);
    let other = nodes.ring("a").without(Wall(1), &[seat("a")], &[]).unwrap().hold(Wall(1), true);
    nodes.show_to_a(&own);
    nodes.show_to_a(&other);
    assert_eq!(nodes.epoch("a"), own.epoch());
    nodes.dismiss_a(other.epoch());
    nodes.show_to_a(&other);
    assert_eq!(nodes.epoch("a"), other.epoch());
}

#[test]
fn a_node_that_waits_for_witnesses_keeps_its_ring_against_another_history() {
    let mut nodes = three();
    let own = nodes.ring("a").depose(Wall(1), vec![seat("c")]);
    let other = nodes.ring("a").hold(Wall(1), true).hold(Wall(1), false);
    nodes.show_to_a(&own);
    nodes.stop("a");
    nodes.begin("a");
    assert_eq!(nodes.at("a").verdict(), Verdict::Pending);
    nodes.show_to_a(&other);
    assert_eq!(nodes.epoch("a"), own.epoch());
}

#[test]
fn two_members_that_took_different_rings_of_one_epoch_become_rivals() {
    let mut nodes = three();
    let other = Arc::new(nodes.ring("b").depose(Wall(1), vec![seat("c")]));
    let message = Message { epoch: other.epoch(), body: Body::Ring(other) };
    nodes.show_to_a(&nodes.ring("a").hold(Wall(1), true));
    nodes.tell(seat("b"), ControlIn::Peer { from: seat("c"), message });
    nodes.testify_to_a("b", nodes.testimony_of("b"));
    assert_eq!(nodes.doubted_by("a"), [seat("b")]);
}

#[test]
fn a_doubt_outlasts_a_testimony_under_a_ring_that_this_node_has_not_seen() {
    let mut nodes = doubting_c();
    let later = nodes.ring("a").hold(Wall(1), true);
    let said = Testimony { ring: (later.epoch(), later.fingerprint()), ..nodes.testimony_of("c") };
    nodes.testify_to_a("c", said.clone());
    assert_eq!(nodes.doubted_by("a"), [seat("c")]);
    nodes.show_to_a(&later);
    nodes.testify_to_a("c", said);
    assert_eq!(nodes.doubted_by("a"), []);
}

#[test]
fn a_namespace_that_is_gone_is_undefined_only_after_a_refutation_or_a_recovery() {
    let found = [(false, false), (true, false), (false, true)].map(|(is_refuted, is_recovered)| {
        let mut nodes = three();
        let own = define(nodes.ring("a"), "x");
        nodes.show_to_a(&own);
        if is_refuted {
            nodes.testify_to_a("b", nodes.refutation_of("a", "b"));
        }
        let next = own.define(Wall(1), &Definitions::new(), ("x", None), (false, false));
        nodes.show_to_a(&if is_recovered { next.recover(Wall(1), &[], seat("b")) } else { next });
        nodes.at("a").doubts().undefined.contains("x")
    });
    assert_eq!(found, [false, true, true]);
}

#[test]
fn no_namespace_is_undefined_before_the_ring_is_finalized() {
    let mut nodes = Nodes { has_disks: true, ..Nodes::new(3) };
    for name in ["a", "b", "c"] {
        nodes.start(name);
    }
    nodes.pass(LONG);
    let own = define(nodes.ring("a"), "x");
    assert!(!own.is_finalized());
    nodes.show_to_a(&own);
    let next = own.define(Wall(1), &Definitions::new(), ("x", None), (false, false));
    let recovered = next.recover(Wall(1), &[], seat("b"));
    nodes.show_to_a(&recovered);
    assert_eq!(nodes.epoch("a"), recovered.epoch());
    assert!(nodes.at("a").doubts().undefined.is_empty());
}
