//! The couriers of one run, and the outside world that their effects reach.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Instant;
use peer_ring_entities::internal::{
    BUSY_WAIT_MAX, Courier, CourierSettings, Event, Letter, Outcome, Request, StartedEffect,
};
use peer_ring_entities::{EffectId, EntityApp};
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::service::Services;
use peer_ring_sim_core::world::random::Chance;
use peer_ring_sim_core::world::time::Time;
use peer_ring_sim_core::world::{NodeIndex, ServiceEvent, World};

/// Few places, so that effects wait for them.
const SETTINGS: CourierSettings = CourierSettings {
    effects_max: 3,
    lease: Duration::from_secs(2),
    busy_from: 3,
    busy_channels_min: 0,
    busy_wait_max: Duration::from_millis(250),
};

/// An effect's mock, by the effect's name.
pub(crate) type Mocks = BTreeMap<&'static str, Box<Mock>>;
pub(crate) type Mock = dyn Fn(&mut Stream, EffectId, &[u8]) -> Outcome + Sync;

/// The state of a run outside its records.
#[derive(Default)]
pub struct Couriers {
    services: Services<Courier>,
    /// The start of each node that its courier belongs to.
    started: BTreeMap<NodeIndex, u32>,
    /// The effects that run on each node, with the time of their end.
    running: BTreeMap<NodeIndex, Vec<(Instant, Bytes, Outcome)>>,
    armed: BTreeMap<NodeIndex, Option<Time>>,
    /// The nodes that an upgrade need not have waited for: they have run the newest release, or were out of the ring.
    unawaited: BTreeSet<NodeIndex>,
    has_agreed: bool,
    /// The effects that the outside world has seen.
    pub(crate) effects: BTreeMap<EffectId, Letter>,
    /// Whether effects have ceased to fail.
    pub(crate) is_healed: bool,
    pub(crate) holds_timers: bool,
}

/// What a node runs.
pub(crate) struct Release<'a> {
    pub app: &'a EntityApp,
    pub is_newest: bool,
    pub mocks: &'a Mocks,
    pub has_long_waits: bool,
}

impl Couriers {
    /// The courier of a node that is up.
    pub(crate) fn of(
        &mut self,
        world: &mut World,
        node: NodeIndex,
        release: &Release<'_>,
    ) -> &Courier {
        let busy_wait_max =
            if release.has_long_waits { BUSY_WAIT_MAX } else { SETTINGS.busy_wait_max };
        let settings = CourierSettings { busy_wait_max, ..SETTINGS };
        if self.services.start(world, node, |start| Courier::new(release.app, start, settings)) {
            self.started.insert(node, world.starts(node));
            self.running.remove(&node);
            self.armed.remove(&node);
            self.unawaited.extend(release.is_newest.then_some(node));
            self.services.serve(world, node, ServiceEvent::Changed);
        }
        &self.services[node].service
    }

    pub(crate) fn serve(
        &mut self,
        (world, node): (&mut World, NodeIndex),
        release: &Release<'_>,
        event: ServiceEvent,
    ) -> Result<(), Violation> {
        let was_awaiting = self.of(world, node, release).awaits_upgrade();
        if was_awaiting && world.ring().is_some() {
            self.unawaited.extend(world.cluster().founders().filter(|it| !world.is_member(*it)));
        }
        self.services.serve(world, node, event);
        if self.holds_timers {
            self.services.tell(world, node, Request::HoldTimers);
        }
        let now = world.clock(node).tick;
        for (_, ticket, outcome) in
            self.running.entry(node).or_default().extract_if(.., |it| it.0 <= now)
        {
            self.services.tell(world, node, Request::Finished(ticket, outcome));
        }
        while let Some(event) = self.services.next_event(world, node, || release.app.clone()) {
            match event {
                Event::Effect(effect) => self.begin_effect((world, node), release.mocks, effect)?,
                Event::Fired(due, _) if due > world.latest_wall() => {
                    return Err(Violation::new(
                        "timer",
                        format!("a timer fires at {node} before any clock has shown its time"),
                    ));
                }
                Event::Fired(..)
                | Event::Delivered(_)
                | Event::Publish(..)
                | Event::Failed { .. } => {}
            }
        }
        let armed = self.armed.entry(node).or_default();
        armed.take_if(|at| *at <= world.now().at);
        let next = self.running[&node].iter().map(|it| it.0).min();
        next.into_iter().for_each(|at| world.wake_service(node, at, armed));
        let has_agreed = was_awaiting && !self.services[node].service.awaits_upgrade();
        match has_agreed && !std::mem::replace(&mut self.has_agreed, true) {
            true => self.check_upgrade(world),
            false => Ok(()),
        }
    }

    /// Whether no courier has work in memory. It may have some that another has done, until it asks.
    pub(crate) fn are_idle(&self, world: &World) -> bool {
        let has_started = |node: &NodeIndex| self.started.get(node) == Some(&world.starts(*node));
        world.up().filter(has_started).all(|node| self.services[node].service.is_idle())
    }

    /// While faults last, an attempt may fail before or after its work, and may outlast its lease.
    fn begin_effect(
        &mut self,
        (world, node): (&World, NodeIndex),
        mocks: &Mocks,
        StartedEffect { ticket, id, letter, .. }: StartedEffect,
    ) -> Result<(), Violation> {
        let mut stream = Stream::new(world.trace().hash(), &id.to_string(), &[]);
        let mut happens = |percent| !self.is_healed && stream.happens(Chance::percent(percent));
        let (is_refused, is_reply_lost, is_slow) = (happens(15), happens(15), happens(5));
        let takes =
            if is_slow { SETTINGS.lease * 2 } else { Duration::from_millis(stream.below(100)) };
        let mut outcome = Err("the mock has failed".to_owned());
        if !is_refused {
            if *self.effects.entry(id).or_insert_with(|| letter.clone()) != letter {
                return Err(Violation::new("effect id", format!("two effects have the id {id}")));
            }
            let done = mocks
                .get(&*letter.name)
                .map_or(Ok(None), |mock| mock(&mut stream, id, &letter.arguments));
            outcome = if is_reply_lost { outcome } else { done };
        }
        self.running.entry(node).or_default().push((
            world.clock(node).tick + takes,
            ticket,
            outcome,
        ));
        Ok(())
    }

    fn check_upgrade(&self, world: &World) -> Result<(), Violation> {
        let is_behind = |it: &NodeIndex| world.is_member(*it) && !self.unawaited.contains(it);
        // A spare may have joined since.
        world.cluster().founders().find(is_behind).map_or(Ok(()), |node| {
            Err(Violation::new(
                "upgrade",
                format!("a new version serves, and {node} has never had it"),
            ))
        })
    }
}
