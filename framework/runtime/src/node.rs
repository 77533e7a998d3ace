//! A node: built from a configuration and apps, started, and stopped.

mod pieces;
mod signals;
pub mod start;
pub mod stop;
mod system;
pub mod test_node;

use std::any::Any;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use actix_rt::{Arbiter, ArbiterHandle};
use axum::Router;
use peer_ring_core::app::{App, Apps, DuplicateApp};
use peer_ring_core::key::Partitions;
use peer_ring_core::membership::Fact;
use peer_ring_core::reconfiguration::policy::Housekeeping;
use peer_ring_core::wiring::{ControlIn, ShardIn};
use peer_ring_discovery::{Facts, Source, Static};
use peer_ring_storage::DiskWriter;
use thiserror::Error;
use tokio::sync::{oneshot, watch};

use crate::config::{Config, ConfigError};
use crate::data::{DataError, Persister, WhenFull};
use crate::flight::Flight;
use crate::handle::{Handle, HandleState};
use crate::host::actor_host::{Adjust, Inputs};
use crate::host::control_port::ControlPort;
use crate::links::{self, ErasedTransport, Grpc, Listener, Transport};
use crate::node::start::{NodeParts, PersistentState};
use crate::node::stop::{NodeFailure, ShutdownPhase, Stopper};
use crate::operating::metrics::NodeMetrics;
use crate::operating::stopping::Departure;
use crate::operating::tuning::Tuning;

/// How often a stopping node checks whether its requests have finished.
const DRAIN_PAUSE: Duration = Duration::from_millis(10);

/// How long after a goodbye commands may still arrive that peers forwarded before receiving it.
const FORWARDS_MAX: Duration = Duration::from_millis(100);

/// How long a discovery source may take to deregister a stopping node.
const GOODBYE_MAX: Duration = Duration::from_secs(4);

/// A running node, started for the app `A`; see [`Node::handle_of`] for others it may run.
///
/// The node runs on its own threads. They exit on [`Node::stop`] or when the node is dropped.
/// Dropping does not wait for anything.
pub struct Node<A = NoApp> {
    handle: Handle<A>,
    others: Vec<Box<dyn Any + Send + Sync>>,
    listens_at: SocketAddr,
    /// The number of nodes needed to found the cluster.
    expected: usize,
    stop_grace: Duration,
    departure: Option<Departure>,
    arbiters: Vec<Arbiter>,
    /// Completes when discovery ends.
    discovery: oneshot::Receiver<()>,
    flight: Option<Flight>,
    persister: Option<Persister>,
    keeper: Option<DiskWriter>,
}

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
    routes: Option<MakeRoutes<A>>,
    apps: Apps,
    others: Vec<Box<dyn Any + Send + Sync>>,
    duplicate: Option<DuplicateApp>,
    when_full: Option<WhenFull>,
    housekeeping: Housekeeping,
    app: A,
}

type MakeRoutes<A> = Box<dyn FnOnce(Handle<A>) -> Router + Send>;

impl Node {
    /// A builder without a configuration and apps.
    #[must_use]
    pub fn builder() -> Builder<NoApp> {
        Builder {
            config: None,
            source: None,
            transport: None,
            routes: None,
            apps: Apps::new(),
            others: Vec::new(),
            duplicate: None,
            when_full: None,
            housekeeping: Housekeeping::default(),
            app: NoApp,
        }
    }
}

impl Builder<NoApp> {
    /// Adds the first app, which receives the commands of [`Node::ask`].
    #[must_use]
    pub fn app<A: App + Sync>(self, app: A) -> Builder<A> {
        let Self { config, source, transport, mut apps, others, when_full, housekeeping, .. } =
            self;
        let (duplicate, routes) = (self.duplicate.or(apps.add(app.clone()).err()), None);
        Builder {
            config,
            source,
            transport,
            routes,
            apps,
            others,
            duplicate,
            when_full,
            housekeeping,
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
        self.housekeeping = housekeeping;
        self
    }

    /// A source of discovery to use instead of the members in the configuration.
    #[must_use]
    pub fn discovery(mut self, source: impl Source) -> Self {
        self.source = Some(Box::new(source));
        self
    }

    /// Links to peers over `transport`, instead of TCP. `Config::listen` is then unused.
    #[must_use]
    pub fn transport(mut self, transport: impl Transport) -> Self {
        self.transport = Some(Arc::new(transport));
        self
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
        if let Some(name) =
            self.apps.agreed_namespaces().first().filter(|_| self.housekeeping.recovers_by_itself)
        {
            let problem = format!(
                "an automatic recovery could fork the agreed namespace {name}; see App::agreed_namespaces"
            );
            return Err(ConfigError { field: "housekeeping.recovers_by_itself", problem }.into());
        }
        if config.is_sidecar {
            config.name = config.sidecar_name();
        }
        let (listener, listens_at) = open(&config, self.transport.as_ref(), self.routes.is_some())?;
        let source = self.source.unwrap_or_else(|| {
            let alone = || vec![config.own_sighting(listens_at)];
            let members = Some(config.members.clone()).filter(|members| !members.is_empty());
            Box::new(Static::new(members.unwrap_or_else(alone)))
        });
        let memory = PersistentState::recall(&config, self.when_full)?;
        let (settings, apps, carrier) = (config.clone(), self.apps, Grpc(self.transport));
        let upkeep = (self.housekeeping, source.knows_of_deletions());
        let departure = Departure::of(&config, self.housekeeping, &source);
        let start =
            move || NodeParts::start((&settings, upkeep), memory, apps, carrier, listens_at);
        let parts = system::start_in_one(start)??;
        let mut node = parts.into_node(&config, self.app, self.others, listens_at);
        node.departure = departure;
        node.handle.shared.tune_at_start();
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
    transport: Option<&Arc<dyn ErasedTransport>>,
    has_routes: bool,
) -> Result<(Option<Listener>, SocketAddr), StartError> {
    match transport {
        Some(_) if config.tls.is_some() => {
            let problem = "it works only over TCP: secure the transport itself".to_owned();
            Err(ConfigError { field: "tls", problem }.into())
        }
        _ if config.is_sidecar && !has_routes => Ok((None, config.listen)),
        Some(transport) => Ok((Some(Listener::Transport(Arc::clone(transport))), config.listen)),
        None => {
            let failed = |source| StartError::Listen { address: config.listen, source };
            let listener = links::bind(config.listen).map_err(failed)?;
            let address = listener.local_addr().map_err(failed)?;
            Ok((Some(Listener::Tcp(listener)), address))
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
            without_positions: self.without_positions,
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
            metrics: NodeMetrics::new(),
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

impl<A: App> Node<A> {
    /// Runs a command and waits for its reply; see [`Handle::ask`].
    ///
    /// # Errors
    /// [`peer_ring_core::failure::Failure`] gives the cause.
    pub async fn ask(
        &self,
        command: A::Command,
    ) -> Result<A::Reply, peer_ring_core::failure::Failure> {
        self.handle.ask(command).await
    }

    /// A handle for the node's first app.
    #[must_use]
    pub fn handle(&self) -> Handle<A> {
        self.handle.clone()
    }

    /// A handle for one of the node's apps; `None` when it does not run here.
    #[must_use]
    pub fn handle_of<B: App>(&self) -> Option<Handle<B>> {
        let first: &dyn Any = &self.handle.app;
        let others = self.others.iter().find_map(|app| app.downcast_ref::<B>());
        let app = first.downcast_ref::<B>().or(others)?;
        Some(Handle::new(app.clone(), Arc::clone(&self.handle.shared)))
    }

    /// Where the node listens for its peers.
    #[must_use]
    pub fn listens_at(&self) -> SocketAddr {
        self.listens_at
    }

    /// Waits until the node has a ring, either by founding the cluster or from a member. Logs which
    /// nodes it is waiting for whenever that changes.
    ///
    /// # Errors
    /// [`NodeFailure`] if the node fails before it has a ring.
    pub async fn until_ring(&self) -> Result<(), NodeFailure> {
        let mut view = self.handle.shared.view.clone();
        let ring = view.wait_for(|view| view.ring.is_some());
        tokio::select! {
            biased;
            failure = self.stopped() => failure,
            _ = ring => Ok(()),
            never = self.handle.shared.say_what_it_waits_for(self.expected) => match never {},
        }
    }

    /// Waits until the node has a ring and every replica on it has its data.
    pub async fn ready(&self) {
        while !self.handle.is_ready() && self.stopper().phase() == ShutdownPhase::Running {
            tokio::time::sleep(DRAIN_PAUSE).await;
        }
    }

    /// Waits until the node stops by itself, or is stopped.
    ///
    /// # Errors
    /// [`NodeFailure`] if the node stopped by itself.
    pub async fn stopped(&self) -> Result<(), NodeFailure> {
        self.stopper().reached(ShutdownPhase::Stopped).await;
        self.stopper().take_failure().map_or(Ok(()), Err)
    }

    /// Hands off the node's partitions if `leave_on_stop` is set, for at most that long. So does a node that stops for
    /// good, if as many owners as replicas stay or join; see [`Housekeeping`]. The node keeps serving clients meanwhile.
    pub async fn hand_over(&self) {
        if let Some(departure) = &self.departure
            && !self.handle.has_left()
            && self.stopper().phase() == ShutdownPhase::Running
        {
            self.handle.shared.depart(departure).await;
        }
    }

    /// Stops the node. It hands off its partitions if configured to, notifies its peers, rejects
    /// new requests, gives requests in flight up to `stop_grace` to finish, and ends its threads.
    pub async fn stop(mut self) {
        self.hand_over().await;
        self.end().await;
    }

    /// Stops the node like [`Node::stop`], but without a handoff.
    pub async fn stop_for_a_while(mut self) {
        self.end().await;
    }

    async fn end(&mut self) {
        if let partitions @ 1.. = self.handle.shared.all_shards.hinted() {
            tracing::warn!(
                partitions,
                "stopping with hints: they are lost unless this node returns with its data \
                 directory before it is evicted"
            );
        }
        self.stopper().begin();
        self.handle.shared.control.do_send(Inputs(vec![ControlIn::Leave]));
        for shard in &self.handle.shared.shards {
            shard.do_send(Inputs(vec![ShardIn::Stopping]));
        }
        let begun = tokio::time::Instant::now();
        let patience = begun + self.stop_grace;
        loop {
            tokio::time::sleep(DRAIN_PAUSE).await;
            let is_late = tokio::time::Instant::now() >= patience;
            let is_heard = begun.elapsed() >= FORWARDS_MAX;
            if is_late || is_heard && self.handle.stats().await.shards.inflight == 0 {
                break;
            }
        }
        // Either a message or a closed channel means that discovery has ended.
        let _ = tokio::time::timeout_at(begun + GOODBYE_MAX, &mut self.discovery).await;
        self.stopper().halt();
        for arbiter in std::mem::take(&mut self.arbiters) {
            // A thread that panicked has been reported already.
            let _ = actix_rt::task::spawn_blocking(move || arbiter.join()).await;
        }
        if let Some(flight) = &self.flight {
            flight.end();
        }
        if let Some(persister) = self.persister.take() {
            // Dropping the persister may block on the disk.
            let _ = actix_rt::task::spawn_blocking(move || drop(persister)).await;
        }
        if let Some(keeper) = self.keeper.take() {
            let _ = actix_rt::task::spawn_blocking(move || drop(keeper)).await;
        }
    }

    fn stopper(&self) -> &Stopper {
        &self.handle.shared.stopper
    }

    /// Starts logging ring and membership changes, stalled ring decisions, the reasons why the node
    /// is not ready, and any data loss found once it is ready. It also answers peers that ask for an overview.
    fn watch(&self, partitions: Partitions, directory: Option<PathBuf>) {
        let shared = Arc::clone(&self.handle.shared);
        let stopping = self.stopper().reached(ShutdownPhase::Stopping);
        let app = self.handle.app().clone();
        self.handle.spawn(move || async move {
            tokio::select! {
                biased;
                () = stopping => {}
                never = shared.say_what_is_new(app, partitions) => match never {},
                never = shared.say_what_is_stuck() => match never {},
                never = shared.say_why_it_is_not_ready() => match never {},
                never = shared.serve_overviews() => match never {},
                never = shared.watch_memory() => match never {},
                never = shared.watch_disk(directory) => match never {},
                never = shared.say_what_is_lost() => match never {},
            }
        });
    }

    fn listen(&self, listener: Listener, routes: Option<Router>) {
        let shared = &self.handle.shared;
        let (links, mut has_begun) = (shared.links.clone(), shared.has_begun.clone());
        self.arbiters[0].spawn_fn(move || {
            actix_rt::spawn(async move {
                // An accepted peer expects responses, so wait for the actors.
                let _ = has_begun.wait_for(|has_begun| *has_begun).await;
                if let Err(error) = links::listen(links, listener, routes).await {
                    tracing::error!(%error, "cannot accept peers any more");
                }
            });
        });
    }

    fn discover(&mut self, source: Box<dyn Source>) {
        let (facts, mut said) = Facts::channel();
        let facts = facts.asking(self.handle.shared.links.clone());
        let (end, ended) = oneshot::channel();
        self.discovery = ended;
        let control = self.handle.shared.control.clone();
        let stopper = self.stopper().clone();
        let stopping = self.stopper().reached(ShutdownPhase::Stopping);
        let stopped = self.stopper().reached(ShutdownPhase::Stopped);
        self.handle.spawn(move || async move {
            let hear = async move {
                while let Some(fact) = said.recv().await {
                    let is_settled = fact == Fact::Settled;
                    control.do_send(Inputs(vec![ControlIn::Fact(fact)]));
                    if is_settled {
                        control.do_send(Adjust(Box::new(ControlPort::end_discovery)));
                    }
                }
            };
            // Dropping the receiver signals the source to deregister the node.
            let listen = async {
                tokio::select! {
                    biased;
                    () = stopping => {}
                    () = hear => {}
                }
            };
            let run = async {
                if let Err(error) = source.run(facts).await {
                    stopper.fail(error.into());
                }
            };
            tokio::select! {
                biased;
                () = stopped => {}
                ((), ()) = futures::future::join(run, listen) => {}
            }
            drop(end);
        });
    }
}

impl<A> Drop for Node<A> {
    fn drop(&mut self) {
        self.handle.shared.stopper.halt();
    }
}
