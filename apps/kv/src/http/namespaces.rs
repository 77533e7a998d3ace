//! The routes for namespaces. All but `GET` are orders, and return 202 while work is left.

use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use peer_ring_fronts::HttpError;

use super::problem::Problem;
use crate::admin::{AdminError, NamespaceAdmin};
use crate::namespace::{Flaw, NamespaceList, NamespaceReport, Patch};

type Name = Result<Path<String>, PathRejection>;
type Admin = State<NamespaceAdmin>;

pub(super) fn router(admin: NamespaceAdmin) -> Router {
    Router::new()
        .route("/v1/namespaces", get(list))
        .route("/v1/namespaces/{name}", get(show).put(create).patch(alter).delete(remove))
        .with_state(admin)
}

async fn list(State(admin): Admin) -> Result<Json<NamespaceList>, AdminError> {
    admin.list().map(Json)
}

async fn show(State(admin): Admin, name: Name) -> Result<Json<NamespaceReport>, AdminError> {
    admin.show(&named(name)?).map(Json)
}

async fn create(State(admin): Admin, name: Name, body: Bytes) -> Result<Response, AdminError> {
    let name = named(name)?;
    admin.create(&name, patch(&body)?).await?;
    Ok(outcome(&admin, &name))
}

async fn alter(State(admin): Admin, name: Name, body: Bytes) -> Result<Response, AdminError> {
    let name = named(name)?;
    admin.alter(&name, patch(&body)?).await?;
    Ok(outcome(&admin, &name))
}

async fn remove(State(admin): Admin, name: Name) -> Result<Response, AdminError> {
    let name = named(name)?;
    admin.drop(&name).await?;
    Ok(outcome(&admin, &name))
}

/// The response to an order that is decided.
fn outcome(admin: &NamespaceAdmin, name: &str) -> Response {
    match admin.show(name) {
        Ok(it) if it.is_changing || it.is_dropped => {
            (StatusCode::ACCEPTED, Json(it)).into_response()
        }
        Ok(it) => Json(it).into_response(),
        Err(_) => StatusCode::NO_CONTENT.into_response(),
    }
}

fn named(name: Name) -> Result<String, Flaw> {
    name.map(|Path(name)| name)
        .map_err(|_| Flaw::new("name", "it is not correctly percent-encoded"))
}

fn patch(body: &[u8]) -> Result<Patch, Flaw> {
    let body = if body.is_empty() { b"{}" } else { body };
    let flaw = |error: serde_json::Error| Flaw::new("body", error.to_string());
    // Serde would also take a list, by the order of the fields.
    let fields: serde_json::Map<_, _> = serde_json::from_slice(body).map_err(flaw)?;
    serde_json::from_value(fields.into()).map_err(flaw)
}

impl IntoResponse for AdminError {
    fn into_response(self) -> Response {
        let (status, code) = match &self {
            Self::Order(error) => return peer_ring::admin::refused(error),
            Self::Unknown(unknown) => return Problem::from(unknown.clone()).into_response(),
            Self::Exists(_) => (StatusCode::CONFLICT, "exists"),
            Self::Dropped(_) => (StatusCode::CONFLICT, "dropped"),
            Self::Flawed(_) => (StatusCode::BAD_REQUEST, "bad_request"),
        };
        HttpError::new(status, code, self.to_string()).into_response()
    }
}
