//! What a replica's agreed records are a state of. `replica/checkpoint.rs` keeps it up to date.

use serde::{Deserialize, Serialize};

use crate::hlc::Stamp;
use crate::id::Epoch;
use crate::replica_counts::ReplicaCounts;
use crate::watermarks::Watermark;

/// What a replica's agreed records are a state of. The fields and their order are a persisted format. Serde skips the last
/// six: [`Registers`](crate::change::Registers) append them, and leave out defaults at the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    /// The partition's [generation](crate::ring::Ring::generation).
    pub generation: Epoch,
    /// Their last whole state.
    pub checkpoint: Checkpoint,
    /// That state has all deletes below this. It is noted when the replica may fall behind, since the watermarks that it
    /// hears of later say nothing about that state.
    #[serde(skip)]
    pub deleted_below: Watermark,
    /// Whether the partition has had changes, although the replica has no registers. A former owner keeps its records without
    /// them, and an heir may copy records before it copies a register.
    #[serde(skip)]
    pub had_registers: bool,
    /// Whether they are a former owner's, and partitions have been merged since. This is also noted without generations:
    /// earlier releases ignore what follows the registers.
    #[serde(skip)]
    pub predates_merge: bool,
    /// The latest stamp that a repair has brought from ahead; zero once the replica accepts a batch that follows it.
    #[serde(skip)]
    pub repaired: Stamp,
    /// Whether the replica is an heir of its generation that has yet to catch up.
    #[serde(skip)]
    pub is_heir: bool,
    /// The replica counts of the [suspects](crate::ring::Suspects) that its ring does not list yet.
    #[serde(skip)]
    pub suspect: ReplicaCounts,
    /// The highest fence of the [checks](crate::change::Check) that the replica, or one that it has copied, has answered.
    #[serde(skip)]
    pub checked_fence: Watermark,
}

/// The last whole state of a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Checkpoint {
    /// The present one.
    #[default]
    Whole,
    /// The records up to this stamp, with their images in the place of those that are replaced.
    Upto(Stamp),
    /// It is not known. There was no memory for its images, the replica was filled while changes went on, its disk is
    /// damaged, or it has kept no checkpoints until now.
    Unknown,
}
