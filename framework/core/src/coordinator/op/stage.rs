//! The stages of a command, and what each keeps.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::actor::Instant;
use crate::change::ReadVote;
use crate::entry::Entry;
use crate::failure::Failure;
use crate::peer::GivenStamp;
use crate::quorum::{Replicas, Tally};
use crate::record::{Record, Version};

/// The stage of a command.
#[derive(Debug)]
pub enum Stage {
    /// Answers of a read are coming in.
    Read(Read),
    /// Stale replicas are brought up to date before the reader is answered.
    Repair(Repair),
    /// Owners confirm that they know the layout before a write starts under it.
    Seal(Tally),
    /// Acknowledgements of a write are coming in.
    Write(Write),
    /// The command waits for its turn at this node's replica, which leads it.
    ExecuteAndReplicate,
    /// The leading replica's writes are sent to the other replicas.
    Replicate(Replicate),
    /// The command was forwarded to an owner.
    Forward(Forward),
    /// The change is with this node's proposer.
    Propose,
    /// The change was handed to another owner.
    Relay(Relay),
    /// The command waits for a new ring or a retry delay.
    Parked(Parked),
}

#[derive(Clone, Copy, Debug)]
pub struct Relay {
    pub to: u8,
    /// How long that owner may be silent.
    pub patience: Duration,
    /// When it is next sent again if that owner only answers other requests, and with which detours.
    pub again: Option<(Instant, u8)>,
}

#[derive(Clone, Debug)]
pub struct ReplicaAnswer {
    pub replica: u8,
    pub reply: Bytes,
    pub seen: Bytes,
}

#[derive(Debug)]
pub struct Read {
    pub tally: Tally,
    /// The replicas queried, and when.
    pub asked: SmallVec<[(u8, Instant); 3]>,
    pub answers: SmallVec<[ReplicaAnswer; 3]>,
    pub late_at: Option<Instant>,
    /// The replicas that were late. The next spare does not wait for them again.
    pub overdue: Replicas,
    pub votes: SmallVec<[ReadVote; 2]>,
}

/// A replica that returned an older version of a key than another replica.
#[derive(Debug)]
pub struct Stale {
    pub replica: u8,
    pub key: Bytes,
    /// The replica that has the newest version.
    pub source: u8,
}

#[derive(Debug)]
pub struct Repair {
    /// The reader's reply. `None` if no replica had all records, so the read must be repeated.
    pub reply: Option<Bytes>,
    pub stale: Vec<Stale>,
    /// Source replicas with a fetch in flight.
    pub fetching: Replicas,
    pub fetched: BTreeMap<Bytes, Record>,
    /// Stale replicas that were sent their missing records and have not responded.
    pub applying: Replicas,
    /// Which of the replicas that answered the read are known to be up to date.
    pub tally: Tally,
}

#[derive(Debug)]
pub struct Write {
    pub stamp: Version,
    pub tally: Tally,
    pub answers: SmallVec<[ReplicaAnswer; 3]>,
    /// The replies of the replicas that have objected.
    pub unwritten: Vec<ReplicaAnswer>,
    pub newest: Version,
    /// The replicas whose fence stopped the write. They hold nothing newer.
    pub fenced: Replicas,
    pub sent_at: Instant,
}

#[derive(Debug)]
pub struct Replicate {
    pub tally: Tally,
    pub reply: Bytes,
    /// The records that the leading replica wrote or read.
    pub records: Vec<Entry>,
    /// Whether it wrote any of those records.
    pub has_written: bool,
}

#[derive(Debug)]
pub struct Forward {
    pub to: u8,
    pub tried: Replicas,
    /// The owners tried that may still respond.
    pub open: Replicas,
    /// The stamp given to the owner for a write. `None` if the owner chooses the stamp, in which
    /// case no other owner may be asked.
    pub stamp: Option<GivenStamp>,
}

#[derive(Debug)]
pub struct Parked {
    pub again: Again,
    /// Why the last attempt failed.
    pub failure: Failure,
    /// When to retry, unless the ring changes first.
    pub at: Instant,
}

/// How a command is retried.
#[derive(Debug)]
pub enum Again {
    /// From the start, under the current ring.
    Start,
    /// The same write, which is a no-op at replicas that already have it.
    Write(Version),
    /// The same records, and the same reply.
    Replicate { records: Vec<Entry>, reply: Bytes },
}

impl Read {
    /// When the replica with this index was asked, if it was.
    pub fn asked_at(&self, index: u8) -> Option<Instant> {
        self.asked.iter().find(|(asked, _)| *asked == index).map(|(_, at)| *at)
    }
}
