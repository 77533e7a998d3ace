//! A store without a leader: rendezvous hashing, a quorum clock, and gRPC.
//!
//! [The page](README.md) has the files and the services.
//!
//! The original's source marks 21 things to fix:
//!
//! | what | here |
//! |---|---|
//! | the clock: two locks, a broken clock, compare-and-store, going back, a lock on its file (6) | `clock.rs` has one lock and locks its file. It stores only later values, and fails a `Set` that it cannot persist |
//! | the cluster: where connections live, allocations, a zero clock, "not found" as an answer and as an error, ties (6) | peer-ring's links and versions; `NOT_FOUND` |
//! | the programs: clean stops, lasting paths, a tidy configuration (4) | SIGTERM drains and closes; both paths are required |
//! | DNS: expiry, errors (2) | names are resolved every five seconds, and errors logged |
//! | storage: the size of its log, a check of the key (2) | records have checksums. The log's size is fixed: nothing here depends on it |
//! | Kubernetes: volumes (1) | the manifest has them |

mod clock;
mod config;
mod placement;
mod services;
mod store;

#[allow(missing_docs, dead_code, clippy::all, reason = "it is generated")]
mod api {
    tonic::include_proto!("api");
    pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/api.descriptors"));
}

use std::io::IsTerminal;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use clap::Parser;
use futures::future::join_all;
use peer_ring::discovery::Addresses;
use peer_ring::{Config, Durability, Node};
use tokio::net::{TcpListener, lookup_host};

use api::Topology;
use api::setup_client::SetupClient;
use config::Settings;
use placement::Rendezvous;
use services::Server;
use store::Store;

/// A store without a leader: rendezvous hashing, a quorum clock, and gRPC.
#[derive(Parser)]
struct Options {
    /// The file of a storage node or of a coordinator; or a node's file, and then the cluster's.
    #[arg(required = true, num_args = 1..=2)]
    files: Vec<PathBuf>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let Settings { address, metrics, storage, topology } = config::read(&Options::parse().files)?;
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .init();
    let bind = async |address| {
        TcpListener::bind(address).await.with_context(|| format!("cannot listen on {address}"))
    };
    let server = Arc::new(Server::new(storage.as_ref())?);
    let topology = match topology {
        Some(topology) => topology,
        None => server.until_introduced(bind(address).await?).await?,
    };
    let rendezvous = Rendezvous::new(&topology)?;

    let mut config = Config::new(storage.as_ref().map_or("coordinator", |it| &it.id))?;
    (config.cluster, config.listen) = ("leaderless".into(), address);
    config.timeout = Duration::from_secs(5);
    config.changes.bootstrap_expect = Some(topology.ids.len() / 2 + 1);
    config.changes.settle_delay = Duration::from_millis(500);
    (config.ring.partitions, config.ring.replicas) = (rendezvous.partitions(), rendezvous.replicas);
    config.ring.placement = Some(rendezvous.clone().placement());
    if let Some(storage) = storage {
        config.advertise = Some(topology.own_address.clone());
        (config.data, config.durability) =
            (Some(storage.badger_db_folder), Some(Durability::Interval));
    } else {
        config.is_sidecar = true;
        tokio::spawn(introduce(topology.clone()));
    }
    let node = Node::builder().config(config).discovery(Addresses::new(topology.addresses));
    let node =
        node.app(Store(rendezvous.into())).routes(move |node| server.routes_of(node)).launch()?;
    if let Some(address) = metrics {
        tokio::spawn(
            axum::serve(bind(address).await?, peer_ring::admin::router(node.handle()))
                .into_future(),
        );
    }
    Ok(node.run_until_signal().await?)
}

/// Tells every storage node of the cluster, again and again, since any may restart.
async fn introduce(topology: Topology) {
    let tell = async |address: std::net::SocketAddr| {
        let mut node = SetupClient::connect(format!("http://{address}")).await.ok()?;
        node.introduce(Topology { own_address: address.to_string(), ..topology.clone() }).await.ok()
    };
    let tell_host = async |host| Some(join_all(lookup_host(host).await.ok()?.map(&tell)).await);
    loop {
        // Discovery logs the nodes that do not answer.
        let all = join_all(topology.addresses.iter().map(&tell_host));
        tokio::time::timeout(Duration::from_secs(5), all).await.ok();
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
