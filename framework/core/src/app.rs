//! The interface for app authors: an app runs as an actor beside each partition's records.
//!
//! An [`App`] is a type with typed commands. For each command it provides the key ([`App::key`])
//! and the plan ([`App::plan`]). [`App::handle`] then runs at the replicas, on the [`Records`] of
//! one partition, and never blocks. The framework owns the records: it replicates, repairs and
//! recovers them without any app code.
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
//!     fn plan(&self, _: &Add) -> Plan { Plan::change(3) }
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

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

#[doc(hidden)]
pub use erased::no_such_namespace;
pub use erased::{AppPanic, Apps, DuplicateApp, ErasedApp, Reconciled, Tick, Unanswered};
pub use plan::{Kind, Plan, Reconcile};
pub use records::siblings::{Context, Sibling, Siblings, SiblingsUnchanged, key_of_sibling};
pub use records::{Effects, Grant, Records, table_key};

#[doc(hidden)]
pub use crate::codec::encode_after;
pub use crate::codec::{Undecodable, decode, encode};
pub use crate::table::groups::Quota;

use crate::key::Key;
use crate::ring::Definitions;

/// The application logic of a replicated system: typed commands on a partition's records.
///
/// Each owner of a partition has one clone of the app beside that partition's records. Use the
/// app's own fields only as a cache: they are not replicated and may be dropped.
pub trait App: Clone + Send + 'static {
    /// The app's name: lower-case letters, digits and `-`. Records are stored under it, so it must
    /// be the same on all nodes and never change.
    const NAME: &'static str;
    /// The commands that the app accepts.
    type Command: Serialize + DeserializeOwned + Send + 'static;
    /// The reply to a command.
    type Reply: Serialize + DeserializeOwned + Send + 'static;

    /// The position of a record, by the key that it is stored under: the [`App::key`] of the commands
    /// that use it. The number of partitions can change only if all apps have such a function.
    ///
    /// If records are stored under their command's key, it is `Some(Key::new)`.
    const POSITION: Option<fn(&[u8]) -> Key> = None;

    /// The prefix of the keys whose records are **announced**. When a [change](crate::change) has written
    /// some, its proposer shows them to a listener on its own node. That is a prompt to look: if the
    /// proposer fails, a record may be announced twice, or never.
    const ANNOUNCED: Option<&'static [u8]> = None;

    /// A prefix of values. A record with such a value is [announced](App::ANNOUNCED) too.
    const ANNOUNCED_VALUES: Option<&'static [u8]> = None;

    /// A prefix of the keys that an earlier release of the app has written without a true [`App::POSITION`]. Such
    /// records are dropped when the number of partitions changes. They may be written only while
    /// [`Records::has_founding_partitions`].
    const UNPLACED: Option<&'static [u8]> = None;

    /// Whether its reads may run as [queries](crate::change::Query): once, at the proposer, and as linearizable as before. That
    /// goes for a [`Plan::query`], and for a [`Plan::read`] of a majority in an agreed [namespace](App::namespace).
    ///
    /// A query has a [version](Records::version) as a change does, but later changes may have lower ones.
    ///
    /// An app with a [`Plan::led`] write in such a namespace must not set it, since the proposer may lack that write.
    const HAS_QUERIES: bool = false;

    /// Whether every command that writes is a [`Plan::change`], among all owners or one of the [`App::replica_counts`].
    ///
    /// A backup then need not compare the owners' records first. If the app is agreed on all owners, its tombstones do
    /// not wait for a member that has lapsed.
    const HAS_ONLY_CHANGES: bool = false;

    /// Whether its handler uses [`Records::era`]. A restore then leaves a small record in each partition for good.
    const HAS_ERAS: bool = false;

    /// The command's key, which determines its partition.
    fn key(command: &Self::Command) -> Key;

    /// How the command runs: on how many replicas, and how many must answer.
    fn plan(&self, command: &Self::Command) -> Plan;

    /// The distinct values of `n` in the app's plans, if its records are not stored on all of a
    /// partition's owners.
    ///
    /// Omitting this loses no data: a node also learns the counts from the plans of the commands it
    /// runs. But a node that lost its data or takes over a partition then delays those commands
    /// until it has the acknowledged records. If the counts are declared, it fetches those records
    /// first. The loss of most of those `n` owners may go unreported unless the count is declared.
    fn replica_counts(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Runs the command on one partition's records.
    ///
    /// Must be deterministic: with a [`Plan::write`] it runs at several replicas, and all must
    /// write the same records. If it panics, the command fails with
    /// [`Failure::Panicked`](crate::failure::Failure::Panicked), its writes are discarded, and a
    /// fresh copy replaces the app.
    ///
    /// On a node that evicts values, a handler that reads an evicted one is unwound. Another copy of the
    /// app runs the command again when the value is loaded.
    fn handle(&mut self, records: &mut Records<'_>, command: Self::Command) -> Self::Reply;

    /// A periodic task for each partition: its interval and its command.
    ///
    /// The partition's primary runs the command with its plan, preferably a [`Plan::primary`]. Its
    /// key and reply are ignored. It must be safe to run late, or twice concurrently, which can
    /// happen when the primary changes. If a tick fails, the next one does the remaining work.
    ///
    /// Each partition has its turn at a fixed point of the interval, by the wall clock. So a restart or a new
    /// primary does not begin the interval anew. A turn at which no primary is running is skipped.
    fn tick(&self) -> Option<(Duration, Self::Command)> {
        None
    }

    /// Merges the replicas' replies into one, for plans that are [`Plan::reconciled_by_app`]. If they differ in an
    /// agreed namespace, the read runs again as a change, and this gets that one reply.
    ///
    /// A plain or clocked write that gets a second stamp may reply from one owner's records, or from records that it
    /// has written itself. Then this also gets that last reply as the freshest, with the freshest reply under the first
    /// stamp as the other.
    fn reconcile(&self, command: &Self::Command, answers: Answers<Self::Reply>) -> Self::Reply {
        let _ = command;
        answers.freshest
    }

    /// The **namespace** of the command's records, if the app has namespaces whose consistency an
    /// operator chooses.
    ///
    /// While the ring lists a namespace as *agreed*, every write in it runs as a
    /// [change](crate::change). Otherwise a [`Plan::write`] is a plain write, and a [`Plan::change`]
    /// takes a second round trip to allow for plain writes beside it.
    fn namespace(command: &Self::Command) -> Option<&str> {
        let _ = command;
        None
    }

    /// The [namespace](App::namespace) of a record, by the key that it is stored under. `None` stands for the app's
    /// own name.
    ///
    /// When a majority of a partition's owners is lost, the records of agreed namespaces go back to a state that they
    /// once had. All others are merged one by one, from every copy that is left or returns.
    fn namespace_of_record(key: &[u8]) -> Option<&str> {
        let _ = key;
        None
    }

    /// Whether the records of this [namespace](App::namespace_of_record) are being deleted, or have been. A node that
    /// was given up does not bring them back.
    fn is_dropped(&self, namespace: &str) -> bool {
        let _ = namespace;
        false
    }

    /// The [namespaces](App::namespace) that are agreed when a cluster is founded. The app's own name
    /// stands for its [`Plan::primary`] commands without a namespace.
    ///
    /// In a running cluster, they become agreed when the first member starts with the app. That needs a finalized
    /// upgrade. One with a [definition](App::definitions) must be created instead, if the cluster has any.
    fn agreed_namespaces(&self) -> Vec<String> {
        vec![Self::NAME.to_owned()]
    }

    /// Whether an operator may make this [namespace](App::namespace) agreed.
    ///
    /// # Errors
    /// Why not, for the operator.
    fn check_agreed(&self, namespace: &str) -> Result<(), String> {
        let is_known = self.agreed_namespaces().iter().any(|name| name == namespace);
        if is_known { Ok(()) } else { Err(no_such_namespace(namespace)) }
    }

    /// The [namespaces](App::namespace) that the app is configured with, if operators may change them.
    /// They found those of the ring.
    fn definitions(&self) -> Definitions {
        Definitions::new()
    }

    /// Adopts the ring's namespaces, in place of its own. Those of other apps are among them.
    ///
    /// From then on each plan in a namespace must follow that namespace's `n`, `r` and `w`.
    fn define(&mut self, definitions: &Definitions) {
        let _ = definitions;
    }

    /// Limits on the size of groups of records, on each node.
    fn quotas(&self) -> Vec<Quota> {
        Vec::new()
    }

    /// The prefixes of the keys whose records are a **cache**. A node that is short of memory evicts
    /// such records, on all owners: first those that were not read lately, and of these the ones that
    /// expire first. An evicted key has no value, like an expired one.
    fn cache_prefixes(&self) -> Vec<Vec<u8>> {
        Vec::new()
    }

    /// Whether the app has writes with a **sloppy quorum**; see [`App::is_sloppy`]. All nodes must
    /// give the same answer.
    fn has_sloppy_writes(&self) -> bool {
        false
    }

    /// Whether other nodes may acknowledge this [`Plan::write`] when too few owners answer. Asked
    /// only if the app [has sloppy writes](App::has_sloppy_writes).
    ///
    /// Such a node runs the command without the partition's records, and keeps its writes as a
    /// **hint** until the owners have them. It refuses a command that reads or scans. Reads may
    /// miss the write until the hint is handed off.
    fn is_sloppy(&self, command: &Self::Command) -> bool {
        let _ = command;
        true
    }

    /// Runs an encoded command as [`App::handle`] would, and encodes its reply. It is a short cut for an app's most
    /// common commands, which must not scan. `None` leaves the command to `handle`, with `records` untouched.
    #[doc(hidden)]
    #[inline]
    fn handle_encoded(&mut self, records: &mut Records<'_>, command: &[u8]) -> Option<Bytes> {
        let _ = (records, command);
        None
    }

    // These four are compiled in each crate that calls them, unless an app overrides them: `compile_codec_once!`.

    #[doc(hidden)]
    fn encode_command(command: &Self::Command) -> Bytes {
        encode(command)
    }

    #[doc(hidden)]
    fn decode_command(bytes: &[u8]) -> Result<Self::Command, Undecodable> {
        decode(bytes)
    }

    #[doc(hidden)]
    fn encode_reply(reply: &Self::Reply) -> Bytes {
        encode(reply)
    }

    #[doc(hidden)]
    fn decode_reply(bytes: &[u8]) -> Result<Self::Reply, Undecodable> {
        decode(bytes)
    }
}

/// Inside an `impl App`, compiles the codec of its commands and replies in that crate alone. It saves build time if
/// those types are large and several crates use them. The crate needs `bytes`.
#[doc(hidden)]
#[macro_export]
macro_rules! compile_codec_once {
    () => {
        #[inline(never)]
        fn encode_command(command: &Self::Command) -> bytes::Bytes {
            $crate::app::encode(command)
        }

        #[inline(never)]
        fn decode_command(bytes: &[u8]) -> Result<Self::Command, $crate::app::Undecodable> {
            $crate::app::decode(bytes)
        }

        #[inline(never)]
        fn encode_reply(reply: &Self::Reply) -> bytes::Bytes {
            $crate::app::encode(reply)
        }

        #[inline(never)]
        fn decode_reply(bytes: &[u8]) -> Result<Self::Reply, $crate::app::Undecodable> {
            $crate::app::decode(bytes)
        }
    };
}

/// The replicas' replies to one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answers<Reply> {
    /// The reply of the replica with the freshest records.
    pub freshest: Reply,
    /// The others, in no particular order.
    pub others: Vec<Reply>,
}
