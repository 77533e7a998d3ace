//! The Redis front, apart from the commands that an app has built in.
//!
//! ```text
//!   socket ──bytes──▶ RequestParser ──requests──▶ Session ──▶ the commands of modules, or the app's own
//!     ▲                                              │
//!     └───────────────bytes──────── Writer ◀─replies─┘
//! ```
//!
//! Each connection is one task on one of the node's threads (`connection.rs`). It does the I/O for a
//! [`Session`](connection::Session), which interprets requests. The store has its own session, and `module_session.rs` is
//! that of a node without the store. Both keep what they know of their client in a
//! [`SessionState`](state::SessionState), and share the commands that are about the connection.

pub mod access;
pub mod catalogue;
pub mod client;
pub mod clients;
pub mod command;
pub mod connection;
pub mod errors;
pub mod events;
pub mod front;
pub mod hello;
pub mod help;
mod kill;
pub(crate) mod module_session;
pub mod pushes;
pub mod replies;
pub mod state;
mod suspension;
pub mod tracking;
pub mod work;

pub use module_session::is_built_in;
