//! Consistent names for nodes, clients and versions in checker messages, stories and diagrams.

use std::collections::BTreeMap;

use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, NodeId, NodeName, Seat};
use peer_ring_core::peer::Body;
use peer_ring_core::reconfiguration::paxos::{Ballot, PaxosMessage};
use peer_ring_core::record::{Record, Version};

use crate::callers::{AUDITOR, EXTRA_CALLS_MAX, OPENER};
use crate::topology::NodeIndex;
use crate::world::clock::EPOCH_MS;

/// The number of counter values per millisecond in a stamp.
const COUNTS: u64 = 1 << 16;

/// The maximum number of nodes in a simulated cluster.
const NODES_MAX: u8 = 100;

/// The names of nodes, and of what they wrote.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Names {
    seats: BTreeMap<Seat, String>,
    /// The node name for each data identity.
    ids: BTreeMap<NodeId, String>,
    /// The id and description of the operation that wrote each version.
    writes: BTreeMap<Version, (u64, String)>,
    /// The true wall-clock time that is displayed as zero.
    zero: Wall,
}

impl Names {
    /// Creates names with times relative to the wall-clock time `zero`.
    #[must_use]
    pub fn since(zero: Wall) -> Self {
        Self { zero, ..Self::default() }
    }

    /// Creates names for a simulated cluster, with times relative to its start.
    #[must_use]
    pub fn simulated() -> Self {
        let mut names = Self::since(Wall(EPOCH_MS));
        let nodes = (0..NODES_MAX).map(|node| NodeName::new(&NodeIndex(node).to_string()));
        nodes.filter_map(Result::ok).for_each(|name| names.learn(&name));
        names
    }

    /// Registers a node.
    pub fn learn(&mut self, name: &NodeName) {
        self.seats.entry(name.seat()).or_insert_with(|| name.to_string());
    }

    /// Registers a node's data identity. A node gets a new identity when it loses its data.
    pub fn learn_data(&mut self, name: &NodeName, id: NodeId) {
        self.learn(name);
        self.ids.entry(id).or_insert_with(|| name.to_string());
    }

    /// Registers the names in a message.
    pub fn learn_from(&mut self, body: &Body) {
        let members = match body {
            Body::NodeStatus(status) => std::slice::from_ref(&status.member),
            Body::Ring(ring) | Body::Paxos(PaxosMessage::Accept { ring, .. }) => ring.members(),
            Body::Request { .. }
            | Body::Response { .. }
            | Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. }
            | Body::Paxos(_) => &[],
        };
        for member in members {
            self.learn_data(&member.name, member.id);
        }
    }

    /// Registers the operation that wrote a version.
    pub fn learn_write(&mut self, version: Version, id: u64, text: &str) {
        self.writes.entry(version).or_insert_with(|| (id, text.to_owned()));
    }

    /// For each version mentioned in `text`: its name, and the id and description of the operation
    /// that wrote it.
    pub fn writes_in(&self, text: &str) -> Vec<(String, u64, &str)> {
        let named =
            self.writes.iter().map(|(at, (id, asked))| (self.version(*at), *id, &asked[..]));
        named.filter(|(name, ..)| says(text, name)).collect()
    }

    /// The name of the node on `seat`.
    #[must_use]
    pub fn node(&self, seat: Seat) -> String {
        self.seats.get(&seat).cloned().unwrap_or_else(|| format!("{seat:?}"))
    }

    /// Formats a ballot as its round and proposer.
    #[must_use]
    pub fn ballot(&self, Ballot { round, seat }: Ballot) -> String {
        // The lower 32 bits distinguish a proposer's restarts.
        format!("{}/{}", round >> u32::BITS, self.node(seat))
    }

    /// Formats a version: its writer, the time on the writer's clock, and the ring.
    #[must_use]
    pub fn version(&self, version: Version) -> String {
        if version == Version::NONE {
            return "never written".to_owned();
        }
        format!("{} under ring {}", self.stamp(version.stamp, version.node), version.epoch)
    }

    /// Formats a stamp: the node that issued it and the time on that node's clock.
    #[must_use]
    pub fn stamp(&self, stamp: Stamp, node: NodeId) -> String {
        let mut seats = self.seats.values();
        // A node without peers never announces its identity.
        let alone = seats.next().filter(|_| seats.next().is_none());
        let writer = self.ids.get(&node).or(alone).cloned().unwrap_or_else(|| node.to_string());
        let (at, count) = (self.time(stamp.wall()), stamp.0 % COUNTS);
        let count = if count > 0 { format!(" +{count}") } else { String::new() };
        format!("by {writer} at {at}{count}")
    }

    /// Names a record by the write that produced it.
    #[must_use]
    pub fn record(&self, record: Option<&Record>) -> String {
        let Some(Record { freshness, value }) = record else {
            return "nothing".to_owned();
        };
        let mut told = format!("what was written {}", self.version(freshness.version));
        if freshness.touched.wall() != Stamp::ZERO.wall() {
            told += &format!(", touched at {}", self.time(freshness.touched.wall()));
        }
        if let Some(at) = freshness.expiry() {
            told += &format!(", expiring at {}", self.time(at));
        }
        if value.is_none() { told + ", deleted" } else { told }
    }

    /// Formats a wall-clock time relative to the start of the story.
    #[must_use]
    pub fn time(&self, wall: Wall) -> String {
        let sign = if wall < self.zero { "-" } else { "" };
        let millis = wall.0.abs_diff(self.zero.0);
        format!("{sign}{}.{:03} s", millis / 1_000, millis % 1_000)
    }
}

/// Names a call by its number. The opener's and auditor's ids count down from the top of the range.
#[must_use]
pub fn call(id: u32) -> String {
    match AUDITOR - id {
        back @ 0..EXTRA_CALLS_MAX => format!("audit #{back}"),
        back if back / EXTRA_CALLS_MAX == 1 => format!("first #{}", back - EXTRA_CALLS_MAX),
        _ => format!("call #{id}"),
    }
}

/// The name of a client.
#[must_use]
pub fn client(number: u32) -> String {
    match number {
        AUDITOR => "auditor".to_owned(),
        OPENER => "opener".to_owned(),
        _ => format!("client {number}"),
    }
}

/// The names of some nodes.
#[must_use]
pub fn nodes(nodes: &[NodeIndex]) -> String {
    match nodes {
        [] => "nobody".to_owned(),
        _ => nodes.iter().map(NodeIndex::to_string).collect::<Vec<_>>().join(", "),
    }
}

/// The client-visible key of a replica's record, if it is text. The app's prefix is omitted.
#[must_use]
pub fn record_key(key: &[u8]) -> String {
    let own = key.get(size_of::<AppId>()..).unwrap_or(key);
    let text = own.iter().rposition(|byte| !byte.is_ascii_graphic()).map_or(0, |at| at + 1);
    let shown = if text == own.len() { key } else { &own[text..] };
    shown.escape_ascii().to_string()
}

/// Whether `text` contains `name` with no further digits after it.
#[must_use]
pub(crate) fn says(text: &str, name: &str) -> bool {
    let goes_on = |at: usize| text[at + name.len()..].starts_with(|it: char| it.is_ascii_digit());
    text.match_indices(name).any(|(at, _)| !goes_on(at))
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::Epoch;
    use peer_ring_core::record::Freshness;

    use super::*;

    fn version(epoch: u64, millis: u64, count: u64, node: u64) -> Version {
        Version { epoch: Epoch(epoch), stamp: Stamp(millis * COUNTS + count), node: NodeId(node) }
    }

    #[test]
    fn a_version_is_told_by_its_writer_and_the_writers_clock() {
        let mut names = Names::since(Wall(1_000));
        let name = NodeName::new("n2").unwrap();
        names.learn_data(&name, NodeId(7));
        assert_eq!(names.version(version(1, 2_234, 0, 7)), "by n2 at 1.234 s under ring 1");
        assert_eq!(names.version(version(2, 900, 3, 7)), "by n2 at -0.100 s +3 under ring 2");
        assert_eq!(names.version(Version::NONE), "never written");
    }

    #[test]
    fn a_record_is_told_by_what_wrote_it() {
        let mut names = Names::simulated();
        names.learn_data(&NodeName::new("n1").unwrap(), NodeId(7));
        let freshness = Freshness { version: version(1, EPOCH_MS + 5, 0, 7), ..Freshness::NONE };
        let record = |value| Some(Record { freshness, value });
        let written = "what was written by n1 at 0.005 s under ring 1";
        assert_eq!(names.record(None), "nothing");
        assert_eq!(names.record(record(Some("a".into())).as_ref()), written);
        assert_eq!(names.record(record(None).as_ref()), format!("{written}, deleted"));
    }

    #[test]
    fn the_operations_are_known_whose_versions_a_text_speaks_of() {
        let mut names = Names::simulated();
        names.learn_write(version(1, EPOCH_MS + 5, 0, 7), 3, "put a = 1");
        names.learn_write(version(12, EPOCH_MS + 5, 0, 7), 4, "put a = 2");
        let text =
            format!("n2 lacks what was written {}", names.version(version(12, EPOCH_MS + 5, 0, 7)));
        let written: Vec<_> = names.writes_in(&text).into_iter().map(|(_, id, _)| id).collect();
        assert_eq!(written, [4]);
    }

    #[test]
    fn keys_are_called_as_clients_call_them() {
        assert_eq!(record_key(b"w\x16\xfbx\x00key-1"), "key-1");
        assert_eq!(record_key(b"abcdcart"), "cart");
        assert_eq!(record_key(b"a"), "a");
        assert!(says("call #12, call #1", "call #1") && !says("call #12", "call #1"));
    }
}
