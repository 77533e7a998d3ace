//! The exchange (anti-entropy): the owners of a partition converge without any read.
//!
//! In each round, every replica of a settled ring **pulls** from every other owner: it compares
//! hash trees and fetches the records that it lacks. Equal replicas need one request and one
//! response. This actor schedules the pulls; the [replica](crate::replica) carries them out.
//!
//! The pulls of one partition take turns to fetch. Otherwise each owner would send the same records.
//!
//! While the ring moves there are no rounds, and only a replica that is not whole pulls.
//!
//! A pull is **overdue** if none has succeeded for two rounds, or if an operator has asked for a
//! repair. A partition with an overdue pull from a live owner counts as under-replicated.

mod message;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

pub use message::{In, Out};

use crate::actor::{Actor, Instant, Now, Outbox, earliest};
use crate::handoff::transfer::{Counters, Page, Pages, Settings};
use crate::id::{ActorId, Epoch, NodeId, PartitionId, RequestId, RequestIds, Seat};
use crate::peer::Response;
use crate::replica::{PullState, TransferRequest};
use crate::ring::Ring;
use crate::table::page_size::bytes_in;
use crate::view::{Health, PeerState};

/// Maximum number of requests in flight. Their work delays the commands that queue behind them.
const INFLIGHT_MAX: usize = 16;
/// The pause before failed pulls start again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// How long one request may hold up the fetches from other owners. An owner that answers sooner keeps the turn.
const TURN_MAX: Duration = Duration::from_millis(100);
/// How often the timeout doubles for a pull that keeps timing out. A large value takes long.
const DOUBLINGS_MAX: u32 = 5;

/// Schedules the pulls of one shard.
pub struct Exchange {
    seat: Seat,
    settings: Settings,
    health: Arc<Health>,
    /// The peers whose links speak a wire version without the exchange.
    outdated: BTreeSet<Seat>,
    pulls: BTreeMap<Source, ScheduledPull>,
    /// The pulls whose next request can be sent.
    queue: VecDeque<Source>,
    /// The requests in flight, with their deadlines. Unlike those of a handoff, they time out even if the peer answers others.
    pages: Pages<Instant>,
    is_moving: bool,
    round_at: Option<Instant>,
    counters: Counters,
}

/// A partition, and the owner to pull it from.
type Source = (PartitionId, Seat);

/// The schedule of the pulls from one source.
#[derive(Default)]
struct ScheduledPull {
    layout_epoch: Epoch,
    phase: Phase,
    /// Why a pull must start before the next round.
    wanted: Option<Cause>,
    /// The start of the last pull that succeeded.
    synced_at: Instant,
    is_overdue: bool,
    timeouts: u32,
    /// Whether the last response may have left keys to fetch.
    may_fetch: bool,
    /// Until when its request in flight holds up the partition's other fetches.
    turn_until: Instant,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Idle,
    Queued,
    Running {
        since: Instant,
        cause: Cause,
    },
}

/// Why a pull starts. Each cause includes the ones before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Routine,
    /// An operator has asked the other owner for a repair.
    AskedBack,
    /// An operator has asked this node for a repair.
    Operator,
}

impl Exchange {
    /// The exchange of `actor`, in the run `run` of the node on `seat`.
    #[must_use]
    pub fn new(seat: Seat, run: NodeId, actor: ActorId, settings: &Settings) -> Self {
        // Far from the ids that the handoffs of the same actor draw.
        let ids = RequestIds::new(actor, NodeId(run.0 ^ 1 << 63));
        let pages_max = INFLIGHT_MAX.min(settings.pages_max);
        Self {
            seat,
            settings: settings.clone(),
            health: Arc::default(),
            outdated: BTreeSet::new(),
            pulls: BTreeMap::new(),
            queue: VecDeque::new(),
            pages: Pages::new(ids, &Settings { pages_max, ..settings.clone() }),
            is_moving: false,
            round_at: None,
            counters: Counters::default(),
        }
    }

    /// Whether it waits for the response to the request `id`.
    #[must_use]
    pub fn awaits(&self, id: RequestId) -> bool {
        self.pages.has(id)
    }

    /// Its cumulative counters.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// The partitions that are exchanged.
    #[must_use]
    pub fn partitions(&self) -> BTreeSet<PartitionId> {
        self.pulls.keys().filter(|_| !self.is_moving).map(|(partition, _)| *partition).collect()
    }

    /// `partition` with each owner that it is pulled from.
    pub fn sources(&self, partition: PartitionId) -> impl Iterator<Item = (PartitionId, Seat)> {
        self.pulls.range((partition, Seat(0))..=(partition, Seat(u64::MAX))).map(|(it, _)| *it)
    }

    /// The partitions with an overdue pull from a live owner, each with that owner.
    pub fn overdue(&self) -> impl Iterator<Item = (PartitionId, Seat)> {
        let overdue = self.pulls.iter().filter(|(_, pull)| pull.is_overdue);
        overdue.map(|(source, _)| *source).filter(|(_, owner)| self.takes_part(*owner))
    }

    fn set_ring(&mut self, now: Now, ring: &Ring, partitions: Vec<PartitionId>) {
        let mut before = std::mem::take(&mut self.pulls);
        if std::mem::replace(&mut self.is_moving, ring.is_moving()) != self.is_moving {
            before.clear();
        }
        for partition in partitions {
            let layout_epoch = ring.layout_epoch(partition);
            let owners = ring.owners(partition, ring.replicas()).iter();
            for source in owners.filter(|it| **it != self.seat).map(|owner| (partition, *owner)) {
                // A new owner has just been filled, and a restarted one compares all its pages.
                let new = || ScheduledPull { synced_at: now.tick, ..ScheduledPull::default() };
                let mut pull = before.remove(&source).unwrap_or_else(new);
                if std::mem::replace(&mut pull.layout_epoch, layout_epoch) != layout_epoch {
                    pull.give_up();
                }
                self.pulls.insert(source, pull);
            }
        }
        let is_on =
            |source: &Source| self.pulls.get(source).is_some_and(|it| it.phase != Phase::Idle);
        self.queue.retain(is_on);
        for (id, _) in self.requests(|page| !is_on(&(page.partition, page.peer))) {
            self.pages.take(id);
        }
        let round_at = self.round_at.unwrap_or(now.tick + self.settings.exchange_every);
        self.round_at = (!self.pulls.is_empty() && !self.is_moving).then_some(round_at);
        self.queue_wanted();
    }

    fn begin_round(&mut self, now: Now, out: &mut Outbox<Out>) {
        let every = self.settings.exchange_every;
        self.round_at = crate::planted!("one-round-is-all", Some(now.tick + every), None);
        for pull in self.pulls.values_mut() {
            pull.wanted.get_or_insert(Cause::Routine);
            // Rounds are the only check, so this must not wait for the end of the second one.
            pull.is_overdue |= now.tick.since(pull.synced_at) > every * 3 / 2;
        }
        self.queue_wanted();
        out.push(Out::Progress);
    }

    /// Asks for the pulls from the sources `first` to `last`.
    fn want(&mut self, first: Source, last: Source, cause: Cause) {
        for (source, pull) in self.pulls.range_mut(first..=last) {
            pull.wanted = pull.wanted.max(Some(cause));
            pull.is_overdue |= cause > Cause::Routine;
            self.queue.extend(pull.enqueue().then_some(*source));
        }
    }

    fn queue_wanted(&mut self) {
        for (source, pull) in &mut self.pulls {
            self.queue.extend(pull.enqueue().then_some(*source));
        }
    }

    fn takes_part(&self, seat: Seat) -> bool {
        self.health.state(seat) == PeerState::Alive && !self.outdated.contains(&seat)
    }

    /// When the queued pull from `source` has its turn.
    fn turn_at(&self, source: Source) -> Instant {
        let others = self.pulls[&source].may_fetch.then(|| self.sources(source.0));
        others.into_iter().flatten().map(|it| self.pulls[&it].turn_until).max().unwrap_or_default()
    }

    /// When the budget and the turns allow a queued request.
    fn next_send_at(&self) -> Option<Instant> {
        let opens_at = self.pages.gate.opens_at();
        let turns = self.queue.iter().map(|it| self.turn_at(*it));
        match turns.clone().any(|at| at <= opens_at) {
            true => Some(opens_at),
            false => turns.min(),
        }
    }

    /// Sends as many requests as the limits allow.
    fn send(&mut self, now: Now, out: &mut Outbox<Out>) {
        while self.pages.has_room()
            && self.pages.gate.closed(now.tick, false).is_none()
            && let Some(at) = self.queue.iter().position(|it| self.turn_at(*it) <= now.tick)
            && let Some(source @ (partition, to)) = self.queue.remove(at)
        {
            let takes_part = self.takes_part(to);
            let pull = self.pulls.get_mut(&source).expect("only scheduled pulls are queued");
            if !takes_part {
                pull.give_up();
                continue;
            }
            let wanted = match pull.phase {
                Phase::Running { .. } => TransferRequest::ContinuePull,
                Phase::Idle | Phase::Queued => {
                    let cause = pull.wanted.take().unwrap_or(Cause::Routine);
                    pull.phase = Phase::Running { since: now.tick, cause };
                    TransferRequest::StartPull { asks_back: cause == Cause::Operator }
                }
            };
            if pull.may_fetch {
                pull.turn_until = now.tick + TURN_MAX;
            }
            let mut page = Page::new(partition, to, None);
            page.known = now.tick + self.settings.timeout * (1 << pull.timeouts);
            let id = self.pages.send(now.tick, page);
            out.push(Out::Ask { to, id, partition, wanted });
        }
    }

    fn answer(
        &mut self,
        now: Now,
        from: Seat,
        id: RequestId,
        response: Response,
        out: &mut Outbox<Out>,
    ) {
        let Some(&Page { partition, .. }) = self.pages.get(id).filter(|it| it.peer == from) else {
            return;
        };
        if let Response::Compared { .. } = response {
            self.outdated.insert(from);
        }
        if let Response::Fetched { records } = &response {
            let bytes = bytes_in(records);
            self.pages.gate.spend(now.tick, bytes);
            self.counters.records_pulled += records.len() as u64;
            self.counters.bytes_pulled += bytes;
        }
        let may_fetch = match &response {
            Response::Summarized(it) => !it.summary.keys().is_empty(),
            response => matches!(response, Response::Fetched { .. }),
        };
        self.pulls.entry((partition, from)).and_modify(|it| it.may_fetch = may_fetch);
        out.push(Out::Pulled { partition, from, id, response });
    }

    /// Ends the request `id`.
    fn settle(&mut self, now: Now, id: RequestId, state: PullState) {
        let Some(source) = self.pages.take(id).map(|page| (page.partition, page.peer)) else {
            return;
        };
        let pull = self.pulls.get_mut(&source).expect("only scheduled pulls are in flight");
        pull.turn_until = Instant::default();
        pull.may_fetch &= state == PullState::Continues;
        match (state, pull.phase) {
            (PullState::Continues, _) => self.queue.push_front(source),
            (PullState::Partial, _) => pull.give_up(),
            (PullState::Done, Phase::Running { since, .. }) => {
                self.counters.pulls += 1;
                (pull.phase, pull.synced_at, pull.timeouts) = (Phase::Idle, since, 0);
                pull.is_overdue = pull.wanted > Some(Cause::Routine);
                self.queue.extend(pull.enqueue().then_some(source));
            }
            (PullState::Done | PullState::Failed, _) => {
                pull.give_up();
                self.pages.retry_by(now.tick + RETRY_PAUSE);
            }
        }
    }

    /// The requests in flight that satisfy `is_wanted`.
    fn requests(&self, is_wanted: impl Fn(&Page<Instant>) -> bool) -> Vec<(RequestId, Source)> {
        let pages = self.pages.iter().filter(|(_, page)| is_wanted(page));
        pages.map(|(id, page)| (id, (page.partition, page.peer))).collect()
    }
}

impl ScheduledPull {
    /// Marks a pull as queued that is wanted and not under way. Returns whether it was.
    fn enqueue(&mut self) -> bool {
        let is_due = self.phase == Phase::Idle && self.wanted.is_some();
        if is_due {
            self.phase = Phase::Queued;
        }
        is_due
    }

    /// Abandons the pull, which stays wanted.
    fn give_up(&mut self) {
        (self.may_fetch, self.turn_until) = Default::default();
        if let Phase::Running { cause, .. } = std::mem::take(&mut self.phase) {
            self.wanted = self.wanted.max(Some(cause));
        }
    }
}

impl Actor for Exchange {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        let (first, last) = (Seat(0), Seat(u64::MAX));
        match input {
            In::Rate(bytes_per_second) => self.pages.gate.set_rate(now.tick, bytes_per_second),
            In::Ring { ring, partitions } => self.set_ring(now, &ring, partitions),
            In::Health(health) => {
                self.health = health;
                self.queue_wanted();
                out.push(Out::Progress);
            }
            In::WatermarksMoved(_) | In::AskedBack { .. } if self.is_moving => {}
            In::Repair(_) if self.is_moving => out.push(Out::Progress),
            In::WatermarksMoved(it) | In::Wanted(it) => {
                self.want((it, first), (it, last), Cause::Routine)
            }
            In::Repair(only) => {
                let [from, to] = [0, u16::MAX].map(|end| only.unwrap_or(PartitionId(end)));
                self.want((from, first), (to, last), Cause::Operator);
                out.push(Out::Progress);
            }
            In::AskedBack { partition, owner } => {
                self.want((partition, owner), (partition, owner), Cause::AskedBack);
            }
            In::Answer { from, id, response } => self.answer(now, from, id, response, out),
            In::Settled { id, state } => self.settle(now, id, state),
            In::LinkLost(seat) => {
                if self.outdated.remove(&seat) {
                    self.pages.retry_by(now.tick + RETRY_PAUSE);
                }
                for id in self.pages.of(seat) {
                    self.settle(now, id, PullState::Failed);
                }
            }
        }
        self.send(now, out);
    }

    fn deadline(&self) -> Option<Instant> {
        let timeouts = self.pages.iter().map(|(_, page)| page.known);
        let may_send = !self.queue.is_empty() && self.pages.has_room();
        let budget = may_send.then(|| self.next_send_at()).flatten();
        earliest([timeouts.min(), self.round_at, self.pages.deadline(false), budget])
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        for (id, source) in self.requests(|page| page.known <= now.tick) {
            self.settle(now, id, PullState::Failed);
            self.pulls
                .entry(source)
                .and_modify(|it| it.timeouts = DOUBLINGS_MAX.min(it.timeouts + 1));
        }
        if self.round_at.is_some_and(|at| at <= now.tick) {
            self.begin_round(now, out);
        }
        if self.pages.begins_retry(now.tick) {
            self.queue_wanted();
        }
        self.send(now, out);
    }
}
