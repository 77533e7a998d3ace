//! Redis's commands on keys, without any connection: how they are parsed, and what they do.
//!
//! A command is parsed into an [`Op`] (`parse.rs`). The Redis front serves the simplest ones with plain
//! reads and writes. It sends the others to the key's owners as a [`Program`], which runs there as one
//! [change](peer_ring_core::change) (`run.rs`). So does a transaction, and so do the calls of a script.

#[doc(hidden)]
pub mod collections;
#[doc(hidden)]
pub mod command;
mod error;
mod float;
mod op;
#[doc(hidden)]
pub mod parse;
mod query;
mod run;
#[cfg(feature = "lua")]
pub(crate) mod script;
#[doc(hidden)]
pub mod times;
mod together;
mod watch;

pub use op::Program;
#[doc(inline)]
pub use peer_ring_fronts::{Shape, Value};
#[doc(hidden)]
pub use {
    collections::Words,
    error::CommandError,
    op::{Call, ExpireIf, KeyOp, Op, SetOp, TRANSACTION, position},
    query::Query,
    watch::{Watched, WatchedState},
};
