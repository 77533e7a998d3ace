//! One hub's watches, whose polls the test answers.

use peer_ring_core::hlc::Stamp;
use peer_ring_kv_core::history::{Answer, Cursor, Page, Poll, Query};
use peer_ring_kv_core::{Action, Command};

use super::*;

fn at(stamp: u64) -> Cursor {
    Cursor { stamp: Stamp(stamp), epoch: Epoch(1) }
}

/// The polls of the next hundredth of a second.
fn polls(cluster: &mut Cluster) -> Vec<(Ticket, Poll)> {
    cluster.run(SECOND / 100);
    let of = |order| match order {
        Out::Ask(ticket, Command { action: Action::History { query, .. }, .. }) => {
            let Query::Poll(poll) = Query::clone(&query) else { panic!() };
            Some((ticket, poll))
        }
        _ => None,
    };
    cluster.said.drain(..).filter_map(of).collect()
}

fn answer(cluster: &mut Cluster, ticket: Ticket, upto: u64, due_in_ms: Option<u64>) {
    let page = Page {
        positions: (0, u64::MAX),
        oldest: at(0),
        updates: Vec::new(),
        upto: at(upto),
        now: Stamp(upto + 1),
        has_more: false,
        due_in_ms,
        keep_ms: 3_600_000,
    };
    let reply = Ok(Reply::History(Answer::Page(page).into()));
    cluster.hubs[0].handle(cluster.now, In::Reply(ticket, reply), &mut cluster.out);
}

fn watch(cluster: &mut Cluster, watch: Watch) -> SubscriberId {
    cluster.hubs[0].watch(cluster.now, watch).unwrap()
}

#[test]
fn every_watch_of_a_hot_key_is_served() {
    let mut cluster = Cluster::new(1, Settings::default());
    let ids: Vec<_> = (0..300).map(|_| watch(&mut cluster, Watch::key("k").after(at(1)))).collect();
    let position = Key::new(b"k").position().to_le_bytes();
    for round in 0..3 {
        for (ticket, _) in polls(&mut cluster) {
            // A write while the poll is in flight.
            let topic = [Namespace::default().configured().as_bytes(), b"/k"].concat();
            cluster.hubs[0].broker.publish((Space::Prompts, &topic, &position), &mut cluster.out);
            cluster.hubs[0].wake(cluster.now, &mut cluster.out);
            answer(&mut cluster, ticket, 10 + round, None);
        }
    }
    let served = ids.iter().filter(|id| cluster.hubs[0].next_event(**id).is_some()).count();
    assert_eq!(served, 300, "after {} polls", cluster.hubs[0].counts().polls);
}

#[test]
fn a_shared_poll_has_values_if_any_watch_wants_them() {
    let mut cluster = Cluster::new(1, Settings::default());
    watch(&mut cluster, Watch::key("k").after(at(1)));
    watch(&mut cluster, Watch::key("k").after(at(1)).without_values());
    assert!(polls(&mut cluster)[0].1.wants_values);
}

#[test]
fn a_watch_takes_no_page_that_was_asked_for_the_former_owner_of_its_id() {
    let mut cluster = Cluster::new(1, Settings::default());
    let [first, _] = [0, 1].map(|_| watch(&mut cluster, Watch::key("k").after(at(50))));
    let ticket = polls(&mut cluster)[0].0;
    cluster.hubs[0].remove(first);
    assert_eq!(watch(&mut cluster, Watch::key("k").after(at(5))), first);
    assert!(polls(&mut cluster).is_empty());
    answer(&mut cluster, ticket, 60, None);
    assert_eq!(polls(&mut cluster)[0].1.after, Some(Stamp(5)));
}

#[test]
fn a_partition_is_polled_when_a_value_expires_in_it() {
    let mut cluster = Cluster::new(1, Settings::default());
    watch(&mut cluster, Watch::key("k").after(at(1)));
    let ticket = polls(&mut cluster)[0].0;
    answer(&mut cluster, ticket, 2, Some(25));
    assert_eq!([0; 5].map(|_| polls(&mut cluster).len()), [0, 0, 0, 1, 0]);
}
