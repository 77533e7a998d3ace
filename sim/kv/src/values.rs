//! The names of keys and counters, and the values that calls write.

use bytes::{BufMut, Bytes, BytesMut};

/// The name of a key, as the store knows it.
#[must_use]
pub fn key_name(key: u32) -> Bytes {
    Bytes::from(format!("key-{key}"))
}

/// The value that the call with this number writes: the number in eight hexadecimal digits, padded with dots.
///
/// Calls that are close in time share more digits than others. So a splice on another base makes a wrong number.
pub(crate) fn value(id: u32, bytes: u32) -> Bytes {
    let bytes = (bytes as usize).max(8);
    let mut padded = BytesMut::with_capacity(bytes);
    padded.put_slice(format!("{id:08x}").as_bytes());
    padded.resize(bytes, b'.');
    padded.freeze()
}

/// The number of the call that wrote a value, and then those of the calls that appended to it.
pub(crate) fn numbers(value: &[u8]) -> impl DoubleEndedIterator<Item = u64> {
    let (first, rest) = value.split_first_chunk().expect("a value begins with its number");
    let appended = &rest[rest.iter().take_while(|byte| **byte == b'.').count()..];
    let digit = |byte: &u8| u64::from(char::from(*byte).to_digit(16).unwrap_or(0));
    let number = move |digits: &[u8; 8]| digits.iter().fold(0, |sum, it| sum << 4 | digit(it));
    [first].into_iter().chain(appended.as_chunks().0).map(number)
}

/// The number of the last call that made a value what it is.
pub(crate) fn number(value: &[u8]) -> u64 {
    numbers(value).next_back().expect("there is a first one")
}

/// The name of a counter.
pub(crate) fn counter_name(counter: u32) -> String {
    format!("counter-{counter}")
}
