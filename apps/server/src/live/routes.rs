//! The routes for a node's configuration. All need the right to operate.

use std::sync::Arc;

use axum::extract::{Extension, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use bytes::Bytes;
use peer_ring::admin::api::{ErrorBody, ErrorDetail};
use peer_ring::security::{EVERY_NAMESPACE, Rights};
use peer_ring_fronts::{Module, Requester};
use serde::Deserialize;

use super::{LiveConfig, Reloaded};

/// `GET`: the fields in force.
pub const SHOW: &str = "/v1/config";
/// `POST`: a reload.
pub const RELOAD: &str = "/v1/config/reload";
/// `POST`: `{"level": "debug"}`.
pub const LOG_LEVEL: &str = "/v1/config/log-level";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LevelOrder {
    level: String,
}

/// The routes, for the fronts.
pub fn module(config: Arc<LiveConfig>) -> Module {
    let routes = Router::new()
        .route(SHOW, get(show))
        .route(RELOAD, post(reload))
        .route(LOG_LEVEL, post(set_level));
    let mut module = Module::new("settings");
    module.admin = routes.with_state(config);
    module
}

async fn show(
    State(config): State<Arc<LiveConfig>>,
    Extension(by): Extension<Requester>,
) -> Response {
    by.refusal(Rights::OPERATE, EVERY_NAMESPACE)
        .unwrap_or_else(|| Json(config.in_force()).into_response())
}

async fn reload(State(config): State<Arc<LiveConfig>>) -> Response {
    // This thread also runs a shard, which must not wait for a disk.
    let reloaded = tokio::task::spawn_blocking(move || config.reload()).await;
    respond(reloaded.unwrap_or_else(|error| Err(error.into())))
}

async fn set_level(State(config): State<Arc<LiveConfig>>, body: Bytes) -> Response {
    let order = serde_json::from_slice::<LevelOrder>(&body).map_err(Into::into);
    respond(order.and_then(|order| config.set_log_level(&order.level)))
}

fn respond(reloaded: anyhow::Result<Reloaded>) -> Response {
    let refuse = |error: anyhow::Error| {
        let (code, message) = ("bad_config".to_owned(), format!("nothing has changed: {error:#}"));
        (
            StatusCode::BAD_REQUEST,
            Json(ErrorBody { error: ErrorDetail { code, message, may_have_happened: false } }),
        )
    };
    reloaded.map(Json).map_err(refuse).into_response()
}
