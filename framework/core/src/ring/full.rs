//! Every member owns everything.
//!
//! Every member with a nonzero weight owns every partition, regardless of the blueprint's replica
//! count. A cluster with more such members than a command can address is rejected. A gateway, with
//! weight 0, still holds nothing. Primaries are chosen by [`rendezvous`](crate::ring::rendezvous),
//! in proportion to weights. Zones have no effect.

use crate::quorum::REPLICAS_MAX;
use crate::ring::{Member, RingError};

/// How many owners each partition has: as many as there are `members` that may own.
pub(super) fn replicas(members: &[Member]) -> Result<u8, RingError> {
    let owning = members.iter().filter(|member| member.weight > 0).count();
    let replicas = u8::try_from(owning).ok().filter(|replicas| *replicas <= REPLICAS_MAX);
    replicas.ok_or(RingError::TooManyForFull { members: owning })
}
