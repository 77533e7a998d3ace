//! A whole node: the store and the rate limiter on the ring, pub/sub, and their fronts.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use futures::future::{join, join_all};
use peer_ring::discovery::Source;
use peer_ring::security::SecurityMetrics;
use peer_ring::{DataError, Handle, Node, NodeFailure, Sighting, StartError};
use peer_ring_kv::Kv;
use peer_ring_kv::fronts::{FrontError, Serving, serve_with};
use peer_ring_limiter::{Budgets, Limiter};
use peer_ring_pubsub::PubSub;
use tokio::sync::watch;

use crate::config::NodeConfig;
use crate::config::live::{self, LiveConfig};
use crate::config::security::LoadedSecurity;
use crate::config::settings::LibrarySettings;
use crate::exit::{CommandFailure, Exit, OrExit};
use crate::{allocator, canary};

/// How long a node that stops tries to return its shares of limits, and to send its last messages.
const SETTLED_WITHIN: Duration = Duration::from_secs(1);

/// A running node with its fronts.
pub struct KvServer {
    node: Node<Kv>,
    fronts: Serving,
    limiter: Limiter,
    pubsub: PubSub,
    config: Arc<LiveConfig>,
}

impl KvServer {
    /// Starts a node and its fronts, and waits until it has a ring; see [`KvServer::launch`].
    ///
    /// # Errors
    /// The node cannot start, for example because an address is in use.
    pub async fn start(
        config: &NodeConfig,
        listed: watch::Receiver<Vec<Sighting>>,
    ) -> Result<Self, CommandFailure> {
        let server = Self::launch(config, listed).await?;
        server.until_ring().await?;
        Ok(server)
    }

    /// Starts a node and its fronts without waiting for a ring. The `static` source follows the
    /// given member list, which may be updated.
    ///
    /// # Errors
    /// As [`KvServer::start`].
    pub async fn launch(
        config: &NodeConfig,
        listed: watch::Receiver<Vec<Sighting>>,
    ) -> Result<Self, CommandFailure> {
        let settings = config.settings().or_exit(Exit::Config)?;
        Self::launch_with(config, settings, config.source(listed).or_exit(Exit::Config)?).await
    }

    /// As [`KvServer::launch`], with settings and a source that differ from the configuration's.
    ///
    /// # Errors
    /// As [`KvServer::start`].
    pub async fn launch_with(
        config: &NodeConfig,
        mut settings: LibrarySettings,
        source: impl Source,
    ) -> Result<Self, CommandFailure> {
        let LoadedSecurity { peers, fronts: security } =
            config.load_security().or_exit(Exit::Config)?;
        config.limiter.check().or_exit(Exit::Config)?;
        settings.node.tls.clone_from(&peers);
        let name = settings.node.name.clone();
        let mut builder = Node::builder().config(settings.node).app(Kv::new(settings.namespaces));
        if let Some(when_full) = config.data.when_full {
            builder = builder.when_full(when_full.into());
        }
        let node = builder
            .also(Budgets)
            .housekeeping(config.ring.housekeeping())
            .handoff_timeout(config.ring.leave_timeout())
            .discovery(source)
            .launch()
            .map_err(|error| not_started(error, name.as_str()))?;
        allocator::return_memory(&node.handle(), config.shards());
        let front = security.http_tls.clone().or_else(|| security.redis_tls.clone());
        let metrics = SecurityMetrics { peers, front, users: security.users.clone() };
        node.handle().register(|registry| registry.register_collector(Box::new(metrics)));
        let budgets = node.handle_of().expect("the node runs that app");
        let (pubsub, topics) = config.pubsub.start(node.handle());
        let live = Arc::new(LiveConfig::new(node.handle(), config));
        config.traces.export(&node.handle());
        canary::start(&node.handle(), live.canary());
        let serve = async {
            let (limiter, module) =
                config.limiter.start(budgets, config.listen.grpc).or_exit(Exit::Config)?;
            let fronts = serve_with(
                node.handle(),
                settings.fronts,
                security,
                vec![module, topics, live::module(Arc::clone(&live))],
            )
            .await;
            Ok((fronts.map_err(|error| no_fronts(error, name.as_str()))?, limiter))
        };
        match serve.await {
            Ok((fronts, limiter)) => Ok(Self { node, fronts, limiter, pubsub, config: live }),
            Err(failure) => {
                // The discovery source may have announced the node already.
                node.stop_for_a_while().await;
                Err(failure)
            }
        }
    }

    /// Waits until the node has a ring.
    ///
    /// # Errors
    /// The reason why the node will never get a ring.
    pub async fn until_ring(&self) -> Result<(), CommandFailure> {
        self.node.until_ring().await.map_err(of_node)
    }

    /// The listen address for peers.
    pub fn peers(&self) -> SocketAddr {
        self.node.listens_at()
    }

    /// The listen address for Redis clients.
    pub fn resp(&self) -> Option<SocketAddr> {
        self.fronts.redis()
    }

    /// The listen address for HTTP clients.
    pub fn http(&self) -> Option<SocketAddr> {
        self.fronts.http()
    }

    /// The listen address for orders, if they have one of their own.
    pub fn operate(&self) -> Option<SocketAddr> {
        self.fronts.operate()
    }

    /// The configuration in force.
    pub fn config(&self) -> Arc<LiveConfig> {
        Arc::clone(&self.config)
    }

    /// A handle to the node.
    pub fn handle(&self) -> Handle<Kv> {
        self.node.handle()
    }

    /// Waits until every replica on the node has its data.
    pub async fn ready(&self) {
        self.node.ready().await;
    }

    /// Waits until the node stops by itself.
    pub async fn failed(&self) -> CommandFailure {
        match self.node.stopped().await {
            Ok(()) => CommandFailure { exit: Exit::NodeDied, cause: anyhow!("the node stopped") },
            Err(failure) => of_node(failure),
        }
    }

    /// Stops nodes of one cluster. First, nodes that are configured to leave hand off their
    /// partitions while still serving. Next, the fronts stop accepting connections and finish
    /// in-flight requests within the configured grace period. The nodes stop last, because a
    /// request to one node may need any other.
    pub async fn stop(servers: Vec<Self>) {
        join_all(servers.iter().map(|server| server.node.hand_over())).await;
        let close = async |Self { node, fronts, limiter, pubsub, .. }: Self| {
            pubsub.close();
            fronts.stop().await;
            let _ =
                tokio::time::timeout(SETTLED_WITHIN, join(limiter.settle(), pubsub.drain())).await;
            node
        };
        let nodes = join_all(servers.into_iter().map(close)).await;
        join_all(nodes.into_iter().map(Node::stop_for_a_while)).await;
    }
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

/// Describes a front's error in terms of the configuration's fields.
fn no_fronts(error: FrontError, name: &str) -> CommandFailure {
    match error {
        FrontError::Listen { field, address, source } => {
            let field = match field {
                "redis.listen" => "listen.resp",
                "http.listen" => "listen.http",
                "operate_listen" => "listen.operate",
                "grpc" => "listen.grpc",
                other => other,
            };
            let cause = anyhow!("node {name}: {field}: cannot listen on {address}: {source}");
            CommandFailure { exit: Exit::System, cause }
        }
        error @ (FrontError::Namespace(_) | FrontError::Limit(_)) => {
            CommandFailure { exit: Exit::Config, cause: anyhow!("node {name}: fronts: {error}") }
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
