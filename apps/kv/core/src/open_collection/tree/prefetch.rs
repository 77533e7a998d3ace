//! Loads many evicted pages at once.
//!
//! A command that meets an evicted page starts again when that is loaded. One that needs many pages therefore asks
//! for them level by level. Otherwise its time would grow with the square of their number.

use std::ops::Range;

use super::descent::{Way, overlaps};
use super::{At, PREFETCHED_BYTES_MAX, Page, Pages, Result, Tree, Visit};

/// A walk is done in parts. Each is so many times larger than the one before, up to about so many bytes.
const GROWTH: u64 = 4;
const PART_BYTES_MAX: u64 = 16 << 20;

/// Entries that a command will need.
#[derive(Clone)]
enum Needed<'k> {
    Key(&'k [u8]),
    Ranks(Range<u64>),
}

impl Tree<'_> {
    /// Whether a command that looks for so many keys gains by [`Tree::prefetch`].
    pub fn is_worth_prefetching(&self, keys: usize) -> bool {
        keys > 1 && self.pages.reader.source.has_evicted()
    }

    /// Says that the command will look for these keys.
    pub fn prefetch(&mut self, keys: impl ExactSizeIterator<Item: AsRef<[u8]>>) -> Result<()> {
        if !self.is_worth_prefetching(keys.len()) {
            return Ok(());
        }
        let keys: Vec<_> = keys.collect();
        self.load(&Vec::from_iter(keys.iter().map(|key| Needed::Key(key.as_ref()))))
    }

    /// A walk may stop early, so its first part is small.
    pub(super) fn walk_prefetching(
        &mut self,
        ranks: Range<u64>,
        is_backwards: bool,
        visit: &mut Visit<'_>,
    ) -> Result<()> {
        let entry_bytes = (self.root.weight().bytes / self.len.max(1)).max(1);
        let (mut left, mut bytes) = (ranks.start..ranks.end.min(self.len), PREFETCHED_BYTES_MAX);
        while !left.is_empty() {
            let count = bytes.div_ceil(entry_bytes).min(left.end - left.start);
            let part;
            (part, left) = match is_backwards {
                true => (left.end - count..left.end, left.start..left.end - count),
                false => (left.start..left.start + count, left.start + count..left.end),
            };
            if bytes > PREFETCHED_BYTES_MAX {
                self.load(&[Needed::Ranks(part.clone())])?;
            }
            if self.pages.walk(&self.root, part, is_backwards, visit)?.is_break() {
                break;
            }
            bytes = (bytes * GROWTH).min(PART_BYTES_MAX);
        }
        Ok(())
    }

    fn load(&mut self, all: &[Needed<'_>]) -> Result<()> {
        for height in (0..self.root.height()).rev() {
            let mut numbers = Vec::new();
            for needed in all {
                self.pages.find_needed(&self.root, needed.clone(), height, &mut numbers)?;
            }
            numbers.sort_unstable();
            numbers.dedup();
            self.pages.reader.source.prefetch(&self.pages.reader.id, &numbers);
        }
        Ok(())
    }
}

impl Pages<'_> {
    /// Adds the numbers of the pages of this height on the way to what is needed.
    fn find_needed(
        &mut self,
        branch: &Page,
        needed: Needed<'_>,
        height: u8,
        numbers: &mut Vec<u64>,
    ) -> Result<()> {
        let ways = match needed {
            Needed::Key(key) => vec![(Way::find(branch, &mut At::Key(key))?.child, needed)],
            Needed::Ranks(ranks) => overlaps(branch, ranks)
                .into_iter()
                .map(|(child, ranks, _)| (child, Needed::Ranks(ranks)))
                .collect(),
        };
        for (child, needed) in ways {
            if branch.height() == height + 1 {
                numbers.push(child.number);
            } else {
                let below = self.take(child, branch)?;
                self.find_needed(&below.0, needed, height, numbers)?;
                self.held.insert(child.number, below);
            }
        }
        Ok(())
    }
}
