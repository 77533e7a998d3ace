//! The zone, its server, and the resolvers between the server and the nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{DnsEvent, ResolverAnswer};
use crate::topology::NodeIndex;
use crate::world::discovery::DiscoveryEvent;
use crate::world::discovery::room::SourceContext;
use crate::world::random::{Chance, Stream};
use crate::world::time::Time;

/// Clusters are founded by this time, and queries may start to fail.
const FOUNDED_AT: Time = Time(1_000_000_000);
/// For how long a server that is back may have no records.
const EMPTY_FOR: Duration = Duration::from_millis(500);
/// The TTL given to a stale record: RFC 8767, section 4.
const STALE_TTL: Duration = Duration::from_secs(30);

/// The records of a name, and the resolvers that cache them.
pub(super) struct DnsZone {
    habits: ZoneBehaviour,
    /// The nodes that should have a record.
    there: BTreeSet<NodeIndex>,
    /// The nodes that have a record.
    records: BTreeSet<NodeIndex>,
    /// The zone is empty until this time.
    empty_until: Time,
    resolvers: Vec<Option<CacheEntry>>,
    /// How many answers the server has given.
    answers: usize,
    /// How many resolver responses omitted a node.
    partial: usize,
    draws: Stream,
}

/// The behaviour of this zone.
struct ZoneBehaviour {
    ttl: Duration,
    /// Whether a node that is down has no record.
    has_only_living: bool,
    /// Whether resolvers serve stale records when the server is unreachable.
    serves_stale: bool,
    /// The server omits a node from every nth response; never when zero.
    leaves_out_every: usize,
    /// The chances that a query fails, and that its response is partial.
    fails: Chance,
}

/// A resolver's cache entry.
#[derive(Clone)]
struct CacheEntry {
    nodes: BTreeSet<NodeIndex>,
    until: Time,
}

impl DnsZone {
    pub fn new(seed: u64) -> Self {
        let mut draws = Stream::new(seed, "dns zone", &[]);
        let habits = ZoneBehaviour {
            ttl: Duration::from_millis(draws.within(200..=2_000)),
            has_only_living: draws.below(2) == 0,
            serves_stale: draws.below(2) == 0,
            leaves_out_every: *draws.pick(&[0, 2, 5]),
            fails: Chance::percent(*draws.pick(&[0, 2, 10])),
        };
        let resolvers = vec![None; 1 + draws.index(3)];
        let (there, records) = (BTreeSet::new(), BTreeSet::new());
        let (answers, partial) = (0, 0);
        Self { habits, there, records, empty_until: Time::ZERO, resolvers, answers, partial, draws }
    }

    /// A node has started.
    pub fn start(&mut self, node: NodeIndex) {
        self.there.insert(node);
    }

    /// A node is down. Returns whether its record must be removed.
    pub fn stop(&mut self, node: NodeIndex, said_goodbye: bool) -> bool {
        (said_goodbye || self.habits.has_only_living) && self.there.remove(&node)
    }

    /// Schedules a zone update soon.
    pub fn hurry(&mut self, room: &mut SourceContext<'_>, word: DnsEvent) {
        let after = self.draws.span(&(Duration::ZERO..=room.within / 2));
        room.at_backend(after, DiscoveryEvent::Dns(word));
    }

    /// Adds or removes a node's record.
    pub fn enter(&mut self, node: NodeIndex) {
        match self.there.contains(&node) {
            true => self.records.insert(node),
            false => self.records.remove(&node),
        };
    }

    /// Brings all records up to date.
    pub fn enter_all(&mut self) {
        self.records.clone_from(&self.there);
    }

    /// Restarts the server, possibly before the zone is loaded.
    pub fn restart(&mut self, now: Time) {
        if self.draws.below(2) == 0 {
            self.empty_until = now + self.draws.span(&(Duration::ZERO..=EMPTY_FOR));
        }
    }

    /// What a resolver answers a node.
    pub fn answer(
        &mut self,
        room: &SourceContext<'_>,
        node: NodeIndex,
        draws: &mut Stream,
    ) -> ResolverAnswer {
        let is_founded = room.now >= FOUNDED_AT;
        if is_founded && draws.happens(self.habits.fails) {
            return ResolverAnswer::Failed;
        }
        let resolver = draws.index(self.resolvers.len());
        let Some((mut nodes, ttl)) = self.resolve(room, resolver) else {
            return ResolverAnswer::Failed;
        };
        nodes.retain(|about| *about == node || room.outage.shows(node, *about));
        let is_whole = !is_founded || !draws.happens(self.habits.fails);
        if !is_whole {
            leave_out(&mut nodes, self.partial);
            self.partial += 1;
        }
        ResolverAnswer::Records { nodes, ttl, is_whole }
    }

    /// A resolver's cached or freshly fetched records, and their remaining TTL.
    fn resolve(
        &mut self,
        room: &SourceContext<'_>,
        resolver: usize,
    ) -> Option<(BTreeSet<NodeIndex>, Duration)> {
        let remembered = self.resolvers[resolver].clone();
        if let Some(CacheEntry { nodes, until }) = &remembered
            && *until > room.now
        {
            return Some((nodes.clone(), until.since(room.now)));
        }
        if room.outage.is_out() {
            let stale = remembered.filter(|it| self.habits.serves_stale && !it.nodes.is_empty());
            return stale.map(|it| (it.nodes, STALE_TTL));
        }
        let nodes = self.ask_server(room.now);
        let ttl = if nodes.is_empty() { self.habits.ttl / 2 } else { self.habits.ttl };
        self.resolvers[resolver] = Some(CacheEntry { nodes: nodes.clone(), until: room.now + ttl });
        Some((nodes, ttl))
    }

    fn ask_server(&mut self, now: Time) -> BTreeSet<NodeIndex> {
        if now < self.empty_until {
            return BTreeSet::new();
        }
        let mut nodes = self.records.clone();
        self.answers += 1;
        let every = self.habits.leaves_out_every;
        if now >= FOUNDED_AT && every > 0 && self.answers.is_multiple_of(every) {
            leave_out(&mut nodes, self.answers / every);
        }
        nodes
    }
}

/// Removes one node, in rotation, unless it is the only one.
fn leave_out(nodes: &mut BTreeSet<NodeIndex>, turn: usize) {
    if nodes.len() > 1
        && let Some(node) = nodes.iter().nth(turn % nodes.len()).copied()
    {
        nodes.remove(&node);
    }
}
