//! The app: handlers that are registered under a namespace and a command, and routed by a key.

use std::collections::BTreeMap;
use std::sync::Arc;

use peer_ring::core::app::Kind;
use peer_ring::core::quorum::Need;
use peer_ring::{Answers, App, Key, Plan, Records, Wall};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// What a command does at each of its replicas.
#[derive(Clone, Copy)]
pub struct Handler {
    pub kind: Kind,
    pub run: fn(&mut Records<'_>, Call<'_>) -> Outcome,
    /// Makes one result of those of all replicas that answered. Otherwise the freshest counts.
    pub reconcile: Option<fn(Vec<Outcome>) -> Value>,
}

/// A result, or the text of an error.
pub type Outcome = Result<Value, String>;

/// What a handler is given.
pub struct Call<'a> {
    pub key: &'a str,
    pub payload: Value,
    /// The time at the node that took the request, the same for all replicas.
    pub now: Wall,
}

#[derive(Clone, Default)]
pub struct Registry(Arc<BTreeMap<(String, String), Handler>>);

/// JSON travels as text, since the encoding of commands has no dynamic types.
#[derive(Serialize, Deserialize)]
pub struct Command {
    /// The namespace and the command.
    pub name: (String, String),
    pub key: String,
    pub payload: String,
    pub now: u64,
    pub position: u64,
    pub replicas: u8,
    pub quorum: u8,
}

impl Registry {
    pub fn register(mut self, namespace: &str, command: &str, handler: Handler) -> Self {
        Arc::make_mut(&mut self.0).insert((namespace.to_owned(), command.to_owned()), handler);
        self
    }

    pub fn find(&self, name: &(String, String)) -> Result<&Handler, String> {
        self.0
            .get(name)
            .ok_or_else(|| format!("command {} not found in namespace {}.", name.1, name.0))
    }
}

impl App for Registry {
    const NAME: &'static str = "registry";
    type Command = Command;
    type Reply = Result<String, String>;

    fn key(command: &Command) -> Key {
        Key::at(command.position)
    }

    fn plan(&self, command: &Command) -> Plan {
        match self.find(&command.name) {
            Ok(Handler { kind: Kind::Change, .. }) | Err(_) => Plan::change(command.replicas),
            Ok(Handler { kind, reconcile, .. }) => {
                let plan = Plan::new(*kind, command.replicas, Need::up_to(command.quorum));
                if reconcile.is_some() { plan.reconciled_by_app() } else { plan }
            }
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> Self::Reply {
        let call =
            Call { key: &command.key, payload: parse(&command.payload)?, now: Wall(command.now) };
        (self.find(&command.name)?.run)(records, call).map(|result| result.to_string())
    }

    fn reconcile(&self, command: &Command, answers: Answers<Self::Reply>) -> Self::Reply {
        let Some(reconcile) = self.find(&command.name)?.reconcile else { return answers.freshest };
        let all = [answers.freshest].into_iter().chain(answers.others);
        Ok(reconcile(all.map(|reply| parse(reply?)).collect()).to_string())
    }
}

pub fn parse(text: impl AsRef<[u8]>) -> Outcome {
    serde_json::from_slice(text.as_ref()).map_err(|error| error.to_string())
}
