//! The short cuts of a settled ring: queries, and the changes of a sole owner.

mod briefs;

use super::*;
use crate::actor::{Actor, Wall};
use crate::change::Step;
use crate::id::{CallerId, NamespaceId};
use crate::ring::{Definition, Definitions, Ring};
use crate::sample::cluster::Packet;

/// A finalized cluster with the agreed namespace `n`, whose primary has written 1 under `k`.
fn steady(members: &[&str]) -> Cluster {
    let mut cluster = Cluster::new(members);
    let (app, settings, logged_since) = (AppId::of(sample::APP), bytes::Bytes::new(), Epoch::NONE);
    let to = Some(Definition { app, n: 3, r: None, w: None, settings, logged_since });
    let ring = Ring::clone(&cluster.ring).finalized();
    cluster.decide(ring.define(Wall(1), &Definitions::new(), ("n", to), (true, false)));
    cluster.wait(5);
    assert_eq!(cluster.run(&cluster.owner(0), Plan::change(3), &set("k", 1)), Ok(Some(1)));
    cluster.wait(1);
    cluster
}

/// Asks `member` for a plain read of `k` in the agreed namespace.
fn read(cluster: &mut Cluster, member: &str, caller: u64) -> CallerId {
    let (caller, ask) = (CallerId(1_000 + caller), sample::ask(Plan::read(3, 2), &get("k")));
    let (namespace, defined_at) = (Some(NamespaceId::of("n")), cluster.ring.defined_at());
    let ask = coordinator::Ask { namespace, defined_at, ..ask };
    cluster.call(seat(member), 0, |shard, now, out| {
        shard.gather(now, ShardIn::Ask { caller, ask }, out)
    });
    caller
}

fn release(cluster: &mut Cluster, member: &str) {
    cluster.call(seat(member), 0, |shard, _, out| shard.release(out));
}

/// Delivers all packets, and returns their number.
fn count_packets(cluster: &mut Cluster) -> usize {
    std::iter::from_fn(|| cluster.wire.pop_front().map(|it| cluster.deliver(it))).count()
}

fn is_query(packet: &Packet) -> bool {
    matches!(
        packet.message.body,
        Body::Request { request: Request::Query(_), .. }
            | Body::Response { response: Response::Queried(_), .. }
    )
}

/// Has the second owner take over and write 2, of which the primary hears nothing.
fn outbid_unawares(cluster: &mut Cluster) {
    let primary = cluster.owner(0);
    cluster.stop(&primary);
    let caller = cluster.ask(&cluster.owner(1), Plan::change(3), &set("k", 2));
    cluster.wait(1);
    assert_eq!(cluster.reply(caller), Some(Ok(Some(2))));
    cluster.come_back_unaware(&primary);
}

#[test]
fn a_query_takes_two_messages_and_no_slot_at_any_owner() {
    let mut cluster = steady(&NODES);
    let slot = |it: &Cluster| it.shard("a").replicas().next().unwrap().1.registers().decided(3);
    let before = slot(&cluster);
    for member in NODES {
        let caller = cluster.ask(member, Plan::query(3), &get("k"));
        assert_eq!((count_packets(&mut cluster), cluster.reply(caller)), (2, Some(Ok(Some(1)))));
    }
    assert_eq!(slot(&cluster), before);
}

#[test]
fn the_reads_of_a_turn_share_their_messages() {
    let mut cluster = steady(&NODES);
    for (member, first) in NODES.into_iter().zip([0, 10, 20]) {
        let callers: Vec<_> =
            (first..first + 10).map(|it| read(&mut cluster, member, it)).collect();
        release(&mut cluster, member);
        assert_eq!(count_packets(&mut cluster), 2);
        assert!(callers.into_iter().all(|it| cluster.reply(it) == Some(Ok(Some(1)))));
    }
}

#[test]
fn a_read_beside_an_undecided_write_finds_the_old_value_at_once() {
    let mut cluster = steady(&NODES);
    let (primary, second) = (cluster.owner(0), cluster.owner(1));
    cluster.ask(&primary, Plan::change(3), &set("k", 2));
    cluster.settle_where(|packet| packet.to == seat(&second));
    let caller = read(&mut cluster, &second, 0);
    release(&mut cluster, &second);
    cluster.settle_where(is_query);
    assert_eq!(cluster.reply(caller), Some(Ok(Some(1))));
}

#[test]
fn a_proposer_that_was_outbid_unawares_shows_no_old_value() {
    let mut cluster = steady(&NODES);
    outbid_unawares(&mut cluster);
    let caller = cluster.ask(&cluster.owner(0), Plan::query(3), &get("k"));
    cluster.wait(1);
    assert_eq!(cluster.reply(caller), Some(Ok(Some(2))));
}

#[test]
fn an_owner_that_has_promised_a_rival_meanwhile_drops_the_answer() {
    let mut cluster = steady(&NODES);
    let caller = cluster.ask(&cluster.owner(2), Plan::query(3), &get("k"));
    let query = cluster.wire.pop_front().unwrap();
    cluster.stop(&cluster.owner(0));
    cluster.run(&cluster.owner(1), Plan::change(3), &set("k", 2)).unwrap();
    cluster.come_back_unaware(&cluster.owner(0));
    cluster.deliver(query);
    cluster.wait(1);
    assert_eq!(cluster.reply(caller), Some(Ok(Some(2))));
}

#[test]
fn a_new_proposer_answers_no_query_before_it_has_copied_what_it_missed() {
    let mut cluster = steady(&NODES);
    outbid_unawares(&mut cluster);
    let primary = cluster.owner(0);
    cluster.stop(&primary);
    cluster.run(&cluster.owner(1), Plan::change(3), &set("other", 3)).unwrap();
    cluster.come_back_unaware(&primary);
    let is_foreground = |packet: &Packet| packet.message.lane() == crate::peer::Lane::Foreground;
    let mut run = |plan, note: Note| {
        let caller = cluster.ask(&primary, plan, &note);
        for _ in 0..90 {
            cluster.pass(Duration::from_millis(10));
            cluster.settle_where(is_foreground);
        }
        cluster.reply(caller)
    };
    assert_eq!(run(Plan::change(3), set("third", 4)), Some(Ok(Some(4))));
    assert_eq!(run(Plan::query(3), get("k")), Some(Ok(Some(2))));
}

#[test]
fn a_read_goes_to_a_majority_when_the_proposer_is_late() {
    let mut cluster = steady(&NODES);
    let (primary, second) = (seat(&cluster.owner(0)), cluster.owner(1));
    let caller = read(&mut cluster, &second, 0);
    release(&mut cluster, &second);
    cluster.pass(coordinator::Settings::default().hedge_after_max);
    cluster.settle_where(|packet| packet.to != primary);
    assert_eq!(cluster.reply(caller), Some(Ok(Some(1))));
    cluster.settle();
    assert_eq!(cluster.reply(caller), Some(Ok(Some(1))), "the late answer is dropped");
    assert_eq!(cluster.shard(&second).coordinator().under_way(), Default::default());
}

#[test]
fn a_query_that_writes_after_all_runs_as_a_change() {
    let mut cluster = steady(&NODES);
    for (member, sum) in NODES.into_iter().zip(2..) {
        assert_eq!(cluster.run(member, Plan::query(3), &Note::Add("k".into(), 1)), Ok(Some(sum)));
    }
}

#[test]
fn an_abandoned_query_gets_no_reply_and_no_second_attempt() {
    let mut cluster = steady(&NODES);
    let second = cluster.owner(1);
    let caller = cluster.ask(&second, Plan::query(3), &get("k"));
    cluster.abandon(&second, caller);
    cluster.wire.clear();
    cluster.pass(Duration::from_millis(300));
    let is_change = |packet: &Packet| {
        matches!(&packet.message.body, Body::Request { request: Request::Forward { .. }, .. })
    };
    assert!(cluster.reply(caller).is_none() && !cluster.wire.iter().any(is_change));
    assert_eq!(cluster.shard(&second).coordinator().under_way(), Default::default());
}

#[test]
fn a_node_that_is_no_owner_has_its_query_run_without_a_proposal() {
    let mut cluster = steady(&["a", "b", "c", "d"]);
    let owners = [0, 1, 2].map(|index| cluster.owner(index));
    let other = ["a", "b", "c", "d"].into_iter().find(|it| !owners.contains(&it.to_string()));
    let caller = cluster.ask(other.unwrap(), Plan::query(3), &get("k"));
    cluster.settle_where(|packet| {
        !matches!(&packet.message.body, Body::Request { request: Request::Change(it), .. }
            if matches!(it.step, Step::Propose { .. }))
    });
    assert_eq!(cluster.reply(caller), Some(Ok(Some(1))));
}

#[test]
fn a_sole_owner_decides_each_change_in_a_slot_of_its_own_and_after_the_last() {
    let mut cluster = steady(&["a"]);
    let state = |cluster: &Cluster| {
        let (_, replica) = cluster.shard("a").replicas().next().unwrap();
        let version = replica.table().get(&sample::table_key_of("k")).unwrap().freshness.version;
        let register = replica.registers().get(3).unwrap();
        (register.slot.number, register.latest == version.stamp, register.receipts.all().len())
    };
    let (slot, _, receipts) = state(&cluster);
    for (key, step) in ["other", "k", "other", "k"].into_iter().zip(1..) {
        cluster.run("a", Plan::change(3), &Note::Add(key.into(), 1)).unwrap();
        assert_eq!(state(&cluster), (slot + step, key == "k", receipts));
    }
    assert_eq!(cluster.run("a", Plan::query(3), &get("k")), Ok(Some(3)));
}

#[test]
fn a_write_that_was_planned_under_other_definitions_is_planned_anew() {
    let mut cluster = steady(&NODES);
    let (caller, ask) = (CallerId(1_000), sample::ask(Plan::write(1, 1), &set("k", 2)));
    let ask = coordinator::Ask { namespace: Some(NamespaceId::of("n")), ..ask };
    cluster.tell(seat(&cluster.owner(0)), 0, ShardIn::Ask { caller, ask });
    cluster.settle();
    assert_eq!(NODES.map(|member| held(&cluster, member)), [2; 3]);
}

#[test]
fn a_read_of_a_partition_that_moves_is_no_query() {
    let mut cluster = steady(&["a", "b", "c", "d"]);
    let primary = cluster.owner(0);
    cluster.decide(Ring::clone(&sample::begin_without(&cluster.ring, seat(&cluster.owner(2)))));
    cluster.wait(5);
    cluster.run(&primary, Plan::change(3), &set("k", 2)).unwrap();
    cluster.wait(1);
    read(&mut cluster, &primary, 0);
    release(&mut cluster, &primary);
    assert!(!cluster.wire.is_empty() && !cluster.wire.iter().any(is_query));
}

#[test]
fn among_five_owners_two_different_peers_confirm_a_query() {
    let members = ["a", "b", "c", "d", "e"];
    let mut cluster = Cluster::new(&members);
    // They start again, and found a ring of five replicas.
    let ids = members.iter().zip(6..).map(|(member, id)| sample::member(member, id));
    cluster.ring = Ring::clone(&sample::ring_from(1, 5, ids.collect())).finalized().into();
    members.into_iter().for_each(|member| cluster.start(member, 1));
    cluster.wait(5);
    cluster.run(&cluster.owner(0), Plan::change(5), &set("k", 1)).unwrap();
    cluster.wait(1);
    cluster.ask(&cluster.owner(0), Plan::query(5), &get("k"));
    let asked = Vec::from_iter(cluster.wire.iter().filter(|it| is_query(it)).map(|it| it.to));
    assert!(matches!(asked[..], [one, other] if one != other), "{asked:?}");
}

/// A steady cluster whose proposals send every value that replaces one as a splice.
fn splicing() -> Cluster {
    let mut cluster = steady(&NODES);
    cluster.options.splices_all = true;
    NODES.into_iter().for_each(|member| cluster.tell_ring(member));
    cluster
}

fn is_splice(packet: &Packet) -> bool {
    matches!(&packet.message.body, Body::Request { request: Request::Change(it), .. }
        if matches!(it.step, Step::Splice { .. }))
}

fn held(cluster: &Cluster, member: &str) -> u64 {
    let (_, replica) = cluster.shard(member).replicas().next().unwrap();
    let record = replica.table().get(&sample::table_key_of("k")).unwrap().cached().unwrap();
    crate::app::decode(record.value.unwrap()).unwrap()
}

/// Numbers whose encodings differ only in their last byte.
const LIKE: [u64; 2] = [0x01_ffff, 0x02_ffff];

#[test]
fn an_acceptor_rebuilds_a_splice_from_a_batch_that_it_has_not_applied_yet() {
    let mut cluster = splicing();
    let is_decision = |packet: &Packet| {
        matches!(&packet.message.body, Body::Request { request: Request::Change(it), .. }
            if matches!(it.step, Step::Decide(_)))
    };
    for number in LIKE {
        cluster.wire.clear();
        cluster.ask(&cluster.owner(0), Plan::change(3), &set("k", number));
        assert_eq!(cluster.wire.iter().filter(|it| is_splice(it)).count(), 2);
        cluster.settle_where(|packet| {
            is_splice(packet) || matches!(packet.message.body, Body::Response { .. })
        });
        assert!(cluster.wire.iter().all(is_decision));
    }
    cluster.settle();
    assert_eq!(NODES.map(|member| held(&cluster, member)), [LIKE[1]; 3]);
}

#[test]
fn an_acceptor_with_another_version_gets_the_whole_record() {
    let mut cluster = splicing();
    let (primary, third) = (cluster.owner(0), cluster.owner(2));
    let is_foreground = |packet: &Packet| packet.message.lane() == crate::peer::Lane::Foreground;
    cluster.run(&primary, Plan::change(3), &set("k", 0x03_0000)).unwrap();
    for (key, number, is_away) in [
        ("k", LIKE[0], true),
        ("a", 1, true),
        ("b", 1, false),
        ("c", 1, false),
        ("k", LIKE[1], false),
    ] {
        if is_away {
            cluster.stop(&third)
        } else {
            cluster.come_back_unaware(&third)
        }
        cluster.ask(&primary, Plan::change(3), &set(key, number));
        cluster.settle_where(|packet| {
            is_foreground(packet) && [packet.to, packet.from].contains(&seat(&third))
        });
        cluster.settle_where(is_foreground);
    }
    assert_eq!(held(&cluster, &third), LIKE[1]);
}

#[test]
fn a_change_without_a_caller_is_proposed_only_if_it_writes() {
    let mut cluster = steady(&NODES);
    let primary = seat(&cluster.owner(0));
    let packets = [get("k"), set("k", 2)].map(|note| {
        let ask = sample::ask(Plan::change(3), &note);
        cluster.tell(primary, 0, ShardIn::Ask { caller: CallerId::NOBODY, ask });
        count_packets(&mut cluster)
    });
    assert_eq!(packets, [0, 6]);
}
