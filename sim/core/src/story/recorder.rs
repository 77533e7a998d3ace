//! Records a story during a run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, CallerId, Epoch, NodeName};
use peer_ring_core::key::Partitions;
use peer_ring_core::peer::{Body, Message as Said, Request};
use peer_ring_core::ring::Ring;

use crate::story::message::{self, MessageFormatter};
use crate::story::names::Names;
use crate::story::words::plain;
use crate::story::{
    Arrival, Decided, Fate, Message, Operation, Outcome, Reception, Span, SpanKind, Story, Words,
};
use crate::topology::{Hop, NodeIndex};
use crate::world::clock::EPOCH_MS;
use crate::world::passage::Arrivals;
use crate::world::time::Time;

/// What a message is about.
#[derive(Clone, Copy, Default)]
struct MessageTopic {
    /// The operation that caused it.
    cause: Option<u64>,
    /// The partition it concerns.
    partition: Option<u16>,
    /// The app whose reply it requests.
    app: Option<AppId>,
}

/// Records a story.
pub struct Recorder {
    story: Story,
    words: Box<dyn Words + Send>,
    names: Names,
    partitions: Partitions,
    /// The maximum fault-free latency.
    longest: Duration,
    /// The operation that caused the current event.
    cause: Option<u64>,
    /// The context of each request, by hop and request id.
    requests: BTreeMap<(Hop, u64), MessageTopic>,
    /// The latest operation that sent each command.
    asked: BTreeMap<Bytes, u64>,
    /// The latest operation that each node handled on each partition.
    latest: BTreeMap<(NodeIndex, u16), u64>,
    /// The last reported epoch and number of orphaned partitions, by node and shard.
    strays: BTreeMap<NodeIndex, BTreeMap<u8, (Epoch, u32)>>,
    /// The story index and app of each pending operation.
    waiting: BTreeMap<u64, (usize, AppId)>,
}

impl Recorder {
    /// A recorder of a world with these nodes.
    pub fn new(
        nodes: Vec<String>,
        partitions: Partitions,
        longest: Duration,
        words: Box<dyn Words + Send>,
    ) -> Self {
        let mut names = Names::since(Wall(EPOCH_MS));
        nodes.iter().filter_map(|node| NodeName::new(node).ok()).for_each(|it| names.learn(&it));
        Self {
            story: Story { nodes, ..Story::default() },
            words,
            names,
            partitions,
            longest,
            cause: None,
            requests: BTreeMap::new(),
            asked: BTreeMap::new(),
            latest: BTreeMap::new(),
            strays: BTreeMap::new(),
            waiting: BTreeMap::new(),
        }
    }

    /// The story until now.
    pub fn story(&self, now: Time) -> Story {
        Story {
            end: now,
            names: self.names.clone(),
            claims: self.words.claims(),
            ..self.story.clone()
        }
    }

    /// Begins a span.
    pub fn begin(&mut self, now: Time, kind: SpanKind, text: String) {
        self.cause = None;
        self.story.spans.push(Span { kind, text, begin: now, end: None });
    }

    /// Ends the latest span of this kind, if any.
    pub fn end(&mut self, now: Time, kind: SpanKind) {
        self.cause = None;
        self.close(now, kind);
    }

    fn close(&mut self, now: Time, kind: SpanKind) {
        let is_it = |span: &&mut Span| span.kind == kind && span.end.is_none();
        if let Some(span) = self.story.spans.iter_mut().rev().find(is_it) {
            span.end = Some(now);
        }
    }

    /// Records an instantaneous event on a node.
    pub fn mark(&mut self, now: Time, node: NodeIndex, text: String) {
        let kind = SpanKind::Moment(node);
        self.story.spans.push(Span { kind, text, begin: now, end: Some(now) });
    }

    /// A node has learned of a ring.
    pub fn learn_ring(&mut self, now: Time, node: NodeIndex, ring: &Ring) {
        let text = format!("ring {}: {}", ring.epoch(), ring.reason().in_words());
        let kind = SpanKind::Ring(node);
        self.close(now, kind);
        self.story.spans.push(Span { kind, text, begin: now, end: None });
    }

    /// Records a crash. The node's pending callers get no reply.
    pub fn crash(&mut self, now: Time, node: NodeIndex) {
        self.go(now, node, "down", &format!("{node} crashed"));
    }

    /// Records that a node left after handoff. Its pending callers get no reply.
    pub fn leave(&mut self, now: Time, node: NodeIndex) {
        self.go(now, node, "gone", &format!("{node} left"));
    }

    fn go(&mut self, now: Time, node: NodeIndex, what: &str, why: &str) {
        self.close(now, SpanKind::Recovering(node));
        self.close(now, SpanKind::Ring(node));
        self.strays.remove(&node);
        self.begin(now, SpanKind::Down(node), what.to_owned());
        let operations = &mut self.story.operations;
        self.waiting.retain(|_, (index, _)| {
            let operation = &mut operations[*index];
            if operation.node == node {
                operation.returned = Some(now);
                operation.answer = why.to_owned();
            }
            operation.node != node
        });
    }

    /// Records a client request.
    pub fn ask(&mut self, now: Time, node: NodeIndex, is_up: bool, caller: CallerId, ask: &Ask) {
        if self.words.is_routine(ask.app, &ask.command) {
            return;
        }
        let (returned, outcome, answer) = match is_up {
            true => (None, Outcome::Unknown, "no answer".to_owned()),
            false => (Some(now), Outcome::Failed, format!("{node} is down")),
        };
        if is_up {
            self.waiting.insert(caller.0, (self.story.operations.len(), ask.app));
        }
        let key = self.words.key_of_command(ask.app, &ask.command);
        self.story.operations.push(Operation {
            id: caller.0,
            call: None,
            client: None,
            node,
            key: ask.key.position(),
            key_name: key.map(|key| plain(&key)),
            partition: self.partitions.of(ask.key).0,
            replicas: ask.plan.n,
            text: self.words.command(ask.app, &ask.command),
            invoked: now,
            returned,
            outcome,
            answer,
            is_guilty: false,
        });
    }

    /// Records a reply to a caller.
    pub fn reply(&mut self, now: Time, caller: CallerId, result: &Result<Bytes, Failure>) {
        let (outcome, answer) = match result {
            Ok(reply) => {
                let app = self.waiting.get(&caller.0).map(|(_, app)| *app);
                (Outcome::Ok, self.teller().reply(app, reply))
            }
            Err(failure) if failure.may_have_happened() => (Outcome::Unknown, failure.to_string()),
            Err(failure) => (Outcome::Failed, failure.to_string()),
        };
        self.settle(now, caller, outcome, answer);
    }

    /// Records that a caller stopped waiting.
    pub fn abandon(&mut self, now: Time, caller: CallerId) {
        self.settle(now, caller, Outcome::Unknown, "gave up waiting".to_owned());
    }

    fn settle(&mut self, now: Time, caller: CallerId, outcome: Outcome, answer: String) {
        if let Some((index, _)) = self.waiting.remove(&caller.0) {
            let operation = &mut self.story.operations[index];
            operation.returned = Some(now);
            operation.outcome = outcome;
            operation.answer = answer;
        }
    }

    /// A node begins to handle a client request.
    pub fn handle_ask(&mut self, node: NodeIndex, caller: CallerId, ask: &Ask) {
        self.cause = Some(caller.0);
        self.asked.insert(ask.command.clone(), caller.0);
        self.latest.insert((node, self.partitions.of(ask.key).0), caller.0);
    }

    /// A node begins to handle an event that is neither a message nor a client request.
    pub fn handle_own(&mut self) {
        self.cause = None;
    }

    /// A node begins to handle a message, or drops it.
    pub fn handle_message(&mut self, now: Time, number: u64, is_taken: bool) {
        let at = number.checked_sub(1).and_then(|at| usize::try_from(at).ok());
        let Some(message) = at.and_then(|at| self.story.messages.get_mut(at)) else {
            self.cause = None;
            return;
        };
        self.cause = message.cause;
        if let (true, Some(cause), Some(partition)) = (is_taken, message.cause, message.partition) {
            self.latest.insert((message.to, partition), cause);
        }
        if let Fate::Arrived { arrivals, .. } = &mut message.fate {
            let first = arrivals.iter_mut().find(|it| it.reception == Reception::Pending);
            if let Some(arrival) = first {
                arrival.reception =
                    if is_taken { Reception::Handled(now) } else { Reception::Dropped };
            }
        }
    }

    /// Records a sent message and returns its number. Numbers start at one; zero means not
    /// recorded.
    pub fn send(&mut self, now: Time, hop: Hop, said: &Said, arrivals: Option<Arrivals>) -> u64 {
        self.learn(now, &said.body);
        let MessageTopic { cause, partition, app } = self.about(hop, &said.body);
        let fate = match arrivals {
            None => Fate::Unsent,
            Some(Arrivals { first: None, .. }) => Fate::Lost,
            Some(Arrivals { first: Some(first), again, .. }) => {
                let arrival = |at| Arrival { at, reception: Reception::Pending };
                Fate::Arrived {
                    arrivals: std::iter::once(first).chain(again).map(arrival).collect(),
                    is_late: first.since(now) > self.longest,
                }
            }
        };
        let is_damaged = arrivals.is_some_and(|arrivals| arrivals.damage.is_some());
        let damaged = if is_damaged { "damaged " } else { "" };
        self.learn_write(cause, &said.body);
        let phrase = self.teller().message(said, app);
        self.story.messages.push(Message {
            from: hop.from,
            to: hop.to,
            lane: said.lane(),
            detail: format!("{damaged}{phrase}"),
            label: damaged.to_owned() + &phrase.gist,
            cause,
            partition,
            ring: message::ring_of(&said.body),
            is_guilty: false,
            is_chatter: message::is_chatter(&said.body),
            sent: now,
            fate,
        });
        self.story.messages.len() as u64
    }

    fn teller(&self) -> MessageFormatter<'_> {
        MessageFormatter { words: &*self.words, names: &self.names }
    }

    /// Collects the names and decided rings that nodes announce.
    fn learn(&mut self, now: Time, body: &Body) {
        self.names.learn_from(body);
        match body {
            Body::Ring(ring) => {
                let rings = &mut self.story.rings;
                let at = rings.partition_point(|known| known.ring.epoch() < ring.epoch());
                if rings.get(at).is_none_or(|known| known.ring.epoch() != ring.epoch()) {
                    rings.insert(at, Decided { at: now, ring: Arc::clone(ring) });
                }
            }
            Body::NodeStatus(_)
            | Body::Request { .. }
            | Body::Response { .. }
            | Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. }
            | Body::Paxos(_) => {}
        }
    }

    /// Learns which operation writes a version.
    fn learn_write(&mut self, cause: Option<u64>, body: &Body) {
        if let Body::Request { request: Request::Execute(execute), .. } = body
            && let (Some(version), Some(id)) = (execute.stamp, cause)
        {
            let text = self.words.command(execute.app, &execute.command);
            self.names.learn_write(version, id, &text);
        }
    }

    /// Records whether a node still lacks partitions that it is to own.
    pub(crate) fn see_recovery(&mut self, now: Time, node: NodeIndex, is_recovering: bool) {
        let kind = SpanKind::Recovering(node);
        let spans = &mut self.story.spans;
        let known = spans.iter().rposition(|span| span.kind == kind && span.end.is_none());
        match (is_recovering, known) {
            (false, Some(at)) if spans[at].begin == now => drop(spans.remove(at)),
            (false, Some(at)) => spans[at].end = Some(now),
            (true, None) => {
                let text = "recovering".to_owned();
                spans.push(Span { kind, text, begin: now, end: None });
            }
            (false, None) | (true, Some(_)) => {}
        }
    }

    /// Records that a shard holds data of `strays` partitions that it does not own in `epoch`.
    pub(crate) fn see_strays(
        &mut self,
        now: Time,
        node: NodeIndex,
        shard: u8,
        epoch: Epoch,
        strays: u32,
    ) {
        let before = self.strays.entry(node).or_default().insert(shard, (epoch, strays));
        // In a different ring, the node may have become their owner.
        if before.is_some_and(|(known, before)| known == epoch && strays < before) {
            self.mark(now, node, "drops what it does not own".to_owned());
        }
    }

    /// Determines a message's context. A response inherits the context of its request. A request
    /// belongs to the operation of the current event. After a timer, it belongs to the operation
    /// that sent its command, or else to the latest operation on its partition.
    fn about(&mut self, hop: Hop, body: &Body) -> MessageTopic {
        match body {
            Body::Request { id, request } => {
                let partition = message::partition(body, self.partitions);
                let latest = partition.and_then(|it| self.latest.get(&(hop.from, it)).copied());
                let latest = latest.filter(|_| !id.is_background());
                let asked = || self.asked.get(message::command_of(request)?).copied();
                let (cause, app) = (self.cause.or_else(asked).or(latest), message::app_of(request));
                let about = MessageTopic { cause, partition, app };
                self.requests.insert((hop, id.0), about);
                about
            }
            Body::Response { id, .. } => {
                self.requests.get(&(hop.back(), id.0)).copied().unwrap_or_default()
            }
            Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. }
            | Body::NodeStatus(_)
            | Body::Ring(_)
            | Body::Paxos(_) => MessageTopic::default(),
        }
    }
}
