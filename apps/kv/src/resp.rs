//! The Redis front: any Redis client can talk to the store.
//!
//! ```text
//!   socket ──bytes──▶ RequestParser ──requests──▶ Session ──commands──▶ peer_ring::Client ──▶ shards
//!     ▲              (request.rs)                (session.rs)          (connection.rs)          │
//!     └───bytes────── Writer ◀──────replies─────── Session ◀──────────────answers───────────────┘
//! ```
//!
//! Each connection is one task on one of the node's threads (`connection.rs`). In each turn, the
//! task reads the available bytes, starts every request in them, submits the commands as a batch,
//! and writes all ready replies with one call. `parse.rs` interprets requests. Requests that need
//! several commands are in `gather.rs` (many keys), `chain.rs` (a read, then a write), `exec.rs` (a
//! transaction), `attempts.rs` (blocking commands), `sweep.rs` and `keys.rs` (every partition). `levels.rs` serves namespaces that are causal
//! or have siblings. Other fronts can reuse the codec, [`request`] and [`reply`].
//!
//! **Differences from Redis.** A command returns after a quorum of replicas has responded, or with
//! an error that reports whether it may have happened. A multi-key command runs as separate
//! commands. Only keys with one hash tag change as one, in a transaction or a script.

mod access;
mod acl;
mod attempts;
mod catalogue;
mod chain;
mod client;
mod clients;
mod connection;
mod errors;
mod events;
mod exec;
mod flow;
mod gather;
mod hello;
mod help;
mod info;
mod job;
mod key_order;
mod keys;
mod kill;
mod levels;
mod node;
mod pace;
mod parse;
mod port;
mod process;
mod refusal;
pub mod reply;
mod reply_format;
pub mod request;
mod scripts;
mod session;
mod settings;
mod stranger;
mod sweep;
mod tag;
mod terms;
mod tracking;
mod transaction;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use peer_ring::Handle;
use peer_ring::security::{FrontTls, Users, Watched};

use crate::app::Kv;
use crate::fronts::awake::Awake;
use crate::fronts::budget::Budget;
use crate::fronts::config::{Limits, RedisConfig};
use crate::fronts::listener::Arrival;
use crate::fronts::metrics::{Class, Metrics};
use crate::fronts::{FrontSecurity, Module, Pushes, RedisCommand};
use crate::namespace::{Namespace, Namespaces};
use crate::redis::command::ALL;
use clients::Clients;
use errors::Errors;
pub use events::KeyspaceEvents;
use pace::Pace;
use scripts::Scripts;
pub use session::Replies;
use terms::NamespaceTerms;
pub use tracking::{Tracking, TrackingMode};

/// The state that all connections of the Redis front share.
pub(crate) struct Front {
    namespace: Namespace,
    /// As the node is configured.
    terms: NamespaceTerms,
    limits: Limits,
    tls: Option<FrontTls>,
    users: Watched<Users>,
    allows_flush: bool,
    idle_timeout: Option<Duration>,
    grace: Duration,
    address: SocketAddr,
    metrics: Arc<Metrics>,
    budget: Arc<Budget>,
    awake: Arc<Awake>,
    clients: Clients,
    pace: Pace,
    errors: Errors,
    events: Arc<KeyspaceEvents>,
    scripts: Scripts,
    /// The commands of modules, each with the name of its module.
    modules: Vec<(&'static str, Arc<dyn RedisCommand>)>,
    /// The source of pushes, with the name of its module.
    pushes: Option<(&'static str, Arc<dyn Pushes>)>,
}

/// The response to a client above the connection limit.
pub(crate) const FULL: &[u8] = b"-ERR max number of clients reached\r\n";

/// Counters for this front.
pub(crate) fn metrics(modules: &[Module]) -> Metrics {
    let known = ALL.iter().map(|name| (name.row().name, name.row().class));
    let added = modules.iter().flat_map(|it| &it.redis).map(|it| (it.name(), Class::Write));
    Metrics::new("redis", known.chain([("unknown", Class::Local)]).chain(added).collect())
}

/// The index of unknown commands among the counters.
const UNKNOWN_AT: usize = ALL.len();
/// The index of the first command of a module.
const MODULES_AT: usize = UNKNOWN_AT + 1;

impl Front {
    /// A front of `namespace` that listens at `address`.
    pub(crate) fn new(
        config: &RedisConfig,
        namespace: Namespace,
        namespaces: &Namespaces,
        (limits, grace): (Limits, Duration),
        address: SocketAddr,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            terms: NamespaceTerms::of(&namespace, namespaces),
            namespace,
            limits,
            tls: None,
            users: Users::unrestricted(),
            allows_flush: config.allow_flush,
            idle_timeout: config.idle_timeout_ms.map(Duration::from_millis),
            grace,
            address,
            metrics,
            budget: Budget::new(limits.memory_bytes_max),
            awake: Arc::new(Awake::new()),
            clients: Clients::default(),
            pace: Pace::new(),
            errors: Errors::default(),
            events: Arc::default(),
            scripts: Scripts::default(),
            modules: Vec::new(),
            pushes: None,
        }
    }

    /// The same front with TLS and users.
    pub(crate) fn secured(self, security: &FrontSecurity) -> Self {
        Self { tls: security.redis_tls.clone(), users: security.users.clone(), ..self }
    }

    /// The same front with the commands of modules.
    pub(crate) fn extended(mut self, modules: &[Module]) -> Self {
        for module in modules {
            self.modules.extend(module.redis.iter().map(|it| (module.name, Arc::clone(it))));
        }
        self.pushes = modules.iter().find_map(|it| Some((it.name, it.pushes.clone()?)));
        if let Some((_, pushes)) = &self.pushes {
            self.events = pushes.events();
        }
        self
    }

    /// Watches for suspensions of the process while this front is running.
    pub(crate) fn watch(&self) {
        self.awake.watch();
    }

    /// Serves a client until either side closes the connection.
    pub(crate) async fn serve(self: Arc<Self>, handle: Handle<Kv>, arrival: Arrival) {
        connection::run(self, handle, arrival).await;
    }
}
