//! The Redis front: any Redis client can talk to the store.
//!
//! ```text
//!   socket ──bytes──▶ RequestParser ──requests──▶ Session ──commands──▶ peer_ring::Client ──▶ shards
//!     ▲                                          (session.rs)          (connection.rs)          │
//!     └───bytes────── Writer ◀──────replies─────── Session ◀──────────────answers───────────────┘
//! ```
//!
//! Each connection is one task on one of the node's threads (see [`peer_ring_fronts`]). In each turn, the
//! task reads the available bytes, starts every request in them, submits the commands as a batch,
//! and writes all ready replies with one call. `peer-ring-kv-core` interprets requests, and chooses
//! the commands that serve them. `attempts.rs` serves blocking commands, and `levels.rs` namespaces that are causal
//! or have siblings. Other fronts can reuse the codec, [`request`] and [`reply`].
//!
//! **Differences from Redis.** A command returns after a quorum of replicas has responded, or with
//! an error that reports whether it may have happened. Only keys with one hash tag are read and changed as one.
//! A command on keys of several tags runs as separate commands.

#[cfg(feature = "server")]
mod acl;
#[cfg(feature = "server")]
mod attempts;
#[cfg(feature = "server")]
mod connection;
#[cfg(feature = "server")]
mod front;
#[cfg(feature = "server")]
mod info;
#[cfg(feature = "server")]
mod levels;
#[cfg(feature = "server")]
mod pace;
#[cfg(feature = "server")]
mod port;
#[cfg(feature = "server")]
mod process;
#[cfg(feature = "server")]
mod session;
#[cfg(feature = "server")]
mod settings;

#[cfg(feature = "server")]
pub(crate) use connection::acceptor;
#[cfg(feature = "server")]
pub(crate) use front::{StoreFront, commands};
#[doc(inline)]
pub use peer_ring_fronts::resp::{reply, request};
#[cfg(feature = "server")]
#[doc(inline)]
pub use peer_ring_fronts::{KeyspaceEvents, Replies, Tracking, TrackingMode};
#[doc(hidden)]
pub use peer_ring_kv_core::resp::lone;
