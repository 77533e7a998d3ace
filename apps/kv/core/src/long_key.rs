//! Keys longer than 64 KiB, the largest key size that nodes of every release accept from peers.
//!
//! The stored key is the first 64 KiB plus a hash of the rest. The rest is prepended to the value.
//! The record thus moves between nodes like any other: nodes need no special support, and messages
//! are no longer than before. The key is split when a client's request arrives, and reassembled for
//! the reply. The stored key is longer than any ordinary key, so the two cannot be confused.

use std::borrow::Cow;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use peer_ring_core::key::Key;
use xxhash_rust::xxh3::xxh3_128;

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

pub(crate) fn kept_value(key: &[u8], value: &[u8]) -> Bytes {
    let rest = &key[PLAIN_BYTES_MAX..];
    let mut kept = BytesMut::with_capacity(LENGTH_BYTES + rest.len() + value.len());
    kept.put_u32(u32::try_from(rest.len()).expect("keys are bounded at the door"));
    kept.put_slice(rest);
    kept.put_slice(value);
    kept.freeze()
}

/// Splits a stored value into the rest of the key and the client's value.
pub(crate) fn split(mut kept: Bytes) -> Option<(Bytes, Bytes)> {
    let length = kept.try_get_u32().ok()? as usize;
    (length <= kept.len()).then(|| (kept.split_to(length), kept))
}
