//! The tags of a block's records.
//!
//! A tag is 16 bits of its key's hash. Their low bytes are contiguous, so a search scans them all in one cache line, eight at a
//! time. It then rarely touches any record but the right one, however similar the keys are.

use std::ops::Range;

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

    /// The first index with this tag for which `is_it` holds. It may be asked about a few others, also beyond `count`.
    #[inline(always)]
    pub fn find(&self, count: usize, tag: Tag, is_it: impl Fn(usize) -> bool) -> Option<usize> {
        const ONES: u64 = 0x0101_0101_0101_0101;
        let wanted = ONES * u64::from(tag.0[0]);
        let words = &self.low.as_chunks().0[..count.min(BLOCK_RECORDS_MAX).div_ceil(8)];
        let (mut next, mut marks) = (0, 0);
        loop {
            while marks == 0 {
                // That may mark a wrong one too, but misses none.
                let others = u64::from_le_bytes(*words.get(next)?) ^ wanted;
                (next, marks) = (next + 1, others.wrapping_sub(ONES) & !others & (ONES << 7));
            }
            let at = (next - 1) * 8 + marks.trailing_zeros() as usize / 8;
            if self.high.get(at) == Some(&tag.0[1]) && is_it(at) {
                return Some(at);
            }
            marks &= marks - 1;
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
                assert_eq!(tags.find(all.len(), *tag, |_| true), first);
                assert_eq!(tags.find(all.len(), *tag, |other| other == at), Some(at));
            }
        }
    }
}
