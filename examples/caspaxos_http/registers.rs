//! The app: a register for each key. All of consensus is `Plan::change`.

use std::ops::{Bound, ControlFlow};

use peer_ring::core::quorum::{Need, REPLICAS_MAX};
use peer_ring::{App, Key, Plan, Records};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::function;

#[derive(Clone)]
pub struct Registers {
    /// How a change runs.
    pub plan: Plan,
}

/// JSON travels as text, since the encoding of commands has no dynamic types.
#[derive(Clone, Serialize, Deserialize)]
pub enum Command {
    Change {
        key: String,
        function: String,
        params: String,
    },
    /// The keys of a partition, as an array.
    List,
}

impl Default for Registers {
    fn default() -> Self {
        Self { plan: Plan::change(3) }
    }
}

impl Command {
    pub fn change(key: &str, function: &Value, params: &Value) -> Self {
        Self::Change {
            key: key.to_owned(),
            function: function.to_string(),
            params: params.to_string(),
        }
    }
}

impl App for Registers {
    const NAME: &'static str = "registers";
    type Command = Command;
    /// The new value, or why the function has failed.
    type Reply = Result<String, String>;

    fn key(command: &Command) -> Key {
        match command {
            Command::Change { key, .. } => Key::from(key),
            Command::List => Key::at(0),
        }
    }

    fn plan(&self, command: &Command) -> Plan {
        match command {
            Command::Change { .. } => self.plan,
            Command::List => Plan { need: Need::Majority, ..Plan::read(REPLICAS_MAX, 1) },
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> Self::Reply {
        let Command::Change { key, function, params } = command else {
            let mut keys = Vec::new();
            records.scan_keys(Bound::Unbounded, |key| {
                keys.push(String::from_utf8_lossy(key).into_owned());
                ControlFlow::Continue(())
            });
            return Ok(Value::from(keys).to_string());
        };
        let state = records.get(&key).map_or(Ok(Value::Null), parse)?;
        let next = function::run(&parse(function.as_bytes())?, &state, &parse(params.as_bytes())?)?;
        // A value that is nested too deeply could not be read again.
        let text = next.to_string();
        match parse(text.as_bytes())? {
            next if next == state => {}
            Value::Null => _ = records.delete(key),
            _ => records.put(key, text.clone()),
        }
        Ok(text)
    }
}

pub fn parse(text: &[u8]) -> Result<Value, String> {
    serde_json::from_slice(text).map_err(|error| error.to_string())
}
