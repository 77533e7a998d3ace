//! The text form of what clients keep and bring back: tokens and contexts.
//!
//! It is the URL-safe Base64 of a version byte, the postcard encoding, and four bytes of a checksum. The
//! checksum finds a text that was cut or is meant for something else. It is no signature.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use peer_ring_core::app::{decode, encode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const VERSION: u8 = 1;
const CHECKSUM_BYTES: usize = 4;

/// The longest text that is read.
const TEXT_BYTES_MAX: usize = 32 * 1024;

/// The text of `value`, which only the same `purpose` opens.
pub(crate) fn seal(value: &impl Serialize, purpose: u64) -> String {
    let body = [&[VERSION], &encode(value)[..]].concat();
    URL_SAFE_NO_PAD.encode([&body[..], &checksum(&body, purpose)].concat())
}

/// The value of `text`; the default for an empty one.
pub(crate) fn open<T: DeserializeOwned + Default>(text: &[u8], purpose: u64) -> Option<T> {
    if text.is_empty() || text.len() > TEXT_BYTES_MAX {
        return text.is_empty().then(T::default);
    }
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let (body, sum) = bytes.split_last_chunk()?;
    let encoded = body.strip_prefix(&[VERSION]).filter(|_| *sum == checksum(body, purpose))?;
    decode(encoded).ok()
}

fn checksum(body: &[u8], purpose: u64) -> [u8; CHECKSUM_BYTES] {
    let [a, b, c, d, ..] = xxh3_64_with_seed(body, purpose).to_le_bytes();
    [a, b, c, d]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_opens_only_whole_and_for_its_purpose() {
        let text = seal(&vec![1_u64, 2, 3], 7);
        assert_eq!(open(text.as_bytes(), 7), Some(vec![1_u64, 2, 3]));
        assert_eq!(open::<Vec<u64>>(text.as_bytes(), 8), None);
        for end in 1..text.len() {
            assert_eq!(open::<Vec<u64>>(&text.as_bytes()[..end], 7), None);
        }
        assert_eq!(open(b"", 7), Some(Vec::<u64>::new()));
    }
}
