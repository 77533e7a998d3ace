//! Redis's commands on keys, without any connection: how they are parsed, and what they do.
//!
//! Each command has one row (`row.rs`), in the file of its family, and `command.rs` makes a table of them.
//! A command is parsed into an `Op`, or travels as its words. The Redis front serves the simplest ones with plain
//! reads and writes. It sends the others to the key's owners as a [`Program`], which runs there as one
//! [change](peer_ring_core::change) (`run.rs`). So does a transaction, and so do the calls of a script.

mod bitmaps;
mod call;
#[doc(hidden)]
pub mod collections;
#[doc(hidden)]
pub mod command;
mod error;
mod float;
mod keys;
mod load;
mod op;
#[doc(hidden)]
pub mod parse;
mod query;
#[doc(hidden)]
pub mod row;
mod run;
#[cfg(feature = "lua")]
pub(crate) mod script;
mod server;
mod strings;
#[doc(hidden)]
pub mod times;
mod together;
mod watch;
mod words;

pub(crate) use error::is_too_much_work;
pub use op::Program;
#[doc(inline)]
pub use peer_ring_fronts::{Shape, Value};
pub(crate) use run::Ran;
#[doc(hidden)]
pub use {
    error::CommandError,
    load::Strings,
    op::{Call, ExpireIf, KeyOp, Op, PIPELINE, SetOp, TRANSACTION, position},
    query::Query,
    watch::{Watched, WatchedState},
    words::Words,
};
