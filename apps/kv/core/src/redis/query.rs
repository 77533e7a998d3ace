//! What the commands that read one key say about its value.

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use serde::{Deserialize, Serialize};

use crate::head::{CollectionError, Kind, bytes_of};
use crate::record::Found;
use crate::redis::times::{Unit, integer};
use crate::redis::{CommandError, Value};

/// What a record takes in memory besides its key and value.
const RECORD_OVERHEAD_BYTES: usize = 80;
/// Redis keeps a string of up to this length with its header.
const EMBEDDED_BYTES_MAX: usize = 44;

/// A question about a value, which may be missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Query {
    /// `GET`.
    Value,
    /// `EXISTS` of one key.
    Exists,
    /// `STRLEN`.
    Length,
    /// `TYPE`.
    Type,
    /// `TTL` and its variants: -2 for no key, and -1 for no expiry.
    Expiry(Unit),
    /// `GETRANGE`, with the first and the last byte.
    Range(i64, i64),
    /// `GETBIT`.
    Bit(u64),
    /// `BITCOUNT`, with the first and the last byte, or bit.
    Ones { from: i64, to: i64, are_bits: bool },
    /// `OBJECT ENCODING`.
    Encoding,
    /// `OBJECT REFCOUNT`.
    References,
    /// `MEMORY USAGE` of a key of this length.
    Usage(u32),
}

impl Query {
    pub fn answer(self, found: Option<&Found>, wall: Wall) -> Value {
        let value = found.map(|found| &found.value);
        let bytes = value.map_or(&[][..], |value| value);
        let text = |text: &'static str| Bytes::from_static(text.as_bytes());
        if let Some(kind) = Kind::of(bytes) {
            match self {
                Self::Exists | Self::Expiry(_) | Self::References => {}
                Self::Type => return Value::Status(text(kind.as_str())),
                Self::Encoding => return Value::Bulk(text(encoding(kind))),
                Self::Usage(key_bytes) => {
                    return (RECORD_OVERHEAD_BYTES as u64 + u64::from(key_bytes) + bytes_of(bytes))
                        .into();
                }
                Self::Value | Self::Length | Self::Range(..) | Self::Bit(_) | Self::Ones { .. } => {
                    return CommandError::from(CollectionError::WrongType).into();
                }
            }
        }
        match self {
            Self::Value => value.map_or(Value::Null, |value| Value::Bulk(value.clone())),
            Self::Exists => Value::Integer(found.is_some().into()),
            Self::Length => Value::count(bytes.len()),
            Self::Type => Value::Status(text(if found.is_some() { "string" } else { "none" })),
            Self::Expiry(unit) => Value::Integer(match found.map(|found| found.expires) {
                None => -2,
                Some(None) => -1,
                Some(Some(expires)) => unit.of(expires, wall),
            }),
            Self::Range(from, to) => {
                let part = value.map(|value| value.slice(within(from, to, value.len())));
                Value::Bulk(part.unwrap_or_default())
            }
            Self::Bit(offset) => Value::Integer(bit(bytes, offset).into()),
            Self::Ones { from, to, are_bits: false } => {
                Value::count(ones(&bytes[within(from, to, bytes.len())]))
            }
            Self::Ones { from, to, are_bits: true } => {
                let bits = within(from, to, bytes.len() * 8);
                Value::count(ones_before(bytes, bits.end) - ones_before(bytes, bits.start))
            }
            Self::Encoding | Self::References | Self::Usage(_) if found.is_none() => Value::Null,
            Self::Encoding if integer(bytes).is_ok() => Value::Bulk(text("int")),
            Self::Encoding if bytes.len() <= EMBEDDED_BYTES_MAX => Value::Bulk(text("embstr")),
            Self::Encoding => Value::Bulk(text("raw")),
            Self::References => Value::Integer(1),
            Self::Usage(key_bytes) => {
                Value::count(RECORD_OVERHEAD_BYTES + key_bytes as usize + bytes.len())
            }
        }
    }
}

/// A string that was found; null for nothing, and for a collection.
pub(super) fn string(found: Option<Found>) -> Value {
    found.filter(|found| found.kind().is_none()).map(|found| found.value).into()
}

/// How Redis keeps a large collection of this kind.
fn encoding(kind: Kind) -> &'static str {
    match kind {
        Kind::List => "quicklist",
        Kind::Hash | Kind::Set => "hashtable",
        Kind::SortedSet => "skiplist",
        Kind::Stream | Kind::Queue => kind.as_str(),
    }
}

/// The bit at `offset`, counted from the highest bit of the first byte.
pub(super) fn bit(bytes: &[u8], offset: u64) -> bool {
    let byte = usize::try_from(offset / 8).ok().and_then(|at| bytes.get(at));
    byte.is_some_and(|byte| byte & 0x80 >> (offset % 8) != 0)
}

/// The indices from `from` to `to`, both included, among `length`. Negative ones count from the end.
fn within(from: i64, to: i64, length: usize) -> std::ops::Range<usize> {
    let index = |at: i64| match usize::try_from(at) {
        Ok(at) => at,
        Err(_) => length.saturating_sub(usize::try_from(at.unsigned_abs()).unwrap_or(usize::MAX)),
    };
    let (start, end) = (index(from), index(to).saturating_add(1).min(length));
    if start >= end || to < from && from < 0 { 0..0 } else { start..end }
}

fn ones(bytes: &[u8]) -> usize {
    bytes.iter().map(|byte| byte.count_ones() as usize).sum()
}

fn ones_before(bytes: &[u8], offset: usize) -> usize {
    let rest = bytes.get(offset / 8).map_or(0, |byte| byte & !(0xff >> (offset % 8)));
    ones(&bytes[..offset / 8]) + ones(&[rest])
}
