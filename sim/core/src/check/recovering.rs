//! A recovering replica gives no answer that a lost record could contradict.
//!
//! It refuses every read and every vote. It refuses every write of a layout that its node knew before it went down: a lost
//! record of that layout may be newer than the write.

use peer_ring_core::change::Step;
use peer_ring_core::id::{Epoch, PartitionId};
use peer_ring_core::peer::Request;

use crate::check::Violation;
use crate::topology::NodeIndex;

/// The name of this checker.
pub const NAME: &str = "recovering";

/// The partition of `request`, if a replica that has lost records of rings up to `lost` must refuse
/// the request.
#[must_use]
pub fn to_be_refused(request: &Request, lost: Epoch) -> Option<PartitionId> {
    match request {
        Request::Execute(execute) => {
            execute.stamp.is_none_or(|stamp| stamp.epoch <= lost).then_some(execute.partition)
        }
        Request::Apply { partition, records, .. } => {
            records.iter().any(|it| it.record.freshness.version.epoch <= lost).then_some(*partition)
        }
        Request::Change(change) => {
            (!matches!(change.step, Step::Decide(_))).then_some(change.partition)
        }
        Request::Summarize(pull) => Some(pull.partition),
        Request::Fetch { partition, .. }
        | Request::Compare { partition, .. }
        | Request::Offer { partition, .. } => Some(*partition),
        // Its entries are declined one by one.
        Request::Query(_)
        | Request::Copy { .. }
        | Request::Forward { .. }
        | Request::Cancel { .. }
        | Request::Probe => None,
    }
}

/// The violation of a `node` that has not refused such a request of `peer`.
#[must_use]
pub fn answered(node: NodeIndex, peer: NodeIndex, partition: PartitionId) -> Violation {
    let text = format!("{node} is recovering partition {partition}, and does not tell {peer} so");
    Violation::new(NAME, text)
}

/// The violation of a `node` that would trust a recovering replica after a restart.
#[must_use]
pub fn marked_complete(node: NodeIndex, partition: PartitionId) -> Violation {
    Violation::new(
        NAME,
        format!("{node} is recovering partition {partition}, and marks it as complete"),
    )
}

/// The violation of a replica that finds itself behind what was collected, on a disk that was never rolled back.
/// One that was filled in a wire version without watermarks is behind, and rightly recovers after its upgrade.
#[must_use]
pub fn counted(node: NodeIndex, partition: PartitionId) -> Violation {
    let text = format!(
        "{node} has counted in partition {partition}, and finds that it lacks part of its past"
    );
    Violation::new(NAME, text)
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::AppId;
    use peer_ring_core::peer::Execute;
    use peer_ring_core::record::Version;

    use super::*;

    #[test]
    fn only_a_write_of_a_later_layout_is_safe() {
        let is_refused = |epoch: Option<u64>| {
            let execute = Execute {
                partition: PartitionId(3),
                app: AppId::of("app"),
                command: "".into(),
                stamp: epoch.map(|epoch| Version { epoch: Epoch(epoch), ..Version::NONE }),
                wants_seen: false,
                register: None,
            };
            to_be_refused(&Request::Execute(execute), Epoch(7)).is_some()
        };
        assert_eq!([None, Some(7), Some(8)].map(is_refused), [true, true, false]);
    }
}
