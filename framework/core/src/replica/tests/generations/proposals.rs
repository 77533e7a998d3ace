//! What an owner waits for while a batch is on its way.

use super::*;
use crate::change::{Command, Job, Task};

impl World {
    /// Computes a mixed change that follows slot 1.
    fn compute(&mut self) {
        let (app, bytes) = (AppId::of(sample::APP), encode(&Note::Add("new".into(), 1)));
        let job = Job {
            previous: slot(1),
            version: Version { epoch: self.since(), ..version(60) },
            commands: vec![Command { app, bytes, is_mixed: true, is_plain: false }],
            newer: Vec::new(),
            is_after_failure: false,
        };
        self.tell(In::Task { id: ID, n: 3, task: Task::Compute(job) });
    }

    fn hear_of_a_fence(&mut self) -> Watermark {
        let fence = Watermark::past(entry("other", 1, 50).record.freshness);
        self.store.learn(self.now, Watermarks { fence, ..Watermarks::NONE }, &mut Outbox::new());
        fence
    }
}

#[test]
fn a_computed_batch_holds_back_the_fence_until_it_is_decided() {
    let mut world = World::agreed();
    world.compute();
    let fence = world.hear_of_a_fence();
    assert!(world.store.watermarks().fence < fence);
    world.decide(2, Previous::Slot(slot(1)), batch(60, &[]));
    assert_eq!(world.store.watermarks().fence, fence);
}

#[test]
fn an_empty_batch_is_asked_for_if_a_computed_one_is_never_proposed() {
    let (mut world, out) = (World::agreed(), &mut Outbox::new());
    world.pass(Duration::from_secs(1));
    world.compute();
    world.now.tick = world.now.tick + Duration::from_secs(1);
    world.store.wake(world.now, out);
    assert!(out.drain().any(|it| matches!(it, Out::Unsettled { n: 3 })));
}

#[test]
fn a_rival_has_started_once_its_second_slot_is_accepted() {
    let mut world = World::agreed();
    let has_rival = |it: &World| it.store.acceptor.has_rival(it.now, 3, Duration::ZERO, true);
    assert!(has_rival(&world));
    let (previous, batch) = (Previous::Slot(slot(1)), batch(20, &[]));
    let step = Step::Propose { slot: slot(2), previous, batch };
    world.asked(Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step }));
    assert!(!has_rival(&world));
}
