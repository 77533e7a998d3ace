//! Describes a run as text: its requests, faults and outcomes in time order.

use std::fmt::Write;
use std::time::Duration;

use peer_ring_core::peer::Lane;

use crate::run::{self, Watched};
use crate::schedule::span::Span as Shown;
use crate::story::names::{self, client};
use crate::story::{Fate, Message, Span, SpanKind, Story, Violation};
use crate::subject::journal::{Entry, Outcome};
use crate::subject::plan::Plan;
use crate::subject::{EntryOf, Subject};
use crate::world::time::{Moment, Time};

/// The maximum number of steps listed. The earliest are omitted, because the steps just before the
/// violation matter most.
const STEPS_MAX: usize = 200;

/// What happened, and when.
type Steps = Vec<(Moment, String)>;

/// Runs a plan and describes the run.
#[must_use]
pub fn explain<S: Subject>(subject: &S, plan: &Plan<S>) -> String {
    let (watched, story) = run::record(subject, plan);
    tell(subject, plan, &watched, &story)
}

/// Describes a recorded run.
#[must_use]
pub fn tell<S: Subject>(
    subject: &S,
    plan: &Plan<S>,
    watched: &Watched<S>,
    story: &Story,
) -> String {
    let mut text = heading(subject, plan);
    let mut steps = Steps::new();
    for entry in watched.journal.entries() {
        tell_call(subject, entry, &mut steps);
    }
    for span in &story.spans {
        tell_span(span, story, plan.heal, &mut steps);
    }
    for message in story.messages.iter().filter(|message| moves_it(message, story)) {
        let (from, to) = (story.name(message.from), story.name(message.to));
        let lost = match message.fate {
            Fate::Arrived { .. } => "",
            Fate::Lost => ", which is lost",
            Fate::Unsent => ", which cannot be sent",
        };
        let partition = message.partition.unwrap_or_default();
        let step = format!("{from} to {to}, partition {partition}: {}{lost}", message.label);
        steps.push((before(message.sent), step));
    }
    if plan.heal <= watched.end.at {
        steps.push((before(plan.heal), "all faults are over".to_owned()));
    }
    steps.sort_by_key(|(moment, _)| (moment.at, moment.event));
    let left_out = steps.len().saturating_sub(STEPS_MAX);
    if left_out > 0 {
        let _ = writeln!(text, "  ({left_out} steps before these are left out)");
    }
    for (moment, step) in &steps[left_out..] {
        let _ = writeln!(text, "{:>12}  {step}", moment.at.to_string());
    }
    text + &verdict(story)
}

fn heading<S: Subject>(subject: &S, plan: &Plan<S>) -> String {
    let (name, cluster) = (subject.name(), &plan.cluster);
    let settings = plan.settings.to_string();
    let space = if settings.is_empty() { "" } else { " " };
    let later = match cluster.spares.len() {
        0 => String::new(),
        later => format!(", of which {later} may come later"),
    };
    let (nodes, seed) = (cluster.nodes, plan.seed);
    format!("{name} {settings}{space}on {nodes} nodes{later}, seed {seed}\n\n")
}

/// Describes the violation and the owners of the affected data.
fn verdict(story: &Story) -> String {
    let Some(violation) = &story.violation else {
        return "\nAll promises were kept.\n".to_owned();
    };
    let Violation { class, checker, claim, .. } = violation;
    let mut text = format!("\nBroken, as seen at {}: {class}: {checker}\n", story.end);
    if !claim.is_empty() {
        let _ = writeln!(text, "  Promised: {claim}.");
    }
    let owners = story.owners_in_words(Time::ZERO, story.end);
    for line in violation.text.lines().chain(owners.iter().map(String::as_str)) {
        let _ = writeln!(text, "  {line}");
    }
    text
}

fn before(at: Time) -> Moment {
    Moment { event: 0, at }
}

fn tell_call<S: Subject>(subject: &S, entry: &EntryOf<S>, steps: &mut Steps) {
    let Entry { id, node, call, invoked, outcome, .. } = entry;
    let (who, number) = (client(entry.client), names::call(*id));
    let call = subject.write_call(call);
    let asked = match outcome {
        Outcome::Unknown => ", and never learns what came of it",
        Outcome::Failed { failure: None, .. } => ", which is down",
        Outcome::Done { .. } | Outcome::Failed { failure: Some(_), .. } => "",
    };
    steps.push((*invoked, format!("{who} asks {node}: {call}  ({number}){asked}")));
    let answer = match outcome {
        Outcome::Done { returned, reply, .. } => Some((*returned, subject.write_reply(reply))),
        Outcome::Failed { returned, failure: Some(failure) } => {
            Some((*returned, format!("refused, {failure}")))
        }
        Outcome::Unknown | Outcome::Failed { failure: None, .. } => None,
    };
    if let Some((returned, answer)) = answer {
        let took = Shown(rounded(returned.at.since(invoked.at)));
        let step = format!("{node} answers {who}: {answer}  ({number}, after {took})");
        steps.push((returned, step));
    }
}

fn tell_span(span: &Span, story: &Story, heal: Time, steps: &mut Steps) {
    let Span { kind, text, begin, end } = span;
    let name = kind.node().map(|node| story.name(node)).unwrap_or_default();
    let (begins, ends) = match kind {
        SpanKind::Fault(id) => {
            (format!("fault #{id} begins: {text}"), format!("fault #{id} is over: {text}"))
        }
        SpanKind::Down(_) => (format!("{name} is {text}"), format!("{name} is up")),
        SpanKind::Paused(_) => (format!("{name} is paused"), format!("{name} goes on")),
        SpanKind::Recovering(_) => (format!("{name} is {text}"), format!("{name} has recovered")),
        SpanKind::Ring(_) => (format!("{name} knows {text}"), String::new()),
        SpanKind::Moment(_) => (format!("{name}: {text}"), String::new()),
    };
    steps.push((before(*begin), begins));
    let is_healed = matches!(kind, SpanKind::Fault(_)) && end.is_some_and(|end| end >= heal);
    if let Some(end) = end.filter(|end| end > begin && !is_healed && !ends.is_empty()) {
        steps.push((before(end), ends));
    }
}

/// Whether a message transfers the affected data between owners.
fn moves_it(message: &Message, story: &Story) -> bool {
    let partitions = story.violation.as_ref().map(|violation| &violation.partitions);
    let is_about_it = |partition| partitions.is_some_and(|about| about.contains(&partition));
    message.lane == Lane::Background && message.partition.is_some_and(is_about_it)
}

fn rounded(span: Duration) -> Duration {
    Duration::from_micros(u64::try_from(span.as_micros()).unwrap_or(u64::MAX))
}
