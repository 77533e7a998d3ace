//! The versions of the wire protocol, and what each adds.
//!
//! | version | what is in it |
//! |---|---|
//! | 1 | all of `peer.proto` but what is named below |
//! | 2 | every frame ends with a checksum (`checksum.rs`) of the rest of it, which is verified before anything else is read; a request for pages says which node is recovering |
//! | 3 | a probe response carries the responder's time; the node that forwards a write chooses its stamp; a quorum may follow the number of owners; refusals and failures describe errors within an app, and lack of memory; a requester is notified while a large response is in flight; comparisons and pages carry hash trees and watermarks |
//! | 4 | changes: their messages, the registers in reads and pages, and the agreed namespaces of a ring; led and clocked writes |
//! | 5 | the shape of a ring: its namespaces, and changes of them and of its partitions |
//! | 6 | casts, which are not sent on older links; logged namespaces |
//!
//! Versions 1 to 6 are released, so their fields and field numbers are fixed. Protocol 7 is a
//! [feature level](peer_ring_core::ring::FEATURE_LEVEL): it has the frames of version 6, a compact form of frequent
//! messages, and fields that are set only under a ring with that level.
//!
//! A node's hello lists the versions that it supports, and the newest common version is chosen
//! ([`crate::hello::negotiate`]). A cluster can therefore be upgraded node by node: a link switches
//! to the new version once both ends support it. To keep rollback possible, cap the new nodes at
//! the old version until all nodes are upgraded.
//!
//! The handshake happens before a version is agreed, and is encoded as in version 1. A node that
//! supports version 2 adds the checksum, which older nodes skip like any unknown field.
//!
//! **To add a field or a message**: give it a new number, and use it only under a ring whose feature level has it.
//! Released versions keep their golden files byte for byte.

use std::fmt;

use peer_ring_core::hlc::Stamp;
use peer_ring_core::ring::FEATURE_LEVEL;

use crate::wire::forwarded::Outcome;
use crate::wire::message::Body;
use crate::wire::{self, FailureCode, Forward, Forwarded, Need, Refusal};

/// A version of the wire, as one link speaks it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum WireVersion {
    /// As first released.
    #[default]
    V1,
    /// With checksums, and with the recovering node in requests for pages.
    V2,
    /// With wall clocks, quorums that follow the number of owners, and errors within apps.
    V3,
    /// With changes.
    V4,
    /// With the shape of a ring.
    V5,
    /// With casts, and logged namespaces.
    V6,
}

impl WireVersion {
    /// All versions, oldest first.
    pub const ALL: [Self; 6] = [Self::V1, Self::V2, Self::V3, Self::V4, Self::V5, Self::V6];
    /// The newest one.
    pub const NEWEST: Self = Self::V6;

    /// The version with this protocol number; `None` when we do not speak it.
    #[must_use]
    pub fn of(protocol: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|version| version.number() == protocol)
    }

    /// The version of the frames of a link that has agreed on `protocol`, which may be a feature level.
    #[must_use]
    pub fn under(protocol: u32) -> Option<Self> {
        Self::of(protocol).or((protocol == FEATURE_LEVEL).then_some(Self::NEWEST))
    }

    /// Its protocol number, as in a handshake.
    #[must_use]
    pub const fn number(self) -> u32 {
        match self {
            Self::V1 => 1,
            Self::V2 => 2,
            Self::V3 => 3,
            Self::V4 => 4,
            Self::V5 => 5,
            Self::V6 => 6,
        }
    }

    /// Whether every frame ends with a checksum.
    #[must_use]
    pub fn has_checksums(self) -> bool {
        match self {
            Self::V1 => false,
            Self::V2 | Self::V3 | Self::V4 | Self::V5 | Self::V6 => true,
        }
    }

    /// Whether an `Alive` with a request's id notifies the requester that a large response is in
    /// flight. In earlier versions it meant that no response would come.
    #[must_use]
    pub fn has_notices(self) -> bool {
        match self {
            Self::V1 | Self::V2 => false,
            Self::V3 | Self::V4 | Self::V5 | Self::V6 => true,
        }
    }

    /// Removes the parts of a message that this version lacks, or converts them to its equivalents.
    #[inline]
    pub(crate) fn leave_out(self, message: &mut wire::Message) {
        if self < Self::V4
            && let Some(body) = &mut message.body
        {
            leave_out_version_4(body);
        }
        if self < Self::V3
            && let Some(body) = &mut message.body
        {
            leave_out_version_3(body);
        }
        if self < Self::V2
            && let Some(Body::Copy(copy)) = &mut message.body
        {
            copy.node = 0;
        }
    }
}

/// A node begins no change while it knows of a member with an older wire. Until it knows, a change
/// becomes a command of an app that does not exist, which the peer refuses. So does a led or a clocked
/// write.
fn leave_out_version_4(body: &mut Body) {
    match body {
        Body::Change(change) => {
            *body =
                Body::Execute(wire::Execute { partition: change.partition, ..Default::default() });
        }
        Body::Voted(_) => {
            *body = Body::Refused(wire::Refused { refusal: Refusal::BadCommand.into() })
        }
        Body::Execute(execute) => {
            execute.register = 0;
            if execute.stamp == Some(Stamp::PROBE.0) {
                execute.app = 0;
            }
        }
        Body::Executed(executed) => executed.vote = None,
        Body::Copied(copied) => copied.registers.clear(),
        Body::Forward(forward) => {
            forward.namespace = None;
            let is_new =
                |it: &wire::Plan| matches!(it.kind(), wire::Kind::Led | wire::Kind::Clocked);
            if forward.change.take().is_some() || forward.plan.iter().any(is_new) {
                forward.app = 0;
                forward.plan.iter_mut().for_each(|plan| plan.set_kind(wire::Kind::Read));
            }
        }
        Body::Forwarded(Forwarded { outcome: Some(Outcome::Failure(failure)) })
            if failure.code() == FailureCode::OldWire =>
        {
            failure.set_code(FailureCode::BadCommand);
        }
        _ => {}
    }
}

fn leave_out_version_3(body: &mut Body) {
    match body {
        Body::Alive(alive) => *alive = wire::Alive::default(),
        Body::Compare(compare) => compare.pull = None,
        Body::Compared(compared) => {
            *compared = wire::Compared { is_same: compared.is_same, ..Default::default() }
        }
        Body::Copied(copied) => (copied.watermarks, copied.is_same) = Default::default(),
        Body::Forward(Forward { plan, until, stamp, .. }) => {
            (*until, *stamp) = (0, None);
            if let Some(plan) = plan.as_mut().filter(|plan| plan.need() == Need::UpTo) {
                plan.set_need(Need::Exactly);
            }
        }
        Body::Refused(refused) => match refused.refusal() {
            Refusal::OutOfMemory => refused.set_refusal(Refusal::Overloaded),
            Refusal::UnreadableRecord | Refusal::Panicked => {
                refused.set_refusal(Refusal::BadCommand);
            }
            _ => {}
        },
        Body::Forwarded(Forwarded { outcome: Some(Outcome::Failure(failure)) }) => {
            match failure.code() {
                FailureCode::OutOfMemory => failure.set_code(FailureCode::QuorumNotMet),
                FailureCode::UnreadableRecord | FailureCode::Panicked => {
                    failure.set_code(FailureCode::BadCommand);
                }
                _ => {}
            }
        }
        _ => {}
    }
}

impl fmt::Display for WireVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.number().fmt(f)
    }
}
