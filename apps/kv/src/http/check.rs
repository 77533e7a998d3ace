//! The routes that `peer-ring check` uses. They need the rights of a [backup](super::backup), and a repair those of a
//! restore.
//!
//! | route | response |
//! |---|---|
//! | `GET /v1/check/{partition}` | the names of the namespaces to check there |
//! | `GET /v1/check/{partition}/{namespace}/{slot}` | a [`CheckedPage`] |
//! | `POST /v1/check/verify/{namespace}`, with a [`KeyRequest`] | a [`KeyStatus`] |
//! | `POST /v1/check/repair/{namespace}`, with the same | the same |

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::routing::{get, post};
use axum::{Json, Router};
use peer_ring::Failure;
use peer_ring::security::Rights;
use peer_ring_fronts::HttpError;

use super::backup::{PathParams, start_of};
use super::problem::Problem;
use super::routes::{Api, By, check_origin, declared_bytes};
use crate::backup::export;
use crate::check::{self, CheckedPage, KeyRequest, KeyStatus};
use crate::client::UnknownNamespace;
use crate::namespace::Namespace;

/// The routes.
pub(super) fn router() -> Router<Arc<Api>> {
    let on_key = |repairs| {
        post(move |State(api), by: By, path: PathParams<String>, headers: HeaderMap, body: Body| {
            key(api, by, path, (headers, body), repairs)
        })
    };
    Router::new()
        .route("/v1/check/{partition}", get(namespaces))
        .route("/v1/check/{partition}/{namespace}/{slot}", get(page))
        .route("/v1/check/verify/{namespace}", on_key(false))
        .route("/v1/check/repair/{namespace}", on_key(true))
}

async fn namespaces(
    State(api): State<Arc<Api>>,
    path: PathParams<usize>,
) -> Result<Json<Vec<String>>, Problem> {
    let Path(partition) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    let start = start_of(&api, partition)?;
    check::probe(&api.handle, start).await.map_err(problem)?;
    Ok(Json(export::namespaces(&api.handle, start).await?))
}

async fn page(
    State(api): State<Arc<Api>>,
    by: By,
    path: PathParams<(usize, String, u64)>,
) -> Result<Json<CheckedPage>, Problem> {
    let Path((partition, name, slot)) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    by.require(Rights::READ, &name)?;
    let namespace = Namespace::new(&name).or(Err(UnknownNamespace { name }))?;
    let page = check::page(&api.handle, &namespace, start_of(&api, partition)?, slot).await;
    page.map(Json).map_err(problem)
}

async fn key(
    api: Arc<Api>,
    by: By,
    path: PathParams<String>,
    (headers, body): (HeaderMap, Body),
    repairs: bool,
) -> Result<Json<KeyStatus>, Problem> {
    let Path(name) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    by.require(if repairs { Rights::WRITE } else { Rights::READ }, &name)?;
    let namespace = Namespace::new(&name).or(Err(UnknownNamespace { name }))?;
    check_origin(&headers)?;
    // A cursor may hold most of a member, and both it and the key are in Base64.
    let bytes_max =
        2 * (u64::from(api.limits.key_bytes_max) + u64::from(api.limits.value_bytes_max));
    let body = api.body(declared_bytes(&headers), body, bytes_max).await?;
    let request: KeyRequest = serde_json::from_slice(&body).or(Err(Problem::BadKeyRequest))?;
    api.limits.check_key(&request.key)?;
    let step = request.into_step(repairs).ok_or(Problem::BadKeyRequest)?;
    check::run(&api.handle, &namespace, step).await.map(Json).map_err(problem)
}

fn problem(failure: Failure) -> Problem {
    match failure {
        Failure::BadCommand | Failure::OldWire => Problem::OldOwner,
        _ => Problem::Failed(failure),
    }
}
