//! The app. The quorum clock is `Plan::clocked`: ask a majority for its versions, and write above them.

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use peer_ring::core::app::encode;
use peer_ring::core::id::AppId;
use peer_ring::core::quorum::Need;
use peer_ring::core::record::Version;
use peer_ring::core::ring::{Definition, Definitions};
use peer_ring::{App, Key, Plan, Records};
use serde::{Deserialize, Serialize};

use crate::placement::{NAMESPACE, Rendezvous};

#[derive(Clone)]
pub struct Store(pub Arc<Rendezvous>);

/// An epoch and a count.
pub type Clock = (u64, u64);

/// The epochs of the cluster's own writes begin here.
const OWN_EPOCHS: u64 = 1 << 63;

#[derive(Clone, Serialize, Deserialize)]
pub struct Command {
    pub position: u64,
    pub key: String,
    pub action: Action,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Action {
    Get,
    /// Reads the copy of one owner: this node's, if it is one.
    GetOne,
    Set(Bytes),
    /// Writes a value with a clock of the caller's, unless the key has a later one.
    SetAt(Bytes, Clock),
    /// Lists the keys of a partition at one owner.
    List,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Reply {
    /// What a read found, or the later entry that a write met.
    Entry(Option<(Clock, Bytes)>),
    Keys(Vec<String>),
    /// The caller's clock is above that of the cluster's next write.
    Ahead,
}

impl App for Store {
    const NAME: &'static str = "leaderless";
    type Command = Command;
    type Reply = Reply;

    fn key(command: &Command) -> Key {
        Key::at(command.position)
    }

    fn plan(&self, command: &Command) -> Plan {
        let n = self.0.replicas;
        match command.action {
            Action::Get => Plan { need: Need::Majority, ..Plan::read(n, 1) },
            Action::GetOne | Action::List => Plan::read(n, 1),
            Action::Set(_) => Plan::clocked(n),
            Action::SetAt(..) => Plan::change(n),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, Command { key, action, .. }: Command) -> Reply {
        match action {
            Action::Get | Action::GetOne => return Reply::Entry(entry(records, &key)),
            Action::Set(value) => records.put_as(key, &(None::<Clock>, value)),
            Action::SetAt(_, clock)
                if records.version().is_none_or(|now| clock > clock_of(now)) =>
            {
                return Reply::Ahead;
            }
            Action::SetAt(value, clock) => match entry(records, &key) {
                Some(held) if held.0 >= clock && held != (clock, value.clone()) => {
                    return Reply::Entry(Some(held));
                }
                Some(_) | None => records.put_as(key, &(Some(clock), value)),
            },
            Action::List => {
                let mut keys = Vec::new();
                records.scan_keys(Bound::Unbounded, |key| {
                    keys.push(String::from_utf8_lossy(key).into_owned());
                    ControlFlow::Continue(())
                });
                return Reply::Keys(keys);
            }
        }
        Reply::Entry(None)
    }

    fn namespace(_: &Command) -> Option<&str> {
        Some(NAMESPACE)
    }

    fn agreed_namespaces(&self) -> Vec<String> {
        Vec::new()
    }

    fn definitions(&self) -> Definitions {
        let (app, n, settings) = (AppId::of(Self::NAME), self.0.replicas, encode(&*self.0));
        [(
            NAMESPACE.to_owned(),
            Definition { app, n, r: None, w: None, settings, logged_since: Default::default() },
        )]
        .into()
    }

    fn define(&mut self, definitions: &Definitions) {
        self.0 = Rendezvous::of_ring(definitions).map_or(self.0.clone(), Arc::new);
    }
}

/// An entry's clock is its record's version, unless it was written with one.
fn entry(records: &mut Records<'_>, key: &str) -> Option<(Clock, Bytes)> {
    let version = records.record(key)?.freshness.version;
    let (clock, value): (Option<Clock>, _) = records.get_as(key)?;
    Some((clock.unwrap_or(clock_of(version)), value))
}

fn clock_of(version: Version) -> Clock {
    (OWN_EPOCHS + version.epoch.0, version.stamp.0)
}

#[cfg(test)]
mod tests {
    use peer_ring_sim::check::linearizable::{self, History, Limit, Operation, Verdict};
    use peer_ring_sim::{Seen, Simulation};

    use super::*;
    use crate::api::Topology;

    fn is_linearizable(seen: &Seen<Store>) -> Result<(), String> {
        let number = |bytes: &Bytes| u64::from_le_bytes(bytes[..].try_into().unwrap());
        let mut history = History::new();
        for entry in seen.entries().iter().filter(|entry| entry.may_have_happened()) {
            let action = match (&entry.call.action, entry.reply()) {
                (Action::Set(value), _) => linearizable::Action::Write { value: number(value) },
                (_, Some(Reply::Entry(found))) => {
                    linearizable::Action::Read { value: found.as_ref().map(|it| number(&it.1)) }
                }
                _ => continue,
            };
            let (invoked, returned) = (entry.invoked.event, entry.returned().map(|it| it.event));
            history.record(
                &entry.call.key,
                Operation { process: entry.client, invoked, returned, action },
            );
        }
        match linearizable::check(&history, Limit::default()) {
            Verdict::Linearizable => Ok(()),
            verdict => Err(format!("{verdict:?}")),
        }
    }

    #[test]
    fn concurrent_writers_are_linearizable_under_every_kind_of_fault() {
        let topology = Topology {
            replication_level: 3,
            ids: ["n1", "n2", "n3"].map(String::from).into(),
            ..Topology::default()
        };
        let workload = |draw: &mut peer_ring_sim::Stream| {
            let value = Bytes::copy_from_slice(&draw.below(1 << 50).to_le_bytes());
            Command {
                position: 7,
                key: "key".into(),
                action: if draw.below(2) == 0 { Action::Get } else { Action::Set(value) },
            }
        };
        let store = Store(Rendezvous::new(&topology).unwrap().into());
        Simulation::new(1)
            .spares(1)
            .app(store)
            .workload(workload)
            .check(is_linearizable)
            .seeds(30)
            .run();
    }
}
