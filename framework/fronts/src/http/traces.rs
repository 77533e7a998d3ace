//! Traces a request: for a client that asks with `?explain`, or as part of the client's own trace.

use axum::Json;
use axum::body::to_bytes;
use axum::extract::Request;
use axum::http::Uri;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use peer_ring::admin::parameter;
use peer_ring::trace::Parent;
use serde_json::{Value, json};

use super::app::AppPaths;
use crate::node::Node;

const EXPLAIN: &str = "explain";
const ERROR_BYTES_MAX: usize = 64 * 1024;

/// Runs a request, and traces it if it asks for that.
pub(super) async fn run(
    node: &dyn Node,
    paths: &AppPaths,
    request: Request,
    next: Next,
) -> Response {
    if matches!(parameter(request.uri(), EXPLAIN), Some("" | "1" | "true"))
        && paths.may_explain(request.uri())
    {
        return Box::pin(explain(node, request, next)).await;
    }
    let header = request.headers().get("traceparent");
    match header.and_then(|header| Parent::of_header(header.to_str().ok()?)) {
        Some(parent) => node.as_part_of(parent, request, next).await,
        None => next.run(request).await,
    }
}

/// Answers with the request's status and error, and with the traces of its commands.
async fn explain(node: &dyn Node, mut request: Request, next: Next) -> Response {
    *request.uri_mut() = without_explain(request.uri());
    let (response, traces) = node.traced(request, next).await;
    let status = response.status();
    if traces.is_empty() && !status.is_success() {
        return response;
    }
    let body = match status.is_success() {
        true => None,
        false => to_bytes(response.into_body(), ERROR_BYTES_MAX).await.ok(),
    };
    let body: Value = body.and_then(|body| serde_json::from_slice(&body).ok()).unwrap_or_default();
    Json(json!({ "status": status.as_u16(), "error": body["error"], "traces": traces }))
        .into_response()
}

fn without_explain(uri: &Uri) -> Uri {
    let pairs = uri.query().unwrap_or_default().split('&');
    let others: Vec<_> = pairs.filter(|pair| pair.split('=').next() != Some(EXPLAIN)).collect();
    format!("{}?{}", uri.path(), others.join("&")).parse().expect("the parts of a valid URI")
}
