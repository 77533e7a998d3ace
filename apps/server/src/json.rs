//! An app's commands and replies as JSON over HTTP.

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use peer_ring::App;
use peer_ring_fronts::{HttpError, read_body};

use crate::handle::AppHandle;

/// The largest body of a request.
const BODY_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The route `POST ask`, for [`Server::routes`](crate::Server::routes). Its body is a command of `A` as JSON, of at
/// most 2 MiB, and it answers with the reply as JSON.
///
/// A user with the right to write can send **any** command of `A`. Write routes of your own if some are internal, or if
/// readers need fewer rights.
pub fn json_api<A: App<Command: Sync> + Sync>(node: AppHandle<A>) -> Router {
    Router::new().route("/ask", post(ask::<A>)).with_state(node)
}

async fn ask<A: App<Command: Sync> + Sync>(
    State(node): State<AppHandle<A>>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, HttpError> {
    if headers.contains_key("idempotency-key") {
        let message =
            "nothing was done: this route takes no Idempotency-Key, and a retry may apply twice";
        return Err(HttpError::new(StatusCode::BAD_REQUEST, "bad_request", message));
    }
    let body = read_body(body, BODY_BYTES_MAX, node.body_timeout()).await?;
    let command = serde_json::from_slice(&body).map_err(|error| {
        let message = format!("nothing was done: this is no command of {}: {error}", A::NAME);
        HttpError::new(StatusCode::BAD_REQUEST, "bad_command", message)
    })?;
    let reply = serde_json::value::to_raw_value(&node.ask(command).await?).map_err(|error| {
        let message = format!("the command has run, but its reply is not JSON: {error}");
        let mut error = HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "bad_reply", message);
        error.may_have_happened = true;
        error
    })?;
    Ok(Json(reply).into_response())
}
