//! The pure decision logic of the discovery sources.
//!
//! A discovery source reports which nodes exist ([`Fact`]s). This crate interprets the backend's
//! responses and chooses the next request. It uses no socket, clock or thread, and all its
//! randomness is seeded by the caller. `peer-ring-discovery` performs the I/O. The simulator
//! replaces that crate and the backends, and so runs the same logic as production.
//!
//! | module | decides |
//! |---|---|
//! | [`said`] | what to report when a list of nodes, such as that of `static`, is updated |
//! | [`dns`] | when to query records, and what to report from them |
//! | `swim` (a feature) | all of gossip: which messages to send, and which nodes are lost |
//! | [`registry`] | for etcd and ZooKeeper: what to report, and when to write this node's entry |
//! | [`kubernetes`] | what to report from slices or pods, and from where to watch |
//! | [`retry`] | when to retry a failed backend, and when to give up |
//!
//! ```
//! use peer_ring_core::actor::Outbox;
//! use peer_ring_core::id::NodeName;
//! use peer_ring_discovery_core::registry::{In, Out, Registry, RegistryRequest};
//!
//! let mut registry = Registry::new(NodeName::new("n1")?);
//! let mut orders = Outbox::new();
//! registry.handle(In::Connected, &mut orders);
//! let questions = [RegistryRequest::Watch, RegistryRequest::List, RegistryRequest::Grant];
//! assert_eq!(orders.drain().collect::<Vec<_>>(), questions.map(Out::Ask));
//! # Ok::<(), peer_ring_core::id::BadName>(())
//! ```
//!
//! [`Fact`]: peer_ring_core::membership::Fact

#![deny(missing_docs)]

pub mod announcement;
pub mod dns;
pub mod kubernetes;
pub mod registry;
pub mod retry;
pub mod said;
mod settings;
#[cfg(feature = "swim")]
pub mod swim;

pub use settings::{Backoff, BadSetting, above_zero};
