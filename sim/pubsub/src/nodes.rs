//! Plays the clients of each node's hub.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use peer_ring_core::id::Epoch;
use peer_ring_core::key::Partitions;
use peer_ring_pubsub::hub::{In, LocalEvent, Neighbours, Out, SubscriberId};
use peer_ring_pubsub::{Filter, Hub, Space};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::service::{Hosted, Services};
use peer_ring_sim_core::world::time::{Moment, Time};
use peer_ring_sim_core::world::{NodeIndex, ServiceEvent, World};

use crate::call::{Call, TOPICS};
use crate::topics::{HEALED_AFTER, Life, Subscriber, Subscription, Topics, before};
use crate::watches::{Watcher, Watches};
use crate::{INTEREST, Settings};

/// Every second hub hears of a ring so much later than its node's shards.
const RING_LAG: Duration = Duration::from_millis(400);
/// Longer than messages and polls take on a healed cluster.
const DONE_WITHIN: Duration = Duration::from_secs(4);

/// The hubs of a run, and their clients.
#[derive(Default)]
pub struct Nodes {
    hubs: Services<Hub>,
    /// The ring that each hub has been told of, and when that was last its node's.
    rings: BTreeMap<NodeIndex, (Option<(Epoch, Partitions)>, Time)>,
    topics: Topics,
    pub(crate) watches: Watches,
    /// When the last call was made. From then on every client takes what comes at once.
    ended: Option<Moment>,
    /// The subscriptions that were just confirmed. Another node publishes for each at once.
    confirmed: Vec<(NodeIndex, Filter)>,
    violation: Option<Violation>,
}

impl Nodes {
    /// Carries out a call, unless it is for the store.
    pub(crate) fn call(
        &mut self,
        settings: &Settings,
        (world, node): (&mut World, NodeIndex),
        call: &Call,
    ) -> Option<String> {
        if matches!(call, Call::Set(..) | Call::Delete(_) | Call::Clear(_)) {
            return None;
        }
        if !world.is_running(node) {
            return Some("not served".to_owned());
        }
        self.prepare(settings, world, node);
        let mut reply = "done".to_owned();
        match call {
            Call::Publish(topic) => {
                reply = self
                    .publish(settings, world, node, topic)
                    .map_or("held up".to_owned(), |count| format!("{count} receivers"))
            }
            Call::Subscribe(number, name) => self.subscribe(world, (node, *number), filter(name)),
            Call::Unsubscribe(number, name) => {
                if let Some(subscriber) = self.topics.subscribers.get_mut(&(node, *number)) {
                    let id = subscriber.id;
                    subscriber.subscriptions.remove(&filter(name));
                    self.hub(node).unsubscribe(id, &filter(name));
                }
            }
            Call::Take(number) => self.take(world, (node, *number)),
            Call::Leave(number) => self.leave((node, *number)),
            Call::Watch(number, keys) => {
                self.watches.watchers.entry(*number).or_insert_with(|| Watcher::new(keys));
                self.resume(settings, world, node, *number);
            }
            Call::Read(number) => {
                let at = self.watches.watchers.get(number).and_then(|it| it.at);
                if let Some((there, _)) = at.filter(|it| world.is_running(it.0)) {
                    self.prepare(settings, world, there);
                    self.read(world, *number, 4);
                    self.flush(settings, world, there);
                }
            }
            Call::Set(..) | Call::Delete(_) | Call::Clear(_) => {}
        }
        self.flush(settings, world, node);
        Some(reply)
    }

    pub(crate) fn serve(
        &mut self,
        settings: &Settings,
        (world, node): (&mut World, NodeIndex),
        event: ServiceEvent,
    ) -> Result<(), Violation> {
        self.prepare(settings, world, node);
        // It has just heard of its cluster, with the sidecars and the lag of this run.
        if !matches!(event, ServiceEvent::Changed) {
            self.hubs.serve(world, node, event);
        }
        self.flush(settings, world, node);
        while let Some((at, filter)) = self.confirmed.pop() {
            let topic = TOPICS.into_iter().find(|it| filter.matches(Space::Topics, it.as_bytes()));
            let other = world.nodes().rfind(|it| *it != at && world.is_running(*it));
            if let (Some(topic), Some(other)) = (topic, other) {
                self.call(settings, (world, other), &Call::Publish(topic.to_owned()));
            }
        }
        self.violation.take().map_or(Ok(()), Err)
    }

    /// Lets all clients catch up, publishes at every node, checks, and then lets all leave.
    pub(crate) fn wind_down(
        &mut self,
        settings: &Settings,
        world: &mut World,
        step: u32,
    ) -> Result<Option<Duration>, Violation> {
        let up: Vec<_> = world.up().collect();
        up.iter().for_each(|node| self.prepare(settings, world, *node));
        let subscribers: Vec<_> = self.topics.subscribers.keys().copied().collect();
        let is_healed = world.was_calm(before(world.now().at, HEALED_AFTER))
            && up.iter().all(|node| is_served(settings, world, *node));
        let pause = match step {
            0 => {
                self.ended = Some(world.now());
                subscribers.iter().for_each(|at| self.take(world, *at));
                for number in self.watches.watchers.keys().copied().collect::<Vec<_>>() {
                    match self.watches.watchers[&number].at.filter(|it| world.is_named(it.0)) {
                        Some(_) => self.read(world, number, usize::MAX),
                        None => world
                            .member_from(NodeIndex(0))
                            .into_iter()
                            .for_each(|node| self.resume(settings, world, node, number)),
                    }
                }
                Some(HEALED_AFTER + DONE_WITHIN)
            }
            1 => {
                up.iter()
                    .try_for_each(|node| self.publish_all(settings, world, *node, is_healed))?;
                Some(DONE_WITHIN)
            }
            2 => {
                for at in subscribers {
                    let is_kept =
                        |from: Life| is_healed && self.is_kept(settings, world, from, at.0);
                    self.topics.check(world, at, is_kept)?;
                    self.leave(at);
                }
                self.watches.check(self.ended.filter(|_| is_healed && !world.is_stunted()))?;
                for (node, id) in
                    std::mem::take(&mut self.watches.watchers).into_values().filter_map(|it| it.at)
                {
                    self.hub(node).remove(id);
                }
                Some(DONE_WITHIN)
            }
            _ => {
                up.iter()
                    .try_for_each(|node| self.publish_all(settings, world, *node, is_healed))?;
                None
            }
        };
        up.iter().for_each(|node| self.flush(settings, world, *node));
        self.violation.take().map_or(Ok(pause), Err)
    }

    /// Whether a run that still goes on has sent its messages for `to` directly, and given up none.
    fn is_kept(
        &self,
        settings: &Settings,
        world: &World,
        (from, start): Life,
        to: NodeIndex,
    ) -> bool {
        let is_direct = !is_sidecar(settings, from) && !is_sidecar(settings, to);
        is_direct
            && world.is_up(from)
            && world.starts(from) == start
            && self.hubs[from].service.counts().lost == 0
    }

    fn publish_all(
        &mut self,
        settings: &Settings,
        world: &mut World,
        node: NodeIndex,
        is_healed: bool,
    ) -> Result<(), Violation> {
        for topic in TOPICS {
            let (wanted, sent) = (self.topics.receivers_of(topic), self.hub(node).counts().sent);
            let count = self.publish(settings, world, node, topic);
            self.flush(settings, world, node);
            let is_wasted = wanted == 0 && self.hub(node).counts().sent > sent;
            // Earlier messages may have dropped a subscriber, which the others do not know yet.
            let may_be_stale = settings.subscriber_bytes < 1 << 10 && wanted > 0;
            if is_healed && (count != Some(wanted) && !may_be_stale || is_wasted) {
                let text =
                    format!("{node} counts {count:?} receivers of {topic}, and there are {wanted}");
                return Err(Violation::new(INTEREST, text));
            }
        }
        Ok(())
    }

    /// Gives a node that has started a new hub, forgets the clients of nodes that are down, and tells the hub
    /// of its cluster.
    fn prepare(&mut self, settings: &Settings, world: &World, node: NodeIndex) {
        for gone in self.hubs.remove_stopped(world) {
            self.rings.remove(&gone);
            self.topics.subscribers.retain(|at, _| at.0 != gone);
            self.watches.watchers.values_mut().for_each(|it| _ = it.at.take_if(|at| at.0 == gone));
        }
        self.hubs.start(world, node, |start| {
            Hub::new(settings.of_hub(), start.seed, is_sidecar(settings, node))
        });
        let Hosted { service: hub, out, .. } = &mut self.hubs[node];
        let ring = self.rings.entry(node).or_default();
        let view = world.view(node).expect("it is up");
        let mut neighbours = Neighbours::of(world.seat(node), view, &world.casting(node));
        hub.note_links(world.casting(node));
        neighbours.members.retain(|seat| !is_sidecar(settings, world.index_of(*seat)));
        neighbours.is_member &= !is_sidecar(settings, node);
        let now = world.now().at;
        if ring.0.is_none()
            || ring.0 == neighbours.ring
            || node.0.is_multiple_of(2)
            || ring.1 + RING_LAG <= now
        {
            *ring = (neighbours.ring, now);
        }
        neighbours.ring = ring.0;
        hub.handle(world.clock(node), In::Neighbours(neighbours), out);
    }

    fn hub(&mut self, node: NodeIndex) -> &mut Hub {
        &mut self.hubs[node].service
    }

    /// Performs all that a hub has to do.
    fn flush(&mut self, settings: &Settings, world: &mut World, node: NodeIndex) {
        while let Some(event) = self.hubs.next_event(world, node, || settings.store()) {
            match event {
                LocalEvent::Wake(id) => self.wake(world, node, id),
                LocalEvent::Dropped(id) => {
                    self.subscriber(node, id).into_iter().for_each(|at| self.leave(at))
                }
                LocalEvent::Synced(ticket) => {
                    let here = self.topics.subscribers.iter_mut().filter(|it| it.0.0 == node);
                    for (filter, it) in here.flat_map(|it| &mut it.1.subscriptions) {
                        let own = it.unconfirmed.take_if(|own| *own == ticket);
                        self.confirmed.extend(own.map(|_| (node, filter.clone())));
                    }
                }
                _ => unreachable!("the clients know every event of their hub"),
            }
        }
    }

    fn wake(&mut self, world: &World, node: NodeIndex, id: SubscriberId) {
        let is_eager = |number: u8| number.is_multiple_of(2) || self.ended.is_some();
        let watcher =
            self.watches.watchers.iter().find(|it| it.1.at == Some((node, id))).map(|it| *it.0);
        match (self.subscriber(node, id), watcher) {
            (Some(at), _) if is_eager(at.1) => self.take(world, at),
            (_, Some(number)) if is_eager(number) => self.read(world, number, usize::MAX),
            _ => {}
        }
    }

    fn subscriber(&self, node: NodeIndex, id: SubscriberId) -> Option<(NodeIndex, u8)> {
        self.topics.subscribers.iter().find(|(at, it)| at.0 == node && it.id == id).map(|it| *it.0)
    }

    fn publish(
        &mut self,
        settings: &Settings,
        world: &World,
        node: NodeIndex,
        topic: &str,
    ) -> Option<u64> {
        let (Hosted { service: hub, out, .. }, start) = (&mut self.hubs[node], world.starts(node));
        if hub.holds_until(world.clock(node)).is_some()
            || hub.receivers_of((Space::Topics, b"", b"")).is_err()
        {
            return None;
        }
        let content =
            self.topics.publish(world, (node, start), topic, |it| is_served(settings, world, it));
        hub.publish((Space::Topics, topic.as_bytes(), content.as_bytes()), out).ok()
    }

    fn subscribe(&mut self, world: &World, at: (NodeIndex, u8), filter: Filter) {
        let hub = &mut self.hubs[at.0].service;
        let new = || Subscriber { id: hub.add_subscriber(), subscriptions: BTreeMap::new() };
        let subscriber = self.topics.subscribers.entry(at).or_insert_with(new);
        hub.subscribe(subscriber.id, &filter).expect("it is within the limits");
        let ticket = hub.sync(world.clock(at.0));
        subscriber.subscriptions.entry(filter).or_insert(Subscription::new(world.now().at, ticket));
    }

    fn take(&mut self, world: &World, at: (NodeIndex, u8)) {
        let Some(id) = self.topics.subscribers.get(&at).map(|it| it.id) else { return };
        // Its drop may be among the orders that are not performed yet.
        if self.hubs[at.0].out.iter().any(|it| matches!(it, Out::Dropped(it) if *it == id)) {
            return;
        }
        let mut taken = VecDeque::new();
        self.hub(at.0).take(id, usize::MAX, &mut taken);
        let verdict = taken.iter().try_for_each(|it| self.topics.take(at, it));
        self.note(verdict.and_then(|()| self.topics.check(world, at, |_| false)));
    }

    fn leave(&mut self, at: (NodeIndex, u8)) {
        if let Some(subscriber) = self.topics.subscribers.remove(&at) {
            self.hub(at.0).remove(subscriber.id);
        }
    }

    /// Moves a watcher to `node`. What it has not taken is lost.
    fn resume(&mut self, settings: &Settings, world: &mut World, node: NodeIndex, number: u8) {
        let watcher = self.watches.watchers.get_mut(&number).expect("it is there");
        let (watch, before) = (watcher.resume(), watcher.at);
        before.into_iter().for_each(|(there, id)| self.hub(there).remove(id));
        let id = self.hub(node).watch(world.clock(node), watch).expect("it is within the limits");
        self.watches.watchers.entry(number).and_modify(|it| it.at = Some((node, id)));
        self.flush(settings, world, node);
        if let Some((there, _)) = before.filter(|it| world.is_running(it.0)) {
            self.flush(settings, world, there);
        }
    }

    fn read(&mut self, world: &World, number: u8, count: usize) {
        let Some((node, id)) = self.watches.watchers.get(&number).and_then(|it| it.at) else {
            return;
        };
        for _ in 0..count {
            let Some(event) = self.hub(node).next_event(id) else { return };
            match self.watches.take(number, world.now(), event) {
                Ok(true) => {}
                Ok(false) => return self.hub(node).remove(id),
                Err(violation) => return self.note(Err(violation)),
            }
        }
    }

    fn note(&mut self, verdict: Result<(), Violation>) {
        self.violation = self.violation.take().or(verdict.err());
    }
}

fn filter(name: &str) -> Filter {
    Filter { is_pattern: name.ends_with('*'), ..Filter::topic(name) }
}

fn is_sidecar(settings: &Settings, node: NodeIndex) -> bool {
    u64::from(node.0) < settings.sidecars
}

/// Whether a node is in the ring, and some member's hub knows that it is one.
fn is_served(settings: &Settings, world: &World, node: NodeIndex) -> bool {
    world.is_named(node) && world.up().any(|it| world.is_named(it) && !is_sidecar(settings, it))
}
