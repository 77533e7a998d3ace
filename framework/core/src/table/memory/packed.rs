//! A key and its record in one allocation.
//!
//! A head of 25 or 41 bytes, then the key, then the value. The longer head is only for records
//! with an expiry or a touch. Layout: flags, the key's length, epoch, stamp, node, and for the
//! longer one touched and expires, numbers in little-endian. An evicted value leaves its length, 4 bytes.

use crate::hlc::Stamp;
use crate::id::{Epoch, NodeId};
use crate::record::{Freshness, RecordRef, Version};
use crate::table::{HeldRecord, HeldValue};

const IS_TOMBSTONE: u8 = 1;
const HAS_EXPIRY: u8 = 2;
const IS_EVICTED: u8 = 4;
const SHORT_HEAD_BYTES: usize = 25;
const LONG_HEAD_BYTES: usize = 41;

/// A key and its record, packed.
#[derive(Debug)]
pub struct Packed(Box<[u8]>);

impl Packed {
    /// Packs `record` under `key`.
    #[inline]
    pub(super) fn new(key: &[u8], record: RecordRef<'_>) -> Self {
        // Written in one pass: zeroing the buffer first would double the time for a large value.
        let mut packed = Vec::with_capacity(packed_bytes(key, record));
        let head = head_of(key, record);
        packed.extend_from_slice(&head[..SHORT_HEAD_BYTES]);
        if has_expiry(record) {
            packed.extend_from_slice(&head[SHORT_HEAD_BYTES..]);
        }
        packed.extend_from_slice(key);
        packed.extend_from_slice(record.value.unwrap_or_default());
        Self(packed.into_boxed_slice())
    }

    /// Packs `record` under `key`, with or without its value.
    pub(crate) fn of(key: &[u8], record: HeldRecord<'_>) -> Self {
        let Some(HeldValue::Evicted(bytes)) = record.value else {
            return Self::new(key, record.cached().expect("it is not evicted"));
        };
        let length = bytes.to_le_bytes();
        let mut packed =
            Self::new(key, RecordRef { freshness: record.freshness, value: Some(&length) });
        packed.0[0] |= IS_EVICTED;
        packed
    }

    /// The key.
    #[must_use]
    pub fn key(&self) -> &[u8] {
        let head_bytes = self.head_bytes();
        &self.0[head_bytes..head_bytes + self.key_bytes()]
    }

    /// The record.
    #[must_use]
    #[inline(always)]
    pub fn record(&self) -> HeldRecord<'_> {
        let number = |bytes: &[u8], at: usize| {
            u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
        };
        let head = &self.0[..SHORT_HEAD_BYTES];
        let epoch = Epoch(u32::from_le_bytes(head[5..9].try_into().expect("four bytes")).into());
        let (stamp, node) = (Stamp(number(head, 9)), NodeId(number(head, 17)));
        let version = Version { epoch, stamp, node };
        let (touched, expires) = match head[0] & HAS_EXPIRY {
            0 => (Stamp::ZERO, 0),
            _ => (Stamp(number(&self.0, 25)), number(&self.0, 33)),
        };
        let value_at = self.head_bytes() + self.key_bytes();
        let value = (self.0[0] & IS_TOMBSTONE == 0).then(|| {
            let rest = &self.0[value_at..];
            match self.0[0] & IS_EVICTED {
                0 => HeldValue::Cached(rest),
                _ => HeldValue::Evicted(u32::from_le_bytes(rest.try_into().expect("four bytes"))),
            }
        });
        HeldRecord { freshness: Freshness { version, touched, expires }, value }
    }

    /// Replaces the record, which is that of `key`. It stays in place if its layout is unchanged.
    #[inline]
    pub(super) fn replace(&mut self, key: &[u8], record: RecordRef<'_>) {
        let has_same_head = has_expiry(record) == (self.0[0] & HAS_EXPIRY != 0);
        if !has_same_head || self.0.len() != packed_bytes(key, record) {
            *self = Self::new(key, record);
            return;
        }
        let head = head_of(key, record);
        self.0[..SHORT_HEAD_BYTES].copy_from_slice(&head[..SHORT_HEAD_BYTES]);
        if has_expiry(record) {
            self.0[SHORT_HEAD_BYTES..LONG_HEAD_BYTES].copy_from_slice(&head[SHORT_HEAD_BYTES..]);
        }
        self.0[head_bytes(record) + key.len()..].copy_from_slice(record.value.unwrap_or_default());
    }

    /// Drops the value, which must be in memory. Returns its length.
    pub(super) fn evict(&mut self) -> u32 {
        assert_eq!(self.0[0] & (IS_TOMBSTONE | IS_EVICTED), 0, "there is a value in memory");
        let (head, value) = self.0.split_at(self.head_bytes() + self.key_bytes());
        let bytes = u32::try_from(value.len()).expect("values are bounded at the door");
        self.0 = [head, &bytes.to_le_bytes()].concat().into();
        self.0[0] |= IS_EVICTED;
        bytes
    }

    fn head_bytes(&self) -> usize {
        if self.0[0] & HAS_EXPIRY == 0 { SHORT_HEAD_BYTES } else { LONG_HEAD_BYTES }
    }

    fn key_bytes(&self) -> usize {
        let bytes = self.0[1..5].try_into().expect("four bytes");
        u32::from_le_bytes(bytes) as usize
    }
}

/// The longer head of a packed record. The shorter one is its beginning.
#[inline(always)]
fn head_of(key: &[u8], record: RecordRef<'_>) -> [u8; LONG_HEAD_BYTES] {
    let Freshness { version, touched, expires } = record.freshness;
    let tombstone = if record.value.is_none() { IS_TOMBSTONE } else { 0 };
    let key_bytes = u32::try_from(key.len()).expect("keys are bounded at the door");
    let mut head = [0; LONG_HEAD_BYTES];
    head[0] = tombstone | if has_expiry(record) { HAS_EXPIRY } else { 0 };
    head[1..5].copy_from_slice(&key_bytes.to_le_bytes());
    head[5..9].copy_from_slice(&version.epoch.packed().to_le_bytes());
    let numbers = [version.stamp.0, version.node.0, touched.0, expires];
    head[9..].copy_from_slice(numbers.map(u64::to_le_bytes).as_flattened());
    head
}

fn packed_bytes(key: &[u8], record: RecordRef<'_>) -> usize {
    head_bytes(record) + key.len() + record.value.map_or(0, <[u8]>::len)
}

fn head_bytes(record: RecordRef<'_>) -> usize {
    if has_expiry(record) { LONG_HEAD_BYTES } else { SHORT_HEAD_BYTES }
}

fn has_expiry(record: RecordRef<'_>) -> bool {
    record.freshness.touched != Stamp::ZERO || record.freshness.expires != 0
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    type Given = (u32, [u64; 4], Option<Vec<u8>>);

    fn record((epoch, numbers, value): &Given) -> RecordRef<'_> {
        let [stamp, node, touched, expires] = *numbers;
        let epoch = Epoch((*epoch).into());
        let version = Version { epoch, stamp: Stamp(stamp), node: NodeId(node) };
        let freshness = Freshness { version, touched: Stamp(touched), expires };
        RecordRef { freshness, value: value.as_deref() }
    }

    proptest! {
        #[test]
        fn what_is_packed_and_replaced_is_read_back(
            key in any::<Vec<u8>>(), one in any::<Given>(), other in any::<Given>(),
        ) {
            let mut packed = Packed::new(&key, record(&one));
            prop_assert_eq!((packed.key(), packed.record()), (&key[..], record(&one).into()));
            packed.replace(&key, record(&other));
            prop_assert_eq!((packed.key(), packed.record()), (&key[..], record(&other).into()));
        }
    }

    #[test]
    fn a_record_as_long_as_the_one_before_takes_its_place() {
        let (before, after) = ((1, [1, 1, 0, 0], Some(vec![1])), (1, [2, 1, 0, 0], Some(vec![2])));
        let mut packed = Packed::new(b"key", record(&before));
        let place = packed.0.as_ptr();
        packed.replace(b"key", record(&after));
        assert_eq!((packed.0.as_ptr(), packed.record()), (place, record(&after).into()));
    }
}
