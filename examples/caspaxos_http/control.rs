//! The routes for operators: the sets of acceptors, and the verbs that change them.
//!
//! Both sets are views of the ring. A joining member accepts, and does not yet prepare. A leaving one
//! still accepts. The ring takes the steps in between by itself, in the safe order, so some verbs only
//! wait for their step, or refuse if it is not due.

use std::time::Duration;

use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use peer_ring::core::id::Epoch;
use peer_ring::core::reconfiguration::policy::{Change, Order};
use peer_ring::core::ring::Tenure;
use peer_ring::{Handle, NodeName};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::api::Problem;
use crate::registers::{Command, Registers, parse};

/// How long a verb waits for its step.
const PATIENCE: Duration = Duration::from_secs(60);

type Node = Handle<Registers>;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Configuration {
    proposer_id: String,
    config_version: u64,
    prepare: Acceptors,
    accept: Acceptors,
}

#[derive(Serialize, Deserialize)]
struct Acceptors {
    nodes: Vec<Acceptor>,
    /// Of those among them that own a key.
    quorum: usize,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct Acceptor {
    /// The node's name.
    host: String,
    port: u16,
}

pub fn router(node: Node) -> Router {
    Router::new()
        .route("/configuration", get(ls).post(configure))
        .route("/control/ls", get(ls))
        .route("/control/dump", get(dump))
        .route("/control/rescan", post(rescan))
        .route("/control/wipe", post(wipe))
        .route("/control/{verb}/{acceptor}", post(verb))
        .with_state(node)
}

async fn ls(State(node): State<Node>) -> Result<Json<Configuration>, Problem> {
    let view = node.view();
    let ring = view.ring.as_ref().ok_or_else(|| Problem::off("there is no ring yet"))?;
    let set = |is_in: fn(Tenure) -> bool| {
        let members = ring.members().iter().filter(|member| is_in(member.tenure));
        let port = |address: &str| address.rsplit(':').next()?.parse().ok();
        let acceptor = |it: &peer_ring::core::ring::Member| Acceptor {
            host: it.name.to_string(),
            port: port(&it.address).unwrap_or(0),
        };
        let nodes: Vec<_> = members.map(acceptor).collect();
        Acceptors { quorum: majority(&node, &nodes), nodes }
    };
    let (prepare, accept) = (set(|tenure| tenure == Tenure::Member), set(|_| true));
    Ok(Json(Configuration {
        proposer_id: node.name().to_string(),
        config_version: ring.epoch().0,
        prepare,
        accept,
    }))
}

/// Adds the nodes that are new in the accept set, and removes those that one of the sets has lost.
async fn configure(
    State(node): State<Node>,
    request: Result<Json<Configuration>, JsonRejection>,
) -> Result<Json<Configuration>, Problem> {
    let (Json(wanted), Json(now)) = (request?, ls(State(node.clone())).await?);
    if wanted.config_version != now.config_version {
        return Err(Problem::bad("ConfigVersionMismatch", format!("it is {}", now.config_version)));
    }
    if [&wanted.prepare, &wanted.accept].iter().any(|set| set.quorum != majority(&node, &set.nodes))
    {
        return Err(Problem::bad("ConfigWriteProblem", "a quorum is a majority of a key's owners"));
    }
    if wanted.prepare.nodes.iter().any(|it| !now.prepare.nodes.contains(it)) {
        return Err(rescan_first());
    }
    let is_gone =
        |it: &&Acceptor| !wanted.prepare.nodes.contains(it) || !wanted.accept.nodes.contains(it);
    let remove = now.prepare.nodes.iter().filter(is_gone).map(|it| name(&it.host));
    let add = wanted
        .accept
        .nodes
        .iter()
        .filter(|it| !now.accept.nodes.contains(it))
        .map(|it| name(&it.host));
    let (add, remove) = (add.collect::<Result<_, _>>()?, remove.collect::<Result<_, _>>()?);
    apply(&node, Some(Epoch(now.config_version)), add, remove).await?;
    ls(State(node)).await
}

async fn verb(
    State(node): State<Node>,
    Path((verb, acceptor)): Path<(String, String)>,
) -> Result<Json<Configuration>, Problem> {
    let acceptor = name(&acceptor)?;
    let tenure = || Some(node.view().ring.as_ref()?.member(acceptor.seat())?.tenure);
    match (&verb[..], tenure()) {
        ("add-accept", None) => apply(&node, None, vec![acceptor], Vec::new()).await?,
        ("add-accept", Some(_)) | ("add-prepare", Some(Tenure::Member)) => {}
        ("add-prepare", _) => return Err(rescan_first()),
        ("rm-prepare", Some(Tenure::Member)) => {
            apply(&node, None, Vec::new(), vec![acceptor]).await?
        }
        ("rm-prepare", _) => {}
        ("rm-accept", Some(Tenure::Member | Tenure::Joining)) => {
            return Err(Problem::bad("ConfigWriteProblem", "rm-prepare comes first"));
        }
        ("rm-accept", _) => until(|| async { tenure().is_none() }).await?,
        _ => return Err(Problem(StatusCode::NOT_FOUND, "UnknownVerb", verb)),
    }
    ls(State(node)).await
}

/// Waits until every register is on all its acceptors.
async fn rescan(State(node): State<Node>) -> Result<&'static str, Problem> {
    until(|| async { node.replicated().await.is_ok() }).await.map(|()| "OK")
}

/// Waits until this node, which must have been removed, has dropped its registers.
async fn wipe(State(node): State<Node>) -> Result<&'static str, Problem> {
    let seat = node.name().seat();
    if node
        .view()
        .ring
        .as_ref()
        .and_then(|ring| ring.member(seat))
        .is_some_and(|it| it.tenure != Tenure::Leaving)
    {
        return Err(Problem::bad("ConfigWriteProblem", "this node is an acceptor"));
    }
    until(|| async { node.stats().await.shards.table.records == 0 }).await.map(|()| "OK")
}

/// All keys with their values.
async fn dump(State(node): State<Node>) -> Result<Json<Value>, Problem> {
    let value = |text: Result<String, String>| {
        text.and_then(|text| parse(text.as_bytes()))
            .map_err(|why| Problem::bad("UnknownError", why))
    };
    let (read, mut all) = (Value::from(["state"]), serde_json::Map::new());
    for keys in node.ask_each(Command::List).await {
        for key in value(keys?)?.as_array().into_iter().flatten().filter_map(Value::as_str) {
            all.insert(
                key.to_owned(),
                value(node.ask(Command::change(key, &read, &Value::Null)).await?)?,
            );
        }
    }
    Ok(Json(all.into()))
}

/// Orders one change of the ring. The nodes that wait to join must be exactly `add`.
async fn apply(
    node: &Node,
    epoch: Option<Epoch>,
    mut add: Vec<NodeName>,
    remove: Vec<NodeName>,
) -> Result<(), Problem> {
    let refused = |why: String| Problem::bad("ConfigWriteProblem", why);
    if add.is_empty() && remove.is_empty() {
        return Ok(());
    }
    let change = Change { remove, ..Change::default() };
    let mut waiting = node.plan(change.clone()).await.map_err(|why| refused(why.to_string()))?.join;
    add.sort();
    waiting.sort();
    if waiting != add {
        let names: Vec<_> = waiting.iter().map(NodeName::as_str).collect();
        return Err(refused(format!(
            "the nodes that run and wait to join are [{}]",
            names.join(", ")
        )));
    }
    let decided = node.order(Order::Apply { epoch, change }).await;
    let decided = decided.map_err(|why| refused(why.to_string()))?;
    // The next verb must see the new ring.
    until(|| async { node.view().ring.as_ref().is_some_and(|ring| ring.epoch() >= decided) }).await
}

async fn until<F: Future<Output = bool>>(is_done: impl Fn() -> F) -> Result<(), Problem> {
    let wait = async {
        while !is_done().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let late = |_| Problem::bad("UnknownError", format!("not done within {PATIENCE:?}"));
    tokio::time::timeout(PATIENCE, wait).await.map_err(late)
}

fn majority(node: &Node, nodes: &[Acceptor]) -> usize {
    let owners_max = node.view().ring.as_ref().map_or(0, |ring| ring.replicas_min());
    nodes.len().min(owners_max.into()) / 2 + 1
}

fn name(text: &str) -> Result<NodeName, Problem> {
    NodeName::new(text).map_err(|why| Problem::bad("ConfigWriteProblem", why))
}

fn rescan_first() -> Problem {
    Problem::bad("ConfigWriteProblem", "a node prepares only after add-accept and rescan")
}
