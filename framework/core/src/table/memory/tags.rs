//! The tags of a block's records.
//!
//! A tag is 16 bits of its key's hash. Their low bytes are contiguous, so a search scans them all in a few
//! vector instructions. It then rarely touches any record but the right one, however similar the keys are.

use std::ops::Range;

use memchr::memchr;

use crate::table::memory::block::BLOCK_RECORDS_MAX;
use crate::table::tree::path_of;

/// Sixteen bits of a key's hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tag([u8; 2]);

/// A tag for each record. Those past the last record mean nothing.
#[derive(Clone, Copy)]
pub struct Tags {
    low: [u8; BLOCK_RECORDS_MAX],
    high: [u8; BLOCK_RECORDS_MAX],
}

impl Tag {
    /// The tag of this key.
    #[inline(always)]
    pub fn of(key: &[u8]) -> Self {
        Self::of_path(path_of(key))
    }

    /// The tag of the key with this path in the hash tree.
    #[inline]
    pub fn of_path(path: u64) -> Self {
        let [low, high, ..] = path.to_le_bytes();
        Self([low, high])
    }

    /// The lowest bits of that path.
    pub fn bits(self) -> u16 {
        u16::from_le_bytes(self.0)
    }
}

impl Tags {
    pub const NONE: Self = Self { low: [0; BLOCK_RECORDS_MAX], high: [0; BLOCK_RECORDS_MAX] };

    pub fn get(&self, at: usize) -> Tag {
        Tag([self.low[at], self.high[at]])
    }

    pub fn set(&mut self, at: usize, Tag([low, high]): Tag) {
        (self.low[at], self.high[at]) = (low, high);
    }

    /// Copies those in `range` to the place `to`.
    pub fn shift(&mut self, range: Range<usize>, to: usize) {
        self.low.copy_within(range.clone(), to);
        self.high.copy_within(range, to);
    }

    /// The first index with this tag for which `is_it` holds. That may lie beyond the last record.
    #[inline(always)]
    pub fn find(&self, Tag([low, high]): Tag, is_it: impl Fn(usize) -> bool) -> Option<usize> {
        let mut from = 0;
        loop {
            let at = from + memchr(low, &self.low[from..])?;
            if self.high[at] == high && is_it(at) {
                return Some(at);
            }
            from = at + 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_search_finds_each_place_of_a_tag(
            all in prop::collection::vec([0..3_u8, 0..2_u8].prop_map(Tag), 0..=BLOCK_RECORDS_MAX),
        ) {
            let mut tags = Tags::NONE;
            all.iter().enumerate().for_each(|(at, tag)| tags.set(at, *tag));
            for (at, tag) in all.iter().enumerate() {
                let first = all.iter().position(|other| other == tag);
                assert_eq!(tags.find(*tag, |_| true), first);
                assert_eq!(tags.find(*tag, |other| other == at), Some(at));
            }
        }
    }
}
