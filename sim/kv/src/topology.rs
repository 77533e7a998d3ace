//! A run's node count, replica count and quorums, and the guarantee they give.

use peer_ring_sim_core::world::random::Stream;

/// The sizes of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Topology {
    /// How many nodes.
    pub nodes: u8,
    /// The number of founders. The other nodes join later, if at all.
    pub founders: u8,
    /// How many of them own a partition.
    pub replicas: u8,
    /// How many of the owners hold a key.
    pub n: u8,
    /// The read quorum.
    pub r: u8,
    /// The write quorum.
    pub w: u8,
    /// How many shards a node has.
    pub shards: u8,
    /// The guarantee.
    pub promise: Promise,
}

/// The guarantee to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// No acknowledged write is lost, and replicas converge. Requires read and write quorums to
    /// intersect.
    LastWriteWins,
    /// In addition, single keys are linearizable. Requires that every node owns everything, all
    /// replicas respond, and none loses its memory.
    Linearizable,
    /// Writes have a sloppy quorum. None that was acknowledged is lost while one of the nodes that
    /// took it stays, but reads may miss it.
    Sloppy,
    /// The keys are a cache. Any may be missing; otherwise as [`Promise::LastWriteWins`].
    Cache,
    /// The namespace is agreed. All commands on a key are linearizable, under every fault.
    Agreed,
    /// As [`Promise::LastWriteWins`], with changes among the writes. No change overlooks another.
    Mixed,
    /// Writes ask a quorum for its clocks. Single keys are linearizable, under every fault.
    Clocked,
    /// The namespace is causal. Each call has a quorum of its own, which may be one.
    Causal,
    /// The namespace has siblings. Each call has a quorum of its own, which may be one.
    Siblings,
}

/// Which topologies a swarm draws from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Profile {
    /// All topologies that meet their guarantee.
    #[default]
    Default,
    /// The linearizable topologies.
    Linearizable,
    /// The default topologies with majority quorums, always with changes.
    Changes,
    /// The same topologies, always causal, with siblings or with a quorum clock.
    Levels,
    /// The default topologies, nearly always with a change of partitions or of the namespace.
    Reshapes,
    /// Three nodes that claim linearizability with quorums of one. This control shows that the
    /// checkers detect violations.
    Weak,
    /// One fixed topology.
    Only(Topology),
}

impl Topology {
    /// Three replicas with quorums of two, on three or more nodes.
    #[must_use]
    pub fn majority_of_three(nodes: u8) -> Self {
        let promise = Promise::LastWriteWins;
        Self { nodes, founders: nodes, replicas: 3, n: 3, r: 2, w: 2, shards: 1, promise }
    }

    /// Five nodes, or rarely eight or nine, which exceeds the voter limit. Quorums are two of
    /// three.
    fn five_or_more(stream: &mut Stream) -> Self {
        match stream.below(16) {
            0 => Self::majority_of_three(8),
            1 => Self { founders: 6, ..Self::majority_of_three(9) },
            2 | 3 => Self { founders: 8, ..Self::majority_of_three(9) },
            _ => Self::majority_of_three(5),
        }
    }

    /// Five nodes that own everything, with quorums of three.
    #[must_use]
    pub fn majority_of_five() -> Self {
        let promise = Promise::LastWriteWins;
        Self { nodes: 5, founders: 5, replicas: 5, n: 5, r: 3, w: 3, shards: 1, promise }
    }

    /// Five nodes that own everything, with three replicas per key and quorums of two.
    #[must_use]
    pub fn three_of_five() -> Self {
        Self { replicas: 5, ..Self::majority_of_three(5) }
    }

    /// Four nodes and three replicas, with quorums of three.
    #[must_use]
    pub fn all_of_three() -> Self {
        let promise = Promise::LastWriteWins;
        Self { nodes: 4, founders: 4, replicas: 3, n: 3, r: 3, w: 3, shards: 1, promise }
    }

    /// Four nodes and three replicas, with a write quorum of three and a read quorum of one.
    #[must_use]
    pub fn one_reads() -> Self {
        Self { r: 1, ..Self::all_of_three() }
    }

    /// Three nodes that own everything, with quorums of three.
    #[must_use]
    pub fn linearizable() -> Self {
        let promise = Promise::Linearizable;
        Self { nodes: 3, founders: 3, replicas: 3, n: 3, r: 3, w: 3, shards: 1, promise }
    }

    /// Three nodes with quorums of one and a guarantee they cannot meet.
    #[must_use]
    pub fn weak() -> Self {
        Self { r: 1, w: 1, ..Self::linearizable() }
    }

    /// One to three founders that grow to at most seven nodes, with majority quorums.
    fn growing(stream: &mut Stream) -> Self {
        let (replicas, n) = match stream.below(20) {
            0..12 => (3, 3),
            12..15 => (2, 2),
            15..17 => (1, 1),
            17 => (5, 5),
            _ => (5, 3),
        };
        let (r, w) = (n / 2 + 1, n / 2 + 1);
        let founders = *stream.pick(&[1, 2, 3, 3]);
        let spares = *stream.pick(&[1, 2, 2, 3, 4]);
        let nodes = u8::max(founders + spares, n);
        Self { nodes, founders, replicas, n, r, w, ..Self::majority_of_three(nodes) }
    }

    /// Draws a topology that the profile allows.
    pub(crate) fn draw(profile: Profile, stream: &mut Stream) -> Self {
        let topology = match profile {
            Profile::Default | Profile::Changes | Profile::Levels | Profile::Reshapes => {
                match stream.below(20) {
                    0..10 => Self::growing(stream),
                    10..13 => Self::majority_of_three(3),
                    13..15 => Self::five_or_more(stream),
                    15 => Self::majority_of_five(),
                    16 => Self::three_of_five(),
                    17 if stream.below(2) == 0 => Self::one_reads(),
                    17 => Self::all_of_three(),
                    _ => Self::linearizable(),
                }
            }
            Profile::Linearizable => Self::linearizable(),
            Profile::Weak => Self::weak(),
            Profile::Only(topology) => return topology,
        };
        let shards = if stream.below(5) == 0 { 2 } else { 1 };
        Self { shards, ..topology }
    }
}

impl Promise {
    /// All guarantees.
    pub const ALL: [Self; 9] = [
        Self::LastWriteWins,
        Self::Linearizable,
        Self::Sloppy,
        Self::Cache,
        Self::Agreed,
        Self::Mixed,
        Self::Clocked,
        Self::Causal,
        Self::Siblings,
    ];

    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::LastWriteWins => "last-write-wins",
            Self::Linearizable => "linearizable",
            Self::Sloppy => "sloppy",
            Self::Cache => "cache",
            Self::Agreed => "agreed",
            Self::Mixed => "mixed",
            Self::Clocked => "quorum-clock",
            Self::Causal => "causal",
            Self::Siblings => "siblings",
        }
    }

    /// Whether the calls are [`Call::Level`](crate::Call::Level).
    #[must_use]
    pub fn has_levels(self) -> bool {
        matches!(self, Self::Causal | Self::Siblings)
    }

    /// Whether clients make changes.
    #[must_use]
    pub fn has_changes(self) -> bool {
        matches!(self, Self::Agreed | Self::Mixed)
    }
}
