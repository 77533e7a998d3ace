//! Calls from Rust.

use std::future::IntoFuture;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use peer_ring::discovery::Addresses;
use peer_ring::security::PeerTls;
use peer_ring::{Config, Failure, Handle, Node, StartError};
use peer_ring_entities_core::internal::{Command, Reply, Unsent, decode};
use peer_ring_entities_core::{
    AnyCall, Call, Entities, Entity, EntityApp, EntityError, Handles, Id, IntoId, Message, Sink,
};
use thiserror::Error;

/// How often the agreed versions are read while an upgrade waits.
const VERSIONS_EVERY: Duration = Duration::from_secs(1);

/// Calls the `pub` methods of entities, through a node or a sidecar in this process. Cheap to clone.
///
/// ```no_run
/// # use peer_ring_entities::prelude::*;
/// # #[derive(Default, Serialize, Deserialize)]
/// # struct Wallet { balance: u64 }
/// # #[entity("wallet")]
/// # impl Wallet { pub fn deposit(&mut self, amount: u64) -> u64 { self.balance += amount; self.balance } }
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let bank = Entities::new("bank").with::<Wallet>();
/// let remote = Remote::to(["host-a:7601", "host-b:7601"]).cluster("bank").connect(bank).await?;
/// let balance = remote.entity::<Wallet>("ann").deposit(5).request_id("order-17").await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Remote(Arc<Shared>);

struct Shared {
    handle: Handle<EntityApp>,
    /// The sidecar, if it is this client's own.
    node: Mutex<Option<Node<EntityApp>>>,
    /// The types that have several versions.
    upgrades: Vec<Upgrade>,
}

struct Upgrade {
    kind: &'static str,
    newest: u16,
    /// The version that all members have, and when that was read.
    agreed: Mutex<Option<(u16, Instant)>>,
}

/// How to connect; see [`Remote::to`].
#[must_use]
pub struct RemoteOptions {
    members: Vec<String>,
    config: Config,
    patience: Duration,
}

/// Why there is no connection.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// No member has sent its ring in time.
    #[error(
        "no ring from the cluster {0:?} at {1:?}: check the cluster's name, TLS, and that these are the addresses for peers"
    )]
    NoRing(String, Vec<String>),
    /// An option is wrong, or the members refuse this client.
    #[error(transparent)]
    Start(#[from] StartError),
}

/// A call that is sent when it is awaited.
#[must_use = "a call does nothing until it is awaited"]
pub struct PendingCall<E, M>(Remote, Call<E, M>);

/// The sink of [`Remote::entity`].
#[doc(hidden)]
pub struct Through<E>(Remote, Id<E>);

impl Remote {
    /// A client on a node of this process, such as `running.handle::<EntityApp>()` of a server.
    #[must_use]
    pub fn new(handle: &Handle<EntityApp>) -> Self {
        let several =
            handle.app().entities().versions().filter(|(_, oldest, newest)| oldest != newest);
        let upgrades = several
            .map(|(kind, _, newest)| Upgrade { kind, newest, agreed: Mutex::default() })
            .collect();
        Self(Arc::new(Shared { handle: handle.clone(), node: Mutex::default(), upgrades }))
    }

    /// Options for a sidecar of the cluster that has members at these `host:port`s for peers. A sidecar is trusted like a node.
    pub fn to(members: impl IntoIterator<Item = impl Into<String>>) -> RemoteOptions {
        let config = Config {
            is_sidecar: true,
            threads: 1,
            ..Config::new("client").expect("that is a name")
        };
        RemoteOptions {
            members: members.into_iter().map(Into::into).collect(),
            config,
            patience: Duration::from_secs(10),
        }
    }

    /// An entity, as in `remote.entity::<Wallet>("ann").deposit(5).await`.
    pub fn entity<E: Entity>(&self, id: impl IntoId<E>) -> E::Proxy<Through<E>> {
        E::proxy(Through(self.clone(), id.into_id()))
    }

    /// Sends a call, such as `Wallet::at("ann").deposit(5)`.
    ///
    /// # Errors
    /// The method has not run, or it [may have](EntityError::may_have_happened).
    pub async fn call<E: Handles<M>, M: Message>(
        &self,
        call: Call<E, M>,
    ) -> Result<E::Reply, EntityError> {
        let reply = self.send(call.into(), self.agreed(E::NAME).await).await?;
        // The method has run, in a release with another reply.
        decode(&reply).map_err(|why| {
            EntityError::BadReply(format!(
                "{}.{} has run, and its reply is unreadable: {why}",
                E::NAME,
                M::NAME
            ))
        })
    }

    /// Stops the sidecar that [`RemoteOptions::connect`] has started, after the calls in flight.
    pub async fn close(self) {
        let node = self.0.node.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(node) = node {
            node.stop().await;
        }
    }

    pub(crate) fn handle(&self) -> &Handle<EntityApp> {
        &self.0.handle
    }

    pub(crate) async fn send(&self, call: AnyCall, agreed: u16) -> Result<Bytes, EntityError> {
        let is_read = call.is_read;
        let reply = self.0.handle.ask(Command::of_call(call, agreed)?).await;
        match reply.map_err(|it| if is_read { it.without_effect() } else { it })?? {
            Reply::Returned(reply) => Ok(reply),
            _ => Err(Failure::BadCommand.into()),
        }
    }

    /// The version of a type that all members are known to have.
    pub(crate) async fn agreed(&self, kind: &str) -> u16 {
        let Some(upgrade) = self.0.upgrades.iter().find(|it| it.kind == kind) else { return 0 };
        let known = || upgrade.agreed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((version, at)) = &mut *known() {
            // One caller reads it again, and the others go on.
            if *version >= upgrade.newest || at.elapsed() < VERSIONS_EVERY {
                return *version;
            }
            *at = Instant::now();
        }
        let version = match self.0.handle.ask(Command::Versions(Default::default())).await {
            Ok(Ok(Reply::Versions(all))) => all.get(kind).copied().unwrap_or_default(),
            // An entity that is converted is served by its own version anyway.
            Ok(_) | Err(_) => known().map_or(0, |it| it.0),
        };
        *known() = Some((version, Instant::now()));
        version
    }
}

impl RemoteOptions {
    /// The cluster's name, if it is not `peer-ring`.
    pub fn cluster(mut self, name: &str) -> Self {
        name.clone_into(&mut self.config.cluster);
        self
    }

    /// A node's certificate, for a cluster whose peers use TLS.
    pub fn tls(mut self, tls: PeerTls) -> Self {
        self.config.tls = Some(tls);
        self
    }

    /// How long [`RemoteOptions::connect`] tries, instead of ten seconds.
    pub fn within(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Connects, and waits for the ring. It needs a tokio runtime with timers.
    ///
    /// # Errors
    /// [`ConnectError`] gives the cause.
    pub async fn connect(self, entities: Entities) -> Result<Remote, ConnectError> {
        let Self { members, config, patience } = self;
        let (cluster, source) = (config.cluster.clone(), Addresses::new(&members));
        let node =
            Node::builder().config(config).discovery(source).app(EntityApp::new(entities)).start();
        let node = tokio::time::timeout(patience, node)
            .await
            .or(Err(ConnectError::NoRing(cluster, members)))??;
        let remote = Remote::new(&node.handle());
        *remote.0.node.lock().unwrap_or_else(PoisonError::into_inner) = Some(node);
        Ok(remote)
    }
}

impl<E: Entity> Sink<E> for Through<E> {
    type Out<M> = PendingCall<E, M>;

    fn send<M: Message>(self, message: M) -> PendingCall<E, M>
    where
        E: Handles<M>,
    {
        PendingCall(self.0, Unsent::new(self.1).send(message))
    }
}

impl<E, M> PendingCall<E, M> {
    /// See [`Call::request_id`].
    pub fn request_id(self, id: impl Into<String>) -> Self {
        Self(self.0, self.1.request_id(id))
    }
}

impl<E: Handles<M>, M: Message> IntoFuture for PendingCall<E, M> {
    type Output = Result<E::Reply, EntityError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.0.call(self.1).await })
    }
}
