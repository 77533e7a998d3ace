//! Redis's commands on keys, without any connection: how they are parsed, and what they do.
//!
//! A command is parsed into an [`Op`] (`parse.rs`). The Redis front serves the simplest ones with plain
//! reads and writes. It sends the others to the key's owners as a [`Program`], which runs there as one
//! [change](peer_ring_core::change) (`run.rs`). So does a transaction, and so do the calls of a script.

pub(crate) mod collections;
pub(crate) mod command;
mod error;
mod float;
mod op;
pub(crate) mod parse;
mod query;
mod run;
#[cfg(feature = "lua")]
pub(crate) mod script;
pub(crate) mod times;
mod together;
mod watch;

pub(crate) use collections::Words;
pub(crate) use error::CommandError;
pub use op::Program;
pub(crate) use op::{Call, ExpireIf, KeyOp, Op, SetOp, TRANSACTION, position};
#[doc(inline)]
pub use peer_ring_fronts::{Shape, Value};
pub(crate) use query::Query;
pub(crate) use watch::{Watched, WatchedState};
