//! A session's interface to its node. It is a port, so that sessions can be tested without a node.

use peer_ring_core::actor::Wall;
use peer_ring_core::key::Partitions;
use peer_ring_fronts::Limits;

use super::flow::FlowControl;
use super::key_order::{KeyAccess, KeyOrder};
use super::reply_format::{StoreResult, answer_bytes};
use super::tag::{ReadKind, Tag};
use super::terms::NamespaceTerms;
use super::transaction::Watches;
use crate::app::plain::PlainAction;
use crate::app::{Action, Command, Quorum};
use crate::long_action;
use crate::namespace::Namespace;
use crate::redis::{Op, Program};

/// The node, as a session sees it.
pub trait SessionNode {
    /// Sends a command to the store. The response carries `tag`.
    fn ask(&mut self, tag: Tag, command: &Command);

    /// The same for a plain command, whose key is in stored form.
    fn ask_plain(&mut self, tag: Tag, namespace: &Namespace, action: PlainAction<'_>) {
        self.ask(tag, &action.to_command(namespace));
    }

    /// The node's wall clock.
    fn wall(&self) -> Wall;

    /// A number that a client cannot guess. Each call gives another.
    fn random(&self) -> u64;

    /// The cluster's partitions; `None` while there is no ring.
    fn partitions(&self) -> Option<Partitions>;

    /// How often their number has changed. Read it before them.
    fn generation(&self) -> u32 {
        0
    }

    /// The terms of `namespace`, if the ring has changed any since the last call.
    fn new_terms(&mut self, _namespace: &Namespace) -> Option<NamespaceTerms> {
        None
    }

    /// The node's limit on the memory of its records.
    fn memory_bytes_max(&self) -> Option<u64> {
        None
    }

    /// Whether some member is of a release without changes.
    fn has_old_wire(&self) -> bool;

    /// Whether the ring has this release's feature level.
    fn is_finalized(&self) -> bool {
        false
    }
}

/// The state that a session's requests share for sending commands.
pub struct RequestContext<N> {
    /// The node that receives the commands.
    pub node: N,
    /// The work in flight.
    pub flow: FlowControl,
    /// Which keys are being read or written.
    pub order: KeyOrder,
    /// The keys that the next transaction depends on.
    pub watches: Watches,
    /// Whether the namespace has a history, as far as the node knows.
    pub has_history: bool,
    /// Reused for every command of the session, to avoid copying the namespace.
    command: Command,
}

/// Sends the commands of one request.
pub struct NodeRequests<'a> {
    /// The work in flight.
    pub flow: &'a mut FlowControl,
    pub watches: &'a mut Watches,
    pub has_history: bool,
    node: &'a mut dyn SessionNode,
    order: &'a mut KeyOrder,
    command: &'a mut Command,
    output_bytes: usize,
    sequence: u64,
}

impl<N: SessionNode> RequestContext<N> {
    /// Starts with no commands in flight to `node`.
    pub fn new(node: N, namespace: Namespace, limits: Limits) -> Self {
        let command = Command { namespace, quorum: Quorum::default(), action: NOTHING };
        Self {
            order: KeyOrder::new(node.random()),
            node,
            flow: FlowControl::new(limits),
            watches: Watches::default(),
            has_history: false,
            command,
        }
    }

    /// The selected database.
    pub fn database(&self) -> &Namespace {
        &self.command.namespace
    }

    /// Sends later commands to another database.
    pub fn select(&mut self, database: Namespace) {
        if self.command.namespace != database {
            self.watches.select(&self.command.namespace, &database);
            self.command.namespace = database;
        }
    }

    /// The sender for request number `sequence`. `output_bytes` is the size of the unsent output.
    #[inline]
    pub fn for_request(&mut self, sequence: u64, output_bytes: usize) -> NodeRequests<'_> {
        let Self { node, flow, order, watches, has_history, command } = self;
        NodeRequests {
            flow,
            watches,
            has_history: *has_history,
            node,
            order,
            command,
            output_bytes,
            sequence,
        }
    }

    /// Sends the only command of request number `sequence`. Its key is not long.
    #[inline]
    pub fn ask_plain(&mut self, sequence: u64, action: PlainAction<'_>) {
        let (reads, access) = match action {
            PlainAction::Get { .. } => (ReadKind::Key, KeyAccess::Read),
            PlainAction::Put { .. } => (ReadKind::NoValue, KeyAccess::Write),
        };
        let tag = Tag::new(sequence, 0, reads);
        self.order.begin(tag, action.key(), access);
        self.flow.asked(reads != ReadKind::NoValue);
        self.node.ask_plain(tag, &self.command.namespace, action);
    }

    /// Records the response to the command with `tag`.
    #[inline]
    pub fn answered(&mut self, tag: Tag, answer: &StoreResult) {
        self.answered_with(tag, answer_bytes(answer));
    }

    /// The same, given the bytes of the values or keys in the response.
    #[inline]
    pub fn answered_with(&mut self, tag: Tag, bytes: usize) {
        self.flow.answered(tag.reads() != ReadKind::NoValue, bytes);
        self.order.end(tag);
    }
}

impl NodeRequests<'_> {
    /// Sends one part of the request.
    #[inline]
    pub fn ask(&mut self, part: u32, action: Action) {
        self.ask_in(part, long_action::is_long(&action), action);
    }

    /// Sends a part whose key is already in stored form, without converting long keys.
    pub fn ask_as_kept(&mut self, part: u32, action: Action) {
        self.ask_in(part, false, action);
    }

    /// Sends a program, and gives it back. Until it is answered, the keys of `later` count as written too.
    pub fn ask_run(&mut self, part: u32, program: Box<Program>, later: &[Op]) -> Box<Program> {
        let (tag, Action::Redis(program)) = self.ask_in(part, false, Action::Redis(program)) else {
            unreachable!("only a long action changes");
        };
        later
            .iter()
            .flat_map(Op::keys)
            .for_each(|key| self.order.begin(tag, key, KeyAccess::Write));
        program
    }

    fn ask_in(&mut self, part: u32, is_long: bool, action: Action) -> (Tag, Action) {
        let (reads, key) = match &action {
            Action::Get { key } => (
                if is_long { ReadKind::LongKey } else { ReadKind::Key },
                Some((key, KeyAccess::Read)),
            ),
            Action::Put { key, .. }
            | Action::Delete { key }
            | Action::Touch { key, .. }
            | Action::Change { key, .. } => (ReadKind::NoValue, Some((key, KeyAccess::Write))),
            Action::Keys { .. } | Action::Collection(_) => (ReadKind::Keys, None),
            Action::Redis(program) if program.shows_values() => (ReadKind::Key, None),
            Action::Count { .. }
            | Action::Clear { .. }
            | Action::ClearAll { .. }
            | Action::Redis(_) => (ReadKind::NoValue, None),
            Action::Causal(_) | Action::Siblings { .. } | Action::History { .. } => {
                unreachable!("a client sends these")
            }
        };
        let tag = Tag::new(self.sequence, part, reads);
        if let Some((key, access)) = key {
            self.order.begin(tag, key, access);
        }
        if let Action::Redis(program) = &action {
            program.keys().for_each(|key| self.order.begin(tag, key, KeyAccess::Write));
        }
        self.flow.asked(reads != ReadKind::NoValue);
        self.command.action = if is_long { long_action::kept(action) } else { action };
        self.node.ask(tag, self.command);
        (tag, std::mem::replace(&mut self.command.action, NOTHING))
    }

    /// Whether `action` writes a key that has a write in flight. A request may name a key twice.
    pub fn writes_again(&self, action: &Action) -> bool {
        matches!(action, Action::Put { key, .. } | Action::Delete { key } if self.order.must_wait(key, KeyAccess::Write))
    }

    /// See [`SessionNode::is_finalized`].
    pub fn is_finalized(&self) -> bool {
        self.node.is_finalized()
    }

    /// How often the number of partitions has changed.
    pub fn generation(&self) -> u32 {
        self.node.generation()
    }

    /// The partitions and their generation, if that is no longer `known`.
    pub fn other_partitions(&self, known: u32) -> Option<(Partitions, u32)> {
        let generation = Some(self.generation()).filter(|it| *it != known)?;
        Some((self.node.partitions()?, generation))
    }

    /// Whether there is room for another part after the first.
    pub fn has_room(&self) -> bool {
        self.flow.has_room(self.output_bytes)
    }
}

/// A placeholder in the session's command between sends. It holds no allocation.
const NOTHING: Action = Action::Count { at: 0 };
