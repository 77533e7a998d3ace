//! Binds a node's ports, serves them, and stops them.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use peer_ring::{App, Handle, Usage};
use thiserror::Error;
use tokio::sync::{Semaphore, watch};

use crate::http::{self, AppRoutes, HttpFront};
use crate::limits::{BadLimit, Limits};
use crate::listener::{Accepted, Listener};
use crate::metrics::{Metrics, MetricsExport};
use crate::module::Module;
use crate::node::Node;
use crate::options::FrontOptions;
use crate::redis::front::{self as redis, AppCommands, RedisFront};
use crate::redis::module_session;
use crate::security::FrontSecurity;

/// The connection limit of the port for admin operations.
const OPERATORS_MAX: u32 = 16;

/// The running fronts of a node.
///
/// They stop with the node or on [`Serving::stop`]. Dropping this value does not stop them.
pub struct Serving {
    redis: Option<SocketAddr>,
    http: Option<SocketAddr>,
    operate: Option<SocketAddr>,
    /// They live as long as this value, even if no port serves them.
    modules: Vec<Module>,
    stop: watch::Sender<bool>,
    /// The semaphores that limit connections, each with its total number of permits.
    permits: Vec<(Arc<Semaphore>, u32)>,
    metrics: Vec<Arc<Metrics>>,
    stall_timeout: Duration,
    grace: Duration,
}

/// Why the fronts failed to start. After this error, no front is running.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ServeError {
    /// Listening on an address failed.
    #[error("{field}: cannot listen on {address}: {source}")]
    Listen {
        /// The configuration field: `redis.listen`, `http.listen`, `operate_listen` or `grpc`.
        field: &'static str,
        /// The configured address.
        address: String,
        /// The cause.
        source: io::Error,
    },
    /// A limit is invalid.
    #[error("limits.{0}")]
    Limit(#[from] BadLimit),
}

/// What an app serves at the ports themselves, and not as a module.
#[doc(hidden)]
pub struct AppFronts {
    pub routes: AppRoutes,
    pub commands: AppCommands,
    /// Starts the task of a Redis connection.
    pub serve_redis: Box<dyn Fn(Arc<RedisFront>, Accepted) + Send>,
}

/// Serves `modules` to the clients of `handle`'s node, until it stops.
///
/// The HTTP front also has the node's probes, metrics, dashboard and admin routes. The Redis front also has `AUTH`,
/// `CLIENT`, `COMMAND`, `ECHO`, `HELLO`, `PING`, `QUIT`, `RESET` and `SELECT 0`. It ignores the settings `namespace` and
/// `allow_flush`, which are the store's. All addresses are bound before any connection is accepted.
///
/// # Errors
/// [`ServeError`] names the configuration field that caused the error.
pub async fn serve<A: App + Sync>(
    handle: Handle<A>,
    options: impl Into<FrontOptions>,
    security: FrontSecurity,
    modules: Vec<Module>,
) -> Result<Serving, ServeError> {
    let node: Arc<dyn Node> = Arc::new(handle);
    let app = AppFronts::none(Arc::clone(&node));
    start(node, &options.into(), &security, modules, app).await
}

/// Like [`serve`], with the app's own routes and commands.
#[doc(hidden)]
pub async fn serve_app<A: App + Sync>(
    handle: Handle<A>,
    options: &FrontOptions,
    security: &FrontSecurity,
    modules: Vec<Module>,
    app: AppFronts,
) -> Result<Serving, ServeError> {
    start(Arc::new(handle), options, security, modules, app).await
}

async fn start(
    node: Arc<dyn Node>,
    options: &FrontOptions,
    security: &FrontSecurity,
    modules: Vec<Module>,
    AppFronts { routes, commands, serve_redis }: AppFronts,
) -> Result<Serving, ServeError> {
    options.settings.limits.check()?;
    let redis_socket = match &options.redis {
        Some(listen) => Some(bind("redis.listen", listen).await?),
        None => None,
    };
    let http_socket = match &options.http {
        Some(listen) => Some(bind("http.listen", listen).await?),
        None => None,
    };
    let operate_socket = match &security.operate_listen {
        Some(listen) => Some(bind("operate_listen", listen).await?),
        None => None,
    };
    node.buffers().set_limit(options.settings.limits.memory_bytes_max as usize);
    let shared = http::Shared { node: &node, options, security, app: &routes };
    let (mut grpc_fronts, mut grpc) = (Vec::new(), Vec::new());
    for module in &modules {
        if let Some((listen, services)) = &module.grpc {
            let front = HttpFront::for_grpc(shared, module.name, services.clone());
            let (socket, address) = bind("grpc", listen).await?;
            grpc_fronts.push((socket, front));
            grpc.push(address);
        }
    }
    let (mut serving, connections_max) =
        (Serving::new(options), options.settings.limits.connections_max);
    for (socket, front) in grpc_fronts {
        serving.serve_http(&node, socket, front, [connections_max, 0]);
    }
    if let Some((socket, address)) = operate_socket {
        let front = HttpFront::for_operators(shared, &modules);
        serving.serve_http(&node, socket, front, [OPERATORS_MAX, 0]);
        serving.operate = Some(address);
    }
    if let Some((socket, address)) = redis_socket {
        let of_modules = modules.iter().map(|it| (it.name, &it.redis[..], it.pushes.as_ref()));
        let place = (address, node.buffers());
        let front = Arc::new(RedisFront::new(options, security, place, commands, of_modules));
        front.watch_for_suspensions();
        let (metrics, limit) = (Arc::clone(&front.metrics), (redis::FULL, [connections_max, 0]));
        serving.listen(&node, socket, metrics, limit, move |accepted| {
            serve_redis(Arc::clone(&front), accepted);
        });
        serving.redis = Some(address);
    }
    if let Some((socket, address)) = http_socket {
        let front = HttpFront::for_clients(shared, serving.operate, &modules);
        serving.serve_http(&node, socket, front, [connections_max, http::RESERVED_CONNECTIONS]);
        serving.http = Some(address);
    }
    serving.modules = modules;
    let open = [serving.redis, serving.http, serving.operate].into_iter().flatten().chain(grpc);
    let open = open.filter(|it| !it.ip().is_loopback() && !security.users.current().has_file());
    serving.export_metrics(&*node, options.settings.limits, open.collect());
    serving.stop_with(&*node);
    Ok(serving)
}

/// Returns a listening socket and its address.
async fn bind(field: &'static str, address: &str) -> Result<(TcpListener, SocketAddr), ServeError> {
    let bound = async {
        let socket = tokio::net::TcpListener::bind(address).await?.into_std()?;
        let address = socket.local_addr()?;
        Ok((socket, address))
    };
    let listen_error = |source| ServeError::Listen { field, address: address.to_owned(), source };
    bound.await.map_err(listen_error)
}

impl AppFronts {
    /// Those of an app that has only modules.
    fn none(node: Arc<dyn Node>) -> Self {
        let serve_redis = Box::new(move |front, accepted| {
            node.spawn(Box::new(move || Box::pin(module_session::serve(front, accepted))));
        });
        Self { routes: AppRoutes::none(), commands: module_session::commands(), serve_redis }
    }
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

    /// Where the port for admin operations listens, if there is one.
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
            for (permits, count) in &self.permits {
                // An error means that the semaphore is closed.
                let _ = permits.acquire_many(*count).await;
            }
        };
        // Connections that outlast the grace period end with the node's threads.
        let _ = tokio::time::timeout(self.grace, drained).await;
    }

    fn new(options: &FrontOptions) -> Self {
        Self {
            modules: Vec::new(),
            redis: None,
            http: None,
            operate: None,
            stop: watch::channel(false).0,
            permits: Vec::new(),
            metrics: Vec::new(),
            stall_timeout: options.settings.limits.stall_timeout(),
            grace: options.grace,
        }
    }

    fn serve_http(
        &mut self,
        node: &Arc<dyn Node>,
        socket: TcpListener,
        front: HttpFront,
        permits: [u32; 2],
    ) {
        let (metrics, front, spawner) = (front.metrics(), Arc::new(front), Arc::clone(node));
        self.listen(node, socket, metrics, (http::FULL, permits), move |accepted| {
            let front = Arc::clone(&front);
            spawner.spawn(Box::new(move || Box::pin(front.serve(accepted))));
        });
    }

    /// Accepts connections on one of the node's threads and passes each to `serve`. `permits` has
    /// the connection limit, and how many more are reserved for probes. The rest are rejected with the
    /// response `full`.
    fn listen(
        &mut self,
        node: &Arc<dyn Node>,
        socket: TcpListener,
        metrics: Arc<Metrics>,
        (full, permits): (&'static [u8], [u32; 2]),
        serve: impl Fn(Accepted) + Send + 'static,
    ) {
        let [permits, reserved] = permits.map(|count| {
            let permits = Arc::new(Semaphore::new(count as usize));
            self.permits.push((Arc::clone(&permits), count));
            permits
        });
        self.metrics.push(Arc::clone(&metrics));
        let (stop, stall_timeout) = (self.stop.subscribe(), self.stall_timeout);
        let listener = Listener { socket, permits, reserved, metrics, full, stop, stall_timeout };
        let accept = async move || {
            if let Err(error) = listener.accept(serve).await {
                tracing::error!(%error, "cannot accept clients any more");
            }
        };
        node.spawn(Box::new(move || Box::pin(accept())));
    }

    /// Adds the fronts' counters to the node's metrics and to its overview, and warns of the ports that are `open` to all.
    fn export_metrics(&mut self, node: &dyn Node, limits: Limits, open: Vec<SocketAddr>) {
        let (fronts, buffers) = (self.metrics.clone(), node.buffers());
        let addresses = Vec::from_iter(open.iter().map(SocketAddr::to_string)).join(" or ");
        let warning = (!open.is_empty()).then(|| {
            format!(
                "there are no users, so whoever reaches {addresses} has every right: set users.file"
            )
        });
        warning.iter().for_each(|warning| tracing::warn!("{warning}"));
        node.add_to_overview(Box::new(move |overview| {
            overview.troubles.extend(warning.clone());
            overview.limits.push(Usage {
                name: "Large requests and replies".to_owned(),
                is_bytes: true,
                used: buffers.used() as u64,
                max: Some(limits.memory_bytes_max.into()),
            });
            overview.limits.push(Usage {
                name: "Connections to one port".to_owned(),
                is_bytes: false,
                used: fronts.iter().map(|front| front.connections()).max().unwrap_or(0),
                max: Some(limits.connections_max.into()),
            });
        }));
        let (fronts, buffers) = (std::mem::take(&mut self.metrics), node.buffers());
        node.register(Box::new(MetricsExport { fronts, buffers, open_ports: open.len() }));
    }

    /// Stops the fronts as soon as the node begins to stop.
    fn stop_with(&self, node: &dyn Node) {
        let (stop, stopping) = (self.stop.clone(), node.stopping());
        let forward = async move {
            stopping.await;
            stop.send_replace(true);
        };
        node.spawn(Box::new(move || Box::pin(forward)));
    }
}
