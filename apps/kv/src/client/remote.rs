//! A client for a program that is no member of the cluster.

use std::ops::Deref;
use std::time::Duration;

use peer_ring::discovery::Addresses;
use peer_ring::security::PeerTls;
use peer_ring::{Config, Handle, Node, StartError};
use thiserror::Error;

use super::KvClient;
use crate::app::Kv;

/// A connection to a cluster, and a [`KvClient`] of its default namespace.
///
/// It follows the ring, and sends each command straight to an owner of its key. It is a
/// [sidecar](Config::is_sidecar) on a thread of its own, so it speaks to the port for peers, and no user's rights
/// limit it. Clones of the client work until this is dropped.
///
/// ```no_run
/// # use peer_ring_kv::Ttl;
/// # use peer_ring_kv::client::Remote;
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let store = Remote::to(["host-a:7601", "host-b:7601"]).cluster("shop").connect().await?;
/// store.put("greeting", "hello", Ttl::Never).await?;
/// let sessions = store.clone().namespace("sessions")?;
/// # Ok(())
/// # }
/// ```
pub struct Remote {
    client: KvClient,
    node: Node<Kv>,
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
        "no ring from the cluster {cluster:?} at {members:?}: check the cluster's name, TLS, and that these are \
         the addresses for peers"
    )]
    NoRing {
        /// The cluster's name.
        cluster: String,
        /// The addresses that were tried.
        members: Vec<String>,
    },
    /// An option is wrong, or the members refuse this client.
    #[error(transparent)]
    Start(#[from] StartError),
}

impl Remote {
    /// Options for the cluster that has members at these `host:port`s for peers. One that is up is enough.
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

    /// The handle behind the client, for its metrics, its traces and its view of the ring.
    #[must_use]
    pub fn handle(&self) -> Handle<Kv> {
        self.node.handle()
    }

    /// Waits for the commands in flight, and disconnects.
    pub async fn close(self) {
        self.node.stop().await;
    }
}

impl Deref for Remote {
    type Target = KvClient;

    fn deref(&self) -> &KvClient {
        &self.client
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
    pub async fn connect(self) -> Result<Remote, ConnectError> {
        let Self { members, config, patience } = self;
        let (cluster, source) = (config.cluster.clone(), Addresses::new(&members));
        let node = Node::builder().config(config).discovery(source).app(Kv::default()).start();
        let node = tokio::time::timeout(patience, node)
            .await
            .or(Err(ConnectError::NoRing { cluster, members }))??;
        Ok(Remote { client: KvClient::new(node.handle()), node })
    }
}
