//! What an app adds to the fronts. It gets their limits, TLS and users.

use std::fmt;
use std::sync::Arc;

use axum::Router;

use crate::redis::command::RedisCommand;
use crate::redis::pushes::Pushes;

/// The commands and routes of an app.
#[derive(Clone)]
#[non_exhaustive]
pub struct Module {
    /// Its name. Users need their rights in it as in a namespace: `read` for a safe method of HTTP, and
    /// `write` for all others. A Redis command names [its own](RedisCommand::rights).
    pub name: &'static str,
    /// Commands for the Redis front.
    pub redis: Vec<Arc<dyn RedisCommand>>,
    /// What the Redis front pushes. Only the first module with pushes is asked.
    pub pushes: Option<Arc<dyn Pushes>>,
    /// Routes for the HTTP front, all under `/v1/NAME/`. A request has its [`Requester`](crate::Requester) as
    /// an extension.
    pub http: Router,
    /// Whether those routes check [rights by prefix](crate::Requester::require_on). They then also get the requests of a user
    /// who has the right for some prefix only.
    pub has_prefixes: bool,
    /// Routes for operators, on the HTTP front and on the port for admin operations, and not under `/v1/NAME/`. A
    /// request whose method is not safe is an admin operation.
    pub admin: Router,
    /// `host:port`, and the gRPC services to offer there. The port has the TLS of the HTTP front.
    pub grpc: Option<(String, Router)>,
}

impl Module {
    /// A module that adds nothing yet.
    #[must_use]
    pub fn new(name: &'static str) -> Self {
        Self {
            name,
            redis: Vec::new(),
            pushes: None,
            http: Router::new(),
            has_prefixes: false,
            admin: Router::new(),
            grpc: None,
        }
    }
}

impl fmt::Debug for Module {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Module").field(&self.name).finish_non_exhaustive()
    }
}
