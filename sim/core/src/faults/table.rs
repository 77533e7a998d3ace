//! The table of all faults: the name and properties of each kind.
//!
//! Each fault is defined in the file of its name. This file lists them all.

use std::fmt;
use std::ops::RangeInclusive;

use crate::faults::{
    Alter, BitRot, Blackout, Burst, Circle, Corrupt, Crash, Cut, Delay, DiscoveryOutage, Drift,
    Drop, Duplicate, Evict, FailingDisk, FaultEffect, Flap, FullDisk, FullMemory, Join, Jump,
    Leave, PartialDiscovery, Partition, Pause, ProbeLoss, Readdress, Recover, Reorder, Repartition,
    Replace, Sever, Slow, SlowDisk, StaleDiscovery, Swizzle, Unsynced, Upgrade,
};
use crate::schedule::words::{Words, Wrong};
use crate::world::network::LinkFault;
use crate::world::random::Stream;

/// Names that faults have elsewhere, and those that they have here.
pub const WAITING: [(&str, &str); 3] =
    [("torn-write", "unsynced"), ("disk-full", "full-disk"), ("lost-disk", "replace")];

/// The properties of a kind of fault.
struct Traits {
    name: &'static str,
    /// Whether the fault affects a node rather than a link.
    is_of_node: bool,
    /// Whether it must end before the cluster can be expected to do all that it promises.
    is_healed: bool,
    /// Whether a replica may miss a write because of it.
    loses_writes: bool,
    /// The duration range of a drawn fault, in milliseconds.
    lasts_ms: RangeInclusive<u64>,
}

macro_rules! faults {
    ($($(#[$doc:meta])* $fault:ident { $($traits:tt)* })*) => {
        /// Something that goes wrong.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Fault {
            $($(#[$doc])* $fault($fault),)*
        }

        /// The kind of a fault, without its parameters.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $($(#[$doc])* $fault,)*
        }

        impl Fault {
            /// The fault's effect.
            #[must_use]
            pub fn meddler(&self) -> &dyn FaultEffect {
                match self {
                    $(Self::$fault(fault) => fault,)*
                }
            }

            /// The fault as the network holds it; `None` for a node fault, which affects no message.
            pub(super) fn into_link_fault(self) -> Option<Box<dyn LinkFault>> {
                if self.kind().is_of_node() {
                    return None;
                }
                match self {
                    $(Self::$fault(fault) => Some(Box::new(fault)),)*
                }
            }

            /// Which kind of fault it is.
            #[must_use]
            pub fn kind(&self) -> Kind {
                match self {
                    $(Self::$fault(_) => Kind::$fault,)*
                }
            }

            /// Parses a fault from `words`: the name of its kind, then its parameters.
            ///
            /// # Errors
            /// The words are not a valid fault.
            pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
                match Kind::read(words)? {
                    $(Kind::$fault => $fault::read(words).map(Self::$fault),)*
                }
            }

            /// Any fault of this kind, in a cluster of `nodes` nodes.
            #[must_use]
            pub fn draw(kind: Kind, nodes: u8, stream: &mut Stream) -> Self {
                match kind {
                    $(Kind::$fault => Self::$fault($fault::draw(nodes, stream)),)*
                }
            }
        }

        impl fmt::Display for Fault {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{} ", self.kind().as_str())?;
                match self {
                    $(Self::$fault(fault) => fault.fmt(f),)*
                }
            }
        }

        impl Kind {
            /// All variants.
            pub const ALL: &[Self] = &[$(Self::$fault,)*];

            fn traits(self) -> Traits {
                match self {
                    $(Self::$fault => Traits { $($traits)* },)*
                }
            }
        }
    };
}

faults! {
    /// Messages are lost.
    Drop {
        name: "drop",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 100..=4_000,
    }
    /// Messages are late.
    Delay {
        name: "delay",
        is_of_node: false,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 100..=4_000,
    }
    /// Messages overtake each other.
    Reorder {
        name: "reorder",
        is_of_node: false,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 100..=4_000,
    }
    /// Messages arrive twice.
    Duplicate {
        name: "duplicate",
        is_of_node: false,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 100..=4_000,
    }
    /// Messages are corrupted in flight.
    Corrupt {
        name: "corrupt",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 100..=4_000,
    }
    /// A link has low bandwidth: messages queue, and are rejected when the queue is full.
    Slow {
        name: "slow",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 100..=4_000,
    }
    /// Probes are lost in one direction, and nothing else is.
    ProbeLoss {
        name: "probe-loss",
        is_of_node: false,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 500..=6_000,
    }
    /// Nothing gets through in one direction.
    Cut {
        name: "cut",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 50..=4_000,
    }
    /// Nothing gets through in one direction, half of the time.
    Flap {
        name: "flap",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 100..=6_000,
    }
    /// Nothing gets through between two groups of nodes.
    Partition {
        name: "partition",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 50..=4_000,
    }
    /// Nodes form a circle, and each reaches only its neighbours.
    Circle {
        name: "circle",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 50..=4_000,
    }
    /// Nodes are cut off one by one, and let in again in another order.
    Swizzle {
        name: "swizzle",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 1_000..=5_000,
    }
    /// Links break and are re-established.
    Sever {
        name: "sever",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 0..=0,
    }
    /// A node loses its memory.
    Crash {
        name: "crash",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 10..=3_000,
    }
    /// A node is started again with another version of the wire.
    Upgrade {
        name: "upgrade",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 10..=1_000,
    }
    /// A node does nothing for a while.
    Pause {
        name: "pause",
        is_of_node: true,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 10..=3_000,
    }
    /// A burst of concurrent calls.
    Burst {
        name: "burst",
        is_of_node: true,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 50..=1_500,
    }
    /// A wall clock is set to another time.
    Jump {
        name: "jump",
        is_of_node: true,
        is_healed: false,
        loses_writes: false,
        lasts_ms: 100..=5_000,
    }
    /// A clock runs too fast or too slow.
    Drift {
        name: "drift",
        is_of_node: true,
        is_healed: false,
        loses_writes: false,
        lasts_ms: 1_000..=8_000,
    }
    /// A node restarts with empty memory and an empty disk.
    Replace {
        name: "replace",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 10..=3_000,
    }
    /// Discovery sends a node no updates.
    StaleDiscovery {
        name: "stale-discovery",
        is_of_node: false,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 500..=6_000,
    }
    /// Discovery does not show some nodes to a node.
    PartialDiscovery {
        name: "partial-discovery",
        is_of_node: false,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 500..=6_000,
    }
    /// The discovery source is down.
    DiscoveryOutage {
        name: "discovery-outage",
        is_of_node: false,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 500..=6_000,
    }
    /// A new node joins.
    Join {
        name: "join",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 0..=0,
    }
    /// A node hands off its data and leaves.
    Leave {
        name: "leave",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 500..=6_000,
    }
    /// A node stays away for so long that it is evicted.
    Evict {
        name: "evict",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 2_000..=6_000,
    }
    /// The address of a node that is away leads to another one.
    Readdress {
        name: "readdress",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 500..=4_000,
    }
    /// Nodes are gone for good, and an operator orders the others to go on without them.
    Recover {
        name: "recover",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 500..=4_000,
    }
    /// A machine loses power.
    Unsynced {
        name: "unsynced",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 10..=3_000,
    }
    /// Power is lost on all machines at once.
    Blackout {
        name: "blackout",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 10..=1_000,
    }
    /// A disk accepts no writes.
    FullDisk {
        name: "full-disk",
        is_of_node: true,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 50..=5_000,
    }
    /// A disk syncs slowly.
    SlowDisk {
        name: "slow-disk",
        is_of_node: true,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 200..=5_000,
    }
    /// Data on a disk is corrupted.
    BitRot {
        name: "bit-rot",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 10..=3_000,
    }
    /// Reads of a disk fail.
    FailingDisk {
        name: "failing-disk",
        is_of_node: true,
        is_healed: true,
        loses_writes: false,
        lasts_ms: 200..=5_000,
    }
    /// A node has no memory for more records.
    FullMemory {
        name: "full-memory",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 200..=5_000,
    }
    /// An operator changes the number of partitions.
    Repartition {
        name: "repartition",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 20..=3_000,
    }
    /// An operator changes the replica count or the consistency of a namespace.
    Alter {
        name: "alter",
        is_of_node: true,
        is_healed: true,
        loses_writes: true,
        lasts_ms: 20..=3_000,
    }
}

impl Kind {
    /// The kinds that change a cluster's membership.
    pub const CHURN: [Self; 3] = [Self::Join, Self::Leave, Self::Evict];
    /// The kinds that change its shape.
    pub const SHAPE: [Self; 2] = [Self::Repartition, Self::Alter];

    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.traits().name
    }

    /// Whether the fault affects a node rather than a link.
    #[must_use]
    pub fn is_of_node(self) -> bool {
        self.traits().is_of_node
    }

    /// Whether it must end before the cluster can be expected to do all that it promises.
    #[must_use]
    pub fn is_healed(self) -> bool {
        self.traits().is_healed
    }

    /// Whether a replica may miss a write because of it.
    #[must_use]
    pub fn loses_writes(self) -> bool {
        self.traits().loses_writes
    }

    /// The duration range of a drawn fault, in milliseconds.
    #[must_use]
    pub fn lasts_ms(self) -> RangeInclusive<u64> {
        self.traits().lasts_ms
    }

    /// Parses a kind from its name.
    ///
    /// # Errors
    /// No kind has this name.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let name = words.word("a kind of fault")?;
        if let Some(kind) = Self::ALL.iter().find(|kind| kind.as_str() == name) {
            return Ok(*kind);
        }
        if let Some((_, here)) = WAITING.iter().find(|(elsewhere, _)| *elsewhere == name) {
            return Err(Wrong(format!("'{name}' is called '{here}' here")));
        }
        let known: Vec<_> = Self::ALL.iter().map(|kind| kind.as_str()).collect();
        Err(Wrong(format!("'{name}' is not a fault; there are {}", known.join(", "))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fault_is_read_as_it_is_written() {
        let mut stream = Stream::new(1, "test", &[]);
        for kind in Kind::ALL.repeat(50) {
            for nodes in [2, 3, 5] {
                let fault = Fault::draw(kind, nodes, &mut stream);
                let text = fault.to_string();
                let mut words = Words::about(nodes, &text);
                assert_eq!(Fault::read(&mut words), Ok(fault), "{text}");
                assert_eq!(words.end(), Ok(()), "{text}");
            }
        }
    }
}
