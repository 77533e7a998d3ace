//! Splices: a proposal sends a value that is much like the one it replaces as their differences.
//!
//! A splice names the exact version that it is based on. An acceptor rebuilds the whole record **before it votes**, so nothing
//! after that differs from a proposal of whole records. If it has another version, it asks for those.
//!
//! A splice is a digest of its base's freshness (8 bytes), the length of its value, and then pieces. A piece is three numbers
//! (LEB128, as is the length) and some bytes: where a range of the base begins, its length, and the number of new bytes that follow the range.

use std::ops::Range;

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

use crate::change::Batch;
use crate::entry::Entry;
use crate::record::{Freshness, Record};

/// A splice is sent if it saves so many bytes, and half of the value.
const SAVED_BYTES_MIN: usize = 128;
/// Values are compared in words of this size.
const WORD: usize = 16;
/// The search for a common range tries a word every so many bytes.
const STRIDE: usize = WORD / 4;
/// Long common ranges are compared in blocks of this size, for which `memcmp` is worth its call.
const BLOCK: usize = 256;
/// The search for common ranges ends after so many different bytes, so a wholly new value costs little.
const SEARCHED_BYTES_MAX: usize = 512;

/// A batch as it travels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spliced {
    /// The batch without the records of `splices`.
    pub rest: Batch,
    /// Its other records, each with a splice for its value.
    pub splices: Vec<Entry>,
}

/// Which values a proposal sends as splices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Splicing {
    /// None, since some acceptor may not know splices.
    Never,
    /// Those that become much shorter.
    IfShorter,
    /// All that replace a value. The simulator's values are small.
    Always,
}

impl Splicing {
    /// Whether a value is long enough to try.
    #[inline]
    pub(crate) fn tries(self, value: &[u8]) -> bool {
        self == Self::Always || self == Self::IfShorter && value.len() > SAVED_BYTES_MIN
    }

    /// The splice that makes `value` of `base`, if it is worth sending. It is put together in the buffer `splice`.
    pub(crate) fn splice(
        self,
        (freshness, base): (Freshness, &[u8]),
        value: &[u8],
        splice: &mut Vec<u8>,
    ) -> Option<Bytes> {
        let bytes_max = match self {
            Self::Always => usize::MAX,
            Self::Never | Self::IfShorter => {
                (value.len() / 2).min(value.len().checked_sub(SAVED_BYTES_MIN)?)
            }
        };
        splice.clear();
        splice.reserve(BLOCK);
        splice.extend(digest(freshness));
        put_number(splice, value.len());
        let (mut at, mut start, mut searched) = (0, 0, 0);
        while at < value.len() {
            let (old, rest) = (&base[start..], &value[at..]);
            // After an edit, all the rest is often the same.
            let copied = if at > 0 && old == rest { rest.len() } else { common(old, rest) };
            let from = at + copied;
            let places = from..from + SEARCHED_BYTES_MAX.saturating_sub(searched);
            let (next_at, next_start) =
                next_common(base, value, places).unwrap_or((value.len(), 0));
            let new = &value[from..next_at];
            if splice.len() + new.len() > bytes_max {
                return None;
            }
            put_number(splice, start);
            put_number(splice, copied);
            put_number(splice, new.len());
            splice.extend_from_slice(new);
            (at, start, searched) = (next_at, next_start, searched + new.len());
        }
        Some(Box::<[u8]>::from(&splice[..]).into())
    }
}

impl Spliced {
    /// `batch`, with `splices` in place of its records under their keys. Both are in key order.
    pub(crate) fn of(batch: &Batch, splices: Vec<Entry>) -> Self {
        let mut left = splices.iter().peekable();
        let is_whole = |it: &&Entry| left.next_if(|own| own.key == it.key).is_none();
        let writes = batch.writes.iter().filter(is_whole).cloned().collect();
        Self {
            rest: Batch { writes, receipts: batch.receipts.clone(), latest: batch.latest },
            splices,
        }
    }

    /// The whole batch, if `value_of` has the value of each splice.
    pub(crate) fn whole(&self, value_of: impl Fn(&Entry) -> Option<Bytes>) -> Option<Batch> {
        let Batch { writes: others, receipts, latest } = &self.rest;
        let mut writes = Vec::with_capacity(others.len() + self.splices.len());
        let mut others = others.iter().peekable();
        for splice @ Entry { key, record } in &self.splices {
            while let Some(other) = others.next_if(|other| other.key < *key) {
                writes.push(other.clone());
            }
            let record = Record { freshness: record.freshness, value: Some(value_of(splice)?) };
            writes.push(Entry { key: key.clone(), record });
        }
        writes.extend(others.cloned());
        Some(Batch { writes, receipts: receipts.clone(), latest: *latest })
    }
}

/// Whether `splice` is based on the record of this freshness.
pub(crate) fn is_based_on(splice: &[u8], freshness: Freshness) -> bool {
    crate::planted!("splice-fits-any-base", splice.starts_with(&digest(freshness)), true)
}

/// The value that `splice` makes of `base`; `None` if it does not fit, or has more than `bytes_max`.
pub(crate) fn apply(splice: &[u8], base: &[u8], bytes_max: usize) -> Option<Bytes> {
    let mut rest = splice.get(size_of::<u64>()..)?;
    let length = take_number(&mut rest).filter(|length| *length <= bytes_max)?;
    let mut value = Vec::with_capacity(length);
    while !rest.is_empty() {
        let (start, copied, new) =
            (take_number(&mut rest)?, take_number(&mut rest)?, take_number(&mut rest)?);
        let (copied, new) = (base.get(start..)?.get(..copied)?, rest.split_off(..new)?);
        if value.len() + copied.len() + new.len() > length {
            return None;
        }
        value.extend_from_slice(copied);
        value.extend_from_slice(new);
    }
    (value.len() == length).then(|| value.into_boxed_slice().into())
}

fn digest(Freshness { version, touched, expires }: Freshness) -> [u8; 8] {
    let numbers = [version.epoch.0, version.stamp.0, version.node.0, touched.0, expires];
    xxh3_64(numbers.map(u64::to_le_bytes).as_flattened()).to_le_bytes()
}

/// The length of the common beginning.
fn common(one: &[u8], other: &[u8]) -> usize {
    let blocks = one.as_chunks::<BLOCK>().0.iter().zip(other.as_chunks::<BLOCK>().0);
    let mut at = BLOCK * blocks.take_while(|(one, other)| one == other).count();
    for (one, other) in one[at..].as_chunks::<WORD>().0.iter().zip(other[at..].as_chunks().0) {
        if one != other {
            let different_bits = u128::from_le_bytes(*one) ^ u128::from_le_bytes(*other);
            return at + different_bits.trailing_zeros() as usize / 8;
        }
        at += WORD;
    }
    at + one[at..].iter().zip(&other[at..]).take_while(|(one, other)| one == other).count()
}

/// The first of these places at which `value` has a word of `base`, and where `base` has it. That is at the same
/// distance from the start, or from the end.
fn next_common(base: &[u8], value: &[u8], places: Range<usize>) -> Option<(usize, usize)> {
    let (start_max, at_max) = (base.len().checked_sub(WORD)?, value.len().checked_sub(WORD)?);
    let (mut at, end) = (places.start, places.end.min(at_max + 1));
    while at < end {
        let word = &value[at..at + WORD];
        // A place before the base's beginning wraps, and so lies beyond its end.
        for start in [at, (at + start_max).wrapping_sub(at_max)] {
            if start <= start_max && base[start..start + WORD] == *word {
                return Some((at, start));
            }
        }
        at += STRIDE;
    }
    None
}

#[expect(clippy::cast_possible_truncation, reason = "seven bits at a time")]
#[inline]
fn put_number(splice: &mut Vec<u8>, mut number: usize) {
    while number >= 0x80 {
        splice.push(number as u8 | 0x80);
        number >>= 7;
    }
    splice.push(number as u8);
}

/// Most numbers have one byte or two.
#[inline(always)]
fn take_number(rest: &mut &[u8]) -> Option<usize> {
    let number;
    (number, *rest) = match **rest {
        [low @ ..0x80, ref after @ ..] => (low.into(), after),
        [low, high @ ..0x80, ref after @ ..] => {
            (u32::from(low & 0x7f) | u32::from(high) << 7, after)
        }
        _ => postcard::take_from_bytes(rest).ok()?,
    };
    number.try_into().ok()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::sample::freshness;

    fn page() -> Vec<u8> {
        (0..1_000_u16).flat_map(u16::to_be_bytes).collect()
    }

    fn splice(splicing: Splicing, base: &[u8], value: &[u8]) -> Option<Bytes> {
        splicing.splice((freshness(1), base), value, &mut Vec::new())
    }

    #[test]
    fn a_splice_keeps_its_bytes() {
        let value = [&page()[..200], b"new", &page()[200..]].concat();
        let splice = splice(Splicing::IfShorter, &page(), &value).unwrap();
        let pieces =
            [&[0xd3, 0x0f, 0, 0xc8, 1, 4][..], b"new\0", &[0xc9, 1, 0x87, 0x0e, 0]].concat();
        assert_eq!(splice[8..], pieces);
        assert!(is_based_on(&splice, freshness(1)) && !is_based_on(&splice, freshness(2)));
    }

    #[test]
    fn a_splice_does_not_fit_the_same_stamp_of_another_node_or_epoch() {
        let splice = splice(Splicing::Always, b"base", b"value").unwrap();
        let mut others = [freshness(1); 2];
        others[0].version.node.0 += 1;
        others[1].version.epoch.0 += 1;
        assert_eq!(others.map(|it| is_based_on(&splice, it)), [false; 2]);
    }

    #[test]
    fn a_batch_is_rebuilt_in_key_order() {
        let writes = ["a", "b", "c", "d", "e"].map(|key| crate::sample::entry(key, 1, 1));
        let batch = Batch { writes: writes.to_vec(), ..Batch::default() };
        let spliced = Spliced::of(&batch, vec![writes[1].clone(), writes[3].clone()]);
        assert_eq!(spliced.whole(|it| it.record.value.clone()), Some(batch));
    }

    #[test]
    fn edits_far_apart_take_few_bytes() {
        let mut value = page();
        (value[5], value[900]) = (0xff, 0xff);
        value.drain(1_500..1_530);
        assert!(splice(Splicing::IfShorter, &page(), &value).unwrap().len() < 48);
    }

    #[test]
    fn another_value_and_a_short_one_go_whole() {
        assert_eq!(splice(Splicing::IfShorter, &page(), &[7; 2_000]), None);
        assert_eq!(splice(Splicing::IfShorter, &page()[..100], &page()[..100]), None);
    }

    #[test]
    fn a_splice_cannot_make_a_value_above_the_limit() {
        let twice = [0, 0, 0, 0, 0, 0, 0, 0, 8, 0, 4, 0, 0, 4, 0];
        assert_eq!([8, 7].map(|max| apply(&twice, b"base", max)), [Some("basebase".into()), None]);
    }

    #[test]
    fn a_splice_whose_pieces_miss_its_length_is_refused() {
        let of_length = |length| apply(&[0, 0, 0, 0, 0, 0, 0, 0, length, 0, 4, 0], b"base", 100);
        assert_eq!([3, 4, 5].map(of_length), [None, Some("base".into()), None]);
    }

    #[test]
    fn a_common_beginning_ends_at_the_first_different_byte() {
        for at in 0..3 * BLOCK {
            let mut other = page();
            other[at] ^= 0x80;
            assert_eq!((common(&page(), &other), common(&page(), &other[..at])), (at, at));
        }
    }

    #[test]
    fn a_number_of_any_length_is_read_back() {
        for number in [0, 0x7f, 0x80, 0x3fff, 0x4000, 0xffff_ffff] {
            let mut bytes = Vec::new();
            put_number(&mut bytes, number);
            assert_eq!(take_number(&mut &bytes[..]), Some(number));
            assert_eq!(take_number(&mut &bytes[..bytes.len() - 1]), None);
        }
    }

    proptest! {
        #[test]
        fn a_splice_rebuilds_its_value(
            base in vec(0..3_u8, 0..300),
            edits in vec((0..300_usize, 0..40_usize, vec(0..3_u8, 0..40)), 0..4),
        ) {
            let mut value = base.clone();
            for (at, removed, new) in edits {
                value.splice(at.min(value.len())..(at + removed).min(value.len()), new);
            }
            let splice = splice(Splicing::Always, &base, &value).unwrap();
            prop_assert_eq!(apply(&splice, &base, usize::MAX), Some(value.into()));
        }

        #[test]
        fn noise_is_applied_or_refused(noise in vec(any::<u8>(), 0..40)) {
            let _ = apply(&noise, b"some base", 1_000);
        }
    }
}
