//! An entity with a method for each thing that can go wrong, and a server of one node for it.

use std::collections::BTreeSet;
use std::sync::Mutex;

use peer_ring_entities::prelude::*;
use peer_ring_entities::{EffectError, EntityServer};
use peer_ring_server::RunningServer;
use peer_ring_testkit::http::{Answer, Client};
use peer_ring_testkit::ports::free_address;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::Value;
use tokio::runtime::Runtime;

/// The notes whose handling panics. Tests use different ones.
pub static POISON: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

#[derive(Default, Serialize, Deserialize)]
pub struct Shelf {
    pub notes: Vec<String>,
}

#[derive(Effect, Serialize, Deserialize)]
pub struct Print {
    pub shelf: Id<Shelf>,
    pub note: String,
}

type Checked = Result<usize, String>;

#[entity("shelf")]
impl Shelf {
    pub fn add(&mut self, note: String) -> Checked {
        let is_poison = POISON.lock().unwrap().contains(&note);
        self.notes.push(note.clone());
        assert!(!is_poison, "{note} is poison");
        if note.is_empty() { Err("empty".into()) } else { Ok(self.notes.len()) }
    }

    pub fn notes(&self) -> Vec<String> {
        self.notes.clone()
    }

    pub fn note(&self, cx: &Cx<Self>, at: usize) -> (Id<Self>, Option<String>) {
        (cx.id().clone(), self.notes.get(at).cloned())
    }

    pub fn grow(&mut self, cx: &mut Cx<Self>, bytes: usize, told: Id<Self>) {
        cx.tell(&told).add("grown".into());
        self.notes.push("x".repeat(bytes));
    }

    pub fn send(&mut self, cx: &mut Cx<Self>, to: Id<Self>, notes: Vec<String>) {
        notes.into_iter().for_each(|note| cx.tell(&to).add(note));
    }

    pub fn later(&mut self, cx: &mut Cx<Self>, name: String, in_ms: u64, note: String) {
        cx.timer(name, cx.now().after(Duration::from_millis(in_ms))).add(note);
    }

    pub fn print(&mut self, cx: &mut Cx<Self>, note: String) -> String {
        cx.effect(Print { shelf: cx.id().clone(), note }).to_string()
    }

    pub fn shout(&mut self, cx: &mut Cx<Self>, notes: Vec<String>) {
        notes.iter().for_each(|note| cx.publish("shouts", note));
    }

    pub fn clear(&mut self, cx: &mut Cx<Self>) {
        cx.delete();
    }

    pub(crate) fn printed(&mut self, receipt: String) {
        self.notes.push(receipt);
    }
}

pub fn shop() -> Entities {
    Entities::new("shop").with::<Shelf>()
}

/// Fails while the note is poison.
async fn print(id: EffectId, Print { shelf, note }: Print) -> Result<AnyCall, EffectError> {
    if POISON.lock().unwrap().contains(&note) {
        return Err("out of paper".into());
    }
    Ok(Shelf::at(shelf).printed(format!("{note} {id}")).into())
}

pub struct Shop {
    pub runtime: Runtime,
    pub running: RunningServer,
    pub client: Client,
}

impl Shop {
    pub fn start() -> Self {
        Self::start_with(Server::new(), &[])
    }

    pub fn start_with(server: Server, more: &[(&str, &str)]) -> Self {
        Self::run(Self::configure(server, more).entities(shop()).effect(print))
    }

    pub fn configure(server: Server, more: &[(&str, &str)]) -> Server {
        let peers = free_address().to_string();
        let members = format!("[{{name: n1, address: '{peers}'}}]");
        let usual = [
            ("PEER_RING_NODE_NAME", "n1"),
            ("PEER_RING_NODE_THREADS", "1"),
            ("PEER_RING_RING_PARTITIONS", "4"),
            ("PEER_RING_LISTEN_PEERS", &peers),
            ("PEER_RING_DISCOVERY_STATIC_MEMBERS", &members),
            ("PEER_RING_LISTEN_HTTP", "127.0.0.1:0"),
        ];
        server.variables(&[&usual, more].concat())
    }

    pub fn run(server: EntityServer) -> Self {
        let runtime = Runtime::new().unwrap();
        let running = runtime.block_on(server.start()).unwrap();
        runtime.block_on(running.ready()).unwrap();
        Self { client: Client::new(running.http().unwrap()), running, runtime }
    }

    /// `path` is `ID/METHOD`.
    pub fn post(&mut self, path: &str, arguments: Value) -> Answer {
        self.client.post(&format!("/v1/shop/shelf/{path}"), &arguments.to_string()).unwrap()
    }

    pub fn notes(&mut self, id: &str) -> Value {
        self.client.get(&format!("/v1/shop/shelf/{id}/notes")).unwrap().json()
    }

    pub fn until_notes(&mut self, id: &str, notes: Value) {
        until(&format!("{id} has {notes}"), PATIENCE, || self.notes(id) == notes);
    }

    pub fn admin(&mut self, path: &str) -> Value {
        self.client.get(&format!("/v1/entity-admin/{path}")).unwrap().json()
    }

    pub fn metric(&mut self, name: &str) -> u64 {
        self.client.metric(&format!("peer_ring_entity_{name}")).unwrap()
    }
}
