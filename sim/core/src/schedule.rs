//! Schedules: a plan as text that can be read, edited, saved and replayed.
//!
//! ```text
//! peer-ring schedule 2
//! # A line that begins with a hash sign is for people.
//! app kv n=3 r=2 w=2 last-write-wins
//! seed 4711
//! cluster 3 nodes 3 replicas 1 shards
//! latency 100us to 600us and 1% 600us to 6ms
//! patience 300ms then 400ms
//! rise 3
//! heal at 8.2s
//! fault #4 at 1.25s for 300ms partition n1 | n2 n3
//! call #12 client 2 at 1.304512s at n3 put key-1
//! found correctness lost write
//! ```
//!
//! # Grammar, version 2
//!
//! The first line gives the version. Items follow, one per line, in any order. Blank lines and
//! comments may appear anywhere. Times are spans since the start of the run (`1.5s`, `300ms`,
//! `20us`, `7ns`), nodes are `n1`, `n2` and so on, and chances are percentages.
//!
//! | line | how often | meaning |
//! |---|---|---|
//! | `app NAME SETTINGS` | once | the app and its settings |
//! | `seed N` | once | the seed of all randomness |
//! | `cluster N nodes N replicas N shards` | once | the sizes |
//! | `latency SPAN to SPAN and CHANCE SPAN to SPAN` | at most once | the usual message latency; the share of slow messages, and their latency |
//! | `patience SPAN then SPAN` | at most once | the deadline of a call; when its client gives up |
//! | `rise N` | at most once | multiplies the chance that a fault hits a message during a rare activity |
//! | `heal at SPAN` | once | when all faults are over |
//! | `strategy NAME` | at most once | how partitions are placed on nodes; `balanced` by default |
//! | `room N` | at most once | how many commands a coordinator takes at once |
//! | `spares NODE ...` | at most once | which nodes join later, if at all; the others found the cluster |
//! | `agreed NAME ...` | at most once | the namespaces that are agreed when the cluster is founded; none by default |
//! | `discovery [by SOURCE] within SPAN` | at most once | how nodes find each other: `static` (the default), `dns`, `swim`, `etcd`, `zookeeper` or `kubernetes`; and the maximum discovery delay |
//! | `disks SPAN to SPAN` | at most once | nodes persist their votes, with this disk latency; by default they have no disks |
//! | `records written` or `records synced` | at most once | nodes also persist records: replies wait until they are written to the operating system, or synced to disk; by default records are only in memory |
//! | `cache N B` | at most once | nodes that persist records cache N bytes of values in memory, and read the rest from the disk |
//! | `gathers for SPAN` | at most once | shards put off the commands and messages of this span, and take them together, as on a busy node; by default they take each at once |
//! | `steward settles in SPAN patience SPAN evicts after SPAN` | at most once | when the ring changes; `evicts never` is also accepted |
//! | `exchange every SPAN grace SPAN` | at most once | owners compare their records at this interval, and collect tombstones of this age; never without this line |
//! | `transfers N pages N B/s` | at most once | how much a node transfers at once and per second |
//! | `wire NODE N to N` | once per node | the wire versions that the node initially supports; all by default |
//! | `switch NAME CHANCE` | any | forces a rare branch in the actors with this chance, until the heal |
//! | `fault #ID at SPAN [during ACTIVITY] for SPAN KIND ...` | any | a fault starts at that time, or at the next such activity (`write`, `forward`, `repair`, `fill`, `propose`, `move`, `sync`, `settle`, `drain`); each kind has its own arguments |
//! | `call #ID client N at SPAN at NODE ...` | any | a client call, in the app's syntax |
//! | `found CLASS CHECKER` | at most once | the run's known violation; none by default |
//!
//! Version 1 had no `wire` line: every node in such a file uses wire version 1.
//!
//! Faults and clients draw from streams keyed by their ids, so removing a line does not change what
//! the others do. Older files always stay readable. The version is raised when the meaning of a
//! line, or of its absence, changes.

mod cluster;
mod read;
pub mod shrink;
pub mod span;
pub mod words;
mod write;

use crate::check::Class;
use crate::subject::Subject;
use crate::subject::plan::Plan;

pub use read::{Mistake, app_of, read};
pub use write::write;

/// The format version that is written. This and all earlier versions can be read.
pub const VERSION: u32 = 2;

/// A plan and its recorded result.
pub struct Schedule<S: Subject> {
    /// The plan to run.
    pub plan: Plan<S>,
    /// The violation that the plan is known to cause.
    pub found: Option<Found>,
}

/// A violation that a run is known to cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The class of the violation.
    pub class: Class,
    /// The checker that reports it.
    pub checker: String,
}
