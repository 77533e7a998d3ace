//! An heir that still copies while the others go on in the new generation.

use super::*;
use crate::change::ReadVote;

impl World {
    /// The slot `number` of a ballot of its present layout.
    fn live(&self, number: u64) -> Slot {
        Slot { ballot: Ballot::default().next(self.since(), 1), number }
    }

    pub(super) fn step(&mut self, step: Step) -> Vec<Out> {
        let request = Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step });
        self.tell(In::Request { from: self.peer(), id: ID, epoch: self.since(), request })
    }

    /// Whether it accepts `next` in the live slot `number`, after `previous`.
    fn accepts(&mut self, number: u64, previous: &Arc<Batch>, next: &Arc<Batch>) -> bool {
        let (slot, previous) = (self.live(number), Previous::Batch(previous.clone()));
        let told = self.step(Step::Propose { slot, previous, batch: next.clone() });
        matches!(told.last(), Some(Out::Answer { response: Response::Applied, .. }))
    }
}

fn batches() -> [Arc<Batch>; 4] {
    [batch(10, &[]), batch(20, &[("a", 2)]), batch(30, &[("b", 3)]), batch(40, &[("c", 4)])]
}

/// An heir whose first page came after the decision of its batch, and its source. That has accepted the last of the batches.
fn late_heir_and_source() -> (World, World) {
    let (mut late, mut source, batches) = (World::agreed(), World::agreed(), batches());
    late.roll_back(3);
    late.renew(&[]);
    source.renew(&[]);
    assert!(source.accepts(2, &batches[0], &batches[1]));
    late.step(Step::Decide(late.live(2)));
    late.copy_from(&mut source);
    assert!(source.accepts(3, &batches[1], &batches[2]));
    assert!(source.accepts(4, &batches[2], &batches[3]));
    late.take_page(batches[2].writes.clone(), Watermarks::NONE, false);
    late.tell(In::CaughtUp(ReplicaCounts::ALL));
    (late, source)
}

#[test]
fn a_late_heir_does_not_outrank_a_batch_that_the_others_have_accepted() {
    let (late, source) = late_heir_and_source();
    let promises = [&late, &source].into_iter().flat_map(|it| it.store.snapshots().unwrap());
    let (_, highest) = promises.max_by_key(|(_, it)| it.slot).unwrap();
    assert_eq!(highest.undecided.as_ref(), batches().last(), "{}", highest.slot);
}

#[test]
fn a_late_heir_accepts_the_next_batch_of_the_running_ballot() {
    let (mut late, _) = late_heir_and_source();
    assert!(late.accepts(5, &batches()[3], &batch(40, &[])));
}

#[test]
fn an_empty_batch_ends_the_doubt_of_a_read_that_asks_a_late_heir() {
    let mut owners = <[World; 2]>::from(late_heir_and_source());
    for owner in &mut owners {
        owner.accepts(5, &batches()[3], &batch(40, &[]));
        owner.step(Step::Decide(owner.live(5)));
    }
    let votes = owners.map(|it| it.store.acceptor.read_vote(3, false));
    assert!(!ReadVote::are_in_doubt(votes.into_iter()), "{votes:?}");
}
