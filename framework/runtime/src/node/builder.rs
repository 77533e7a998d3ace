//! Builds a node from a configuration and apps, and starts it.

use std::any::Any;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use actix_rt::{Arbiter, ArbiterHandle};
use axum::Router;
use peer_ring_core::app::{App, Apps, DuplicateApp};
use peer_ring_core::options::Options;
use peer_ring_core::reconfiguration::policy::Housekeeping;
use peer_ring_core::service::{Service, Start};
use peer_ring_discovery::{Source, Static};
use thiserror::Error;
use tokio::sync::{oneshot, watch};

use crate::config::tuning::Tuning;
use crate::config::{Config, ConfigError};
use crate::data::{DataError, WhenFull};
use crate::handle::{Handle, HandleState};
use crate::links::{self, ErasedTransport, LinkCarrier, Listener, Network, Transport};
use crate::node::start::{Extras, NodeParts, PersistentState};
use crate::node::stop::NodeFailure;
use crate::node::{AnyApp, Node, system};
use crate::operating::metrics::NodeMetrics;
use crate::operating::stopping::Departure;
use crate::service::OnEvent;

/// Why a node does not start.
#[derive(Debug, Error)]
pub enum StartError {
    /// The configuration is wrong.
    #[error("the configuration is wrong: {0}")]
    Config(#[from] ConfigError),
    /// Two apps cannot be told apart.
    #[error(transparent)]
    App(#[from] DuplicateApp),
    /// The address for peers cannot be listened on.
    #[error("cannot listen for peers on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: std::io::Error,
    },
    /// The data directory cannot be used.
    #[error(transparent)]
    Data(#[from] DataError),
    /// There is no actix system on this thread, and none can be started.
    #[error("cannot start an actix system: the process cannot create another thread")]
    NoSystem,
    /// The node failed before it had a ring.
    #[error(transparent)]
    Failed(#[from] NodeFailure),
}

/// The placeholder for a builder that has no app yet.
#[derive(Clone, Copy, Debug)]
pub struct NoApp;

/// Builds a node.
pub struct Builder<A> {
    config: Option<Config>,
    source: Option<Box<dyn Source>>,
    transport: Option<Arc<dyn ErasedTransport>>,
    link_carrier: LinkCarrier,
    routes: Option<MakeRoutes<A>>,
    services: Vec<StartService<A>>,
    apps: Apps,
    others: Vec<Box<dyn Any + Send + Sync>>,
    duplicate: Option<DuplicateApp>,
    when_full: Option<WhenFull>,
    options: Options,
    app: A,
}

type MakeRoutes<A> = Box<dyn FnOnce(Handle<A>) -> Router + Send>;
type StartService<A> = Box<dyn FnOnce(&Node<A>) -> Result<(), ConfigError> + Send>;

impl Node {
    /// A builder without a configuration and apps.
    #[must_use]
    pub fn builder() -> Builder<NoApp> {
        Builder {
            config: None,
            source: None,
            transport: None,
            link_carrier: LinkCarrier::default(),
            routes: None,
            services: Vec::new(),
            apps: Apps::new(),
            others: Vec::new(),
            duplicate: None,
            when_full: None,
            options: Options::default(),
            app: NoApp,
        }
    }
}

impl Builder<NoApp> {
    /// Adds the first app, which receives the commands of [`Node::ask`].
    #[must_use]
    pub fn app<A: App + Sync>(mut self, app: A) -> Builder<A> {
        self.duplicate = self.duplicate.or(self.apps.add(app.clone()).err());
        self.with_first(app)
    }

    /// Goes on without a first app, for a caller that does not know the types of the apps.
    #[doc(hidden)]
    #[must_use]
    pub fn any_apps(self) -> Builder<AnyApp> {
        self.with_first(AnyApp)
    }

    fn with_first<A>(self, app: A) -> Builder<A> {
        let Self { config, source, transport, apps, others, when_full, options, .. } = self;
        Builder {
            config,
            source,
            transport,
            link_carrier: self.link_carrier,
            routes: None,
            services: Vec::new(),
            apps,
            others,
            duplicate: self.duplicate,
            when_full,
            options,
            app,
        }
    }
}

impl<A> Builder<A> {
    /// The configuration. Without one, the node is called `n1` and is a cluster by itself.
    #[must_use]
    pub fn config(mut self, config: Config) -> Self {
        self.config = Some(config);
        self
    }

    /// What the node does when its disk takes no more records. The default is [`WhenFull::Refuse`], except in a
    /// directory that release 7cb4d08 has left, while `Config::durability` is unset.
    #[must_use]
    pub fn when_full(mut self, when_full: WhenFull) -> Self {
        self.when_full = Some(when_full);
        self
    }

    /// What the cluster does by itself about members that are down, and what this node does when it is stopped.
    #[must_use]
    pub fn housekeeping(mut self, housekeeping: Housekeeping) -> Self {
        self.options.housekeeping = housekeeping;
        self
    }

    /// The settings that [`Config`] lacks. They replace an earlier [`Builder::housekeeping`].
    #[must_use]
    pub fn options(mut self, options: Options) -> Self {
        self.options = options;
        self
    }

    /// A source of discovery to use instead of the members in the configuration.
    #[must_use]
    pub fn discovery(mut self, source: impl Source) -> Self {
        self.source = Some(Box::new(source));
        self
    }

    /// What links over TCP travel in. The default is [`LinkCarrier::Plain`]. Nodes that differ in it link over gRPC.
    #[must_use]
    pub fn link_carrier(mut self, carrier: LinkCarrier) -> Self {
        self.link_carrier = carrier;
        self
    }

    /// Links to peers by gRPC over `transport`, instead of TCP. `Config::listen` is then unused.
    #[must_use]
    pub fn transport(mut self, transport: impl Transport) -> Self {
        self.transport = Some(Arc::new(transport));
        self
    }

    /// See [`Apps::shared_namespace`].
    #[doc(hidden)]
    #[must_use]
    pub fn shared_namespace(&self) -> Option<(String, &'static str)> {
        self.apps.shared_namespace()
    }

    /// Another name for adding one more app with [`Builder::app`].
    #[must_use]
    pub fn also<B: App + Sync>(mut self, app: B) -> Self {
        self.duplicate = self.duplicate.or(self.apps.add(app.clone()).err());
        self.others.push(Box::new(app));
        self
    }
}

impl<A: App + Sync> Builder<A> {
    /// Adds another app, reachable through [`Node::handle_of`].
    #[must_use]
    pub fn app<B: App + Sync>(self, app: B) -> Self {
        self.also(app)
    }

    /// Serves routes for clients, HTTP/1 or gRPC, on the port for peers. They run on the node's first
    /// thread, and end when the node has stopped.
    ///
    /// Clients then need what peers need: a certificate with `Config::tls`. Without it, any client can
    /// act as a node.
    #[must_use]
    pub fn routes(mut self, make: impl FnOnce(Handle<A>) -> Router + Send + 'static) -> Self {
        self.routes = Some(Box::new(make));
        self
    }

    /// Adds a service, which `new` makes before the node meets a peer. [`Handle::service_handle`] reaches it.
    ///
    /// `on_event` gets its events. It runs under the service's lock, and must not block or call the service. The node
    /// does not start if it lacks the service's app, or has two services of one name.
    #[must_use]
    pub fn service<S: Service>(
        mut self,
        new: impl FnOnce(Start) -> S + Send + 'static,
        on_event: impl FnMut(S::Event) + Send + 'static,
    ) -> Self {
        let wrong = |problem| ConfigError { field: "service", problem };
        self.services.push(Box::new(move |node| {
            let lacks_app = || wrong(format!("{} needs the app {}", S::NAME, S::App::NAME));
            let handle = node.handle_of::<S::App>().ok_or_else(lacks_app)?;
            let started = handle.start_service(new, Box::new(on_event) as OnEvent<S>);
            let started = started.ok_or_else(|| wrong(format!("two are called {}", S::NAME)))?;
            handle.service(|| Arc::new(started));
            Ok(())
        }));
        self
    }

    /// Starts the node, and waits until it has a ring; see [`Node::until_ring`].
    ///
    /// # Errors
    /// [`StartError`] gives the cause. No part of the node is left running.
    pub async fn start(self) -> Result<Node<A>, StartError> {
        let node = self.launch()?;
        node.until_ring().await?;
        Ok(node)
    }

    /// Starts the node without waiting. The node rejects requests until it has a ring.
    ///
    /// # Errors
    /// [`StartError`] gives the cause. No part of the node is left running.
    pub fn launch(self) -> Result<Node<A>, StartError> {
        if let Some(duplicate) = self.duplicate {
            return Err(duplicate.into());
        }
        let mut config = match self.config {
            Some(config) => config,
            None => Config::new("n1").expect("that is a name"),
        };
        config.check()?;
        config.check_apps(&self.apps)?;
        if self.when_full == Some(WhenFull::Memory) && config.cache_bytes_max.is_some() {
            let problem = "a node that keeps values on disk only cannot go on in memory".to_owned();
            return Err(ConfigError { field: "when_full", problem }.into());
        }
        if let Some(name) = self
            .apps
            .agreed_namespaces()
            .first()
            .filter(|_| self.options.housekeeping.recovers_by_itself)
        {
            let problem = format!(
                "an automatic recovery could fork the agreed namespace {name}; see App::agreed_namespaces"
            );
            return Err(ConfigError { field: "housekeeping.recovers_by_itself", problem }.into());
        }
        if config.is_sidecar {
            config.name = config.sidecar_name();
        }
        let network = self.transport.map_or(Network::Tcp(self.link_carrier), Network::Transport);
        let (listener, listens_at) = open(&config, &network, self.routes.is_some())?;
        let mut source = self.source.unwrap_or_else(|| {
            let alone = || vec![config.own_sighting(listens_at)];
            let members = Some(config.members.clone()).filter(|members| !members.is_empty());
            Box::new(Static::new(members.unwrap_or_else(alone)))
        });
        if config.changes.bootstrap_expect.is_none() && config.members.len() < 2 {
            source.await_seeds();
        }
        let memory = PersistentState::recall(&config, self.when_full)?;
        let (settings, apps) = (config.clone(), self.apps);
        let departure = Departure::of(&config, &self.options, &source);
        let extras =
            Extras { options: self.options, hears_of_deletions: source.knows_of_deletions() };
        let start = move || NodeParts::start(&settings, extras, memory, apps, network, listens_at);
        let parts = system::start_in_one(start)??;
        let mut node = parts.into_node(&config, self.app, self.others, listens_at);
        node.departure = departure;
        node.handle.shared.tune_at_start();
        self.services.into_iter().try_for_each(|start| start(&node))?;
        if let Some(listener) = listener {
            node.listen(listener, self.routes.map(|make| make(node.handle())));
        }
        node.discover(source);
        node.watch(config.ring.partitions, config.data);
        Ok(node)
    }
}

/// Where peers and clients connect, if any do, and its address.
fn open(
    config: &Config,
    network: &Network,
    has_routes: bool,
) -> Result<(Option<Listener>, SocketAddr), StartError> {
    match network {
        Network::Transport(_) if config.tls.is_some() => {
            let problem = "it works only over TCP: secure the transport itself".to_owned();
            Err(ConfigError { field: "tls", problem }.into())
        }
        _ if config.is_sidecar && !has_routes => Ok((None, config.listen)),
        Network::Transport(transport) => {
            Ok((Some(Listener::Transport(Arc::clone(transport))), config.listen))
        }
        Network::Tcp(carrier) => {
            let failed = |source| StartError::Listen { address: config.listen, source };
            let listener = links::bind(config.listen).map_err(failed)?;
            let address = listener.local_addr().map_err(failed)?;
            Ok((Some(Listener::Tcp(listener, *carrier)), address))
        }
    }
}

impl NodeParts {
    fn into_node<A: App>(
        self,
        config: &Config,
        app: A,
        others: Vec<Box<dyn Any + Send + Sync>>,
        listens_at: SocketAddr,
    ) -> Node<A> {
        let shared = HandleState {
            services: Default::default(),
            name: config.name.clone(),
            id: self.id,
            cluster: config.cluster.clone(),
            is_sidecar: config.is_sidecar,
            caches_reads: config.read_cache.is_some(),
            tuning: watch::Sender::new(Tuning::of(config)),
            timeout_ns: AtomicU64::new(0),
            transfers: config.transfers.clone(),
            without_positions: self.apps.without_positions(),
            apps: Mutex::new(self.apps),
            link_bytes_max: config
                .links
                .queue_bytes_max
                .saturating_add(config.links.large_queue_bytes_max),
            collector: self.collector,
            slow: self.slow,
            overviews: Default::default(),
            shards: self.shards,
            arbiters: self.arbiters.iter().map(Arbiter::handle).collect::<Vec<ArbiterHandle>>(),
            next_arbiter: AtomicUsize::new(0),
            callers: AtomicU64::new(0),
            control: self.control,
            all_shards: self.all_shards,
            clock: self.clock,
            left: self.left,
            view: self.view,
            links: self.links,
            metrics: NodeMetrics::new(self.failed_ticks),
            started: Instant::now(),
            stopper: self.stopper,
            past: self.past,
            panics: Mutex::default(),
            votes: self.votes,
            has_begun: self.has_begun,
            records: self.records,
            disk: Mutex::default(),
            reserved_until: Mutex::default(),
        };
        Node {
            handle: Handle::new(app, Arc::new(shared)),
            others,
            listens_at,
            expected: config.policy().bootstrap_expect,
            stop_grace: config.stop_grace,
            departure: None,
            arbiters: self.arbiters,
            discovery: oneshot::channel().1,
            flight: self.flight,
            persister: self.persister,
            keeper: self.keeper,
        }
    }
}
