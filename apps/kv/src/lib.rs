//! The key-value store of peer-ring.
//!
//! [`Kv`] is the app itself, written like any other app: read [`app`] to learn how. It is pure, and comes
//! from [`peer_ring_kv_core`]. The feature `server` adds the client interfaces: a typed [`client`] for
//! programs that embed a node, and the Redis and HTTP [`fronts`] for all other programs.

#![deny(missing_docs)]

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
mod inspection;
pub mod resp;
#[cfg(feature = "server")]
mod waiters;

#[doc(inline)]
pub use peer_ring_fronts::{glob, time};
#[doc(inline)]
pub use peer_ring_kv_core::{
    Action, Command, Consistency, Expiry, Found, Kv, Namespace, Namespaces, Quorum, Rejection,
    Reply, Ttl, Unserved, app, causal, change, collection, cursor, history, level, listing,
    long_key, namespace, page, queue, redis, rejection, siblings, split_record_key, ttl,
};
