//! Reads and writes of a namespace that is causal or has siblings: the headers with a session's token or
//! a key's context, and the response with several values.

use axum::Json;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::json;

use super::problem::Problem;
use super::query::Query;
use super::routes::{acknowledge, deleted, describe, raw};
use crate::app::Found;
use crate::causal::Token;
use crate::change::{Change, Edit};
use crate::client::{KvClient, Session, Written};
use crate::level::Level;
use crate::rejection::{Rejection, Unserved};
use crate::siblings::{Answer, context_of, context_text};

const SESSION: &str = "peer-ring-session";
const CONTEXT: &str = "peer-ring-context";

/// The parameter that says what a session does if the owners are behind.
pub(super) const BEHIND: &str = "behind";

/// What a request does to its key.
pub(super) enum Verb {
    Get,
    Put(Bytes),
    Delete,
    Change(Box<Change>),
}

/// Whether a request is to be served here.
///
/// # Errors
/// It has a token or a context, and its namespace takes none.
pub(super) fn applies(
    client: &KvClient,
    query: Query,
    headers: &HeaderMap,
) -> Result<bool, Problem> {
    let level = client.level();
    if (headers.contains_key(SESSION) || query.is_impatient) && level != Some(Level::Causal) {
        return Err(Problem::Rejected(Rejection::NotCausal));
    }
    if headers.contains_key(CONTEXT) && !matches!(level, Some(Level::Siblings(_))) {
        return Err(Problem::Rejected(Rejection::NoSiblings));
    }
    Ok(level.is_some())
}

/// Serves a request to which this module [applies].
pub(super) async fn serve(
    client: &KvClient,
    (key, query): (Bytes, Query),
    headers: &HeaderMap,
    verb: Verb,
) -> Result<Response, Problem> {
    let (name, (result, text)) = match client.level() {
        Some(Level::Causal) => (SESSION, in_session(client, (key, query), headers, verb).await?),
        _ => (CONTEXT, on_siblings(client, (key, query), headers, verb).await?),
    };
    let mut response = result.unwrap_or_else(Problem::into_response);
    response.headers_mut().insert(name, HeaderValue::try_from(text).expect("it is Base64"));
    Ok(response)
}

/// A response or an error, with the token or the context that the client is to keep.
type Kept = (Result<Response, Problem>, String);

async fn in_session(
    client: &KvClient,
    (key, query): (Bytes, Query),
    headers: &HeaderMap,
    verb: Verb,
) -> Result<Kept, Problem> {
    let mut session = Session { is_impatient: query.is_impatient, ..Session::default() };
    for text in headers.get_all(SESSION).iter().flat_map(|it| it.as_bytes().split(|it| *it == b','))
    {
        session.token.join(&Token::from_text(text.trim_ascii()).map_err(Problem::Rejected)?);
    }
    let result = match verb {
        Verb::Get => client.get_in(&mut session, key).await.map(value),
        Verb::Put(new) => {
            client.put_in(&mut session, key, new, query.ttl).await.map(acknowledge).map(Ok)
        }
        Verb::Delete => client.delete_in(&mut session, key).await.map(deleted).map(Ok),
        Verb::Change(_) => Err(Rejection::NoChanges.into()),
    };
    let result = match result {
        Err(Unserved::Rejected(Rejection::Lost)) => Err(Problem::Rejected(Rejection::Lost)),
        result => result?,
    };
    Ok((result, session.token.to_string()))
}

async fn on_siblings(
    client: &KvClient,
    (key, query): (Bytes, Query),
    headers: &HeaderMap,
    verb: Verb,
) -> Result<Kept, Problem> {
    let namespace = client.current_namespace();
    let context = headers.get(CONTEXT).map(|text| context_of(namespace, &key, text.as_bytes()));
    let context = context.transpose().map_err(Problem::Rejected)?;
    if client.expiry(query.ttl).is_some() {
        return Err(Problem::Rejected(Rejection::NoExpiry));
    }
    let written =
        |it: &Answer| Written { version: it.version, existed: it.existed, expires: None, hints: 0 };
    let (result, answer) = match verb {
        Verb::Get => {
            let answer = client.siblings(key.clone()).await?;
            (values(&answer.values), answer)
        }
        Verb::Put(new) => {
            let answer = client.resolve(key.clone(), context, Some(new)).await?;
            (Ok(acknowledge(written(&answer))), answer)
        }
        Verb::Delete => {
            let answer = client.resolve(key.clone(), context, None).await?;
            (Ok(deleted(written(&answer))), answer)
        }
        Verb::Change(change) => {
            let Edit::Increment { by, .. } = change.edit else {
                return Err(Problem::Rejected(Rejection::NoChanges));
            };
            let answer = client.add(key.clone(), by).await?;
            (values(&answer.values), answer)
        }
    };
    Ok((result, context_text(namespace, &key, &answer.context)))
}

fn value(found: Option<Found>) -> Result<Response, Problem> {
    let Found { value, version, expires } = found.ok_or(Problem::NoSuchKey)?;
    let mut response = raw(value);
    describe(response.headers_mut(), version, expires);
    Ok(response)
}

fn values(all: &[Found]) -> Result<Response, Problem> {
    if all.len() <= 1 {
        return value(all.first().cloned());
    }
    let siblings: Vec<_> = all.iter().map(|it| STANDARD.encode(&it.value)).collect();
    Ok((StatusCode::MULTIPLE_CHOICES, Json(json!({ "siblings": siblings }))).into_response())
}
