//! The dashboard: one page, its styles and scripts as they are written, and the routes that only it needs.

use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use peer_ring_core::app::App;
use serde_json::json;

use crate::handle::Handle;
use crate::operating::stats::LATENCY_BOUNDS_US;

/// The page loads nothing from elsewhere, and no other site may frame it.
const POLICY: &str = "default-src 'self'; img-src data:; frame-ancestors 'none'";
const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

const FILES: [(&str, &str, &str); 8] = [
    ("/dashboard", "text/html; charset=utf-8", include_str!("dashboard/page.html")),
    ("/dashboard/palette.css", CSS, include_str!("dashboard/palette.css")),
    ("/dashboard/page.css", CSS, include_str!("dashboard/page.css")),
    ("/dashboard/page.js", SCRIPT, include_str!("dashboard/page.js")),
    ("/dashboard/html.js", SCRIPT, include_str!("dashboard/html.js")),
    ("/dashboard/ring.js", SCRIPT, include_str!("dashboard/ring.js")),
    ("/dashboard/load.js", SCRIPT, include_str!("dashboard/load.js")),
    ("/dashboard/trace.js", SCRIPT, include_str!("dashboard/trace.js")),
];

/// The dashboard of `handle`'s node, to be merged with its [`router`](super::router).
///
/// | route | result |
/// |---|---|
/// | `GET /dashboard` | the page |
/// | `GET /v1/overview` | the [load, limits and slow requests](crate::NodeOverview) of each member that answers |
/// | `GET /v1/traces` | the last [traces](crate::trace::Trace) that began at this node |
pub fn dashboard<A: App + Sync>(handle: Handle<A>) -> Router {
    let routes =
        Router::new().route("/v1/overview", get(overview)).route("/v1/traces", get(traces));
    let serve = |routes: Router<_>, (path, kind, text): (&str, &'static str, &'static str)| {
        let headers = [
            (header::CONTENT_TYPE, kind),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        routes.route(path, get(move || async move { (headers, text) }))
    };
    FILES.into_iter().fold(routes, serve).with_state(handle)
}

async fn overview<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    let nodes = handle.overviews().await;
    Json(json!({ "latency_bounds_us": LATENCY_BOUNDS_US, "nodes": nodes })).into_response()
}

async fn traces<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    Json(json!({ "traces": handle.recent_traces() })).into_response()
}
