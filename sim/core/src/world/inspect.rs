//! Inspection of a world: global state that checkers and budgets can see, but nodes cannot.

use std::collections::BTreeSet;
use std::sync::Arc;

use peer_ring_core::actor::Now;
use peer_ring_core::coordinator::UnderWay;
use peer_ring_core::id::{NamespaceId, NodeId, PartitionId, Seat};
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::peer::Lane;
use peer_ring_core::replica::ReplicaStore;
use peer_ring_core::ring::{Member, Ring};
use peer_ring_core::view::{PeerState, View};
use peer_ring_core::wiring::shard_of;
use peer_ring_proto::WireVersion;

use crate::check::Violation;
use crate::check::dropped::Dropped;
use crate::check::idle::IdleTraffic;
use crate::check::orders::Orders;
use crate::check::ring::Rings;
use crate::check::votes::Votes;
use crate::story::Names;
use crate::topology::{Hop, NodeIndex};
use crate::world::World;
use crate::world::cluster::Cluster;
use crate::world::disk::Disk;
use crate::world::network::Traffic;
use crate::world::node::Node;
use crate::world::time::{Moment, Time};
use crate::world::trace::Trace;

impl World {
    /// The number of the last event, and the time.
    #[must_use]
    pub fn now(&self) -> Moment {
        self.now
    }

    /// The cluster under test.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// What happened so far.
    #[must_use]
    pub fn trace(&self) -> &Trace {
        &self.trace
    }

    /// What happened to messages so far.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        self.network.traffic()
    }

    /// The first link that was dropped because of a hello meant for another node, if any.
    #[must_use]
    pub fn link_given_up(&self) -> Option<&str> {
        self.link_given_up.as_deref()
    }

    /// The rings that nodes followed so far.
    #[must_use]
    pub fn rings(&self) -> &Rings {
        &self.rings
    }

    /// All nodes.
    pub fn nodes(&self) -> impl DoubleEndedIterator<Item = NodeIndex> + Clone + use<> {
        (0..self.cluster.nodes).map(NodeIndex)
    }

    /// What the clocks of a node show.
    #[must_use]
    pub fn clock(&self, node: NodeIndex) -> Now {
        self.node_now(node)
    }

    /// Whether a node is up.
    #[must_use]
    pub fn is_up(&self, node: NodeIndex) -> bool {
        self.nodes[node.at()].life.is_some()
    }

    /// Whether a node has learned, from `since` on, that one of its writes was superseded.
    #[must_use]
    pub fn was_superseded(&self, node: NodeIndex, since: Time) -> bool {
        self.nodes[node.at()].superseded_at.is_some_and(|at| at >= since)
    }

    /// Whether the links between two nodes have been up and fault-free from `since` on.
    #[must_use]
    pub fn were_linked(&self, one: NodeIndex, other: NodeIndex, since: Time) -> bool {
        let hop = Hop { from: one, to: other };
        one == other
            || self.network.was_well(hop, since) && self.network.was_well(hop.back(), since)
    }

    /// Whether a namespace is agreed, or an app without namespaces has made a change.
    #[must_use]
    pub fn has_changes(&self) -> bool {
        self.was_asked_to_change || self.ring().is_some_and(|ring| !ring.agreed().is_empty())
    }

    /// Whether a command for the primary of `key` runs there alone. In an agreed namespace it is a change.
    pub(crate) fn needs_primary(&self, key: Key) -> bool {
        let asked = self.asked_of_primary.get(&key).zip(self.ring());
        asked.is_some_and(|(namespace, ring)| !ring.is_agreed(*namespace))
    }

    /// When a node last learned of a new ring.
    #[must_use]
    pub fn ring_seen_at(&self) -> Time {
        self.ring_seen_at
    }

    /// The votes cast on rings.
    #[must_use]
    pub fn votes(&self) -> &Votes {
        &self.votes
    }

    /// The data that nodes have dropped.
    #[must_use]
    pub fn dropped(&self) -> &Dropped {
        &self.dropped
    }

    /// The outcomes of operator orders.
    #[must_use]
    pub fn orders(&self) -> &Orders {
        &self.orders
    }

    /// The unnecessary messages sent since [`World::listen`].
    #[must_use]
    pub fn talk(&self) -> &IdleTraffic {
        &self.talk
    }

    /// The result of the per-step checks.
    ///
    /// # Errors
    /// The first violation.
    pub fn check_steps(&self) -> Result<(), Violation> {
        self.wrong_step.clone().map_or(Ok(()), Err)
    }

    /// Whether any request was ever submitted.
    #[must_use]
    pub fn was_asked(&self) -> bool {
        self.was_asked
    }

    /// The wire version that a node uses with a peer, while the node considers the link up.
    #[must_use]
    pub fn spoken(&self, hop: Hop, lane: Lane) -> Option<WireVersion> {
        self.network.session(hop, lane).map(|session| session.wire)
    }

    /// When a node last lost its memory, if it ever did.
    #[must_use]
    pub fn crashed_at(&self, node: NodeIndex) -> Option<Moment> {
        self.nodes[node.at()].crashed_at
    }

    /// The names of nodes, and of what they wrote.
    #[must_use]
    pub fn names(&self) -> Names {
        let mut names = Names::simulated();
        for machine in &self.nodes {
            machine.was.iter().for_each(|id| names.learn_data(&machine.name, *id));
        }
        names
    }

    /// The node on `seat`.
    ///
    /// # Panics
    /// When there is no such seat: nodes only know those of the cluster.
    #[must_use]
    pub fn index_of(&self, seat: Seat) -> NodeIndex {
        *self.by_seat.get(&seat).expect("every seat is one of the cluster's")
    }

    /// The newest ring that any node has ever followed. It is decided, even if some nodes do not
    /// know it yet.
    #[must_use]
    pub fn ring(&self) -> Option<&Arc<Ring>> {
        self.rings.newest()
    }

    /// The newest ring left in any memory or on any disk if `node` loses its memory.
    #[must_use]
    pub fn ring_without(&self, node: NodeIndex) -> Option<&Arc<Ring>> {
        let others = self.up().filter(|other| *other != node);
        let known = others.filter_map(|other| self.view(other)?.ring.as_ref());
        let kept = self.nodes.iter().filter_map(|node| node.disk.as_ref()?.ring());
        known.chain(kept).max_by_key(|ring| ring.epoch())
    }

    /// Whether the ring moves, as far as `node` knows.
    pub(super) fn is_moving(&self, node: NodeIndex) -> bool {
        let ring = self.view(node).and_then(|view| view.ring.as_ref());
        ring.is_some_and(|ring| ring.is_moving())
    }

    /// The nodes that own `partition` and hold its records, in preference list order.
    pub fn owners(&self, partition: PartitionId) -> impl ExactSizeIterator<Item = NodeIndex> {
        self.first_owners(partition, self.holders)
    }

    /// The given number of owners of `partition`, from the start of the preference list.
    pub fn first_owners(
        &self,
        partition: PartitionId,
        count: u8,
    ) -> impl ExactSizeIterator<Item = NodeIndex> {
        let seats = self.ring().map(|ring| ring.owners(partition, count));
        seats.unwrap_or_default().iter().map(|seat| self.index_of(*seat))
    }

    /// Like `first_owners`, for the future owners of `partition`; empty if its owners do not
    /// change.
    pub fn first_targets(
        &self,
        partition: PartitionId,
        count: u8,
    ) -> impl ExactSizeIterator<Item = NodeIndex> {
        let seats = self.ring().and_then(|ring| ring.targets(partition, count));
        seats.unwrap_or_default().iter().map(|seat| self.index_of(*seat))
    }

    /// The future owners of `partition` that will hold its records; empty if its owners do not
    /// change.
    pub fn targets(&self, partition: PartitionId) -> impl ExactSizeIterator<Item = NodeIndex> {
        self.first_targets(partition, self.holders)
    }

    /// The distinct replica counts in use.
    #[must_use]
    pub fn replica_counts(&self) -> &BTreeSet<u8> {
        &self.replica_counts
    }

    /// How many of a partition's owners hold its records.
    #[must_use]
    pub fn holders(&self) -> u8 {
        self.holders
    }

    /// The nodes that are up.
    pub fn up(&self) -> impl Iterator<Item = NodeIndex> {
        self.nodes().filter(|node| self.is_up(*node))
    }

    /// Whether `node` is up and was told to hand off its data and leave.
    #[must_use]
    pub fn is_leaving(&self, node: NodeIndex) -> bool {
        self.nodes[node.at()].life.as_ref().is_some_and(|life| life.is_leaving)
    }

    /// Whether the newest ring lists the data identity of the node running on this machine.
    #[must_use]
    pub fn is_named(&self, node: NodeIndex) -> bool {
        let member = self.ring().and_then(|ring| ring.member(self.nodes[node.at()].seat));
        member.is_some_and(|member| self.id(node) == Some(member.id))
    }

    /// Whether the newest ring has a member on the seat of `node`.
    #[must_use]
    pub fn is_member(&self, node: NodeIndex) -> bool {
        self.ring().is_some_and(|ring| ring.member(self.nodes[node.at()].seat).is_some())
    }

    /// Whether this member still has its voting state, now or after its next start.
    #[must_use]
    pub fn can_vote(&self, member: &Member) -> bool {
        let machine = &self.nodes[self.index_of(member.seat()).at()];
        machine.vote() == Some(member.vote) && !machine.is_deceived()
    }

    /// Whether votes survive a crash.
    #[must_use]
    pub fn keeps_votes(&self) -> bool {
        self.cluster.disk.is_some()
    }

    /// The first node from this one on, by number, that is up and in the ring.
    #[must_use]
    pub fn member_from(&self, node: NodeIndex) -> Option<NodeIndex> {
        let (before, after): (Vec<_>, Vec<_>) = self.nodes().partition(|other| *other < node);
        after.into_iter().chain(before).find(|node| self.is_named(*node))
    }

    /// The identity of the data of `node`, while that is up.
    #[must_use]
    pub fn id(&self, node: NodeIndex) -> Option<NodeId> {
        self.nodes[node.at()].life.as_ref().map(|life| life.id)
    }

    /// What `node` knows of its cluster, while it is up.
    #[must_use]
    pub fn view(&self, node: NodeIndex) -> Option<&View> {
        self.nodes[node.at()].life.as_ref().map(|life| life.control.view())
    }

    /// The replica of `partition` on `node`, while that is up and has the partitions of the newest ring.
    #[must_use]
    pub fn replica(&self, node: NodeIndex, partition: PartitionId) -> Option<&ReplicaStore> {
        let (_, generation) = self.nodes[node.at()].life.as_ref()?.partitions()?;
        self.own_replica(node, partition).filter(|_| generation == self.generation())
    }

    /// The replica of `node` that has `key`, among the partitions that the node has now.
    #[must_use]
    pub fn replica_at(&self, node: NodeIndex, key: Key) -> Option<&ReplicaStore> {
        let (partitions, _) = self.nodes[node.at()].life.as_ref()?.partitions()?;
        self.own_replica(node, partitions.of(key))
    }

    fn own_replica(&self, node: NodeIndex, partition: PartitionId) -> Option<&ReplicaStore> {
        let life = self.nodes[node.at()].life.as_ref()?;
        let shard = &life.shards[usize::from(shard_of(partition, self.cluster.shards))];
        shard.replicas().find(|(held, _)| *held == partition).map(|(_, replica)| replica)
    }

    /// Whether records of `node` are on their way between its shards.
    #[must_use]
    pub fn is_regrouping(&self, node: NodeIndex) -> bool {
        self.nodes[node.at()].life.as_ref().is_some_and(|life| life.partitions().is_none())
    }

    /// The partitions of the newest ring.
    #[must_use]
    pub fn partitions(&self) -> Partitions {
        self.ring().map_or(self.cluster.ring.partitions, |ring| ring.partitions())
    }

    /// How often their number has changed.
    pub(super) fn generation(&self) -> u32 {
        self.ring().map_or(0, |ring| ring.partitioning().generation)
    }

    /// The position of the record under a table key.
    #[must_use]
    pub fn position(&self, table_key: &[u8]) -> Key {
        self.apps.position(table_key)
    }

    /// How many bytes of keys and values all nodes together hold.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let lives = self.nodes.iter().filter_map(|node| node.life.as_ref());
        let shards = lives.flat_map(|life| &life.shards).map(|shard| shard.stats());
        shards.map(|stats| stats.bytes).sum()
    }

    /// How many records `node` holds of each partition, while it is up.
    pub fn held(&self, node: NodeIndex) -> impl Iterator<Item = (PartitionId, u64)> {
        let life = self.nodes[node.at()].life.as_ref();
        let shards = life.into_iter().flat_map(|life| &life.shards);
        let replicas = shards.flat_map(peer_ring_core::wiring::Shard::replicas);
        replicas.map(|(partition, replica)| {
            let stats = replica.stats();
            (partition, stats.records + stats.tombstones)
        })
    }

    /// Whether `node` holds every acknowledged write of `partition`.
    #[must_use]
    pub fn has_caught_up(&self, node: NodeIndex, partition: PartitionId) -> bool {
        self.replica(node, partition).is_some_and(ReplicaStore::has_caught_up)
            && !self.nodes[node.at()].is_deceived()
    }

    /// Whether the replica of `partition` on `node` counts in the layout that the node knows.
    #[must_use]
    pub fn counts(&self, node: NodeIndex, partition: PartitionId) -> bool {
        let machine = &self.nodes[node.at()];
        // A node whose disk is rolled back is excluded until its ring names its new vote.
        let is_refuted = |ring: &Ring| {
            ring.member(machine.seat).is_some_and(|it| Some(it.vote) == machine.refuted_vote)
        };
        let ring = self.view(node).and_then(|view| view.ring.as_deref());
        let replica = self.replica(node, partition);
        ring.is_some_and(|ring| !is_refuted(ring))
            && !machine.is_deceived()
            && replica.is_some_and(|replica| !replica.is_recovering())
    }

    /// Whether reads of `namespace` may run as [queries](peer_ring_core::change::Query).
    #[must_use]
    pub fn runs_queries(&self, namespace: NamespaceId) -> bool {
        self.nodes.iter().any(|node| node.options.takes_short_cuts)
            && self.ring().is_some_and(|ring| ring.is_finalized() && ring.is_agreed(namespace))
    }

    /// Whether `node` knows the newest ring.
    #[must_use]
    pub fn is_current_ring(&self, node: NodeIndex) -> bool {
        let epoch = |ring: &Arc<Ring>| ring.epoch();
        let known = self.view(node).and_then(|view| view.ring.as_ref()).map(epoch);
        known.is_some() && known == self.ring().map(epoch)
    }

    /// Whether `node` knows the layout of `partition` in the newest ring, and so answers nodes that
    /// follow that ring.
    #[must_use]
    pub fn is_current(&self, node: NodeIndex, partition: PartitionId) -> bool {
        let shard = usize::from(shard_of(partition, self.cluster.shards));
        let life = self.nodes[node.at()].life.as_ref();
        let known = life.and_then(|life| life.rings[shard].as_ref());
        let since = |ring: &Arc<Ring>| {
            (ring.partitioning().generation == self.generation())
                .then(|| ring.layout_epoch(partition))
        };
        known.is_some() && known.map(since) == self.ring().map(since)
    }

    /// Whether a node reports serving as many partitions as it owns in `ring`.
    fn says_what_it_owns(&self, node: NodeIndex, ring: &Ring) -> bool {
        let Node { life, seat, .. } = &self.nodes[node.at()];
        let shards = life.iter().flat_map(|life| &life.shards);
        let served: u32 = shards.map(|shard| shard.owned().caught_up).sum();
        ring.owned_by(*seat).count() == served as usize
    }

    /// How many replicas of all nodes are recovering; those of nodes that are down are not counted.
    #[must_use]
    pub fn recovering(&self) -> usize {
        let lives = self.nodes.iter().filter_map(|node| node.life.as_ref());
        lives.flat_map(|life| &life.shards).map(|shard| shard.recovering()).sum()
    }

    /// The number of partitions for which `node` reports that an owner may have missed a write.
    fn under_replicated(&self, node: NodeIndex) -> u32 {
        let life = self.nodes[node.at()].life.as_ref();
        life.map_or(0, |life| life.control.reconfigurator().known().own().under_replicated)
    }

    /// The number of partitions for which `node` reports holding data without being an owner.
    #[must_use]
    pub fn strays(&self, node: NodeIndex) -> u32 {
        let life = self.nodes[node.at()].life.as_ref();
        life.map_or(0, |life| life.control.reconfigurator().known().own().strays)
    }

    /// Whether no node is waiting for acknowledgements or has more to send.
    pub fn is_calm(&self) -> bool {
        self.nodes().all(|node| {
            let is_done =
                |(under_way, pages): (UnderWay, usize)| under_way.unconfirmed == 0 && pages == 0;
            // Votes that a slow disk has queued are sent long after it is quick again.
            let has_votes =
                self.nodes[node.at()].disk.as_ref().is_some_and(Disk::has_votes_under_way);
            !has_votes && self.under_replicated(node) == 0 && self.kept(node).all(is_done)
        })
    }

    /// The in-memory state of each coordinator of a node, with the number of pages in flight on its
    /// shard.
    pub fn kept(&self, node: NodeIndex) -> impl Iterator<Item = (UnderWay, usize)> {
        let life = self.nodes[node.at()].life.as_ref();
        let shards = life.into_iter().flat_map(|life| &life.shards);
        shards.map(|shard| (shard.coordinator().under_way(), shard.pages_inflight()))
    }

    /// How many commands a shard coordinates.
    pub(super) fn commands_under_way(&self, node: NodeIndex, shard: u8) -> usize {
        let life = self.nodes[node.at()].life.as_ref();
        life.map_or(0, |life| life.shards[usize::from(shard)].coordinator().inflight())
    }

    /// Whether running members differ in their newest wire version.
    fn is_mixed(&self) -> bool {
        let named = self.up().filter(|node| self.is_named(*node));
        let mut newest =
            named.filter_map(|node| Some(self.nodes[node.at()].life.as_ref()?.wire.max));
        let first = newest.next();
        newest.any(|other| Some(other) != first)
    }

    /// Whether there are fewer members than the replica count, and joins are blocked because nodes
    /// run mixed releases.
    #[must_use]
    pub fn is_stunted(&self) -> bool {
        let members = self.up().filter(|node| self.is_named(*node)).count();
        self.is_mixed() && members < usize::from(self.holders)
    }

    /// Whether the cluster has fully settled: see [`World::is_unfinished`].
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.is_unfinished().is_none()
    }

    /// What still keeps the cluster from being settled, or `None`. In a settled cluster, exactly
    /// the running nodes are members of one settled ring, and each holds exactly what it owns. All
    /// are linked, see each other alive, and have discovered each other.
    #[must_use]
    pub fn is_unfinished(&self) -> Option<String> {
        let Some(ring) = self.ring() else {
            return Some("there is no ring".to_owned());
        };
        let is_mixed = self.is_mixed();
        // No node joins or leaves automatically while releases are mixed.
        let up: Vec<_> = self.up().filter(|node| !is_mixed || self.is_named(*node)).collect();
        if ring.is_moving() {
            return Some(format!("ring {} is moving", ring.epoch()));
        }
        if let Some(goal) = ring.goal() {
            return Some(format!("ring {} is on its way to {goal}", ring.epoch()));
        }
        if let Some(node) = up.iter().find(|node| !self.is_named(**node)) {
            return Some(format!("ring {} does not name {node} as it is", ring.epoch()));
        }
        // A requested leave still proceeds, but together with pending joins, which are blocked.
        let is_held = is_mixed && self.up().any(|node| !self.is_named(node));
        if let Some(node) = up.iter().find(|node| !is_held && self.is_leaving(**node)) {
            return Some(format!("{node} is to leave, and has not"));
        }
        if ring.members().len() > up.len() {
            let (members, up) = (ring.members().len(), up.len());
            return Some(format!("ring {} has {members} members, and {up} are up", ring.epoch()));
        }
        if let Some(node) = up.iter().find(|node| ring.is_lapsed(self.nodes[node.at()].seat)) {
            return Some(format!("ring {} has not taken {node} back", ring.epoch()));
        }
        if !ring.deposed().is_empty() {
            return Some(format!("in ring {} somebody is deposed", ring.epoch()));
        }
        for node in &up {
            let Some(view) = self.view(*node) else {
                continue;
            };
            if view.ring.as_ref().map(|ring| ring.epoch()) != Some(ring.epoch()) {
                return Some(format!("{node} does not know ring {}", ring.epoch()));
            }
            let is_alive = |other: &NodeIndex| {
                let seat = self.nodes[other.at()].seat;
                other == node || view.health.state(seat) == PeerState::Alive
            };
            if let Some(other) = up.iter().find(|other| !is_alive(other)) {
                return Some(format!("{node} does not see {other} alive"));
            }
        }
        let untold = |node: &NodeIndex| Some((*node, self.untold(*node)?));
        if let Some((node, other)) = up.iter().find_map(untold) {
            return Some(format!("discovery does not show {other} to {node}"));
        }
        if let Some(node) = up.iter().find(|node| self.under_replicated(**node) > 0) {
            return Some(format!("{node} does not know whether others have what they missed"));
        }
        if let Some(node) = up.iter().find(|node| self.strays(**node) > 0) {
            return Some(format!("{node} still holds what is others'"));
        }
        if let Some(node) = up.iter().find(|node| !self.says_what_it_owns(**node, ring)) {
            return Some(format!("{node} does not say that it serves all it owns"));
        }
        match (self.recovering(), self.network.is_whole(self.now.at, &up)) {
            (0, true) => None,
            (0, false) => Some("not all links stand".to_owned()),
            (recovering, _) => Some(format!("{recovering} replicas are recovering")),
        }
    }
}
