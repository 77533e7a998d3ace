//! The records that remember [request ids](super::Change::with_id).
//!
//! | record | key |
//! |---|---|
//! | id | `ff fc ff ff`, the namespace with its length in front, the key's position, the hash, four zeros |
//! | former id | `ff ff`, the hash |
//!
//! The hash has 16 bytes, and covers the database, the key and the id. The value is a digest of the change, and its
//! reply. An id ends like a [page](crate::collection), so that every release with collections finds its position.
//!
//! Release 81d00dc knows only former ids, which have no position. One is written beside each id, so that a retry is
//! also recognised there, until the number of partitions changes.

use std::ops::{Bound, ControlFlow};

use peer_ring_core::app::{Records, encode};
use peer_ring_core::planted;
use xxhash_rust::xxh3::xxh3_128;

use super::{Changed, ID_KEPT_FOR};
use crate::long_key;
use crate::namespace::Namespace;
use crate::record::{CLEAR_KEYS_MAX, RecordKey};

/// No namespace has a name that begins like either: it is not UTF-8.
const IDS: [u8; 4] = [0xff, 0xfc, 0xff, 0xff];
pub(crate) const FORMER_IDS: [u8; 2] = [0xff; 2];

const HASH_BYTES: usize = size_of::<u128>();
const END: [u8; 4] = [0; 4];

/// The record key of a request id.
pub(super) struct RequestId(RecordKey);

impl RequestId {
    pub fn new(namespace: &Namespace, key: &[u8], id: &[u8]) -> Self {
        let hash = xxh3_128(&encode(&(namespace, key, id))).to_be_bytes();
        let position = match planted!("request-id-has-no-position") {
            true => xxh3_128(&hash) as u64,
            false => long_key::position(key).position(),
        };
        Self([&prefix(namespace)[..], &position.to_be_bytes(), &hash, &END].concat().into())
    }

    /// The digest and the reply of the first change with this id.
    pub fn recall(&self, records: &mut Records<'_>) -> Option<(u64, Changed)> {
        records.get_as(&self.0).or_else(|| records.get_as(self.former()))
    }

    pub fn remember(&self, records: &mut Records<'_>, first: &(u64, Changed)) {
        let (value, until) = (encode(first), Some(records.wall().after(ID_KEPT_FOR)));
        if records.has_founding_partitions() {
            records.put_until(self.former(), value.clone(), until);
        }
        records.put_until(&self.0, value, until);
    }

    fn former(&self) -> Vec<u8> {
        [&FORMER_IDS[..], &self.0[self.0.len() - END.len() - HASH_BYTES..][..HASH_BYTES]].concat()
    }
}

/// Deletes some ids of a namespace that is being dropped, and returns their number.
pub(crate) fn clear(records: &mut Records<'_>, namespace: &Namespace) -> u64 {
    let (prefix, mut found) = (prefix(namespace), Vec::new());
    records.scan_keys(Bound::Included(&prefix), |key| {
        if !key.starts_with(&prefix) || found.len() == CLEAR_KEYS_MAX {
            return ControlFlow::Break(());
        }
        found.push(RequestId(key.into()));
        ControlFlow::Continue(())
    });
    for id in &found {
        records.delete(&id.0);
        if records.has_founding_partitions() {
            records.delete(id.former());
        }
    }
    found.len() as u64
}

fn prefix(namespace: &Namespace) -> RecordKey {
    let name = namespace.configured().as_bytes();
    let length = u8::try_from(name.len()).expect("names are at most 253 bytes");
    [&IDS[..], &[length], name].concat().into()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use peer_ring_core::key::Key;

    use super::*;

    #[test]
    fn an_id_lies_with_its_key_and_keeps_its_stored_forms() {
        let namespace = Namespace::new("a:3").unwrap();
        let id = RequestId::new(&namespace, b"{tag}key", b"pay");
        let hash =
            xxh3_128(&encode(&(&namespace, &b"{tag}key"[..], Bytes::from("pay")))).to_be_bytes();
        let position = Key::new(b"tag").position().to_be_bytes();
        assert_eq!(id.0[..], [&b"\xff\xfc\xff\xff\x01a"[..], &position, &hash, &[0; 4]].concat());
        assert_eq!(id.former(), [&b"\xff\xff"[..], &hash].concat());
        assert_eq!(crate::open_collection::position(&id.0), Some(Key::new(b"tag")));
    }
}
