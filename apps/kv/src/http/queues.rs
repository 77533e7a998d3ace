//! The routes of [queues](crate::queue), under `/v1/queues/{namespace}`. `docs/queues.md` describes them.

use std::sync::Arc;
use std::time::Duration;

use axum::body::HttpBody;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{self, get, post};
use axum::{Extension, Json, Router};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use peer_ring::security::Rights;
use peer_ring_fronts::http::Stop;
use serde::de::{DeserializeOwned, IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use super::problem::Problem;
use super::routes::{Api, By, Route, check_origin, declared_bytes};
use crate::client::{Queue, Receive};
use crate::queue::{
    self, BATCH_MAX, BODY_BYTES_MAX, DEFAULT_GROUP, Delivery, Message, Origin, Receipt, Verdict,
};

pub(super) const PREFIX: &str = "/v1/queues/";

/// The longest wait of one request.
const WAIT_MS_MAX: u64 = 60_000;
/// The largest request that carries no messages.
const OTHER_REQUEST_BYTES_MAX: u64 = 1 << 20;
/// The largest other one. Its bodies may be escaped or in base64.
const REQUEST_BYTES_MAX: u64 = 3 * BODY_BYTES_MAX as u64;

/// A namespace and a queue.
type Names = Result<Path<(String, String)>, PathRejection>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Publish {
    #[serde(deserialize_with = "batch")]
    messages: Vec<Outgoing>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Outgoing {
    body: Option<String>,
    body_base64: Option<String>,
    #[serde(default)]
    key: String,
    #[serde(default)]
    priority: u8,
    #[serde(default)]
    delay_ms: u64,
    origin: Option<Origin>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    group: Option<String>,
    count: Option<u32>,
    visibility_ms: Option<u64>,
    #[serde(default)]
    wait_ms: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Settle {
    group: Option<String>,
    #[serde(deserialize_with = "batch")]
    receipts: Vec<String>,
    delay_ms: Option<u64>,
    visibility_ms: Option<u64>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Peek {
    group: Option<String>,
    count: Option<u32>,
    #[serde(default)]
    dead: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Redrive {
    group: Option<String>,
    count: Option<u64>,
    #[serde(default)]
    discard: bool,
}

/// Reads a list up to the element that makes it too long. An element may take a hundred times the memory of its JSON.
fn batch<'de, D: Deserializer<'de>, T: Deserialize<'de>>(list: D) -> Result<Vec<T>, D::Error> {
    struct Batch<T>(Vec<T>);
    impl<'de, T: Deserialize<'de>> Visitor<'de> for Batch<T> {
        type Value = Vec<T>;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a sequence")
        }

        fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Vec<T>, A::Error> {
            while self.0.len() <= BATCH_MAX as usize {
                let Some(element) = list.next_element()? else { return Ok(self.0) };
                self.0.push(element);
            }
            IgnoredAny.visit_seq(list).map(|_| self.0)
        }
    }
    list.deserialize_seq(Batch(Vec::new()))
}

pub(super) fn router() -> Router<Arc<Api>> {
    let route = |last: &str| format!("{PREFIX}{{namespace}}/{{queue}}{last}");
    let verdicts =
        ["ack", "nack", "extend", "reject"].into_iter().fold(Router::new(), |all, verb| {
            all.route(
                &route(&format!("/{verb}")),
                post(move |api, by, names, request| settle(api, by, names, verb, request)),
            )
        });
    verdicts
        .route(&format!("{PREFIX}{{namespace}}"), get(list))
        .route(&route(""), get(stats).put(configure).delete(delete))
        .route(&route("/messages"), get(peek).post(publish))
        .route(&route("/groups/{group}"), routing::delete(remove_group))
        .route(&route("/receive"), post(receive))
        .route(&route("/redrive"), post(redrive))
}

async fn list(
    State(api): State<Arc<Api>>,
    by: By,
    name: Result<Path<String>, PathRejection>,
) -> Response {
    api.answer(Route::Queue, 0, async {
        let Path(name) = name.or(Err(Problem::BadPath))?;
        by.require(Rights::READ, &name)?;
        Ok(reply(json!({ "queues": api.client_in(&name)?.queues().await? })))
    })
    .await
}

async fn stats(State(api): State<Arc<Api>>, by: By, names: Names) -> Response {
    api.answer(Route::Queue, 0, async {
        Ok(reply(json!(api.queue(&by, Rights::READ, names)?.stats().await?)))
    })
    .await
}

async fn configure(
    State(api): State<Arc<Api>>,
    by: By,
    names: Names,
    request: Request,
) -> Response {
    api.answer(Route::Queue, 0, async {
        let Path((namespace, queue)) = names.or(Err(Problem::BadPath))?;
        let queue = api.managed(&by, Rights::READ | Rights::WRITE, (&namespace, &queue))?;
        let settings = api.json::<queue::Settings>(request).await?;
        queue.configure(settings.clone()).await?;
        Ok(reply(json!(settings)))
    })
    .await
}

async fn delete(State(api): State<Arc<Api>>, by: By, names: Names, headers: HeaderMap) -> Response {
    api.answer(Route::Queue, 0, async {
        let Path((namespace, name)) = names.or(Err(Problem::BadPath))?;
        let queue = api.managed(&by, Rights::WRITE, (&namespace, &name))?;
        check_origin(&headers)?;
        by.audit(format_args!("DELETE {PREFIX}{namespace}/{name}"));
        queue.delete().await?;
        Ok(StatusCode::NO_CONTENT.into_response())
    })
    .await
}

async fn remove_group(
    State(api): State<Arc<Api>>,
    by: By,
    names: Result<Path<(String, String, String)>, PathRejection>,
    headers: HeaderMap,
) -> Response {
    api.answer(Route::Queue, 0, async {
        let Path((namespace, name, group)) = names.or(Err(Problem::BadPath))?;
        let queue = api.managed(&by, Rights::WRITE, (&namespace, &name))?;
        check_origin(&headers)?;
        by.audit(format_args!("DELETE {PREFIX}{namespace}/{name}/groups/{group}"));
        queue.group(&group).remove_group().await?;
        Ok(StatusCode::NO_CONTENT.into_response())
    })
    .await
}

async fn publish(State(api): State<Arc<Api>>, by: By, names: Names, request: Request) -> Response {
    api.answer(Route::Publish, declared_bytes(request.headers()).unwrap_or(0), async {
        let queue = api.queue(&by, Rights::WRITE, names)?;
        let Publish { messages } = api.json(request).await?;
        let messages: Vec<_> = messages.into_iter().map(Outgoing::message).collect::<Result<_, _>>()?;
        messages.iter().try_for_each(|it| api.limits.check_value(&it.body))?;
        let shown = |it: queue::Published| json!({ "id": it.id.to_string(), "is_duplicate": it.is_duplicate });
        Ok(reply(json!({ "published": Value::from_iter(queue.publish(messages).await?.into_iter().map(shown)) })))
    })
    .await
}

async fn receive(
    State(api): State<Arc<Api>>,
    by: By,
    Extension(Stop(mut stop)): Extension<Stop>,
    names: Names,
    request: Request,
) -> Response {
    let received = async {
        let Path((namespace, name)) = names.or(Err(Problem::BadPath))?;
        let rights = Rights::READ | Rights::WRITE;
        by.require_on(rights, &namespace, name.as_bytes())?;
        let queue = api.client_in(&namespace)?.queue(&name);
        let Wanted { group, count, visibility_ms, wait_ms } = api.json(request).await?;
        let receive = Receive {
            count: within("count", count.unwrap_or(1), 1, BATCH_MAX)?,
            visibility: visibility_ms
                .map(|ms| within("visibility_ms", ms, 1, u64::MAX))
                .transpose()?
                .map(Duration::from_millis),
            wait: Duration::from_millis(within("wait_ms", wait_ms, 0, WAIT_MS_MAX)?),
        };
        let stopped = async { _ = stop.wait_for(|stops| *stops).await };
        let may_go_on = || by.still_has_on(rights, &namespace, name.as_bytes());
        Ok(messages(in_group(queue, group).receive_until(receive, stopped, may_go_on).await?))
    };
    // The wait is no latency, so it is not timed.
    api.answer(Route::Receive, 0, std::future::ready(received.await)).await
}

async fn settle(
    State(api): State<Arc<Api>>,
    by: By,
    names: Names,
    verb: &str,
    request: Request,
) -> Response {
    api.answer(Route::Settle, 0, async {
        let queue = api.queue(&by, Rights::READ | Rights::WRITE, names)?;
        let Settle { group, receipts, delay_ms, visibility_ms } = api.json(request).await?;
        let verdict = match (verb, delay_ms, visibility_ms) {
            ("ack", None, None) => Verdict::Ack,
            ("reject", None, None) => Verdict::Reject,
            ("nack", delay_ms, None) => Verdict::Nack(delay_ms.unwrap_or(0)),
            ("extend", None, Some(ms)) => Verdict::Extend(ms),
            ("extend", None, None) => return Err(bad("extend needs visibility_ms")),
            _ => return Err(bad("delay_ms is only for nack, and visibility_ms only for extend")),
        };
        within("the number of receipts", receipts.len(), 0, BATCH_MAX as usize)?;
        let read = |text: &String| {
            text.parse::<Receipt>().map_err(|_| bad(format!("{text:.64?} is not a receipt")))
        };
        let receipts: Vec<_> = receipts.iter().map(read).collect::<Result<_, _>>()?;
        Ok(reply(json!({ "applied": in_group(queue, group).settle(&receipts, verdict).await? })))
    })
    .await
}

async fn peek(
    State(api): State<Arc<Api>>,
    by: By,
    names: Names,
    query: Result<Query<Peek>, QueryRejection>,
) -> Response {
    api.answer(Route::Queue, 0, async {
        let queue = api.queue(&by, Rights::READ, names)?;
        let Query(Peek { group, count, dead }) = query.map_err(|why| bad(why.body_text()))?;
        let count = within("count", count.unwrap_or(10), 1, BATCH_MAX)?;
        Ok(messages(in_group(queue, group).peek(count, dead).await?))
    })
    .await
}

async fn redrive(State(api): State<Arc<Api>>, by: By, names: Names, request: Request) -> Response {
    api.answer(Route::Queue, 0, async {
        let queue = api.queue(&by, Rights::READ | Rights::WRITE, names)?;
        let Redrive { group, count, discard } = api.json(request).await?;
        let (queue, count) = (in_group(queue, group), count.unwrap_or(u64::MAX));
        let count =
            if discard { queue.discard_dead(count).await } else { queue.redrive(count).await }?;
        Ok(reply(json!({ "count": count })))
    })
    .await
}

impl Api {
    fn queue(&self, by: &By, rights: Rights, names: Names) -> Result<Queue, Problem> {
        let Path((namespace, queue)) = names.or(Err(Problem::BadPath))?;
        by.require_on(rights, &namespace, queue.as_bytes())?;
        Ok(self.client_in(&namespace)?.queue(&queue))
    }

    /// A queue that is to be configured or deleted. That takes `rights` in its whole namespace, or those and `operate` on its name.
    fn managed(
        &self,
        by: &By,
        rights: Rights,
        (namespace, queue): (&str, &str),
    ) -> Result<Queue, Problem> {
        if !by.has(rights, namespace) {
            by.require_on(rights, namespace, queue.as_bytes())?;
            by.require_on(Rights::OPERATE, namespace, queue.as_bytes())?;
        }
        Ok(self.client_in(namespace)?.queue(queue))
    }

    /// Reads the body of a request. An empty one counts as `{}`.
    async fn json<T: DeserializeOwned>(&self, request: Request) -> Result<T, Problem> {
        let (parts, body) = request.into_parts();
        check_origin(&parts.headers)?;
        if parts.uri.query().is_some() {
            return Err(bad("this route takes JSON in the body, and no query"));
        }
        let is_publish = parts.uri.path().ends_with("/messages");
        let bytes_max = if is_publish { REQUEST_BYTES_MAX } else { OTHER_REQUEST_BYTES_MAX };
        let is_empty = body.is_end_stream().then_some(0);
        let bytes = self.body(declared_bytes(&parts.headers).or(is_empty), body, bytes_max).await?;
        let read = serde_json::from_slice(if bytes.is_empty() { b"{}" } else { &bytes });
        read.map_err(|why| bad(format!("the body: {:.300}", why.to_string())))
    }
}

impl Outgoing {
    fn message(self) -> Result<Message, Problem> {
        let body = match (self.body, self.body_base64) {
            (Some(text), None) => text.into(),
            (None, Some(text)) => {
                BASE64_STANDARD.decode(text).or(Err(bad("body_base64 is not base64")))?.into()
            }
            _ => return Err(bad("a message has either body or body_base64")),
        };
        let Self { key, priority, delay_ms, origin, .. } = self;
        Ok(Message { body, key: key.into(), priority, delay_ms, origin })
    }
}

fn in_group(queue: Queue, group: Option<String>) -> Queue {
    queue.group(group.as_deref().unwrap_or(DEFAULT_GROUP))
}

fn messages(all: Vec<Delivery>) -> Response {
    let one = |Delivery { receipt, body, key, priority, state }: Delivery| {
        let mut shown = json!({
            "id": receipt.id.to_string(),
            "receipt": receipt.to_string(),
            "deliveries": receipt.delivery,
            "published_at_ms": receipt.id.stamp.wall().0,
            "priority": priority,
            "state": state.as_str(),
        });
        if let queue::State::Delayed(until) | queue::State::Leased(until) = state {
            shown["until_ms"] = until.0.into();
        }
        [("key", key), ("body", body)]
            .iter()
            .for_each(|(name, bytes)| add_bytes(&mut shown, name, bytes));
        shown
    };
    reply(json!({ "messages": Value::from_iter(all.into_iter().map(one)) }))
}

/// Adds a field with a text, or the field `NAME_base64` if the bytes are not UTF-8.
fn add_bytes(object: &mut Value, name: &str, bytes: &Bytes) {
    match str::from_utf8(bytes) {
        Ok(text) => object[name] = text.into(),
        Err(_) => object[format!("{name}_base64")] = BASE64_STANDARD.encode(bytes).into(),
    }
}

fn within<T: PartialOrd + std::fmt::Display>(
    name: &str,
    given: T,
    min: T,
    max: T,
) -> Result<T, Problem> {
    match given {
        _ if given < min => Err(bad(format!("{name} must be at least {min}"))),
        _ if given > max => Err(bad(format!("{name} must be at most {max}"))),
        _ => Ok(given),
    }
}

fn reply(body: Value) -> Response {
    Json(body).into_response()
}

fn bad(why: impl Into<String>) -> Problem {
    Problem::Queue(queue::Refusal::Invalid(why.into()).into())
}
