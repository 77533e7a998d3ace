//! A registry of commands on a hash ring, with a JSON store and an HTTP interface.
//!
//! [The page](README.md) has the flags and the routes.

mod commands;
mod http;
mod placement;
mod registry;

use std::io::IsTerminal;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::Context;
use clap::{Parser, value_parser};
use peer_ring::core::key::Partitions;
use peer_ring::discovery::{Addresses, Source, kubernetes};
use peer_ring::{Config, Node, Sighting};

/// A registry of commands on a hash ring, with a JSON store and an HTTP interface.
#[derive(Clone, Parser)]
struct Options {
    /// This node's IP. It decides the node's places on the ring.
    #[arg(long, env = "POD_IP", default_value = "127.0.0.1")]
    ip: IpAddr,
    /// The port for clients and peers, the same on all nodes.
    #[arg(long, env = "PORT", default_value_t = 4444)]
    port: u16,
    /// The hosts of some nodes, separated by commas; HOST:PORT where the port differs.
    #[arg(long, env = "PEERS", value_delimiter = ',')]
    peers: Vec<String>,
    /// Find the nodes in Kubernetes by this label selector. HOSTNAME is this node's pod.
    #[arg(long, env = "LABEL_SELECTOR", conflicts_with_all = ["peers", "sidecar"], requires = "founders")]
    selector: Option<String>,
    /// How many nodes found the cluster [default: a majority of --peers].
    #[arg(long)]
    founders: Option<usize>,
    /// Own nothing and forward everything.
    #[arg(long, requires = "peers")]
    sidecar: bool,
    /// The number of blocks that the ring is cut into.
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u32).range(1..=32768))]
    tokens: u32,
    /// This node has one place on the ring more than this.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(..1000))]
    virtual_nodes: u32,
    /// To how many nodes a command goes, unless it says so itself.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u8).range(1..=16))]
    replication_factor: u8,
    /// How many nodes own each key, and so the highest replication factor.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u8).range(1..=16))]
    owners: u8,
    /// How many nodes must answer a command, unless it says so itself.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u8).range(1..=16))]
    quorum_count: u8,
    /// Fail when fewer nodes answer than a command asks for.
    #[arg(long)]
    strict: bool,
    /// The timeout of a command.
    #[arg(long, value_name = "MS", default_value_t = 2000)]
    request_timeout: u32,
    /// Give the keys of a node to others when it has been down for this long.
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    evict_after: u32,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .init();
    anyhow::ensure!(
        !options.ip.is_unspecified(),
        "--ip must be the address at which peers reach this node"
    );
    let listen = SocketAddr::new(options.ip, options.port);
    let name = match options.selector {
        Some(_) => std::env::var("HOSTNAME").context("HOSTNAME must name this pod")?,
        None => listen.to_string().replace([':', '[', ']'], "_"),
    };
    let mut config = Config::new(&name)?;
    (config.cluster, config.listen, config.is_sidecar) =
        ("peer-ring-http".into(), listen, options.sidecar);
    config.weight = options.virtual_nodes + 1;
    config.timeout = Duration::from_millis(options.request_timeout.into());
    config.changes.evict_after = Some(Duration::from_millis(options.evict_after.into()));
    config.changes.bootstrap_expect = options.founders.or(Some(options.peers.len() / 2 + 1));
    config.ring.partitions = Partitions::any(options.tokens).context("--tokens")?;
    config.ring.replicas = options.owners.max(options.replication_factor);
    config.ring.placement = Some(placement::placement());

    let source: Box<dyn Source> = if options.selector.is_some() {
        let (selector, port) = (options.selector.clone(), kubernetes::Port::Number(options.port));
        let settings = kubernetes::Settings { selector, port, ..Default::default() };
        settings.check()?;
        Box::new(kubernetes::Kubernetes::new(
            settings,
            Sighting::new(config.name.clone(), listen.to_string()),
        ))
    } else {
        let with_port = |host: &String| {
            if host.contains(':') { host.clone() } else { format!("{host}:{}", options.port) }
        };
        Box::new(Addresses::new(options.peers.iter().map(with_port)))
    };
    let node = Node::builder().config(config).discovery(source).app(commands::registry());
    Ok(node.routes(|node| http::routes(node, options)).launch()?.run_until_signal().await?)
}
