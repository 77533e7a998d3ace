//! A sharded store with causal consistency, whose shards an operator assigns by hand.
//!
//! The store is peer-ring's own, in a causal namespace. [The page](README.md) has the routes.

mod keys;
mod shards;
mod view;

use std::io::IsTerminal;
use std::net::ToSocketAddrs;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use clap::Parser;
use peer_ring::core::quorum::REPLICAS_MAX;
use peer_ring::discovery::Static;
use peer_ring::{Config, Handle, Node};
use peer_ring_kv::namespace::Settings;
use peer_ring_kv::{Consistency, Kv, Namespace, Namespaces};
use serde_json::{Value, json};
use tokio::sync::watch;

use view::View;

/// A sharded store with causal consistency, whose shards an operator assigns by hand.
#[derive(Parser)]
struct Options {
    /// This node's HOST:PORT, for clients and peers.
    #[arg(long, env = "SOCKET_ADDRESS")]
    socket_address: String,
    /// The addresses of all nodes, separated by commas.
    #[arg(long, env = "VIEW", value_delimiter = ',', required = true)]
    view: Vec<String>,
    /// The number of shards. Without it the node joins a cluster, and is in no shard. Nodes that all lack it are one shard.
    #[arg(long, env = "SHARD_COUNT")]
    shard_count: Option<usize>,
    /// Where records are kept. Without it they are only in memory.
    #[arg(long, env = "DATA_DIRECTORY")]
    data_directory: Option<std::path::PathBuf>,
}

/// What the routes share.
struct Server {
    node: Handle<Kv>,
    view: View,
}

/// An error response.
struct Problem(StatusCode, String);

type Answer = Result<(StatusCode, Json<Value>), Problem>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let Options { socket_address: own, view, shard_count, data_directory } = Options::parse();
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .init();
    let all = view.iter().chain([&own]).map(|it| it.trim()).filter(|it| !it.is_empty());
    let mut nodes =
        all.map(view::sighting).collect::<Result<Vec<_>, _>>().map_err(anyhow::Error::msg)?;
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes.dedup();
    let at =
        nodes.iter().position(|node| node.address == own).context("SOCKET_ADDRESS has spaces")?;

    let mut config = Config::new(nodes[at].name.as_str())?;
    config.cluster = "causal-kv".into();
    config.listen = own.to_socket_addrs()?.next().context("SOCKET_ADDRESS has no address")?;
    (config.advertise, config.data) = (Some(own), data_directory);
    // A node without a count must hear from all that there is no cluster.
    config.changes.bootstrap_expect = Some(nodes.len());
    if let Some(count) = shard_count {
        ensure!(count > 0, "SHARD_COUNT must be at least 1");
        ensure!(shards::fit(count, nodes.len()) || count == 1, "SHARD_COUNT: {}", shards::TOO_MANY);
        config.zone = Some(shards::zone(at % count, count).into());
        config.changes.bootstrap_expect = Some(nodes.len() / 2 + 1);
    }
    // A shard changes only on request. A node that is down leaves the view, and keeps its place.
    (config.changes.evict_after, config.changes.settle_delay) = (None, Duration::from_millis(200));
    config.ring.replicas = REPLICAS_MAX;
    (config.ring.partitions, config.ring.placement) =
        (shards::partitions(), Some(shards::placement()));

    let n = NonZeroU8::new(REPLICAS_MAX).context("no replicas")?;
    let namespaces =
        Namespaces::new([(Namespace::default(), Settings { n, ..Settings::default() })].into())
            .with_consistencies([(Namespace::default(), Consistency::Causal)]);
    let (listed, discovered) = watch::channel(nodes);
    let routes = |node: Handle<Kv>| {
        let admin = peer_ring::admin::router(node.clone());
        let server = Arc::new(Server { view: View::new(listed), node });
        let watching = Arc::clone(&server);
        server.node.spawn(move || shards::finish_moves(watching));
        keys::routes()
            .merge(shards::routes())
            .merge(view::routes())
            .with_state(server)
            .merge(admin)
            .layer(axum::middleware::map_response(as_problem))
    };
    let node = Node::builder().config(config).discovery(Static::following(discovered));
    Ok(node.app(Kv::new(namespaces)).routes(routes).launch()?.run_until_signal().await?)
}

/// The JSON object of a request, whatever its content type. An empty body is an empty object.
fn parse(body: &[u8]) -> Result<Value, Problem> {
    match serde_json::from_slice(if body.trim_ascii().is_empty() { b"{}" } else { body }) {
        Ok(object @ Value::Object(_)) => Ok(object),
        Ok(_) | Err(_) => Err(Problem::bad("The body is not a JSON object")),
    }
}

fn ok(body: Value) -> Answer {
    Ok((StatusCode::OK, Json(body)))
}

/// Gives the errors of axum itself the same form.
async fn as_problem(response: Response) -> Response {
    let (status, kind) = (response.status(), response.headers().get("content-type"));
    if !status.is_client_error()
        || kind.is_some_and(|it| it.as_bytes().starts_with(b"application/json"))
    {
        return response;
    }
    let text = axum::body::to_bytes(response.into_body(), 1_024).await.unwrap_or_default();
    let text = str::from_utf8(&text).ok().filter(|it| !it.is_empty()).or(status.canonical_reason());
    Problem(status, text.unwrap_or_default().to_owned()).into_response()
}

impl Problem {
    fn bad(text: impl ToString) -> Self {
        Self(StatusCode::BAD_REQUEST, text.to_string())
    }

    fn missing(text: &str) -> Self {
        Self(StatusCode::NOT_FOUND, text.to_owned())
    }

    fn later(text: impl ToString) -> Self {
        Self(StatusCode::SERVICE_UNAVAILABLE, text.to_string())
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        (self.0, Json(json!({ "error": self.1 }))).into_response()
    }
}
