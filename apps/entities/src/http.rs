//! Calls over HTTP: `POST TYPE/ID/METHOD` with the arguments as JSON, and `GET` for a method that only reads.

use std::time::Duration;

use axum::body::Body;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use peer_ring_entities_core::EntityError;
use peer_ring_entities_core::internal::Address;
use peer_ring_server::fronts::{HttpError, read_body};
use serde::Deserialize;
use serde_json::Value;

use crate::remote::Remote;

const BODY_BYTES_MAX: usize = 2 << 20;

type Target = Result<Path<(String, String, String)>, PathRejection>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    arguments: Option<String>,
}

pub(crate) fn routes(remote: Remote, body_timeout: Duration) -> Router {
    Router::new()
        .route("/{kind}/{id}/{method}", get(read).post(change))
        .with_state((remote, body_timeout))
}

async fn read(
    State((remote, _)): State<(Remote, Duration)>,
    target: Target,
    query: Result<Query<Parameters>, QueryRejection>,
) -> Result<Response, HttpError> {
    let arguments =
        query.map_err(|it| bad_request(it.body_text()))?.0.arguments.unwrap_or_default();
    call(&remote, target, arguments.as_bytes(), None, true).await
}

async fn change(
    State((remote, body_timeout)): State<(Remote, Duration)>,
    target: Target,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, HttpError> {
    let request_id =
        headers.get("idempotency-key").map(|it| str::from_utf8(it.as_bytes()).map(str::to_owned));
    let request_id =
        request_id.transpose().map_err(|_| bad_request("the Idempotency-Key is not UTF-8"))?;
    let body = read_body(body, BODY_BYTES_MAX, body_timeout).await?;
    call(&remote, target, &body, request_id, false).await
}

async fn call(
    remote: &Remote,
    target: Target,
    json: &[u8],
    request_id: Option<String>,
    may_only_read: bool,
) -> Result<Response, HttpError> {
    let Path((kind, id, method)) = target.map_err(|it| bad_request(it.body_text()))?;
    let (entities, agreed, to) =
        (remote.handle().app().entities(), remote.agreed(&kind).await, Address { kind, id });
    if may_only_read && entities.is_change(&to, &method, agreed) {
        let message = format!(
            "nothing was done: {}.{method} may change the entity, so it needs POST",
            to.kind
        );
        return Err(HttpError::new(StatusCode::METHOD_NOT_ALLOWED, "unknown_method", message));
    }
    let json = if json.is_empty() { b"{}" } else { json };
    let mut call = entities
        .call_from_json(to.clone(), (&method, true), json, agreed)
        .map_err(|it| error(&it))?;
    call.request_id = request_id;
    let reply = remote.send(call, agreed).await.map_err(|it| error(&it))?;
    let unreadable = |why| {
        let message = format!("the method has run, but its reply is not JSON: {why}");
        let mut response = error(&EntityError::BadReply(message));
        response.may_have_happened = entities.is_change(&to, &method, agreed);
        response
    };
    Ok(match entities.reply_to_json(&to, &method, &reply, agreed).map_err(unreadable)? {
        Ok(value) => Json(value).into_response(),
        Err(value) => refusal(value),
    })
}

/// The response for a method's own `Err`.
fn refusal(value: Value) -> Response {
    let message = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut body = HttpError::new(StatusCode::UNPROCESSABLE_ENTITY, "refused", message).json();
    body["error"]["value"] = value;
    (StatusCode::UNPROCESSABLE_ENTITY, Json(body)).into_response()
}

pub(crate) fn bad_request(why: impl AsRef<str>) -> HttpError {
    HttpError::new(
        StatusCode::BAD_REQUEST,
        "bad_request",
        format!("nothing was done: {}", why.as_ref()),
    )
}

pub(crate) fn error(error: &EntityError) -> HttpError {
    let status = match error {
        EntityError::Failed(failure) => return failure.clone().into(),
        EntityError::Unknown(_) => StatusCode::NOT_FOUND,
        EntityError::Invalid(_) | EntityError::BadArguments(_) => StatusCode::BAD_REQUEST,
        EntityError::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
        EntityError::Full(_) => StatusCode::TOO_MANY_REQUESTS,
        EntityError::RequestIdReused => StatusCode::CONFLICT,
        EntityError::Restoring | EntityError::Unreadable(_) => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    let message = if error.may_have_happened() {
        error.to_string()
    } else {
        format!("nothing was done: {error}")
    };
    let mut response = HttpError::new(status, error.code(), message);
    response.may_have_happened = error.may_have_happened();
    response
}
