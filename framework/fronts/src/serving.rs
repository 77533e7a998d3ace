//! A node's client-facing servers, or fronts: the Redis protocol and HTTP.
//!
//! ```no_run
//! # async fn example(handle: peer_ring::Handle<peer_ring_kv::Kv>) -> Result<(), Box<dyn std::error::Error>> {
//! use peer_ring_kv::fronts::{FrontConfig, HttpConfig, RedisConfig, serve};
//!
//! let config = FrontConfig {
//!     redis: Some(RedisConfig::default()),
//!     http: Some(HttpConfig::default()),
//!     ..FrontConfig::default()
//! };
//! let serving = serve(handle, config).await?;
//! println!("redis at {:?}, http at {:?}", serving.redis(), serving.http());
//! serving.stop().await;
//! # Ok(())
//! # }
//! ```

pub(crate) mod awake;
pub(crate) mod budget;
pub(crate) mod closing;
pub(crate) mod config;
pub(crate) mod listener;
pub(crate) mod metrics;
mod module;
mod pushes;
mod security;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use peer_ring::{Handle, Usage};
use thiserror::Error;
use tokio::sync::{Semaphore, watch};

pub use config::{BadLimit, FrontConfig, HttpConfig, Limits, RedisConfig};
pub use module::{Deferred, Module, RedisCommand};
pub use pushes::{Pushes, Subscriber};
pub use security::FrontSecurity;

pub use crate::http::Requester;
pub use crate::resp::{KeyspaceEvents, Replies, Tracking, TrackingMode};

use crate::admin::NamespaceAdmin;
use crate::app::Kv;
use crate::client::UnknownNamespace;
use crate::namespace::Namespace;
use crate::{http, resp};
use listener::{Arrival, Door};
use metrics::{Metrics, Shown};

/// The connection limit of the port for orders.
const OPERATORS_MAX: u32 = 16;

/// The running fronts of a node.
///
/// They stop with the node or on [`Serving::stop`]. Dropping this value does not stop them.
pub struct Serving {
    redis: Option<SocketAddr>,
    http: Option<SocketAddr>,
    operate: Option<SocketAddr>,
    modules: Vec<Module>,
    stop: watch::Sender<bool>,
    /// The semaphores that limit connections, each with its total number of permits.
    places: Vec<(Arc<Semaphore>, u32)>,
    metrics: Vec<Arc<Metrics>>,
    stall_timeout: Duration,
    grace: Duration,
}

/// Why the fronts failed to start. After this error, no front is running.
#[derive(Debug, Error)]
pub enum FrontError {
    /// Listening on an address failed.
    #[error("{field}: cannot listen on {address}: {source}")]
    Listen {
        /// The configuration field.
        field: &'static str,
        /// The configured address.
        address: String,
        /// The cause.
        source: io::Error,
    },
    /// A front is configured with a namespace that does not exist.
    #[error("redis.namespace: {0}")]
    Namespace(#[from] UnknownNamespace),
    /// A limit is invalid.
    #[error("limits.{0}")]
    Limit(#[from] BadLimit),
}

/// Serves clients of `handle`'s node, until it stops. There is no TLS, and everybody has every right.
///
/// All addresses are bound before any connection is accepted.
///
/// # Errors
/// [`FrontError`] names the configuration field that caused the error.
pub async fn serve(handle: Handle<Kv>, config: FrontConfig) -> Result<Serving, FrontError> {
    serve_secured(handle, config, FrontSecurity::default()).await
}

/// Like [`serve`], with TLS, users or a port for orders.
///
/// # Errors
/// As [`serve`].
pub async fn serve_secured(
    handle: Handle<Kv>,
    config: FrontConfig,
    security: FrontSecurity,
) -> Result<Serving, FrontError> {
    serve_with(handle, config, security, Vec::new()).await
}

/// Like [`serve_secured`], with the commands and routes of other apps.
///
/// # Errors
/// As [`serve`].
pub async fn serve_with(
    handle: Handle<Kv>,
    config: FrontConfig,
    security: FrontSecurity,
    modules: Vec<Module>,
) -> Result<Serving, FrontError> {
    config.limits.check()?;
    let namespace = config.redis.as_ref().map(|redis| find(&handle, &redis.namespace));
    let namespace = namespace.transpose()?;
    let redis_socket = match &config.redis {
        Some(redis) => Some(bind("redis.listen", &redis.listen).await?),
        None => None,
    };
    let http_socket = match &config.http {
        Some(http) => Some(bind("http.listen", &http.listen).await?),
        None => None,
    };
    let operate_socket = match &security.operate_listen {
        Some(listen) => Some(bind("operate_listen", listen).await?),
        None => None,
    };
    let mut grpc_fronts = Vec::new();
    for module in &modules {
        if let Some((listen, routes)) = &module.grpc {
            let front =
                http::Front::for_grpc(&handle, &config, &security, (module.name, routes.clone()));
            grpc_fronts.push((bind("grpc", listen).await?.0, front));
        }
    }
    let mut serving = Serving::new(&config, modules);
    for (listener, front) in grpc_fronts {
        serving.serve_http(&handle, listener, front, [config.limits.connections_max, 0]);
    }
    if let Some(socket) = operate_socket {
        serving.open_operate(&handle, (&config, &security), socket);
    }
    if let (Some(redis), Some(socket), Some(namespace)) = (&config.redis, redis_socket, namespace) {
        serving.open_redis(&handle, (&config, &security), redis, socket, namespace);
    }
    if let Some(socket) = http_socket {
        serving.open_http(&handle, (&config, &security), socket);
    }
    let (fronts, max) = (serving.metrics.clone(), Some(config.limits.connections_max.into()));
    handle.add_to_overview(move |overview| {
        let used = fronts.iter().map(|front| front.connections()).max().unwrap_or(0);
        overview.limits.push(Usage {
            name: "Connections to one port".to_owned(),
            is_bytes: false,
            used,
            max,
        });
    });
    let shown = Shown(std::mem::take(&mut serving.metrics));
    handle.register(|registry| registry.register_collector(Box::new(shown)));
    let (admin, stopping) = (NamespaceAdmin::new(handle.clone()), handle.stopping());
    handle.spawn(move || async move {
        tokio::select! {
            () = stopping => {}
            never = admin.purge() => match never {},
        }
    });
    serving.stop_with(&handle);
    Ok(serving)
}

fn find(handle: &Handle<Kv>, name: &str) -> Result<Namespace, UnknownNamespace> {
    let unknown = || UnknownNamespace { name: name.to_owned() };
    let find = |store: &Kv| store.namespaces().find(name);
    find(handle.app()).or_else(|| find(&handle.current_app())).ok_or_else(unknown)
}

/// A listening socket and its address.
type Socket = (TcpListener, SocketAddr);

async fn bind(field: &'static str, address: &str) -> Result<Socket, FrontError> {
    let bound = async {
        let listener = tokio::net::TcpListener::bind(address).await?.into_std()?;
        let address = listener.local_addr()?;
        Ok((listener, address))
    };
    let listen_error = |source| FrontError::Listen { field, address: address.to_owned(), source };
    bound.await.map_err(listen_error)
}

impl Serving {
    /// Where the Redis front listens, if there is one.
    #[must_use]
    pub fn redis(&self) -> Option<SocketAddr> {
        self.redis
    }

    /// Where the HTTP front listens, if there is one.
    #[must_use]
    pub fn http(&self) -> Option<SocketAddr> {
        self.http
    }

    /// Where the port for orders listens, if there is one.
    #[must_use]
    pub fn operate(&self) -> Option<SocketAddr> {
        self.operate
    }

    /// Stops accepting connections, waits up to the configured grace period for requests in flight,
    /// then closes the connections.
    ///
    /// Call this before stopping the node, because the fronts run on the node's threads.
    pub async fn stop(self) {
        self.stop.send_replace(true);
        let drained = async {
            for (places, count) in &self.places {
                // An error means that the semaphore is closed.
                let _ = places.acquire_many(*count).await;
            }
        };
        // Connections that outlast the grace period end with the node's threads.
        let _ = tokio::time::timeout(self.grace, drained).await;
    }

    fn new(config: &FrontConfig, modules: Vec<Module>) -> Self {
        Self {
            modules,
            redis: None,
            http: None,
            operate: None,
            stop: watch::channel(false).0,
            places: Vec::new(),
            metrics: Vec::new(),
            stall_timeout: config.limits.stall_timeout(),
            grace: config.grace(),
        }
    }

    fn open_redis(
        &mut self,
        handle: &Handle<Kv>,
        (config, security): (&FrontConfig, &FrontSecurity),
        redis: &RedisConfig,
        (listener, address): Socket,
        namespace: Namespace,
    ) {
        let metrics = Arc::new(resp::metrics(&self.modules));
        let namespaces = handle.app().namespaces();
        let bounds = (config.limits, config.grace());
        let counted = Arc::clone(&metrics);
        let front = resp::Front::new(redis, namespace, namespaces, bounds, address, counted);
        let front = front.secured(security).extended(&self.modules);
        front.watch();
        let (front, node) = (Arc::new(front), handle.clone());
        let places = [config.limits.connections_max, 0];
        self.open(handle, listener, metrics, (resp::FULL, places), move |arrival| {
            let (front, handle) = (Arc::clone(&front), node.clone());
            node.spawn(move || front.serve(handle, arrival));
        });
        self.redis = Some(address);
    }

    fn open_http(
        &mut self,
        handle: &Handle<Kv>,
        (config, security): (&FrontConfig, &FrontSecurity),
        (listener, address): Socket,
    ) {
        let front = http::Front::for_clients(handle, config, security, self.operate, &self.modules);
        self.serve_http(
            handle,
            listener,
            front,
            [config.limits.connections_max, http::KEPT_PLACES],
        );
        self.http = Some(address);
    }

    fn open_operate(
        &mut self,
        handle: &Handle<Kv>,
        (config, security): (&FrontConfig, &FrontSecurity),
        (listener, address): Socket,
    ) {
        let front = http::Front::for_operators(handle, config, security, &self.modules);
        self.serve_http(handle, listener, front, [OPERATORS_MAX, 0]);
        self.operate = Some(address);
    }

    fn serve_http(
        &mut self,
        handle: &Handle<Kv>,
        listener: TcpListener,
        front: http::Front,
        places: [u32; 2],
    ) {
        let (metrics, front, node) = (front.metrics(), Arc::new(front), handle.clone());
        self.open(handle, listener, metrics, (http::FULL, places), move |arrival| {
            let front = Arc::clone(&front);
            node.spawn(move || front.serve(arrival));
        });
    }

    /// Accepts connections on one of the node's threads and passes each to `serve`. `places` has
    /// the connection limit, and how many more are kept for probes. The rest are rejected with the
    /// response `full`.
    fn open(
        &mut self,
        handle: &Handle<Kv>,
        listener: TcpListener,
        metrics: Arc<Metrics>,
        (full, places): (&'static [u8], [u32; 2]),
        serve: impl Fn(Arrival) + Send + 'static,
    ) {
        let [places, kept] = places.map(|count| {
            let places = Arc::new(Semaphore::new(count as usize));
            self.places.push((Arc::clone(&places), count));
            places
        });
        self.metrics.push(Arc::clone(&metrics));
        let (stop, stall_timeout) = (self.stop.subscribe(), self.stall_timeout);
        let door = Door { listener, places, kept, metrics, full, stop, stall_timeout };
        handle.spawn(move || async move {
            if let Err(error) = door.open(serve).await {
                tracing::error!(%error, "cannot accept clients any more");
            }
        });
    }

    /// Stops the fronts as soon as the node begins to stop.
    fn stop_with(&self, handle: &Handle<Kv>) {
        let (stop, stopping) = (self.stop.clone(), handle.stopping());
        handle.spawn(move || async move {
            stopping.await;
            stop.send_replace(true);
        });
    }
}
