//! Flow control: limits the work that one connection has in flight.
//!
//! Three things are bounded: commands, request bytes and reply bytes. The size of a read's reply is
//! not known in advance, so it is estimated from the largest recent reply. The estimate starts at
//! the maximum value size and falls as smaller replies arrive. Requests that do not fit stay unread
//! in the socket.

use peer_ring_fronts::Limits;

/// The work in flight on one connection.
#[derive(Clone, Debug)]
pub struct FlowControl {
    limits: Limits,
    commands: usize,
    /// The number of commands in flight that read values.
    reads: usize,
    request_bytes: usize,
    held_bytes: usize,
    expected_reply_bytes: usize,
}

impl FlowControl {
    /// Starts with nothing in flight.
    pub fn new(limits: Limits) -> Self {
        let expected_reply_bytes = limits.value_bytes_max as usize;
        Self {
            limits,
            commands: 0,
            reads: 0,
            request_bytes: 0,
            held_bytes: 0,
            expected_reply_bytes,
        }
    }

    /// Records that a command was sent.
    #[inline]
    pub fn asked(&mut self, reads_values: bool) {
        self.commands += 1;
        self.reads += usize::from(reads_values);
    }

    /// Records the response to a command.
    #[inline]
    pub fn answered(&mut self, reads_values: bool, reply_bytes: usize) {
        self.commands -= 1;
        if !reads_values {
            return;
        }
        self.reads -= 1;
        let forgotten = self.expected_reply_bytes - self.expected_reply_bytes / 8;
        self.expected_reply_bytes = reply_bytes.max(forgotten);
    }

    /// Records the start of a request of `request_bytes` bytes.
    #[inline]
    pub fn begin(&mut self, request_bytes: usize) {
        self.request_bytes += request_bytes;
    }

    /// Records the end of a request of `request_bytes` bytes.
    #[inline]
    pub fn end(&mut self, request_bytes: usize) {
        self.request_bytes -= request_bytes;
    }

    /// Adds `reply_bytes` to the bytes queued behind earlier replies.
    #[inline]
    pub fn hold(&mut self, reply_bytes: usize) {
        self.held_bytes += reply_bytes;
    }

    /// Subtracts `reply_bytes` from the bytes queued behind earlier replies.
    #[inline]
    pub fn release(&mut self, reply_bytes: usize) {
        self.held_bytes -= reply_bytes;
    }

    /// Whether another command fits, given the commands in flight and the unsent replies.
    #[inline]
    pub fn has_room(&self, output_bytes: usize) -> bool {
        // The next command may also be a read. A single read is allowed regardless of its size.
        let expected = match self.reads {
            0 => 0,
            reads => (reads + 1).saturating_mul(self.expected_reply_bytes),
        };
        self.commands < self.limits.pipeline_max as usize
            && self.request_bytes < self.limits.pipeline_bytes_max as usize
            && expected.saturating_add(output_bytes + self.held_bytes)
                <= self.limits.output_bytes_max as usize / 2
    }

    /// Whether so many replies are likely to fit into one.
    pub fn expects_small_replies(&self, count: usize) -> bool {
        self.expected_reply_bytes.saturating_mul(count) <= self.limits.value_bytes_max as usize
    }

    /// Whether nothing is in flight or queued.
    pub fn is_empty(&self) -> bool {
        self.commands == 0 && self.request_bytes == 0 && self.held_bytes == 0
    }

    /// Whether the unread replies exceed the connection's limit.
    #[inline]
    pub fn is_overfull(&self, output_bytes: usize) -> bool {
        output_bytes + self.held_bytes > self.limits.output_bytes_max as usize
    }

    /// The reply bytes queued behind earlier replies.
    #[inline]
    pub fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// The bytes of the requests in flight.
    #[inline]
    pub fn request_bytes(&self) -> usize {
        self.request_bytes
    }

    /// The maximum total size of the values in one reply.
    pub fn values_bytes_max(&self) -> u32 {
        self.limits.output_bytes_max / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits {
        key_bytes_max: 10,
        value_bytes_max: 100,
        connections_max: 1,
        pipeline_max: 50,
        pipeline_bytes_max: 1_000,
        request_bytes_max: 1_000,
        arguments_max: 10,
        output_bytes_max: 800,
        memory_bytes_max: 800,
        stall_timeout_ms: 1,
    };

    fn room(flow: &mut FlowControl) -> usize {
        let before = flow.commands;
        while flow.has_room(0) {
            flow.asked(true);
        }
        flow.commands - before
    }

    #[test]
    fn a_new_connection_gets_room_for_the_largest_replies_and_more_when_they_are_small() {
        let mut flow = FlowControl::new(LIMITS);
        assert_eq!(room(&mut flow), 4);
        while flow.commands > 0 {
            flow.answered(true, 5);
        }
        assert!(room(&mut flow) > 4);
        for _ in 0..100 {
            flow.answered(true, 5);
            room(&mut flow);
        }
        assert_eq!(flow.commands, 50);
    }

    #[test]
    fn replies_larger_than_expected_shrink_the_room_at_once() {
        let mut flow = FlowControl::new(LIMITS);
        for _ in 0..100 {
            flow.asked(true);
            flow.answered(true, 5);
        }
        flow.asked(true);
        flow.answered(true, 200);
        assert_eq!(room(&mut flow), 2);
    }

    #[test]
    fn writes_have_small_replies() {
        let mut flow = FlowControl::new(LIMITS);
        for _ in 0..50 {
            assert!(flow.has_room(0));
            flow.asked(false);
        }
        assert!(!flow.has_room(0));
        flow.answered(false, 0);
        assert!(flow.has_room(0));
    }

    #[test]
    fn nothing_is_begun_while_replies_pile_up() {
        let flow = FlowControl::new(LIMITS);
        assert!(flow.has_room(400));
        assert!(!flow.has_room(401));
        assert!(!flow.is_overfull(800) && flow.is_overfull(801));
    }

    #[test]
    fn one_request_larger_than_the_bound_stands_alone() {
        let mut flow = FlowControl::new(LIMITS);
        flow.begin(5_000);
        assert!(!flow.has_room(0));
        flow.end(5_000);
        assert!(flow.has_room(0));
    }
}
