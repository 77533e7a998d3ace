//! The store's records: their keys, and a value as a read finds it.

use bytes::Bytes;
use peer_ring_core::record::Version;
use peer_ring_fronts::namespace::{self, Namespace};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// The name under which the records are stored.
pub(crate) const APP_NAME: &str = "kv";

/// The maximum number of keys that one [`Action::Clear`](crate::Action::Clear) deletes.
#[doc(hidden)]
pub const CLEAR_KEYS_MAX: usize = 1_000;

/// A key of up to this size needs no allocation.
const INLINE_BYTES: usize = 64;

/// A record key; most keys are short.
pub(crate) type RecordKey = SmallVec<[u8; INLINE_BYTES]>;

/// An instant on the wall clock, in milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Expiry(pub u64);

/// A value that was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// The value. From [`Action::Get`](crate::Action::Get), it may be the head of a collection: see [`Found::kind`].
    pub value: Bytes,
    /// Its version.
    pub version: Version,
    /// The expiry time, if any.
    pub expires: Option<Expiry>,
}

/// The record key for a client's key: the length-prefixed namespace name, then the key. The default
/// namespace has an empty name, so it costs one byte.
#[doc(hidden)]
pub fn record_key(namespace: &Namespace, key: &[u8]) -> RecordKey {
    let name = namespace.stored_name().as_bytes();
    key_of(&[&[u8::try_from(name.len()).expect("names are at most 253 bytes")], name, key])
}

/// Joins the parts of a key. It is inlined, so that a part of a fixed size is copied without a call.
#[inline(always)]
pub(crate) fn key_of(parts: &[&[u8]]) -> RecordKey {
    let (mut key, mut end) = ([0; INLINE_BYTES], 0);
    for part in parts {
        let Some(room) = key.get_mut(end..end + part.len()) else { return parts.concat().into() };
        room.copy_from_slice(part);
        end += part.len();
    }
    RecordKey::from_buf_and_len(key, end)
}

/// Splits a record key into the namespace name and the client's key; `None` if it is not a valid
/// record key of this app.
#[must_use]
pub fn split_record_key(record_key: &[u8]) -> Option<(&str, &[u8])> {
    let (length, rest) = record_key.split_first()?;
    let (name, key) = rest.split_at_checked(usize::from(*length))?;
    let name = std::str::from_utf8(name).ok()?;
    Some((if name.is_empty() { namespace::DEFAULT } else { name }, key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_of_any_length_is_its_parts_in_order() {
        for length in 0..2 * INLINE_BYTES {
            let parts = [&b"ab"[..], &vec![7; length], b"", b"c"];
            assert_eq!(key_of(&parts)[..], parts.concat());
        }
    }
}
