//! The Redis front: any Redis client can talk to the store.
//!
//! ```text
//!   socket ──bytes──▶ RequestParser ──requests──▶ Session ──commands──▶ peer_ring::Client ──▶ shards
//!     ▲              (request.rs)                (session.rs)          (connection.rs)          │
//!     └───bytes────── Writer ◀──────replies─────── Session ◀──────────────answers───────────────┘
//! ```
//!
//! Each connection is one task on one of the node's threads (`connection.rs`). In a turn it reads
//! what the socket has, begins every request in it, hands all their commands over together, and
//! writes all replies that are known with one call. What a request means is decided in
//! `parse.rs`; requests of several commands are `gather.rs` (many keys), `chain.rs` (a read,
//! then a write) and `sweep.rs` (every partition). The codec, [`request`] and [`reply`], serves
//! other fronts as well.
//!
//! **What is different from Redis.** A command is answered after a quorum of replicas, or with an
//! error that says whether it may have happened. Commands about several keys are several commands:
//! no transaction, and what is asked between `MULTI` and `EXEC` is refused. Commands that decide by
//! what a key holds (`SET NX`, `INCR`) are refused: last write wins here.

mod catalogue;
mod chain;
mod client;
mod clients;
mod command;
mod connection;
mod errors;
mod events;
mod flow;
mod gather;
mod glob;
mod hello;
mod help;
mod info;
mod job;
mod key_order;
mod kill;
mod local;
mod node;
mod pace;
mod parse;
mod port;
mod process;
mod refusal;
pub mod reply;
mod reply_format;
pub mod request;
mod session;
mod settings;
mod stranger;
mod sweep;
mod tag;
mod times;
mod tracking;
mod transaction;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use peer_ring::Handle;

use crate::app::Kv;
use crate::fronts::awake::Awake;
use crate::fronts::budget::Budget;
use crate::fronts::config::{Limits, RedisConfig};
use crate::fronts::listener::Arrival;
use crate::fronts::metrics::Metrics;
use crate::namespace::{Namespace, Settings};
use clients::Clients;
use errors::Errors;
use events::Events;
use pace::Pace;

/// What all connections of the Redis front share.
pub(crate) struct Front {
    namespace: Namespace,
    settings: Settings,
    limits: Limits,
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
    events: Events,
}

/// The bytes that a client gets who is one too many.
pub(crate) const FULL: &[u8] = b"-ERR max number of clients reached\r\n";

/// Counters for this front.
pub(crate) fn metrics() -> Metrics {
    Metrics::new("redis", command::counted())
}

impl Front {
    /// A front of `namespace` that listens at `address`.
    pub(crate) fn new(
        config: &RedisConfig,
        namespace: Namespace,
        settings: Settings,
        (limits, grace): (Limits, Duration),
        address: SocketAddr,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            namespace,
            settings,
            limits,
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
            events: Events::default(),
        }
    }

    /// Watches whether the process sleeps, for as long as this front serves.
    pub(crate) fn watch(&self) {
        self.awake.watch();
    }

    /// Serves a client until one of the two goes away.
    pub(crate) async fn serve(self: Arc<Self>, handle: Handle<Kv>, arrival: Arrival) {
        connection::run(self, handle, arrival).await;
    }
}
