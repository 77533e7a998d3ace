//! Checks collections among records that are at hand, such as those of one replica, without a node.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::Stored;
use crate::head::{Id, Kind};
use crate::long_key;
use crate::namespace::Namespace;
use crate::open_collection::page_key;
use crate::open_collection::tree::Source;
use crate::record::split_record_key;

/// The pages of one namespace among such records.
struct Pages<'r> {
    records: &'r BTreeMap<Vec<u8>, Vec<u8>>,
    namespace: &'r Namespace,
}

/// The record key of each damaged collection or queue shard, with the reason.
///
/// `records` are the store's live records in one replica, by their keys without the app's id. It must have whole
/// partitions. Pages that no head refers to are no damage.
#[doc(hidden)]
#[must_use]
pub fn damaged_keys(records: &BTreeMap<Vec<u8>, Vec<u8>>) -> BTreeMap<Vec<u8>, String> {
    let damage = |(record_key, value): (&Vec<u8>, &Vec<u8>)| {
        let (name, stored_key) = split_record_key(record_key)?;
        let head = long_key::plain_part(stored_key, value);
        let namespace = &Kind::of(head).and_then(|_| Namespace::new(name).ok())?;
        let key = &match long_key::stands_for_longer(stored_key) {
            true => long_key::name(stored_key, Bytes::copy_from_slice(value))?,
            false => Bytes::copy_from_slice(stored_key),
        };
        let source = &Pages { records, namespace };
        let damage =
            Stored { source, database: namespace.number(), key, head }.check_all().err()?;
        Some((record_key.clone(), damage.to_string()))
    };
    records.iter().filter_map(damage).collect()
}

/// What is wrong with a collection that has no pages, and so is all in `head`.
#[doc(hidden)]
pub fn damage_of_lone_head(head: &[u8]) -> Option<String> {
    let source = &Pages { records: &BTreeMap::new(), namespace: &Namespace::default() };
    Some(Stored { source, database: 0, key: &[], head }.check_all().err()?.to_string())
}

impl Source for Pages<'_> {
    fn page(&self, id: &Id, number: u64, _: &mut dyn Iterator<Item = u64>) -> Option<Vec<u8>> {
        self.records.get(&page_key(self.namespace, id, number)[..]).cloned()
    }

    fn has_evicted(&self) -> bool {
        false
    }

    fn prefetch(&self, _: &Id, _: &[u64]) {}

    fn read_bytes_max(&self) -> u64 {
        u64::MAX
    }
}
