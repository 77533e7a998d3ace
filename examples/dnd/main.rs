//! A store in which every node has every key, and takes writes even when it is alone.
//!
//! [The page](README.md) has the flags and the routes.

mod store;

use std::io::IsTerminal;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::Context;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::serve::ListenerExt;
use axum::{Json, Router};
use clap::{ArgAction, Parser, Subcommand};
use peer_ring::core::ring::Strategy;
use peer_ring::discovery::Addresses;
use peer_ring::{Config, Handle, Housekeeping, Member, Node, PeerState};
use serde_json::Value;
use tracing::level_filters::LevelFilter as Level;

use store::{Command, Store};

/// A store in which every node has every key, and takes writes even when it is alone.
#[derive(Parser)]
struct Options {
    /// The port for peers.
    #[arg(short, long, default_value_t = 5000, global = true)]
    port: u16,
    /// The port for HTTP.
    #[arg(long, default_value_t = 6000, global = true)]
    server_port: u16,
    /// The address of both ports.
    #[arg(short, long, default_value = "127.0.0.1", global = true)]
    address: IpAddr,
    /// The host under which peers reach this node, if that is not the address.
    #[arg(long, value_name = "HOST", global = true)]
    advertise: Option<String>,
    /// Forget a peer that has been down for so many seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 600, global = true)]
    evict_after: u32,
    /// Log more.
    #[arg(short, long, action = ArgAction::Count, global = true)]
    verbose: u8,
    /// Log less.
    #[arg(short, long, action = ArgAction::Count, global = true)]
    quiet: u8,
    #[command(subcommand)]
    role: Role,
}

#[derive(Subcommand)]
enum Role {
    /// Founds a cluster.
    Start {
        /// Keep each key on only so many nodes, by consistent hashing.
        #[arg(long, value_parser = clap::value_parser!(u8).range(1..=16))]
        replicas: Option<u8>,
    },
    /// Joins the cluster of the node at HOST:PORT.
    Join {
        #[arg(value_name = "HOST:PORT")]
        peer: String,
    },
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let levels = [Level::OFF, Level::ERROR, Level::WARN, Level::INFO, Level::DEBUG, Level::TRACE];
    let level = options.verbose.saturating_add(3).saturating_sub(options.quiet).min(5);
    tracing_subscriber::fmt()
        .with_max_level(levels[usize::from(level)])
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .init();

    let listen = SocketAddr::new(options.address, options.port);
    let address = match &options.advertise {
        Some(host) => format!("{host}:{}", options.port),
        None if options.address.is_unspecified() => {
            anyhow::bail!("{listen} needs --advertise HOST")
        }
        None => listen.to_string(),
    };
    let mut config = Config::new(&address.replace([':', '[', ']'], "_"))?;
    (config.cluster, config.listen, config.advertise) = ("dnd".into(), listen, Some(address));
    config.changes.settle_delay = Duration::from_millis(200);
    config.changes.evict_after = Some(Duration::from_secs(options.evict_after.into()));
    config.transfers.exchange_every = Duration::from_secs(1);
    config.ring.partitions = store::partitions();
    let mut contacts = Vec::new();
    match options.role {
        Role::Start { replicas: None } => config.ring.strategy = Strategy::Full,
        Role::Start { replicas: Some(replicas) } => {
            (config.ring.strategy, config.ring.replicas) = (Strategy::Tokens, replicas);
        }
        Role::Join { peer } => {
            let has_port =
                peer.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
            anyhow::ensure!(has_port, "give HOST:PORT, with the --port of a node");
            contacts.push(peer);
            config.changes.bootstrap_expect = Some(usize::MAX);
        }
    }

    let http = SocketAddr::new(options.address, options.server_port);
    let listener =
        std::net::TcpListener::bind(http).with_context(|| format!("cannot listen on {http}"))?;
    listener.set_nonblocking(true)?;
    // Votes are in memory only, and no record is agreed.
    let mut housekeeping = Housekeeping::default();
    housekeeping.recovers_by_itself = true;
    // One node is enough for a write, so a dead peer is forgotten however few stay.
    housekeeping.holds_back = false;
    let builder = Node::builder().config(config).housekeeping(housekeeping);
    let node = builder.discovery(Addresses::new(contacts)).app(Store).launch()?;
    let routes = Router::new()
        .route("/health", get("OK"))
        .route("/peers", get(peers))
        .route("/kv/{key}", get(read).post(write).delete(delete))
        .with_state(node.handle())
        .merge(peer_ring::admin::router(node.handle()));
    // On the node's own thread, a request needs no other.
    node.handle().spawn(|| async {
        let listener = tokio::net::TcpListener::from_std(listener).expect("it is not blocking");
        axum::serve(listener.tap_io(|tcp| drop(tcp.set_nodelay(true))), routes).await.ok();
    });
    Ok(node.run_until_signal().await?)
}

const READY_WITHIN: Duration = Duration::from_secs(5);

type Answer<T> = Result<T, (StatusCode, String)>;

async fn read(State(node): State<Handle<Store>>, Path(key): Path<String>) -> Answer<String> {
    ask(&node, Command::Get(key)).await?.ok_or((StatusCode::NOT_FOUND, "None".into()))
}

async fn write(
    State(node): State<Handle<Store>>,
    Path(key): Path<String>,
    body: Bytes,
) -> Answer<&'static str> {
    let value = serde_json::from_slice::<Value>(&body);
    let value = value.map_err(|why| (StatusCode::BAD_REQUEST, format!("not JSON: {why}")))?;
    let text = match may_be_rounded(&value) {
        true => String::from_utf8_lossy(&body).into_owned(),
        false => value.to_string(),
    };
    ask(&node, Command::Put(key, text)).await.map(|_| "OK")
}

/// Whether it has a number beyond the integers of 64 bits, which are all that the parser keeps exact.
fn may_be_rounded(value: &Value) -> bool {
    match value {
        Value::Number(it) => {
            it.is_f64() && it.as_f64().is_some_and(|it| it.abs() >= 2_f64.powi(63))
        }
        Value::Array(all) => all.iter().any(may_be_rounded),
        Value::Object(all) => all.values().any(may_be_rounded),
        Value::Null | Value::Bool(_) | Value::String(_) => false,
    }
}

async fn delete(
    State(node): State<Handle<Store>>,
    Path(key): Path<String>,
) -> Answer<&'static str> {
    ask(&node, Command::Delete(key)).await.map(|_| "OK")
}

/// The addresses of the other members that are up.
async fn peers(State(node): State<Handle<Store>>) -> Json<Vec<String>> {
    let view = node.view();
    let is_up = |member: &&Member| view.health.state(member.seat()) != PeerState::Down;
    let members = view.ring.iter().flat_map(|ring| ring.members());
    Json(members.filter(is_up).map(|member| member.address.to_string()).collect())
}

async fn ask(node: &Handle<Store>, command: Command) -> Answer<Option<String>> {
    // A node that starts founds its cluster or joins it within seconds, and its clients wait for that.
    let began = Instant::now();
    while !node.is_ready() && began.elapsed() < READY_WITHIN {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    node.ask(command)
        .await
        .map_err(|failure| (StatusCode::SERVICE_UNAVAILABLE, failure.to_string()))
}
