//! When a shard's proposers want to be woken, and what they hold back. The rest of a change is tested in the simulator.

use std::collections::VecDeque;

use super::*;
use crate::actor::Wall;
use crate::change::{
    Ballot, Batch, Check, Checked, Command, Computed, Ran, Receipt, Slot, Snapshot, Step, Task,
    TaskResult, Ticket, Vote, Voted,
};
use crate::coordinator::proposers::{In, Needs, Out, Outcome, Waiting};
use crate::replica::Watermark;

#[test]
fn a_proposer_wakes_by_itself_to_ask_silent_acceptors_again() {
    let (world, register) = (World::primary(), (PartitionId(0), 3));
    let mut proposers = Proposers::new(world.owner(0), NodeId(7), ActorId::Shard(0));
    let (now, out) = (world.now, &mut Outbox::new());
    let waiting = Waiting {
        id: RequestId(1),
        deadline: now.tick + millis(5_000),
        change: None,
        has_caller: true,
        needs: Needs::Outcome,
    };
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

/// What a proposer asks of the others.
enum Asked<'a> {
    Volunteer,
    Compute,
    Prepare,
    /// With whether it goes to the local acceptor.
    Check(&'a Check, bool),
    /// With whether it goes to the local acceptor.
    Propose(Slot, &'a Arc<Batch>, bool),
    Ended(u64, Outcome),
}

/// What it gets for that.
enum Given {
    Task(Result<TaskResult, Refusal>),
    Vote(Vote),
    Applied,
    Refused(Refusal),
    /// The request reaches no other owner.
    Undelivered,
    Command(u64),
    View(View),
    CommandUnder(View, u64),
    CommandAfter(Duration, u64),
    Nothing,
}

impl Asked<'_> {
    /// What a healthy cluster gives.
    fn granted(&self) -> Given {
        match self {
            Self::Volunteer => Given::Task(Ok(TaskResult::Fit(Ballot::default()))),
            Self::Compute => {
                computed(Computed { results: [ran(0, 0)].into(), ..Computed::default() })
            }
            Self::Prepare => Given::Vote(Vote::Promise(Snapshot::default())),
            Self::Propose(..) => Given::Applied,
            Self::Check(..) | Self::Ended(..) => Given::Nothing,
        }
    }
}

fn computed(computed: Computed) -> Given {
    Given::Task(Ok(TaskResult::Computed(computed)))
}

fn ran(byte: u8, length: usize) -> Ran {
    Ran::Done { reply: vec![byte; length].into(), expired: Wall(0) }
}

fn ticket(number: u64) -> Ticket {
    Ticket { origin: NodeId(6), number, floor: 1 }
}

/// The number of a backup's command.
const BACKUP: u64 = 99;

/// Gives a proposer the `commands`, and runs it until it waits for nothing. Returns the time that has passed.
/// The deadline of command 1 is 5 s away, and that of each further one a second later.
fn drive(commands: &[u64], others: impl FnMut(Asked<'_>) -> Given) -> Duration {
    drive_in(&World::primary(), commands, others)
}

/// The same with the view of `world`.
fn drive_in(
    world: &World,
    commands: &[u64],
    mut others: impl FnMut(Asked<'_>) -> Given,
) -> Duration {
    let register @ (partition, n) = (PartitionId(0), 3);
    let mut proposers = Proposers::new(world.owner(0), NodeId(7), ActorId::Shard(0));
    proposers.patience.least = millis(125);
    let submit = |number| {
        let app = if number == BACKUP { crate::backup::APP } else { AppId::of(sample::APP) };
        let command = Command { app, bytes: Bytes::new(), is_mixed: false, is_plain: false };
        let (change, deadline) =
            (Some((ticket(number), command)), world.now.tick + millis(4_000 + 1_000 * number));
        In::Submit(
            register,
            Waiting {
                id: RequestId(number),
                deadline,
                change,
                has_caller: true,
                needs: Needs::Outcome,
            },
        )
    };
    let mut inputs = VecDeque::from([In::View(world.coordinator.view.clone())]);
    inputs.extend(commands.iter().copied().map(submit));
    let (mut now, out) = (world.now, &mut Outbox::new());
    loop {
        match (inputs.pop_front(), proposers.deadline()) {
            (Some(input), _) => proposers.handle(now, input, out),
            (None, Some(at)) => {
                now.tick = at;
                proposers.wake(now, out);
            }
            (None, None) => return now.tick.since(world.now.tick),
        }
        for output in out.drain() {
            let own = world.owner(0);
            let (id, from, given) = match output {
                Out::Task { id, task: Task::Volunteer { .. }, .. } => {
                    (id, own, others(Asked::Volunteer))
                }
                Out::Task { id, .. } => (id, own, others(Asked::Compute)),
                Out::Send { to, id, request: Request::Change(request), .. } => {
                    match &request.step {
                        Step::Prepare(_) => (id, to, others(Asked::Prepare)),
                        Step::Propose { slot, batch, .. } => {
                            (id, to, others(Asked::Propose(*slot, batch, to == own)))
                        }
                        Step::Check(check) => (id, to, others(Asked::Check(check, to == own))),
                        Step::Splice { .. } => unreachable!("no task gives a splice"),
                        Step::Decide(_) => continue,
                    }
                }
                Out::Ended { id, outcome, .. } => (id, own, others(Asked::Ended(id.0, outcome))),
                _ => continue,
            };
            let answer = |response| In::Answer { from, id, response };
            let input = match given {
                Given::Task(result) => In::TaskDone { id, result: result.map(Box::new) },
                Given::Vote(vote) => answer(Response::Voted(Voted { partition, n, vote }.into())),
                Given::Applied => answer(Response::Applied),
                Given::Refused(refusal) => answer(Response::Refused(refusal)),
                Given::Undelivered if from != own => In::Undelivered { to: from, id },
                Given::Command(number) => submit(number),
                Given::View(view) => In::View(view),
                Given::CommandUnder(view, number) => {
                    inputs.extend([In::View(view), submit(number)]);
                    continue;
                }
                Given::CommandAfter(pause, number) => {
                    now.tick = now.tick + pause;
                    submit(number)
                }
                Given::Undelivered | Given::Nothing => continue,
            };
            inputs.push_back(input);
        }
    }
}

/// What a proposer does with one command: the number of writes in each proposal, and `None` for the command's end.
/// All acceptors agree to the first `granted` proposals, and are then outbid.
fn proposals(is_ahead: bool, granted: usize) -> Vec<Option<usize>> {
    proposals_of(&[(is_ahead, 1)], granted)
}

/// The same for one command after another: whether each is computed from records ahead, and how many it writes.
fn proposals_of(commands: &[(bool, usize)], granted: usize) -> Vec<Option<usize>> {
    let (mut seen, mut ended) = (Vec::new(), 0);
    drive(&[1], |asked| match asked {
        Asked::Compute => {
            let (is_ahead, count) = commands[ended];
            let (results, writes) = ([ran(0, 0)].into(), vec![entry("a", 1, 10); count]);
            computed(Computed { results, writes, is_ahead, ..Computed::default() })
        }
        Asked::Propose(_, batch, is_own) => {
            seen.extend(is_own.then_some(Some(batch.writes.len())));
            if seen.len() <= granted {
                Given::Applied
            } else {
                Given::Vote(Vote::Outbid(Ballot(u64::MAX)))
            }
        }
        Asked::Ended(number, _) => {
            seen.push(None);
            ended += 1;
            if ended < commands.len() { Given::Command(number + 1) } else { Given::Nothing }
        }
        _ => asked.granted(),
    });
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
/// For each of `are_own`, a ballot ends that way, and the acceptors report its batch or a rival's batch of the same commands.
/// With `next`, a new layout ends the ballot.
fn long_replies(are_own: &[bool], next: Option<&View>) -> Vec<Option<u8>> {
    let (mut replies, mut held, mut are_own) = (Vec::new(), Snapshot::default(), are_own.iter());
    drive(&[1, 2], |asked| match asked {
        Asked::Volunteer => Given::Task(Ok(TaskResult::Fit(held.slot.ballot))),
        Asked::Compute => computed(Computed {
            results: vec![ran(1, 10_000), ran(2, 10_000)].into(),
            ..Computed::default()
        }),
        Asked::Prepare => Given::Vote(Vote::Promise(held.clone())),
        Asked::Propose(slot, batch, _)
            if are_own.len() > 0
                && slot.ballot > held.slot.ballot
                && !batch.receipts.is_empty() =>
        {
            let is_own_batch = are_own.next() == Some(&true);
            let rival = Ballot(slot.ballot.0 + 1);
            (held.slot, held.undecided) = (slot, Some(Arc::clone(batch)));
            held.slot.ballot = if is_own_batch { slot.ballot } else { rival };
            next.cloned().map_or(Given::Vote(Vote::Outbid(rival)), Given::View)
        }
        Asked::Check(..) | Asked::Propose(..) => asked.granted(),
        Asked::Ended(number, Outcome::Outbid) => Given::Command(number),
        Asked::Ended(_, outcome) => {
            replies.push(if let Outcome::Replied(reply) = outcome { Some(reply[0]) } else { None });
            Given::Nothing
        }
    });
    replies
}

#[test]
fn a_proposer_that_finishes_its_own_batch_gives_each_command_its_long_reply() {
    assert_eq!(long_replies(&[true], None), [Some(1), Some(2)]);
}

#[test]
fn a_long_reply_is_not_given_for_a_command_that_a_rival_has_run() {
    assert_eq!(long_replies(&[false], None), [None, None]);
}

#[test]
fn long_replies_outlive_a_ballot_that_ends_while_it_finishes_their_batch() {
    assert_eq!(long_replies(&[true, true, true], None), [Some(1), Some(2)]);
    assert_eq!(long_replies(&[true, false], None), [None, None]);
    assert_eq!(long_replies(&[false, true], None), [None, None]);
}

#[test]
fn long_replies_outlive_their_layout() {
    let mut world = World::primary();
    world.begin_without(2);
    let next = Some(&world.coordinator.view);
    assert_eq!(long_replies(&[true], next), [Some(1), Some(2)]);
    assert_eq!(long_replies(&[false], next), [None, None]);
}

/// The first byte of the reply to the second of two commands with long replies. Their batch is outbid, and is finished when
/// the first command is sent again. The `others` send the second one again.
fn second_long_reply(mut others: impl FnMut(&Asked<'_>) -> Option<Given>) -> Option<u8> {
    let (mut second, mut held) = (None, Snapshot::default());
    let mut usual = |asked: Asked<'_>| match asked {
        Asked::Volunteer => Given::Task(Ok(TaskResult::Fit(held.slot.ballot))),
        Asked::Prepare => Given::Vote(Vote::Promise(held.clone())),
        Asked::Compute => computed(Computed {
            results: vec![ran(1, 10_000), ran(2, 10_000)].into(),
            ..Computed::default()
        }),
        Asked::Propose(slot, batch, _) => {
            (held.slot, held.undecided) = (slot, Some(Arc::clone(batch)));
            if batch.receipts.len() == 2 && !slot.is_first() {
                return Given::Vote(Vote::Outbid(slot.ballot));
            }
            held.decided.receipts.extend_from_slice(&batch.receipts);
            Given::Applied
        }
        Asked::Ended(1, Outcome::Outbid) => Given::Command(1),
        Asked::Ended(2, Outcome::Replied(reply)) => {
            second = Some(reply[0]);
            Given::Nothing
        }
        Asked::Check(..) | Asked::Ended(..) => Given::Nothing,
    };
    drive(&[1, 2], |asked| others(&asked).unwrap_or_else(|| usual(asked)));
    second
}

#[test]
fn a_long_reply_outlives_the_deadline_of_another() {
    let reply = second_long_reply(|asked| {
        let is_answered = matches!(asked, Asked::Ended(1, Outcome::Replied(_)));
        is_answered.then_some(Given::CommandAfter(millis(5_500), 2))
    });
    assert_eq!(reply, Some(2));
}

#[test]
fn long_replies_outlive_a_layout_that_ends_while_their_proposer_is_idle() {
    let mut world = World::primary();
    world.begin_without(2);
    let reply = second_long_reply(|asked| match asked {
        Asked::Ended(1, Outcome::Replied(_)) => Some(Given::Command(3)),
        Asked::Ended(3, _) => Some(Given::CommandUnder(world.coordinator.view.clone(), 2)),
        _ => None,
    });
    assert_eq!(reply, Some(2));
}

#[test]
fn long_replies_outlive_a_ballot_that_is_outbid_between_two_batches() {
    let mut computes = 0;
    let reply = second_long_reply(|asked| match asked {
        Asked::Ended(1, Outcome::Replied(_)) => Some(Given::Command(3)),
        Asked::Compute => {
            computes += 1;
            (computes == 2).then_some(Given::Task(Err(Refusal::NotPrimary)))
        }
        Asked::Ended(3, _) => Some(Given::Command(2)),
        _ => None,
    });
    assert_eq!(reply, Some(2));
}

/// Which of its two runs gives a command its long reply. The `first` is outbid before any acceptor has its batch. The batch
/// of the second is outbid too, and then finished.
fn answering_run(first: Computed) -> Option<u8> {
    let (mut first, mut runs, mut answering, mut held) =
        (Some(first), 0, None, Snapshot::default());
    drive(&[1], |asked| match asked {
        Asked::Volunteer => Given::Task(Ok(TaskResult::Fit(held.slot.ballot))),
        Asked::Prepare => Given::Vote(Vote::Promise(held.clone())),
        Asked::Compute => {
            runs += 1;
            computed(Computed {
                results: [ran(runs, 10_000)].into(),
                ..first.take().unwrap_or_default()
            })
        }
        Asked::Check(..) => Given::Vote(Vote::Outbid(held.slot.ballot)),
        Asked::Propose(slot, batch, _) => {
            if runs > 1 || batch.receipts.is_empty() {
                (held.slot, held.undecided) = (slot, Some(Arc::clone(batch)));
            }
            let is_outbid = !slot.is_first() && answering.is_none();
            if is_outbid { Given::Vote(Vote::Outbid(slot.ballot)) } else { Given::Applied }
        }
        Asked::Ended(_, Outcome::Outbid) => Given::Command(1),
        Asked::Ended(_, Outcome::Replied(reply)) => {
            answering = Some(reply[0]);
            Given::Nothing
        }
        Asked::Ended(_, outcome) => panic!("{outcome:?}"),
    });
    answering
}

#[test]
fn the_long_reply_of_a_batch_that_nobody_has_accepted_is_not_given() {
    assert_eq!(answering_run(Computed::default()), Some(2));
}

#[test]
fn the_long_reply_of_a_run_that_was_only_checked_is_not_given() {
    let check = Check { reads: vec![(table_key_of("a"), freshness(5))], ..Check::default() };
    assert_eq!(answering_run(Computed { check, ..Computed::default() }), Some(2));
}

#[test]
fn the_long_reply_of_a_batch_that_was_held_back_is_not_given() {
    let writes = vec![entry("a", 1, 10)];
    assert_eq!(answering_run(Computed { writes, is_ahead: true, ..Computed::default() }), Some(2));
}

/// The slots that a proposer proposes and the ends of its commands, in words, if `others` differ from a healthy cluster.
fn story(mut others: impl FnMut(&Asked<'_>) -> Option<Given>) -> (String, Duration) {
    let mut words = Vec::new();
    let took = drive(&[1], |asked| {
        match &asked {
            Asked::Propose(slot, _, true) => words.push(format!("#{}", slot.number)),
            Asked::Ended(_, outcome) => {
                words.push(
                    format!("{outcome:?}").chars().take_while(|it| it.is_alphabetic()).collect(),
                );
            }
            _ => {}
        }
        others(&asked).unwrap_or_else(|| asked.granted())
    });
    (words.join(" "), took)
}

#[test]
fn a_new_proposer_whose_command_has_run_before_still_ends_its_start() {
    let mut snapshot = Snapshot::default();
    snapshot.decided.receipts.push(Receipt::new(ticket(1), &Bytes::new(), millis(5_000)));
    let promise = || Given::Vote(Vote::Promise(snapshot.clone()));
    assert_eq!(story(|asked| matches!(asked, Asked::Prepare).then(promise)).0, "#1 Replied #2");
}

#[test]
fn so_does_one_whose_disk_gives_no_values() {
    let refusal = || Given::Task(Err(Refusal::Overloaded));
    assert_eq!(story(|asked| matches!(asked, Asked::Compute).then(refusal)).0, "#1 Unfit #2");
}

#[test]
fn a_second_copy_of_a_command_does_not_end_the_batch() {
    let (mut batches, mut ends) = (Vec::new(), Vec::new());
    drive(&[1, 1, 2, 2, 3], |asked| {
        match &asked {
            Asked::Compute => {
                let results = [(); 3].map(|()| ran(0, 0)).into_iter().collect();
                return computed(Computed { results, ..Computed::default() });
            }
            Asked::Propose(_, batch, true) => batches.push(batch.receipts.len()),
            Asked::Ended(number, _) => ends.push(*number),
            _ => {}
        }
        asked.granted()
    });
    assert_eq!((batches, ends), (vec![0, 3], vec![1, 2, 3, 1, 2]));
}

#[test]
fn a_backup_s_command_stays_out_of_a_ballot_s_first_batch_unless_it_is_alone() {
    let ends = |commands: &[u64]| {
        let (mut ends, mut next) = (Vec::new(), Some(Given::Command(2)));
        drive(commands, |asked| match asked {
            Asked::Compute => {
                let results = vec![ran(0, 0), ran(0, 0)].into();
                computed(Computed { results, ..Computed::default() })
            }
            Asked::Propose(slot, _, false) if !slot.is_first() => {
                next.take().unwrap_or(Given::Applied)
            }
            Asked::Ended(number, _) => {
                ends.push(number);
                Given::Nothing
            }
            _ => asked.granted(),
        });
        ends
    };
    assert_eq!(ends(&[BACKUP, 1]), [1, BACKUP, 2]);
    assert_eq!(ends(&[BACKUP]), [BACKUP, 2]);
}

#[test]
fn a_proposer_that_was_outbid_while_idle_takes_a_new_ballot_for_its_command() {
    let outbid_at = |times: &[u32]| {
        let mut computes = 0;
        let others = |asked: &Asked<'_>| match asked {
            Asked::Ended(1, _) => Some(Given::Command(2)),
            Asked::Compute => {
                computes += 1;
                times.contains(&computes).then_some(Given::Task(Err(Refusal::NotPrimary)))
            }
            _ => None,
        };
        story(others).0
    };
    assert_eq!(outbid_at(&[2]), "#1 #2 Decided #1 #2 Decided");
    assert_eq!(outbid_at(&[2, 3]), "#1 #2 Decided #1 Outbid", "that is a contest");
}

#[test]
fn a_proposer_whose_batch_is_late_gives_up_its_ballot_at_once() {
    let told = story(|asked| match asked {
        Asked::Propose(slot, _, false) if !slot.is_first() => {
            Some(Given::Vote(Vote::Outbid(slot.ballot)))
        }
        _ => None,
    });
    assert_eq!(told, ("#1 #2 Outbid".into(), Duration::ZERO));
}

#[test]
fn a_command_stays_at_its_proposer_for_as_long_as_a_rival_needs_to_start() {
    let waits = |mut times: u32| {
        story(|asked| {
            let is_starting = matches!(asked, Asked::Volunteer) && times > 0;
            times -= u32::from(is_starting);
            is_starting.then_some(Given::Task(Ok(TaskResult::Wait)))
        })
    };
    assert_eq!(waits(3), ("#1 #2 Decided".into(), millis(30)));
    assert_eq!(waits(u32::MAX), ("Early".into(), millis(130)));
}

#[test]
fn a_proposer_rests_only_if_the_owners_that_it_cannot_reach_are_up() {
    for (state, expected) in [(PeerState::Alive, 1), (PeerState::Down, 2)] {
        let (mut world, mut ballots) = (World::primary(), 0);
        world.set_state(&[1, 2], state);
        drive_in(&world, &[1], |asked| {
            ballots += u32::from(matches!(asked, Asked::Volunteer));
            match asked {
                Asked::Prepare => Given::Undelivered,
                Asked::Ended(1, _) => Given::Command(2),
                _ => asked.granted(),
            }
        });
        assert_eq!(ballots, expected, "{state:?}");
    }
}

/// The ballots for two commands in a row, if the acceptors answer with `refusal` whatever `is_refused`.
fn ballots(world: &World, refusal: Refusal, is_refused: fn(&Asked<'_>) -> bool) -> u32 {
    let mut ballots = 0;
    drive_in(world, &[1], |asked| {
        ballots += u32::from(matches!(asked, Asked::Volunteer));
        match asked {
            _ if is_refused(&asked) => Given::Refused(refusal),
            Asked::Ended(1, _) => Given::Command(2),
            _ => asked.granted(),
        }
    });
    ballots
}

#[test]
fn a_proposer_rests_if_its_disk_gives_nothing_for_its_promise() {
    let is_prepare = |it: &Asked<'_>| matches!(it, Asked::Prepare);
    assert_eq!(ballots(&World::primary(), Refusal::Overloaded, is_prepare), 1);
}

#[test]
fn it_does_not_rest_after_another_refusal_or_as_the_only_owner() {
    let (world, is_prepare) = (World::primary(), |it: &Asked<'_>| matches!(it, Asked::Prepare));
    assert_eq!(ballots(&world, Refusal::WrongEpoch, is_prepare), 2);
    assert_eq!(ballots(&world, Refusal::Overloaded, |it| matches!(it, Asked::Propose(..))), 2);
    let alone = World::on(sample::ring_with(1, 1, &["a"]), 0, Settings::default());
    assert_eq!(ballots(&alone, Refusal::Overloaded, is_prepare), 2);
}

#[test]
fn after_a_decided_command_the_next_rest_is_the_shortest() {
    let mut decided = Vec::new();
    drive(&[1], |asked| match asked {
        Asked::Propose(..) if decided.len() % 2 == 0 => Given::Undelivered,
        Asked::Ended(number, outcome) => {
            decided.push(matches!(outcome, Outcome::Decided { .. }));
            if number < 4 { Given::CommandAfter(millis(5), number + 1) } else { Given::Nothing }
        }
        _ => asked.granted(),
    });
    assert_eq!(decided, [false, true, false, true]);
}

/// The fences of the checks for a command that runs twice, under the `fences`, and reads the same key.
fn checks(fences: [u64; 2]) -> Vec<u64> {
    let (mut fences, mut checked, found) = (fences.into_iter(), Vec::new(), entry("a", 1, 5));
    drive(&[1], |asked| match asked {
        Asked::Compute => {
            let fence = Watermark { stamp: Stamp(fences.next().unwrap()), ..Watermark::NONE };
            let reads = vec![(found.key.clone(), found.record.freshness)];
            let check = Check { reads, fence, ..Check::default() };
            computed(Computed { results: [ran(0, 0)].into(), check, ..Computed::default() })
        }
        Asked::Check(check, is_own) => {
            checked.extend(is_own.then_some(check.fence.stamp.0));
            let newer = Vec::from_iter((fences.len() > 0).then(|| found.clone()));
            Given::Vote(Vote::Checked(Checked { newer, has_more: false, wall: Wall(0) }))
        }
        _ => asked.granted(),
    });
    checked
}

#[test]
fn a_key_is_checked_again_only_under_a_higher_fence() {
    assert_eq!(checks([10, 10]), [10]);
    assert_eq!(checks([10, 0]), [10]);
    assert_eq!(checks([10, 20]), [10, 20]);
    assert_eq!(checks([0, 10]), [0, 10]);
}

#[test]
fn long_replies_outlive_a_ballot_that_finds_no_quorum_for_their_batch() {
    let mut is_cut_off = true;
    let reply = second_long_reply(|asked| match asked {
        Asked::Propose(slot, batch, false) if slot.is_first() && !batch.receipts.is_empty() => {
            is_cut_off.then_some(Given::Undelivered)
        }
        Asked::Ended(1, Outcome::NoQuorum { .. }) => {
            is_cut_off = false;
            Some(Given::CommandAfter(millis(500), 2))
        }
        _ => None,
    });
    assert_eq!(reply, Some(2));
}
