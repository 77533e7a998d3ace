//! What an author writes: an app, as an actor beside each partition's records.
//!
//! An [`App`] is a type with typed commands. For each command it says where the key lies
//! ([`App::key`]) and how it runs ([`App::plan`]); [`App::handle`] then runs at the replicas, on
//! the [`Records`] of one partition, and never waits for anything. The records belong to the
//! framework: it replicates, repairs and refills them without a line of the app's code.
//!
//! ```
//! use peer_ring_core::app::{App, Plan, Records};
//! use peer_ring_core::key::Key;
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Clone)]
//! struct Counters;
//!
//! #[derive(Serialize, Deserialize)]
//! struct Add { name: String, by: u64 }
//!
//! impl App for Counters {
//!     const NAME: &'static str = "counters";
//!     type Command = Add;
//!     type Reply = u64;
//!     fn key(command: &Add) -> Key { Key::from(&command.name) }
//!     fn plan(&self, _: &Add) -> Plan { Plan::primary(3, 2) }
//!     fn handle(&mut self, records: &mut Records<'_>, command: Add) -> u64 {
//!         let total = records.get_as::<u64>(&command.name).unwrap_or(0) + command.by;
//!         records.put_as(&command.name, &total);
//!         total
//!     }
//! }
//! ```

mod erased;
mod plan;
mod records;
pub mod seen;

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use erased::{
    AppPanic, Apps, DuplicateApp, ErasedApp, Reconciled, Tick, Unanswered, Undecodable, decode,
    encode,
};
pub use plan::{Kind, Plan, Reconcile};
pub use records::{Effects, Grant, Records, table_key};

use crate::key::Key;

/// A replicated system's own part: typed commands and what they do to a partition's records.
///
/// One clone of it lives beside each partition's records on each node that owns the partition.
/// What it keeps in its own fields is a cache at best: it is not replicated and may be dropped.
pub trait App: Clone + Send + 'static {
    /// Its name: lower-case letters, digits and `-`; the same on all nodes and for ever, since
    /// records are kept under it.
    const NAME: &'static str;
    /// What can be asked of it.
    type Command: Serialize + DeserializeOwned + Send + 'static;
    /// What it answers.
    type Reply: Serialize + DeserializeOwned + Send + 'static;

    /// Where the command's key lies.
    fn key(command: &Self::Command) -> Key;

    /// How the command runs: on how many replicas, and how many must answer.
    fn plan(&self, command: &Self::Command) -> Plan;

    /// On how many of a partition's owners its records lie, if not on all of them: the `n` of its
    /// plans, each once.
    ///
    /// Nothing is lost where this is not said: a node learns it from the plans of the commands that it
    /// runs. But one that lost its memory, or takes a partition over, then waits for these commands
    /// until it has what was acknowledged of such records; told before, it gets that first.
    fn replica_counts(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Runs the command on one partition's records.
    ///
    /// Must be a function of its arguments: with a `quorum` plan it runs at several replicas,
    /// and all of them must write the same. When it panics the command fails with
    /// [`Failure::Panicked`](crate::failure::Failure::Panicked), nothing that it wrote is kept, and
    /// another copy of the app takes its place.
    ///
    /// On a node that evicts values, a handler that reads an evicted one is unwound. Another copy of the
    /// app runs the command again when the value is loaded.
    fn handle(&mut self, records: &mut Records<'_>, command: Self::Command) -> Self::Reply;

    /// What is to be done again and again in each partition: how often, and the command that does it.
    ///
    /// The partition's primary runs it, by its plan, which is best one of [`Plan::primary`]; its key and
    /// its reply matter to nobody. It must do no harm when it comes late, or twice at once, as it may
    /// when another node becomes the primary; and when it fails, the next one does what it left.
    fn tick(&self) -> Option<(Duration, Self::Command)> {
        None
    }

    /// Makes one reply of several, for plans that are [`Plan::reconciled_by_app`].
    fn reconcile(&self, command: &Self::Command, answers: Answers<Self::Reply>) -> Self::Reply {
        let _ = command;
        answers.freshest
    }
}

/// The replicas' replies to one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answers<Reply> {
    /// That of the replica whose records were the freshest.
    pub freshest: Reply,
    /// The others, in no particular order.
    pub others: Vec<Reply>,
}
