//! The HTTP front: publishing, and subscriptions and watches as server-sent events.
//!
//! | route under `/v1/pubsub` | what it does |
//! |---|---|
//! | `POST /topics/{topic}` | publishes the body |
//! | `GET /topics/{topic}` | subscribes to one topic |
//! | `GET /messages?topic=&pattern=` | subscribes to several topics and patterns |
//! | `GET /topics` | lists the topics and patterns that have subscribers |
//! | `GET /watch/{namespace}?key=` or `?prefix=`, `&after=&values=` | watches keys |
//! | `GET /chat` | a page that uses the first two |

mod events;
mod problem;

use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{Html, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use peer_ring::security::{OWN_KEYS, Rights};
use peer_ring_core::hlc::Stamp;
use peer_ring_fronts::read_body;
use peer_ring_kv::Namespace;
use peer_ring_kv::fronts::Requester;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::beginning;
use crate::hub::service::NAME;
use crate::message::{Filter, Refusal};
use crate::node::PubSub;
use crate::watch::{Watch, WatchError};
use problem::Problem;

const TOPICS: &str = "/v1/pubsub/topics/";
const WATCH: &str = "/v1/pubsub/watch/";
const BODY_WITHIN: Duration = Duration::from_secs(30);

pub(super) fn router(pubsub: PubSub) -> Router {
    Router::new()
        .route("/v1/pubsub/topics/{*topic}", get(of_topic).post(publish))
        .route("/v1/pubsub/topics", get(list))
        .route("/v1/pubsub/messages", get(of_filters))
        .route("/v1/pubsub/watch/{namespace}", get(watch))
        .route("/v1/pubsub/chat", get(async || Html(include_str!("../../chat.html"))))
        .with_state(pubsub)
}

async fn publish(
    State(pubsub): State<PubSub>,
    Extension(by): Extension<Requester>,
    uri: Uri,
    body: Body,
) -> Result<Json<Value>, Problem> {
    let topic = after(TOPICS, &uri);
    by.require_on(Rights::WRITE, NAME, &topic)?;
    parameters(&uri, &[])?;
    let bytes_max = pubsub.0.settings.message_bytes_max;
    let body = read_body(body, bytes_max, BODY_WITHIN).await.map_err(|it| match it.status {
        StatusCode::PAYLOAD_TOO_LARGE => Refusal::TooLarge(bytes_max).into(),
        _ => Problem::NoBody,
    })?;
    Ok(Json(json!({ "receivers": pubsub.publish(topic, body).await? })))
}

async fn list(
    State(pubsub): State<PubSub>,
    Extension(by): Extension<Requester>,
    uri: Uri,
) -> Result<Json<Value>, Problem> {
    by.require(Rights::READ, NAME)?;
    parameters(&uri, &[])?;
    let shown = |(filter, count): (Filter, u64)| {
        let mut shown = json!({ "subscribers": count });
        events::add_bytes(
            &mut shown,
            if filter.is_pattern { "pattern" } else { "topic" },
            &filter.name,
        );
        shown
    };
    Ok(Json(json!({ "topics": pubsub.topics().into_iter().map(shown).collect::<Vec<_>>() })))
}

async fn of_topic(
    State(pubsub): State<PubSub>,
    Extension(by): Extension<Requester>,
    uri: Uri,
) -> Result<Response, Problem> {
    parameters(&uri, &[])?;
    subscribe(&pubsub, by, vec![Filter::topic(after(TOPICS, &uri))]).await
}

async fn of_filters(
    State(pubsub): State<PubSub>,
    Extension(by): Extension<Requester>,
    uri: Uri,
) -> Result<Response, Problem> {
    let filter = |(name, value)| Filter { is_pattern: name == "pattern", ..Filter::topic(value) };
    let filters: Vec<_> =
        parameters(&uri, &["topic", "pattern"])?.into_iter().map(filter).collect();
    if filters.is_empty() {
        return Err(Problem::bad("give at least one topic or pattern"));
    }
    subscribe(&pubsub, by, filters).await
}

async fn subscribe(
    pubsub: &PubSub,
    by: Requester,
    filters: Vec<Filter>,
) -> Result<Response, Problem> {
    let names = Vec::from_iter(filters.iter().map(|it| beginning(&it.name, it.is_pattern)));
    names.iter().try_for_each(|name| by.require_on(Rights::READ, NAME, name))?;
    let mut subscription = pubsub.subscribe(filters).await?;
    subscription.report_gaps();
    let is_allowed = move || {
        by.still_has(Rights::READ, NAME)
            || names.iter().all(|name| by.still_has_on(Rights::READ, NAME, name))
    };
    Ok(events::respond(subscription, is_allowed))
}

async fn watch(
    State(pubsub): State<PubSub>,
    Extension(by): Extension<Requester>,
    headers: HeaderMap,
    uri: Uri,
) -> Result<Response, Problem> {
    let name = String::from_utf8_lossy(&after(WATCH, &uri)).into_owned();
    let given = parameters(&uri, &["key", "prefix", "after", "values"])?;
    let one = |name: &str| match given.iter().filter(|it| it.0 == name).collect::<Vec<_>>()[..] {
        [] => Ok(None),
        [(_, value)] => Ok(Some(value.clone())),
        _ => Err(Problem::bad(format!("{name}: it is given twice"))),
    };
    let (key, prefix) = (one("key")?, one("prefix")?);
    // A prefix that takes in the keys of queues needs the right on all keys.
    let is_narrow =
        |it: &Vec<u8>| it.len() >= OWN_KEYS.len() || !OWN_KEYS.as_bytes().starts_with(it);
    let keys = key.clone().or(prefix.clone().filter(is_narrow)).unwrap_or_default();
    by.require_on(Rights::READ, NAME, &keys)?;
    by.require_on(Rights::READ, &name, &keys)?;
    let namespace = find(&pubsub, &name)?;
    let watch = match (key, prefix) {
        (Some(key), None) => Watch::key(key),
        (None, Some(prefix)) => Watch::prefix(prefix),
        _ => {
            return Err(Problem::bad(
                "give either a key or a prefix; an empty prefix stands for all keys",
            ));
        }
    };
    let mut watch = match one("values")?.as_deref() {
        None | Some(b"true") => watch.within(namespace),
        Some(b"false") => watch.within(namespace).without_values(),
        Some(_) => return Err(Problem::bad("values: give true or false")),
    };
    // A browser reconnects with the same address, and the id of its last event.
    let resumed = headers.get("last-event-id").map(|it| it.as_bytes().to_vec());
    if let Some(text) = resumed.filter(|it| !it.is_empty()).or(one("after")?) {
        let text = String::from_utf8_lossy(&text);
        watch.after = Some(match (text.parse(), stamp_of(&text)) {
            (Ok(cursor), _) => cursor,
            (_, Some(stamp)) => pubsub.cursor_after(&watch, stamp).await?,
            _ => {
                return Err(Problem::bad("after: give the id of an event, or a peer-ring-version"));
            }
        });
    }
    let is_allowed =
        move || [NAME, &name].into_iter().all(|it| by.still_has_on(Rights::READ, it, &keys));
    Ok(events::respond(pubsub.watch(watch).await?, is_allowed))
}

fn find(pubsub: &PubSub, name: &str) -> Result<Namespace, Problem> {
    let handle = &pubsub.0.handle;
    let find = || handle.current_app().namespaces().find(name);
    // A node that is starting or cut off may not know that it exists.
    if handle.view().ring.is_none() || find().is_none() && handle.can_serve().is_err() {
        return Err(WatchError::Unanswered(peer_ring::Failure::NotReady).into());
    }
    find().ok_or_else(|| Problem::NoNamespace(name.to_owned()))
}

/// The stamp in a version or an entity tag.
fn stamp_of(text: &str) -> Option<Stamp> {
    let parts: Vec<_> = text.trim_matches('"').split('-').collect();
    let is_number = |part: &&str| part.len() == 16 && part.bytes().all(|it| it.is_ascii_hexdigit());
    let is_version = matches!(parts.len(), 2 | 3) && parts.iter().all(is_number);
    u64::from_str_radix(parts[0], 16).ok().filter(|_| is_version).map(Stamp)
}

/// The rest of a path, decoded.
fn after(beginning: &str, uri: &Uri) -> Vec<u8> {
    percent_decode_str(&uri.path()[beginning.len()..]).collect()
}

/// The parameters of a query, which may be any bytes.
fn parameters<'u>(uri: &'u Uri, known: &[&str]) -> Result<Vec<(&'u str, Vec<u8>)>, Problem> {
    let pairs = uri.query().unwrap_or_default().split('&').filter(|it| !it.is_empty());
    let read = |pair: &'u str| match pair.split_once('=').unwrap_or((pair, "")) {
        (name, value) if known.contains(&name) => {
            Ok((name, percent_decode_str(&value.replace('+', " ")).collect()))
        }
        _ if known.is_empty() => {
            Err(Problem::bad("this route has no parameters; write a ? in a topic as %3F"))
        }
        (name, _) => {
            Err(Problem::bad(format!("{name:.64}: the parameters are {}", known.join(", "))))
        }
    };
    pairs.map(read).collect()
}
