//! Changes that have no operation, and the messages that may wait.

use super::*;
use crate::change::Ticket;
use crate::id::Seat;

fn add() -> Note {
    Note::Add("k".into(), 1)
}

/// What `member` sends for a change of its own: the addressees of what must leave at once, and of what may wait.
fn sent_for(cluster: &mut Cluster, member: &str, plan: Plan) -> (Vec<Seat>, Vec<Seat>) {
    let (mut now, mut soon) = (Vec::new(), Vec::new());
    let input = ShardIn::Ask { caller: CallerId(1_000), ask: sample::ask(plan, &add()) };
    cluster.call(seat(member), 0, |shard, time, out| {
        shard.handle(time, input, out);
        for order in out.iter() {
            match order {
                ShardOut::Send { to, .. } => now.push(*to),
                ShardOut::SendSoon { to, .. } => soon.push(*to),
                _ => {}
            }
        }
    });
    (now, soon)
}

#[test]
fn the_proposal_to_the_owner_that_was_last_may_wait() {
    let mut cluster = steady(&NODES);
    let [primary, second, third] = [0, 1, 2].map(|index| cluster.owner(index));
    for (quick, slow) in [(seat(&second), seat(&third)), (seat(&third), seat(&second))] {
        cluster.ask(&primary, Plan::change(3), &add());
        cluster.settle_where(|packet| packet.to != slow);
        cluster.settle();
        assert_eq!(sent_for(&mut cluster, &primary, Plan::change(3)), (vec![quick], vec![slow]));
        cluster.settle();
    }
}

#[test]
fn nothing_waits_for_a_change_that_needs_all_owners() {
    let mut cluster = steady(&NODES);
    let (primary, plan) =
        (cluster.owner(0), Plan { need: crate::quorum::Need::All, ..Plan::change(3) });
    let (now, soon) = sent_for(&mut cluster, &primary, plan);
    assert_eq!((now.len(), soon), (2, Vec::new()));
}

#[test]
fn a_brief_leaves_nothing_behind() {
    let mut cluster = steady(&NODES);
    for (member, sum) in NODES.into_iter().zip(2..) {
        assert_eq!(cluster.run(member, Plan::change(3), &add()), Ok(Some(sum)));
    }
    for member in NODES {
        assert_eq!(cluster.shard(member).coordinator().under_way(), Default::default());
        assert_eq!(held(&cluster, member), 4);
    }
}

#[test]
fn a_brief_whose_reply_is_lost_is_sent_again_and_counts_once() {
    let mut cluster = steady(&NODES);
    let caller = cluster.ask(&cluster.owner(1), Plan::change(3), &add());
    cluster.settle_where(|packet| {
        !matches!(packet.message.body, Body::Response { response: Response::Forwarded(_), .. })
    });
    cluster.wire.clear();
    cluster.wait(1);
    assert_eq!(cluster.reply(caller), Some(Ok(Some(2))));
    assert_eq!(cluster.run("a", Plan::query(3), &get("k")), Ok(Some(2)));
}

#[test]
fn a_copy_of_a_brief_that_is_under_way_is_ignored() {
    let mut cluster = steady(&NODES);
    let caller = cluster.ask(&cluster.owner(1), Plan::change(3), &add());
    let Packet { from, to, message } = &cluster.wire[0];
    cluster.wire.push_back(Packet { from: *from, to: *to, message: message.clone() });
    // Two copies, two proposals, two votes, two decisions and one reply.
    assert_eq!((count_packets(&mut cluster), cluster.reply(caller)), (9, Some(Ok(Some(2)))));
}

#[test]
fn a_brief_that_times_out_may_have_happened() {
    for index in [0, 1] {
        let mut cluster = steady(&NODES);
        let caller = cluster.ask(&cluster.owner(index), Plan::change(3), &add());
        for _ in 0..100 {
            cluster.wire.clear();
            cluster.pass(Duration::from_millis(100));
        }
        assert!(cluster.reply(caller).unwrap().unwrap_err().may_have_happened());
    }
}

#[test]
fn an_abandoned_brief_is_cancelled_at_its_proposer() {
    let mut cluster = steady(&NODES);
    let second = cluster.owner(1);
    let caller = cluster.ask(&second, Plan::change(3), &add());
    cluster.abandon(&second, caller);
    let last = &cluster.wire.back().unwrap().message.body;
    assert!(matches!(last, Body::Request { request: Request::Cancel { .. }, .. }));
    cluster.wait(1);
    assert_eq!(cluster.reply(caller), None);
    assert_eq!(cluster.shard(&second).coordinator().under_way(), Default::default());
}

#[test]
fn the_floor_of_a_ticket_is_the_oldest_brief_that_has_not_ended() {
    let mut cluster = steady(&NODES);
    let mut ask = |is_delivered: bool| {
        cluster.ask(&cluster.owner(1), Plan::change(3), &add());
        let Body::Request { request: Request::Forward { change, .. }, .. } =
            &cluster.wire[0].message.body
        else {
            panic!("it is handed to the primary");
        };
        let Ticket { number, floor, .. } = change.as_ref().unwrap().ticket.unwrap();
        if is_delivered {
            cluster.settle()
        } else {
            cluster.wire.clear()
        }
        number - floor
    };
    assert_eq!([true, true, false, true, true].map(&mut ask), [0, 0, 0, 1, 2]);
}

#[test]
fn a_later_brief_that_is_lost_is_sent_again_too() {
    let mut cluster = steady(&NODES);
    let callers = [(); 2].map(|()| {
        cluster.pass(Duration::from_millis(1));
        cluster.ask(&cluster.owner(1), Plan::change(3), &add())
    });
    cluster.wire.clear();
    for _ in 0..900 {
        cluster.pass(Duration::from_millis(1));
        cluster.settle();
    }
    assert_eq!(callers.map(|it| cluster.reply(it).map(|it| it.is_ok())), [Some(true); 2]);
}
