//! The routes, and how a replication factor and a quorum count become a plan.

use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use peer_ring::core::app::Kind;
use peer_ring::{Failure, Handle, PeerState, Seat};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Options;
use crate::commands::STORE;
use crate::placement::position;
use crate::registry::{Command, Registry, parse};

struct Server {
    node: Handle<Registry>,
    options: Options,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Counts {
    replication_factor: Option<i64>,
    quorum_count: Option<i64>,
    strict: Option<bool>,
}

#[derive(Deserialize)]
struct Execute {
    namespace: String,
    command: String,
    key: String,
    #[serde(default)]
    payload: Value,
    #[serde(default)]
    opts: Counts,
}

/// An error response: its status, its code, and its message.
struct Problem(StatusCode, &'static str, String);

type Shared = State<Arc<Server>>;
type Answer = Result<Response, Problem>;

pub fn routes(node: Handle<Registry>, options: Options) -> Router {
    Router::new()
        .route("/kv", post(set))
        .route("/kv/{key}", get(read).delete(delete))
        .route("/execute", post(execute))
        .route("/owners/{key}", get(owners))
        .with_state(Arc::new(Server { node: node.clone(), options }))
        .merge(peer_ring::admin::router(node))
        .layer(axum::middleware::map_response(as_problem))
}

async fn set(State(server): Shared, Query(counts): Query<Counts>, body: Bytes) -> Answer {
    let body = parse(body).map_err(Problem::bad)?;
    let key = body["key"].as_str().ok_or(Problem::bad("key must be a string"))?;
    Ok(as_json(StatusCode::CREATED, server.run((STORE, "set"), key, &body, counts).await?))
}

async fn read(
    State(server): Shared,
    Path(key): Path<String>,
    Query(counts): Query<Counts>,
) -> Answer {
    Ok(match server.run((STORE, "get"), &key, &Value::Null, counts).await?.get("value") {
        None => ().into_response(),
        Some(Value::String(text)) => text.clone().into_response(),
        Some(value) => as_json(StatusCode::OK, value),
    })
}

async fn delete(
    State(server): Shared,
    Path(key): Path<String>,
    Query(counts): Query<Counts>,
) -> Answer {
    server.run((STORE, "delete"), &key, &Value::Null, counts).await.map(|_| ().into_response())
}

async fn execute(State(server): Shared, body: Bytes) -> Answer {
    let Execute { namespace, command, key, payload, opts } =
        serde_json::from_slice(&body).map_err(Problem::bad)?;
    Ok(as_json(StatusCode::OK, server.run((&namespace, &command), &key, &payload, opts).await?))
}

async fn owners(State(server): Shared, Path(key): Path<String>) -> Answer {
    let ring = server.node.view().ring.clone().ok_or(server.failed(&Failure::NotReady))?;
    let owners = ring.owners(ring.partition(position(&key, ring.partitions())), ring.replicas());
    let owners = owners.iter().filter_map(|seat| Some(ring.member(*seat)?.address.to_string()));
    Ok(as_json(StatusCode::OK, owners.collect::<Value>()))
}

impl Server {
    async fn run(
        &self,
        name: (&str, &str),
        key: &str,
        payload: &Value,
        counts: Counts,
    ) -> Result<Value, Problem> {
        let Self { node, options } = self;
        let name = (name.0.to_owned(), name.1.to_owned());
        let handler = node
            .app()
            .find(&name)
            .map_err(|why| Problem(StatusCode::NOT_FOUND, "ERR_COMMAND", why))?;
        let factor =
            count("replicationFactor", counts.replication_factor, options.replication_factor)?;
        let quorum = count("quorumCount", counts.quorum_count, options.quorum_count)?;
        let view = node.view();
        let ring = view.ring.as_ref().ok_or_else(|| self.failed(&Failure::NotReady))?;
        let position = position(key, ring.partitions());
        let owners = ring.owners(ring.partition(position), ring.replicas());
        let is_up = |seat: &Seat| {
            *seat == node.name().seat() || view.health.state(*seat) == PeerState::Alive
        };
        let up: Vec<_> = (1..)
            .zip(owners)
            .filter(|(_, seat)| is_up(seat))
            .map(|(place, _)| place)
            .take(factor)
            .collect();

        let (replicas, quorum) = if handler.kind == Kind::Change {
            // All changes of a key must name the same replicas.
            (ring.replicas().into(), 1)
        } else if !counts.strict.unwrap_or(options.strict) {
            // The next owners stand in for those that are down. Majorities make each read meet each write.
            (up.last().copied().unwrap_or(owners.len()), quorum.min(up.len()).max(up.len() / 2 + 1))
        } else if quorum <= factor && factor <= owners.len() {
            (factor, quorum)
        } else {
            let why = format!(
                "quorumCount {quorum} exceeds replicationFactor {factor}, or that exceeds the {} owners",
                owners.len()
            );
            return Err(Problem(StatusCode::INTERNAL_SERVER_ERROR, "ERR_QUORUM", why));
        };
        let (key, payload, now, position) =
            (key.to_owned(), payload.to_string(), node.wall().0, position.position());
        let command = Command {
            name,
            key,
            payload,
            now,
            position,
            replicas: replicas as u8,
            quorum: quorum as u8,
        };
        node.ask(command)
            .await
            .map_err(|failure| self.failed(&failure))?
            .and_then(parse)
            .map_err(Problem::bad)
    }

    fn failed(&self, failure: &Failure) -> Problem {
        let late = format!("Request did not finish within {}ms", self.options.request_timeout);
        match failure {
            Failure::TimedOut { .. } => Problem(StatusCode::INTERNAL_SERVER_ERROR, "10", late),
            failure => {
                Problem(StatusCode::INTERNAL_SERVER_ERROR, failure.code(), failure.to_string())
            }
        }
    }
}

fn count(name: &str, given: Option<i64>, default: u8) -> Result<usize, Problem> {
    let count = usize::try_from(given.unwrap_or(default.into())).ok().filter(|count| *count > 0);
    count.ok_or_else(|| {
        Problem(
            StatusCode::INTERNAL_SERVER_ERROR,
            "ERR_ASSERTION",
            format!("{name} must be greater than 0"),
        )
    })
}

fn as_json(status: StatusCode, body: impl ToString) -> Response {
    (status, [(header::CONTENT_TYPE, "application/json; charset=utf-8")], body.to_string())
        .into_response()
}

/// Gives the errors of axum itself the same form.
async fn as_problem(response: Response) -> Response {
    let (status, kind) = (response.status(), response.headers().get("content-type"));
    if !status.is_client_error()
        || kind.is_some_and(|it| it.as_bytes().starts_with(b"application/json"))
    {
        return response;
    }
    let text = axum::body::to_bytes(response.into_body(), 1_024).await.unwrap_or_default();
    let text = str::from_utf8(&text).ok().filter(|it| !it.is_empty()).or(status.canonical_reason());
    Problem(status, "ERR_REQUEST", text.unwrap_or_default().to_owned()).into_response()
}

impl Problem {
    fn bad(why: impl ToString) -> Self {
        Self(StatusCode::BAD_REQUEST, "ERR_REQUEST", why.to_string())
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let Self(status, code, message) = self;
        let (number, error, message) =
            (status.as_u16(), json!(status.canonical_reason()), json!(message));
        // Written by hand for the order of its fields.
        as_json(
            status,
            format_args!(
                r#"{{"statusCode":{number},"code":"{code}","error":{error},"message":{message}}}"#
            ),
        )
    }
}
