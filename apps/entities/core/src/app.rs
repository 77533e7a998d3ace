//! All entity types as one app.

pub(crate) mod command;
pub(crate) mod inspect;
mod jobs;
pub(crate) mod outbox;
pub(crate) mod peek;
mod turn;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;

use crate::entities::Entities;
use crate::error::EntityError;
use crate::keys;
use crate::records::{load, write};
use command::{Command, Reply};

/// The app that runs [`Entities`]. Its commands are internal.
#[derive(Clone)]
pub struct EntityApp {
    entities: Arc<Entities>,
    /// A receiver without a mark or a floor refuses a run that was read longer ago; see `outbox.rs`.
    runs_for: Duration,
    /// The methods that have run, if a simulation asks.
    coverage: Option<Arc<Coverage>>,
}

/// Whether each method has run, by its type and name.
pub type Coverage = BTreeMap<(&'static str, &'static str), AtomicBool>;

impl EntityApp {
    /// The app of these types.
    #[must_use]
    pub fn new(entities: Entities) -> Self {
        Self { entities: Arc::new(entities), runs_for: Duration::from_secs(10), coverage: None }
    }

    /// Its types.
    pub fn entities(&self) -> &Entities {
        &self.entities
    }

    /// The same for a simulation, whose runs must be outdated amid its faults.
    #[doc(hidden)]
    #[must_use]
    pub fn simulated(&self, runs_for: Duration, coverage: Option<Arc<Coverage>>) -> Self {
        Self { entities: Arc::clone(&self.entities), runs_for, coverage }
    }

    fn note_run(&self, kind: &str, method: &str) {
        let all = self.coverage.iter().flat_map(|all| all.iter());
        all.filter(|it| *it.0 == (kind, method)).for_each(|it| it.1.store(true, Ordering::Relaxed));
    }

    fn run(&self, records: &mut Records<'_>, command: Command) -> Result<Reply, EntityError> {
        if records.is_restoring() {
            return Err(EntityError::Restoring);
        }
        if !matches!(command, Command::Call { .. }) {
            // A full node must be able to drain its outboxes.
            records.use_reserve();
        }
        match command {
            Command::Call { to, letter, is_read, request_id, agreed } => self
                .call(records, &to, (&letter, is_read), request_id.as_deref(), agreed)
                .map(Reply::Returned),
            Command::Deliver { pair, run, agreed } => self.deliver(records, &pair, &run, agreed),
            Command::Chores(chores) => Ok(self.do_chores(records, chores)),
            Command::Fire { job, agreed } => self.fire(records, job, agreed),
            Command::Claim { job, lease } => jobs::claim(records, job, lease),
            Command::Finish { of, id, outcome } => jobs::finish(records, of, id, outcome),
            Command::Peek(peek) => peek.run(records).map(Reply::Peeked),
            Command::Versions(reported) => raise_versions(records, reported).map(Reply::Versions),
            Command::Show(entity) => {
                inspect::show(records, &entity).map(|it| Reply::Shown(it.into()))
            }
            Command::Stuck { .. } => inspect::stuck(records).map(Reply::Stuck),
            Command::Mend { key, stamp, how } => {
                inspect::mend(records, &key, stamp, how).map(Reply::Mended)
            }
        }
    }
}

impl App for EntityApp {
    const NAME: &'static str = "entities";
    type Command = Command;
    type Reply = Result<Reply, EntityError>;
    const POSITION: Option<fn(&[u8]) -> Key> = Some(keys::position);
    const ANNOUNCED: Option<&'static [u8]> = Some(keys::ANNOUNCED);
    const HAS_QUERIES: bool = true;
    const HAS_ONLY_CHANGES: bool = true;
    const HAS_ERAS: bool = true;

    fn key(command: &Command) -> Key {
        command.position()
    }

    fn plan(&self, command: &Command) -> Plan {
        let n = self.entities.replicas;
        match command {
            // An owner asks only itself. Without the app's reconciliation, the reply would list all that was scanned.
            Command::Peek(_) => Plan::read(n, 1).reconciled_by_app(),
            Command::Call { is_read: true, .. } | Command::Show(_) | Command::Stuck { .. } => {
                Plan::query(n)
            }
            _ => Plan::change(n),
        }
    }

    fn replica_counts(&self) -> Vec<u8> {
        vec![self.entities.replicas]
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> Self::Reply {
        self.run(records, command).inspect_err(|_| records.discard_writes())
    }

    peer_ring_core::compile_codec_once!();
}

/// Adds to the versions that all members are known to have, and returns those.
fn raise_versions(
    records: &mut Records<'_>,
    reported: BTreeMap<String, u16>,
) -> Result<BTreeMap<String, u16>, EntityError> {
    let stored: BTreeMap<String, u16> = load(records, keys::VERSIONS)?.unwrap_or_default();
    let mut all = stored.clone();
    for (kind, version) in reported {
        all.entry(kind).and_modify(|it| *it = version.max(*it)).or_insert(version);
    }
    if all != stored {
        records.put(keys::VERSIONS, write(&all));
    }
    Ok(all)
}
