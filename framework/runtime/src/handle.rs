//! The handle: how the rest of a process talks to a node that runs in it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use actix::Addr;
use actix::prelude::SendError;
use actix_rt::ArbiterHandle;
use futures::channel::oneshot;
use futures::{StreamExt, stream};
use peer_ring_core::actor::Wall;
use peer_ring_core::app::AppPanic;
use peer_ring_core::app::{App, encode};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, CallerId, NodeId, NodeName};
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::panic::text_of;
use peer_ring_core::peer::Lane;
use peer_ring_core::view::View;
use peer_ring_core::wiring::shard_of;
use prometheus_client::registry::Registry;
use tokio::sync::watch;

use crate::client::{Client, decode_reply};
use crate::clock::Clock;
use crate::data::Slot;
use crate::data::loss::Past;
use crate::host::actor_host::{Calls, Inspect};
use crate::host::app_panics::AppPanics;
use crate::host::control_port::ControlHost;
use crate::host::shard_port::{Asked, Call, Reply, ShardHost};
use crate::host::shard_progress::ShardProgress;
use crate::links::Links;
use crate::node::stop::{Phase, Stopper};
use crate::operating::metrics::Metrics;
use crate::operating::stats::{LinkStats, NodeStats, ShardStats};

/// How many bytes of a command are moved in a second at the least.
const BYTES_A_SECOND: usize = 4 << 20;

/// In how many partitions [`Handle::ask_each`] asks at once.
const PARTITIONS_AT_ONCE: usize = 64;

/// A running node, for one of its apps. Cheap to clone; all clones are equal.
pub struct Handle<A> {
    pub(crate) app: A,
    pub(crate) shared: Arc<Shared>,
}

pub(crate) struct Shared {
    pub name: NodeName,
    pub id: NodeId,
    pub cluster: String,
    pub timeout: Duration,
    pub partitions: Partitions,
    pub shards: Vec<Addr<ShardHost>>,
    pub arbiters: Vec<ArbiterHandle>,
    pub next_arbiter: AtomicUsize,
    pub callers: AtomicU64,
    pub control: Addr<ControlHost>,
    pub all_shards: Arc<ShardProgress>,
    pub clock: Clock,
    pub left: watch::Receiver<bool>,
    pub view: watch::Receiver<Arc<View>>,
    pub links: Links,
    pub metrics: Metrics,
    pub started: Instant,
    pub stopper: Stopper,
    pub past: Past,
    /// What the log has been told of apps that panicked before a shard had their command.
    pub panics: Mutex<AppPanics>,
    /// Where votes are kept; nowhere without a data directory.
    pub votes: Option<Arc<Slot>>,
    /// Whether the actors have begun: they wait until the records are read.
    pub has_begun: watch::Receiver<bool>,
    /// How records fare on the disk; nothing without a data directory.
    pub records: Option<Arc<peer_ring_storage::Shown>>,
}

impl<A: Clone> Clone for Handle<A> {
    fn clone(&self) -> Self {
        Self { app: self.app.clone(), shared: Arc::clone(&self.shared) }
    }
}

impl<A: App> Handle<A> {
    /// Runs a command and waits for its reply, for as long as the node's configuration says; longer
    /// when the command is large (see [`Handle::timeout_for`]).
    ///
    /// # Errors
    /// [`Failure`] says why there is none, and whether the command may have taken effect.
    pub async fn ask(&self, command: A::Command) -> Result<A::Reply, Failure> {
        self.run(&command, None).await
    }

    /// Runs a command in each partition, many at a time, and waits for all replies, in the order of the
    /// partitions: to count, to list, to clean up. Its own key does not matter.
    pub async fn ask_each(&self, command: A::Command) -> Vec<Result<A::Reply, Failure>> {
        let partitions = self.shared.partitions;
        let ask = match self.prepare(&command, None) {
            Ok((_, ask)) => ask,
            Err(failure) => return partitions.iter().map(|_| Err(failure.clone())).collect(),
        };
        let run = |partition| {
            let ask = Ask { key: partitions.start(partition), ..ask.clone() };
            self.run_at(self.shard_for(ask.key), ask)
        };
        stream::iter(partitions.iter().map(run)).buffered(PARTITIONS_AT_ONCE).collect().await
    }

    /// Runs a command and waits for its reply, for `timeout` at the most; longer only while a large reply
    /// is on its way from a peer.
    ///
    /// # Errors
    /// [`Failure`] says why there is none, and whether the command may have taken effect.
    pub async fn ask_within(
        &self,
        command: A::Command,
        timeout: Duration,
    ) -> Result<A::Reply, Failure> {
        self.run(&command, Some(timeout)).await
    }

    async fn run(
        &self,
        command: &A::Command,
        timeout: Option<Duration>,
    ) -> Result<A::Reply, Failure> {
        let (shard, ask) = self.prepare(command, timeout)?;
        self.run_at(shard, ask).await
    }

    /// Runs a command at its shard, and waits for its reply.
    async fn run_at(&self, shard: usize, ask: Ask) -> Result<A::Reply, Failure> {
        let may_have_happened = ask.plan.writes();
        let (sender, receiver) = oneshot::channel();
        let caller = self.shared.next_caller();
        let shard = &self.shared.shards[shard];
        hand_in(shard, vec![Call::Ask(Asked { caller, ask, reply: Reply::Once(sender) })]);
        let mut waiting = Waiting { shard, caller, is_over: false };
        let answer = receiver.await;
        waiting.is_over = true;
        decode_reply(answer.unwrap_or(Err(Failure::Stopping { may_have_happened })))
    }

    /// A client for one connection: it can have many commands under way.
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

    /// Whether this node is the primary of the partition that `key` lies in: it runs there what has a
    /// plan of [`Plan::primary`](crate::Plan::primary). It may be so no more when you read this.
    #[must_use]
    pub fn is_primary_of(&self, key: impl Into<Key>) -> bool {
        let (partition, view) = (self.shared.partitions.of(key.into()), self.view());
        let ring = view.ring.as_ref();
        let primary = ring.map(|ring| ring.primary(partition, ring.replicas()));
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

    /// What time it is: what the node's wall clock shows, as far as a majority's clocks agree.
    #[must_use]
    pub fn wall(&self) -> Wall {
        self.shared.clock.now().wall
    }

    /// How long a request may take when the caller does not say.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.shared.timeout
    }

    /// How long a request that carries so many bytes may take when the caller does not say: a second
    /// more for each 4 MiB, since it takes time to move them.
    #[must_use]
    pub fn timeout_for(&self, bytes: usize) -> Duration {
        let more = Duration::from_secs((bytes / BYTES_A_SECOND) as u64);
        self.shared.timeout.saturating_add(more)
    }

    /// Whether the node can do its part; [`Handle::ready`] says why not.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.ready().is_ok()
    }

    /// What the node tells about itself.
    pub async fn stats(&self) -> NodeStats {
        self.shared.stats().await
    }

    /// Runs a future on one of the node's threads, each in its turn.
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
        self.shared.stopper.reached(Phase::Stopping)
    }

    /// Adds metrics to those that the node shows.
    pub fn register(&self, add: impl FnOnce(&mut Registry)) {
        self.shared.metrics.register(add);
    }

    /// All metrics, as OpenMetrics text.
    pub async fn render_metrics(&self) -> String {
        let stats = self.shared.stats().await;
        self.shared.metrics.render(stats)
    }

    /// The shard that takes a command, and the command as the shard takes it.
    pub(crate) fn prepare(
        &self,
        command: &A::Command,
        timeout: Option<Duration>,
    ) -> Result<(usize, Ask), Failure> {
        if self.shared.stopper.phase() != Phase::Running {
            return Err(Failure::Stopping { may_have_happened: false });
        }
        // A panic in a handler fails its command and nothing else, and so does one here.
        let planned = catch_unwind(AssertUnwindSafe(|| (A::key(command), self.app.plan(command))));
        let command = encode(command);
        let (key, plan) = match planned {
            Ok(planned) => planned,
            Err(panic) => {
                let message = text_of(panic.as_ref());
                self.shared.tell_panic(&AppPanic { app: A::NAME, command, message });
                return Err(Failure::Panicked);
            }
        };
        let timeout = timeout.unwrap_or_else(|| self.timeout_for(command.len()));
        let ask = Ask { app: AppId::of(A::NAME), key, plan, command, timeout };
        Ok((self.shard_for(key), ask))
    }

    /// The shard that has the partition of `key`.
    fn shard_for(&self, key: Key) -> usize {
        let shards = u8::try_from(self.shared.shards.len()).expect("at most 254 shards");
        usize::from(shard_of(self.shared.partitions.of(key), shards))
    }
}

impl Shared {
    pub(crate) fn next_caller(&self) -> CallerId {
        CallerId(self.callers.fetch_add(1, Ordering::Relaxed))
    }

    fn tell_panic(&self, panic: &AppPanic) {
        let mut panics = self.panics.lock().unwrap_or_else(PoisonError::into_inner);
        panics.tell(self.clock.now(), panic);
    }

    pub(crate) async fn stats(&self) -> NodeStats {
        let mut sum = ShardStats::default();
        if !*self.has_begun.borrow() {
            return NodeStats::default();
        }
        for shard in &self.shards {
            let (sender, receiver) = oneshot::channel();
            // A shard that is gone has nothing to tell.
            if shard.send(Inspect(sender)).await.is_ok()
                && let Ok(report) = receiver.await
            {
                sum.add(&report);
            }
        }
        let (links, frames_damaged) = (self.links.stats(), self.links.frames_damaged());
        // Where the node has no memory of records, and finds none anywhere, there may have been none.
        let is_known = self.past.had_records || sum.table.records > 0;
        let found = if is_known { sum.moved } else { Default::default() };
        let ring = self.ring_stats().await;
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
            partitions_lost: found.found_empty,
            partitions_in_doubt: found.filled_by_few,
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

    /// Why this node's votes cannot be kept, and so are not cast; `None` when they can.
    pub(crate) fn vote_trouble(&self) -> Option<String> {
        self.votes.as_ref()?.trouble()
    }

    /// What is wrong with this node's disk, in sentences for its operator.
    pub(crate) fn disk_troubles(&self) -> Vec<String> {
        let name = &self.name;
        let mute = self
            .vote_trouble()
            .map(|trouble| format!("{name} casts no vote, since it cannot keep any: {trouble}"));
        let unkept = self.record_trouble();
        let given_up = self.records.as_ref().and_then(|shown| shown.given_up());
        let given_up = given_up.map(|trouble| {
            format!(
                "{name} has its records in memory alone, since the disk took no more; start it again when \
                 there is room: {trouble}"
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

    /// Why clients should rather ask others. Where records are kept, a ring that cannot be is not followed.
    pub(crate) fn disk_trouble(&self) -> Option<String> {
        let mute = || {
            let trouble = self.vote_trouble().filter(|_| self.records.is_some())?;
            Some(format!("{} cannot keep the ring: {trouble}", self.name))
        };
        self.record_trouble().or_else(mute)
    }

    /// Why this node acknowledges nothing; `None` when it does.
    pub(crate) fn record_trouble(&self) -> Option<String> {
        let trouble = self.records.as_ref()?.trouble()?;
        Some(format!(
            "{} cannot keep records, and so its copies do not count: {trouble}",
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

/// Hands calls to a shard; those it has no room for are answered at once.
pub(crate) fn hand_in(shard: &Addr<ShardHost>, calls: Vec<Call>) {
    let (refused, failure) = match shard.try_send(Calls::new(calls)) {
        Ok(()) => return,
        Err(SendError::Full(calls)) => (calls, Failure::Overloaded),
        Err(SendError::Closed(calls)) => (calls, Failure::Stopping { may_have_happened: false }),
    };
    for call in refused.calls {
        match call {
            Call::Ask(asked) => asked.reply.send(Err(failure.clone())),
            // The command then runs to its end, at the latest at its deadline.
            Call::Abandon(_) => {}
        }
    }
}

/// Tells the shard when the one who waits goes away before the answer comes.
struct Waiting<'a> {
    shard: &'a Addr<ShardHost>,
    caller: CallerId,
    is_over: bool,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if !self.is_over {
            hand_in(self.shard, vec![Call::Abandon(self.caller)]);
        }
    }
}
