//! Keys longer than 64 KiB, the largest key size that nodes of every release accept from peers.
//!
//! The stored key is the first 64 KiB plus a hash of the rest. The rest is prepended to the value.
//! The record thus moves between nodes like any other: nodes need no special support, and messages
//! are no longer than before. The key is split when a client's request arrives, and reassembled for
//! the reply. The stored key is longer than any ordinary key, so the two cannot be confused.

use std::borrow::Cow;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use peer_ring_core::failure::Failure;
use peer_ring_core::key::Key;
use xxhash_rust::xxh3::xxh3_128;

use crate::app::{Action, Found, Reply};

/// The longest key that is stored unchanged.
pub const PLAIN_BYTES_MAX: usize = 64 * 1024;

/// The maximum length of a key in a partition's table.
pub const KEPT_BYTES_MAX: usize = PLAIN_BYTES_MAX + size_of::<u128>();

/// The size of the length prefix before the rest of a key.
const LENGTH_BYTES: usize = size_of::<u32>();

/// The maximum number of bytes that a key of `key_bytes` bytes adds to its value.
#[must_use]
pub fn extra_bytes(key_bytes: usize) -> usize {
    if key_bytes > PLAIN_BYTES_MAX { key_bytes - PLAIN_BYTES_MAX + LENGTH_BYTES } else { 0 }
}

/// Whether a stored key is the shortened form of a long key.
#[doc(hidden)]
pub fn stands_for_longer(kept: &[u8]) -> bool {
    kept.len() == KEPT_BYTES_MAX
}

/// Whether the action's key is too long to store unchanged.
#[inline]
#[doc(hidden)]
pub fn is_long(action: &Action) -> bool {
    match action {
        Action::Get { key }
        | Action::Put { key, .. }
        | Action::Delete { key }
        | Action::Touch { key, .. } => key.len() > PLAIN_BYTES_MAX,
        // A change converts its keys where it runs.
        Action::Change { .. }
        | Action::Redis(_)
        | Action::History { .. }
        | Action::Collection(_) => false,
        // These take no long keys.
        Action::Causal(_) | Action::Siblings { .. } => false,
        Action::Keys { .. }
        | Action::Count { .. }
        | Action::Clear { .. }
        | Action::ClearAll { .. } => false,
    }
}

/// Converts a client's action on a long key to the stored form.
#[must_use]
#[doc(hidden)]
pub fn kept(action: Action) -> Action {
    match action {
        Action::Get { key } => Action::Get { key: kept_key(&key) },
        Action::Delete { key } => Action::Delete { key: kept_key(&key) },
        Action::Put { key, value, expires } => {
            Action::Put { value: kept_value(&key, &value), key: kept_key(&key), expires }
        }
        Action::Touch { key, version, value, expires } => {
            let value = kept_value(&key, &value);
            Action::Touch { key: kept_key(&key), version, value, expires }
        }
        Action::Keys { .. }
        | Action::Count { .. }
        | Action::Clear { .. }
        | Action::ClearAll { .. }
        | Action::Change { .. }
        | Action::Causal(_)
        | Action::Siblings { .. }
        | Action::History { .. }
        | Action::Collection(_)
        | Action::Redis(_) => action,
    }
}

/// Converts the store's reply for a long key to the reply for the client.
///
/// # Errors
/// [`Failure::BadCommand`] if the record is not a long-key record.
#[doc(hidden)]
pub fn opened(reply: Reply) -> Result<Reply, Failure> {
    match reply {
        Reply::Value(Some(found)) => {
            let (_, value) = split(found.value).ok_or(Failure::BadCommand)?;
            Ok(Reply::Value(Some(Found { value, ..found })))
        }
        Reply::Value(None)
        | Reply::Done { .. }
        | Reply::Keys(_)
        | Reply::Count(_)
        | Reply::Changed(_)
        | Reply::Causal(_)
        | Reply::Siblings(_)
        | Reply::Unmerged(_)
        | Reply::Rejected(_)
        | Reply::History(_)
        | Reply::Collection(_)
        | Reply::Publishing(_)
        | Reply::Redis(_) => Ok(reply),
    }
}

/// Rebuilds the client's key from the stored key `kept` and its value; `None` if they are not a
/// long-key record.
#[doc(hidden)]
pub fn name(kept: &[u8], value: Bytes) -> Option<Bytes> {
    let (rest, _) = split(value)?;
    Some([kept.get(..PLAIN_BYTES_MAX)?, &rest].concat().into())
}

/// The stored form of any key.
#[doc(hidden)]
pub fn stored_key(key: &[u8]) -> Cow<'_, [u8]> {
    if key.len() > PLAIN_BYTES_MAX { kept_key(key).to_vec().into() } else { key.into() }
}

/// The stored form of the value of any key.
#[doc(hidden)]
pub fn stored_value(key: &[u8], value: Bytes) -> Bytes {
    if key.len() > PLAIN_BYTES_MAX { kept_value(key, &value) } else { value }
}

/// The client's value, from the one under a stored key.
pub(crate) fn plain_value(kept: &[u8], value: Bytes) -> Bytes {
    if stands_for_longer(kept) { split(value).unwrap_or_default().1 } else { value }
}

/// The same without taking the value.
#[inline]
pub(crate) fn plain_part<'v>(kept: &[u8], value: &'v [u8]) -> &'v [u8] {
    let split = value.split_first_chunk::<LENGTH_BYTES>().filter(|_| stands_for_longer(kept));
    split
        .and_then(|(length, rest)| rest.get(u32::from_be_bytes(*length) as usize..))
        .unwrap_or(value)
}

/// The position of any key on the ring.
#[doc(hidden)]
pub fn position(key: &[u8]) -> Key {
    Key::new(&stored_key(key))
}

/// The stored form of a long key.
#[doc(hidden)]
pub fn kept_key(key: &[u8]) -> Bytes {
    let (beginning, rest) = key.split_at(PLAIN_BYTES_MAX);
    [beginning, &xxh3_128(rest).to_be_bytes()].concat().into()
}

fn kept_value(key: &[u8], value: &[u8]) -> Bytes {
    let rest = &key[PLAIN_BYTES_MAX..];
    let mut kept = BytesMut::with_capacity(LENGTH_BYTES + rest.len() + value.len());
    kept.put_u32(u32::try_from(rest.len()).expect("keys are bounded at the door"));
    kept.put_slice(rest);
    kept.put_slice(value);
    kept.freeze()
}

/// Splits a stored value into the rest of the key and the client's value.
fn split(mut kept: Bytes) -> Option<(Bytes, Bytes)> {
    let length = kept.try_get_u32().ok()? as usize;
    (length <= kept.len()).then(|| (kept.split_to(length), kept))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(key: &[u8]) -> (Bytes, Bytes) {
        let (key, value) = (Bytes::copy_from_slice(key), Bytes::from_static(b"value"));
        match kept(Action::Put { key, value, expires: None }) {
            Action::Put { key, value, .. } => (key, value),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_long_key_is_kept_under_a_shorter_one_and_comes_back() {
        let long = [7; 1_000_000];
        let (key, value) = put(&long);
        assert!(stands_for_longer(&key));
        let get = kept(Action::Get { key: long.to_vec().into() });
        assert_eq!(get, Action::Get { key: key.clone() });
        assert_eq!(name(&key, value.clone()).unwrap(), &long[..]);
        assert_eq!(value.len(), extra_bytes(long.len()) + b"value".len());
        let found =
            |value| Reply::Value(Some(Found { value, version: Default::default(), expires: None }));
        assert_eq!(opened(found(value)), Ok(found(Bytes::from_static(b"value"))));
    }

    #[test]
    fn only_keys_beyond_the_bound_are_long_and_differ_by_their_ends() {
        let is_long = |bytes| is_long(&Action::Get { key: vec![1; bytes].into() });
        assert!(!is_long(PLAIN_BYTES_MAX) && is_long(PLAIN_BYTES_MAX + 1));
        assert_ne!(put(&[1; PLAIN_BYTES_MAX + 1]).0, put(&[1; PLAIN_BYTES_MAX + 2]).0);
    }

    #[test]
    fn a_record_that_is_of_no_long_key_is_not_taken_for_one() {
        for value in [&b""[..], b"\0\0", b"\0\0\0\x09short"] {
            let value = Bytes::from_static(value);
            assert_eq!(name(&[0; KEPT_BYTES_MAX], value.clone()), None);
            let found = Found { value, version: Default::default(), expires: None };
            assert_eq!(opened(Reply::Value(Some(found))), Err(Failure::BadCommand));
        }
    }
}
