//! A whole node: its apps on the ring, what runs beside them, and its fronts.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use futures::future::join_all;
use peer_ring::discovery::Source;
use peer_ring::security::SecurityMetrics;
use peer_ring::{AnyApp, App, DataError, Handle, Node, NodeFailure, Sighting, StartError};
use peer_ring_fronts::Serving;
use tokio::sync::watch;

use crate::config::NodeConfig;
use crate::config::origin::Loaded;
use crate::config::security::LoadedSecurity;
use crate::config::settings::LibrarySettings;
use crate::exit::{CommandFailure, Exit, OrExit, ServerError};
use crate::handle::{AppHandle, Handles};
use crate::live::{self, LiveConfig, Loader};
use crate::server::{Server, Service, Starting};

/// How long a node that stops tries to finish the work of its services.
const FINISHED_WITHIN: Duration = Duration::from_secs(1);

/// A node that runs, with its fronts. Dropping it ends the node at once, as a crash does.
pub struct RunningServer {
    node: Node<AnyApp>,
    fronts: Serving,
    services: Vec<Box<dyn Service>>,
    handles: Handles,
    pub(crate) config: Arc<LiveConfig>,
    /// How long requests in flight may take to finish.
    pub(crate) grace: Duration,
    /// How long the handoff may take when it stops.
    pub(crate) leave: Duration,
}

/// What a node is launched from.
pub(crate) struct Launch {
    pub loaded: Loaded,
    pub loader: Option<Loader>,
    /// The list that `source` follows, if a reload may change it.
    pub members: Option<watch::Sender<Vec<Sighting>>>,
    pub settings: LibrarySettings,
    pub source: Box<dyn Source>,
}

impl Launch {
    /// A member of the ring. The source `static` follows `listed`.
    pub fn of_member(
        loaded: Loaded,
        listed: watch::Receiver<Vec<Sighting>>,
    ) -> Result<Self, CommandFailure> {
        let settings = loaded.config.settings().or_exit(Exit::Config)?;
        let source = loaded.config.source(listed).or_exit(Exit::Config)?;
        Ok(Self { loaded, loader: None, members: None, settings, source })
    }
}

impl RunningServer {
    /// Starts a node and its fronts without waiting for a ring.
    pub(crate) async fn launch(server: &Server, launch: Launch) -> Result<Self, CommandFailure> {
        let Launch { loaded, loader, members, mut settings, source } = launch;
        let config = &loaded.config.clone();
        let LoadedSecurity { peers, fronts: security } =
            config.load_security().or_exit(Exit::Config)?;
        config.check_files().or_exit(Exit::Config)?;
        settings.node.tls.clone_from(&peers);
        let name = settings.node.name.clone();
        let node = launch_node(server, config, settings.node, source)?;
        let front = security.http_tls.clone().or_else(|| security.redis_tls.clone());
        let metrics = SecurityMetrics { peers, front, users: security.users.clone() };
        node.handle().register(|registry| registry.register_collector(Box::new(metrics)));
        config.traces.export(&node.handle());
        let live = Arc::new(LiveConfig::new(node.handle(), loaded, loader, members));
        let apps = server.apps.iter().map(|app| (app.handle)(&node)).collect();
        let body_timeout = config.fronts.http.body_timeout();
        let (sections, threads) = (live.sections(), config.shards());
        let handles = Handles { apps, sections, threads, body_timeout, publish: Arc::default() };
        let (mut services, handle) = (Vec::new(), node.handle());
        let serve = async {
            let (modules, services) = (Vec::new(), &mut services);
            let mut starting =
                Starting { config, node: handle, handles: &handles, modules, services };
            server
                .starts
                .iter()
                .try_for_each(|start| start(&mut starting))
                .or_exit(Exit::Config)?;
            starting.check_commands(server.is_built_in).or_exit(Exit::NodeDied)?;
            starting.modules.push(live::module(Arc::clone(&live)));
            (server.serve)(starting, settings.fronts, security).await.map_err(|cause| {
                let exit = if cause.is::<std::io::Error>() { Exit::System } else { Exit::Config };
                CommandFailure { exit, cause }.context(format_args!("node {name}"))
            })
        };
        let (grace, leave) = (Duration::from_millis(config.stop.grace_ms), leave_timeout(config));
        match serve.await {
            Ok(fronts) => Ok(Self { node, fronts, services, handles, config: live, grace, leave }),
            Err(failure) => {
                // The discovery source may have announced the node already.
                node.stop_for_a_while().await;
                Err(failure)
            }
        }
    }

    /// The handle of one of the server's apps.
    ///
    /// # Panics
    /// The app was not added to the [`Server`].
    #[must_use]
    pub fn handle<A: App>(&self) -> AppHandle<A> {
        self.handles.of().unwrap_or_else(|| panic!("the server does not run the app {}", A::NAME))
    }

    /// The listen address for peers.
    #[must_use]
    pub fn peers(&self) -> SocketAddr {
        self.node.listens_at()
    }

    /// The listen address for Redis clients.
    #[must_use]
    pub fn resp(&self) -> Option<SocketAddr> {
        self.fronts.redis()
    }

    /// The listen address for HTTP clients.
    #[must_use]
    pub fn http(&self) -> Option<SocketAddr> {
        self.fronts.http()
    }

    /// The listen address for admin operations, if they have one of their own.
    #[must_use]
    pub fn operate(&self) -> Option<SocketAddr> {
        self.fronts.operate()
    }

    /// Waits until the node has a ring and every replica on it has its data.
    ///
    /// # Errors
    /// The node has stopped by itself.
    pub async fn ready(&self) -> Result<(), ServerError> {
        self.until_ring().await.map_err(ServerError)?;
        self.node.ready().await;
        tokio::select! {
            biased;
            failure = self.failed() => Err(failure),
            () = std::future::ready(()) => Ok(()),
        }
    }

    /// Waits until the node stops by itself, and returns why.
    pub async fn failed(&self) -> ServerError {
        ServerError(match self.node.stopped().await {
            Ok(()) => CommandFailure { exit: Exit::NodeDied, cause: anyhow!("the node stopped") },
            Err(failure) => of_node(failure),
        })
    }

    /// Reads the configuration file again, applies what can change, and logs each difference.
    ///
    /// # Errors
    /// There is no file, or the configuration is invalid. Nothing changes.
    pub fn reload(&self) -> Result<(), ServerError> {
        self.config.reload().map(drop).or_exit(Exit::Config).map_err(ServerError)
    }

    /// Stops the node. It first hands off its partitions if it is configured to, and finishes the requests in flight.
    pub async fn stop(self) {
        Self::stop_all(vec![self]).await;
    }

    pub(crate) fn node(&self) -> Handle<AnyApp> {
        self.node.handle()
    }

    /// Waits until the node has a ring, or knows that it never will.
    pub(crate) async fn until_ring(&self) -> Result<(), CommandFailure> {
        self.node.until_ring().await.map_err(of_node)
    }

    /// Waits until every replica on the node has its data, or the node stops.
    pub(crate) async fn until_data(&self) {
        self.node.ready().await;
    }

    /// Stops nodes of one cluster. First, nodes that are configured to leave hand off their
    /// partitions while still serving. Next, the fronts stop accepting connections and finish
    /// in-flight requests within the configured grace period. The nodes stop last, because a
    /// request to one node may need any other.
    pub(crate) async fn stop_all(servers: Vec<Self>) {
        join_all(servers.iter().map(|server| server.node.hand_over())).await;
        let nodes = join_all(servers.into_iter().map(Self::close)).await;
        join_all(nodes.into_iter().map(Node::stop_for_a_while)).await;
    }

    async fn close(self) -> Node<AnyApp> {
        self.services.iter().for_each(|it| it.close());
        self.fronts.stop().await;
        let finished = join_all(self.services.iter().map(|it| it.finish()));
        let _ = tokio::time::timeout(FINISHED_WITHIN, finished).await;
        self.node
    }
}

fn launch_node(
    server: &Server,
    config: &NodeConfig,
    settings: peer_ring::Config,
    source: Box<dyn Source>,
) -> Result<Node<AnyApp>, CommandFailure> {
    let name = settings.name.clone();
    let builder = server.builder(config).or_exit(Exit::Config)?;
    let mut builder =
        builder.config(settings).discovery(source).link_carrier(config.node.link_carrier);
    if let Some(when_full) = config.data.when_full {
        builder = builder.when_full(when_full.into());
    }
    builder.options(config.options()).launch().map_err(|error| not_started(error, name.as_str()))
}

fn leave_timeout(config: &NodeConfig) -> Duration {
    // A pod with a directory hands off too, if its set shrinks.
    let is_pod = config.discovery.as_ref().is_some_and(|it| it.name() == "kubernetes");
    let may_leave = config.ring.leave_on_stop.unwrap_or(is_pod || config.data.directory.is_none());
    config.ring.leave_timeout() * u32::from(may_leave)
}

fn not_started(error: StartError, name: &str) -> CommandFailure {
    let exit = match error {
        StartError::Failed(failure) => return of_node(failure),
        StartError::Config(_) | StartError::App(_) => Exit::Config,
        StartError::Listen { address, source } => {
            let cause = anyhow!("node {name}: listen.peers: cannot listen on {address}: {source}");
            return CommandFailure { exit: Exit::System, cause };
        }
        StartError::Data(error) => {
            let exit = of_data(&error);
            let cause = anyhow!("node {name}: data.directory: {error}");
            return CommandFailure { exit, cause };
        }
        StartError::NoSystem => Exit::Failed,
    };
    CommandFailure { exit, cause: anyhow::Error::new(error).context(format!("node {name}")) }
}

fn of_data(error: &DataError) -> Exit {
    match error {
        DataError::InUse { .. } | DataError::Io { .. } => Exit::System,
        DataError::Records { source } if !source.is_damage() => Exit::System,
        DataError::Records { .. } | DataError::Unreadable { .. } | DataError::TooLarge { .. } => {
            Exit::Data
        }
    }
}

/// A node stops by itself because of a bug or a wrong configuration.
fn of_node(failure: NodeFailure) -> CommandFailure {
    let exit = match &failure {
        NodeFailure::Panicked { .. } => Exit::NodeDied,
        NodeFailure::Data(error) => of_data(error),
        NodeFailure::NoRing(_)
        | NodeFailure::Discovery(_)
        | NodeFailure::NameInUse { .. }
        | NodeFailure::Refused { .. } => Exit::Config,
    };
    // The message already includes its causes.
    CommandFailure { exit, cause: anyhow!("{failure}") }
}
