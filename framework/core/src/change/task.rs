//! What a proposer asks of the replica on its own node.

use std::time::Duration;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::actor::Wall;
use crate::change::{Ballot, Check, Slot, Splicing};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::AppId;
use crate::record::Version;
use crate::refusal::Refusal;

/// A proposer's request to the local replica.
#[derive(Debug)]
pub enum Task {
    /// Say whether this node is fit to propose. An unfit one must not outbid a proposer that works.
    Volunteer {
        /// A rival gets so much more time for each step.
        more: Duration,
        /// Whether to wait for a rival that is starting. One that moves a bulky batch is always awaited.
        yields: bool,
    },
    /// Run commands, and store nothing.
    Compute(Job),
}

/// The result of a [`Task`].
#[derive(Debug)]
pub enum TaskResult {
    /// The node is fit, and has promised this ballot so far.
    Fit(Ballot),
    /// Another owner is just starting under its ballot. If each outbid the other at once, neither
    /// would ever decide a command.
    Wait,
    /// The commands have run.
    Computed(Computed),
}

/// Commands to run one after the other.
#[derive(Debug)]
pub struct Job {
    /// The last decided slot. The replica must be exactly there.
    pub previous: Slot,
    /// The lowest version for the writes.
    pub version: Version,
    /// The commands.
    pub commands: SmallVec<[Command; 1]>,
    /// Records that a check has brought, to be merged first.
    pub newer: Vec<Entry>,
    /// Whether an earlier job was not decided, so that the apps' own fields may be ahead.
    pub is_after_failure: bool,
    /// Which of the writes are to travel as splices.
    pub splicing: Splicing,
}

/// One command of a [`Job`].
#[derive(Clone, Debug)]
pub struct Command {
    /// Its app.
    pub app: AppId,
    /// The command, in the app's encoding.
    pub bytes: Bytes,
    /// Whether its records may also get plain writes.
    pub is_mixed: bool,
    /// Whether it is a plain write. It gets a version of its own, even if its namespace has ceased to be
    /// agreed since it got its ticket.
    pub is_plain: bool,
}

/// The effects of a [`Job`].
#[derive(Debug, Default)]
pub struct Computed {
    /// The results of the first commands, at least one. The others belong in another batch.
    pub results: SmallVec<[Ran; 1]>,
    /// The records written, in key order.
    pub writes: Vec<Entry>,
    /// Some of them again, each with a [splice](crate::change::Spliced) for its value.
    pub splices: Vec<Entry>,
    /// The latest stamp used.
    pub latest: Stamp,
    /// The reads that a majority must confirm.
    pub check: Check,
    /// Whether the replica has records that are later than the last batch. A higher ballot may have decided them.
    pub is_ahead: bool,
}

/// The result of one command.
#[derive(Debug)]
pub enum Ran {
    /// It ran.
    Done {
        /// The app's reply.
        reply: Bytes,
        /// The latest expiry of the records that it took for expired; zero if there is none.
        expired: Wall,
    },
    /// It scans, and the replica has not yet copied what earlier proposers decided. Or it writes, and a
    /// [snapshot](crate::backup) holds it back.
    Early,
    /// It cannot run, and has no effect.
    Refused(Refusal),
}
