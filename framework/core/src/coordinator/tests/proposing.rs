//! When a shard's proposers want to be woken. The rest of a change is tested in the simulator.

use super::*;
use crate::change::{Ballot, TaskResult};
use crate::coordinator::proposers::{In, Out, Waiting};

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
