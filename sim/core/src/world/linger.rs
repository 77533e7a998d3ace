//! A message that [may wait](peer_ring_core::wiring::ShardOut::SendSoon) stays in its process, and dies with it.

use peer_ring_core::id::Seat;
use peer_ring_core::peer::Message;
use peer_ring_core::wiring::SEND_SOON_WITHIN;

use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::event::{Event, NodeEvent};

/// A message of the shard `index`.
pub(super) struct Lingering {
    index: u8,
    to: Seat,
    message: Message,
}

impl World {
    /// Holds a message back until its shard sends another to that peer, or the time is up.
    pub(super) fn linger(&mut self, node: NodeIndex, index: u8, to: Seat, message: Message) {
        let Some(life) = &mut self.nodes[node.at()].life else { return };
        if life.lingering.iter().all(|it| it.index != index) {
            let flush = Event::Node(node, NodeEvent::Flush { start: life.start, index });
            self.agenda.push(self.now.at + SEND_SOON_WITHIN, flush);
        }
        life.lingering.push(Lingering { index, to, message });
    }

    /// Sends what a shard holds back for `peer`, or for all.
    pub(super) fn flush(&mut self, node: NodeIndex, index: u8, peer: Option<Seat>) {
        let Some(life) = &mut self.nodes[node.at()].life else { return };
        let is_due = |it: &mut Lingering| it.index == index && peer.is_none_or(|to| it.to == to);
        for Lingering { to, message, .. } in
            life.lingering.extract_if(.., is_due).collect::<Vec<_>>()
        {
            self.send_for_shard(node, index, to, &message);
        }
    }

    /// Sends all that a node holds back, as it stops.
    pub(super) fn flush_at_stop(&mut self, node: NodeIndex) {
        let life = self.nodes[node.at()].life.as_mut();
        for it in life.map(|life| std::mem::take(&mut life.lingering)).unwrap_or_default() {
            drop(self.send(node, it.to, &it.message));
        }
    }
}
