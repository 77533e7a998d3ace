//! The handle: how the rest of a process talks to a node that runs in it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use actix::Addr;
use actix::prelude::SendError;
use actix_rt::ArbiterHandle;
use futures::channel::oneshot;
use futures::{StreamExt, TryFutureExt, stream};
use peer_ring_core::actor::Wall;
use peer_ring_core::app::{App, AppPanic, Apps};
use peer_ring_core::buffers::Budget;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::handoff::transfer;
use peer_ring_core::id::{CallerId, Epoch, NodeId, NodeName};
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::panic::text_of;
use peer_ring_core::peer::Lane;
use peer_ring_core::reconfiguration::node_status::Capacity;
use peer_ring_core::view::View;
use peer_ring_core::wiring::shard_of;
use prometheus_client::registry::Registry;
use tokio::sync::watch;

use crate::casts::Services;
use crate::client::{Client, Route, decode_reply};
use crate::clock::NodeClock;
use crate::config::tuning::Tuning;
use crate::data::Slot;
use crate::data::previous_run::PreviousRun;
use crate::defined::Defined;
use crate::host::actor_host::{Calls, Inspect};
use crate::host::app_panics::AppPanics;
use crate::host::control_port::ControlHost;
use crate::host::shard_port::{CallerCommand, CommandResult, ReplyTo, ShardCall, ShardHost};
use crate::host::shard_progress::ShardProgress;
use crate::links::Links;
use crate::lock::lock;
use crate::node::stop::{ShutdownPhase, Stopper};
use crate::operating::metrics::NodeMetrics;
use crate::operating::overview::Overviews;
use crate::operating::stats::{LinkStats, NodeStats, ShardStats};
use crate::security::User;
use crate::trace::{Collector, SlowLog, Wanted};

/// What each MiB adds to a command's timeout. At 4 MiB/s, a silent primary is awaited for two transfers, first by
/// this node and then by the next owner. The write itself needs a fifth.
const TIME_A_MEBIBYTE: Duration = Duration::from_millis(1_250);

/// The number of partitions that [`Handle::ask_each`] queries concurrently.
const PARTITIONS_AT_ONCE: usize = 64;

/// A running node, for one of its apps. Cheap to clone; all clones are equal.
pub struct Handle<A> {
    pub(crate) app: A,
    pub(crate) defined: Arc<Mutex<Defined<A>>>,
    pub(crate) shared: Arc<HandleState>,
}

pub(crate) struct HandleState {
    pub name: NodeName,
    pub id: NodeId,
    pub cluster: String,
    pub is_sidecar: bool,
    pub caches_reads: bool,
    pub tuning: watch::Sender<Tuning>,
    /// The timeout of `tuning` in nanoseconds, which every request reads.
    pub timeout_ns: AtomicU64,
    pub transfers: transfer::Settings,
    /// All apps, as they were given to the builder.
    pub apps: Mutex<Apps>,
    /// An app that does not tell the positions of its records.
    pub without_positions: Option<&'static str>,
    pub link_bytes_max: usize,
    pub collector: Arc<Collector>,
    pub slow: Arc<SlowLog>,
    pub overviews: Overviews,
    pub shards: Vec<Addr<ShardHost>>,
    pub arbiters: Vec<ArbiterHandle>,
    pub next_arbiter: AtomicUsize,
    pub callers: AtomicU64,
    pub control: Addr<ControlHost>,
    pub all_shards: Arc<ShardProgress>,
    pub clock: NodeClock,
    pub left: watch::Receiver<bool>,
    pub view: watch::Receiver<Arc<View>>,
    pub links: Links,
    pub services: Services,
    pub metrics: NodeMetrics,
    pub started: Instant,
    pub stopper: Stopper,
    pub past: PreviousRun,
    /// Rate-limits the logging of app panics that occur before a command reaches a shard.
    pub panics: Mutex<AppPanics>,
    /// The slot for persisting votes. `None` without a data directory.
    pub votes: Option<Arc<Slot>>,
    /// Whether the actors have started. They wait until the records are loaded.
    pub has_begun: watch::Receiver<bool>,
    /// The storage status. `None` without a data directory.
    pub records: Option<Arc<peer_ring_storage::StorageStatus>>,
    /// The last measurement of the data directory.
    pub disk: Mutex<Capacity>,
    /// Until when this node has, or is asking for, the right to stop.
    pub reserved_until: Mutex<Option<std::time::Instant>>,
}

impl<A: Clone> Clone for Handle<A> {
    fn clone(&self) -> Self {
        let (defined, shared) = (Arc::clone(&self.defined), Arc::clone(&self.shared));
        Self { app: self.app.clone(), defined, shared }
    }
}

impl<A: App> Handle<A> {
    pub(crate) fn new(app: A, shared: Arc<HandleState>) -> Self {
        let defined = Arc::new(Mutex::new(Defined { at: Epoch::NONE, app: app.clone() }));
        Self { app, defined, shared }
    }

    /// Runs a command and waits for its reply until the configured timeout. Large commands get more
    /// time (see [`Handle::timeout_for`]).
    ///
    /// # Errors
    /// [`Failure`] gives the cause, and whether the command may have taken effect.
    pub async fn ask(&self, command: A::Command) -> Result<A::Reply, Failure> {
        self.run(&command, None).await
    }

    /// Runs a command in every partition, many at a time, and returns all replies in partition
    /// order. Use it to count, list or clean up. The command's own key is ignored.
    ///
    /// If the number of partitions changes meanwhile, all fail with [`Failure::WrongEpoch`].
    pub async fn ask_each(&self, command: A::Command) -> Vec<Result<A::Reply, Failure>> {
        let generation = || self.view().ring.as_ref().map(|ring| ring.partitioning().generation);
        let (began_in, partitions) = (generation(), self.partitions());
        let ask = match self.prepare(&command, None) {
            Ok((_, ask)) => ask,
            Err(failure) => return partitions.iter().map(|_| Err(failure.clone())).collect(),
        };
        let run = |partition| {
            let ask = Ask { key: partitions.start(partition), ..ask.clone() };
            self.run_at(self.shard_for(ask.key), ask).map_ok(|(reply, _)| reply)
        };
        let mut replies: Vec<_> =
            stream::iter(partitions.iter().map(run)).buffered(PARTITIONS_AT_ONCE).collect().await;
        if began_in.is_some() && began_in != generation() {
            replies.fill_with(|| Err(Failure::WrongEpoch { may_have_happened: ask.plan.writes() }));
        }
        replies
    }

    /// Runs a command and waits up to `timeout` for its reply. The wait is extended only while a
    /// large reply is arriving from a peer.
    ///
    /// # Errors
    /// [`Failure`] gives the cause, and whether the command may have taken effect.
    pub async fn ask_within(
        &self,
        command: A::Command,
        timeout: Duration,
    ) -> Result<A::Reply, Failure> {
        self.run(&command, Some(timeout)).await
    }

    /// As [`Handle::ask_within`], and also returns how many acknowledgements were hints. That is zero
    /// unless the command [is sloppy](App::is_sloppy).
    ///
    /// # Errors
    /// [`Failure`] gives the cause, and whether the command may have taken effect.
    pub async fn ask_counting_hints(
        &self,
        command: A::Command,
        timeout: Duration,
    ) -> Result<(A::Reply, u8), Failure> {
        let (shard, ask) = self.prepare(&command, Some(timeout))?;
        self.run_at(shard, ask).await
    }

    async fn run(
        &self,
        command: &A::Command,
        timeout: Option<Duration>,
    ) -> Result<A::Reply, Failure> {
        let (shard, ask) = self.prepare(command, timeout)?;
        self.run_at(shard, ask).await.map(|(reply, _)| reply)
    }

    /// Runs a command at its shard, and waits for its reply and its number of hints.
    async fn run_at(&self, shard: usize, ask: Ask) -> Result<(A::Reply, u8), Failure> {
        let (answer, hints) = self.run_encoded(shard, ask).await?;
        Ok((decode_reply::<A>(answer)?, hints))
    }

    /// The same, with the reply still in its encoding.
    pub(crate) async fn run_encoded(
        &self,
        shard: usize,
        ask: Ask,
    ) -> Result<(CommandResult, u8), Failure> {
        let may_have_happened = ask.plan.writes();
        let (sender, receiver) = oneshot::channel();
        let caller = self.shared.next_caller();
        let shard = &self.shared.shards[shard];
        let asked = ShardCall::Ask(CallerCommand { caller, ask, reply: ReplyTo::Once(sender) });
        hand_in(
            shard,
            Wanted::by_this_task().map(ShardCall::Trace).into_iter().chain([asked]).collect(),
        );
        let mut waiting = CancelGuard { shard, caller, is_over: false };
        let answer = receiver.await;
        waiting.is_over = true;
        answer.map_err(|_| Failure::Stopping { may_have_happened })
    }

    /// Creates a client for one connection. A client can have many commands in flight.
    #[must_use]
    pub fn client(&self) -> Client<A> {
        Client::new(self.clone())
    }

    /// The app, as it was given to the builder.
    #[must_use]
    pub fn app(&self) -> &A {
        &self.app
    }

    /// The ring and the peers' health, as of now.
    #[must_use]
    pub fn view(&self) -> Arc<View> {
        Arc::clone(&self.shared.view.borrow())
    }

    /// Whether this node is the primary of `key`'s partition, and so runs its
    /// [`Plan::primary`](crate::Plan::primary) commands. The result may be stale by the time it is
    /// used.
    #[must_use]
    pub fn is_primary_of(&self, key: impl Into<Key>) -> bool {
        let (key, view) = (key.into(), self.view());
        let ring = view.ring.as_ref();
        let primary = ring.map(|ring| ring.primary(ring.partition(key), ring.replicas()));
        primary.is_some_and(|seat| seat == self.shared.name.seat())
    }

    /// The node's name.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.shared.name
    }

    /// The identity of the node's data.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.shared.id
    }

    /// Whether the node is a [sidecar](crate::Config::is_sidecar).
    #[must_use]
    pub fn is_sidecar(&self) -> bool {
        self.shared.is_sidecar
    }

    /// Whether the node has a [read cache](crate::Config::read_cache), so that reads may be stale.
    #[must_use]
    pub fn caches_reads(&self) -> bool {
        self.shared.caches_reads
    }

    /// The cluster's name.
    #[must_use]
    pub fn cluster(&self) -> &str {
        &self.shared.cluster
    }

    /// When the node started.
    #[must_use]
    pub fn started(&self) -> Instant {
        self.shared.started
    }

    /// The node's wall-clock time, clamped to the range that a majority's clocks agree on.
    #[must_use]
    pub fn wall(&self) -> Wall {
        self.shared.clock.now().wall
    }

    /// The default request timeout.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        Duration::from_nanos(self.shared.timeout_ns.load(Ordering::Relaxed))
    }

    /// The memory for the node's requests, replies and messages.
    #[doc(hidden)]
    #[must_use]
    pub fn buffers(&self) -> Arc<Budget> {
        Arc::clone(lock(&self.shared.apps).buffers())
    }

    /// The default timeout for a request of `bytes` bytes. Each MiB adds 1.25 s for its
    /// transfers.
    #[must_use]
    pub fn timeout_for(&self, bytes: usize) -> Duration {
        match u32::try_from(bytes >> 20).unwrap_or(u32::MAX) {
            0 => self.timeout(),
            mebibytes => self.timeout().saturating_add(TIME_A_MEBIBYTE * mebibytes),
        }
    }

    /// Whether the node is ready to serve. [`Handle::ready`] gives the reason if it is not.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.ready().is_ok()
    }

    /// The node's statistics.
    pub async fn stats(&self) -> NodeStats {
        self.shared.stats().await
    }

    /// Runs a future on one of the node's threads, chosen round-robin.
    pub fn spawn<F, Fut>(&self, make: F)
    where
        F: FnOnce() -> Fut + Send + 'static,
        Fut: Future<Output = ()> + 'static,
    {
        let turn = self.shared.next_arbiter.fetch_add(1, Ordering::Relaxed);
        let arbiter = &self.shared.arbiters[turn % self.shared.arbiters.len()];
        // A node that has stopped runs nothing any more.
        let _ = arbiter.spawn_fn(move || {
            actix_rt::spawn(make());
        });
    }

    /// Waits until the node begins to stop.
    pub fn stopping(&self) -> impl Future<Output = ()> + Send + 'static {
        self.shared.stopper.reached(ShutdownPhase::Stopping)
    }

    /// Adds metrics to those that the node exports.
    pub fn register(&self, add: impl FnOnce(&mut Registry)) {
        self.shared.metrics.register(add);
    }

    /// Adds metrics whose labels may show what needs the right `read:NAME`. `add` is called twice, and is told whether
    /// it adds those for users who have that right.
    pub fn register_by_right(&self, name: &str, add: impl FnMut(&mut Registry, bool)) {
        self.shared.metrics.register_by_right(name, add);
    }

    /// All metrics, as OpenMetrics text.
    pub async fn render_metrics(&self) -> String {
        self.render_metrics_for(None).await
    }

    /// The same as a user sees them.
    pub(crate) async fn render_metrics_for(&self, user: Option<&User>) -> String {
        let stats = self.shared.stats().await;
        let (view, is_held_back) = (self.view(), self.shared.held_back().await.is_some());
        self.shared.metrics.note_ring(view.ring.as_deref());
        self.shared.metrics.note_incidents(self.shared.copies(), is_held_back, self.shared.disk());
        self.shared.metrics.render(stats, user)
    }

    /// Returns the index of the command's shard and the encoded request.
    pub(crate) fn prepare(
        &self,
        command: &A::Command,
        timeout: Option<Duration>,
    ) -> Result<(usize, Ask), Failure> {
        if self.shared.links.routing().defined_at() == Epoch::NONE {
            return self.prepare_with((&self.app, Epoch::NONE), command, timeout);
        }
        let defined = self.defined();
        self.prepare_with((&defined.app, defined.at), command, timeout)
    }

    /// As [`Handle::prepare`], with the caller's copy of the app.
    #[inline]
    pub(crate) fn prepare_with(
        &self,
        (app, defined_at): (&A, Epoch),
        command: &A::Command,
        timeout: Option<Duration>,
    ) -> Result<(usize, Ask), Failure> {
        self.check_running()?;
        // As in a handler, a panic here fails only this command.
        let planned = || (A::key(command), Route::of((app, defined_at), command));
        let planned = catch_unwind(AssertUnwindSafe(planned));
        let command = A::encode_command(command);
        let (key, route) = match planned {
            Ok(planned) => planned,
            Err(panic) => {
                let message = text_of(panic.as_ref());
                self.shared.tell_panic(&AppPanic { app: A::NAME, command, message });
                return Err(Failure::Panicked);
            }
        };
        let timeout = timeout.unwrap_or_else(|| self.timeout_for(command.len()));
        Ok((self.shard_for(key), route.ask(key, command, timeout)))
    }

    #[inline]
    pub(crate) fn check_running(&self) -> Result<(), Failure> {
        if !self.shared.stopper.is_running() {
            return Err(Failure::Stopping { may_have_happened: false });
        }
        Ok(())
    }

    /// The shard that has the partition of `key`.
    #[inline]
    pub(crate) fn shard_for(&self, key: Key) -> usize {
        let shards = u8::try_from(self.shared.shards.len()).expect("at most 254 shards");
        usize::from(shard_of(self.partitions().of(key), shards))
    }

    #[inline]
    fn partitions(&self) -> Partitions {
        self.shared.links.routing().partitions()
    }
}

impl HandleState {
    pub(crate) fn next_caller(&self) -> CallerId {
        CallerId(self.callers.fetch_add(1, Ordering::Relaxed))
    }

    fn tell_panic(&self, panic: &AppPanic) {
        let mut panics = lock(&self.panics);
        panics.tell(self.clock.now(), panic);
    }

    pub(crate) async fn stats(&self) -> NodeStats {
        let mut sum = ShardStats::default();
        if !*self.has_begun.borrow() {
            return NodeStats::default();
        }
        for shard in &self.shards {
            let (sender, receiver) = oneshot::channel();
            // Skip shards that have stopped.
            if shard.send(Inspect(sender)).await.is_ok()
                && let Ok(report) = receiver.await
            {
                sum.add(&report);
            }
        }
        let (links, frames_damaged) = (self.links.stats(), self.links.frames_damaged());
        // If the node neither remembers nor finds any records, there may never have been any.
        let is_known = self.past.had_records || sum.table.records > 0;
        let found = if is_known { sum.moved } else { Default::default() };
        let (ring, doubted) = (self.ring_stats().await, self.doubted_by_rings().await);
        let missing_links = self.missing_links(&links);
        let is_mute = self.vote_trouble().is_some();
        let shown = self.records.as_ref();
        let is_unkept = shown.is_some_and(|shown| shown.trouble().is_some());
        let has_given_up_disk = shown.is_some_and(|shown| shown.given_up().is_some());
        NodeStats {
            shards: sum,
            ring,
            links,
            missing_links,
            frames_damaged,
            memory_bytes_max: self.tuning.borrow().memory_bytes_max,
            partitions_lost: found.found_empty,
            partitions_in_doubt: found.filled_by_few.max(doubted),
            is_mute,
            records_syncs: shown.map_or(0, |shown| shown.syncs()),
            values_loaded: shown.map_or(0, |shown| shown.loads()),
            values_unreadable: shown.map_or(0, |shown| shown.loads_failed()),
            is_on_disk: shown.is_some() && !has_given_up_disk,
            is_unkept,
            is_damaged: shown.is_some_and(|shown| shown.damage().is_some()),
            has_given_up_disk,
        }
    }

    /// Why this node's votes cannot be persisted, and so are not cast. `None` if they can.
    pub(crate) fn vote_trouble(&self) -> Option<String> {
        self.votes.as_ref()?.trouble()
    }

    /// Describes this node's disk problems for the operator.
    pub(crate) fn disk_troubles(&self) -> Vec<String> {
        let name = &self.name;
        let mute = self.vote_trouble().map(|trouble| {
            format!("{name} does not vote, since it cannot persist votes: {trouble}")
        });
        let unkept = self.record_trouble();
        let given_up = self.records.as_ref().and_then(|shown| shown.given_up());
        let given_up = given_up.map(|trouble| {
            format!(
                "{name} has its records in memory only, since disk writes failed; restart it \
                 when there is free space: {trouble}"
            )
        });
        let unreadable = self.records.as_ref().and_then(|shown| {
            let (trouble, failed) = (shown.unreadable()?, shown.loads_failed());
            Some(format!(
                "{name} cannot read some values from its disk (failed reads: {failed}): {trouble}"
            ))
        });
        let damage = self.records.as_ref().and_then(|shown| shown.damage());
        let damage =
            damage.map(|damage| format!("records on the disk of {name} are damaged: {damage}"));
        mute.into_iter().chain(unkept).chain(given_up).chain(damage.or(unreadable)).collect()
    }

    /// The disk problem, if any, for which clients should prefer other nodes. A node that persists
    /// records does not adopt a ring that it cannot persist.
    pub(crate) fn disk_trouble(&self) -> Option<String> {
        let mute = || {
            let trouble = self.vote_trouble().filter(|_| self.records.is_some())?;
            Some(format!("{} cannot persist the ring: {trouble}", self.name))
        };
        self.record_trouble().or_else(mute)
    }

    /// The storage error, if any, that prevents this node from acknowledging writes.
    pub(crate) fn record_trouble(&self) -> Option<String> {
        let trouble = self.records.as_ref()?.trouble()?;
        Some(format!(
            "{} cannot persist records, and so its copies do not count: {trouble}",
            self.name
        ))
    }

    fn missing_links(&self, links: &[LinkStats]) -> Vec<(NodeName, Lane)> {
        let view = self.view.borrow().clone();
        let members = view.ring.iter().flat_map(|ring| ring.members());
        let others = members.map(|member| &member.name).filter(|name| **name != self.name);
        let wanted = others
            .flat_map(|name| [Lane::Foreground, Lane::Background].map(|lane| (name.clone(), lane)));
        let stands = |name: &NodeName, lane| {
            links.iter().any(|link| link.peer == *name && link.lane == lane)
        };
        wanted.filter(|(name, lane)| !stands(name, *lane)).collect()
    }
}

/// Sends calls to a shard. If its mailbox is full, they fail immediately.
pub(crate) fn hand_in(shard: &Addr<ShardHost>, calls: Vec<ShardCall>) {
    let (refused, failure) = match shard.try_send(Calls::new(calls)) {
        Ok(()) => return,
        Err(SendError::Full(calls)) => (calls, Failure::Overloaded),
        Err(SendError::Closed(calls)) => (calls, Failure::Stopping { may_have_happened: false }),
    };
    for call in refused.calls {
        match call {
            ShardCall::Ask(asked) => asked.reply.send(Err(failure.clone())),
            // The command then runs until it completes or times out.
            ShardCall::Abandon(_) | ShardCall::Trace(_) => {}
        }
    }
}

/// Notifies the shard if the caller stops waiting before the answer arrives.
struct CancelGuard<'a> {
    shard: &'a Addr<ShardHost>,
    caller: CallerId,
    is_over: bool,
}

impl Drop for CancelGuard<'_> {
    fn drop(&mut self) {
        if !self.is_over {
            hand_in(self.shard, vec![ShardCall::Abandon(self.caller)]);
        }
    }
}
