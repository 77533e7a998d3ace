//! Replies in Redis's types.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A reply in Redis's types.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    /// No value.
    Null,
    /// A number.
    Integer(i64),
    /// Any bytes.
    Bulk(Bytes),
    /// One line, such as `OK`.
    Status(Bytes),
    /// One line that begins with a code.
    Error(Bytes),
    /// Several replies.
    Array(Vec<Value>),
    /// No array.
    NullArray,
    /// A floating-point number, by its bits. RESP2 has a string for it.
    Double(u64),
    /// Several replies, which RESP3 and RESP2 lay out differently.
    Shaped(Shape, Vec<Value>),
}

/// How the elements of a reply are laid out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shape {
    /// A set. RESP2: an array.
    Set,
    /// A map of alternating keys and values. RESP2: a flat array.
    Map,
    /// An array of pairs. RESP2: a flat array.
    Pairs,
    /// A map. RESP2: an array of pairs.
    Keyed,
}

#[doc(hidden)]
impl Value {
    pub const OK: Self = Self::Status(Bytes::from_static(b"OK"));

    #[inline]
    pub fn count(count: usize) -> Self {
        (count as u64).into()
    }

    pub fn shaped(shape: Shape, elements: impl Iterator<Item: Into<Self>>) -> Self {
        Self::Shaped(shape, elements.map(Into::into).collect())
    }

    /// The lines of a help text.
    pub fn lines(lines: &[&'static str]) -> Self {
        lines.iter().map(|line| Self::Status((*line).into())).collect()
    }

    /// The same with a type of RESP2. Its elements are left as they are.
    pub fn into_resp2(self) -> Self {
        match self {
            Self::Double(bits) => Self::Bulk(double_text(f64::from_bits(bits)).into()),
            Self::Shaped(Shape::Keyed, flat) => {
                let mut flat = flat.into_iter();
                std::iter::from_fn(|| Some(Self::Array(vec![flat.next()?, flat.next()?]))).collect()
            }
            Self::Shaped(_, elements) => Self::Array(elements),
            plain => plain,
        }
    }

    /// The bytes of the strings in it.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Null | Self::NullArray | Self::Integer(_) | Self::Double(_) => 0,
            Self::Bulk(bytes) | Self::Status(bytes) | Self::Error(bytes) => bytes.len(),
            Self::Array(values) | Self::Shaped(_, values) => values.iter().map(Self::bytes).sum(),
        }
    }
}

impl From<Bytes> for Value {
    #[inline]
    fn from(bytes: Bytes) -> Self {
        Self::Bulk(bytes)
    }
}

impl From<Vec<u8>> for Value {
    #[inline]
    fn from(bytes: Vec<u8>) -> Self {
        Self::Bulk(bytes.into())
    }
}

impl From<u64> for Value {
    #[inline]
    fn from(number: u64) -> Self {
        Self::Integer(number.try_into().unwrap_or(i64::MAX))
    }
}

impl From<bool> for Value {
    #[inline]
    fn from(is_true: bool) -> Self {
        Self::Integer(is_true.into())
    }
}

impl From<f64> for Value {
    #[inline]
    fn from(number: f64) -> Self {
        Self::Double(number.to_bits())
    }
}

impl<T: Into<Self>> From<Option<T>> for Value {
    #[inline]
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

impl<T: Into<Self>> FromIterator<T> for Value {
    fn from_iter<I: IntoIterator<Item = T>>(elements: I) -> Self {
        Self::Array(elements.into_iter().map(Into::into).collect())
    }
}

/// The fewest digits that give the number again. A very large or small one has an exponent.
fn double_text(number: f64) -> String {
    let is_plain = number == 0.0 || (1e-5..1e17).contains(&number.abs());
    if is_plain { number.to_string() } else { format!("{number:e}") }
}
