//! Server-sent events: messages and updates as JSON, one for each event.

use std::convert::Infallible;
use std::fmt::Write;
use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine};
use futures::{FutureExt, Stream, StreamExt, stream};
use peer_ring_kv::history::{self, Update};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::problem::Problem;
use crate::message::{Delivery, Message};
use crate::watch::WatchEvent;

/// A quiet stream has a comment so often. Proxies then keep it open, and a client that is gone is noticed.
const COMMENT_EVERY: Duration = Duration::from_secs(15);
/// Events that are ready are sent together, up to about this size.
const CHUNK_BYTES: usize = 32 << 10;
/// A multiple of three, so that base64 pads only the last piece.
const PIECE_BYTES: usize = 24 << 10;
/// It tells a browser to reconnect after a second.
const OPENING: &str = "retry: 1000\n\n";

/// What is sent as an event.
pub(super) trait AsEvent {
    /// Writes the event, or its beginning if it is large.
    fn write(self, into: &mut String) -> Option<Unfinished>;
}

/// A large message, which is encoded in pieces as its client reads. So its subscribers share one copy, however slow they are.
pub(super) struct Unfinished {
    message: Message,
    is_text: bool,
    /// The bytes of its content that were written.
    written: usize,
}

/// Streams `events` while the client `is_allowed` to have them. An error is the last event, of the type `end`.
pub(super) fn respond<T: AsEvent + Send, E: Into<Problem> + Send>(
    events: impl Stream<Item = Result<T, E>> + Send + Unpin + 'static,
    is_allowed: impl Fn() -> bool + Send + 'static,
) -> Response {
    let chunks = stream::unfold(Some((events, is_allowed, None)), |state| async {
        let (mut events, is_allowed, unfinished): (_, _, Option<Unfinished>) = state?;
        if let Some(unfinished) = unfinished {
            // A client that keeps up would never let the thread's other tasks run.
            tokio::task::consume_budget().await;
            let (text, unfinished) = unfinished.next_piece();
            return Some((text, Some((events, is_allowed, unfinished))));
        }
        let first = match timeout(COMMENT_EVERY, events.next()).await {
            Ok(event) => Some(event?),
            Err(_) => None,
        };
        let mut text = String::from(if first.is_none() { ":\n\n" } else { "" });
        let mut next = if is_allowed() {
            first.map(|it| it.map_err(Into::into))
        } else {
            Some(Err(Problem::NoRight))
        };
        while let Some(event) = next {
            match event {
                Ok(event) => {
                    if let unfinished @ Some(_) = event.write(&mut text) {
                        return Some((text, Some((events, is_allowed, unfinished))));
                    }
                }
                Err(problem) => {
                    write_event(&mut text, "end", &problem.into_error().json());
                    return Some((text, None));
                }
            }
            let ready = (text.len() < CHUNK_BYTES)
                .then(|| events.next().now_or_never())
                .flatten()
                .flatten();
            next = ready.map(|it| it.map_err(Into::into));
        }
        Some((text, Some((events, is_allowed, None))))
    });
    let body = stream::iter([OPENING.to_owned()]).chain(chunks).map(Ok::<_, Infallible>);
    let headers = [
        ("content-type", "text/event-stream"),
        ("cache-control", "no-store"),
        ("x-accel-buffering", "no"),
    ];
    (headers, Body::from_stream(body)).into_response()
}

impl AsEvent for Delivery {
    fn write(self, into: &mut String) -> Option<Unfinished> {
        let mut data = json!({});
        if self.is_gap() {
            write_event(into, "gap", &data);
            return None;
        }
        add_bytes(&mut data, "topic", self.message.topic());
        self.pattern.iter().for_each(|pattern| add_bytes(&mut data, "pattern", pattern));
        let payload = self.message.payload();
        if payload.len() <= PIECE_BYTES {
            add_bytes(&mut data, "data", payload);
            write_event(into, "message", &data);
            return None;
        }
        let (fields, is_text) = (data.to_string(), str::from_utf8(payload).is_ok());
        let (fields, name) =
            (&fields[..fields.len() - 1], if is_text { "data" } else { "data_base64" });
        // Appending can fail only for lack of memory.
        let _ = write!(into, "event: message\ndata: {fields},\"{name}\":\"");
        Some(Unfinished { message: self.message, is_text, written: 0 })
    }
}

impl Unfinished {
    fn next_piece(self) -> (String, Option<Self>) {
        let rest = &self.message.payload()[self.written..];
        let piece = &rest[..rest.len().min(PIECE_BYTES)];
        let (mut text, bytes) = match piece.utf8_chunks().next().filter(|_| self.is_text) {
            // A character that the piece cuts is left to the next.
            Some(whole) => {
                let quoted = Value::from(whole.valid()).to_string();
                (quoted[1..quoted.len() - 1].to_owned(), whole.valid().len())
            }
            None => (BASE64_STANDARD.encode(piece), piece.len()),
        };
        if bytes < rest.len() {
            return (text, Some(Self { written: self.written + bytes, ..self }));
        }
        text.push_str("\"}\n\n");
        (text, None)
    }
}

impl AsEvent for WatchEvent {
    fn write(self, into: &mut String) -> Option<Unfinished> {
        // Appending can fail only for lack of memory.
        let _ = writeln!(into, "id: {}", self.cursor());
        match self {
            Self::Progress(cursor) => {
                write_event(into, "progress", &json!({ "cursor": cursor.to_string() }))
            }
            Self::Update {
                stamp,
                update: Update { key, events, value, version, expires, .. },
                ..
            } => {
                let mut data = json!({
                    "stamp": format!("{:016x}", stamp.0),
                    "events": events.iter().map(|it| it.as_str()).collect::<Vec<_>>(),
                    "version": format!("{:016x}-{}", version.stamp.0, version.node),
                    "expires": expires.map(|at| at.0),
                    "exists": value != history::Value::Absent,
                });
                add_bytes(&mut data, "key", &key);
                match value {
                    history::Value::Absent => {}
                    history::Value::Bytes(value) => add_bytes(&mut data, "value", &value),
                    history::Value::Omitted(bytes) => data["value_bytes"] = bytes.into(),
                }
                write_event(into, "update", &data);
            }
        }
        None
    }
}

/// Adds a field with a text, or the field `NAME_base64` if the bytes are not UTF-8.
pub(super) fn add_bytes(object: &mut Value, name: &str, bytes: &[u8]) {
    match str::from_utf8(bytes) {
        Ok(text) => object[name] = text.into(),
        Err(_) => object[format!("{name}_base64")] = BASE64_STANDARD.encode(bytes).into(),
    }
}

fn write_event(into: &mut String, kind: &str, data: &Value) {
    // Appending can fail only for lack of memory.
    let _ = write!(into, "event: {kind}\ndata: {data}\n\n");
}
