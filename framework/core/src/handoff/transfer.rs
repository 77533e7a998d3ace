//! Data transfers: limits, pages and progress.

mod asking;
mod budget;
mod pages;
mod turns;

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub(crate) use asking::{Asking, rest_after};
pub(crate) use budget::{TransferBudget, TransferWindow};
pub(crate) use pages::{Page, Pages, RETRY_PAUSE};
pub(crate) use turns::Turns;

use crate::id::{PartitionId, Seat};

/// A shard's transfer limits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// Maximum number of pages requested or offered at once.
    pub pages_max: usize,
    /// Maximum bytes of records requested or sent per second, as foreground work allows. Pages that
    /// commands wait for are not delayed; other pages wait longer to compensate.
    pub bytes_per_second: u64,
    /// How long a peer may be silent before its requests time out. For a minute after a page of 1 MiB or more, that
    /// peer gets a second more for each 2 MiB.
    #[serde(rename = "timeout_ms", with = "crate::millis")]
    pub timeout: Duration,
    /// With more commands than this in flight, transfers are throttled to one page every 100 ms.
    /// Commands that are waiting for a new ring do not count.
    pub foreground_max: usize,
    /// The interval at which owners compare their records. Zero turns the exchange off, and with it
    /// the collection of tombstones.
    #[serde(rename = "exchange_every_ms", with = "crate::millis")]
    pub exchange_every: Duration,
    /// The minimum age of a tombstone that is collected. A write that is delayed for longer may
    /// need a second round trip.
    #[serde(rename = "tombstone_grace_ms", with = "crate::millis")]
    pub tombstone_grace: Duration,
    /// Whether the exchange runs although an app stores records on fewer than all owners. It copies
    /// those records to all owners.
    pub fill_all_owners: bool,
    /// A node takes no more hints for a partition when it has held some for this long.
    #[serde(rename = "hint_window_ms", with = "crate::millis")]
    pub hint_window: Duration,
    /// Maximum memory that hints take. Further hints are refused.
    pub hint_bytes_max: u64,
}

impl Settings {
    /// Whether the exchange runs among so many `owners`, for apps that declare these replica counts.
    #[must_use]
    pub fn exchanges(&self, owners: usize, counts: &BTreeSet<u8>) -> bool {
        let are_on_all = counts.iter().all(|count| usize::from(*count) >= owners);
        !self.exchange_every.is_zero() && (are_on_all || self.fill_all_owners)
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            pages_max: 64,
            bytes_per_second: 64 * 1024 * 1024,
            timeout: Duration::from_secs(2),
            foreground_max: 1_024,
            exchange_every: Duration::from_secs(5),
            tombstone_grace: Duration::from_secs(10),
            fill_all_owners: false,
            hint_window: Duration::from_secs(600),
            hint_bytes_max: 64 * 1024 * 1024,
        }
    }
}

/// The transfer of one partition to or from this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// Which partition.
    pub partition: PartitionId,
    /// Why it moves.
    pub kind: Kind,
    /// The sources or destinations, in order.
    pub peers: Vec<Seat>,
    /// Bytes of keys and values transferred so far.
    pub bytes: u64,
    /// Records transferred so far.
    pub records: u64,
    /// Why the transfer is stalled, if it is.
    pub waits: Option<Waits>,
}

/// Why a partition moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// This node's replica started without its data.
    Recover,
    /// This node is becoming an owner.
    Join,
    /// This node is becoming the primary, and copies the writes that its predecessor acknowledged.
    Lead,
    /// Other nodes own it now, and must hold this node's records before those are dropped.
    OutgoingHandoff,
    /// Another owner may lack acknowledged writes, and is sent them.
    Repair,
}

impl Kind {
    /// The kind as a lower-case word.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Recover => "fill",
            Self::Join => "join",
            Self::Lead => "lead",
            Self::OutgoingHandoff => "drain",
            Self::Repair => "repair",
        }
    }
}

/// Why a transfer is stalled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waits {
    /// This peer does not answer.
    Silent(Seat),
    /// This peer started without its data, too.
    Recovering(Seat),
    /// This peer does not know the ring yet.
    OtherRing(Seat),
    /// This peer is overloaded.
    Busy(Seat),
    /// This peer has reached its memory limit.
    Full(Seat),
    /// Other transfers are ahead in the queue.
    Turn,
    /// The rate limit has been reached.
    Limit,
    /// Clients' commands go first.
    Foreground,
}

/// Cumulative transfer counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Records received, including those already held.
    pub records_in: u64,
    /// Bytes of their keys and values.
    pub bytes_in: u64,
    /// Records sent, in requested pages or by outgoing handoff.
    pub records_out: u64,
    /// Bytes of their keys and values.
    pub bytes_out: u64,
    /// Pages that were the same at both ends.
    pub pages_same: u64,
    /// Pages that differed.
    pub pages_differing: u64,
    /// Pages in which a verification pass found new records.
    pub verify_news: u64,
    /// Tables dropped because all owners hold their records.
    pub drained: u64,
    /// Requests for data that were refused because clients' commands go first.
    pub refused_busy: u64,
    /// Replicas that recovered after a majority of the owners lost their records, and found none.
    pub found_empty: u64,
    /// Replicas that recovered from the remaining owners after a majority lost their records.
    pub filled_by_few: u64,
    /// Pulls that the exchange has completed.
    pub pulls: u64,
    /// Records that it has fetched.
    pub records_pulled: u64,
    /// Bytes of their keys and values.
    pub bytes_pulled: u64,
}

impl Counters {
    /// Adds the counters of `other`.
    pub fn add(&mut self, other: Self) {
        self.records_in += other.records_in;
        self.bytes_in += other.bytes_in;
        self.records_out += other.records_out;
        self.bytes_out += other.bytes_out;
        self.pages_same += other.pages_same;
        self.pages_differing += other.pages_differing;
        self.verify_news += other.verify_news;
        self.drained += other.drained;
        self.refused_busy += other.refused_busy;
        self.found_empty += other.found_empty;
        self.filled_by_few += other.filled_by_few;
        self.pulls += other.pulls;
        self.records_pulled += other.records_pulled;
        self.bytes_pulled += other.bytes_pulled;
    }
}
