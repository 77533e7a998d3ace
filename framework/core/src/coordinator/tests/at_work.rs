//! A proposer that has not yet come to its commands tells their senders that it is at work.

use super::*;
use crate::change::{Ballot, Relayed, Snapshot, TaskResult, Ticket, Vote, Voted};

/// Two owners hand the primary two changes each. Returns the task that asks whether to begin a ballot.
fn hand_over(world: &mut World) -> RequestId {
    let out = &mut Outbox::new();
    for (index, number) in [(1, 1), (2, 2), (1, 3), (2, 4)] {
        let (from, id) = (world.owner(index), RequestId(number));
        let ticket = Some(Ticket { origin: NodeId(6), number, floor: 1 });
        let change = Some(Box::new(Relayed { ticket, detours: 0 }));
        let ask = sample::ask(Plan::change(3), &set("k", number));
        let forwarded = In::Forwarded { from, id, ask, stamp: None, change };
        world.coordinator.handle(world.now, forwarded, out);
    }
    out.drain().find_map(|it| if let Out::Task { id, .. } = it { Some(id) } else { None }).unwrap()
}

/// The changes whose senders get a notice upon `input`.
fn notices(world: &mut World, input: In) -> Vec<u64> {
    let out = &mut Outbox::new();
    world.coordinator.handle(world.now, input, out);
    let notice = |output| match output {
        Out::Respond { id, response: Response::Alive { .. }, .. } => Some(id.0),
        _ => None,
    };
    out.drain().filter_map(notice).collect()
}

#[test]
fn one_that_waits_for_a_rival_tells_each_sender_of_its_latest_change() {
    let mut world = World::primary();
    let (id, result) = (hand_over(&mut world), Ok(TaskResult::Wait.into()));
    assert_eq!(notices(&mut world, In::TaskDone { id, result }), [4, 3]);
}

#[test]
fn so_does_one_whose_ballot_is_prepared() {
    let mut world = World::primary();
    let (id, result) = (hand_over(&mut world), Ok(TaskResult::Fit(Ballot::default()).into()));
    world.tell(In::TaskDone { id, result });
    let (id, Request::Change(prepare)) = world.last_to(1) else { panic!() };
    let vote = Vote::Promise(Snapshot::default());
    let response =
        Response::Voted(Voted { partition: prepare.partition, n: prepare.n, vote }.into());
    world.answer(0, response.clone());
    let from = world.owner(1);
    assert_eq!(notices(&mut world, In::Answer { from, id, response }), [4, 3]);
}
