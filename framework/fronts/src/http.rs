//! The HTTP front: the routes of the app and of its modules, and the node's probes, dashboard and admin routes.
//!
//! `guard.rs` decides who may send what. A port for admin operations is the same front with only the
//! admin routes.
//!
//! At the connection limit, a few extra connections are accepted. Each may make one request that
//! is neither for the app nor for a module, so the node still responds to probes and operators.

mod app;
mod backup;
mod body;
mod charged;
mod error;
mod grpc;
mod guard;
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
use peer_ring::security::FrontTls;
use tokio::io::AsyncWriteExt;

pub use app::{AppPaths, AppRoutes, Stop};
pub use body::read_body;
pub use error::HttpError;
pub use guard::Requester;

use crate::closing;
use crate::listener::Accepted;
use crate::metrics::Metrics;
use crate::module::Module;
use crate::node::Node;
use crate::options::FrontOptions;
use crate::security::FrontSecurity;
use guard::{ClientAddress, Guard, GuardedModule};

/// The maximum size of the request line and headers, which are buffered for each connection. A 64
/// KiB key fits even if every byte is percent-encoded. Longer keys fit if they need less encoding.
const HEAD_BYTES_MAX: usize = 200 * 1024;

/// The idle timeout of a connection after its first request. It exceeds the idle timeouts of load
/// balancers, which are at most ten minutes. Otherwise a balancer could send a request while the
/// node closes the connection.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(11 * 60);

/// Connections above the limit, reserved for probes and admin routes.
pub(crate) const RESERVED_CONNECTIONS: u32 = 8;

/// How long a reserved connection may take to send its request head.
const RESERVED_HEAD_TIMEOUT: Duration = Duration::from_secs(1);

/// The HTTP front of a node.
pub(crate) struct HttpFront {
    paths: AppPaths,
    router: Router,
    is_http2: bool,
    /// The beginnings of the paths of modules.
    modules: Vec<String>,
    tls: Option<FrontTls>,
    metrics: Arc<Metrics>,
    head_timeout: Duration,
    grace: Duration,
}

/// What all HTTP ports of a node are made from.
#[derive(Clone, Copy)]
pub(crate) struct Shared<'a> {
    pub node: &'a Arc<dyn Node>,
    pub options: &'a FrontOptions,
    pub security: &'a FrontSecurity,
    pub app: &'a AppRoutes,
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

impl HttpFront {
    /// The front for clients. It takes admin operations unless the port at `operate_at` does.
    pub(crate) fn for_clients(
        shared: Shared<'_>,
        operate_at: Option<SocketAddr>,
        modules: &[Module],
    ) -> Self {
        let backups = backup::router(shared.node.backups(), &shared.options.settings);
        let routes = modules.iter().fold(shared.app.routes.clone().merge(backups), |all, it| {
            all.merge(it.http.clone()).merge(it.admin.clone())
        });
        let guarded = |&Module { name, has_prefixes, .. }: &Module| GuardedModule {
            path: format!("/v1/{name}/"),
            name,
            has_prefixes,
        };
        let modules = modules.iter().map(guarded).collect();
        let guard = Guard { operate_at, modules, ..shared.guard() };
        Self::new(shared, guard, routes, Arc::clone(&shared.app.metrics))
    }

    /// The front of the port for admin operations.
    pub(crate) fn for_operators(shared: Shared<'_>, modules: &[Module]) -> Self {
        let routes = modules.iter().fold(Router::new(), |all, it| all.merge(it.admin.clone()));
        Self::new(shared, shared.guard(), routes, Arc::new(Metrics::new("operate", Vec::new())))
    }

    /// The front for the gRPC services of a module.
    pub(crate) fn for_grpc(shared: Shared<'_>, module: &'static str, services: Router) -> Self {
        let Shared { options, security, app, .. } = shared;
        let module = GuardedModule { path: String::new(), name: module, has_prefixes: false };
        let guard = Guard { modules: vec![module], ..shared.guard() };
        Self {
            paths: app.paths,
            router: services
                .layer(from_fn_with_state(Arc::new(guard), guard::admit))
                .layer(map_response(grpc::as_status)),
            is_http2: true,
            modules: Vec::new(),
            tls: security.http_tls.clone().map(FrontTls::for_http2),
            metrics: Arc::new(Metrics::new("grpc", Vec::new())),
            head_timeout: options.settings.http.head_timeout(),
            grace: options.grace,
        }
    }

    fn new(shared: Shared<'_>, guard: Guard, routes: Router, metrics: Arc<Metrics>) -> Self {
        let Shared { node, options, security, app } = shared;
        let router = routes
            .merge(app.admin.clone())
            .route("/", get(async || Redirect::temporary("dashboard")))
            .merge(node.admin_routes())
            .fallback(async || HttpError::UNKNOWN_ROUTE)
            .method_not_allowed_fallback(async || HttpError::UNKNOWN_METHOD);
        Self {
            paths: app.paths,
            modules: guard.modules.iter().map(|it| it.path.clone()).collect(),
            router: router.layer(from_fn_with_state(Arc::new(guard), guard::admit)),
            is_http2: false,
            tls: security.http_tls.clone(),
            metrics,
            head_timeout: options.settings.http.head_timeout(),
            grace: options.grace,
        }
    }

    /// The front's counters.
    pub(crate) fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.metrics)
    }

    /// Serves a client until either side closes the connection.
    pub(crate) async fn serve(self: Arc<Self>, accepted: Accepted) {
        let (mut stop, is_reserved) = (accepted.stop.clone(), accepted.is_reserved);
        let from = ClientAddress(accepted.address);
        let Some((mut stream, _permit)) = accepted.into_stream(self.tls.as_ref(), NEEDS_TLS).await
        else {
            return;
        };
        if self.is_http2 {
            return self.serve_http2(stream, from, stop).await;
        }
        let service = TowerToHyperService::new(self.router.clone());
        let (has_asked, metrics) = (AtomicBool::new(false), &self.metrics);
        let for_waits = Stop(stop.clone());
        let service = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(from);
            if self.paths.may_wait(request.uri()) {
                request.extensions_mut().insert(for_waits.clone());
            }
            has_asked.store(true, Ordering::Relaxed);
            let has_body = !request.body().is_end_stream();
            let is_too_much = is_reserved
                && (self.paths.has(request.uri())
                    || self.modules.iter().any(|it| request.uri().path().starts_with(it)));
            let answer = (!is_too_much).then(|| service.call(request));
            async move {
                let Some(answer) = answer else {
                    metrics.refuse();
                    return Ok(HttpError::TOO_MANY_CONNECTIONS.into_response());
                };
                answer.await.map(|response| close_if_body_unread(response, has_body))
            }
        });
        let head_timeout = match is_reserved {
            true => self.head_timeout.min(RESERVED_HEAD_TIMEOUT),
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
            .header_read_timeout(self.head_timeout.max(KEEP_ALIVE_TIMEOUT))
            .max_buf_size(HEAD_BYTES_MAX)
            .keep_alive(!is_reserved)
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
            if !is_reserved {
                return;
            }
            metrics.refuse();
            // The client may have disconnected.
            let _ = stream.write_all(FULL).await;
        }
        closing::close(&mut stream).await;
    }
}

impl Shared<'_> {
    /// The guard of a port that takes admin operations, and has no modules.
    fn guard(self) -> Guard {
        Guard {
            users: self.security.users.clone(),
            operate_at: None,
            node_id: self.node.id().to_string(),
            node: Arc::clone(self.node),
            buffers: self.node.buffers(),
            body_timeout: self.options.settings.http.body_timeout(),
            paths: self.app.paths,
            modules: Vec::new(),
        }
    }
}

/// Adds `Connection: close` if the request body may not have been read completely.
///
/// The connection closes anyway in that case. Without the header, the client's next request would
/// be lost.
fn close_if_body_unread(mut response: Response, has_body: bool) -> Response {
    let status = response.status();
    if has_body && (status.is_client_error() || status == StatusCode::NOT_IMPLEMENTED) {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::{FULL, HttpError};

    #[test]
    fn the_answer_to_one_too_many_is_as_long_as_it_says() {
        let text = std::str::from_utf8(FULL).unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        assert!(head.contains(&format!("content-length: {}\r\n", body.len())), "{}", body.len());
        let body: serde_json::Value = serde_json::from_str(body).unwrap();
        assert_eq!(body, HttpError::TOO_MANY_CONNECTIONS.json());
    }
}
