//! The words of a command, and how Redis reads them.

use bytes::Bytes;

/// The maximum length of an argument that is quoted in an error.
pub const QUOTED_BYTES_MAX: usize = 128;

/// The words of a command, beginning with its name.
pub trait Arguments {
    fn count(&self) -> usize;

    /// The word at `index`, which must exist.
    fn word(&self, index: usize) -> &[u8];

    /// The same, to be kept.
    fn kept(&self, index: usize) -> Bytes;

    fn is(&self, index: usize, option: &str) -> bool {
        self.word(index).eq_ignore_ascii_case(option.as_bytes())
    }

    fn all(&self, indices: std::ops::Range<usize>) -> Vec<Bytes> {
        indices.map(|index| self.kept(index)).collect()
    }

    fn quoted(&self, index: usize) -> String {
        quoted(self.word(index))
    }
}

impl Arguments for [Bytes] {
    #[inline]
    fn count(&self) -> usize {
        self.len()
    }

    #[inline]
    fn word(&self, index: usize) -> &[u8] {
        &self[index]
    }

    #[inline]
    fn kept(&self, index: usize) -> Bytes {
        self[index].clone()
    }
}

/// An argument is no integer of 64 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotAnInteger;

/// Parses an integer as Redis does: no spaces, plus sign or leading zeros.
#[inline]
pub fn integer(bytes: &[u8]) -> Result<i64, NotAnInteger> {
    let digits = bytes.strip_prefix(b"-").unwrap_or(bytes);
    let is_plain = match digits {
        [] => false,
        [b'0'] => digits.len() == bytes.len(),
        [first, ..] => *first != b'0' && digits.iter().all(u8::is_ascii_digit),
    };
    let text = std::str::from_utf8(bytes).ok().filter(|_| is_plain);
    text.and_then(|text| text.parse().ok()).ok_or(NotAnInteger)
}

/// A client's bytes as an error quotes them.
pub fn quoted(bytes: &[u8]) -> String {
    text(bytes, QUOTED_BYTES_MAX)
}

/// Converts a client's bytes to readable text, truncated at `bytes_max`.
pub fn text(bytes: &[u8], bytes_max: usize) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(bytes_max)]).into_owned()
}
