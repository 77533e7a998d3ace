//! The state that the connections of the Redis front share.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use peer_ring::Handle;
use peer_ring::security::{FrontTls, Users, Watched};

use super::clients::Clients;
use super::connection;
use super::errors::Errors;
use super::events::KeyspaceEvents;
use super::pace::Pace;
use super::scripts::Scripts;
use super::terms::NamespaceTerms;
use crate::app::Kv;
use crate::fronts::awake::Awake;
use crate::fronts::budget::Budget;
use crate::fronts::config::{Limits, RedisConfig};
use crate::fronts::listener::Arrival;
use crate::fronts::metrics::{Class, Metrics};
use crate::fronts::{FrontSecurity, Module, Pushes, RedisCommand};
use crate::namespace::{Namespace, Namespaces};
use crate::redis::command::ALL;

/// The state that all connections of the Redis front share.
pub(crate) struct Front {
    pub(super) namespace: Namespace,
    /// As the node is configured.
    pub(super) terms: NamespaceTerms,
    pub(super) limits: Limits,
    pub(super) tls: Option<FrontTls>,
    pub(super) users: Watched<Users>,
    pub(super) allows_flush: bool,
    pub(super) idle_timeout: Option<Duration>,
    pub(super) grace: Duration,
    pub(super) address: SocketAddr,
    pub(super) metrics: Arc<Metrics>,
    pub(super) budget: Arc<Budget>,
    pub(super) awake: Arc<Awake>,
    pub(super) clients: Clients,
    pub(super) pace: Pace,
    pub(super) errors: Errors,
    pub(super) events: Arc<KeyspaceEvents>,
    pub(super) scripts: Scripts,
    /// The commands of modules, each with the name of its module.
    pub(super) modules: Vec<(&'static str, Arc<dyn RedisCommand>)>,
    /// The source of pushes, with the name of its module.
    pub(super) pushes: Option<(&'static str, Arc<dyn Pushes>)>,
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
pub(super) const UNKNOWN_AT: usize = ALL.len();
/// The index of the first command of a module.
pub(super) const MODULES_AT: usize = UNKNOWN_AT + 1;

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
