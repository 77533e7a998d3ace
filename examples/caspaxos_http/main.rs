//! CASPaxos registers over HTTP: `change(key, function)`, linearizable, with no leader to wait for.
//!
//! [The page](README.md) has the routes, and how to run it.

mod api;
mod control;
mod function;
mod registers;
#[cfg(test)]
mod scenarios;

use anyhow::Context;
use peer_ring::core::reconfiguration::policy::ChangeMode;
use peer_ring::{Config, Node, NodeName, Sighting};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use registers::Registers;

const USAGE: &str =
    "usage: caspaxos_http NUMBER [DIRECTORY [BASE_PORT]]; the nodes 1 to 3 found the cluster";

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let argument = |at| std::env::args().nth(at);
    if matches!(argument(1).as_deref(), Some("-h" | "--help")) {
        println!("{USAGE}");
        return Ok(());
    }
    let number =
        argument(1).and_then(|it| it.parse::<u16>().ok()).filter(|it| (1..10).contains(it));
    let number = number.context(USAGE)?;
    let base =
        argument(3).map_or(Some(7900), |it| it.parse().ok()).filter(|it| *it < u16::MAX - 20);
    let base: u16 = base.context(USAGE)?;

    let mut config = Config::new(&format!("a{number}"))?;
    config.listen = ([127, 0, 0, 1], base + 10 + number).into();
    for member in (1..=3).chain((number > 3).then_some(number)) {
        let address = format!("127.0.0.1:{}", base + 10 + member);
        config.members.push(Sighting::new(NodeName::new(&format!("a{member}"))?, address));
    }
    config.changes.mode = ChangeMode::Manual;
    config.data = argument(2).map(Into::into);
    config.durability = config.data.is_some().then_some(peer_ring::Durability::Always);
    let node = Node::builder().config(config).app(Registers::default()).launch()?;

    let routes = api::router(node.handle()).merge(control::router(node.handle()));
    let routes = routes.merge(peer_ring::admin::router(node.handle()));
    let listener = TcpListener::bind(("127.0.0.1", base + number)).await?;
    println!("a{number} serves http://{}", listener.local_addr()?);
    let mut told_to_end = signal(SignalKind::terminate())?;
    tokio::select! {
        ended = axum::serve(listener, routes).into_future() => ended?,
        _ = told_to_end.recv() => {}
    }
    node.stop().await;
    Ok(())
}
