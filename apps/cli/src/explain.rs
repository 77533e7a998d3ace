//! `peer-ring explain`: runs one request, and shows its way through the cluster.

use std::fmt::Write;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use peer_ring::admin::api::ErrorDetail;
use peer_ring::trace::{Span, SpanKind, Trace};
use serde::Deserialize;

use crate::exit::{CommandFailure, Exit, say};
use crate::http::{NodeAnswer, segment};
use crate::table::{Alignment, TextTable};
use crate::whom::{NodeQueryArgs, read, runtime};

/// The width of the bars, in characters.
const BAR: u64 = 24;

/// Runs one request, and shows who was asked and who answered when.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The request is real: `set` and `del` change the key. The command waits up to a second for owners
whose answer was not needed, and exits with 1 if the request fails.

Examples:
  peer-ring explain get greeting
  peer-ring explain set greeting hello --namespace sessions --address host-b:7501")]
pub struct ExplainArgs {
    #[command(subcommand)]
    request: Request,
}

#[derive(Clone, Debug, Subcommand)]
enum Request {
    /// Reads a key.
    Get(KeyArgs),
    /// Writes a value.
    Set {
        #[command(flatten)]
        key: KeyArgs,
        /// The value.
        value: String,
    },
    /// Deletes a key.
    Del(KeyArgs),
}

#[derive(Clone, Debug, Args)]
struct KeyArgs {
    /// The key.
    key: String,
    /// The namespace.
    #[arg(long, value_name = "NAME", default_value = "default")]
    namespace: String,
    #[command(flatten)]
    node: NodeQueryArgs,
}

#[derive(Deserialize)]
struct Explained {
    error: Option<ErrorDetail>,
    traces: Vec<Trace>,
}

/// Runs the request, and prints its traces.
///
/// # Errors
/// The node does not respond, or the request fails.
pub fn explain(ExplainArgs { request }: &ExplainArgs) -> Result<Exit, CommandFailure> {
    let (method, KeyArgs { key, namespace, node }, value, done) = match request {
        Request::Get(key) => ("GET", key, "", "found"),
        Request::Set { key, value } => ("PUT", key, value.as_str(), "written"),
        Request::Del(key) => ("DELETE", key, "", "deleted"),
    };
    let path = format!("/v1/kv/{}?key={}&explain", segment(namespace), segment(key));
    let answer = runtime()?.block_on(node.whom.client().binary(method, &path, value.as_bytes()));
    let text = |it: NodeAnswer<bytes::Bytes>| NodeAnswer {
        status: it.status,
        body: String::from_utf8_lossy(&it.body).into_owned(),
    };
    let body = node.whom.body(&path, answer.map(text))?;
    let Explained { error, traces } = read(&body)?;
    if node.json {
        say(body);
    } else {
        say(format_args!("{key}: {}", error.as_ref().map_or(done, |error| &error.message)));
        traces.iter().for_each(|trace| say(in_words(trace)));
        if traces.is_empty() {
            say(
                "There is no trace: a cache has answered, or the node follows too many other requests.",
            );
        }
    }
    match error.filter(|error| error.code != "not_found") {
        Some(error) => Err(anyhow!("{}", error.message).into()),
        None => Ok(Exit::Ok),
    }
}

fn in_words(trace: &Trace) -> String {
    let Trace { epoch, partition, preference, primary, targets, spans, .. } = trace;
    let (owners, fallbacks) = preference.split_at(trace.owners.min(preference.len()));
    let mut text = format!(
        "ring {epoch}, partition {partition}: owners {}; primary {primary}",
        owners.join(", ")
    );
    for (what, names) in [("fallbacks", fallbacks), ("moves to", targets)] {
        if !names.is_empty() {
            write!(text, "; {what} {}", names.join(", ")).expect("a string takes any text");
        }
    }
    let finding = trace
        .slowest
        .as_ref()
        .map_or("No node was slow.".to_owned(), |it| format!("Slowest: {}.", it.text));
    format!("{text}\n\n{}\n{finding}", table(spans))
}

fn table(spans: &[Span]) -> TextTable<6> {
    use Alignment::{Left, Right};
    let mut table = TextTable::new([
        ("WHAT", Left),
        ("START", Right),
        ("TOOK", Right),
        ("AT PEER", Right),
        ("", Left),
        ("OUTCOME", Left),
    ]);
    let all_us = spans.iter().map(|span| span.start_us + span.took_us).max().unwrap_or(0).max(1);
    let time = |us| {
        format!("{:.1?}", Duration::from_micros(us)).replace(".0µs", "µs").replace("0.0ns", "0")
    };
    for (at, span) in spans.iter().enumerate().filter(|(_, span)| span.kind != SpanKind::Served) {
        let served = spans.get(at + 1).filter(|next| next.kind == SpanKind::Served);
        let depth = std::iter::successors(span.parent, |at| spans.get(*at)?.parent)
            .take(spans.len())
            .count();
        let indent = "  ".repeat(depth.div_ceil(2));
        let peer = span.peer.as_ref().map(|peer| format!(" -> {peer}")).unwrap_or_default();
        let from = (span.start_us * BAR / all_us).min(BAR - 1);
        let length = (span.took_us * BAR / all_us).clamp(1, BAR - from);
        table.row([
            format!("{indent}{}{peer}: {}", span.node, span.name),
            time(span.start_us),
            time(span.took_us),
            served.map(|served| time(served.took_us)).unwrap_or_default(),
            (0..BAR)
                .map(|at| if (from..from + length).contains(&at) { '#' } else { '.' })
                .collect(),
            span.outcome.clone(),
        ]);
        let of = served.unwrap_or(span);
        for note in &of.notes {
            let (what, none) = (format!("{indent}  {} {}", of.node, note.text), String::new);
            table.row([what, time(note.at_us), none(), none(), none(), none()]);
        }
    }
    table
}
