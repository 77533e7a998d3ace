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

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use peer_ring::Handle;
use thiserror::Error;
use tokio::sync::{Semaphore, watch};

pub use config::{BadLimit, FrontConfig, HttpConfig, Limits, RedisConfig};

use crate::app::Kv;
use crate::client::UnknownNamespace;
use crate::namespace::Namespace;
use crate::{http, resp};
use listener::{Arrival, Door};
use metrics::{Metrics, Shown};

/// The running fronts of a node.
///
/// They stop with the node or on [`Serving::stop`]. Dropping this value does not stop them.
pub struct Serving {
    redis: Option<SocketAddr>,
    http: Option<SocketAddr>,
    stop: watch::Sender<bool>,
    /// The semaphores that limit connections, each with its total number of permits.
    places: Vec<(Arc<Semaphore>, u32)>,
    metrics: Vec<Arc<Metrics>>,
    connections_max: u32,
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

/// Serves clients of `handle`'s node, until it stops.
///
/// All addresses are bound before any connection is accepted.
///
/// # Errors
/// [`FrontError`] names the configuration field that caused the error.
pub async fn serve(handle: Handle<Kv>, config: FrontConfig) -> Result<Serving, FrontError> {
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
    let mut serving = Serving::new(&config);
    if let (Some(redis), Some(socket), Some(namespace)) = (&config.redis, redis_socket, namespace) {
        serving.open_redis(&handle, &config, redis, socket, namespace);
    }
    if let (Some(http), Some(socket)) = (&config.http, http_socket) {
        serving.open_http(&handle, &config, http, socket);
    }
    let shown = Shown(std::mem::take(&mut serving.metrics));
    handle.register(|registry| registry.register_collector(Box::new(shown)));
    serving.stop_with(&handle);
    Ok(serving)
}

fn find(handle: &Handle<Kv>, name: &str) -> Result<Namespace, UnknownNamespace> {
    let unknown = || UnknownNamespace { name: name.to_owned() };
    handle.app().namespaces().find(name).ok_or_else(unknown)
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

    fn new(config: &FrontConfig) -> Self {
        Self {
            redis: None,
            http: None,
            stop: watch::channel(false).0,
            places: Vec::new(),
            metrics: Vec::new(),
            connections_max: config.limits.connections_max,
            stall_timeout: config.limits.stall_timeout(),
            grace: config.grace(),
        }
    }

    fn open_redis(
        &mut self,
        handle: &Handle<Kv>,
        config: &FrontConfig,
        redis: &RedisConfig,
        (listener, address): Socket,
        namespace: Namespace,
    ) {
        let metrics = Arc::new(resp::metrics());
        let namespaces = handle.app().namespaces();
        let bounds = (config.limits, config.grace());
        let counted = Arc::clone(&metrics);
        let front = resp::Front::new(redis, namespace, namespaces, bounds, address, counted);
        front.watch();
        let (front, node) = (Arc::new(front), handle.clone());
        self.open(handle, listener, metrics, (resp::FULL, 0), move |arrival| {
            let (front, handle) = (Arc::clone(&front), node.clone());
            node.spawn(move || front.serve(handle, arrival));
        });
        self.redis = Some(address);
    }

    fn open_http(
        &mut self,
        handle: &Handle<Kv>,
        config: &FrontConfig,
        http: &HttpConfig,
        (listener, address): Socket,
    ) {
        let metrics = Arc::new(http::metrics());
        let front = http::Front::new(http, config, handle.clone(), Arc::clone(&metrics));
        let (front, node) = (Arc::new(front), handle.clone());
        self.open(handle, listener, metrics, (http::FULL, http::KEPT_PLACES), move |arrival| {
            let front = Arc::clone(&front);
            node.spawn(move || front.serve(arrival));
        });
        self.http = Some(address);
    }

    /// Accepts connections on one of the node's threads and passes each to `serve`. Above the
    /// connection limit, `kept` more are accepted; the rest are rejected with the response `full`.
    fn open(
        &mut self,
        handle: &Handle<Kv>,
        listener: TcpListener,
        metrics: Arc<Metrics>,
        (full, kept): (&'static [u8], u32),
        serve: impl Fn(Arrival) + Send + 'static,
    ) {
        let [places, kept] = [self.connections_max, kept].map(|count| {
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
