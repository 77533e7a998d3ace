//! An acceptor keeps to the fence of each [`Check`](peer_ring_core::change::Check) that it answers.
//!
//! The fence is on disk before the answer is sent, and the acceptor then counts for no plain write below it. Otherwise the
//! change may replace an acknowledged write that it has not read. That takes several delays at once, so the steps are checked.

use std::collections::BTreeMap;

use peer_ring_core::change::{ChangeRequest, Step, Vote};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, PartitionId, RequestId, Seat};
use peer_ring_core::peer::{Body, Message, Request, Response};
use peer_ring_core::record::Version;
use peer_ring_core::replica::Watermark;

use crate::check::Violation;
use crate::check::registers::verdict;
use crate::topology::NodeIndex;

/// A partition, and the epoch of its layout.
type Layout = (PartitionId, Epoch);

/// What one run of a node has been asked, and has answered.
#[derive(Debug, Default)]
pub struct Fences {
    /// The checks that it has yet to answer.
    checks: BTreeMap<(Seat, RequestId), (Layout, Watermark)>,
    /// The highest fence of those that it has answered.
    checked: BTreeMap<Layout, Watermark>,
    /// The writes below that fence that it has yet to answer.
    below: BTreeMap<(Seat, RequestId), Version>,
}

impl Fences {
    /// Notes a message that the node gets.
    pub fn receive(&mut self, from: Seat, message: &Message) {
        let Body::Request { id, request } = &message.body else { return };
        let (partition, version) = match request {
            Request::Change(ChangeRequest { partition, step: Step::Check(check), .. })
                if check.fence != Watermark::NONE =>
            {
                self.checks.insert((from, *id), ((*partition, message.epoch), check.fence));
                return;
            }
            Request::Execute(execute) => (execute.partition, execute.stamp),
            Request::Apply { partition, records, is_write: true, .. } => {
                let written = records.iter().map(|it| it.record.freshness);
                let untouched = written.filter(|it| it.touched == Stamp::ZERO);
                (*partition, untouched.map(|it| it.version).min())
            }
            _ => return,
        };
        let fence = self.checked.get(&(partition, message.epoch));
        if let Some(version) = version.filter(|it| fence.is_some_and(|fence| fence.is_above(*it))) {
            self.below.insert((from, *id), version);
        }
    }

    /// Notes a message that `node` sends. Returns the partition and the fence of the check that it answers.
    ///
    /// # Errors
    /// It acknowledges a write below the fence of an earlier check.
    pub fn send(
        &mut self,
        node: NodeIndex,
        to: Seat,
        message: &Message,
    ) -> Result<Option<(PartitionId, Watermark)>, Violation> {
        let Body::Response { id, response } = &message.body else { return Ok(None) };
        if let Some(Version { stamp, .. }) = self.below.remove(&(to, *id)) {
            let counts = matches!(response, Response::Executed { .. } | Response::Applied);
            verdict(!counts, || {
                format!("{node} acknowledges a write at {}, below the fence of a check", stamp.0)
            })?;
        }
        let is_checked =
            matches!(response, Response::Voted(it) if matches!(it.vote, Vote::Checked(_)));
        Ok(self.checks.remove(&(to, *id)).filter(|_| is_checked).map(|(layout, fence)| {
            let checked = self.checked.entry(layout).or_default();
            *checked = fence.max(*checked);
            (layout.0, fence)
        }))
    }
}

/// Checks the `fence` of a check that `node` answers.
///
/// # Errors
/// It is not on disk.
pub fn check_kept(node: NodeIndex, fence: Watermark, on_disk: Watermark) -> Result<(), Violation> {
    verdict(on_disk >= fence, || format!("{node} answers a check whose fence is not on its disk"))
}
