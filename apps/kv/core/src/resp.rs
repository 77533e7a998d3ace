//! What interprets a Redis client's requests to the store. It needs no connection and no runtime.
//!
//! `parse.rs` chooses the commands that serve a request. Requests that need several commands are in `gather.rs` (many
//! keys), `chain.rs` (a read, then a write), `exec.rs` (a transaction), `sweep.rs` and `keys.rs` (every partition). `run.rs`
//! has several requests in one command. A node runs them in a session of `peer-ring-kv`, and the simulator through `lone.rs`.

pub mod chain;
pub mod exec;
pub mod flow;
pub mod gather;
pub mod job;
pub mod key_order;
pub mod keys;
pub mod lone;
pub mod node;
pub mod parse;
pub mod refusal;
pub mod reply_format;
pub mod run;
pub mod scripts;
pub mod sweep;
pub mod tag;
pub mod terms;
pub mod transaction;
