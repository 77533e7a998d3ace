//! What a session asks of the node beneath it: a port, so that sessions can be tested without one.

use peer_ring_core::actor::Wall;
use peer_ring_core::key::Partitions;

use super::flow::FlowControl;
use super::key_order::{Access, KeyOrder};
use super::reply_format::{Answer, answer_bytes};
use super::tag::{Reads, Tag};
use crate::app::{Action, Command, Quorum};
use crate::fronts::config::Limits;
use crate::long_key;
use crate::namespace::Namespace;

/// The node, as a session sees it.
pub(super) trait Node {
    /// Asks the store; the reply comes under `tag`.
    fn ask(&mut self, tag: Tag, command: &Command);

    /// The node's wall clock.
    fn wall(&self) -> Wall;

    /// The cluster's partitions; `None` while there is no ring.
    fn partitions(&self) -> Option<Partitions>;
}

/// What all requests of a session ask with.
pub(super) struct Asking<N> {
    /// Whom.
    pub node: N,
    /// How much is under way.
    pub flow: FlowControl,
    /// Which keys are being read or written.
    pub order: KeyOrder,
    /// All of the session's commands in turn: its namespace is not copied for each.
    command: Command,
}

/// Asks on behalf of one request.
pub(super) struct NodeRequests<'a> {
    /// How much is under way.
    pub flow: &'a mut FlowControl,
    node: &'a mut dyn Node,
    order: &'a mut KeyOrder,
    command: &'a mut Command,
    output_bytes: usize,
    sequence: u64,
}

impl<N: Node> Asking<N> {
    /// Nothing is asked yet, of `node`.
    pub(super) fn new(node: N, namespace: Namespace, limits: Limits) -> Self {
        let command = Command { namespace, quorum: Quorum::default(), action: NOTHING };
        Self { node, flow: FlowControl::new(limits), order: KeyOrder::new(), command }
    }

    /// Asks on behalf of request number `sequence`, while so many bytes wait to be sent.
    #[inline]
    pub(super) fn for_request(&mut self, sequence: u64, output_bytes: usize) -> NodeRequests<'_> {
        let Self { node, flow, order, command } = self;
        NodeRequests { flow, node, order, command, output_bytes, sequence }
    }

    /// Takes note that what was asked under `tag` has been answered.
    #[inline]
    pub(super) fn answered(&mut self, tag: Tag, answer: &Answer) {
        let reads = tag.reads();
        self.flow.answered(reads != Reads::NoValue, answer_bytes(answer));
        self.order.end(tag);
    }
}

impl NodeRequests<'_> {
    /// Asks for one part of the request.
    #[inline]
    pub(super) fn ask(&mut self, part: u32, action: Action) {
        self.ask_in(part, long_key::is_long(&action), action);
    }

    /// Asks for it in the way in which long keys are kept already.
    pub(super) fn ask_as_kept(&mut self, part: u32, action: Action) {
        self.ask_in(part, false, action);
    }

    fn ask_in(&mut self, part: u32, is_long: bool, action: Action) {
        let (reads, key) = match &action {
            Action::Get { key } => {
                (if is_long { Reads::LongKey } else { Reads::Key }, Some((key, Access::Read)))
            }
            Action::Put { key, .. } | Action::Delete { key } | Action::Touch { key, .. } => {
                (Reads::NoValue, Some((key, Access::Write)))
            }
            Action::Keys { .. } => (Reads::Keys, None),
            Action::Count { .. } | Action::Clear { .. } => (Reads::NoValue, None),
        };
        let tag = Tag::new(self.sequence, part, reads);
        if let Some((key, access)) = key {
            self.order.begin(tag, key, access);
        }
        self.flow.asked(reads != Reads::NoValue);
        self.command.action = if is_long { long_key::kept(action) } else { action };
        self.node.ask(tag, self.command);
        self.command.action = NOTHING;
    }

    /// Whether this writes a key that is being written: a request may name one twice.
    pub(super) fn writes_again(&self, action: &Action) -> bool {
        matches!(action, Action::Put { key, .. } | Action::Delete { key } if self.order.must_wait(key, Access::Write))
    }

    /// Whether there is room for one part more, beyond the first.
    pub(super) fn has_room(&self) -> bool {
        self.flow.has_room(self.output_bytes)
    }
}

/// Stands in a session's command between two askings, and keeps no memory alive.
const NOTHING: Action = Action::Count { at: 0 };
