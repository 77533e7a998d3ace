//! Records whose keys are longer than the tables allow.
//!
//! Such a record is stored under its position and the SHA-256 of its key. The key itself is part of
//! the value:
//!
//! ```text
//! marker       1    255, which is no version of a record
//! key length   4
//! key, record       as in the log; the record's checksum covers this key
//! ```

use std::borrow::Cow;

use sha2::{Digest as _, Sha256};

use crate::format::{self, POSITION_BYTES};

/// The longest key that fjall takes.
const KEY_BYTES_MAX: usize = u16::MAX as usize;
const MARKER: u8 = u8::MAX;

/// The key under which the tables store the record for `key`.
pub(crate) fn stored_key(key: &[u8]) -> Cow<'_, [u8]> {
    if key.len() <= KEY_BYTES_MAX {
        return key.into();
    }
    [&key[..POSITION_BYTES], &Sha256::digest(key)[..]].concat().into()
}

/// The value that the tables store for the encoded `record` of `key`.
pub(crate) fn stored_value<'a>(key: &[u8], record: &'a [u8]) -> Cow<'a, [u8]> {
    if key.len() <= KEY_BYTES_MAX {
        return record.into();
    }
    let length = u32::try_from(key.len()).expect("the log gives a key's length in four bytes");
    [&[MARKER][..], &length.to_le_bytes(), key, record].concat().into()
}

/// Recovers the original key and encoded record from a table entry. `None` if it is damaged.
pub(crate) fn original<'a>(key: &'a [u8], value: &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    let Some(mut rest) = value.strip_prefix(&[MARKER]) else {
        return Some((key, value));
    };
    let length = u32::from_le_bytes(format::take(&mut rest)?);
    rest.split_at_checked(length as usize)
}
