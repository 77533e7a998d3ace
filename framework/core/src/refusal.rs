//! The reasons for which a replica rejects a request.

use std::cmp::Ordering;

use crate::id::Epoch;

/// Why a replica rejects a peer's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// This node does not own the partition at its epoch.
    NotOwner,
    /// The partition's layout changed after the sender's epoch. The sender must learn the new ring.
    WrongEpoch,
    /// This replica does not know the sender's ring yet. It may still execute the request if the
    /// network delivers it twice.
    Behind,
    /// The sender writes as primary but is not the primary.
    NotPrimary,
    /// This replica started without its data and has not recovered it yet. It has stored the write,
    /// but does not count toward the quorum.
    Recovering,
    /// This node has reached its limit of requests in flight, or of data queued for the requester.
    /// In the latter case a write may have run: only the reply is refused.
    Overloaded,
    /// No such app runs here.
    UnknownApp,
    /// The app cannot decode the command, or the command writes under a read-only plan or with a
    /// stamp that is not credible.
    BadCommand,
    /// A record does not have the type that the app expects.
    UnreadableRecord,
    /// The app panicked on the command.
    Panicked,
    /// The request would add data, and this node has reached its memory limit.
    OutOfMemory,
    /// This node has no ring yet.
    NotReady,
}

impl Refusal {
    /// The refusal for a request with layout epoch `theirs` at a replica with layout epoch `ours`;
    /// `None` if the request may run.
    #[must_use]
    pub fn between(theirs: Epoch, ours: Epoch) -> Option<Self> {
        match theirs.cmp(&ours) {
            Ordering::Less => Some(Self::WrongEpoch),
            Ordering::Equal => None,
            Ordering::Greater => Some(Self::Behind),
        }
    }
}
