//! Hosts a [`Service`] on each node, as the runtime does in production.
//!
//! [`Campaign::service`](crate::simulation::Campaign::service) does that for an author's app. A subject that plays the
//! service's callers keeps [`Services`] in its memory, and feeds them from
//! [`Subject::serve`](crate::subject::Subject::serve). Where a node has several services, each is
//! [numbered](Services::numbered).

mod erased;

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Outbox;
use peer_ring_core::app::App;
use peer_ring_core::failure::Failure;
use peer_ring_core::service::{Cluster, In, Out, OutOf, Service, Start};

use crate::subject::ask;
use crate::topology::NodeIndex;
use crate::world::time::Time;
use crate::world::{ServiceEvent, World};
pub use erased::AnyServices;

/// The timeout of a service's commands.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The most services on one node. A service's number takes five bits of its callers' ids.
pub(crate) const SERVICES_MAX: u8 = 32;

/// One type of service, on all nodes of a run. Indexing panics for a node whose service is not [started](Services::start).
#[non_exhaustive]
pub struct Services<S: Service> {
    nodes: BTreeMap<NodeIndex, Hosted<S>>,
    /// The first byte of its casts; `None` if it is the only service.
    number: Option<u8>,
}

/// The service of one node.
#[non_exhaustive]
pub struct Hosted<S: Service> {
    /// The service.
    pub service: S,
    /// Its orders that are not performed yet.
    pub out: Outbox<S::Out>,
    /// The start of the node that it belongs to.
    start: u32,
    /// When the world wakes it.
    armed: Option<Time>,
    /// Whether it has been woken for the orders in `out`.
    is_woken: bool,
    /// The service's own numbers of its commands in flight, by those that the world knows.
    asked: BTreeMap<u64, u64>,
    asked_count: u32,
}

impl<S: Service> Services<S> {
    /// One of several services on each node, which need different numbers. Give each the events that are
    /// [for it](Services::is_for).
    ///
    /// # Panics
    /// When `number` is 32 or more.
    #[must_use]
    pub fn numbered(number: u8) -> Self {
        assert!(number < SERVICES_MAX, "a simulated node has {SERVICES_MAX} services at most");
        Self { nodes: BTreeMap::new(), number: Some(number) }
    }

    /// Drops the services whose nodes have stopped since they began, and returns those nodes.
    pub fn remove_stopped(&mut self, world: &World) -> Vec<NodeIndex> {
        let all = self.nodes.iter();
        let stopped =
            all.filter(|(node, it)| !world.is_up(**node) || world.starts(**node) != it.start);
        let stopped: Vec<_> = stopped.map(|it| *it.0).collect();
        self.nodes.retain(|node, _| !stopped.contains(node));
        stopped
    }

    /// Starts the service of a node that is up, unless it runs. Returns whether it is new. A new one must hear of its
    /// cluster first: [serve](Services::serve) it [`ServiceEvent::Changed`].
    pub fn start(&mut self, world: &World, node: NodeIndex, new: impl FnOnce(Start) -> S) -> bool {
        let start = world.starts(node);
        if self.nodes.get(&node).is_some_and(|it| it.start == start) {
            return false;
        }
        let life = self.high_bits() | u64::from(node.0) << 32 | u64::from(start);
        let seed = life.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let hosted = Hosted {
            service: new(Start::new(seed, false)),
            out: Outbox::new(),
            start,
            armed: None,
            is_woken: false,
            asked: BTreeMap::new(),
            asked_count: 0,
        };
        self.nodes.insert(node, hosted);
        true
    }

    /// Whether an event of the world concerns this service of `node`, and not only another one.
    #[must_use]
    pub fn is_for(&self, world: &World, node: NodeIndex, event: &ServiceEvent) -> bool {
        match event {
            ServiceEvent::Cast(_, payload) => self.own_cast(payload).is_some(),
            ServiceEvent::Reply(number, _) => self[node].asked.contains_key(number),
            ServiceEvent::Wake => self[node].armed.is_some_and(|at| at <= world.now().at),
            ServiceEvent::Announced(_) | ServiceEvent::Changed => true,
        }
    }

    /// Gives an event of the world to a node's service. [`Services::next_event`] performs what follows.
    pub fn serve(&mut self, world: &World, node: NodeIndex, event: ServiceEvent) {
        let input = match event {
            ServiceEvent::Cast(from, payload) => {
                let Some(payload) = self.own_cast(&payload) else { return };
                In::Cast(from, payload)
            }
            ServiceEvent::Changed => {
                let view = world.view(node).expect("it is up").clone();
                In::Cluster(Cluster::new(world.seat(node), view, world.casting(node)))
            }
            ServiceEvent::Reply(number, result) => {
                let Some(own) = self[node].asked.remove(&number) else { return };
                let reply = result.map(|it| S::App::decode_reply(&it).ok());
                let is_readable = !matches!(reply, Ok(None));
                assert!(is_readable || world.has_two_releases(), "an app cannot read its reply");
                In::Reply(own, reply.and_then(|it| it.ok_or(Failure::BadCommand)))
            }
            ServiceEvent::Announced(records) => {
                let Hosted { service, out, .. } = &mut self[node];
                if S::may_concern(&records) && service.is_listening() {
                    service.take_announced(&records, out);
                }
                return;
            }
            ServiceEvent::Wake => {
                self[node].armed.take_if(|at| *at <= world.now().at);
                return;
            }
        };
        let Hosted { service, out, .. } = &mut self[node];
        service.handle(world.clock(node), input, out);
    }

    /// Gives a caller's request to a node's service. [`Services::next_event`] performs what follows.
    pub fn tell(&mut self, world: &World, node: NodeIndex, request: S::Request) {
        let Hosted { service, out, .. } = &mut self[node];
        service.handle(world.clock(node), In::Request(request), out);
    }

    /// Wakes a node's service, and performs its orders up to the next event for its callers. After any input, call
    /// this until it returns `None`. `app` gives the service's app, as it is configured.
    pub fn next_event(
        &mut self,
        world: &mut World,
        node: NodeIndex,
        app: impl Fn() -> S::App,
    ) -> Option<S::Event> {
        let (prefix, high_bits) = (self.number, self.high_bits());
        let Hosted { service, out, start, armed, is_woken, asked, asked_count } = &mut self[node];
        loop {
            // A caller may react to an event with a call, so the service is woken until it is silent.
            if !*is_woken || out.is_empty() {
                service.wake(world.clock(node), out);
            }
            *is_woken = !out.is_empty();
            let Some(order) = out.pop() else {
                service.deadline().into_iter().for_each(|at| world.wake_service(node, at, armed));
                return None;
            };
            match Into::<OutOf<S>>::into(order) {
                Out::Cast(to, payload) => {
                    let cast = [prefix.as_slice(), &payload[..]].concat();
                    world.cast(node, to, Bytes::from(cast));
                }
                Out::Ask(own, command) => {
                    *asked_count += 1;
                    // Callers have different ids in all of a run.
                    let life = high_bits | u64::from(node.0) << 48 | u64::from(*start) << 32;
                    let number = life | u64::from(*asked_count);
                    asked.insert(number, own);
                    let ring = world.view(node).and_then(|view| view.ring.as_deref());
                    let ask = ask::under(app(), ring, &command, TIMEOUT);
                    world.ask_for_service(node, number, ask);
                }
                Out::Event(event) => return Some(event),
                _ => unreachable!("the simulator knows every order of its core"),
            }
        }
    }

    /// What the service has sent in a cast; `None` if the cast is another service's.
    fn own_cast(&self, cast: &Bytes) -> Option<Bytes> {
        let prefix = self.number.as_slice();
        cast.starts_with(prefix).then(|| cast.slice(prefix.len()..))
    }

    /// What sets its seeds and its callers' ids apart from those of the node's other services.
    fn high_bits(&self) -> u64 {
        u64::from(self.number.unwrap_or(0)) << 56
    }
}

impl<S: Service> Default for Services<S> {
    fn default() -> Self {
        Self { nodes: BTreeMap::new(), number: None }
    }
}

impl<S: Service> Index<NodeIndex> for Services<S> {
    type Output = Hosted<S>;

    fn index(&self, node: NodeIndex) -> &Hosted<S> {
        self.nodes.get(&node).expect("its service is started")
    }
}

impl<S: Service> IndexMut<NodeIndex> for Services<S> {
    fn index_mut(&mut self, node: NodeIndex) -> &mut Hosted<S> {
        self.nodes.get_mut(&node).expect("its service is started")
    }
}
