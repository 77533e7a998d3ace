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

/// A cluster whose primary has proposed large records, together with a small change of the second owner.
fn amid_a_large_round() -> Cluster {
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
