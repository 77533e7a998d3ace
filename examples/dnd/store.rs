//! The app: JSON texts, of which the last one written wins. One owner serves any command.

use peer_ring::core::key::Partitions;
use peer_ring::core::quorum::REPLICAS_MAX;
use peer_ring::{App, Key, Plan, Records};
use serde::{Deserialize, Serialize};

#[derive(Clone)]
pub struct Store;

#[derive(Clone, Serialize, Deserialize)]
pub enum Command {
    Get(String),
    Put(String, String),
    Delete(String),
}

/// Few, since every two nodes compare each partition once a second.
pub fn partitions() -> Partitions {
    Partitions::new(16).expect("a power of two")
}

impl App for Store {
    const NAME: &'static str = "dnd";
    type Command = Command;
    type Reply = Option<String>;

    fn key(command: &Command) -> Key {
        let (Command::Get(key) | Command::Put(key, _) | Command::Delete(key)) = command;
        Key::from(key)
    }

    fn agreed_namespaces(&self) -> Vec<String> {
        Vec::new()
    }

    fn plan(&self, command: &Command) -> Plan {
        match command {
            Command::Get(_) => Plan::read(REPLICAS_MAX, 1),
            Command::Put(..) | Command::Delete(_) => Plan::led(REPLICAS_MAX, 1),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> Option<String> {
        match command {
            Command::Get(key) => {
                return records.get(key).map(|it| String::from_utf8_lossy(it).into());
            }
            Command::Put(key, value) => records.put(key, value),
            Command::Delete(key) => _ = records.delete(key),
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use peer_ring_sim::Simulation;

    use super::*;

    #[test]
    fn a_write_spreads_as_fast_after_ten_minutes_as_at_first() {
        let mut sim = Simulation::new(1).nodes(10).replicas(10).app(Store).start();
        let nodes: Vec<_> = (1..=10).map(|number| format!("n{number}")).collect();
        for uptime in [0, 600] {
            sim.run_for(Duration::from_secs(uptime));
            for writer in &nodes {
                sim.ask(writer, Command::Put(writer.clone(), uptime.to_string())).unwrap();
                sim.run_for(Duration::from_millis(50));
                for reader in &nodes {
                    let found = sim.ask(reader, Command::Get(writer.clone()));
                    assert_eq!(found, Ok(Some(uptime.to_string())));
                }
            }
        }
    }
}
