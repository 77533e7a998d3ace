//! Performs a shard's orders: sends messages to links and replies to callers.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use actix::Addr;
use bytes::Bytes;
use futures::channel::oneshot;
use peer_ring_core::actor::{Instant, Now, Outbox};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{ActorId, CallerId, Seat};
use peer_ring_core::peer::{Body, Lane, Message};
use peer_ring_core::reconfiguration::node_status::{Progress, Report};
use peer_ring_core::storage::{Load, Order};
use peer_ring_core::wiring::{ControlIn, Shard, ShardIn, ShardOut, actor_of};
use peer_ring_storage::WriteQueue;

use crate::config::tuning::Tuning;
use crate::host::actor_host::{ActorHost, Inputs, NodePort};
use crate::host::app_panics::AppPanics;
use crate::host::callers::Callers;
use crate::host::control_port::ControlHost;
use crate::host::failed_ticks::FailedTicks;
use crate::host::listeners::Listeners;
use crate::host::losses::{Rollbacks, log_loss};
use crate::host::peer_links::{PeerLinks, Urgency};
use crate::host::read_cache::{ReadCache, ReadCacheSettings};
use crate::host::replies::{self, Replies};
use crate::host::routing::Routing;
use crate::host::shard_progress::ShardProgress;
use crate::links::outbound::Outbound;
use crate::operating::stats::ShardStats;
use crate::trace::{SlowLog, Subject, Tap, Wanted};

/// A running shard.
pub type ShardHost = ActorHost<Shard, ShardPort>;

/// A local caller's request to a shard.
pub enum ShardCall {
    /// Run a command.
    Ask(CallerCommand),
    /// Trace the command that follows.
    Trace(Box<Wanted>),
    /// The caller has stopped waiting.
    Abandon(CallerId),
}

/// A caller's command.
pub struct CallerCommand {
    /// The caller's id, unique on this node.
    pub caller: CallerId,
    /// The request.
    pub ask: Ask,
    /// Where the answer goes.
    pub reply: ReplyTo,
}

/// Where an answer goes.
pub enum ReplyTo {
    /// To a caller that waits for a single answer, with the number of hints that acknowledged it.
    Once(oneshot::Sender<(CommandResult, u8)>),
    /// To a client that waits for many answers, with this tag.
    Tagged(u64, replies::Sender),
}

/// An app's reply, or why there is none.
pub type CommandResult = Result<Bytes, Failure>;

impl ReplyTo {
    /// Sends the answer. The receiver may be gone.
    pub fn send(self, answer: CommandResult) {
        match self {
            Self::Once(sender) => drop(sender.send((answer, 0))),
            Self::Tagged(tag, sender) => drop(sender.send(vec![(tag, answer)])),
        }
    }
}

/// Returns the rest of a command's timeout, or `None` if the command was queued for more than half
/// of it and must be rejected. Queue length alone does not show overload: a thousand commands may
/// take a millisecond or a second.
fn time_left(waited: Duration, timeout: Duration) -> Option<Duration> {
    // The coordinator reports the error for a zero timeout.
    let left = timeout.saturating_sub(waited);
    (waited <= left || timeout.is_zero()).then_some(left)
}

/// Links and callers of one shard.
pub struct ShardPort {
    links: PeerLinks,
    callers: Callers<(Instant, Subject, ReplyTo)>,
    replies: Replies,
    cache: Option<ReadCache>,
    /// The number of commands rejected because they were queued too long.
    refused: u64,
    stats: ShardStats,
    index: u8,
    all_shards: Arc<ShardProgress>,
    /// The shard's progress, until it is published.
    progress: Option<Progress>,
    control: Arc<OnceLock<Addr<ControlHost>>>,
    panics: AppPanics,
    /// The handle to storage, if records are persisted.
    desk: Option<WriteQueue>,
    /// The changes to persist, collected until the end of the turn.
    order: Option<Order>,
    /// Whether the last order may still linger.
    is_lingering: bool,
    rollbacks: Rollbacks,
    loads: Vec<Load>,
    /// The other end of messages within this node.
    home: Option<Home>,
    /// The inputs for shards of this node, collected until the end of the turn.
    local: Vec<(u8, Vec<ShardIn>)>,
    slow_after: Duration,
    /// One of so many commands is traced.
    trace_every: u64,
    /// The commands until the next one that is traced.
    untraced: u64,
    /// The order to trace the next command.
    wanted: Option<Box<Wanted>>,
}

/// The node that a shard belongs to.
pub(crate) struct Home {
    pub seat: Seat,
    pub shards: Vec<Addr<ShardHost>>,
    pub routing: Arc<Routing>,
    pub listeners: Arc<Listeners>,
    pub tap: Tap,
    pub slow: Arc<SlowLog>,
    pub failed_ticks: Arc<FailedTicks>,
}

impl ShardPort {
    /// Creates the port of shard `index`. The port publishes its replicas' progress in
    /// `all_shards`, and reports it to the control actor once that actor exists.
    #[must_use]
    pub(crate) fn new(
        index: u8,
        all_shards: Arc<ShardProgress>,
        control: Arc<OnceLock<Addr<ControlHost>>>,
        desk: Option<WriteQueue>,
    ) -> Self {
        Self {
            links: PeerLinks::default(),
            callers: Callers::new(),
            replies: Replies::default(),
            cache: None,
            refused: 0,
            stats: ShardStats::default(),
            index,
            all_shards,
            progress: None,
            control,
            panics: AppPanics::default(),
            desk,
            order: None,
            is_lingering: false,
            rollbacks: Rollbacks::default(),
            loads: Vec::new(),
            home: None,
            local: Vec::new(),
            slow_after: Duration::MAX,
            trace_every: u64::MAX,
            untraced: u64::MAX,
            wanted: None,
        }
    }

    /// Lets it reach the shards of its own node.
    pub(crate) fn at(self, home: Home) -> Self {
        Self { home: Some(home), ..self }
    }

    /// Lets it answer repeated reads itself.
    pub(crate) fn caching(self, settings: Option<ReadCacheSettings>) -> Self {
        Self { cache: settings.map(ReadCache::new), ..self }
    }

    /// Sets which requests are slow, and which are traced.
    pub(crate) fn tune(&mut self, tuning: &Tuning) {
        self.slow_after = tuning.slow_after.unwrap_or(Duration::MAX);
        self.trace_every = tuning.trace_every.map_or(u64::MAX, |every| every.get().into());
        self.untraced = self.trace_every;
    }

    pub(crate) fn tap(&mut self) -> Option<&mut Tap> {
        self.home.as_mut().map(|home| &mut home.tap)
    }

    /// Sends over this link from now on. Messages in flight on the previous link are lost.
    pub fn link(
        &mut self,
        seat: Seat,
        lane: Lane,
        number: u64,
        outbound: Outbound,
    ) -> Option<ShardIn> {
        self.links
            .insert((seat, lane), number, outbound)
            .then_some(ShardIn::LinkLost { seat, lane })
    }

    /// Stops sending over link `number`. Messages sent over a newer link are not affected.
    pub fn unlink(&mut self, seat: Seat, lane: Lane, number: u64) -> Option<ShardIn> {
        self.links.remove((seat, lane), number).then_some(ShardIn::LinkLost { seat, lane })
    }

    /// Sends all messages at the end of their turn from now on.
    pub(crate) fn stop(&mut self) -> Option<ShardIn> {
        self.links.stop();
        Some(ShardIn::Stopping)
    }

    /// Sends a message that [`PeerLinks::try_queue`] has not taken.
    #[inline(never)]
    fn send(&mut self, to: Seat, message: Message, urgency: Urgency, echo: &mut Outbox<ShardIn>) {
        if let Some(Home { shards, routing, .. }) = self.home.as_ref().filter(|it| it.seat == to) {
            let count = u8::try_from(shards.len()).expect("at most 254 shards");
            if let ActorId::Shard(index) = actor_of(&message, routing.partitions(), count) {
                return self.hand_over(index, ShardIn::Peer { from: to, message });
            }
        }
        let request = match &message.body {
            Body::Request { id, .. } => Some(*id),
            Body::Response { .. }
            | Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. }
            | Body::NodeStatus(_)
            | Body::Ring(_)
            | Body::Paxos(_) => None,
        };
        let is_sent = self.links.queue(to, message, urgency);
        if let Some(id) = request.filter(|_| !is_sent) {
            echo.push(ShardIn::Undelivered { to, id, may_have_arrived: false });
        }
    }

    /// Keeps an input for a shard of this node until the end of the turn.
    fn hand_over(&mut self, to: u8, input: ShardIn) {
        match self.local.iter_mut().find(|(index, _)| *index == to) {
            Some((_, inputs)) => inputs.push(input),
            None => self.local.push((to, vec![input])),
        }
    }

    /// Admits a command with the rest of its timeout, or rejects it.
    #[inline]
    fn admit_command(
        &mut self,
        now: Now,
        waited: Duration,
        asked: CallerCommand,
    ) -> Option<ShardIn> {
        let CallerCommand { caller, mut ask, reply } = asked;
        let Some(timeout) = time_left(waited, ask.timeout) else {
            self.wanted = None;
            self.refused += 1;
            self.stats.fail(&Failure::Overloaded);
            self.answer(reply, Err(Failure::Overloaded), 0);
            return None;
        };
        if let (Some(cache), Some(home)) = (&mut self.cache, &self.home)
            && let Some(cached) = cache.begin(now.tick, (caller, &ask), home.routing.partitions())
        {
            self.wanted = None;
            self.stats.cached_reads += 1;
            self.answer(reply, Ok(cached), 0);
            return None;
        }
        ask.timeout = timeout;
        self.callers.insert(caller, (now.tick, Subject::of(&ask), reply));
        self.untraced -= 1;
        if self.untraced == 0 {
            self.begin_trace(now, caller, &ask);
        }
        Some(ShardIn::Ask { caller, ask })
    }

    #[cold]
    fn begin_trace(&mut self, now: Now, caller: CallerId, ask: &Ask) {
        let wanted = self.wanted.take().unwrap_or_default();
        self.untraced = self.trace_every;
        if let Some(tap) = self.tap() {
            tap.begin(now, (caller, ask), *wanted);
        }
    }

    #[inline(always)]
    fn answer(&mut self, reply: ReplyTo, answer: CommandResult, hints: u8) {
        match reply {
            ReplyTo::Once(sender) => drop(sender.send((answer, hints))),
            ReplyTo::Tagged(tag, sender) => self.replies.keep(sender, tag, answer),
        }
    }

    /// Adds an order to the batch to persist.
    fn keep(&mut self, order: Order) {
        let Some(before) = &mut self.order else {
            self.order = Some(order);
            return;
        };
        before.number = order.number;
        before.changes.extend(order.changes);
        before.is_synced |= order.is_synced;
    }

    fn tell(&mut self, report: Report) {
        match &report {
            Report::Progress(progress) => self.progress = Some(*progress),
            Report::OtherRing(_)
            | Report::Written
            | Report::Stranded(_)
            | Report::Suspect { .. } => {}
        }
        if let Some(control) = self.control.get() {
            control.do_send(Inputs(vec![ControlIn::Shard { index: self.index, report }]));
        }
    }
}

impl NodePort<Shard> for ShardPort {
    type Call = ShardCall;
    type Report = ShardStats;

    const NAME: &'static str = "shard";

    #[inline]
    fn perform(&mut self, now: Now, order: ShardOut, echo: &mut Outbox<ShardIn>) {
        let urgency =
            if let ShardOut::SendSoon { .. } = order { Urgency::Soon } else { Urgency::Now };
        match order {
            ShardOut::Send { to, ref message } | ShardOut::SendSoon { to, ref message }
                if self.links.try_queue(to, message, urgency) => {}
            ShardOut::Send { to, message } | ShardOut::SendSoon { to, message } => {
                self.send(to, message, urgency, echo);
            }
            ShardOut::Report(report) => self.tell(report),
            ShardOut::AppPanicked(panic) => self.panics.tell(now, &panic),
            ShardOut::TickFailed { app, failure } => {
                self.home.iter().for_each(|home| home.failed_ticks.note(now.tick, app, &failure));
            }
            ShardOut::RolledBack(partition) => self.rollbacks.log(now.tick, partition),
            ShardOut::Lost(partition, loss) => log_loss(partition, loss),
            ShardOut::Announce { app, records } => {
                self.home.iter().for_each(|home| home.listeners.announce(app, &records));
            }
            ShardOut::Persist(order) => self.keep(order),
            ShardOut::Load(load) => self.loads.push(load),
            ShardOut::Parcel { to, parcel } => self.hand_over(to, ShardIn::Parcel(parcel)),
            ShardOut::Reply { caller, result, hints } => {
                if let Some(cache) = &mut self.cache {
                    cache.end(now.tick, caller, result.as_ref().ok());
                }
                let Some((asked_at, subject, reply)) = self.callers.remove(caller) else {
                    return;
                };
                let took = now.tick.since(asked_at);
                match &result {
                    Ok(_) => self.stats.latency.add(took),
                    Err(failure) => self.stats.fail(failure),
                }
                if took >= self.slow_after
                    && let Some(home) = &self.home
                {
                    self.stats.slow += 1;
                    home.slow.add(now, subject, took, result.as_ref().err());
                }
                self.answer(reply, result, hints);
            }
        }
    }

    #[inline]
    fn admit(&mut self, now: Now, waited: Duration, call: ShardCall) -> Option<ShardIn> {
        match call {
            ShardCall::Ask(asked) => self.admit_command(now, waited, asked),
            ShardCall::Trace(wanted) => {
                (self.wanted, self.untraced) = (Some(wanted), 1);
                None
            }
            ShardCall::Abandon(caller) => {
                if let Some(cache) = &mut self.cache {
                    cache.end(now.tick, caller, None);
                }
                self.callers.remove(caller);
                Some(ShardIn::Abandon(caller))
            }
        }
    }

    #[inline]
    fn is_tapping(&self) -> bool {
        self.home.as_ref().is_some_and(|home| home.tap.is_on())
    }

    fn see_input(&mut self, now: Now, input: Option<&ShardIn>) {
        self.tap().into_iter().for_each(|tap| tap.see_input(now, input));
    }

    fn see_orders(&mut self, now: Now, shard: &Shard, orders: &Outbox<ShardOut>) {
        self.tap().into_iter().for_each(|tap| tap.see_outputs(now, shard, orders));
    }

    fn look(&mut self, now: Now, shard: &Shard) {
        if let Some(desk) = &self.desk {
            match (self.order.take(), shard.awaits_disk()) {
                (Some(order), false) if order.is_synced => {
                    self.is_lingering = true;
                    desk.put_lingering(self.index, order);
                }
                (Some(order), _) => {
                    self.is_lingering = false;
                    desk.put(self.index, order);
                }
                (None, true) if std::mem::take(&mut self.is_lingering) => desk.hurry(),
                (None, _) => {}
            }
            // Loads follow the order, which may contain the requested values.
            self.loads.drain(..).for_each(|load| desk.load(self.index, load));
        }
        // Parcels follow the order too: their receivers write the same keys.
        for (to, inputs) in self.local.drain(..) {
            if let Some(home) = &self.home {
                home.shards[usize::from(to)].do_send(Inputs(inputs));
            }
        }
        if let Some(progress) = self.progress.take() {
            self.all_shards.show(self.index, progress, shard.owned());
        }
        self.replies.send();
        self.links.end_turn(now.tick);
    }

    fn deadline(&self) -> Option<Instant> {
        self.links.deadline()
    }

    fn report(&self, shard: &Shard) -> ShardStats {
        let mut counters = shard.coordinator().counters();
        counters.overloaded += self.refused;
        ShardStats {
            table: shard.stats(),
            moved: shard.transferred(),
            inflight: shard.coordinator().inflight(),
            counters,
            ..self.stats.clone()
        }
    }

    #[inline]
    fn kind(input: &ShardIn) -> &'static str {
        match input {
            ShardIn::View(_) => "a new view",
            ShardIn::Ask { .. } => "a caller's command",
            ShardIn::Abandon(_) => "a caller that went away",
            ShardIn::Peer { message, .. } => message.kind(),
            ShardIn::Undelivered { .. } => "an undelivered request",
            ShardIn::LinkLost { .. } => "a lost link",
            ShardIn::Repair(_) => "a request for a repair",
            ShardIn::MemoryLimit(_) => "the memory limit",
            ShardIn::RequestLimits(_) => "the limits of requests",
            ShardIn::TransferRate(_) => "the rate of transfers",
            ShardIn::Stopping => "the node's end",
            ShardIn::Persisted(_) => "a persistence report",
            ShardIn::Loaded(_) => "values from the disk",
            ShardIn::Parcel(_) => "records of another shard",
        }
    }
}

#[cfg(test)]
mod tests;
