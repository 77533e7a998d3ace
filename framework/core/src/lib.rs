//! The decision logic of a peer-ring node: its actors and the messages between them.
//!
//! # An actor decides, a runtime performs
//!
//! An [`actor::Actor`] is a value that handles one message at a time and outputs messages. It has
//! no clock, socket, file, thread or random source: each call passes in the time, and every effect
//! is an output. Two runtimes perform the effects: actix in production, and a simulator that
//! replays any fault schedule from a seed. Both run the same actors, so a bug found in one is a bug
//! in the other.
//!
//! ```
//! use peer_ring_core::actor::{Actor, Now, Outbox};
//! use peer_ring_core::id::NodeName;
//! use peer_ring_core::membership::{Fact, In, Membership, Out, Settings, Sighting};
//!
//! let [me, peer] = ["n1", "n2"].map(|name| NodeName::new(name).expect("a name"));
//! let mut membership = Membership::new(me.seat(), Settings::default());
//! let mut out = Outbox::new();
//! let found = Fact::Seen(Sighting::new(peer, "10.0.0.2:7400"));
//! membership.handle(Now::default(), In::Fact(found), &mut out);
//! assert!(matches!(out.pop(), Some(Out::Connect { .. }))); // the requested effect
//! assert!(membership.deadline().is_some()); // the time of the next probe
//! ```
//!
//! # Message flow
//!
//! ```text
//!        operators,      discovery,
//!        peers'          links,
//!        rings           probes
//!            |               |
//!   .--------v---------------v------.
//!   | Reconfigurator <-> Membership |  Control: one per node
//!   |        |                |     |
//!   |        '---- View ------'     |  the ring and the health of its members
//!   '-------------|----------^------'
//!                 | pushed   | handoff progress
//!                 | when it  |
//!                 | changes  |
//!   .-------------v---------------------------------------------------------.
//!   |                                                   one per partition   |
//!   |               Execute, ExecuteAndReplicate, Apply .--------------.    |
//!   |   Coordinator ----------------------------------->| ReplicaStore |    |
//!   |    ^  |  ^  ^<------------------------------------|  app+table   |    |
//!   |    |  |  |  |     Executed, Superseded, Applied   '-|---------^--'    |
//!   |    |  |  |  |                Wants, Orphaned, Merged|         | Merge, CaughtUp,
//!   |    |  |  |  |                                       v         | TransferRequest, Drop
//!   |    |  |  |  |         IncomingHandoff, OutgoingHandoff, Exchange      |
//!   '----|--|--|--|---------------------------------------|-----------------'
//!        |  |  |  |   Shard: one per thread               | Copy, Compare, Offer, Summarize
//!     Ask|  |  |  | requests                              |
//!        |  |  |  | responses                             v
//!     callers  |  '-------- peers' coordinators, replica stores
//!   <----------'  Reply
//! ```
//!
//! Read the messages first, [`peer`] and then each actor's `In` and `Out`: they are the design.
//! Then follow a `PUT`:
//!
//! 1. A caller's command arrives at the shard of its key's partition as a [`coordinator::Ask`],
//!    which names the app, the key, the [`app::Plan`] and the timeout.
//! 2. The [`coordinator`] looks up the partition's owners in the [`ring`]. If this node is not an
//!    owner, it forwards the command to one, once. Otherwise it stamps the write with its hybrid
//!    logical clock ([`hlc`]) and sends it to all owners in parallel, itself included.
//! 3. Each owner's [`replica`] store runs the [`app`]'s handler on the partition's [`record`]s and
//!    stores the writes. A replica that holds a newer version reports that instead.
//! 4. The coordinator counts responses ([`quorum`]) and replies when enough replicas hold the
//!    write. As soon as the quorum is out of reach, it returns a [`failure`] that states whether
//!    the write may have happened. If too many replicas held a newer version, it resends the write
//!    with a later stamp, so a lagging clock cannot lose an acknowledged write.
//! 5. A later `GET` reads from a quorum. If the replicas differ, the stale ones are repaired before
//!    the reply, so no later read returns older data.
//!
//! That is a plain write. A command that must be linearizable is a [`change`]: it runs at one owner,
//! and a majority of the owners agree on its result.
//!
//! # How the ring changes
//!
//! 1. On each voter, the [policy](reconfiguration::policy) of the
//!    [reconfigurator](reconfiguration::reconfigurator) notices when a node joins, leaves, stays
//!    down or returns without data. One voter proposes the next [`ring`], and a majority of the
//!    voters decides it ([Paxos](reconfiguration::paxos)).
//! 2. A moving partition has two lists in the ring: its owners and its targets. A node that has the
//!    new ring rejects requests for that partition from nodes that do not. Such an owner is
//!    *sealed*: it acknowledges nothing under the old ring. The rejected coordinator learns the new
//!    ring and retries, unnoticed by its client.
//! 3. From then on commands need their quorum among the owners and among the targets.
//! 4. Each target [copies](handoff::incoming) from enough sealed owners that every write
//!    acknowledged earlier is on at least one of them. Digests identify the data that both sides
//!    already hold.
//! 5. When all targets report that they are complete, the voters decide a ring in which the targets
//!    are the owners. A former owner drops the partition once every owner holds all of it
//!    ([outgoing handoff](handoff::outgoing)).
//!
//! # Trust between nodes
//!
//! Peers are members of one cluster that have proved their identity. They are trusted not to lie,
//! but any peer may be slow, be down, run another version, or have a different ring. So every
//! request carries its partition's layout epoch, and a node with a different one rejects it. Every
//! count, size and wait is bounded on the side that bears the cost. No message can make an actor
//! panic. A panic indicates a bug and stops the node.
//!
//! When a node has lost its records, its replicas are recovering. They store the writes they
//! receive, but count toward no quorum until [incoming handoff](handoff::incoming) has restored
//! everything they may have acknowledged. Likewise, a former owner keeps a partition until each
//! owner has confirmed to [outgoing handoff](handoff::outgoing) that it holds all of it.
//!
//! A node that [persists its records](storage) resumes after a restart as if it had been paused,
//! because it persists state before sending any message that depends on it. The other members are
//! [witnesses](reconfiguration::witness) that its disk was not rolled back.
//!
//! If a majority of a partition's owners has lost its records, the partition goes on in a new
//! [generation](ring::Ring::generation), from a state that it once had.
//!
//! # Code map
//!
//! | the contract | [`actor`] |
//! |---|---|
//! | names and numbers | [`id`], [`key`], [`hlc`] |
//! | data | [`record`], [`ring`], [`view`], [`peer`], [`failure`], [`quorum`], [`clocks`] |
//! | data that other modules export | `codec`, `entry`, `refusal`, `watermarks`, `replica_counts`, `provenance` |
//! | a partition's records in memory | `table` |
//! | deciding the next ring | [`reconfiguration`], [`identity`] |
//! | commands that decide | [`change`] |
//! | snapshots and restores | [`backup`] |
//! | how records move | [`handoff`] |
//! | the orders to a disk | [`storage`] |
//! | the app interface | [`app`], [`service`] |
//! | the budgets of all commands | [`work`], [`buffers`] |
//! | the other actors | [`membership`], [`coordinator`], [`replica`] |
//! | a shard's messages | `shard` |
//! | a shard's other parts, which are private | `persistence`, `memory`, `repartition` |
//! | the actors, connected | [`wiring`] |
//! | test support | [`rare`], [`planted!`], [`panic`](mod@panic) |

#![deny(missing_docs)]

pub mod actor;
pub mod app;
#[doc(hidden)]
pub mod backup;
#[doc(hidden)]
pub mod buffers;
#[doc(hidden)]
pub mod change;
#[doc(hidden)]
pub mod clocks;
mod codec;
#[doc(hidden)]
pub mod coordinator;
mod entry;
pub mod failure;
#[doc(hidden)]
pub mod handoff;
pub mod hlc;
pub mod id;
#[doc(hidden)]
pub mod identity;
pub mod key;
pub mod membership;
mod memory;
#[doc(hidden)]
pub mod millis;
pub mod options;
#[doc(hidden)]
pub mod panic;
#[doc(hidden)]
pub mod peer;
mod persistence;
#[doc(hidden)]
pub mod planted;
mod provenance;
pub mod quorum;
#[doc(hidden)]
pub mod rare;
pub mod reconfiguration;
pub mod record;
mod refusal;
mod repartition;
#[doc(hidden)]
pub mod replica;
mod replica_counts;
pub mod ring;
pub mod service;
mod shard;
mod short;
#[doc(hidden)]
pub mod storage;
mod table;
#[doc(hidden)]
pub mod unseen;
pub mod view;
mod watermarks;
#[doc(hidden)]
pub mod wiring;
#[doc(hidden)]
pub mod work;

#[cfg(test)]
mod sample;
