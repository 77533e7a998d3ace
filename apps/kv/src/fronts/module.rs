//! What another app adds to the fronts. It gets their limits, TLS and users.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use axum::Router;

use crate::resp::Replies;
use crate::resp::request::Request;

/// The commands and routes of another app.
#[derive(Clone)]
#[non_exhaustive]
pub struct Module {
    /// Its name. Users need their rights in it as in a namespace: `read` for a safe method of HTTP, and
    /// `write` for all else.
    pub name: &'static str,
    /// Commands for the Redis front.
    pub redis: Vec<Arc<dyn RedisCommand>>,
    /// Routes for the HTTP front, all under `/v1/NAME/`.
    pub http: Router,
    /// `host:port`, and the gRPC services to offer there. The port has the TLS of the HTTP front.
    pub grpc: Option<(String, Router)>,
}

/// A command for the Redis front. Transactions and scripts cannot use it.
pub trait RedisCommand: Send + Sync {
    /// Its name, in lower case.
    fn name(&self) -> &'static str;

    /// Serves requests that follow each other in a pipeline, and writes one reply for each, in order.
    /// Earlier requests have been answered, and later ones wait.
    fn serve<'a>(
        &'a self,
        requests: &'a [Request],
        replies: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>>;
}

impl Module {
    /// A module that adds nothing yet.
    #[must_use]
    pub fn new(name: &'static str) -> Self {
        Self { name, redis: Vec::new(), http: Router::new(), grpc: None }
    }
}

impl fmt::Debug for Module {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Module").field(&self.name).finish_non_exhaustive()
    }
}
