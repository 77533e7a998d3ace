//! Snapshots and restores through one node, for `peer-ring backup` and `peer-ring restore`.
//!
//! [`peer_ring_core::backup`] has the protocol. The node keeps nothing between two calls: its caller holds the [`Snapshot`].

mod api;
mod restore;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use peer_ring_core::app::{App, Apps, ErasedApp, decode};
use peer_ring_core::backup::{Barrier, Command, Lost, Range, Register, Reply};
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, NamespaceId, PartitionId};
use peer_ring_core::key::Partitions;
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::ring::Ring;
use thiserror::Error;

pub use api::{AppReport, Contents, Found, RestoreStep, Scope, Snapshot};

use crate::handle::Handle;
use crate::node::AnyApp;

/// The most commands in flight for one call.
const COMMANDS_MAX: usize = 512;
/// The time for a command that may wait until a proposer has compared its partition with a majority.
const COPY_TIMEOUT: Duration = Duration::from_secs(60);
/// The time for a command that carries a page of records, which may be one of the largest.
const PAGE_TIMEOUT: Duration = Duration::from_secs(20);

/// A node's access to snapshots and restores.
#[derive(Clone)]
pub struct Backups(Handle<AnyApp>);

/// Why a call has failed.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The call may be repeated.
    #[error(transparent)]
    Failed(#[from] Failure),
    /// The snapshot or the restore must begin again.
    #[error(transparent)]
    Lost(#[from] Lost),
    /// This node has no such app, or the ring no such partition.
    #[error("there is no such app or partition")]
    Unknown,
}

/// Packed records, and the lowest key of the next page.
pub type RawPage = (Bytes, Option<Bytes>);

impl Backups {
    /// Works through the node of `handle`.
    #[must_use]
    pub fn new<A: App>(handle: &Handle<A>) -> Self {
        Self(Handle::new(AnyApp, Arc::clone(&handle.shared)))
    }

    /// What a snapshot can hold. `may` tells whether the caller may read, and write, under a name.
    ///
    /// # Errors
    /// [`BackupError`] gives the cause, here and in all methods below.
    pub fn contents(&self, may: impl Fn(&str) -> (bool, bool)) -> Result<Contents, BackupError> {
        // A node that is starting or cut off may not know all namespaces.
        self.0.can_serve().or(Err(Failure::NotReady))?;
        let (ring, apps) = (self.ring()?, self.0.shared.current_apps());
        let agreed =
            apps.definitions().into_iter().filter(|it| ring.is_agreed(NamespaceId::of(&it.0)));
        let report = |name: &str| {
            let (may_read, may_write) = may(self.guard_of(name));
            let has_position = apps.get(AppId::of(name)).is_some_and(|it| it.position().is_some());
            AppReport { name: name.to_owned(), has_position, may_read, may_write }
        };
        Ok(Contents {
            partitions: ring.partitions().count(),
            apps: apps.names().map(report).collect(),
            agreed: agreed.map(|(name, it)| (name, ring.register(it.n))).collect(),
        })
    }

    /// The name under which a user needs rights for all records of `app`.
    #[must_use]
    pub fn guard_of<'a>(&self, app: &'a str) -> &'a str {
        let apps = crate::lock::lock(&self.0.shared.apps);
        let has_namespaces =
            apps.get(AppId::of(app)).is_some_and(|it| !it.definitions().is_empty());
        if has_namespaces { crate::security::EVERY_NAMESPACE } else { app }
    }

    /// Has the proposers of the apps that may have plain writes copy from a majority. A later snapshot waits for that.
    pub async fn refresh(&self, scope: &Scope) -> Result<(), BackupError> {
        let (ring, apps) = (self.ring()?, self.0.shared.current_apps());
        let plain = find_all(&apps, scope)?.into_iter().filter(|it| !it.has_only_changes());
        let registers = registers(&ring, scope, plain.flat_map(|it| counts_of(&ring, it)))?;
        self.tell_all(ring.partitions(), &Command::Refresh, registers.into_iter().collect()).await
    }

    /// Makes one attempt at a snapshot.
    pub async fn take(&self, scope: &Scope) -> Result<Snapshot, BackupError> {
        let (ring, id) = (self.ring()?, rand::random());
        let mut barrier = self.barrier(&ring, id, scope)?;
        let partitions = ring.partitions();
        let mut has_marks = false;
        let rounds = async {
            while let Some((command, registers)) = barrier.next_round() {
                has_marks |= matches!(command, Command::Mark { .. });
                let mut replies = std::pin::pin!(self.ask_all(partitions, &command, registers));
                while let Some((partition, reply)) = replies.try_next().await? {
                    barrier.take(partition, reply)?;
                }
            }
            Ok(())
        };
        let outcome: Result<(), BackupError> = rounds.await;
        let registers = barrier.registers().into_iter().map(|(partition, n)| (partition.0, n));
        let snapshot = Snapshot { id, registers: registers.collect() };
        if outcome.is_err() && has_marks {
            self.end(&snapshot).await;
        }
        outcome.map(|()| snapshot)
    }

    fn barrier(&self, ring: &Ring, id: u64, scope: &Scope) -> Result<Barrier, BackupError> {
        let apps = self.0.shared.current_apps();
        let (chosen, defined) = (find_all(&apps, scope)?, apps.definitions());
        let of_namespaces =
            scope.namespaces.iter().filter_map(|it| Some(ring.register(defined.get(it)?.n)));
        let counts = chosen.iter().flat_map(|it| counts_of(ring, *it)).chain(of_namespaces);
        let undeclared = chosen.iter().filter(|it| is_undeclared(**it));
        let undeclared = undeclared.map(|it| AppId::of(it.name()).0).collect();
        Ok(Barrier::new(
            (id, scope.hold_ms),
            ring.partitions(),
            registers(ring, scope, counts)?,
            undeclared,
        ))
    }

    /// Keeps these parts of a snapshot, and checks that all that was read of them holds.
    pub async fn keep(&self, snapshot: &Snapshot) -> Result<(), BackupError> {
        self.tell_all(self.ring()?.partitions(), &Command::Keep(snapshot.id), snapshot.parts())
            .await
    }

    /// Drops these parts of a snapshot. One that cannot be reached expires.
    pub async fn end(&self, snapshot: &Snapshot) {
        if let Ok(ring) = self.ring() {
            self.ask_all(ring.partitions(), &Command::End(snapshot.id), snapshot.parts())
                .count()
                .await;
        }
    }

    /// A page of the records of `app` in the snapshot `id`.
    pub async fn read_app(
        &self,
        (id, partition): (u64, u16),
        app: &str,
        from: Bytes,
    ) -> Result<RawPage, BackupError> {
        let ring = self.ring()?;
        let (counts, is_undeclared) =
            self.with_app(app, |it| (counts_of(&ring, it), is_undeclared(it)))?;
        // The owners of the smallest count are owners of all.
        let register = (PartitionId(partition), counts[0]);
        let registers = (!is_undeclared).then_some(counts);
        self.read(id, register, Range { app: AppId::of(app).0, from, before: None, registers })
            .await
    }

    /// A page of the snapshot `id`.
    pub async fn read(
        &self,
        id: u64,
        register: Register,
        range: Range,
    ) -> Result<RawPage, BackupError> {
        let partitions = self.ring()?.partitions();
        match self.ask(partitions, &Command::Read(id, range), register).await? {
            Reply::Page { records, next } => Ok((records, next)),
            _ => Err(Failure::BadCommand.into()),
        }
    }

    fn ring(&self) -> Result<Arc<Ring>, Failure> {
        self.0.view().ring.clone().ok_or(Failure::NotReady)
    }

    fn with_app<T>(
        &self,
        name: &str,
        look: impl FnOnce(&dyn ErasedApp) -> T,
    ) -> Result<T, BackupError> {
        self.0.shared.current_apps().get(AppId::of(name)).map(look).ok_or(BackupError::Unknown)
    }

    async fn tell_all(
        &self,
        partitions: Partitions,
        command: &Command,
        registers: Vec<Register>,
    ) -> Result<(), BackupError> {
        // One failure does not keep the command from the others.
        let outcomes: Vec<_> =
            self.ask_all(partitions, command, registers).map_ok(drop).collect().await;
        outcomes.into_iter().collect()
    }

    fn ask_all(
        &self,
        partitions: Partitions,
        command: &Command,
        registers: Vec<Register>,
    ) -> impl Stream<Item = Result<(PartitionId, Reply), BackupError>> {
        let ask =
            move |it: Register| async move { Ok((it.0, self.ask(partitions, command, it).await?)) };
        stream::iter(registers).map(ask).buffer_unordered(COMMANDS_MAX)
    }

    async fn ask(
        &self,
        partitions: Partitions,
        command: &Command,
        register: Register,
    ) -> Result<Reply, BackupError> {
        self.ask_needing(partitions, command, register, false).await
    }

    async fn ask_needing(
        &self,
        partitions: Partitions,
        command: &Command,
        register @ (partition, n): Register,
        needs_all: bool,
    ) -> Result<Reply, BackupError> {
        self.0.check_running()?;
        if u32::from(partition.0) >= partitions.count() {
            return Err(Lost::Partitions.into());
        }
        if !(1..=REPLICAS_MAX).contains(&n) {
            return Err(BackupError::Unknown);
        }
        let timeout = match command {
            Command::Prepare { .. } | Command::Restore { .. } => COPY_TIMEOUT,
            Command::Read(..) => PAGE_TIMEOUT,
            _ => Duration::ZERO,
        };
        let mut ask = command.ask(partitions, register, timeout.max(self.0.timeout()));
        if needs_all {
            ask.plan.need = peer_ring_core::quorum::Need::up_to(n);
        }
        let (answer, _) = self.0.run_encoded(self.0.shard_for(ask.key), ask).await?;
        match decode(&answer?).or(Err(Failure::BadCommand))? {
            Reply::Lost(lost) => Err(lost.into()),
            reply => Ok(reply),
        }
    }
}

fn find_all<'a>(apps: &'a Apps, scope: &Scope) -> Result<Vec<&'a dyn ErasedApp>, BackupError> {
    scope.apps.iter().map(|name| apps.get(AppId::of(name)).ok_or(BackupError::Unknown)).collect()
}

/// Whether `app` may use registers that it does not name.
fn is_undeclared(app: &dyn ErasedApp) -> bool {
    app.replica_counts().is_empty() && !app.has_only_changes()
}

/// The registers that `app` is known to use, in order. There is at least one.
fn counts_of(ring: &Ring, app: &dyn ErasedApp) -> Vec<u8> {
    let declared = Some(app.replica_counts()).filter(|it| !it.is_empty());
    let counts =
        declared.unwrap_or_else(|| vec![REPLICAS_MAX]).into_iter().map(|n| ring.register(n));
    BTreeSet::from_iter(counts).into_iter().collect()
}

/// The registers with these `counts` in the partitions of `scope`.
fn registers(
    ring: &Ring,
    scope: &Scope,
    counts: impl Iterator<Item = u8>,
) -> Result<BTreeSet<Register>, Lost> {
    if scope.among != ring.partitions().count() {
        return Err(Lost::Partitions);
    }
    let counts = BTreeSet::from_iter(counts);
    Ok(scope
        .partitions
        .iter()
        .flat_map(|it| counts.iter().map(|n| (PartitionId(*it), *n)))
        .collect())
}
