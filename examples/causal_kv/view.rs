//! `/view`: the nodes that are up, as this node sees them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use peer_ring::{Handle, NodeId, NodeName, PeerState, Seat, Sighting};
use peer_ring_kv::Kv;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::{Answer, Problem, Server, ok, parse};

/// How long a node is in the view although it has never answered.
const GRACE: Duration = Duration::from_secs(5);
const NODES_MAX: usize = 1_000;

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
    let (node, Server { view, .. }) = (address_in(&parse(&body)?)?, &*server);
    if view.addresses(&server.node).contains(&node.address) {
        return ok(json!({ "result": "already present" }));
    }
    if view.listed.borrow().len() >= NODES_MAX {
        return Err(Problem::bad("The view is full"));
    }
    view.edits().insert(node.address.clone(), Edit::Added(Instant::now()));
    view.listed.send_modify(|listed| listed.extend((!listed.contains(&node)).then_some(node)));
    Ok((StatusCode::CREATED, Json(json!({ "result": "added" }))))
}

async fn delete(State(server): State<Arc<Server>>, body: Bytes) -> Answer {
    let (node, Server { view, .. }) = (address_in(&parse(&body)?)?, &*server);
    if !view.addresses(&server.node).contains(&node.address) {
        return Err(Problem::missing("View has no such replica"));
    }
    let id = server.node.view().health.id(node.name.seat());
    view.edits().insert(node.address, Edit::Deleted(id));
    ok(json!({ "result": "deleted" }))
}
