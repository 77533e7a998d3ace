//! The HTTP front: key-value routes for clients such as `curl`, plus the node's admin routes.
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
//!
//! `guard.rs` decides who may send what. A port for orders is the same front without the routes
//! for keys.
//!
//! At the connection limit, a few extra connections are accepted. Each may make one request that
//! is neither for keys nor for a module, so the node still responds to probes and operators.

mod backup;
mod change;
mod check;
mod conditions;
mod grpc;
mod guard;
mod levels;
mod namespaces;
mod problem;
mod query;
mod queues;
mod routes;
mod target;
mod traces;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderValue, Request, StatusCode, header};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use hyper::body::{Body, Incoming};
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use peer_ring::Handle;
use peer_ring::security::FrontTls;
use tokio::io::AsyncWriteExt;

use crate::admin::NamespaceAdmin;
use crate::app::Kv;
use crate::client::KvClient;
use crate::fronts::budget::Budget;
use crate::fronts::config::FrontConfig;
use crate::fronts::listener::Arrival;
use crate::fronts::metrics::Metrics;
use crate::fronts::{FrontSecurity, Module, closing};
pub use guard::Requester;
use guard::{ClientAddress, Guard};
use problem::Problem;

/// The maximum size of the request line and headers, which are buffered for each connection. A 64
/// KiB key fits even if every byte is percent-encoded. Longer keys fit if they need less encoding.
const HEAD_BYTES_MAX: usize = 200 * 1024;

/// The idle timeout of a connection after its first request. It exceeds the idle timeouts of load
/// balancers, which are at most ten minutes. Otherwise a balancer could send a request while the
/// node closes the connection.
const KEPT_IDLE: Duration = Duration::from_secs(11 * 60);

/// Connections above the limit, reserved for requests that do not access keys.
pub(crate) const KEPT_PLACES: u32 = 8;

/// How long a reserved connection may take to send its request head.
const KEPT_HEAD_TIMEOUT: Duration = Duration::from_secs(1);

/// The HTTP front of a node.
pub(crate) struct Front {
    router: Router,
    is_http2: bool,
    /// The beginnings of the paths of modules.
    modules: Vec<String>,
    tls: Option<FrontTls>,
    metrics: Arc<Metrics>,
    head_timeout: Duration,
    grace: Duration,
}

/// The response to a client above the connection limit.
pub(crate) const FULL: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\n\
    content-type: application/json\r\ncontent-length: 109\r\nconnection: close\r\n\r\n\
    {\"error\":{\"code\":\"too_many_connections\",\"message\":\"max number of clients reached\",\
    \"may_have_happened\":false}}";

/// The response to a client that lacks TLS where it is required.
const NEEDS_TLS: &[u8] = b"HTTP/1.1 400 Bad Request\r\n\
    content-type: application/json\r\nconnection: close\r\n\r\n\
    {\"error\":{\"code\":\"tls_required\",\"message\":\"this port requires TLS\",\
    \"may_have_happened\":false}}";

impl Front {
    /// The front for the clients of `handle`'s node. It takes orders unless another port does.
    pub(crate) fn for_clients(
        handle: &Handle<Kv>,
        config: &FrontConfig,
        security: &FrontSecurity,
        orders_at: Option<SocketAddr>,
        modules: &[Module],
    ) -> Self {
        let metrics = Arc::new(Metrics::new("http", routes::counted()));
        let api = routes::Api {
            handle: handle.clone(),
            client: KvClient::new(handle.clone()),
            limits: config.limits,
            body_timeout: config.http_or_default().body_timeout(),
            metrics: Arc::clone(&metrics),
            budget: Budget::new(config.limits.memory_bytes_max),
        };
        let routes = modules.iter().fold(routes::router(api), |all, it| {
            all.merge(it.http.clone()).merge(it.admin.clone())
        });
        let modules = modules.iter().map(|it| (format!("/v1/{}/", it.name), it.name)).collect();
        let guard = Guard { orders_at, modules, ..Guard::new(handle, config, security) };
        Self::new(handle, config, security, guard, routes, metrics)
    }

    /// The front of the port for orders.
    pub(crate) fn for_operators(
        handle: &Handle<Kv>,
        config: &FrontConfig,
        security: &FrontSecurity,
        modules: &[Module],
    ) -> Self {
        let metrics = Arc::new(Metrics::new("operate", Vec::new()));
        Self::new(
            handle,
            config,
            security,
            Guard::new(handle, config, security),
            modules.iter().fold(Router::new(), |all, it| all.merge(it.admin.clone())),
            metrics,
        )
    }

    /// The front for the gRPC services of a module.
    pub(crate) fn for_grpc(
        handle: &Handle<Kv>,
        config: &FrontConfig,
        security: &FrontSecurity,
        (module, routes): (&'static str, Router),
    ) -> Self {
        let guard = Guard {
            modules: vec![(String::new(), module)],
            ..Guard::new(handle, config, security)
        };
        Self {
            router: routes
                .layer(from_fn_with_state(Arc::new(guard), guard::admit))
                .layer(map_response(grpc::as_status)),
            is_http2: true,
            modules: Vec::new(),
            tls: security.http_tls.clone().map(FrontTls::for_http2),
            metrics: Arc::new(Metrics::new("grpc", Vec::new())),
            head_timeout: Duration::from_millis(config.http_or_default().head_timeout_ms),
            grace: config.grace(),
        }
    }

    fn new(
        handle: &Handle<Kv>,
        config: &FrontConfig,
        security: &FrontSecurity,
        guard: Guard,
        routes: Router,
        metrics: Arc<Metrics>,
    ) -> Self {
        let http = config.http_or_default();
        let routes = routes.merge(namespaces::router(NamespaceAdmin::new(handle.clone())));
        let routes = routes.merge(peer_ring::admin::dashboard(handle.clone()));
        let routes = routes.route("/", get(async || Redirect::temporary("dashboard")));
        let router = routes::with_fallbacks(routes.merge(peer_ring::admin::router(handle.clone())));
        Self {
            modules: guard.modules.iter().map(|(prefix, _)| prefix.clone()).collect(),
            router: router.layer(from_fn_with_state(Arc::new(guard), guard::admit)),
            is_http2: false,
            tls: security.http_tls.clone(),
            metrics,
            head_timeout: Duration::from_millis(http.head_timeout_ms),
            grace: config.grace(),
        }
    }

    /// The front's counters.
    pub(crate) fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.metrics)
    }

    /// Serves a client until either side closes the connection.
    pub(crate) async fn serve(self: Arc<Self>, arrival: Arrival) {
        let (mut stop, is_extra) = (arrival.stop.clone(), arrival.is_extra);
        let from = ClientAddress(arrival.address);
        let Some((mut stream, _place)) = arrival.into_stream(self.tls.as_ref(), NEEDS_TLS).await
        else {
            return;
        };
        if self.is_http2 {
            return self.serve_http2(stream, from, stop).await;
        }
        let service = TowerToHyperService::new(self.router.clone());
        let (has_asked, metrics) = (AtomicBool::new(false), &self.metrics);
        let for_waits = queues::Stop(stop.clone());
        let service = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(from);
            if request.uri().path().starts_with(queues::PREFIX) {
                request.extensions_mut().insert(for_waits.clone());
            }
            has_asked.store(true, Ordering::Relaxed);
            let has_body = !request.body().is_end_stream();
            let is_too_much = is_extra
                && (target::is_about_keys(request.uri())
                    || self.modules.iter().any(|it| request.uri().path().starts_with(it)));
            let answer = (!is_too_much).then(|| service.call(request));
            async move {
                let Some(answer) = answer else {
                    metrics.refuse();
                    return Ok(Problem::TooManyConnections.into_response());
                };
                answer.await.map(|response| last_if_unheard(response, has_body))
            }
        });
        let head_timeout = match is_extra {
            true => self.head_timeout.min(KEPT_HEAD_TIMEOUT),
            false => self.head_timeout,
        };
        let is_silent = async {
            tokio::time::sleep(head_timeout).await;
            if has_asked.load(Ordering::Relaxed) {
                std::future::pending::<()>().await;
            }
        };
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(self.head_timeout.max(KEPT_IDLE))
            .max_buf_size(HEAD_BYTES_MAX)
            .keep_alive(!is_extra)
            .serve_connection(TokioIo::new(&mut stream), service);
        let mut connection = Box::pin(connection);
        let has_been_silent = tokio::select! {
            biased;
            // A connection error concerns only the client.
            _ = connection.as_mut() => false,
            () = is_silent => true,
            _ = stop.wait_for(|stops| *stops) => {
                connection.as_mut().graceful_shutdown();
                let _ = tokio::time::timeout(self.grace, connection.as_mut()).await;
                false
            }
        };
        drop(connection);
        if has_been_silent {
            if !is_extra {
                return;
            }
            metrics.refuse();
            // The client may have disconnected.
            let _ = stream.write_all(FULL).await;
        }
        closing::close(&mut stream).await;
    }
}

/// Adds `Connection: close` if the request body may not have been read completely.
///
/// The connection closes anyway in that case. Without the header, the client's next request would
/// be lost.
fn last_if_unheard(mut response: Response, has_body: bool) -> Response {
    let status = response.status();
    if has_body && (status.is_client_error() || status == StatusCode::NOT_IMPLEMENTED) {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::{FULL, Problem};

    #[test]
    fn the_answer_to_one_too_many_is_as_long_as_it_says() {
        let text = std::str::from_utf8(FULL).unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        assert!(head.contains(&format!("content-length: {}\r\n", body.len())), "{}", body.len());
        let body: serde_json::Value = serde_json::from_str(body).unwrap();
        assert_eq!(body, Problem::TooManyConnections.json());
    }
}
