//! CASPaxos registers over HTTP: `change(key, function)`, linearizable, with no leader to wait for.
//!
//! [The page](README.md) has the routes, and how to run it.

mod api;
mod control;
mod function;
mod registers;
#[cfg(test)]
mod scenarios;

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

use anyhow::{Context, ensure};
use clap::Parser;
use peer_ring::core::quorum::REPLICAS_MAX;
use peer_ring::core::reconfiguration::policy::ChangeMode;
use peer_ring::{Config, Node, NodeName, Plan, Sighting};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use registers::Registers;

/// CASPaxos registers over HTTP. Every node is a proposer and an acceptor.
#[derive(Parser)]
struct Options {
    /// This node's number. Its name is `a` with that number.
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    number: u16,
    /// Where votes are synced. Without it they are only in memory.
    directory: Option<PathBuf>,
    /// By default a node serves HTTP on loopback at this port plus its number, and its peers ten ports higher.
    #[arg(default_value_t = 7900)]
    base_port: u16,
    /// Where the nodes that found the cluster serve their peers, from a1 on, separated by commas. By default there are three.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    acceptors: Vec<String>,
    /// Where this node serves its peers, if it is none of those.
    #[arg(long, value_name = "HOST:PORT")]
    address: Option<String>,
    /// Where this node serves HTTP.
    #[arg(long, value_name = "IP:PORT")]
    http: Option<SocketAddr>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let Options { number, directory, base_port, mut acceptors, address, http } = Options::parse();
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let on_loopback = |offset, number| {
        ensure!(number < 10, "from the tenth node on, give --http, and --acceptors or --address");
        let port = base_port.checked_add(offset + number).context("BASE_PORT is too high")?;
        Ok(SocketAddr::from(([127, 0, 0, 1], port)))
    };
    if acceptors.is_empty() {
        acceptors = (1..=3)
            .map(|it| Ok(on_loopback(10, it)?.to_string()))
            .collect::<anyhow::Result<_>>()?;
    }
    let is_founder = usize::from(number) <= acceptors.len();
    let own = match acceptors.get(usize::from(number) - 1).cloned().or(address) {
        Some(own) => own,
        None => on_loopback(10, number)?.to_string(),
    };
    let http = http.map_or_else(|| on_loopback(0, number), Ok)?;

    let mut config = Config::new(&format!("a{number}"))?;
    let resolved = own.to_socket_addrs().ok().and_then(|mut all| all.next());
    config.listen = resolved.with_context(|| format!("{own:?} is no HOST:PORT of this machine"))?;
    // A later node must never found a cluster of its own.
    config.changes.bootstrap_expect =
        Some(if is_founder { acceptors.len() / 2 + 1 } else { usize::MAX });
    for (member, address) in
        (1..).zip(acceptors).chain((!is_founder).then(|| (number, own.clone())))
    {
        config.members.push(Sighting::new(NodeName::new(&format!("a{member}"))?, address));
    }
    (config.advertise, config.ring.replicas) = (Some(own), REPLICAS_MAX);
    config.changes.mode = ChangeMode::Manual;
    config.data = directory;
    config.durability = config.data.is_some().then_some(peer_ring::Durability::Always);
    let registers = Registers { plan: Plan::change(REPLICAS_MAX) };
    let node = Node::builder().config(config).app(registers).launch()?;

    let routes = api::router(node.handle()).merge(control::router(node.handle()));
    let routes = routes.merge(peer_ring::admin::router(node.handle()));
    let listener = TcpListener::bind(http).await?;
    println!("a{number} serves http://{}", listener.local_addr()?);
    let mut told_to_end = signal(SignalKind::terminate())?;
    tokio::select! {
        ended = axum::serve(listener, routes).into_future() => ended?,
        _ = told_to_end.recv() => {}
    }
    node.stop().await;
    Ok(())
}
