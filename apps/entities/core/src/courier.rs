//! The courier: delivers messages, fires timers, and has effects run. Each node has one.
//!
//! It learns of work in two ways (`hear.rs`). Its node announces the records that it has decided as a proposer, which is
//! quick. And it looks at its node's replicas (`peeks.rs`), which misses nothing. The work waits in `tasks.rs`, and under
//! load in `convoys.rs`. This file sends the commands, and `follow.rs` acts on their replies.

mod convoys;
mod follow;
mod hear;
mod peeks;
mod tasks;
mod versions;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::{Actor, Instant, Now, Outbox, Wall};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::PartitionId;
use peer_ring_core::peer::Entry;
use peer_ring_core::planted;
use peer_ring_core::service::{Cluster, In, InOf, Out, OutOf, Service, Start};

use crate::app::EntityApp;
use crate::app::command::{Command, Outcome};
use crate::app::outbox::Chore;
use crate::cx::EffectId;
use crate::keys::{Address, ChannelKey, JobName};
use crate::records::Letter;
use convoys::Convoys;
use peeks::Peeks;
use tasks::{Step, Tasks};
use versions::Versions;

/// With so many commands in flight, no further task is taken up.
const ASKS_MAX: usize = 512;
/// The most looks in flight.
const PEEKS_MAX: usize = 64;
/// The most chores in one command.
const CHORES_MAX: usize = 128;
/// While the commands for a partition fail, one is sent in this time.
const PROBE_EVERY: Duration = Duration::from_millis(100);
/// A wall clock that has moved so far against the monotonic one was set.
const JUMP_MIN: Duration = Duration::from_millis(500);

/// A node's [`CourierSettings::busy_wait_max`]. At a thousand deliveries a second, about four share a batch in each of 256
/// partitions.
pub const BUSY_WAIT_MAX: Duration = Duration::from_millis(750);

/// A courier's limits.
#[derive(Clone, Copy, Debug)]
pub struct CourierSettings {
    /// How many effects run at once on this node.
    pub effects_max: usize,
    /// How long no other node runs an effect that this one has claimed.
    pub lease: Duration,
    /// With so many commands in flight, single messages wait for others to their partition.
    pub busy_from: usize,
    /// With fewer channels than this, no message waits: too few would come to share a batch.
    pub busy_channels_min: usize,
    /// No message waits longer, even if the commands in flight wait for a node that hangs. Its acknowledgement may wait a second
    /// more, and after two seconds the next owner's courier steps in.
    pub busy_wait_max: Duration,
}

/// What a courier's host tells it.
#[derive(Debug)]
pub enum Request {
    /// The function of this effect has returned.
    Finished(Bytes, Outcome),
    /// Fire no more timers, so that the cluster comes to rest.
    HoldTimers,
    /// Claim no more effects, since the node stops.
    HoldEffects,
}

/// What a courier tells its host.
#[derive(Debug)]
pub enum Event {
    /// Run an effect, and then send [`Request::Finished`].
    Effect(StartedEffect),
    /// Publish JSON on a topic.
    Publish(String, Bytes),
    /// The timer for this time has fired, so much later.
    Fired(Wall, Duration),
    /// Messages have been handled, the first of them so long after it was sent.
    Delivered(Duration),
    /// An attempt has failed.
    Failed {
        /// What was tried.
        what: String,
        /// Why it has failed.
        error: String,
    },
}

/// An effect that this node has claimed.
#[derive(Debug)]
pub struct StartedEffect {
    /// For [`Request::Finished`].
    pub ticket: Bytes,
    /// Its id.
    pub id: EffectId,
    /// Its entity.
    pub of: Address,
    /// Its type and fields.
    pub letter: Letter,
}

/// What a courier has done since its start.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    /// The messages that it has delivered.
    pub messages: u64,
    /// The timers that it has fired.
    pub timers: u64,
    /// The effects that have succeeded.
    pub effects: u64,
    /// The messages and timers whose method has returned an `Err`.
    pub refused: u64,
    /// The attempts that have failed at an entity, or in an effect's function.
    pub failed: u64,
}

/// The courier of one node.
pub struct Courier {
    settings: CourierSettings,
    replicas: u8,
    cluster: Option<Cluster>,
    /// The time of its last input, since announcements have none.
    now: Now,
    tasks: Tasks,
    convoys: Convoys,
    peeks: Peeks,
    versions: Versions,
    asked: BTreeMap<u64, Asked>,
    last_number: u64,
    peeks_under_way: usize,
    /// The partitions whose last command has failed, each with the time of its next probe.
    failing: BTreeMap<PartitionId, Instant>,
    /// The last era that each partition was found in, with a stamp of that time. Its later records are of that era or a later one.
    eras: BTreeMap<PartitionId, (u64, Stamp)>,
    /// The effects that are claimed or being claimed, and those that wait for their place.
    effects_running: usize,
    effects_waiting: VecDeque<Bytes>,
    holds_timers: bool,
    counts: Counts,
}

/// What a command in flight is for.
enum Asked {
    /// The tasks under these keys. Several are chores.
    Tasks(PartitionId, Vec<Bytes>),
    Peek(PartitionId),
    Versions,
}

impl Courier {
    /// A courier that has no work yet.
    #[must_use]
    pub fn new(app: &EntityApp, start: Start, settings: CourierSettings) -> Self {
        Self {
            settings,
            replicas: app.entities().replicas,
            cluster: None,
            now: Now::default(),
            tasks: Tasks::new(start.seed),
            convoys: Convoys::default(),
            peeks: Peeks::default(),
            versions: Versions::new(app.entities()),
            asked: BTreeMap::new(),
            last_number: 0,
            peeks_under_way: 0,
            failing: BTreeMap::new(),
            eras: BTreeMap::new(),
            effects_running: 0,
            effects_waiting: VecDeque::new(),
            holds_timers: false,
            counts: Counts::default(),
        }
    }

    /// The version of an entity type that all members are known to have.
    #[must_use]
    pub fn agreed(&self, kind: &str) -> u16 {
        self.versions.agreed(kind)
    }

    /// Whether an upgrade of this release waits for some member.
    #[must_use]
    pub fn awaits_upgrade(&self) -> bool {
        self.versions.is_pending()
    }

    /// Whether its last look at any replica has found a restore.
    #[must_use]
    pub fn is_restoring(&self) -> bool {
        self.peeks.is_restoring()
    }

    /// What it has done.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// The work that is due and that it knows of, and what is parked where its node is the first owner.
    #[must_use]
    pub fn backlog_and_parked(&self) -> (u64, u64) {
        (self.tasks.backlog(self.now.tick), self.peeks.parked())
    }

    /// Whether it has no work in memory.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.tasks.counts() == [0; 3]
    }

    /// The number of effects that it has claimed, and not finished.
    #[must_use]
    pub fn effects_running(&self) -> usize {
        self.effects_running
    }

    fn note_time(&mut self, now: Now) {
        let by_ticks = self.now.wall.after(now.tick.since(self.now.tick));
        if Duration::from_millis(by_ticks.0.abs_diff(now.wall.0)) >= JUMP_MIN {
            self.peeks.want_all(now.tick);
        }
        self.now = now;
    }

    /// When the wall clock will show `wall`.
    fn instant_of(&self, wall: Wall) -> Instant {
        // Nothing is planned further ahead, and this keeps the sum in range.
        self.now.tick + Duration::from_millis(wall.0.saturating_sub(self.now.wall.0).min(3_600_000))
    }

    fn ask(&mut self, asked: Asked, command: Command, out: &mut Outbox<OutOf<Self>>) {
        self.last_number += 1;
        self.asked.insert(self.last_number, asked);
        out.push(Out::Ask(self.last_number, command));
    }

    fn send_due_tasks(&mut self, out: &mut Outbox<OutOf<Self>>) {
        let (now, mut chores) = (self.now, BTreeMap::<_, (Vec<_>, Vec<_>)>::new());
        let places = self.settings.effects_max.saturating_sub(self.effects_running);
        for key in self.effects_waiting.drain(..places.min(self.effects_waiting.len())) {
            // Before the effects that have come since.
            self.tasks.plan(&key, Instant(0));
        }
        while self.asked.len() < ASKS_MAX
            && let Some((partition, key)) = self.convoys.next(now.tick, self.is_busy())
        {
            self.deliver(partition, key, out);
        }
        // Chores that are being gathered do not count. Otherwise a courier at its limit would send each by itself, and stay there.
        while self.asked.len() < ASKS_MAX
            && let Some((key, task)) = self.tasks.next(now.tick)
        {
            let partition = self.peeks.partitions.of(task.step.position(&key));
            if let Some(probe_at) = self.failing.get_mut(&partition) {
                if now.tick < *probe_at {
                    self.try_again(&key);
                    continue;
                }
                *probe_at = now.tick + PROBE_EVERY;
            }
            let command = match &task.step {
                Step::Deliver(run) => {
                    let wait_max = self.settings.busy_wait_max;
                    let was_stale = std::mem::take(&mut task.was_stale);
                    let may_wait = run.messages.len() == 1 && !run.has_more && !was_stale;
                    match may_wait && self.is_busy() && self.convoys.has_room() {
                        true => self.convoys.add(now.tick + wait_max, partition, key),
                        false => self.deliver(partition, key, out),
                    }
                    continue;
                }
                Step::Chore(chore) => {
                    if let Chore::Read { .. } | Chore::Ack { .. } = chore {
                        task.heard = Stamp::ZERO;
                    }
                    let (keys, list) = chores.entry(partition).or_default();
                    list.push((key.clone(), chore.clone()));
                    keys.push(key);
                    if keys.len() == CHORES_MAX {
                        let (keys, list) = chores.remove(&partition).unwrap_or_default();
                        self.ask(Asked::Tasks(partition, keys), Command::Chores(list), out);
                    }
                    continue;
                }
                Step::Start(job) if job.is_timer() && self.holds_timers => {
                    self.tasks.remove(&key);
                    continue;
                }
                Step::Start(job)
                    if planted!("entity-timer-fires-early", job.when > now.wall, false) =>
                {
                    let at = job.when.min(now.wall.after(peeks::LEAD));
                    self.tasks.plan(&key, self.instant_of(at));
                    continue;
                }
                Step::Start(job) if job.is_timer() => {
                    Command::Fire { agreed: self.versions.agreed(&job.of.kind), job: job.clone() }
                }
                Step::Start(_) if self.effects_running >= self.settings.effects_max => {
                    self.effects_waiting.push_back(key);
                    continue;
                }
                Step::Start(job) => {
                    self.effects_running += 1;
                    Command::Claim { job: job.clone(), lease: self.settings.lease }
                }
                Step::Finish(job, outcome) => {
                    let JobName::Effect(id) = job.name else {
                        unreachable!("only effects are claimed")
                    };
                    Command::Finish { of: job.of.clone(), id, outcome: outcome.clone() }
                }
            };
            self.ask(Asked::Tasks(partition, vec![key]), command, out);
        }
        for (partition, (keys, list)) in chores {
            self.ask(Asked::Tasks(partition, keys), Command::Chores(list), out);
        }
    }

    fn deliver(&mut self, partition: PartitionId, key: Bytes, out: &mut Outbox<OutOf<Self>>) {
        let Some(Step::Deliver(run)) = self.tasks.get(&key).map(|it| &it.step) else {
            unreachable!("only its reply changes a task that is under way")
        };
        let pair = ChannelKey(&key).pair();
        let (agreed, run) = (self.versions.agreed(&pair.to.kind), run.clone());
        self.ask(Asked::Tasks(partition, vec![key]), Command::Deliver { pair, run, agreed }, out);
    }

    fn is_busy(&self) -> bool {
        self.asked.len() - self.peeks_under_way >= self.settings.busy_from
            && self.tasks.counts()[0] >= self.settings.busy_channels_min
    }

    fn may_peek(&self) -> bool {
        planted!("entity-courier-never-peeks", self.peeks_under_way < PEEKS_MAX, false)
    }
}

impl Actor for Courier {
    type In = InOf<Self>;
    type Out = OutOf<Self>;

    fn handle(&mut self, now: Now, input: Self::In, out: &mut Outbox<Self::Out>) {
        self.note_time(now);
        match input {
            In::Cluster(cluster) => {
                self.peeks.follow(now, &cluster, self.replicas);
                self.versions.follow(&cluster);
                self.cluster = Some(cluster);
            }
            In::Cast(from, cast) => self
                .versions
                .hear(from, &cast)
                .into_iter()
                .for_each(|it| out.push(Out::Cast(from, it))),
            In::Reply(number, reply) => {
                self.follow(number, reply.unwrap_or_else(|it| Err(it.into())), out)
            }
            In::Request(Request::Finished(key, outcome)) => self.finish(&key, outcome),
            In::Request(Request::HoldTimers) => self.holds_timers = true,
            In::Request(Request::HoldEffects) => self.settings.effects_max = 0,
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let tasks = [self.tasks.deadline(), self.convoys.deadline(self.is_busy())];
        let tasks = tasks.into_iter().flatten().min().filter(|_| self.asked.len() < ASKS_MAX);
        let peeks = self.peeks.deadline().filter(|_| self.may_peek());
        [tasks, peeks, self.versions.deadline()].into_iter().flatten().min()
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Self::Out>) {
        self.note_time(now);
        self.send_due_tasks(out);
        while self.may_peek()
            && let Some((partition, peek)) = self.peeks.next(now)
        {
            self.peeks_under_way += 1;
            self.ask(Asked::Peek(partition), Command::Peek(peek), out);
        }
        if let Some(cluster) = &self.cluster
            && let Some((hello, raised)) = self.versions.wake(now.tick, cluster)
        {
            cluster.linked.iter().for_each(|to| out.push(Out::Cast(*to, hello.clone())));
            raised.into_iter().for_each(|it| self.ask(Asked::Versions, Command::Versions(it), out));
        }
    }
}

impl Service for Courier {
    const NAME: &'static str = "courier";
    type App = EntityApp;
    type Request = Request;
    type Event = Event;

    fn take_announced(&mut self, records: &[Entry], out: &mut Outbox<Self::Out>) -> bool {
        let before = self.deadline();
        records.iter().for_each(|record| self.hear(record, out));
        self.deadline() != before
    }
}

#[cfg(test)]
mod tests;
