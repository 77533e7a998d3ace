//! Redis's commands on [collections](crate::collection).
//!
//! Such a command travels as its words, and is parsed where it runs. So its errors come in Redis's order. A blocking
//! command runs here once, as it does in a transaction; the front repeats it (`blocking.rs`).

pub(super) mod algebra;
pub mod blocking;
pub(super) mod group;
pub(super) mod hash;
pub(super) mod list;
mod members;
pub(super) mod pending;
pub(super) mod range;
pub(super) mod set;
pub(super) mod sorted;
pub(super) mod stream;
