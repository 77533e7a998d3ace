//! What another app adds to the fronts. It gets their limits, TLS and users.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use axum::Router;
use peer_ring::security::Rights;

use super::Pushes;
use crate::redis::Value;
use crate::resp::Replies;
use crate::resp::request::Request;

/// The commands and routes of another app.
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
    /// Routes for the HTTP front, all under `/v1/NAME/`. A request has its [`Requester`](super::Requester) as
    /// an extension.
    pub http: Router,
    /// Routes for operators, on the HTTP front and on the port for orders, and not under `/v1/NAME/`. A
    /// request whose method is not safe is an order.
    pub admin: Router,
    /// `host:port`, and the gRPC services to offer there. The port has the TLS of the HTTP front.
    pub grpc: Option<(String, Router)>,
}

/// A command for the Redis front. Scripts can use only `publish` and `spublish`, which are then
/// [deferred](RedisCommand::defer).
pub trait RedisCommand: Send + Sync {
    /// Its name, in lower case.
    fn name(&self) -> &'static str;

    /// The rights that it needs in its module.
    fn rights(&self) -> Rights {
        Rights::WRITE
    }

    /// Whether a client may send it while it is subscribed, and speaks RESP2.
    fn is_for_subscribers(&self) -> bool {
        false
    }

    /// Prepares a request for the end of a transaction.
    ///
    /// # Errors
    /// Why the transaction cannot have it, for the client.
    fn defer(&self, _: &Request) -> Result<Deferred, String> {
        Err("Command not allowed inside a transaction".to_owned())
    }

    /// Serves requests that follow each other in a pipeline, and writes one reply for each, in order.
    /// Earlier requests have been answered, and later ones wait.
    fn serve<'a>(
        &'a self,
        requests: &'a [Request],
        replies: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>>;
}

/// A module's request in a transaction.
pub struct Deferred {
    /// Its reply.
    pub reply: Value,
    /// Its effect. It runs only when all commands of the transaction have run.
    pub effect: Box<dyn FnOnce()>,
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
