//! A web service that counts visits in the store, which lives in the memory of the service's own pods.
//!
//! [The page](README.md) has its manifest.

use anyhow::Context;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use peer_ring_kv::client::KvClient;
use peer_ring_kv::{Kv, Ttl};
use peer_ring_server::Server;
use tokio::net::TcpListener;

#[actix_rt::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt().with_ansi(false).init();
    // The manifest configures the node with variables.
    let node = Server::new().store().start().await?;

    let visits = Router::new().route("/visits/{page}", get(count).post(visit));
    let visits = visits.with_state(KvClient::new((*node.handle::<Kv>()).clone()));
    let ip = std::env::var("POD_IP").context("POD_IP is not set")?;
    actix_rt::spawn(axum::serve(TcpListener::bind((ip, 8080)).await?, visits).into_future());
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
