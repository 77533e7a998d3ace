//! Selects the part of a story to show: the blamed operations, their neighbours, and their effects.

use std::collections::{BTreeMap, BTreeSet};

use crate::story::diagram::Options;
use crate::story::diagram::wrap::shorten;
use crate::story::names;
use crate::story::{Message, Operation, Span, SpanKind, Story};
use crate::topology::NodeIndex;
use crate::world::time::Time;

/// Clusters up to this size show all nodes. Larger clusters show only the nodes involved.
const NODES_ALWAYS_SHOWN: usize = 7;

/// Longest headline, in letters.
const HEADLINE_MAX: usize = 90;

/// The part of a story that is shown.
pub struct Scene<'a> {
    /// The whole story.
    pub story: &'a Story,
    /// The nodes with a lane.
    pub nodes: Vec<NodeIndex>,
    /// The operations, in invocation order.
    pub operations: Vec<ShownOperation<'a>>,
    /// The messages, in the order in which they were sent.
    pub messages: Vec<ShownMessage<'a>>,
    /// The spans.
    pub spans: Vec<&'a Span>,
    /// When it begins.
    pub begin: Time,
    /// When it ends.
    pub end: Time,
    /// Descriptions of what is omitted.
    pub left_out: Vec<String>,
}

/// An operation that is shown.
pub struct ShownOperation<'a> {
    /// The letter that identifies it.
    pub letter: String,
    /// The operation.
    pub operation: &'a Operation,
}

/// A message that is shown.
pub struct ShownMessage<'a> {
    /// The message.
    pub message: &'a Message,
    /// The letter of the operation that it serves; empty when it serves none.
    pub letter: String,
    /// Whether it belongs to a blamed operation.
    pub is_guilty: bool,
}

/// The causal order of simultaneous events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CausalOrder {
    /// A message arrives.
    Arrived,
    /// An operation that waited for the message returns.
    Answered,
    /// A span ends.
    Ended,
    /// A span begins.
    Begun,
    /// Within an operation's turn (see [`Scene::turn`]): invoked, sent, lost, answered immediately.
    Turn(usize, u8),
    /// The violation is detected.
    Seen,
}

impl<'a> Scene<'a> {
    /// Selects what to show from a story.
    pub fn new(story: &'a Story, options: &Options) -> Self {
        let operations = choose_operations(story, options);
        let chosen = choose_messages(story, &operations, options);
        let messages: Vec<_> = chosen.iter().map(|message| said(message, &operations)).collect();
        let (begin, end) = window(story, &operations, &messages);
        let nodes = choose_nodes(story, &operations, &messages);
        let (spans, hidden_spans) = choose_spans(story, &nodes, begin, end, options);
        let mut scene =
            Self { story, nodes, operations, messages, spans, begin, end, left_out: Vec::new() };
        scene.left_out = scene.tell_left_out(hidden_spans);
        scene
    }

    /// The one-based index of the message's operation, if the message was sent at the instant of
    /// the invocation; otherwise zero.
    ///
    /// Simultaneous operations are invoked in turn. The immediate effects of each come before the
    /// next turn.
    pub fn turn(&self, said: &ShownMessage<'_>) -> usize {
        let is_its = |shown: &ShownOperation<'_>| {
            shown.letter == said.letter && shown.operation.invoked == said.message.sent
        };
        self.operations.iter().position(is_its).map_or(0, |at| at + 1)
    }

    /// The lane of a node, counted from the left.
    pub fn lane(&self, node: NodeIndex) -> Option<usize> {
        self.nodes.iter().position(|shown| *shown == node)
    }

    /// The start of a span, clipped to the scene.
    pub fn begin_of(&self, span: &Span) -> Time {
        span.begin.max(self.begin)
    }

    /// The end of a span, if shown. A ring's span lasts until the next ring is known.
    pub fn end_of(&self, span: &Span) -> Option<Time> {
        let end = span.end.filter(|_| !matches!(span.kind, SpanKind::Ring(_)));
        end.filter(|end| *end > self.begin_of(span) && *end <= self.end)
    }

    /// The violation's headline, then the guarantee and the checker's message; `None` if there is
    /// no violation.
    pub fn accusation(&self) -> Option<(String, String)> {
        let violation = self.story.violation.as_ref()?;
        let promised = match &violation.claim[..] {
            "" => String::new(),
            claim => format!("Promised: {claim}.\nSeen: "),
        };
        let headline = format!("BROKEN PROMISE: \"{}\" ({})", violation.checker, violation.class);
        Some((shorten(&headline, HEADLINE_MAX), promised + &violation.text))
    }

    /// The blamed operations, one per line.
    pub fn guilty(&self) -> Vec<String> {
        let guilty = self.operations.iter().filter(|shown| shown.operation.is_guilty);
        guilty
            .map(|ShownOperation { letter, operation }| {
                let who = asked_by(operation, self.story);
                let call = operation.call.map(|call| format!(", {}", names::call(call)));
                let call = call.unwrap_or_default();
                let (outcome, answer) = (operation.outcome.as_str(), &operation.answer);
                format!("{letter}{call}: {who}: {} -> {outcome}: {answer}", operation.text)
            })
            .collect()
    }

    /// Lines that list the owners of the data affected by the violation.
    pub fn owners(&self) -> Vec<String> {
        self.story.owners_in_words(self.begin, self.end)
    }

    fn tell_left_out(&self, hidden_spans: usize) -> Vec<String> {
        let story = self.story;
        let mut told = Vec::new();
        let hidden = story.operations.len() - self.operations.len();
        if hidden > 0 {
            let all = story.operations.len();
            told.push(format!("{hidden} of {all} operations (later, or on other keys)"));
        }
        let hidden = story.messages.len() - self.messages.len();
        if hidden > 0 {
            told.push(format!(
                "{hidden} of {} messages (probes, data being moved, and what served operations \
                 that are not shown)",
                story.messages.len()
            ));
        }
        let hidden = story.nodes.len() - self.nodes.len();
        if hidden > 0 {
            told.push(format!("{hidden} of {} nodes", story.nodes.len()));
        }
        if hidden_spans > 0 {
            told.push(format!("{hidden_spans} faults"));
        }
        told
    }
}

/// Names an operation's client and node.
pub fn asked_by(operation: &Operation, story: &Story) -> String {
    let client = operation.client.as_deref().unwrap_or("client");
    format!("{client} at {}", story.name(operation.node))
}

fn choose_operations<'a>(story: &'a Story, options: &Options) -> Vec<ShownOperation<'a>> {
    let all = &story.operations;
    let is_about_ring = story.violation.as_ref().is_some_and(|violation| violation.ring.is_some());
    let all_or_none = if is_about_ring { 0 } else { all.len() };
    let mut chosen: Vec<usize> = (0..all_or_none).collect();
    // Events after the violation cannot explain it.
    let seen = story.violation.as_ref().map_or(story.end, |violation| violation.at);
    chosen.retain(|at| all[*at].is_guilty || all[*at].invoked <= seen);
    if chosen.len() > options.operations_max {
        let guilty: Vec<&Operation> = all.iter().filter(|it| it.is_guilty).collect();
        let violation = story.violation.as_ref();
        let keys = violation.map(|violation| violation.keys.clone()).unwrap_or_default();
        let focus = story.violation.as_ref().map_or(Time::ZERO, |violation| violation.at);
        let distance = |it: &Operation| {
            let apart = guilty.iter().map(|other| it.invoked.0.abs_diff(other.invoked.0)).min();
            apart.unwrap_or_else(|| it.invoked.0.abs_diff(focus.0))
        };
        let partitions =
            violation.map(|violation| violation.partitions.clone()).unwrap_or_default();
        chosen.retain(|at| match (keys.is_empty(), partitions.is_empty()) {
            (false, _) => keys.contains(&all[*at].key),
            (true, false) => partitions.contains(&all[*at].partition),
            (true, true) => true,
        });
        chosen.sort_by_key(|at| {
            let it = &all[*at];
            (!it.is_guilty, distance(it), it.invoked.0.abs_diff(focus.0), *at)
        });
        let most = match guilty.len() {
            0 => options.operations_max,
            some => options.operations_max.min(some + options.neighbours_max),
        };
        chosen.truncate(most);
    }
    chosen.sort_by_key(|at| (all[*at].invoked, *at));
    let shown = |(number, at): (usize, usize)| ShownOperation {
        letter: letter(number),
        operation: &all[at],
    };
    chosen.into_iter().enumerate().map(shown).collect()
}

/// A, B and so on to Z, then AA, AB.
fn letter(number: usize) -> String {
    let last = char::from(b'A' + u8::try_from(number % 26).expect("less than 26"));
    match number / 26 {
        0 => last.to_string(),
        more => letter(more - 1) + &last.to_string(),
    }
}

fn choose_messages<'a>(
    story: &'a Story,
    operations: &[ShownOperation<'_>],
    options: &Options,
) -> Vec<&'a Message> {
    let shown: BTreeMap<u64, bool> =
        operations.iter().map(|it| (it.operation.id, it.operation.is_guilty)).collect();
    let ring = story.violation.as_ref().and_then(|violation| violation.ring);
    let is_guilty = |message: &Message| message.cause.and_then(|id| shown.get(&id)) == Some(&true);
    let guilty = story.messages.iter().filter(|message| is_guilty(message));
    let mut partitions: BTreeSet<u16> = guilty.filter_map(|message| message.partition).collect();
    partitions.extend(story.violation.iter().flat_map(|violation| &violation.partitions));
    let first = operations.iter().map(|it| it.operation.invoked).min();
    let is_within = |message: &Message| first.is_none_or(|first| message.sent >= first);
    let seen = story.violation.as_ref().map_or(story.end, |violation| violation.at);
    let is_wanted = |message: &Message| {
        message.sent <= seen
            && match message.cause {
                _ if ring.is_some() => ring == message.ring,
                Some(id) => shown.contains_key(&id),
                None => {
                    let concerns = message.partition.is_some_and(|it| partitions.contains(&it));
                    is_within(message) && (concerns || options.has_background)
                }
            }
    };
    let mut chosen: Vec<(usize, &Message)> =
        story.messages.iter().enumerate().filter(|(_, message)| is_wanted(message)).collect();
    if chosen.len() > options.messages_max {
        let focus = story.violation.as_ref().map_or(Time::ZERO, |violation| violation.at);
        chosen.sort_by_key(|(at, message)| {
            (!is_guilty(message), message.is_chatter, message.sent.0.abs_diff(focus.0), *at)
        });
        chosen.truncate(options.messages_max);
        chosen.sort_by_key(|(at, _)| *at);
    }
    chosen.into_iter().map(|(_, message)| message).collect()
}

fn said<'a>(message: &'a Message, operations: &[ShownOperation<'_>]) -> ShownMessage<'a> {
    let served = operations.iter().find(|it| message.cause == Some(it.operation.id));
    ShownMessage {
        message,
        letter: served.map(|it| it.letter.clone()).unwrap_or_default(),
        is_guilty: message.is_guilty || served.is_some_and(|it| it.operation.is_guilty),
    }
}

/// The time range of the events shown.
fn window(
    story: &Story,
    operations: &[ShownOperation<'_>],
    messages: &[ShownMessage<'_>],
) -> (Time, Time) {
    let asked = operations.iter().map(|it| it.operation.invoked);
    let sent = messages.iter().map(|it| it.message.sent);
    let begin = asked.chain(sent).min().unwrap_or_default();
    let answered = operations.iter().filter_map(|it| it.operation.returned);
    let arrived = messages.iter().map(|it| it.message.last_at());
    let seen = story.violation.as_ref().map(|violation| violation.at);
    let end = answered.chain(arrived).chain(seen).max().unwrap_or(story.end);
    (begin, end.max(begin))
}

fn choose_nodes(
    story: &Story,
    operations: &[ShownOperation<'_>],
    messages: &[ShownMessage<'_>],
) -> Vec<NodeIndex> {
    let all = (0..=u8::MAX).map(NodeIndex).take(story.nodes.len());
    if story.nodes.len() <= NODES_ALWAYS_SHOWN {
        return all.collect();
    }
    let asked = operations.iter().map(|it| it.operation.node);
    let talking = messages.iter().flat_map(|it| [it.message.from, it.message.to]);
    let taking_part: BTreeSet<NodeIndex> = asked.chain(talking).collect();
    all.filter(|node| taking_part.contains(node)).collect()
}

/// Returns the spans that overlap the time range, and the number omitted because of the limit.
fn choose_spans<'a>(
    story: &'a Story,
    nodes: &[NodeIndex],
    begin: Time,
    end: Time,
    options: &Options,
) -> (Vec<&'a Span>, usize) {
    let is_shown = |span: &&Span| {
        let is_here = span.kind.node().is_none_or(|node| nodes.contains(&node));
        is_here && span.meets(begin, end)
    };
    let mut spans: Vec<&Span> = story.spans.iter().filter(is_shown).collect();
    let hidden = spans.len().saturating_sub(options.spans_max);
    spans.truncate(options.spans_max);
    (spans, hidden)
}
