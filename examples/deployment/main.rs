//! A web service that counts visits in the store, which lives in the memory of the service's own pods.
//!
//! [The page](README.md) has its manifest.

use std::net::{IpAddr, SocketAddr};

use anyhow::Context;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use peer_ring::{Config, Node, Sighting};
use peer_ring_discovery::kubernetes::{Kubernetes, Settings};
use peer_ring_kv::client::KvClient;
use peer_ring_kv::{Kv, Ttl};
use tokio::net::TcpListener;

#[actix_rt::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt().with_ansi(false).init();
    let variable = |name| std::env::var(name).with_context(|| format!("{name} is not set"));
    let ip: IpAddr = variable("POD_IP")?.parse().context("POD_IP")?;
    let mut config = Config::new(&variable("POD_NAME")?)?;
    (config.cluster, config.listen) = ("visits".into(), SocketAddr::new(ip, 7601));
    // More than half of the most pods that ever run, so that new pods found no second cluster.
    config.changes.bootstrap_expect = Some(3);
    let peers = Settings { service: Some("visits-peers".into()), ..Settings::default() };
    peers.check()?;
    let own = Sighting::new(config.name.clone(), config.listen.to_string());
    let builder = Node::builder().config(config).discovery(Kubernetes::new(peers, own));
    let node = builder.app(Kv::default()).launch()?;

    let visits = Router::new().route("/visits/{page}", get(count).post(visit));
    let visits = visits.with_state(KvClient::new(node.handle()));
    // The admin routes take orders, so they get a port that no service exposes.
    for (port, routes) in [(8080, visits), (7501, peer_ring::admin::router(node.handle()))] {
        actix_rt::spawn(axum::serve(TcpListener::bind((ip, port)).await?, routes).into_future());
    }
    // On SIGTERM the node hands its partitions off, and serves meanwhile.
    Ok(node.run_until_signal().await?)
}

type Answer = Result<String, (StatusCode, String)>;

async fn visit(State(store): State<KvClient>, Path(page): Path<String>) -> Answer {
    let counted = store.increment(page, 1, Ttl::Never).await.map_err(unavailable)?;
    Ok(counted.map_err(|why| (StatusCode::CONFLICT, why.to_string()))?.to_string())
}

async fn count(State(store): State<KvClient>, Path(page): Path<String>) -> Answer {
    let found = store.get(page).await.map_err(unavailable)?;
    Ok(found.map_or("0".into(), |it| String::from_utf8_lossy(&it.value).into_owned()))
}

fn unavailable(failure: peer_ring::Failure) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, failure.to_string())
}
