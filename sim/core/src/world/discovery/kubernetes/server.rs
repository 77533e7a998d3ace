//! The API server: versioned slices, their recent history, and watches.
//!
//! Versions count all writes, including unrelated ones, so they advance on their own. History is
//! retained for a while. A watch cannot start from an older version.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use peer_ring_discovery_core::kubernetes::{Candidate, In, Object, Rank};

use super::KubernetesEvent;
use super::client::WATCH;
use super::controller::Endpoint;
use super::wire::{ApiConnection, ApiRequest, ServerMessage};
use crate::topology::NodeIndex;
use crate::world::discovery::DiscoveryEvent;
use crate::world::discovery::room::SourceContext;
use crate::world::random::Stream;
use crate::world::time::Time;

/// The interval between unrelated writes.
const OTHERS_WRITE_EVERY: Duration = Duration::from_millis(100);
/// By how much versions are raised after a restoration, so that none is given out twice.
const RESTORED_BY: u64 = 1_000;

/// A slice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Slice {
    version: u64,
    pub endpoints: Vec<Endpoint>,
}

/// The API server, and what it keeps.
pub(super) struct ApiServer {
    draws: Stream,
    version: u64,
    /// The time up to which unrelated writes are counted.
    counted: Time,
    slices: BTreeMap<String, Slice>,
    /// What happened since `compacted`, the oldest first.
    history: VecDeque<SliceChange>,
    /// The oldest version from which a watch can start.
    compacted: u64,
    /// The next value of `compacted`, and when it takes effect.
    marked: u64,
    compacts_at: Time,
    keeps_for: Duration,
    watches: BTreeMap<NodeIndex, OpenWatch>,
    watch_count: u64,
    /// An earlier snapshot of the slices.
    backup: BTreeMap<String, Slice>,
}

/// A write or deletion of a slice.
struct SliceChange {
    version: u64,
    key: String,
    slice: Option<Slice>,
}

/// A watch that is open.
struct OpenWatch {
    number: u64,
    turn: u32,
    /// The version up to which all changes have been sent.
    told: u64,
}

impl ApiServer {
    pub fn new(seed: u64) -> Self {
        let mut draws = Stream::new(seed, "kubernetes server", &[]);
        let keeps_for = Duration::from_millis(*draws.pick(&[500, 1_000, 3_000, 30_000]));
        Self {
            draws,
            version: 1,
            counted: Time::ZERO,
            slices: BTreeMap::new(),
            history: VecDeque::new(),
            compacted: 0,
            marked: 0,
            compacts_at: Time::ZERO + keeps_for,
            keeps_for,
            watches: BTreeMap::new(),
            watch_count: 0,
            backup: BTreeMap::new(),
        }
    }

    pub fn slices(&self) -> &BTreeMap<String, Slice> {
        &self.slices
    }

    /// Writes a slice, or deletes it.
    pub fn write(&mut self, now: Time, key: String, endpoints: Option<Vec<Endpoint>>) {
        self.go_on(now);
        self.version += 1;
        let version = self.version;
        let slice = endpoints.map(|endpoints| Slice { version, endpoints });
        match &slice {
            Some(slice) => drop(self.slices.insert(key.clone(), slice.clone())),
            None => drop(self.slices.remove(&key)),
        }
        self.history.push_back(SliceChange { version, key, slice });
    }

    /// Rewrites the slice of a node's pod unchanged, because some client will now see it
    /// differently.
    pub fn touch(&mut self, now: Time, node: NodeIndex) {
        let has_it = |slice: &Slice| slice.endpoints.iter().any(|pod| pod.node == node);
        let found = self.slices.iter().find(|(_, slice)| has_it(slice));
        if let Some((key, endpoints)) = found.map(|it| (it.0.clone(), it.1.endpoints.clone())) {
            self.write(now, key, Some(endpoints));
        }
    }

    /// Stops the server and all its watches.
    pub fn stop(&mut self) {
        self.watches.clear();
    }

    /// Restarts the server from its own data or from a backup. The history is lost.
    pub fn restart(&mut self, now: Time) {
        self.go_on(now);
        if self.draws.below(4) == 0 {
            self.slices.clone_from(&self.backup);
            self.version += RESTORED_BY;
        }
        self.history.clear();
        (self.compacted, self.marked) = (self.version, self.version);
    }

    /// A node's connection is dead.
    pub fn hang_up(&mut self, node: NodeIndex) {
        self.watches.remove(&node);
    }

    /// Answers a client, as far as the current outage allows.
    pub fn answer(
        &mut self,
        room: &mut SourceContext<'_>,
        wire: &mut ApiConnection,
        turn: u32,
        question: &ApiRequest,
    ) {
        if room.outage.is_blind(wire.node) {
            return wire.fail(room, turn);
        }
        self.go_on(room.now);
        match question {
            ApiRequest::List => {
                let pairs = self.slices.iter();
                let objects = pairs.map(|(key, slice)| object(room, wire.node, key, slice));
                let (version, objects) = (self.version.to_string(), objects.collect());
                wire.tell(room, turn, ServerMessage::Says(In::Listed { version, objects }));
            }
            ApiRequest::Watch(version) => {
                let version = version.parse().expect("it gives out numbers");
                self.watch(room, wire, turn, version);
            }
        }
    }

    fn watch(
        &mut self,
        room: &mut SourceContext<'_>,
        wire: &mut ApiConnection,
        turn: u32,
        version: u64,
    ) {
        if version < self.compacted {
            // The server reports this either immediately or as the first watch event.
            if wire.draws().below(2) == 0 {
                wire.tell(room, turn, ServerMessage::Opened);
            }
            return wire.tell(room, turn, ServerMessage::Says(In::Gone));
        }
        self.watch_count += 1;
        let (node, number) = (wire.node, self.watch_count);
        self.watches.insert(node, OpenWatch { number, turn, told: version });
        wire.tell(room, turn, ServerMessage::Opened);
        self.feed(room, wire);
        let draws = wire.draws();
        let (lasts, is_broken) = match draws.below(8) {
            0 => (draws.span(&(Duration::ZERO..=WATCH)), true),
            1 => (draws.span(&(Duration::ZERO..=WATCH)), false),
            _ => (WATCH, false),
        };
        let bookmark = draws.span(&(Duration::ZERO..=WATCH));
        room.at_backend(
            bookmark,
            DiscoveryEvent::Kubernetes(KubernetesEvent::Bookmark { node, watch: number }),
        );
        room.at_backend(
            lasts,
            DiscoveryEvent::Kubernetes(KubernetesEvent::Over { node, watch: number, is_broken }),
        );
    }

    /// Sends a watch its pending changes. They are held back while the client is unreachable.
    pub fn feed(&mut self, room: &mut SourceContext<'_>, wire: &mut ApiConnection) {
        if room.outage.is_blind(wire.node) {
            return;
        }
        let Some(watch) = self.watches.get_mut(&wire.node) else {
            return;
        };
        let first = self.history.partition_point(|change| change.version <= watch.told);
        for SliceChange { version, key, slice } in self.history.range(first..) {
            let says = match slice {
                Some(slice) => In::Applied(object(room, wire.node, key, slice)),
                None => In::Removed { key: key.clone(), version: version.to_string() },
            };
            wire.tell(room, watch.turn, ServerMessage::Says(says));
            watch.told = *version;
        }
    }

    /// Sends a bookmark: the version up to which the watch is complete.
    pub fn bookmark(
        &mut self,
        room: &mut SourceContext<'_>,
        wire: &mut ApiConnection,
        number: u64,
    ) {
        self.go_on(room.now);
        let watch = self.watches.get_mut(&wire.node).filter(|watch| watch.number == number);
        if let Some(watch) = watch
            && !room.outage.is_blind(wire.node)
        {
            let version = self.version.to_string();
            wire.tell(room, watch.turn, ServerMessage::Says(In::Bookmark { version }));
        }
    }

    /// Ends a watch.
    pub fn end(
        &mut self,
        room: &mut SourceContext<'_>,
        wire: &mut ApiConnection,
        number: u64,
        is_broken: bool,
    ) {
        let watch = self.watches.get(&wire.node).filter(|watch| watch.number == number);
        let Some(turn) = watch.map(|watch| watch.turn) else {
            return;
        };
        self.watches.remove(&wire.node);
        if !room.outage.is_blind(wire.node) {
            let told =
                if is_broken { ServerMessage::Broken } else { ServerMessage::Says(In::Ended) };
            wire.tell(room, turn, told);
        }
    }

    /// Counts unrelated writes and compacts old history.
    fn go_on(&mut self, now: Time) {
        let passed = now.since(self.counted).as_nanos() / OTHERS_WRITE_EVERY.as_nanos();
        let passed = u32::try_from(passed).unwrap_or(u32::MAX);
        self.version += u64::from(passed);
        self.counted = self.counted + OTHERS_WRITE_EVERY * passed;
        if now < self.compacts_at {
            return;
        }
        self.compacts_at = now + self.keeps_for;
        (self.compacted, self.marked) = (self.marked, self.version);
        let is_old = |change: &SliceChange| change.version <= self.compacted;
        while self.history.front().is_some_and(is_old) {
            self.history.pop_front();
        }
        self.backup.clone_from(&self.slices);
    }
}

/// A slice, as a node is shown it.
fn object(room: &SourceContext<'_>, to: NodeIndex, key: &str, slice: &Slice) -> Object {
    let is_shown = |pod: &&Endpoint| pod.node == to || room.outage.shows(to, pod.node);
    let candidate = |pod: &Endpoint| {
        let mut sighting = room.sighting(pod.node);
        sighting.metadata.insert("ready".into(), pod.is_ready.to_string());
        sighting.metadata.insert("terminating".into(), "false".into());
        Candidate { sighting, rank: Rank { is_terminating: false, is_ipv6: false } }
    };
    Object {
        key: key.to_owned(),
        version: slice.version.to_string(),
        nodes: slice.endpoints.iter().filter(is_shown).map(candidate).collect(),
    }
}
