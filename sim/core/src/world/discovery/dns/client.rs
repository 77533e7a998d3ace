//! A node's client: the production directory, with simulated queries.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use peer_ring_core::actor::{Actor, Instant, Outbox};
use peer_ring_discovery_core::dns::{self, Directory, In, Out, QueryTiming};

use super::{DnsEvent, ResolverAnswer};
use crate::topology::NodeIndex;
use crate::world::discovery::DiscoveryEvent;
use crate::world::discovery::room::SourceContext;
use crate::world::random::Stream;

/// How long a resolver may take to answer.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Message latency even on a local network.
const LEAST_MAX: Duration = Duration::from_millis(1);

/// The production timings, except where runs are too short for them.
fn pace() -> QueryTiming {
    let millis = Duration::from_millis;
    QueryTiming {
        ttl: millis(1_000)..=millis(2_000),
        pauses: (millis(100), millis(2_000)),
        forget_after: millis(3_000),
        settle_after: millis(3_000),
    }
}

/// The client of a node that is up.
pub(super) struct DnsClient {
    node: NodeIndex,
    /// The node's start number.
    pub start: u32,
    directory: Directory,
    /// Counts queries. A response to an earlier query is stale.
    number: u32,
    /// The response deadline on the node's clock; `None` while no query is in flight.
    waits_until: Option<Instant>,
    draws: Stream,
}

impl DnsClient {
    pub fn start(room: &mut SourceContext<'_>, node: NodeIndex) -> Self {
        let start = room.starts(node);
        let draws = room.stream("dns client", &[node.0.into(), start.into()]);
        let directory = Directory::new(pace());
        let mut client = Self { node, start, directory, number: 0, waits_until: None, draws };
        client.wake(room);
        client
    }

    /// Handles a due query or a timeout.
    pub fn due(&mut self, room: &mut SourceContext<'_>) {
        let tick = room.clock(self.node).tick;
        match self.waits_until {
            Some(at) if at <= tick => self.take(room, dns::LookupResult::Failed),
            Some(_) => {}
            None if self.directory.deadline().is_some_and(|at| at <= tick) => self.wake(room),
            None => {}
        }
    }

    /// Handles a response, if it answers the latest query.
    pub fn answered(&mut self, room: &mut SourceContext<'_>, number: u32, answer: ResolverAnswer) {
        if number != self.number || self.waits_until.is_none() {
            return;
        }
        let answer = match answer {
            ResolverAnswer::Failed => dns::LookupResult::Failed,
            ResolverAnswer::Records { nodes, .. } if nodes.is_empty() => dns::LookupResult::Nothing,
            ResolverAnswer::Records { nodes, ttl, is_whole } => {
                let found = |node| {
                    let sighting = room.sighting(node);
                    (sighting.name, BTreeSet::from([sighting.address]))
                };
                let nodes: BTreeMap<_, _> = nodes.into_iter().map(found).collect();
                dns::LookupResult::Listed { nodes, ttl, is_whole }
            }
        };
        self.take(room, answer);
    }

    /// Sends a resolver's response, unless the resolver drops the query.
    pub fn is_answered(
        &mut self,
        room: &mut SourceContext<'_>,
        number: u32,
        answer: ResolverAnswer,
    ) {
        let is_silent = answer == ResolverAnswer::Failed && self.draws.below(4) == 0;
        if !is_silent {
            let after = self.delay(room);
            room.at_node(
                after,
                self.node,
                DiscoveryEvent::Dns(DnsEvent::Answered { number, answer }),
            );
        }
    }

    /// The resolvers' random stream for this client.
    pub fn draws(&mut self) -> &mut Stream {
        &mut self.draws
    }

    /// Schedules the client's deadline according to the node's clock.
    pub fn wind(&self, room: &mut SourceContext<'_>) {
        if let Some(at) = self.waits_until.or(self.directory.deadline()) {
            room.when(at, self.node, DiscoveryEvent::Dns(DnsEvent::Due));
        }
    }

    fn wake(&mut self, room: &mut SourceContext<'_>) {
        let mut out = Outbox::new();
        self.directory.wake(room.clock(self.node), &mut out);
        self.perform(room, out);
    }

    fn take(&mut self, room: &mut SourceContext<'_>, answer: dns::LookupResult) {
        self.waits_until = None;
        let half = Duration::from_nanos(self.draws.below(500_000_000)).as_secs_f64();
        let mut out = Outbox::new();
        let input = In::Answered { answer, jitter: 0.5 + half };
        self.directory.handle(room.clock(self.node), input, &mut out);
        self.perform(room, out);
    }

    fn perform(&mut self, room: &mut SourceContext<'_>, mut out: Outbox<Out>) {
        while let Some(order) = out.pop() {
            match order {
                Out::Fact(fact) => room.say(self.node, fact),
                Out::Ask => self.ask(room),
            }
        }
        self.wind(room);
    }

    fn ask(&mut self, room: &mut SourceContext<'_>) {
        self.number += 1;
        self.waits_until = Some(room.clock(self.node).tick + TIMEOUT);
        if !room.outage.is_stale(self.node) {
            let after = self.delay(room);
            let (node, start, number) = (self.node, self.start, self.number);
            room.at_backend(after, DiscoveryEvent::Dns(DnsEvent::Asked { node, start, number }));
        }
    }

    /// Half of a round-trip time.
    fn delay(&mut self, room: &SourceContext<'_>) -> Duration {
        let most = room.within / 2 + LEAST_MAX;
        self.draws.span(&(Duration::ZERO..=most))
    }
}
