//! Maelstrom's workloads, as commands of one app.

use std::ops::{Bound, ControlFlow};
use std::sync::atomic::{AtomicU64, Ordering};

use clap::ValueEnum;
use peer_ring::core::quorum::REPLICAS_MAX;
use peer_ring::{App, Handle, Key, Plan, Records};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub enum Workload {
    Echo,
    UniqueIds,
    Broadcast,
    GSet,
    /// Also called g-counter.
    #[value(alias = "g-counter")]
    PnCounter,
    LinKv,
    TxnListAppend,
}

#[derive(Clone)]
pub struct Objects;

/// JSON travels as text, since the encoding of commands has no dynamic types.
#[derive(Serialize, Deserialize)]
pub enum Command {
    /// Adds an element to the one set. Any node takes it alone.
    Add(String),
    Elements,
    /// A request of `lin-kv`: its key, and all of it.
    Register(String, String),
    /// All lists have one position, so that a transaction is one change.
    Transaction(String),
}

impl Workload {
    pub fn replicas(self) -> u8 {
        if matches!(self, Self::LinKv | Self::TxnListAppend) { 5 } else { REPLICAS_MAX }
    }

    /// The body of the reply to `request`.
    pub async fn serve(self, node: &Handle<Objects>, request: &Value) -> Value {
        let kind = request["type"].as_str().unwrap_or_default();
        let ask = async |command| match node.ask(command).await {
            Ok(reply) => {
                Some(parse(&reply)).filter(|it| it["type"] != "error").ok_or_else(|| parse(&reply))
            }
            // The codes mean "it may have happened", and "it has not".
            Err(failure) => Err(error(if failure.may_have_happened() { 0 } else { 11 }, failure)),
        };
        let add =
            async |element: Value| ask(Command::Add(element.to_string())).await.map(|_| json!({}));
        let sum = |all: Value| {
            all.as_array()
                .into_iter()
                .flatten()
                .filter_map(|it| it[1].as_i64())
                .fold(0, i64::wrapping_add)
        };
        let fields = match (self, kind) {
            (_, "echo") => Ok(json!({ "echo": request["echo"] })),
            (_, "generate") => Ok(json!({ "id": unique(node) })),
            (_, "topology") => Ok(json!({})),
            (Self::Broadcast, "broadcast") => add(request["message"].clone()).await,
            (Self::Broadcast, "read") => {
                ask(Command::Elements).await.map(|all| json!({ "messages": all }))
            }
            (Self::GSet, "add") => add(request["element"].clone()).await,
            (Self::GSet, "read") => ask(Command::Elements).await.map(|all| json!({ "value": all })),
            (Self::PnCounter, "add") if !request["delta"].is_i64() => {
                Err(error(12, "delta is no integer"))
            }
            (Self::PnCounter, "add") => add(json!([unique(node), request["delta"]])).await,
            (Self::PnCounter, "read") => {
                ask(Command::Elements).await.map(|all| json!({ "value": sum(all) }))
            }
            (Self::LinKv, "read" | "write" | "cas") => {
                ask(Command::Register(request["key"].to_string(), request.to_string())).await
            }
            (Self::TxnListAppend, "txn") => {
                ask(Command::Transaction(request["txn"].to_string())).await
            }
            _ => Err(error(10, format!("this workload has no {kind:?}"))),
        };
        fields.map_or_else(
            |error| error,
            |mut fields| {
                fields["type"] = format!("{kind}_ok").into();
                fields
            },
        )
    }
}

impl App for Objects {
    const NAME: &'static str = "maelstrom";
    type Command = Command;
    type Reply = String;

    fn key(command: &Command) -> Key {
        match command {
            Command::Register(key, _) => Key::from(key),
            Command::Add(_) | Command::Elements | Command::Transaction(_) => Key::from("all"),
        }
    }

    fn plan(&self, command: &Command) -> Plan {
        match command {
            Command::Add(_) => Plan::led(REPLICAS_MAX, 1),
            Command::Elements => Plan::read(REPLICAS_MAX, 1),
            Command::Register(..) | Command::Transaction(_) => Plan::change(REPLICAS_MAX),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> String {
        let mut elements = Vec::new();
        match command {
            Command::Add(element) => records.put(element, ""),
            Command::Elements => records.scan_keys(Bound::Unbounded, |element| {
                elements.push(parse(element));
                ControlFlow::Continue(())
            }),
            Command::Register(key, request) => {
                return register(records, &key, &parse(request)).to_string();
            }
            Command::Transaction(steps) => return transaction(records, &steps).to_string(),
        }
        Value::from(elements).to_string()
    }
}

fn register(records: &mut Records<'_>, key: &str, request: &Value) -> Value {
    let next = match (request["type"].as_str(), records.get(key).map(parse)) {
        (Some("write"), _) => &request["value"],
        (Some("cas"), None) if request["create_if_not_exists"] == true => &request["to"],
        (_, None) => return error(20, "the key does not exist"),
        (Some("cas"), Some(value)) if value == request["from"] => &request["to"],
        (Some("cas"), Some(value)) => return error(22, format!("the value is {value}")),
        (_, Some(value)) => return json!({ "value": value }),
    };
    records.put(key, next.to_string());
    json!({})
}

fn transaction(records: &mut Records<'_>, steps: &str) -> Value {
    let steps = serde_json::from_str::<Vec<(String, Value, Value)>>(steps).ok();
    let Some(mut steps) =
        steps.filter(|steps| steps.iter().all(|it| it.0 == "r" || it.0 == "append"))
    else {
        return error(12, "a step is [\"r\", key, null] or [\"append\", key, element]");
    };
    for (function, key, value) in &mut steps {
        let list = records.get(key.to_string()).map(parse).unwrap_or_default();
        if function == "r" {
            *value = list;
        } else {
            let longer: Value =
                list.as_array().into_iter().flatten().chain([&*value]).cloned().collect();
            records.put(key.to_string(), longer.to_string());
        }
    }
    json!({ "txn": steps })
}

/// A node's id is drawn anew at each start.
fn unique(node: &Handle<Objects>) -> String {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    format!("{}-{}-{}", node.name(), node.id(), COUNT.fetch_add(1, Ordering::Relaxed))
}

fn parse(text: impl AsRef<[u8]>) -> Value {
    serde_json::from_slice(text.as_ref()).unwrap_or_default()
}

pub fn error(code: u8, text: impl ToString) -> Value {
    json!({ "type": "error", "code": code, "text": text.to_string() })
}
