//! Gives timers to the values that were written before a history began.
//!
//! A pass goes through all partitions in steps of bounded size. A step travels as an op of a Redis program, which an
//! owner of an earlier release refuses as a whole.

use std::ops::ControlFlow;

use bytes::Bytes;
use peer_ring_core::app::Records;
use serde::{Deserialize, Serialize};

use super::Log;
use crate::namespace::Namespace;
use crate::page::slot;
use crate::record::record_key;

/// A step ends at the next slot when it has so many keys, or so many bytes of them.
const KEYS_MAX: usize = 1_000;
const KEY_BYTES_MAX: usize = 1 << 20;

/// Where a pass goes on. The default is its beginning. A step may be sent twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct TimerPass {
    /// A position in the partition.
    pub position: u64,
    /// The first and last position of the partition that the other fields are about.
    partition: (u64, u64),
    database: u8,
    slot: u64,
}

impl TimerPass {
    /// Does one step. Returns the next; `None` after the last, and itself if this owner knows of no history yet.
    pub(crate) fn step(
        self,
        records: &mut Records<'_>,
        namespace: &Namespace,
        log: &Log,
    ) -> Option<Self> {
        if !log.is_on() {
            return Some(self);
        }
        let partition = records.positions().into_inner();
        let start = Self { position: self.position, partition, ..Self::default() };
        // After a merge, the new keys of the partition may have any slot.
        let from = if partition == self.partition { self } else { start };
        let (mut count, mut bytes) = (0, 0);
        for database in namespace.databases().skip(from.database.into()) {
            let (prefix, mut keys, mut next) =
                (record_key(&database, b""), Vec::<Bytes>::new(), None);
            let first = if database.number() == from.database { from.slot } else { 0 };
            records.scan_slot_keys(&prefix, first, |whole| {
                let key = &whole[prefix.len()..];
                let is_full = count >= KEYS_MAX || bytes >= KEY_BYTES_MAX;
                if is_full && keys.last().is_none_or(|last| slot(last) < slot(key)) {
                    next = Some(Self { database: database.number(), slot: slot(key), ..start });
                    return ControlFlow::Break(());
                }
                (count, bytes) = (count + 1, bytes + key.len());
                keys.push(Bytes::copy_from_slice(key));
                ControlFlow::Continue(())
            });
            keys.iter().for_each(|key| log.ensure_timer(records, &database, key));
            if next.is_some() {
                return next;
            }
        }
        Some(Self { position: partition.1.checked_add(1)?, ..Self::default() })
    }
}
