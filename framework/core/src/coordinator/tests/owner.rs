use std::collections::VecDeque;

use super::*;
use crate::actor::Wall;
use crate::change::{Ballot, Computed, Ran, Snapshot, Step, Task, TaskResult, Vote, Voted};
use crate::id::NamespaceId;
use crate::record::Freshness;

fn add() -> Note {
    Note::Add("k".into(), 1)
}

impl World {
    /// The primary's own replica has run the command and written `records`.
    pub(super) fn has_led(&mut self, records: Vec<Entry>) {
        self.has_led_and_read(records, Vec::new());
    }

    fn has_led_and_read(&mut self, records: Vec<Entry>, read: Vec<Entry>) {
        let (id, _) = self.led.expect("was asked to");
        let latest = records.iter().map(|entry| entry.record.freshness.version.stamp).max();
        let latest = latest.unwrap_or_default();
        let led = ExecutedAndReplicated {
            retired: Vec::new(),
            reply: encode(&Some(1_u64)),
            records,
            read,
            latest,
        };
        self.tell(In::ExecutedAndReplicated { id, outcome: Ok(led) });
    }
}

#[test]
fn what_the_primary_wrote_goes_to_the_other_replicas_in_its_name() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &add());
    assert!(world.sent.is_empty());
    world.has_led(vec![entry("k", 1, 10)]);
    assert_eq!(world.asked(), [1, 2]);
    let Request::Apply { records, as_primary: true, .. } = world.last_to(1).1 else { panic!() };
    assert_eq!(*records, [entry("k", 1, 10)]);
    assert_eq!(world.reply(), None);
    world.answer(2, Response::Applied);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_primary_that_is_enough_answers_at_once_and_replicates_all_the_same() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 1), &add());
    world.has_led(vec![entry("k", 1, 10)]);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
    assert_eq!(world.asked(), [1, 2]);
}

#[test]
fn a_command_that_wrote_nothing_is_confirmed_by_others() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &get("k"));
    world.has_led(Vec::new());
    let Request::Apply { records, as_primary: true, .. } = world.last_to(1).1 else { panic!() };
    assert!(records.is_empty());
    assert_eq!(world.reply(), None);
    world.answer(1, Response::Applied);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_command_that_wrote_nothing_is_answered_at_once_where_the_primary_is_enough() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 1), &get("k"));
    world.has_led(Vec::new());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
    assert!(world.sent.is_empty());
}

#[test]
fn a_command_that_wrote_nothing_and_that_nobody_confirms_has_not_happened() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &get("k"));
    world.has_led(Vec::new());
    world.pass(Duration::from_secs(1));
    let failure = Failure::TimedOut { acked: 1, wanted: 2, may_have_happened: false };
    assert_eq!(world.reply(), Some(&Err(failure)));
    world.replies.clear();
    world.ask(Plan::primary(3, 2), &get("k"));
    world.has_led(Vec::new());
    world.lose(1, true);
    world.lose(2, false);
    assert_eq!(world.reply().unwrap().as_ref().unwrap_err().code(), "quorum_not_met");
}

#[test]
fn what_a_command_of_the_owner_read_is_held_by_enough_before_it_is_answered() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &get("k"));
    world.has_led_and_read(Vec::new(), vec![entry("k", 1, 10)]);
    let Request::Apply { records, as_primary: true, .. } = world.last_to(1).1 else { panic!() };
    assert_eq!(*records, [entry("k", 1, 10)]);
    world.pass(Duration::from_secs(1));
    assert!(!world.reply().unwrap().as_ref().unwrap_err().may_have_happened());
}

#[test]
fn a_provisional_record_that_was_read_is_committed_only_if_a_quorum_accepts_it() {
    for is_accepted in [false, true] {
        let (mut world, mut read) = (World::primary(), entry("k", 1, 10));
        read.record.freshness.touched = Freshness::PROVISIONAL;
        world.ask(Plan::primary(3, 2), &get("k"));
        world.has_led_and_read(Vec::new(), vec![read]);
        world.refuse(1, Refusal::OutOfMemory);
        match is_accepted {
            true => world.answer(2, Response::Applied),
            false => world.refuse(2, Refusal::OutOfMemory),
        }
        assert_eq!(world.reply().unwrap().is_ok(), is_accepted);
        assert_eq!(world.asked().contains(&0), is_accepted);
    }
}

#[test]
fn provisional_records_are_committed_at_all_replicas_once_a_quorum_has_them() {
    let touched = |key, touched| {
        let mut entry = entry(key, 1, 10);
        entry.record.freshness.touched = touched;
        entry
    };
    let [provisional, committed] = [Freshness::PROVISIONAL, Freshness::COMMITTED]
        .map(|it| [touched("k", it), touched("l", it)]);
    for w in [1, 2, 3] {
        let mut world = World::primary();
        world.ask(Plan::primary(3, w), &add());
        let read = vec![provisional[1].clone(), entry("m", 1, 10)];
        world.has_led_and_read(vec![provisional[0].clone()], read);
        for index in 1..usize::from(w) {
            assert!(!world.asked().contains(&0), "no quorum has them");
            world.answer(index, Response::Applied);
        }
        for index in 0..3 {
            let Request::Apply { records, .. } = world.last_to(index).1 else { panic!() };
            assert_eq!(*records, committed[..usize::from(w.min(2))]);
        }
    }
}

#[test]
fn a_deposed_primary_answers_no_reader() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &get("k"));
    world.has_led(Vec::new());
    for owner in [1, 2] {
        world.refuse(owner, Refusal::WrongEpoch);
    }
    assert_eq!(world.reply(), None);
    world.depose(&[0]);
    // The command is forwarded to the new primary instead.
    let Request::Forward { .. } = world.last_to(1).1 else { panic!() };
    assert_eq!(world.reply(), None);
}

#[test]
fn what_only_the_primary_holds_may_have_happened() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &add());
    world.has_led(vec![entry("k", 1, 10)]);
    world.refuse(1, Refusal::NotPrimary);
    world.lose(2, false);
    assert_eq!(world.reply(), None);
    world.pass(Duration::from_secs(1));
    assert_eq!(world.reply(), Some(&not_met(1, true)));
}

#[test]
fn an_acknowledgement_delivered_twice_counts_once() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 3), &add());
    world.has_led(vec![entry("k", 1, 10)]);
    world.answer(1, Response::Applied);
    world.answer(1, Response::Applied);
    assert_eq!(world.reply(), None);
}

#[test]
fn an_answer_to_something_else_is_no_acknowledgement() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &add());
    world.has_led(vec![entry("k", 1, 10)]);
    world.answer(1, Response::Alive { wall: None, tick: None, held_up_ms: 0 });
    world.answer(1, Response::Applied);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_primary_without_its_data_says_so() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &add());
    let (id, _) = world.led.unwrap();
    world.tell(In::ExecutedAndReplicated { id, outcome: Err(Refusal::Recovering) });
    assert_eq!(world.reply(), None);
    world.pass(Duration::from_secs(1));
    assert_eq!(world.reply(), Some(&Err(Failure::PrimaryBlank { partition: 0 })));
}

#[test]
fn the_clock_follows_the_stamps_that_the_primary_chose() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 1), &add());
    world.has_led(vec![entry("k", 1, 1 << 60)]);
    world.ask(Plan::write(3, 2), &set("k", 2));
    assert!(world.stamp_to(0).stamp > Stamp(1 << 60));
}

#[test]
fn commands_of_the_owner_run_one_after_the_other_wherever_they_are_asked() {
    let mut cluster = Cluster::new(&["a", "b", "c"]);
    let callers: Vec<_> =
        ["a", "b", "c"].map(|node| cluster.ask(node, Plan::primary(3, 2), &add())).into();
    cluster.settle();
    let mut sums: Vec<_> =
        callers.iter().map(|caller| cluster.reply(*caller).unwrap().unwrap()).collect();
    sums.sort_unstable();
    assert_eq!(sums, [Some(1), Some(2), Some(3)]);
    assert_eq!(cluster.run("b", Plan::read(3, 3), &get("k")), Ok(Some(3)));
}

#[test]
fn with_the_primary_down_its_commands_fail_and_others_do_not() {
    let mut cluster = Cluster::new(&["a", "b", "c"]);
    let other = cluster.owner(1);
    cluster.stop(&cluster.owner(0));
    let caller = cluster.ask(&other, Plan::primary(3, 2), &add());
    assert_eq!(cluster.run(&other, Plan::write(3, 2), &set("k", 1)), Ok(Some(1)));
    assert_eq!(cluster.reply(caller), None);
    cluster.pass(Duration::from_secs(1));
    assert_eq!(cluster.reply(caller), Some(Err(Failure::PrimaryDown { partition: 0 })));
}

#[test]
fn what_a_primary_or_an_owner_leads_is_not_sent_as_a_plain_write() {
    for plan in [Plan::primary(3, 2), Plan::led(3, 2)] {
        let mut world = World::primary();
        world.learn(Ring::clone(&world.ring).finalized().into());
        world.ask(plan, &add());
        world.has_led(vec![entry("k", 1, 10)]);
        assert!(matches!(world.last_to(1).1, Request::Apply { is_write: false, .. }), "{plan:?}");
    }
}

/// Has a healthy cluster decide `ask` as a change. Returns the first request that is no part of that.
fn request_after_decision(world: &mut World, ask: Ask) -> Request {
    let mut inputs = VecDeque::from([In::Ask { caller: CallerId(1), ask }]);
    let out = &mut Outbox::new();
    loop {
        world.coordinator.handle(world.now, inputs.pop_front().expect("a request follows"), out);
        for output in out.drain() {
            let (from, id, request) = match output {
                Out::Task { id, task, .. } => {
                    inputs.push_back(In::TaskDone { id, result: Ok(done(&task).into()) });
                    continue;
                }
                Out::Local { id, request, .. } => (world.owner(0), id, request),
                Out::Send { to, id, request } => (to, id, request),
                _ => continue,
            };
            let Request::Change(change) = &request else { return request };
            let (partition, n, vote) =
                (change.partition, change.n, Vote::Promise(Snapshot::default()));
            let response = match change.step {
                Step::Prepare(_) => Response::Voted(Voted { partition, n, vote }.into()),
                Step::Propose { .. } | Step::Splice { .. } => Response::Applied,
                Step::Check(_) | Step::Decide(_) => continue,
            };
            inputs.push_back(In::Answer { from, id, response });
        }
    }
}

fn done(task: &Task) -> TaskResult {
    let results = [Ran::Done { reply: Bytes::new(), expired: Wall(0) }].into();
    let computed = Computed { results, writes: vec![entry("k", 1, 10)], ..Computed::default() };
    match task {
        Task::Volunteer { .. } => TaskResult::Fit(Ballot::default()),
        Task::Compute(_) => TaskResult::Computed(computed),
    }
}

#[test]
fn a_decided_change_is_not_sent_as_a_plain_write() {
    let mut world = World::primary();
    let agreed = Ring::clone(&world.ring).founded_with([sample::APP.to_owned()].into());
    world.learn(agreed.finalized().into());
    let namespace = Some(NamespaceId::of(sample::APP));
    let ask = Ask { namespace, ..sample::ask(Plan::write(3, 3), &set("k", 1)) };
    let request = request_after_decision(&mut world, ask);
    assert!(matches!(request, Request::Apply { is_write: false, .. }), "{request:?}");
}
