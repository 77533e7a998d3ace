//! Gossip: nodes find each other with no registry. Two addresses start a cluster.
//!
//! The protocol is SWIM (Das, Gupta, Motivala 2002) with suspicion, as implemented by [foca]. Each
//! node probes the others in turn. If the target does not respond, a few other nodes probe it
//! indirectly. If that fails too, the target becomes suspect, and has some time to refute this with
//! a higher incarnation before it is declared down. Updates are sent with the probes and between
//! them. There are three additions to the paper. A node wrongly declared down is notified by any
//! node that hears from it, and renews its [`GossipIdentity`]. Down nodes are contacted
//! periodically, which heals partitions. Nodes also periodically ask each other for their member
//! lists.
//!
//! | file | what it does |
//! |---|---|
//! | `settings` | the settings and their validation |
//! | `agent`, `message` | the actor: foca and the logic around it |
//! | `envelope`, `key`, `replay` | rejects unauthenticated and replayed datagrams |
//! | `identity` | a node's identity and start |
//! | `join` | joining a cluster, and settling |
//! | `renewal` | when a node that was declared dead renews its identity |
//! | `roster` | the known nodes, and the changes to report |
//! | `timers` | foca's timers |
//!
//! A node that gossip considers down still exists, so no [`Fact`] is reported: membership monitors
//! its peers itself. [`Fact::Lost`] is reported when a node announces that it is leaving, or has
//! been down for `forget_after_ms`.
//!
//! Convergence times in seconds, with default settings and 10% datagram loss. Each cell is the
//! median and the worst of 5 to 30 seeds, simulating only agents
//! (`how_long_clusters_of_3_to_200_nodes_take`).
//!
//! | nodes | all know each other | all know a new node | the new node knows all | all detect a crash |
//! |---|---|---|---|---|
//! | 3 | 0.1, 0.2 | 0.2, 0.4 | 0.2, 0.5 | 5.8, 6.8 |
//! | 10 | 0.2, 0.7 | 0.4, 0.6 | 0.5, 0.7 | 6.0, 8.6 |
//! | 30 | 0.7, 1.1 | 0.4, 0.8 | 0.5, 0.8 | 8.3, 12.2 |
//! | 100 | 1.2, 1.6 | 0.8, 0.9 | 0.8, 1.0 | 11.2, 13.3 |
//! | 200 | 1.9, 2.0 | 0.8, 0.8 | 1.9, 2.2 | 11.3, 12.2 |
//!
//! The next table is for whole clusters in the simulator, with 10% loss on links too, over 10 to 30
//! seeds (`how_long_whole_clusters_take` in `sim/tests/simulator/discovery_swim.rs`). The other tests in that
//! file require 100 nodes to detect a join within 2 s and a down node within 8 s. A node is known
//! to a peer once gossip has reported it and the peer's membership considers it alive. The gossip
//! interval is 80 ms, and five nodes are seeds. Membership detects a down node by itself:
//! immediately if its links break, otherwise after `down_after` without a response. So 100 nodes,
//! the simulator's maximum, detect it as fast as three.
//!
//! | nodes | all know each other | a new node and the rest know each other | a crashed node is down | a hung node is down | and known again |
//! |---|---|---|---|---|---|
//! | 3 | 0.1, 0.2 | 0.1, 0.6 | 0.1, 0.1 | 5.4, 5.4 | 0.1, 0.1 |
//! | 10 | 0.1, 0.1 | 0.1, 0.2 | 0.1, 0.1 | 5.3, 5.3 | 0.1, 0.1 |
//! | 30 | 0.1, 0.2 | 0.2, 0.3 | 0.1, 0.1 | 5.2, 5.2 | 0.1, 0.1 |
//! | 99, plus the new node | 0.2, 0.5 | 0.2, 0.3 | 0.1, 0.1 | 5.5, 5.5 | 0.1, 0.1 |
//!
//! [`Fact`]: peer_ring_core::membership::Fact
//! [`Fact::Lost`]: peer_ring_core::membership::Fact::Lost

mod agent;
mod envelope;
mod identity;
mod join;
mod key;
mod message;
mod renewal;
mod replay;
mod roster;
mod seeds;
mod settings;
mod timers;

pub use agent::Agent;
pub use envelope::Dropped;
pub use identity::GossipIdentity;
pub use key::{BadKeys, GossipKeys, Key};
pub use message::{In, Out};
pub use settings::Settings;

#[cfg(test)]
mod tests;
