//! When a shard's proposers want to be woken, and wait for clocks. The rest of a change is tested in the
//! simulator.

use super::*;
use crate::actor::Wall;
use crate::change::{
    Ballot, ChangeRequest, Checked, Command, Computed, Ran, Step, Task, TaskResult, Ticket, Vote,
    Voted,
};
use crate::coordinator::proposers::{In, Out, Outcome, Waiting};

/// The outcome of a command that finds a record `expired`, at a primary whose clock shows `own`. The
/// clocks of the other owners show `others`.
fn outcome_of_expiry(expired: Wall, own: Wall, others: Wall) -> Outcome {
    let (world, partition, n) = (World::primary(), PartitionId(0), 3);
    let mut proposers = Proposers::new(world.owner(0), NodeId(7), ActorId::Shard(0));
    let (mut now, out) = (Now { wall: own, ..world.now }, &mut Outbox::new());
    let command = Command { app: AppId(1), bytes: Bytes::new(), is_mixed: false, is_plain: false };
    let change = Some((Ticket { origin: NodeId(7), number: 1, floor: 1 }, command));
    let waiting = Waiting { id: RequestId(1), deadline: now.tick + millis(5_000), change };
    proposers.handle(now, In::View(world.coordinator.view.clone()), out);
    proposers.handle(now, In::Submit((partition, n), waiting), out);
    let voted = |vote| Response::Voted(Voted { partition, n, vote }.into());
    loop {
        for order in Vec::from_iter(out.drain()) {
            let input = match order {
                Out::Task { id, task, .. } => {
                    let results = vec![Ran::Done { reply: Bytes::new(), expired }];
                    let result = match task {
                        Task::Volunteer => TaskResult::Fit(Ballot::default()),
                        Task::Compute(_) => {
                            TaskResult::Computed(Computed { results, ..Computed::default() })
                        }
                    };
                    In::TaskDone { id, result: Ok(result.into()) }
                }
                Out::Send {
                    to, id, request: Request::Change(ChangeRequest { step, .. }), ..
                } => {
                    let wall = if to == world.owner(0) { own } else { others };
                    let response = match step {
                        Step::Prepare(_) => voted(Vote::Promise(Default::default())),
                        Step::Check(_) => voted(Vote::Checked(Checked {
                            newer: Vec::new(),
                            has_more: false,
                            wall,
                        })),
                        Step::Propose { .. } => Response::Applied,
                        Step::Decide(_) => continue,
                    };
                    In::Answer { from: to, id, response }
                }
                Out::Ended { outcome, .. } => return outcome,
                _ => continue,
            };
            proposers.handle(now, input, out);
        }
        now.tick = now.tick + millis(10);
        assert!(now.tick < world.now.tick + millis(5_000), "the command never ends");
        proposers.wake(now, out);
    }
}

#[test]
fn a_proposer_wakes_by_itself_to_ask_silent_acceptors_again() {
    let (world, register) = (World::primary(), (PartitionId(0), 3));
    let mut proposers = Proposers::new(world.owner(0), NodeId(7), ActorId::Shard(0));
    let (now, out) = (world.now, &mut Outbox::new());
    let waiting = Waiting { id: RequestId(1), deadline: now.tick + millis(5_000), change: None };
    proposers.handle(now, In::View(world.coordinator.view.clone()), out);
    proposers.handle(now, In::Submit(register, waiting), out);
    let id = proposers.round_of(register).unwrap();
    let result = Ok(Box::new(TaskResult::Fit(Ballot::default())));
    proposers.handle(now, In::TaskDone { id, result }, out);
    out.drain().for_each(drop);

    proposers.wake(Now { tick: proposers.deadline().unwrap(), ..now }, out);
    let asked = out.drain().map(|it| if let Out::Send { to, .. } = it { to } else { panic!() });
    assert_eq!(Vec::from_iter(asked), [world.owner(1), world.owner(2)]);
}

#[test]
fn a_change_waits_for_clocks_that_are_just_short_of_an_expiry() {
    let outcome = outcome_of_expiry(Wall(1_000), Wall(1_000), Wall(750));
    assert!(matches!(outcome, Outcome::Early), "{outcome:?}");
}

#[test]
fn a_change_goes_to_the_other_owners_if_their_clocks_are_far_from_an_expiry() {
    let outcome = outcome_of_expiry(Wall(1_000), Wall(1_000), Wall(749));
    assert!(matches!(outcome, Outcome::Unfit(Refusal::NotReady)), "{outcome:?}");
}

#[test]
fn a_change_waits_for_an_expiry_that_its_own_clock_has_not_reached_either() {
    let outcome = outcome_of_expiry(Wall(1_000), Wall(999), Wall(500));
    assert!(matches!(outcome, Outcome::Early), "{outcome:?}");
}
