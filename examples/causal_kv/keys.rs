//! `/kvs/{key}`: a client's causal metadata is the token of a session.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{Method, StatusCode};
use axum::routing::get;
use axum::{Json, Router};
use peer_ring::Key;
use peer_ring_kv::client::{KvClient, Session};
use peer_ring_kv::{Rejection, Ttl, Unserved};
use serde_json::{Value, json};

use crate::shards::Shards;
use crate::{Answer, Problem, Server, parse};

const KEY_CHARACTERS_MAX: usize = 50;

pub fn routes() -> Router<Arc<Server>> {
    Router::new().route("/kvs/{key}", get(serve).put(serve).delete(serve))
}

async fn serve(
    State(server): State<Arc<Server>>,
    method: Method,
    Path(key): Path<String>,
    body: Bytes,
) -> Answer {
    let body = parse(&body)?;
    let value = body.get("value");
    if method == Method::PUT && value.is_none() {
        return Err(Problem::bad("PUT request does not specify a value"));
    }
    if method == Method::PUT && key.chars().count() > KEY_CHARACTERS_MAX {
        return Err(Problem::bad("Key is too long"));
    }
    let (store, session) =
        (KvClient::new(server.node.clone()), &mut session(&body["causal-metadata"])?);
    let shard = Shards::of(&server.node)?.id_of_key(Key::from(&key));
    // Every verb reads first, since its status says whether the key had a value.
    let found = match store.get_in(session, key.clone()).await {
        // The session has given up on that write, and no later request could find it.
        Err(Unserved::Rejected(Rejection::Lost)) => store.get_in(session, key.clone()).await?,
        found => found?,
    };
    let (status, mut answer) = match (method, value, found) {
        (Method::PUT, Some(value), found) => {
            store.put_in(session, key, value.to_string(), Ttl::Never).await?;
            match found {
                None => (StatusCode::CREATED, json!({ "result": "created" })),
                Some(_) => (StatusCode::OK, json!({ "result": "updated" })),
            }
        }
        (_, _, None) => return Err(Problem::missing("Key does not exist")),
        (Method::DELETE, _, Some(_)) => {
            store.delete_in(session, key).await?;
            (StatusCode::OK, json!({ "result": "deleted" }))
        }
        (_, _, Some(found)) => {
            let value: Value = serde_json::from_slice(&found.value).map_err(Problem::later)?;
            (StatusCode::OK, json!({ "result": "found", "value": value }))
        }
    };
    answer["causal-metadata"] = session.token.to_string().into();
    answer["shard-id"] = shard.into();
    Ok((status, Json(answer)))
}

/// Clients have many ways to say that they have no past.
fn session(metadata: &Value) -> Result<Session, Problem> {
    let is_none = [json!(null), json!(0), json!(""), json!({})].contains(metadata);
    let token = if is_none {
        Some(Default::default())
    } else {
        metadata.as_str().and_then(|it| it.parse().ok())
    };
    let token = token.ok_or_else(|| Problem::bad("The causal metadata is not from this store"))?;
    Ok(Session { token, is_impatient: true })
}

impl From<Unserved> for Problem {
    fn from(unserved: Unserved) -> Self {
        match unserved {
            Unserved::Rejected(Rejection::Behind) => {
                Self::later("Causal dependencies not satisfied; try again later")
            }
            Unserved::Rejected(rejection) => Self::bad(rejection),
            Unserved::Failed(failure) => Self::later(failure),
        }
    }
}
