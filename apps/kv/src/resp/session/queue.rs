//! How requests enter a session's queue, and leave it in order with their replies.

use bytes::Bytes;
use peer_ring_fronts::Writer;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::redis::tracking::write_changed;
use peer_ring_kv_core::resp::job::Job;
use peer_ring_kv_core::resp::node::SessionNode;

use super::{QueuedRequest, Session, is_read};
use crate::redis::row::Row;

impl<N: SessionNode> Session<N> {
    /// The number of the next request in the queue.
    #[inline]
    pub(super) fn next_sequence(&self) -> u64 {
        self.first.wrapping_add(self.queue.len() as u64)
    }

    #[inline(always)]
    pub(super) fn enqueue(&mut self, row: &Row, request_bytes: usize, job: Job) {
        self.asking.flow.begin(request_bytes);
        let since = self.state.now;
        self.queue.push_back(QueuedRequest { command: row.index, since, request_bytes, job });
    }

    /// Writes the ready replies at the front of the queue.
    #[inline]
    pub(super) fn write_known(&mut self) {
        while self.queue.front().is_some_and(|place| place.job.is_done()) {
            self.write_first();
        }
    }

    fn write_first(&mut self) {
        let Some(place) = self.queue.front_mut() else { return };
        self.asking.flow.release(place.job.held_bytes());
        let job = std::mem::replace(&mut place.job, Job::Answered(Bytes::new()));
        let start = self.state.output.len();
        let wall = || *self.wall.get_or_init(|| self.asking.node.wall());
        let outcome = job.write(wall, self.state.protocol, &mut self.state.output);
        if outcome.is_some_and(|outcome| outcome != Outcome::Done) {
            self.state.front.errors.count(&self.state.output[start..]);
        }
        self.leave_queue(outcome);
    }

    /// Removes the first request from the queue, and counts its outcome.
    pub(super) fn leave_queue(&mut self, outcome: Option<Outcome>) {
        let Some(QueuedRequest { command, since, request_bytes, .. }) = self.queue.pop_front()
        else {
            return;
        };
        self.first = self.first.wrapping_add(1);
        if self.keeps_untracked() && is_read(command) {
            write_changed(&mut Writer::new(&mut self.state.output, self.state.protocol));
        }
        self.asking.flow.end(request_bytes);
        if let Some(outcome) = outcome {
            let span = (since, self.state.now);
            self.state.tally.add_span(&self.state.front.metrics, command, outcome, span);
        }
    }
}
