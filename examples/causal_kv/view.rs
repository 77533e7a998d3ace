//! `/view`: the nodes that are up, and that no client has deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use futures::future::join_all;
use peer_ring::{Handle, NodeId, NodeName, PeerState, Seat, Sighting};
use peer_ring_kv::Kv;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;

use crate::{Answer, Problem, Server, ok, parse};

/// How long a node is in the view although it has never answered.
const GRACE: Duration = Duration::from_secs(5);
const NODES_MAX: usize = 1_000;
/// How long an edit waits for another node.
const BROADCAST_TIMEOUT: Duration = Duration::from_secs(1);

pub struct View {
    /// The nodes that this one connects to, besides the members.
    listed: watch::Sender<Vec<Sighting>>,
    edits: Mutex<BTreeMap<String, Edit>>,
}

/// What a client or `VIEW` last said about an address.
enum Edit {
    Added(Instant),
    /// It holds until that node comes back with another id.
    Deleted(Option<NodeId>),
}

impl View {
    pub fn new(listed: watch::Sender<Vec<Sighting>>) -> Self {
        let added = |node: &Sighting| (node.address.clone(), Edit::Added(Instant::now()));
        let edits = Mutex::new(listed.borrow().iter().map(added).collect());
        Self { listed, edits }
    }

    pub fn addresses(&self, node: &Handle<Kv>) -> BTreeSet<String> {
        let (view, edits, listed) = (node.view(), self.edits(), self.listed.borrow());
        let members =
            view.ring.iter().flat_map(|ring| ring.members()).map(|it| (it.seat(), &*it.address));
        let is_in =
            |(seat, address): &(Seat, &str)| match (edits.get(*address), view.health.id(*seat)) {
                (Some(Edit::Deleted(deleted)), id) if *deleted == id => false,
                (Some(Edit::Added(at)), None) if at.elapsed() < GRACE => true,
                _ => is_up(node, *seat),
            };
        let all = members.chain(listed.iter().map(|it| (it.name.seat(), &*it.address)));
        all.filter(is_in).map(|(_, address)| address.to_owned()).collect()
    }

    fn edits(&self) -> MutexGuard<'_, BTreeMap<String, Edit>> {
        self.edits.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Server {
    pub fn is_up(&self, seat: Seat) -> bool {
        is_up(&self.node, seat)
    }
}

fn is_up(node: &Handle<Kv>, seat: Seat) -> bool {
    seat == node.name().seat() || node.view().health.state(seat) < PeerState::Leaving
}

/// The node at `address`, which is named after it.
pub fn sighting(address: &str) -> Result<Sighting, String> {
    let has_port = address
        .rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
    let name = NodeName::new(&address.replace([':', '[', ']'], "_")).ok().filter(|_| has_port);
    name.map(|name| Sighting::new(name, address)).ok_or(format!("{address:?} is not HOST:PORT"))
}

pub fn address_in(body: &Value) -> Result<Sighting, Problem> {
    let address = body["socket-address"].as_str();
    sighting(address.ok_or(Problem::bad("The request does not specify a socket address"))?)
        .map_err(Problem::bad)
}

pub fn routes() -> Router<Arc<Server>> {
    Router::new().route("/view", get(show).put(add).delete(delete))
}

async fn show(State(server): State<Arc<Server>>) -> Answer {
    ok(json!({ "view": server.view.addresses(&server.node) }))
}

async fn add(State(server): State<Arc<Server>>, body: Bytes) -> Answer {
    let body = parse(&body)?;
    let (node, Server { view, .. }) = (address_in(&body)?, &*server);
    if view.addresses(&server.node).contains(&node.address) {
        return ok(json!({ "result": "already present" }));
    }
    if view.listed.borrow().len() >= NODES_MAX {
        return Err(Problem::bad("The view is full"));
    }
    view.edits().insert(node.address.clone(), Edit::Added(Instant::now()));
    view.listed.send_modify(|listed| listed.extend((!listed.contains(&node)).then_some(node)));
    broadcast(&server, "PUT", body).await;
    Ok((StatusCode::CREATED, Json(json!({ "result": "added" }))))
}

async fn delete(State(server): State<Arc<Server>>, body: Bytes) -> Answer {
    let body = parse(&body)?;
    let (node, Server { view, .. }) = (address_in(&body)?, &*server);
    if !view.addresses(&server.node).contains(&node.address) {
        return Err(Problem::missing("View has no such replica"));
    }
    let id = server.node.view().health.id(node.name.seat());
    view.edits().insert(node.address, Edit::Deleted(id));
    broadcast(&server, "DELETE", body).await;
    ok(json!({ "result": "deleted" }))
}

/// Repeats a client's edit at the other members that are up.
async fn broadcast(server: &Server, method: &str, body: Value) {
    let Some(ring) = server.node.view().ring.clone().filter(|_| body["broadcast"] != true) else {
        return;
    };
    let body = json!({ "socket-address": body["socket-address"], "broadcast": true }).to_string();
    let length = body.len();
    let request =
        format!("{method} /view HTTP/1.1\r\nhost: node\r\ncontent-length: {length}\r\n\r\n{body}");
    let tell = async |address: &str| {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(request.as_bytes()).await?;
        stream.read_u8().await
    };
    let others = ring
        .members()
        .iter()
        .filter(|it| it.name != *server.node.name() && server.is_up(it.seat()));
    let told: Vec<_> =
        others.map(|it| tokio::time::timeout(BROADCAST_TIMEOUT, tell(&it.address))).collect();
    join_all(told).await;
}
