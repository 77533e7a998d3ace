//! A node for Maelstrom, Jepsen's workbench: clients and peers speak JSON on standard input and output.
//!
//! [The page](README.md) has the workloads.

mod network;
mod workloads;

use std::time::Duration;

use anyhow::Context;
use clap::Parser;
use peer_ring::core::key::Partitions;
use peer_ring::discovery::Static;
use peer_ring::{Config, Handle, Node, NodeName, Sighting};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::{sleep, timeout};

use network::Network;
use workloads::{Objects, Workload};

/// A node for Maelstrom, Jepsen's workbench.
#[derive(Parser)]
struct Options {
    /// The workload, since several have a `read` that looks the same.
    #[arg(env = "WORKLOAD")]
    workload: Workload,
}

#[derive(Deserialize)]
struct Message {
    src: String,
    dest: String,
    body: Value,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let Options { workload } = Options::parse();
    tracing_subscriber::fmt().with_ansi(false).with_writer(std::io::stderr).init();
    let (network, mut node) = (Network::default(), None::<Node<Objects>>);
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let Ok(message) = serde_json::from_str::<Message>(&line) else {
            tracing::warn!(line, "this is no message");
            continue;
        };
        match (message.body["type"].as_str(), &node) {
            (Some("segment"), _) => network.receive(&message.src, message.body),
            (Some("init"), None) => {
                let started = node.insert(start(&message.body, workload, &network)?).handle();
                tokio::spawn(async move {
                    // Maelstrom waits ten seconds for this answer, and then sends requests.
                    timeout(Duration::from_secs(8), founded(&started)).await.ok();
                    reply(&message, json!({ "type": "init_ok" }));
                });
            }
            (_, Some(node)) => {
                let node = node.handle();
                tokio::spawn(
                    async move { reply(&message, workload.serve(&node, &message.body).await) },
                );
            }
            (_, None) => reply(&message, workloads::error(11, "there has been no init")),
        }
    }
    Ok(())
}

fn start(init: &Value, workload: Workload, network: &Network) -> anyhow::Result<Node<Objects>> {
    let ids = Vec::<String>::deserialize(&init["node_ids"]).context("node_ids")?;
    let members = ids.iter().map(|id| Ok(Sighting::new(NodeName::new(id)?, id)));
    let members = members.collect::<anyhow::Result<Vec<_>>>()?;
    let mut config = Config::new(init["node_id"].as_str().context("node_id")?)?;
    config.changes.bootstrap_expect = Some(ids.len());
    // The nodes are fixed, and one that is cut off will be back.
    config.changes.evict_after = None;
    (config.ring.partitions, config.ring.replicas) =
        (Partitions::new(4).context("4")?, workload.replicas());
    config.transfers.exchange_every = Duration::from_secs(1);
    // A lost segment stalls its stream, so notice that soon, and connect again.
    let second = Duration::from_secs(1);
    (config.links.keepalive, config.links.backoff_max) = (second, second / 2);
    config.listen.set_port(0);
    let transport = network.of(config.name.as_str());
    Ok(Node::builder()
        .config(config)
        .discovery(Static::new(members))
        .transport(transport)
        .app(Objects)
        .launch()?)
}

async fn founded(node: &Handle<Objects>) {
    while !node.is_ready() {
        sleep(Duration::from_millis(10)).await;
    }
}

fn reply(to: &Message, mut body: Value) {
    body["in_reply_to"] = to.body["msg_id"].clone();
    send(&to.dest, &to.src, &body);
}

fn send(from: &str, to: &str, body: &Value) {
    println!("{}", json!({ "src": from, "dest": to, "body": body }));
}
