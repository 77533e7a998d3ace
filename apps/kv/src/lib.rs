//! The key-value store of peer-ring.
//!
//! [`Kv`] is the app itself, written like any other app: read [`app`] to learn how. The feature
//! `server` adds the client interfaces: a typed [`client`] for programs that embed a node, and the
//! Redis and HTTP [`fronts`] for all other programs.

#![deny(missing_docs)]

pub mod app;
pub mod causal;
pub mod change;
pub mod collection;
pub mod cursor;
pub mod history;
mod keyspace;
pub mod level;
pub mod listing;
#[cfg_attr(not(feature = "server"), allow(dead_code, reason = "only the fronts take keys apart"))]
pub mod long_key;
pub mod namespace;
mod opaque;
pub mod page;
pub mod queue;
#[cfg_attr(
    not(feature = "server"),
    allow(dead_code, unused_imports, reason = "only a front parses")
)]
pub mod redis;
pub mod rejection;
#[cfg_attr(not(feature = "server"), allow(dead_code, reason = "only a session uses all of it"))]
pub mod resp;
pub mod siblings;
pub mod ttl;

#[cfg(feature = "server")]
pub mod admin;
#[cfg(feature = "server")]
pub mod backup;
#[cfg(feature = "server")]
pub mod check;
#[cfg(feature = "server")]
pub mod client;
#[cfg(feature = "server")]
pub mod fronts;
#[cfg(feature = "server")]
mod http;
#[cfg(feature = "server")]
mod waiters;

pub use app::{Action, Command, Expiry, Found, Kv, Quorum, Reply, split_record_key};
pub use namespace::{Consistency, Namespace, Namespaces};
#[doc(inline)]
pub use peer_ring_fronts::{glob, time};
pub use rejection::{Rejection, Unserved};
pub use ttl::Ttl;
