//! Reports events to the world's optional recorder. Recording does not affect the run.

use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::{CallerId, Epoch};
use peer_ring_core::peer::Message;
use peer_ring_core::wiring::Shard;

use crate::story::recorder::Recorder;
use crate::story::{SpanKind, Story, Words};
use crate::topology::{Hop, NodeIndex};
use crate::world::World;
use crate::world::event::NodeEvent;
use crate::world::passage::Arrivals;
use crate::world::time::Time;

impl World {
    /// Starts recording events, described with `words`.
    pub fn record(&mut self, words: Box<dyn Words + Send>) {
        let names = self.nodes.iter().map(|node| node.name.to_string()).collect();
        let (partitions, longest) = (self.cluster.ring.partitions, self.cluster.latency.longest());
        let mut recorder = Recorder::new(names, partitions, longest, words);
        for node in self.nodes() {
            if let Some(ring) = self.view(node).and_then(|view| view.ring.as_ref()) {
                recorder.learn_ring(self.now.at, node, ring);
            }
            if !self.is_up(node) && self.cluster.spares.contains(&node) {
                recorder.begin(self.now.at, SpanKind::Down(node), "not there yet".to_owned());
            }
        }
        self.recorder = Some(recorder);
    }

    /// The events since recording started; `None` if it never started.
    #[must_use]
    pub fn story(&self) -> Option<Story> {
        self.recorder.as_ref().map(|recorder| recorder.story(self.now.at))
    }

    pub(super) fn tell_recorder(&mut self, tell: impl FnOnce(&mut Recorder, Time)) {
        if let Some(recorder) = &mut self.recorder {
            tell(recorder, self.now.at);
        }
    }

    pub(super) fn record_ask(&mut self, node: NodeIndex, caller: CallerId, ask: &Ask) {
        let is_up = self.nodes[node.at()].life.is_some();
        self.tell_recorder(|recorder, now| recorder.ask(now, node, is_up, caller, ask));
    }

    pub(super) fn record_event(&mut self, node: NodeIndex, event: &NodeEvent) {
        let Some(recorder) = &mut self.recorder else {
            return;
        };
        match event {
            NodeEvent::Deliver { from, lane, session, number, .. } => {
                let hop = Hop { from: node, to: *from };
                let is_taken = self.network.receives(hop, *lane, *session);
                recorder.handle_message(self.now.at, *number, is_taken);
            }
            NodeEvent::Ask { caller, ask } => recorder.handle_ask(node, *caller, ask),
            NodeEvent::Wake { .. }
            | NodeEvent::Release { .. }
            | NodeEvent::Flush { .. }
            | NodeEvent::WakeService
            | NodeEvent::Kept { .. }
            | NodeEvent::RecordsPersisted { .. }
            | NodeEvent::Loaded { .. }
            | NodeEvent::Report { .. }
            | NodeEvent::View { .. }
            | NodeEvent::Discover { .. }
            | NodeEvent::Leave { .. }
            | NodeEvent::Stop { .. }
            | NodeEvent::StartEmpty { .. }
            | NodeEvent::Abandon(_)
            | NodeEvent::Dial { .. }
            | NodeEvent::Hello { .. }
            | NodeEvent::Welcome { .. }
            | NodeEvent::Reset { .. } => recorder.handle_own(),
        }
    }

    /// Records the progress of a node's replicas. The node's reports to peers are more
    /// conservative, and lag behind.
    pub(super) fn record_progress(&mut self, node: NodeIndex) {
        let (Some(recorder), Some(life)) = (&mut self.recorder, &self.nodes[node.at()].life) else {
            return;
        };
        let mut is_recovering = false;
        for (index, progress) in (0..).zip(life.shards.iter().map(Shard::progress)) {
            is_recovering |= progress.epoch != Epoch::NONE && progress.pending > 0;
            recorder.see_strays(self.now.at, node, index, progress.epoch, progress.strays);
        }
        recorder.see_recovery(self.now.at, node, is_recovering);
    }

    /// The number of a message in the story; zero when there is none.
    pub(super) fn record_send(
        &mut self,
        hop: Hop,
        message: &Message,
        arrivals: Option<Arrivals>,
    ) -> u64 {
        let now = self.now.at;
        let recorder = self.recorder.as_mut();
        recorder.map_or(0, |recorder| recorder.send(now, hop, message, arrivals))
    }
}
