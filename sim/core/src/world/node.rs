//! A node: a machine with clocks, and on it, while it is up, the production actors.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::actor::{Actor, Instant, Now};
use peer_ring_core::app::Apps;
use peer_ring_core::clocks::ClockBounds;
use peer_ring_core::id::{ActorId, ClusterId, Epoch, NodeId, NodeName, Seat};
use peer_ring_core::identity::{Identity, PersistedIdentity};
use peer_ring_core::reconfiguration::{paxos, policy};
use peer_ring_core::ring::{Member, Ring};
use peer_ring_core::wiring::{Control, ControlSettings, Shard, ShardSettings};
use peer_ring_proto::hello::Protocols;

use crate::world::clock::Clock;
use crate::world::cluster::Cluster;
use crate::world::disk::{Content, Disk};
use crate::world::event::{NodeEvent, NodeIndex};
use crate::world::random::Stream;
use crate::world::time::{Moment, Time};

/// A machine and the node on it.
pub struct Node {
    /// Its name.
    pub name: NodeName,
    /// Its seat: the hash of its name.
    pub seat: Seat,
    /// Its clocks.
    pub clock: Clock,
    /// Whether it is one of those that found the cluster.
    is_founder: bool,
    /// The identities under which it has written, one for each start.
    pub was: Vec<NodeId>,
    /// How often it was started.
    pub starts: u32,
    /// Whether it was told to leave since it last started without its records.
    pub was_told_to_leave: bool,
    /// The identity under which it was last told so. Others may act on that while the ring names it.
    pub told_to_leave_as: Option<NodeId>,
    /// When it last lost its memory.
    pub crashed_at: Option<Moment>,
    /// The latest ring that it has known, in any of its starts.
    pub knew: Epoch,
    /// The same, when it last lost its memory.
    pub knew_at_crash: Epoch,
    /// When it last went down to come back without records that it could believe.
    pub blank_at: Moment,
    /// What waits for it while it is paused, oldest first; `None` while it is not.
    pub paused: Option<Vec<NodeEvent>>,
    /// When it last went on after a pause.
    pub resumed_at: Option<Time>,
    /// When some replica of it last lacked what it was to have.
    pub recovering_at: Time,
    /// When it last handed a command on without saying until when that may be begun, since it did not
    /// know its receiver's clock yet.
    pub handed_on_untimed: Option<Time>,
    /// When it was told last that a write of its had been replaced meanwhile.
    pub superseded_at: Option<Time>,
    /// When it was last of the release before, if it is not any more.
    pub former_until: Option<Time>,
    /// Which versions of the wire it speaks from its next start on.
    pub wire: Protocols,
    /// What it keeps from one start to the next, if it has anything to keep it on.
    pub disk: Option<Disk>,
    /// What its disk would have done since it takes nothing, oldest first; `None` while it takes all.
    pub unkept: Option<Vec<NodeEvent>>,
    /// When its disk last took something again.
    pub kept_again_at: Option<Time>,
    /// The node itself, while it is up.
    pub life: Option<Life>,
    ids: Stream,
    threads: Stream,
}

/// A node that is up.
pub struct Life {
    /// Which start of the node this is.
    pub start: u32,
    /// The identity of its data: another one at every start that finds none.
    pub id: NodeId,
    /// The identity of its memory of what it voted for.
    pub vote: NodeId,
    /// Whether it was told to hand over what it has, and go.
    pub is_leaving: bool,
    /// Whom it keeps links to, as far as they are its to dial.
    pub wanted: BTreeSet<NodeIndex>,
    /// Which versions of the wire it speaks.
    pub wire: Protocols,
    /// Within what its shards' wall clock keeps.
    pub clocks: ClockBounds,
    /// Membership and ring view.
    pub control: Control,
    /// The rest, in as many shares as the node has threads.
    pub shards: Vec<Shard>,
    /// For when each actor's next wake is on the agenda: the control actor's, then the shards'.
    armed: Vec<Option<Time>>,
    /// The ring that it proposed last.
    pub proposed: Option<Arc<Ring>>,
    /// The ring that each shard knows.
    pub rings: Vec<Option<Arc<Ring>>>,
    /// When each shard has learnt all that the control actor has told it so far.
    learnt_at: Vec<Time>,
}

impl Node {
    /// A machine on which no node was started yet.
    #[must_use]
    pub fn new(seed: u64, index: NodeIndex, cluster: &Cluster) -> Self {
        let wire = cluster.wire.get(index.at()).copied().unwrap_or(Protocols::OURS);
        let stream = || Stream::new(seed, "disk", &[index.0.into()]);
        let disk = cluster.disk.clone().map(|takes| Disk::new(takes, stream()));
        let name = NodeName::new(&index.to_string()).expect("a letter and a number are a name");
        Self {
            seat: name.seat(),
            name,
            clock: Clock::new(),
            is_founder: !cluster.spares.contains(&index),
            was: Vec::new(),
            starts: 0,
            was_told_to_leave: false,
            told_to_leave_as: None,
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
            resumed_at: None,
            recovering_at: Time::ZERO,
            wire,
            disk,
            life: None,
            ids: Stream::new(seed, "identity", &[index.0.into()]),
            threads: Stream::new(seed, "threads", &[index.0.into()]),
        }
    }

    /// Whether it does not speak the newest version of the wire, and so is of an older release.
    pub fn is_former(&self) -> bool {
        self.wire.max < Protocols::OURS.max
    }

    /// Starts the node with nothing in its memory.
    pub fn start(&mut self, cluster: &Cluster, apps: &Apps) {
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
        // What others have begun for the one that it still is goes on.
        self.was_told_to_leave &= has_records;
        let state = self.disk.as_mut().map(|disk| disk.start(PersistedIdentity { id, vote }));
        let settings = |index| ShardSettings {
            seat: self.seat,
            node: id,
            run,
            index,
            shards: cluster.shards,
            partitions: cluster.ring.partitions,
            coordinator: cluster.coordinator.clone(),
            durability,
            cache_bytes_max: cluster.cache_bytes_max,
            transfers: cluster.transfers.clone(),
            apps: apps.clone(),
        };
        let mut shards: Vec<_> =
            (0..cluster.shards).map(|index| Shard::new(settings(index))).collect();
        if let (Some(disk), true) = (&self.disk, durability.is_some()) {
            let Content { records, places } = disk.records();
            for shard in &mut shards {
                if has_records {
                    shard.restore(places.iter().map(|(partition, place)| (*partition, *place)));
                }
                for ((partition, key), record) in records {
                    shard.load(*partition, key, record.view());
                }
            }
        }
        let armed = vec![None; shards.len() + 1];
        let me = Member {
            id,
            vote,
            address: self.name.as_str().into(),
            ..Member::new(self.name.clone())
        };
        let mut control =
            Control::new(self.control_settings(cluster, me, state.unwrap_or_default()));
        if durability.is_some() {
            control = control.keeping_records();
        }
        self.life = Some(Life {
            start: self.starts,
            id,
            vote,
            is_leaving: false,
            wanted: BTreeSet::new(),
            wire: self.wire,
            clocks: ClockBounds::default(),
            control,
            shards,
            armed,
            proposed: None,
            rings: vec![None; cluster.shards.into()],
            learnt_at: vec![Time::ZERO; cluster.shards.into()],
        });
    }

    fn control_settings(
        &mut self,
        cluster: &Cluster,
        me: Member,
        kept: paxos::State,
    ) -> ControlSettings {
        // Before the first start there was no cluster that could come to it.
        let is_first = self.starts == 1;
        // One that comes later is told to found nothing: it comes to a cluster. Nor is one that comes
        // back where there are such: with enough of them on its side of a partition it would found
        // another cluster, since nobody there has ever heard of the first.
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
            policy: policy::Settings {
                bootstrap_expect,
                alone_for,
                bytes_per_second,
                ..cluster.policy.clone()
            },
            wire: self.wire.max,
            shards: cluster.shards,
            kept,
        }
    }

    /// An identity that nobody has. Zero is nobody's ever.
    fn fresh_id(&mut self) -> NodeId {
        NodeId(self.ids.draw() | 1)
    }

    /// Whether its disk takes nothing. Then what it would have done now is done when it has room.
    pub fn is_held_up(&mut self, event: impl FnOnce() -> NodeEvent) -> bool {
        let Some(waiting) = &mut self.unkept else {
            return false;
        };
        waiting.push(event());
        true
    }

    /// The life with this number, if it is still that one.
    pub fn life_of(&mut self, start: u32) -> Option<&mut Life> {
        self.life.as_mut().filter(|life| life.start == start)
    }

    /// When the shard `index` learns what the control actor tells it at `time`: in the order in which it
    /// is told, and not always at once.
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

    /// When the wake of the actor at `actor` must be on the agenda, if it is not there yet.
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

    /// Forgets for when wakes are on the agenda: those that are there will be ignored.
    pub fn disarm(&mut self) {
        if let Some(life) = &mut self.life {
            life.armed.fill(None);
        }
    }
}

impl Life {
    /// Takes the wake of the actor at `actor` off the agenda. Whether it is due, by its own clock.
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
