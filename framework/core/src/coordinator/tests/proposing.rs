//! When a shard's proposers want to be woken, and what they hold back. The rest of a change is tested in the simulator.

use super::*;
use crate::change::{
    Ballot, Command, Computed, Ran, Snapshot, Step, Task, TaskResult, Ticket, Vote, Voted,
};
use crate::coordinator::proposers::{In, Out, Outcome, Waiting};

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

/// What a proposer does with one command: the number of writes in each proposal, and `None` for the command's end.
/// All acceptors agree to the first `granted` proposals, and are then outbid.
fn proposals(is_ahead: bool, granted: usize) -> Vec<Option<usize>> {
    proposals_of(&[(is_ahead, 1)], granted)
}

/// The same for one command after another: whether each is computed from records ahead, and how many it writes.
fn proposals_of(commands: &[(bool, usize)], granted: usize) -> Vec<Option<usize>> {
    let (world, register @ (partition, n)) = (World::primary(), (PartitionId(0), 3));
    let mut proposers = Proposers::new(world.owner(0), NodeId(7), ActorId::Shard(0));
    let (app, bytes) = (AppId::of(sample::APP), Bytes::new());
    let command = Command { app, bytes, is_mixed: false, is_plain: false };
    let submit = |number| {
        let change = Some((Ticket { origin: NodeId(6), number, floor: 1 }, command.clone()));
        let deadline = world.now.tick + millis(5_000);
        In::Submit(register, Waiting { id: RequestId(number), deadline, change })
    };
    let view = In::View(world.coordinator.view.clone());
    let (mut inputs, mut ended) = (std::collections::VecDeque::from([view, submit(1)]), 0);
    let (mut seen, out) = (Vec::new(), &mut Outbox::new());
    let done = |id, result| In::TaskDone { id, result: Ok(Box::new(result)) };
    let voted = |vote| Response::Voted(Voted { partition, n, vote }.into());
    while let Some(input) = inputs.pop_front() {
        proposers.handle(world.now, input, out);
        for output in out.drain() {
            match output {
                Out::Task { id, task: Task::Volunteer { .. }, .. } => {
                    inputs.push_back(done(id, TaskResult::Fit(Ballot::default())));
                }
                Out::Task { id, .. } => {
                    let results =
                        vec![Ran::Done { reply: Bytes::new(), expired: crate::actor::Wall(0) }];
                    let (is_ahead, count) = commands[ended];
                    let writes = vec![entry("a", 1, 10); count];
                    let computed = Computed { results, writes, is_ahead, ..Computed::default() };
                    inputs.push_back(done(id, TaskResult::Computed(computed)));
                }
                Out::Send { to, id, request: Request::Change(request), .. } => {
                    let response = match &request.step {
                        Step::Prepare(_) => voted(Vote::Promise(Snapshot::default())),
                        Step::Propose { batch, .. } => {
                            seen.extend((to == world.owner(0)).then_some(Some(batch.writes.len())));
                            match seen.len() <= granted {
                                true => Response::Applied,
                                false => voted(Vote::Outbid(Ballot(u64::MAX))),
                            }
                        }
                        Step::Check(_) | Step::Decide(_) => continue,
                    };
                    inputs.push_back(In::Answer { from: to, id, response });
                }
                Out::Ended { .. } => {
                    seen.push(None);
                    ended += 1;
                    inputs.extend((ended < commands.len()).then(|| submit(ended as u64 + 1)));
                }
                _ => {}
            }
        }
    }
    seen
}

#[test]
fn what_was_computed_from_records_ahead_is_proposed_only_after_an_empty_batch_is_decided() {
    assert_eq!(proposals(false, 9), [Some(0), Some(1), None]);
    assert_eq!(proposals(true, 9), [Some(0), Some(0), Some(1), None]);
    assert_eq!(proposals(true, 1), [Some(0), Some(0), None]);
}

#[test]
fn a_batch_without_writes_is_not_held_back() {
    assert_eq!(proposals_of(&[(true, 0)], 9), [Some(0), Some(0), None]);
}

#[test]
fn a_doubt_ends_with_its_batch() {
    let seen = proposals_of(&[(true, 1), (false, 1)], 9);
    assert_eq!(seen, [Some(0), Some(0), Some(1), None, Some(1), None]);
}

/// The first bytes of the replies to two commands with long replies, which are sent again after their batch was outbid.
/// The acceptors then report that batch, or a rival's batch of the same commands.
fn long_replies(is_own_batch: bool) -> Vec<Option<u8>> {
    let (world, register @ (partition, n)) = (World::primary(), (PartitionId(0), 3));
    let mut proposers = Proposers::new(world.owner(0), NodeId(7), ActorId::Shard(0));
    let (app, bytes) = (AppId::of(sample::APP), Bytes::new());
    let command = Command { app, bytes, is_mixed: false, is_plain: false };
    let submit = |number| {
        let change = Some((Ticket { origin: NodeId(6), number, floor: 1 }, command.clone()));
        let deadline = world.now.tick + millis(5_000);
        In::Submit(register, Waiting { id: RequestId(number), deadline, change })
    };
    let view = In::View(world.coordinator.view.clone());
    let mut inputs = std::collections::VecDeque::from([view, submit(1), submit(2)]);
    let (mut replies, mut held, out) = (Vec::new(), Snapshot::default(), &mut Outbox::new());
    let done = |id, result| In::TaskDone { id, result: Ok(Box::new(result)) };
    let voted = |vote| Response::Voted(Voted { partition, n, vote }.into());
    let ran = |it| Ran::Done { reply: vec![it; 10_000].into(), expired: crate::actor::Wall(0) };
    while let Some(input) = inputs.pop_front() {
        proposers.handle(world.now, input, out);
        for output in out.drain() {
            match output {
                Out::Task { id, task: Task::Volunteer { .. }, .. } => {
                    inputs.push_back(done(id, TaskResult::Fit(held.slot.ballot)));
                }
                Out::Task { id, .. } => {
                    let computed =
                        Computed { results: vec![ran(1), ran(2)], ..Computed::default() };
                    inputs.push_back(done(id, TaskResult::Computed(computed)));
                }
                Out::Send { to, id, request: Request::Change(request), .. } => {
                    let response = match &request.step {
                        Step::Prepare(_) => voted(Vote::Promise(held.clone())),
                        Step::Propose { slot, batch, .. }
                            if held.undecided.is_none() && !batch.receipts.is_empty() =>
                        {
                            let rival = Ballot(slot.ballot.0 + 1);
                            (held.slot, held.undecided) = (*slot, Some(Arc::clone(batch)));
                            held.slot.ballot = if is_own_batch { slot.ballot } else { rival };
                            voted(Vote::Outbid(rival))
                        }
                        Step::Propose { .. } => Response::Applied,
                        Step::Check(_) | Step::Decide(_) => continue,
                    };
                    inputs.push_back(In::Answer { from: to, id, response });
                }
                Out::Ended { id, outcome: Outcome::Outbid, .. } => inputs.push_back(submit(id.0)),
                Out::Ended { outcome: Outcome::Replied(reply), .. } => replies.push(Some(reply[0])),
                Out::Ended { outcome: Outcome::Unknown, .. } => replies.push(None),
                _ => {}
            }
        }
    }
    replies
}

#[test]
fn a_proposer_that_finishes_its_own_batch_gives_each_command_its_long_reply() {
    assert_eq!(long_replies(true), [Some(1), Some(2)]);
}

#[test]
fn a_long_reply_is_not_given_for_a_command_that_a_rival_has_run() {
    assert_eq!(long_replies(false), [None, None]);
}
