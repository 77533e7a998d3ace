//! Large records fill the primary's links, and nobody takes over from it meanwhile.

use super::*;
use crate::change::Step;
use crate::sample::cluster::Packet;

/// Whether `packet` is a proposal, which is slow here.
fn is_proposal(packet: &Packet) -> bool {
    let Body::Request { request: Request::Change(change), .. } = &packet.message.body else {
        return false;
    };
    matches!(change.step, Step::Propose { .. })
}

fn is_notice(packet: &Packet) -> bool {
    matches!(packet.message.body, Body::Response { response: Response::Alive { .. }, .. })
}

/// A cluster whose primary has proposed large records, together with a small change of the second owner.
fn as_a_large_round_begins() -> Cluster {
    let mut cluster = Cluster::new(&NODES);
    let [primary, second] = [0, 1].map(|index| cluster.owner(index));
    cluster.run(&primary, Plan::change(3), &set("k", 0)).unwrap();
    cluster.ask(&primary, Plan::change(3), &set("k", 1));
    for at in 0..16 {
        cluster.ask(&primary, Plan::change(3), &set(&"k".repeat(32_000 + at), 1));
    }
    let first: Vec<_> = cluster.wire.drain(..).collect();
    cluster.ask(&second, Plan::change(3), &set("k", 2));
    cluster.settle();
    first.into_iter().for_each(|packet| cluster.deliver(packet));
    cluster.settle_where(|packet| !is_proposal(packet) && !is_notice(packet));
    cluster
}

fn amid_a_large_round() -> Cluster {
    let mut cluster = as_a_large_round_begins();
    cluster.settle_where(|packet| !is_proposal(packet));
    cluster
}

/// Lets twice the patience with a silent primary pass. Returns whether a change went to another owner.
fn is_passed_over(cluster: &mut Cluster) -> bool {
    cluster.pass(coordinator::Settings::default().hedge_after_max);
    let primary = seat(&cluster.owner(0));
    cluster.wire.iter().any(|packet| packet.from != primary && packet.to != primary)
}

#[test]
fn the_senders_of_its_changes_wait_for_a_large_round() {
    assert!(!is_passed_over(&mut amid_a_large_round()));
}

#[test]
fn so_does_one_whose_change_arrives_amid_it() {
    for (is_told, is_passed) in [(true, false), (false, true)] {
        let mut cluster = amid_a_large_round();
        cluster.ask(&cluster.owner(2), Plan::change(3), &set("k", 3));
        cluster.settle_where(|packet| is_told && !is_proposal(packet));
        assert_eq!(is_passed_over(&mut cluster), is_passed);
    }
}

#[test]
fn the_notice_goes_out_before_the_records() {
    let is_notice: Vec<_> = as_a_large_round_begins().wire.iter().map(is_notice).collect();
    assert_eq!(is_notice, [true, false, false]);
}

#[test]
fn late_votes_show_that_an_owner_is_at_work_while_own_proposals_may_fill_the_link() {
    for (key_bytes, is_passed) in [(60_000, false), (10, true)] {
        let mut cluster = Cluster::with_shards(64, 1, &NODES);
        let ring = cluster.ring.clone();
        let is_led_by = |node: &str, key: &String| {
            ring.owners(ring.partition(Key::from(key)), 3)[0] == seat(node)
        };
        let keys = |bytes: usize| (0..).map(move |at| format!("{at}{}", "k".repeat(bytes)));
        for key in keys(key_bytes).filter(|key| is_led_by("a", key)).take(20) {
            cluster.ask("a", Plan::change(3), &set(&key, 1));
        }
        let is_slow = |packet: &Packet| packet.to == seat("b") && is_proposal(packet);
        cluster.settle_where(|packet| !is_slow(packet));
        let slow: Vec<_> = cluster.wire.drain(..).take(3).collect();
        let key = keys(1).find(|key| is_led_by("b", key)).unwrap();
        cluster.ask("a", Plan::change(3), &set(&key, 1));
        let mut is_detoured = false;
        for proposal in slow {
            cluster.pass(Duration::from_millis(70));
            is_detoured |= cluster.wire.iter().any(|packet| packet.to == seat("c"));
            cluster.wire.clear();
            cluster.deliver(proposal);
            cluster.settle();
        }
        assert_eq!(is_detoured, is_passed, "{key_bytes}");
    }
}
