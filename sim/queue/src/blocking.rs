//! Consumers that block until a queue has a message, and the service that wakes them.
//!
//! A receive begins a consumer on its node, and returns at once. The consumer makes attempts, as a front does, until
//! one finds a message. A poll would hide a lost wake-up, so in the last step of a run consumers ignore polls.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use peer_ring_core::actor::Wall;
use peer_ring_core::app::Apps;
use peer_ring_core::coordinator::Ask;
use peer_ring_kv_core::Namespace;
use peer_ring_kv_core::queue::{Answer, Message, Task, shard_key};
use peer_ring_kv_core::waiters::{Request, WaiterId, Waiters};
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::service::Services;
use peer_ring_sim_core::story::Words;
use peer_ring_sim_core::subject::{Asking, Caller, JournalOf, Sizes, Subject};
use peer_ring_sim_core::world::time::Time;
use peer_ring_sim_core::world::{NodeIndex, ServiceEvent, World};

use crate::call::GROUPS;
use crate::claims::WOKEN;
use crate::{Call, QUEUE, Queues, Reply, Settings, Verb, read};

/// The planted bugs of waiters, each with the claims that may find it. See `peer_ring_sim::planted`.
pub const BUGS: &[(&str, &[&str])] = &[
    ("write-is-not-cast", &[WOKEN]),
    ("turn-is-not-passed-on", &[WOKEN]),
    ("poll-wakes-nobody", &[WOKEN]),
];

/// With more consumers on a node, the oldest gives up.
const CONSUMERS_MAX: usize = 4;
const TIMEOUT: Duration = Duration::from_secs(2);
/// A cluster that has been calm for so long knows all interests, and has polled each key.
const SETTLED_AFTER: Duration = Duration::from_secs(5);
/// Longer than the consumers of a node take, one after the other.
const SERVED_WITHIN: Duration = Duration::from_secs(12);

/// Blocking receives as a subject.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Blocking;

/// The consumers of a run, and the services of their nodes.
#[derive(Default)]
pub struct Consumers {
    services: Services<Waiters>,
    consumers: BTreeMap<(NodeIndex, WaiterId), Consumer>,
    /// The number of the last command.
    asked: u64,
    /// When a command last failed, or took a message. Either may leave a wake-up to the next poll.
    disturbed_at: Option<Time>,
    /// When the last messages were published.
    published_at: Option<Time>,
}

struct Consumer {
    shard: u16,
    group: usize,
    /// The number of its attempt in flight.
    attempt: Option<u64>,
    attempted_at: Time,
    /// Whether it was woken during that attempt.
    is_woken: bool,
}

impl Consumers {
    fn prepare(&mut self, world: &World, node: NodeIndex) {
        let stopped = self.services.remove_stopped(world);
        self.consumers.retain(|at, _| !stopped.contains(&at.0));
        if self.services.start(world, node, |_| Waiters::default()) {
            self.services.serve(world, node, ServiceEvent::Changed);
        }
    }

    fn begin(
        &mut self,
        settings: &Settings,
        (world, node): (&mut World, NodeIndex),
        (shard, group): (u16, usize),
    ) {
        self.prepare(world, node);
        let here: Vec<_> = self.consumers.keys().filter(|at| at.0 == node).copied().collect();
        if here.len() >= CONSUMERS_MAX {
            self.leave(world, here[0]);
        }
        let (key, turn) = ([shard_key(QUEUE, shard)], Some(GROUPS[group].as_bytes()));
        let waiters = &mut self.services[node].service;
        let id = waiters.enter(world.clock(node), &Namespace::default(), key.iter(), turn);
        let attempted_at = world.now().at;
        let consumer = Consumer { shard, group, attempt: None, attempted_at, is_woken: false };
        self.consumers.insert((node, id), consumer);
        self.wake(settings, world, (node, id));
        self.flush(settings, world, node);
    }

    fn leave(&mut self, world: &World, at: (NodeIndex, WaiterId)) {
        self.consumers.remove(&at);
        self.services.tell(world, at.0, Request::Leave(at.1));
    }

    /// Makes a consumer attempt: now, or after its attempt in flight.
    fn wake(&mut self, settings: &Settings, world: &mut World, at: (NodeIndex, WaiterId)) {
        let Some(consumer) = self.consumers.get_mut(&at) else { return };
        consumer.is_woken = consumer.attempt.is_some();
        if !consumer.is_woken {
            (consumer.attempt, consumer.attempted_at) = (Some(self.asked + 1), world.now().at);
            let (shard, group) = (consumer.shard, GROUPS[consumer.group].to_owned());
            let task = Task::Receive { group, count: 1, visibility_ms: None };
            self.ask(settings, (world, at.0), shard, task);
        }
    }

    fn ask(
        &mut self,
        settings: &Settings,
        (world, node): (&mut World, NodeIndex),
        shard: u16,
        task: Task,
    ) {
        self.asked += 1;
        let ring = world.view(node).and_then(|view| view.ring.as_deref());
        let ask = settings.ask(ring, shard, task, TIMEOUT);
        world.ask_for_service(node, self.asked, ask);
    }

    fn take_reply(
        &mut self,
        settings: &Settings,
        world: &mut World,
        number: u64,
        answer: Option<Answer>,
    ) {
        let has_message =
            matches!(&answer, Some(Answer::Messages { deliveries, .. }) if !deliveries.is_empty());
        if answer.is_none() || has_message && self.published_at.is_none() {
            self.disturbed_at = Some(world.now().at);
        }
        let mut all = self.consumers.iter_mut();
        let Some((&at, consumer)) = all.find(|it| it.1.attempt == Some(number)) else { return };
        consumer.attempt = None;
        if has_message {
            return self.leave(world, at);
        }
        let is_woken = consumer.is_woken;
        self.services.tell(world, at.0, Request::Block(at.1));
        if is_woken {
            self.wake(settings, world, at);
        }
    }

    fn flush(&mut self, settings: &Settings, world: &mut World, node: NodeIndex) {
        while let Some(wakeup) = self.services.next_event(world, node, || settings.store()) {
            if !wakeup.is_poll || self.published_at.is_none() {
                self.wake(settings, world, (node, wakeup.waiter));
            }
        }
    }

    /// Checks that the first consumer of each turn has tried lately, so that it finds a message whose cast was lost.
    fn check_polled(&self, world: &World) -> Result<(), Violation> {
        let (since, mut turns) = (settled_before(world.now().at), BTreeSet::new());
        let mut firsts =
            self.consumers.iter().filter(|(at, it)| turns.insert((at.0, it.shard, it.group)));
        let asleep = firsts.find(|(at, it)| {
            world.is_named(at.0) && it.attempt.is_none() && it.attempted_at < since
        });
        let Some((at, it)) = asleep.filter(|_| world.was_calm(since)) else { return Ok(()) };
        let text = format!("a consumer at {} has made no attempt since {}", at.0, it.attempted_at);
        Err(Violation::of_liveness(WOKEN, text))
    }

    /// Publishes a message for every consumer, with one write for each shard.
    fn publish(&mut self, settings: &Settings, world: &mut World) {
        let Some(node) = world.member_from(NodeIndex(0)).filter(|it| world.is_running(*it)) else {
            return;
        };
        self.published_at = Some(world.now().at);
        for shard in self.consumers.values().map(|it| it.shard).collect::<BTreeSet<_>>() {
            let messages = vec![Message::new("last"); self.consumers.len()];
            self.ask(settings, (world, node), shard, Task::Publish(messages));
        }
    }

    /// Checks that those messages have reached all consumers, without a poll.
    fn check_served(&self, world: &World) -> Result<(), Violation> {
        let Some(since) = self.published_at.map(settled_before) else { return Ok(()) };
        let is_excused = !world.was_calm(since)
            || self.disturbed_at >= Some(since)
            || self.consumers.values().any(|it| it.attempt.is_some());
        let asleep = self.consumers.iter().find(|(at, _)| world.is_named(at.0) && !is_excused);
        let Some(((node, _), Consumer { shard, group, .. })) = asleep else { return Ok(()) };
        let group = GROUPS[*group];
        let text =
            format!("shard {shard} has a message for {group}, whose consumer at {node} sleeps");
        Err(Violation::of_liveness(WOKEN, text))
    }
}

impl Subject for Blocking {
    type Call = Call;
    type Reply = Reply;
    type Settings = Settings;
    type Memory = Consumers;

    const HAS_SERVICE: bool = true;

    fn name(&self) -> &'static str {
        "blocking"
    }

    /// No lease ends during a run, so only calls write to the queue.
    fn draw(&self, stream: &mut Stream) -> (Sizes, Settings) {
        let (sizes, settings) = Queues.draw(stream);
        (sizes, Settings { is_mixed: 0, visibility_ms: 86_400_000, body_bytes: 1, ..settings })
    }

    /// There are more receives than messages, so most consumers block.
    fn caller<'a>(&'a self, settings: &'a Settings, _: &mut Stream) -> Caller<'a, Call> {
        Box::new(|stream| {
            let verb = match stream.below(6) {
                0 => Verb::Publish { key: 0, priority: 0, delay_ms: 0, origin: None },
                _ => Verb::Receive(stream.below(settings.groups) as usize, 1),
            };
            Call { shard: stream.below(settings.shards) as u16, verb }
        })
    }

    fn apps(&self, settings: &Settings) -> Apps {
        Queues.apps(settings)
    }

    fn needs_newest_wire(&self, _: &Settings) -> bool {
        true
    }

    fn first_calls(&self, settings: &Settings) -> Vec<Call> {
        Queues.first_calls(settings)
    }

    fn intercept(
        &self,
        settings: &Settings,
        all: &mut Consumers,
        (world, node): (&mut World, NodeIndex),
        call: &mut Call,
    ) -> Option<Reply> {
        let Verb::Receive(group, _) = call.verb else { return None };
        if world.is_running(node) {
            all.begin(settings, (world, node), (call.shard, group));
        }
        Some(Ok(Answer::Messages { deliveries: Vec::new(), now: Wall(0), due: None }))
    }

    fn serve(
        &self,
        settings: &Settings,
        all: &mut Consumers,
        (world, node): (&mut World, NodeIndex),
        event: ServiceEvent,
    ) -> Result<(), Violation> {
        all.prepare(world, node);
        match event {
            // Only consumers make commands.
            ServiceEvent::Reply(number, result) => {
                let answer = result.ok().and_then(|it| read(&it)?.ok());
                all.take_reply(settings, world, number, answer);
            }
            event => all.services.serve(world, node, event),
        }
        all.flush(settings, world, node);
        Ok(())
    }

    fn wind_down(
        &self,
        settings: &Settings,
        all: &mut Consumers,
        world: &mut World,
        step: u32,
    ) -> Result<Option<Duration>, Violation> {
        world.up().for_each(|node| all.prepare(world, node));
        match step {
            0 => Ok(Some(SERVED_WITHIN)),
            1 => {
                all.check_polled(world)?;
                all.publish(settings, world);
                Ok(Some(SERVED_WITHIN))
            }
            _ => {
                all.check_served(world)?;
                for at in all.consumers.keys().copied().collect::<Vec<_>>() {
                    all.leave(world, at);
                }
                Ok(None)
            }
        }
    }

    fn ask(&self, settings: &Settings, call: &Call, asking: Asking<'_, Reply>) -> Ask {
        Queues.ask(settings, call, asking)
    }

    fn read_reply(&self, call: &Call, reply: &[u8]) -> Reply {
        Queues.read_reply(call, reply)
    }

    fn judge(&self, _: &Settings, _: &JournalOf<Self>) -> Result<(), Violation> {
        Ok(())
    }

    fn write_call(&self, call: &Call) -> String {
        Queues.write_call(call)
    }

    fn read_call(&self, words: &str) -> Result<Call, String> {
        Queues.read_call(words)
    }

    fn read_settings(&self, words: &str) -> Result<Settings, String> {
        Queues.read_settings(words)
    }

    fn write_reply(&self, reply: &Reply) -> String {
        Queues.write_reply(reply)
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Queues.words()
    }
}

fn settled_before(time: Time) -> Time {
    Time::ZERO + time.since(Time::ZERO).saturating_sub(SETTLED_AFTER)
}
