//! The names of keys and counters, and the values that calls write.

use bytes::{BufMut, Bytes, BytesMut};

/// The name of a key, as the store knows it.
#[must_use]
pub fn key_name(key: u32) -> Bytes {
    Bytes::from(format!("key-{key}"))
}

/// The value that the call with this number writes: the number, padded with dots.
pub(crate) fn value(id: u32, bytes: u32) -> Bytes {
    let bytes = (bytes as usize).max(8);
    let mut padded = BytesMut::with_capacity(bytes);
    padded.put_u64(id.into());
    padded.resize(bytes, b'.');
    padded.freeze()
}

/// The number of the call that wrote a value, and then those of the calls that appended to it.
pub(crate) fn numbers(value: &[u8]) -> impl DoubleEndedIterator<Item = u64> {
    let (first, rest) = value.split_first_chunk().expect("a value begins with its number");
    let appended = &rest[rest.iter().take_while(|byte| **byte == b'.').count()..];
    [first].into_iter().chain(appended.as_chunks().0).map(|number| u64::from_be_bytes(*number))
}

/// The number of the last call that made a value what it is.
pub(crate) fn number(value: &[u8]) -> u64 {
    numbers(value).next_back().expect("there is a first one")
}

/// The name of a counter.
pub(crate) fn counter_name(counter: u32) -> String {
    format!("counter-{counter}")
}
