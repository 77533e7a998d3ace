//! peer-ring: a framework for decentralised, sharded, replicated systems in the line of Dynamo.
//!
//! You write an [`App`]: typed commands, their keys, how they run, and what they do to the records
//! of one partition. A [`Node`] runs the app, together with the ring, routing, replication,
//! quorums, repair and links to peers. The rest of the process talks to the node through a
//! [`Handle`]. The same app runs in the simulator, `peer-ring-sim`.
//!
//! ```
//! use peer_ring::{App, Config, Key, Node, Plan, Records};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Clone)]
//! struct Counters;
//!
//! #[derive(Serialize, Deserialize)]
//! struct Add { name: String, by: u64 }
//!
//! impl App for Counters {
//!     const NAME: &'static str = "counters";
//!     type Command = Add;
//!     type Reply = u64;
//!     fn key(command: &Add) -> Key { Key::from(&command.name) }
//!     fn plan(&self, _: &Add) -> Plan { Plan::primary(3, 1) }
//!     fn handle(&mut self, records: &mut Records<'_>, command: Add) -> u64 {
//!         let total = records.get_as::<u64>(&command.name).unwrap_or(0) + command.by;
//!         records.put_as(&command.name, &total);
//!         total
//!     }
//! }
//!
//! # actix_rt::System::new().block_on(async {
//! let mut config = Config::new("n1")?;
//! config.listen = "127.0.0.1:0".parse()?;
//! let node = Node::builder().config(config).app(Counters).start().await?;
//! node.ready().await;
//! assert_eq!(node.ask(Add { name: "hits".into(), by: 2 }).await?, 2);
//! assert_eq!(node.ask(Add { name: "hits".into(), by: 1 }).await?, 3);
//! node.stop().await;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A command takes this path from [`Handle::ask`] to its reply. `handle.rs` encodes it and picks
//! the shard for its key. `host/actor_host.rs` passes it to the shard's coordinator
//! (`peer_ring_core::coordinator`), unless it was queued too long. `host/shard_port.rs` passes the
//! coordinator's requests to a link, `links/outbound.rs` packs them into frames, and
//! `links/read.rs` unpacks them on the peer. There the shard's host passes them to the replica
//! store (`peer_ring_core::replica`). The response returns the same way.

#![deny(missing_docs)]

#[doc(hidden)]
pub mod backup;
mod casts;
mod client;
mod clock;
mod config;
mod data;
mod defined;
pub mod flight;
mod handle;
mod host;
mod links;
mod lock;
mod node;
mod operating;
pub mod security;
mod service;
pub mod trace;

pub use casts::Casts;
pub use client::Client;
#[doc(hidden)]
pub use client::Route;
pub use config::{ChangeSettings, Config, ConfigError, LinkSettings};
pub use data::{DataError, WhenFull};
pub use flight::FlightSettings;
pub use handle::Handle;
pub use host::read_cache::ReadCacheSettings;
pub use links::{LinkCarrier, Transport};
pub use node::stop::NodeFailure;
#[doc(hidden)]
pub use node::{AnyApp, test_node};
pub use node::{Builder, NoApp, Node, StartError};
pub use operating::admin;
pub use operating::orders::OrderError;
pub use operating::overview::{NodeOverview, Usage};
pub use operating::readiness::NotYet;
pub use operating::serving::Unserved;
pub use operating::stats::{LATENCY_BOUNDS_US, Latencies, LinkStats, NodeStats, ShardStats};
pub use service::{Callers, Hosted, ServiceHandle};

pub use peer_ring_core as core;
pub use peer_ring_core::actor::Wall;
pub use peer_ring_core::app::{Answers, App, Context, Plan, Records, Sibling, Siblings};
pub use peer_ring_core::failure::Failure;
pub use peer_ring_core::id::{NodeId, NodeName, Seat};
pub use peer_ring_core::key::Key;
pub use peer_ring_core::membership::{Fact, Sighting};
pub use peer_ring_core::options::Options;
pub use peer_ring_core::reconfiguration::policy::{HeldBack, Housekeeping};
pub use peer_ring_core::ring::{Member, Placement, Placing};
pub use peer_ring_core::service::Service;
pub use peer_ring_core::view::{PeerState, View};
pub use peer_ring_discovery as discovery;
pub use peer_ring_proto::WireVersion;
pub use peer_ring_storage::Durability;
