//! The pages of transfers that wait for evicted values.
//!
//! Peers ask for far more pages at once than a disk reads within their timeout. So only a few are loaded at a time, and
//! the others queue here, where they pin nothing and delay no command. A page that is asked for again takes the place of
//! the first request, and its answer comes no later for that.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;

use crate::id::{PartitionId, RequestId, Seat};
use crate::peer::Request;
use crate::persistence::loads::{SuspendedRequest, Waiting};
use crate::replica::{self, Origin, ReplicaStore, TransferRequest};
use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX, bytes_of};

/// No further page is loaded while those in flight weigh this much: as much as four full ones.
const WEIGHT_MAX: usize = 4 * PAGE_BYTES_MAX;

/// A shard's pages that wait for its disk.
#[derive(Default)]
pub(in crate::persistence) struct PageLoads {
    loading: Vec<Loading>,
    queued: VecDeque<SuspendedRequest>,
}

struct Loading {
    number: u64,
    waiting: Waiting,
    /// That of the records that it had pinned when the load began.
    weight: usize,
    /// `None` during its first load, after which most pages are whole.
    written: Option<Written>,
}

/// The values that were written to a page's partition during its load, and stay in memory for it.
#[derive(Default)]
struct Written {
    keys: BTreeSet<Bytes>,
    weight: usize,
}

/// A transfer, which has one page in flight at a time.
#[derive(PartialEq, Eq)]
enum Transfer {
    Copy(PartitionId, Seat),
    Pull(PartitionId, Seat),
    Delivery(PartitionId, Seat),
}

impl SuspendedRequest {
    /// The transfer whose page this is, and the request's id.
    fn page(&self) -> Option<(Transfer, RequestId)> {
        let partition = self.partition;
        match self.input {
            replica::In::Request { from: Origin::Peer(peer), id, ref request, .. } => match request
            {
                Request::Copy { .. } => Some((Transfer::Copy(partition, peer), id)),
                Request::Fetch { .. } if id.is_background() => {
                    Some((Transfer::Pull(partition, peer), id))
                }
                _ => None,
            },
            replica::In::TransferRequest { to, id, wanted: TransferRequest::Give { .. } } => {
                Some((Transfer::Delivery(partition, to), id))
            }
            _ => None,
        }
    }

    pub(super) fn is_page(&self) -> bool {
        self.page().is_some()
    }
}

/// What becomes of a request that needs evicted values.
pub(crate) enum Admission {
    /// They are to be loaded now.
    Load(SuspendedRequest),
    /// It is a page that waits its turn.
    Queued,
    /// It is a page, and has taken the place of this earlier request.
    Replaced(SuspendedRequest),
}

impl PageLoads {
    pub fn admit(&mut self, request: SuspendedRequest) -> Admission {
        let Some((transfer, id)) = request.page() else { return Admission::Load(request) };
        let has_room = self.has_room();
        let loading = self.loading.iter_mut().map(|it| &mut it.waiting.request);
        let mut all = loading.chain(&mut self.queued);
        match all.find(|it| it.page().is_some_and(|(it, _)| it == transfer)) {
            // The network has doubled it.
            Some(earlier) if earlier.page() == Some((transfer, id)) => Admission::Queued,
            Some(earlier) => Admission::Replaced(std::mem::replace(earlier, request)),
            None if has_room => Admission::Load(request),
            None => {
                self.queued.push_back(request);
                Admission::Queued
            }
        }
    }

    fn has_room(&self) -> bool {
        self.loading.iter().map(|it| it.weight).sum::<usize>() < WEIGHT_MAX
    }

    /// The page whose turn has come.
    pub fn next(&mut self) -> Option<SuspendedRequest> {
        if self.has_room() { self.queued.pop_front() } else { None }
    }

    /// Notes the load `number` of a page of `store`. `is_again` means that the page has been loaded before.
    pub fn begin(&mut self, number: u64, waiting: Waiting, store: &ReplicaStore, is_again: bool) {
        let weight = waiting.pinned.iter().map(|key| weight_of(store, key)).sum();
        self.loading.push(Loading {
            number,
            waiting,
            weight,
            written: is_again.then(Written::default),
        });
    }

    pub fn get_mut(&mut self, number: u64) -> Option<&mut Waiting> {
        self.loading.iter_mut().find(|it| it.number == number).map(|it| &mut it.waiting)
    }

    pub fn end(&mut self, number: u64) -> Option<Waiting> {
        let at = self.loading.iter().position(|it| it.number == number)?;
        Some(self.loading.remove(at).waiting)
    }

    pub fn take_all(&mut self) -> impl Iterator<Item = SuspendedRequest> {
        self.loading.drain(..).map(|it| it.waiting.request).chain(self.queued.drain(..))
    }

    /// Pins the `keys` that were just written, for each page of `partition` that is loaded again. Each load would otherwise
    /// be followed by one for the values that were written and evicted meanwhile, and the last page would never be whole.
    #[inline]
    pub fn keep_written<'a>(
        &mut self,
        (partition, store): (PartitionId, &ReplicaStore),
        keys: impl Iterator<Item = &'a Bytes> + Clone,
        mut pin: impl FnMut(&Bytes),
    ) {
        let is_cached =
            |key: &&Bytes| store.table().get(key).is_some_and(|it| it.cached().is_some());
        let pages = self.loading.iter_mut().filter(|it| it.waiting.request.partition == partition);
        for Loading { waiting, written, .. } in pages {
            let Some(written) = written else { continue };
            for key in keys.clone().filter(is_cached) {
                if written.weight >= WEIGHT_MAX {
                    waiting.is_overrun |= !written.keys.contains(key);
                } else if written.keys.insert(key.clone()) {
                    written.weight += weight_of(store, key);
                    waiting.pinned.push(key.clone());
                    pin(key);
                }
            }
        }
    }
}

/// The bytes of a record, or its share of a page's records if that is more.
fn weight_of(store: &ReplicaStore, key: &[u8]) -> usize {
    let bytes = store.table().get(key).map_or(0, |record| bytes_of(key, record));
    bytes.max(PAGE_BYTES_MAX / PAGE_RECORDS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::Epoch;

    fn delivery(peer: u64) -> SuspendedRequest {
        let wanted = TransferRequest::Give { keys: Vec::new() };
        let input = replica::In::TransferRequest { to: Seat(peer), id: RequestId(peer), wanted };
        SuspendedRequest { partition: PartitionId(0), layout_epoch: Epoch(1), input }
    }

    #[test]
    fn deliveries_queue_in_their_order_and_none_is_left_behind() {
        let mut pages = PageLoads::default();
        let waiting =
            Waiting { request: delivery(0), pinned: Vec::new(), unanswered: 1, is_overrun: false };
        pages.loading.push(Loading { number: 1, waiting, weight: WEIGHT_MAX, written: None });
        (1..4).for_each(|peer| assert!(matches!(pages.admit(delivery(peer)), Admission::Queued)));
        pages.end(1);
        let id = |request: SuspendedRequest| request.page().unwrap().1.0;
        assert_eq!(pages.next().map(id), Some(1));
        assert_eq!(pages.take_all().map(id).collect::<Vec<_>>(), [2, 3]);
    }
}
