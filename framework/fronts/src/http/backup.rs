//! The routes with which `peer-ring backup` and `peer-ring restore` reach every app.
//!
//! | route under `/v1/backup` | body | response |
//! |---|---|---|
//! | `GET /contents` | | [`Contents`] |
//! | `POST /refresh` | a [`Scope`] | `null` |
//! | `POST /snapshots` | a [`Scope`] | a [`Snapshot`] |
//! | `POST /snapshots/keep`, `/snapshots/end` | a [`Snapshot`], or some of its parts | `null` |
//! | `POST /snapshots/{id}/{partition}/apps/{app}` | the lowest key | a [`RawPage`](peer_ring::backup::RawPage) in postcard |
//! | `POST /restores/{id}/{partition}/{partitions}/{app}/{step}` | packed records, for `load` | [`Found`] |
//!
//! The status 409 says that the snapshot or the restore cannot go on, and 501 that a node is of an earlier release.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::rejection::PathRejection;
use axum::extract::{Extension, Path, Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use bytes::Bytes;
use peer_ring::Failure;
use peer_ring::admin::is_cross_origin;
use peer_ring::backup::{BackupError, Backups, Contents, Found, RestoreStep, Scope, Snapshot};
use peer_ring::security::{EVERY_NAMESPACE, Rights};
use peer_ring_core::app::encode;
use peer_ring_core::backup::{APP, Lost, unpack};
use peer_ring_core::key::Partitions;
use serde::de::DeserializeOwned;

use super::{HttpError, Requester};
use crate::http::read_body;
use crate::options::FrontSettings;

/// How the paths begin. The routes check rights themselves.
pub(super) const PREFIX: &str = "/v1/backup/";
const JSON_BYTES_MAX: usize = 2 * 1024 * 1024;

struct Api {
    backups: Backups,
    body_timeout: Duration,
}

type By = Extension<Requester>;
type Params<T> = Result<Path<T>, PathRejection>;

/// The routes.
pub(super) fn router(backups: Backups, settings: &FrontSettings) -> Router {
    Router::new()
        .route("/v1/backup/contents", get(contents))
        .route("/v1/backup/refresh", post(refresh))
        .route("/v1/backup/snapshots", post(take))
        .route("/v1/backup/snapshots/keep", post(keep))
        .route("/v1/backup/snapshots/end", post(end))
        .route("/v1/backup/snapshots/{id}/{partition}/apps/{app}", post(read))
        .route("/v1/backup/restores/{id}/{partition}/{partitions}/{app}/{step}", post(restore))
        .route_layer(from_fn(refuse_cross_origin))
        .with_state(Arc::new(Api { backups, body_timeout: settings.http.body_timeout() }))
}

async fn refuse_cross_origin(request: Request, next: Next) -> Result<Response, HttpError> {
    match is_cross_origin(request.headers()) {
        true => Err(HttpError::CROSS_ORIGIN),
        false => Ok(next.run(request).await),
    }
}

async fn contents(State(api): State<Arc<Api>>, by: By) -> Result<Json<Contents>, HttpError> {
    Ok(Json(
        api.backups.contents(|name| (by.has(Rights::READ, name), by.has(Rights::WRITE, name)))?,
    ))
}

async fn refresh(State(api): State<Arc<Api>>, by: By, body: Body) -> Result<Json<()>, HttpError> {
    let scope = api.allowed(&by, api.json(body).await?)?;
    Ok(Json(api.backups.refresh(&scope).await?))
}

async fn take(
    State(api): State<Arc<Api>>,
    by: By,
    body: Body,
) -> Result<Json<Snapshot>, HttpError> {
    let scope = api.allowed(&by, api.json(body).await?)?;
    by.audit(format_args!(
        "a snapshot of {}",
        [&scope.namespaces[..], &scope.apps].concat().join(", ")
    ));
    Ok(Json(api.backups.take(&scope).await?))
}

async fn keep(State(api): State<Arc<Api>>, body: Body) -> Result<Json<()>, HttpError> {
    Ok(Json(api.backups.keep(&api.json(body).await?).await?))
}

async fn end(State(api): State<Arc<Api>>, body: Body) -> Result<Json<()>, HttpError> {
    api.backups.end(&api.json(body).await?).await;
    Ok(Json(()))
}

async fn read(
    State(api): State<Arc<Api>>,
    by: By,
    path: Params<(u64, u16, String)>,
    body: Body,
) -> Result<Bytes, HttpError> {
    let Path((id, partition, app)) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    by.require(Rights::READ, api.backups.guard_of(&app))?;
    let from = api.body(body).await?;
    Ok(encode(&api.backups.read_app((id, partition), &app, from).await?))
}

async fn restore(
    State(api): State<Arc<Api>>,
    by: By,
    path: Params<(u64, u16, u32, String, RestoreStep)>,
    body: Body,
) -> Result<Json<Found>, HttpError> {
    let Path((id, partition, partitions, app, step)) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    let partitions = Partitions::any(partitions).ok_or(HttpError::UNKNOWN_ROUTE)?;
    by.require(Rights::WRITE, api.backups.guard_of(&app))?;
    if partition == 0 && matches!(step, RestoreStep::Close | RestoreStep::Replace) {
        by.audit(format_args!("a restore of {app}"));
    }
    let records = api.body(body).await?;
    if unpack(&records).is_none() {
        return Err(bad_body("nothing was done: the body is not whole records".to_owned()));
    }
    Ok(Json(api.backups.restore((id, &app), (partition, partitions), step, &records).await?))
}

impl Api {
    /// A snapshot holds writes back, so it is only for a user who may read some of it. Each read is checked again.
    fn allowed(&self, by: &Requester, scope: Scope) -> Result<Scope, HttpError> {
        let apps = scope.apps.iter().map(|app| self.backups.guard_of(app));
        let names: Vec<_> = scope.namespaces.iter().map(String::as_str).chain(apps).collect();
        let readable = names.iter().find(|name| by.has(Rights::READ, name));
        by.require(Rights::READ, readable.or(names.first()).unwrap_or(&EVERY_NAMESPACE))?;
        Ok(scope)
    }

    async fn body(&self, body: Body) -> Result<Bytes, HttpError> {
        read_body(body, self.backups.page_bytes_max(), self.body_timeout).await
    }

    async fn json<T: DeserializeOwned>(&self, body: Body) -> Result<T, HttpError> {
        let body = read_body(body, JSON_BYTES_MAX, self.body_timeout).await?;
        serde_json::from_slice(&body).map_err(|why| bad_body(why.to_string()))
    }
}

fn bad_body(why: String) -> HttpError {
    HttpError::new(StatusCode::BAD_REQUEST, "bad_parameter", why)
}

impl From<BackupError> for HttpError {
    fn from(error: BackupError) -> Self {
        let (status, code) = match error {
            BackupError::Failed(Failure::OldWire) => (StatusCode::NOT_IMPLEMENTED, "older_node"),
            BackupError::Failed(Failure::UnknownApp { app }) if app == APP.0 => {
                (StatusCode::NOT_IMPLEMENTED, "older_node")
            }
            BackupError::Failed(failure) => return failure.into(),
            BackupError::Lost(Lost::Late) => (StatusCode::CONFLICT, "snapshot_late"),
            BackupError::Lost(Lost::Restoring) => (StatusCode::CONFLICT, "restoring"),
            BackupError::Lost(_) => (StatusCode::CONFLICT, "begin_again"),
            _ => return Self::UNKNOWN_ROUTE,
        };
        match status {
            StatusCode::CONFLICT => Self::new(status, code, error.to_string()),
            _ => Self::new(status, code, "a node runs a release without snapshots"),
        }
    }
}
