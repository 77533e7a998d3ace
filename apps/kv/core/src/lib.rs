//! The pure part of peer-ring's key-value store. It has no clock, socket, thread or random source, so the simulator runs
//! it as a node does.
//!
//! [`Kv`] is the app itself, written like any other app: read [`app`] to learn how. `peer-ring-kv` re-exports this
//! crate, and adds a client and the fronts. What is hidden here is public only for that crate.

#![deny(missing_docs)]

pub mod app;
pub mod causal;
pub mod change;
pub mod collection;
pub mod cursor;
mod head;
pub mod history;
mod keyspace;
pub mod level;
pub mod listing;
#[doc(hidden)]
pub mod long_action;
pub mod long_key;
mod merge;
pub mod namespace;
mod opaque;
mod open_collection;
pub mod page;
#[doc(hidden)]
pub mod purge;
pub mod queue;
mod record;
pub mod redis;
pub mod rejection;
#[doc(hidden)]
pub mod resp;
pub mod siblings;
mod steps;
pub mod ttl;
mod unmet;
#[doc(hidden)]
pub mod waiters;

pub use app::{Action, Command, Expiry, Found, Kv, Quorum, Reply, split_record_key};
pub use namespace::{Consistency, Namespace, Namespaces};
#[doc(inline)]
pub use peer_ring_fronts::glob;
pub use rejection::{Rejection, Unserved};
pub use ttl::Ttl;
