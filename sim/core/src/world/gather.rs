//! Busy shards, which take several commands in one turn. See [`Cluster::gathers_for`](super::cluster::Cluster).

use peer_ring_core::actor::Actor;
use peer_ring_core::wiring::ShardIn;

use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::event::{Event, NodeEvent};

impl World {
    pub(super) fn gathers(&self) -> bool {
        !self.cluster.gathers_for.is_zero()
    }

    /// Passes an input to a shard, which may put it off for a moment.
    pub(super) fn gather_at_shard(&mut self, node: NodeIndex, index: u8, input: ShardIn) {
        if !self.gathers() {
            return self.tell_shard(node, index, input);
        }
        let now = self.agreed_now(node);
        let Some(life) = &mut self.nodes[node.at()].life else {
            return;
        };
        life.shards[usize::from(index)].gather(now, input, &mut self.from_shard);
        let release = Event::Node(node, NodeEvent::Release { start: life.start, index });
        self.agenda.push(self.now.at + self.cluster.gathers_for, release);
        self.end_shard_turn(node, index);
    }

    /// Lets a shard do what it has put off.
    pub(super) fn release_shard(&mut self, node: NodeIndex, index: u8) {
        if self.gathers()
            && let Some(life) = &mut self.nodes[node.at()].life
        {
            life.shards[usize::from(index)].release(&mut self.from_shard);
            self.end_shard_turn(node, index);
        }
    }
}
