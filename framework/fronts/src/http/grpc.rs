//! A connection to the port for gRPC, which speaks only HTTP/2.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use peer_ring::security::Stream;
use tokio::sync::watch;

use super::HttpFront;
use super::guard::ClientAddress;

/// A quiet client is pinged so often. One that is gone would keep its permit for ever.
const PING_EVERY: Duration = Duration::from_secs(60);
const STREAMS_MAX: u32 = 1_024;

/// Turns the guard's refusal into a status of gRPC, whose clients cannot read JSON.
pub(super) async fn as_status(response: Response) -> Response {
    let (code, message) = match response.status() {
        StatusCode::UNAUTHORIZED => {
            ("16", "give a user's password in the metadata authorization, after Bearer")
        }
        StatusCode::FORBIDDEN => ("7", "the user lacks the right to write; the audit log has more"),
        _ => return response,
    };
    [("content-type", "application/grpc"), ("grpc-status", code), ("grpc-message", message)]
        .into_response()
}

impl HttpFront {
    pub(super) async fn serve_http2(
        &self,
        stream: Stream,
        from: ClientAddress,
        mut stop: watch::Receiver<bool>,
    ) {
        let (service, has_asked) =
            (TowerToHyperService::new(self.router.clone()), AtomicBool::new(false));
        let service = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(from);
            has_asked.store(true, Ordering::Relaxed);
            service.call(request)
        });
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_EVERY)
            .max_concurrent_streams(STREAMS_MAX);
        let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
        let is_silent = async {
            tokio::time::sleep(self.head_timeout).await;
            if has_asked.load(Ordering::Relaxed) {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            // A connection error concerns only the client.
            _ = connection.as_mut() => return,
            () = is_silent => {}
            _ = stop.wait_for(|stops| *stops) => {}
        }
        connection.as_mut().graceful_shutdown();
        let _ = tokio::time::timeout(self.grace, connection).await;
    }
}
