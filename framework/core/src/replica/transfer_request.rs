//! Builds the requests of this node's handoffs, and answers the offers of other nodes.

use bytes::Bytes;

use crate::id::Seat;
use crate::peer::Request;
use crate::record::Freshness;
use crate::replica::page::{self, Outline, Page};
use crate::replica::{ReplicaStore, TransferRequest};
use crate::table::CacheMiss;
use crate::table::page_size::PAGE_RECORDS_MAX;
use crate::watermarks::Watermark;

impl ReplicaStore {
    /// The keys of `held` that are older here, or missing and not below `obsolete`.
    pub(super) fn lacking(&self, held: &[(Bytes, Freshness)], obsolete: Watermark) -> Vec<Bytes> {
        let lacking = held.iter().filter(|(key, freshness)| self.lacks(key, *freshness, obsolete));
        lacking.map(|(key, _)| key.clone()).collect()
    }

    /// The same for one record.
    pub(super) fn lacks(&self, key: &[u8], freshness: Freshness, obsolete: Watermark) -> bool {
        match self.table.get(key) {
            Some(record) => record.freshness < freshness,
            None => !self.is_below(key, freshness, obsolete),
        }
    }

    /// Builds the request to a peer for `wanted`.
    pub(super) fn transfer_request(
        &mut self,
        to: Seat,
        wanted: TransferRequest,
    ) -> Result<Request, CacheMiss> {
        let (partition, table) = (self.partition, self.table.as_ref());
        Ok(match wanted {
            TransferRequest::Copy { after, node } => {
                let Outline { until, digest } = page::outline(table, after.as_deref());
                Request::Copy { partition, after, until, digest, node }
            }
            TransferRequest::Compare { after, asks_back } => {
                let Outline { until, digest } = page::outline(table, after.as_deref());
                Request::Compare { partition, after, until, digest, asks_back }
            }
            TransferRequest::Offer { after, until } => {
                let held = page::held(table, after.as_deref(), until.as_deref());
                Request::Offer { partition, held }
            }
            TransferRequest::StartPull { asks_back } => {
                self.pulls.remove(&to);
                self.pull_request(to, asks_back)
            }
            TransferRequest::ContinuePull => self.pull_request(to, false),
            TransferRequest::Give { keys } => {
                // At most one page of keys, so the records fit in one message.
                let keys = keys.into_iter().take(PAGE_RECORDS_MAX);
                let records = Page::of(table, keys).into_records()?;
                if self.hints.since.is_some() && crate::planted!("hint-deleted-when-sent") {
                    records.iter().for_each(|entry| self.remove(entry.key.clone()));
                }
                Request::Apply { partition, records, as_primary: false, is_write: false }
            }
        })
    }
}
