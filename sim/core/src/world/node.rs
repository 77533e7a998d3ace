//! A node: a machine with clocks, and on it, while it is up, the production actors.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::actor::{Actor, Instant, Now};
use peer_ring_core::app::Apps;
use peer_ring_core::clocks::ClockBounds;
use peer_ring_core::id::{ActorId, ClusterId, Epoch, NodeId, NodeName, PartitionId, Seat};
use peer_ring_core::identity::{Identity, PersistedIdentity};
use peer_ring_core::key::Partitions;
use peer_ring_core::options::Options;
use peer_ring_core::reconfiguration::{paxos, policy};
use peer_ring_core::ring::{Definitions, Member, Ring};
use peer_ring_core::view::View;
use peer_ring_core::wiring::{Control, ControlSettings, Shard, ShardSettings};
use peer_ring_proto::hello::Protocols;

use crate::check::fences::Fences;
use crate::topology::NodeIndex;
use crate::world::clock::Clock;
use crate::world::cluster::Cluster;
use crate::world::disk::{Disk, DiskContents};
use crate::world::event::NodeEvent;
use crate::world::linger::Lingering;
use crate::world::random::Stream;
use crate::world::source::Source;
use crate::world::time::{Moment, Time};

/// A machine and the node on it.
pub struct Node {
    /// Its name.
    pub name: NodeName,
    /// Its seat: the hash of its name.
    pub seat: Seat,
    /// Its clocks.
    pub clock: Clock,
    /// Whether the node is a founder of the cluster.
    is_founder: bool,
    /// The identities under which it has written, one for each start.
    pub was: Vec<NodeId>,
    /// How often it was started.
    pub starts: u32,
    /// Whether it was told to leave since it last started without its records.
    pub was_told_to_leave: bool,
    /// The identity under which the node was last told to leave. Peers may act on that while the
    /// ring lists this identity.
    pub told_to_leave_as: Option<NodeId>,
    /// The start that has ended because the node had left, if any has.
    pub(super) left_in: Option<u32>,
    /// When it last lost its memory.
    pub crashed_at: Option<Moment>,
    /// The latest ring that it has known, in any of its starts.
    pub knew: Epoch,
    /// The value of `knew` when the node last lost its memory.
    pub knew_at_crash: Epoch,
    /// When the node last went down and was left without trustworthy records.
    pub blank_at: Moment,
    /// The events queued while the node is paused, oldest first; `None` when not paused.
    pub paused: Option<Vec<NodeEvent>>,
    /// When the node last resumed after a pause.
    pub resumed_at: Option<Time>,
    /// When one of the node's replicas last lacked data that it should hold.
    pub recovering_at: Time,
    /// When the node last forwarded a command without a start deadline, because it did not know the
    /// receiver's clock yet.
    pub handed_on_untimed: Option<Time>,
    /// When the node last learned that one of its writes was superseded.
    pub superseded_at: Option<Time>,
    /// When the node last ran the previous release, if it no longer does.
    pub former_until: Option<Time>,
    /// What it does about members that are down, from its next start on.
    pub(super) options: Options,
    /// Which versions of the wire it speaks from its next start on.
    pub wire: Protocols,
    /// The disk, if any. It survives restarts.
    pub disk: Option<Disk>,
    /// The disk events held back while the disk is full, oldest first; `None` when not full.
    pub unkept: Option<Vec<NodeEvent>>,
    /// When the disk last resumed accepting writes.
    pub kept_again_at: Option<Time>,
    /// Whether its disk was ever put back to a snapshot.
    pub is_rolled_back: bool,
    /// The collected partitions of which it was sent a page in a wire version that has no watermarks.
    pub missed_collections: BTreeSet<PartitionId>,
    /// An earlier state of its disk.
    pub snapshot: Option<Disk>,
    /// The identity of its votes in the snapshot that it was last put back to, if witnesses know better.
    pub refuted_vote: Option<NodeId>,
    /// Until when its memory was full, if it ever was.
    pub full_until: Option<Time>,
    /// The node itself, while it is up.
    pub life: Option<Life>,
    ids: Stream,
    threads: Stream,
    releases: Stream,
    /// Whether it runs the previous release of the apps, or did when it was last up.
    pub has_former_apps: bool,
}

/// A node that is up.
pub struct Life {
    /// The node's start number.
    pub start: u32,
    /// The identity of the node's data. Every start without data creates a new one.
    pub id: NodeId,
    /// Whether the node was told to hand off its data and leave.
    pub is_leaving: bool,
    /// The peers to which the node maintains links as the dialler.
    pub wanted: BTreeSet<NodeIndex>,
    /// Which versions of the wire it speaks.
    pub wire: Protocols,
    /// The bounds on the wall clock of the node's shards.
    pub clocks: ClockBounds,
    /// Membership and ring view.
    pub control: Control,
    /// The remaining actors, in one shard per thread.
    pub shards: Vec<Shard>,
    /// The time of each actor's next scheduled wake: the control actor's, then the shards'.
    armed: Vec<Option<Time>>,
    /// The ring that it proposed last.
    pub proposed: Option<Arc<Ring>>,
    /// The checks of changes that it has answered.
    pub(super) fences: Fences,
    /// The messages that wait for another to their peer.
    pub(super) lingering: Vec<Lingering>,
    /// The ring that each shard knows.
    pub rings: Vec<Option<Arc<Ring>>>,
    /// When each shard will have received all that the control actor has sent so far.
    learnt_at: Vec<Time>,
    /// The views that are on their way to each shard.
    pub coming: Vec<VecDeque<View>>,
}

/// Whether the nodes of a run take the [short cuts](Options::takes_short_cuts) of a settled ring.
pub(crate) fn takes_short_cuts(seed: u64) -> bool {
    Stream::new(seed, "short cuts", &[]).below(2) == 0
}

impl Node {
    /// A machine on which no node was started yet.
    #[must_use]
    pub fn new(seed: u64, index: NodeIndex, cluster: &Cluster) -> Self {
        let wire = cluster.wire.get(index.at()).copied().unwrap_or(Protocols::OURS);
        let stream = || Stream::new(seed, "disk", &[index.0.into()]);
        let disk = cluster.disk.clone().map(|takes| Disk::new(takes, stream()));
        let name = NodeName::new(&index.to_string()).expect("a letter and a number are a name");
        let mut options = Options::default();
        options.takes_short_cuts = takes_short_cuts(seed);
        options.splices_all = Stream::new(seed, "splices", &[]).below(2) == 0;
        Self {
            seat: name.seat(),
            name,
            clock: Clock::new(),
            is_founder: !cluster.spares.contains(&index),
            was: Vec::new(),
            starts: 0,
            was_told_to_leave: false,
            told_to_leave_as: None,
            left_in: None,
            handed_on_untimed: None,
            superseded_at: None,
            former_until: None,
            crashed_at: None,
            knew: Epoch::NONE,
            knew_at_crash: Epoch::NONE,
            blank_at: Moment::default(),
            paused: None,
            unkept: None,
            kept_again_at: None,
            is_rolled_back: false,
            missed_collections: BTreeSet::new(),
            snapshot: None,
            refuted_vote: None,
            full_until: None,
            resumed_at: None,
            recovering_at: Time::ZERO,
            options,
            wire,
            disk,
            life: None,
            ids: Stream::new(seed, "identity", &[index.0.into()]),
            threads: Stream::new(seed, "threads", &[index.0.into()]),
            releases: Stream::new(seed, "releases", &[index.0.into()]),
            has_former_apps: false,
        }
    }

    /// Whether it does not speak the newest version of the wire, and so is of an older release.
    pub fn is_former(&self) -> bool {
        self.wire.max < Protocols::OURS.max
    }

    /// Chooses the release of the apps for its next start. Most nodes begin with the previous one, and most restarts
    /// upgrade them. A node with an older wire never has the newer apps.
    pub(super) fn draw_release(&mut self) {
        let is_usual = self.releases.below(3) > 0;
        self.has_former_apps = self.is_former() || is_usual == (self.starts == 0);
    }

    /// The identity of its voting state, now or after its next start.
    pub fn vote(&self) -> Option<NodeId> {
        self.life.as_ref().map(Life::vote).or_else(|| self.disk.as_ref()?.vote())
    }

    /// Whether its disk is rolled back, and it has not heard of that yet.
    pub fn is_deceived(&self) -> bool {
        self.refuted_vote.is_some() && self.refuted_vote == self.vote()
    }

    /// Starts the node with nothing in its memory.
    pub fn start(&mut self, cluster: &Cluster, apps: &Apps, definitions: Definitions) {
        assert!(self.life.is_none(), "{} is up already", self.name);
        self.starts += 1;
        let fresh = PersistedIdentity { id: self.fresh_id(), vote: self.fresh_id() };
        let kept = self.disk.as_ref().and_then(Disk::identity);
        let durability = cluster.records.filter(|_| self.disk.is_some());
        let is_whole = durability.is_some() && self.disk.as_ref().is_some_and(Disk::has_records);
        let Identity { id, vote, run, has_records } = Identity::at_start(kept, is_whole, fresh);
        self.was.push(run);
        if !has_records {
            self.blank_at = self.crashed_at.unwrap_or_default();
        }
        // The identity is unchanged, so a leave that peers have started for it continues.
        self.was_told_to_leave &= has_records;
        let state = self.disk.as_mut().map(|disk| disk.start(PersistedIdentity { id, vote }));
        let settings = |index| ShardSettings {
            seat: self.seat,
            node: id,
            run,
            index,
            shards: cluster.shards,
            partitions: cluster.ring.partitions,
            coordinator: cluster.coordinator_settings(),
            durability,
            cache_bytes_max: cluster.cache_bytes_max,
            transfers: cluster.transfers.clone(),
            apps: apps.clone(),
        };
        let mut shards: Vec<_> =
            (0..cluster.shards).map(|index| Shard::new(settings(index))).collect();
        shards.iter_mut().for_each(Shard::check_positions);
        if let (Some(disk), true) = (&self.disk, durability.is_some()) {
            let DiskContents { records, places, damaged, .. } = disk.records();
            for shard in &mut shards {
                if has_records {
                    shard.restore(places.iter().map(|(partition, place)| (*partition, *place)));
                }
                for ((partition, key), record) in records {
                    shard.load(*partition, key, record.view());
                }
                damaged.iter().for_each(|partition| shard.note_damage(*partition));
            }
        }
        let armed = vec![None; shards.len() + 1];
        let me = Member {
            id,
            vote,
            address: self.name.as_str().into(),
            ..Member::new(self.name.clone())
        };
        let settings = self.control_settings(cluster, me, state.unwrap_or_default());
        let declared_counts = apps.declared_counts();
        let mut control =
            Control::new(ControlSettings { definitions, declared_counts, ..settings });
        if durability.is_some() {
            control = control.keeping_records();
        }
        self.life = Some(Life {
            lingering: Vec::new(),
            start: self.starts,
            id,
            is_leaving: false,
            wanted: BTreeSet::new(),
            wire: self.wire,
            clocks: ClockBounds::default(),
            control,
            shards,
            armed,
            proposed: None,
            fences: Fences::default(),
            rings: vec![None; cluster.shards.into()],
            learnt_at: vec![Time::ZERO; cluster.shards.into()],
            coming: vec![VecDeque::new(); cluster.shards.into()],
        });
    }

    fn control_settings(
        &mut self,
        cluster: &Cluster,
        me: Member,
        kept: paxos::State,
    ) -> ControlSettings {
        // Before the first start, no cluster existed that could contact the node.
        let is_first = self.starts == 1;
        // A spare never founds a cluster; it joins one. If there are spares, a restarted node does
        // not found one either. With enough spares on its side of a network partition it would
        // found a second cluster, since no node there knows of the first.
        let is_told_to_found = self.is_founder && (is_first || cluster.spares.is_empty());
        let bootstrap_expect =
            if is_told_to_found { cluster.founders().count() } else { usize::MAX };
        let alone_for = if is_first { Duration::ZERO } else { cluster.policy.alone_for };
        let bytes_per_second = cluster.transfers.bytes_per_second;
        ControlSettings {
            me,
            founding: ClusterId(self.fresh_id().0),
            membership: cluster.membership.clone(),
            ring: cluster.ring.clone(),
            agreed: cluster.agreed.clone(),
            definitions: Definitions::new(),
            declared_counts: BTreeSet::new(),
            policy: policy::Settings {
                bootstrap_expect,
                alone_for,
                bytes_per_second,
                ..cluster.policy.clone()
            },
            options: self.options.clone(),
            is_ephemeral: cluster.disk.is_none(),
            hears_of_deletions: cluster.discovery.source == Source::Kubernetes,
            wire: self.wire.max,
            shards: cluster.shards,
            kept,
        }
    }

    /// An unused identity. Zero is never an identity.
    fn fresh_id(&mut self) -> NodeId {
        NodeId(self.ids.draw() | 1)
    }

    /// Whether the disk is full. If so, `event` is deferred until the disk has room.
    pub fn is_held_up(&mut self, event: impl FnOnce() -> NodeEvent) -> bool {
        let Some(waiting) = &mut self.unkept else {
            return false;
        };
        waiting.push(event());
        true
    }

    /// The running node, if its start number is still `start`.
    pub fn life_of(&mut self, start: u32) -> Option<&mut Life> {
        self.life.as_mut().filter(|life| life.start == start)
    }

    /// When shard `index` receives a message that the control actor sends at `time`. Messages
    /// arrive in order, but may be delayed.
    pub fn learns_at(&mut self, index: u8, time: Time, cluster: &Cluster) -> Time {
        if cluster.threads_apart.is_zero() {
            return time;
        }
        let takes = self.threads.span(&(Duration::ZERO..=cluster.threads_apart));
        let Some(life) = &mut self.life else {
            return time;
        };
        let learnt_at = &mut life.learnt_at[usize::from(index)];
        *learnt_at = (time + takes).max(*learnt_at);
        *learnt_at
    }

    /// The time for which to schedule the wake of `actor`, unless it is already scheduled.
    pub fn arm(&mut self, actor: ActorId, time: Time) -> Option<Time> {
        let life = self.life.as_mut()?;
        let at = self.clock.when(life.deadline(actor)?).max(time);
        let armed = &mut life.armed[slot(actor)];
        if armed.is_some_and(|armed| armed <= at) {
            return None;
        }
        *armed = Some(at);
        Some(at)
    }

    /// Forgets the scheduled wakes. Wakes still on the agenda will be ignored.
    pub fn disarm(&mut self) {
        if let Some(life) = &mut self.life {
            life.armed.fill(None);
        }
    }
}

impl Life {
    /// The identity of the node's voting state.
    #[must_use]
    pub fn vote(&self) -> NodeId {
        self.control.reconfigurator().known().own().member.vote
    }

    /// The partitions that all its shards have, and their generation; `None` while they regroup.
    #[must_use]
    pub fn partitions(&self) -> Option<(Partitions, u32)> {
        let generation =
            |ring: Option<&Arc<Ring>>| ring.map_or(0, |it| it.partitioning().generation);
        let first = generation(self.rings[0].as_ref());
        let all = self.shards.iter().map(Shard::ring).chain(self.rings.iter().map(Option::as_ref));
        all.map(generation).all(|it| it == first).then(|| (self.shards[0].partitions(), first))
    }

    /// Clears the scheduled wake of `actor`. Returns whether the actor is due by its own clock.
    pub fn is_due(&mut self, actor: ActorId, time: Time, now: Now) -> bool {
        let armed = &mut self.armed[slot(actor)];
        if armed.is_none_or(|armed| armed > time) {
            return false;
        }
        *armed = None;
        self.deadline(actor).is_some_and(|deadline| deadline <= now.tick)
    }

    fn deadline(&self, actor: ActorId) -> Option<Instant> {
        match actor {
            ActorId::Control => self.control.deadline(),
            ActorId::Shard(index) => self.shards[usize::from(index)].deadline(),
        }
    }
}

fn slot(actor: ActorId) -> usize {
    match actor {
        ActorId::Control => 0,
        ActorId::Shard(index) => usize::from(index) + 1,
    }
}
