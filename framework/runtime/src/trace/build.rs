//! Builds the spans of a trace from its events, and finds the slowest node.
//!
//! Each node's events arrive in their order, with the times of its own clock.

use std::time::Duration;

use super::event::{Event, Hop, LOST, Outcome, What};
use super::{Note, Slowest, Span, SpanKind, Trace};

/// A node that takes less is not called slow.
const SLOW_FROM_US: u64 = 10_000;
/// A command is forwarded a few times at most.
const DEPTH_MAX: usize = 8;
const NO_ANSWER: &str = "no answer";

struct Builder<'a> {
    /// An event is taken out when a span has it, since a request may be repeated under its id.
    events: Vec<Option<&'a Event>>,
    names: &'a dyn Fn(u64) -> String,
    spans: Vec<Span>,
    /// When the trace stopped waiting.
    end_us: u64,
}

/// Completes `head`. The command is `name`, it began at `node`, and the wait for events ended at `until_us`.
pub(super) fn trace(
    head: Trace,
    (node, name): (&str, &str),
    events: &[Event],
    until_us: u64,
    names: &dyn Fn(u64) -> String,
) -> Trace {
    let (began_us, end_us) = (head.began_us, until_us.saturating_sub(head.began_us));
    let mut builder =
        Builder { events: events.iter().map(Some).collect(), names, spans: Vec::new(), end_us };
    let ended =
        builder.take(|what| if let What::Ended(it) = what { Some(it.clone()) } else { None });
    let command = Span { node: node.to_owned(), name: name.to_owned(), ..Span::default() };
    let clock = Clock { theirs: began_us, ours: 0 };
    let command = builder.closed(command, clock, ended);
    builder.spans.push(command);
    builder.add_children(0, None, clock, 0);
    Trace { slowest: slowest(&builder.spans), spans: builder.spans, ..head }
}

/// One instant on a node's clock, and on that of the trace.
#[derive(Clone, Copy)]
struct Clock {
    theirs: u64,
    ours: u64,
}

impl Clock {
    fn read(self, at_us: u64) -> u64 {
        self.ours.saturating_add(at_us.saturating_sub(self.theirs))
    }
}

impl Builder<'_> {
    /// Takes the first event that `pick` finds something in.
    fn take<T>(&mut self, pick: impl Fn(&What) -> Option<T>) -> Option<(u64, T)> {
        self.events.iter_mut().find_map(|place| {
            let picked = pick(&(*place)?.what)?;
            Some((place.take()?.at_us, picked))
        })
    }

    fn closed(&self, span: Span, clock: Clock, end: Option<(u64, Outcome)>) -> Span {
        let (end_us, outcome) = match end {
            Some((at_us, outcome)) => (clock.read(at_us), outcome),
            None => (self.end_us, Err(NO_ANSWER.to_owned())),
        };
        let (took_us, is_failed) = (end_us.saturating_sub(span.start_us), outcome.is_err());
        Span { took_us, is_failed, outcome: outcome.unwrap_or_else(|text| text), ..span }
    }

    /// Adds the notes and calls of the span at `parent`, which serves the request `served`.
    fn add_children(&mut self, parent: usize, served: Option<Hop>, clock: Clock, depth: usize) {
        while let Some((at_us, text)) = self.take(|what| match what {
            What::Noted { within, text } if *within == served => Some(text.clone()),
            _ => None,
        }) {
            self.spans[parent].notes.push(Note { at_us: clock.read(at_us), text });
        }
        while let Some((sent_us, (hop, name))) = self.take(|what| match what {
            What::Sent { hop, within, name } if *within == served => Some((*hop, name.clone())),
            _ => None,
        }) {
            let answer = self.take(|what| match what {
                What::Answered(it, outcome) if *it == hop => Some(outcome.clone()),
                _ => None,
            });
            let call = Span {
                parent: Some(parent),
                kind: SpanKind::Call,
                node: (self.names)(hop.from),
                peer: Some((self.names)(hop.to)),
                name,
                start_us: clock.read(sent_us),
                ..Span::default()
            };
            self.spans.push(self.closed(call, clock, answer));
            if depth < DEPTH_MAX {
                self.add_served(hop, sent_us, depth);
            }
        }
    }

    /// Adds the peer's side of the call that was added last, if the peer has reported it.
    fn add_served(&mut self, hop: Hop, sent_us: u64, depth: usize) {
        let received =
            self.take(|what| matches!(what, What::Received(it) if *it == hop).then_some(()));
        let Some((received_us, ())) = received else { return };
        let responded =
            self.take(|what| matches!(what, What::Responded(it) if *it == hop).then_some(()));
        let (parent, call) = (self.spans.len() - 1, self.spans[self.spans.len() - 1].clone());
        let way_us = received_us.saturating_sub(sent_us).min(call.took_us);
        let took_us = responded
            .map_or(call.took_us - way_us, |(at_us, ())| at_us.saturating_sub(received_us));
        let took_us = took_us.min(call.took_us);
        let start_us = call.start_us + way_us.min(call.took_us - took_us);
        self.spans.push(Span {
            parent: Some(parent),
            kind: SpanKind::Served,
            node: (self.names)(hop.to),
            peer: Some(call.node.clone()),
            start_us,
            took_us,
            ..call
        });
        self.add_children(
            parent + 1,
            Some(hop),
            Clock { theirs: received_us, ours: start_us },
            depth + 1,
        );
    }
}

/// The time within the span `at` in which its node waited for a call of its own.
fn waited_us(spans: &[Span], at: usize) -> u64 {
    let (mut until, end) = (spans[at].start_us, spans[at].start_us + spans[at].took_us);
    let calls = spans.iter().filter(|span| span.parent == Some(at));
    calls.fold(0, |sum, call| {
        let (from, to) = (call.start_us.max(until), (call.start_us + call.took_us).min(end));
        until = until.max(to);
        sum + to.saturating_sub(from)
    })
}

/// The node that held the command up longest, or else one that was late although it was not needed.
fn slowest(spans: &[Span]) -> Option<Slowest> {
    let own_us = |at: usize| {
        let is_served = spans.get(at + 1).is_some_and(|next| next.parent == Some(at));
        let waited = match spans[at].kind {
            SpanKind::Command => waited_us(spans, at),
            SpanKind::Call if is_served => waited_us(spans, at + 1),
            SpanKind::Call => 0,
            SpanKind::Served => spans[at].took_us,
        };
        spans[at].took_us.saturating_sub(waited)
    };
    let is_needed = |at: usize| {
        let (span, parent) = (&spans[at], &spans[spans[at].parent.unwrap_or(0)]);
        // A request that was sent alone held the command up until it hedged, even without an answer.
        let is_only = spans.iter().all(|it| {
            it.parent != span.parent || it.start_us > span.start_us + SLOW_FROM_US || it == span
        });
        span.start_us + span.took_us <= parent.start_us + parent.took_us
            || is_only
            || spans[0].is_failed
    };
    let slow = (0..spans.len()).filter(|at| own_us(*at) >= SLOW_FROM_US);
    let at = slow.max_by_key(|at| (is_needed(*at), own_us(*at)))?;
    let (span, took_us) = (&spans[at], own_us(at));
    let (node, name, took) = (
        span.peer.as_ref().unwrap_or(&span.node).clone(),
        &span.name,
        Duration::from_micros(took_us),
    );
    let mut text = match span.kind {
        SpanKind::Call if [NO_ANSWER, LOST].contains(&span.outcome.as_str()) => {
            format!("{node} did not answer the {name} request in {took:.1?}")
        }
        SpanKind::Call => format!("{node} took {took:.1?} for the {name} request"),
        SpanKind::Command | SpanKind::Served => {
            format!("{node} itself took {took:.1?}, and waited for no peer in that time")
        }
    };
    if span.start_us + span.took_us > spans[0].took_us && !spans[0].is_failed {
        text += "; the command went on without it";
    }
    Some(Slowest { node, took_us, text })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORWARD: Hop = Hop { from: 1, to: 2, id: 7 };
    const PROPOSE: Hop = Hop { from: 2, to: 3, id: 8 };

    /// n1 forwards a write to n2, which waits so long for n3, and then takes so long itself. The clock of n2
    /// shows `n2_us` at the start.
    fn forwarded(n3_us: u64, own_us: u64, n2_us: u64) -> Trace {
        let (ok, all_us) = (|| Ok("ok".to_owned()), n3_us + own_us);
        let events = [
            (5_000_000, What::Sent { hop: FORWARD, within: None, name: "forward".into() }),
            (n2_us + 100, What::Received(FORWARD)),
            (
                n2_us + 100,
                What::Sent { hop: PROPOSE, within: Some(FORWARD), name: "propose".into() },
            ),
            (n2_us + 100 + n3_us, What::Answered(PROPOSE, ok())),
            (n2_us + 100 + all_us, What::Responded(FORWARD)),
            (5_000_200 + all_us, What::Answered(FORWARD, ok())),
            (5_000_200 + all_us, What::Ended(ok())),
        ];
        let events = events.map(|(at_us, what)| Event { at_us, what });
        let head = Trace { began_us: 5_000_000, ..Trace::default() };
        trace(head, ("n1", "kv write"), &events, 9_000_000, &|seat| format!("n{seat}"))
    }

    #[test]
    fn a_node_is_not_blamed_for_the_time_that_it_waits() {
        let slowest = |n3_us, own_us| forwarded(n3_us, own_us, 5_000_000).slowest.map(|it| it.text);
        assert_eq!(slowest(80_000, 300).as_deref(), Some("n3 took 80.0ms for the propose request"));
        assert_eq!(slowest(300, 80_000).as_deref(), Some("n2 took 80.2ms for the forward request"));
        assert_eq!(slowest(300, 300), None);
    }

    #[test]
    fn the_node_that_was_waited_for_is_named_before_one_that_was_not_needed() {
        let call = |peer: &str, took_us| Span {
            parent: Some(0),
            kind: SpanKind::Call,
            peer: Some(peer.into()),
            took_us,
            ..Span::default()
        };
        let named = |n2_us| {
            let spans = [
                Span { took_us: n2_us, ..Span::default() },
                call("n2", n2_us),
                call("n3", 1_000_000),
            ];
            slowest(&spans).unwrap().node
        };
        assert_eq!([named(50_000), named(500)], ["n2", "n3"]);
    }

    #[test]
    fn a_served_request_lies_within_its_call_whatever_the_clocks_say() {
        for (n2_us, start_us) in [(0, 0), (5_000_000, 100), (60_000_000, 200)] {
            let spans = forwarded(400, 100, n2_us).spans;
            let times: Vec<_> =
                spans.iter().map(|it| (it.parent, it.start_us, it.took_us)).collect();
            assert_eq!(
                times,
                [
                    (None, 0, 700),
                    (Some(0), 0, 700),
                    (Some(1), start_us, 500),
                    (Some(2), start_us, 400)
                ]
            );
        }
    }
}
