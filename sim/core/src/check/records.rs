//! The contents of a replica's table, for checkers that compare replicas.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use peer_ring_core::replica::{HeldRecord, Table};

/// Maps each record of a table through `of`, by the record's key.
pub(super) fn records<T>(
    table: &dyn Table,
    of: impl Fn(&[u8], HeldRecord<'_>) -> T,
) -> BTreeMap<Bytes, T> {
    let mut records = BTreeMap::new();
    table.scan(Bound::Unbounded, &mut |key, record| {
        records.insert(Bytes::copy_from_slice(key), of(key, record));
        ControlFlow::Continue(())
    });
    records
}
