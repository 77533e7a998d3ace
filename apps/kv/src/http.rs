//! The store's routes at the HTTP front, for clients such as `curl`.
//!
//! | route | what it does |
//! |---|---|
//! | `GET`, `HEAD /v1/kv/{namespace}/{key}?n=&r=` | reads a value, raw |
//! | `PUT /v1/kv/{namespace}/{key}?n=&w=&ttl=` | writes the body as a value |
//! | `DELETE /v1/kv/{namespace}/{key}?n=&w=` | deletes a value |
//! | `POST /v1/kv/{namespace}/{key}/change?fn=&by=&ttl=` | changes a value with a named function |
//! | `GET /v1/kv/{namespace}?after=&limit=` | lists keys, percent-encoded, with a cursor |
//! | `GET /v1/namespaces` | the namespaces, with their consistency and settings |
//! | `GET`, `PUT`, `PATCH`, `DELETE /v1/namespaces/{name}` | shows, creates, alters or drops a namespace |
//! | `GET /` | leads to the [dashboard](peer_ring::admin::dashboard) |
//!
//! With `?explain`, a request for a key runs as usual, and is answered with its traces.
//!
//! Keys are arbitrary bytes, percent-encoded; a slash needs no encoding. Clients strip `.` and `..`
//! from paths, so these keys are passed as `/v1/kv/{namespace}?key=..` and listed as `?key=..`. A
//! listed key can thus be appended to `/v1/kv/{namespace}/` unchanged. A URL is limited to 64 KiB.
//! A key that does not fit is passed, in its listed form, in the header `peer-ring-key`, with
//! `/v1/kv/{namespace}?key_in=header`.
//!
//! Reads and writes honour `If-None-Match` and `If-Match`. A write with an `Idempotency-Key` may be
//! sent again safely. Cross-origin writes from a browser are rejected with 403.
//!
//! A time to live is a number of milliseconds, or has units: `500ms`, `30s`, `1h30m`, `7d`. The
//! response to a successful read or write has the header `peer-ring-version` and, if the value
//! expires, `peer-ring-expires`. Errors are JSON and report whether the write may have happened.

mod backup;
mod change;
mod check;
mod conditions;
mod levels;
mod namespaces;
mod problem;
mod query;
mod queues;
mod routes;
mod target;

use std::sync::Arc;

use peer_ring::Handle;
use peer_ring_fronts::FrontSettings;
use peer_ring_fronts::http::{AppPaths, AppRoutes};
use peer_ring_fronts::metrics::Metrics;

use crate::admin::NamespaceAdmin;
use crate::app::Kv;
use crate::client::KvClient;

const PATHS: AppPaths = AppPaths {
    all: &[target::PREFIX, "/v1/backup/", "/v1/check/", "/v1/restore/", queues::PREFIX],
    explained: Some(target::PREFIX),
    waiting: Some(queues::PREFIX),
};

/// The routes of `handle`'s node.
pub(crate) fn routes(handle: &Handle<Kv>, settings: &FrontSettings) -> AppRoutes {
    let metrics = Arc::new(Metrics::new("http", routes::counted()));
    let api = routes::Api {
        handle: handle.clone(),
        client: KvClient::new(handle.clone()),
        limits: settings.limits,
        body_timeout: settings.http.body_timeout(),
        metrics: Arc::clone(&metrics),
    };
    let admin = namespaces::router(NamespaceAdmin::new(handle.clone()));
    AppRoutes { routes: routes::router(api), admin, paths: PATHS, metrics }
}
