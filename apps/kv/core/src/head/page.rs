//! One node of a tree, worked on in its stored form.
//!
//! A page is its height (one byte, zero for a leaf) and its entries in order. An entry is the length of its key and
//! that of its value (LEB128), the key, and the value. In a branch, the value is a [`Child`]. The key is then a lower
//! bound on the child's keys, and above all keys of the child before. That of the first child is never looked at.

use std::cmp::Ordering;
use std::ops::Range;

/// A leaf with several entries has at most this size, and this many entries.
pub(crate) const LEAF_BYTES_MAX: usize = 2_048;
const LEAF_ENTRIES_MAX: u64 = 128;
/// A branch of this size is split, unless it has few children.
const BRANCH_BYTES_MAX: usize = 1_024;
const BRANCH_ENTRIES_MIN: usize = 4;
/// The size of a stored [`Child`].
const CHILD_BYTES: u8 = 24;

/// A page. Bytes that are no entry end it, so a damaged one makes nothing panic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Page(Vec<u8>);

/// An entry, and where it lies in its page.
#[derive(Clone, Debug)]
pub(crate) struct Entry<'p> {
    pub key: &'p [u8],
    pub value: &'p [u8],
    pub span: Range<usize>,
}

/// How much lies in the leaves at or below a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Weight {
    pub count: u64,
    pub bytes: u64,
}

/// What a branch knows of a page below it. It is stored as three numbers of eight bytes, big-endian.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Child {
    pub number: u64,
    pub weight: Weight,
}

impl Page {
    pub fn empty(height: u8) -> Self {
        Self(vec![height])
    }

    /// A leaf with one entry.
    pub fn leaf(key: &[u8], value: &[u8]) -> Self {
        let mut page = Self::empty(0);
        page.replace(1..1, key, value);
        page
    }

    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    pub fn height(&self) -> u8 {
        self.0.first().copied().unwrap_or(0)
    }

    pub fn is_empty(&self) -> bool {
        self.0.len() <= 1
    }

    /// Where its entries end.
    pub fn end(&self) -> usize {
        self.0.len()
    }

    #[inline]
    pub fn entries(&self) -> Entries<'_> {
        Entries { rest: self.0.get(1..).unwrap_or_default(), end: self.end() }
    }

    /// Where `key` belongs in a leaf, and the entry there if it has that key.
    #[inline(always)]
    pub fn search(&self, key: &[u8]) -> (usize, Option<Entry<'_>>) {
        let (mut entries, bound) = (self.entries(), first_word(key));
        loop {
            entries.pass_below(bound);
            let start = self.end() - entries.rest.len();
            let Some(entry) = entries.next() else { return (start, None) };
            match entry.key.cmp(key) {
                Ordering::Less => {}
                Ordering::Equal => return (start, Some(entry)),
                Ordering::Greater => return (start, None),
            }
        }
    }

    /// The entry of a branch under which `key` belongs.
    #[inline(always)]
    pub fn entry_above(&self, key: &[u8]) -> Option<Entry<'_>> {
        let (mut entries, bound) = (self.entries(), first_word(key));
        let mut chosen = entries.rest;
        entries.next()?;
        loop {
            chosen = entries.pass_below(bound).unwrap_or(chosen);
            let next = entries.rest;
            if entries.next().is_none_or(|entry| entry.key > key) {
                return Entries { rest: chosen, ..entries }.next();
            }
            chosen = next;
        }
    }

    /// Whether all its bytes are entries, and those of a branch name pages that hold something.
    pub fn is_well_formed(&self) -> bool {
        let is_child = |it: Entry<'_>| it.child().number > 0 && it.child().weight.count > 0;
        self.entries().last().map_or(1, |it| it.span.end) == self.end()
            && (self.height() == 0 || !self.is_empty() && self.entries().all(is_child))
    }

    /// Whether it has this weight. The entries of a leaf are not counted, since every command asks this.
    pub fn has_size(&self, weight: Weight) -> bool {
        match self.height() {
            0 => self.end() as u64 - 1 == weight.bytes,
            _ => self.weight() == weight,
        }
    }

    pub fn weight(&self) -> Weight {
        if self.height() == 0 {
            let bytes = self.end().saturating_sub(1) as u64;
            return Weight { count: self.entries().count() as u64, bytes };
        }
        let add = |sum: Weight, more: Weight| Weight {
            count: sum.count.saturating_add(more.count),
            bytes: sum.bytes.saturating_add(more.bytes),
        };
        // Each branch that is read is weighed, so the usual entries are not taken apart.
        let (mut sum, mut rest) = (Weight::default(), self.entries().rest);
        while let [key @ ..0x80, CHILD_BYTES, entry @ ..] = rest
            && let Some(value) = entry.get(usize::from(*key)..)
            && let Some((value, after)) = value.split_first_chunk::<{ CHILD_BYTES as usize }>()
        {
            (sum, rest) = (add(sum, Child::decode(value).weight), after);
        }
        Entries { rest, end: self.end() }.map(|it| it.child().weight).fold(sum, add)
    }

    /// Puts an entry in place of `span`, and returns its own.
    pub fn replace(&mut self, span: Range<usize>, key: &[u8], value: &[u8]) -> Range<usize> {
        let mut lengths = [0; 20];
        let lengths = postcard::to_slice(&(key.len(), value.len()), &mut lengths);
        let parts = [&*lengths.expect("two numbers fit"), key, value];
        let (end, old_size) =
            (span.start + parts.map(<[u8]>::len).iter().sum::<usize>(), self.end());
        let size = old_size - span.end + end;
        if size != old_size {
            self.0.resize(size.max(old_size), 0);
            self.0.copy_within(span.end..old_size, end);
            self.0.truncate(size);
        }
        parts.iter().fold(span.start, |at, part| {
            self.0[at..at + part.len()].copy_from_slice(part);
            at + part.len()
        });
        span.start..end
    }

    /// Puts a branch's entry for `child` at `at`, and returns its end.
    pub fn insert_child(&mut self, at: usize, key: &[u8], child: Child) -> usize {
        self.replace(at..at, key, child.encode().as_flattened()).end
    }

    /// Changes the child in the entry that ends at `end`.
    pub fn set_child(&mut self, end: usize, child: Child) {
        let encoded = child.encode();
        self.0[end - size_of_val(&encoded)..end].copy_from_slice(encoded.as_flattened());
    }

    pub fn remove(&mut self, span: Range<usize>) {
        self.0.drain(span);
    }

    /// Whether it would have to be split with another entry of this size. A leaf has `count` entries.
    pub fn is_full(&self, count: u64, more_bytes: usize) -> bool {
        match self.height() {
            0 => {
                count > 0 && (self.end() + more_bytes > LEAF_BYTES_MAX || count >= LEAF_ENTRIES_MAX)
            }
            _ => {
                self.end() > BRANCH_BYTES_MAX
                    && self.entries().nth(BRANCH_ENTRIES_MIN - 1).is_some()
            }
        }
    }

    /// Cuts a page that is too large, and returns the later pieces. `newest` is the entry that was last written.
    pub fn split(&mut self, newest: Range<usize>) -> Vec<Self> {
        let starts = || self.entries().skip(1).map(|it| it.span.start);
        let mut cuts = match self.height() {
            0 if newest.len() > LEAF_BYTES_MAX / 2 => vec![newest.start, newest.end],
            0 => starts().min_by_key(|at| at.abs_diff(self.end() / 2)).into_iter().collect(),
            _ => starts().nth(starts().count().saturating_sub(1) / 2).into_iter().collect(),
        };
        cuts.retain(|at| (2..self.end()).contains(at));
        let height = [self.height()];
        let piece = |at| Self([&height[..], &self.0.split_off(at)].concat());
        let mut pieces: Vec<_> = cuts.into_iter().rev().map(piece).collect();
        pieces.reverse();
        pieces
    }

    /// The shortest key that parts it from the page `before` it.
    pub fn separator(&self, before: &Self) -> Vec<u8> {
        let first = self.entries().next().map_or(&[][..], |it| it.key);
        let last = before.entries().last().filter(|_| self.height() == 0);
        let shared =
            last.map(|last| first.iter().zip(last.key).take_while(|(a, b)| a == b).count());
        first[..shared.map_or(first.len(), |shared| first.len().min(shared + 1))].to_vec()
    }
}

/// The entries in the rest of a page, which has `end` bytes in all.
pub(crate) struct Entries<'p> {
    rest: &'p [u8],
    end: usize,
}

impl<'p> Entries<'p> {
    /// Passes the entries whose first eight bytes show that their keys are below any that begins with `bound`. That
    /// decides most comparisons. After a shorter key come other bytes, which can only make it seem higher.
    ///
    /// Returns the bytes from the last of those entries on.
    #[inline(always)]
    fn pass_below(&mut self, bound: u64) -> Option<&'p [u8]> {
        let (bytes, mut last, mut start) = (self.rest, 0, 0);
        let mut front = bytes.first_chunk::<10>()?;
        let start_max = bytes.len() - front.len();
        // An entry is passed only if ten bytes follow it. So one check serves both it and the next.
        while let &[key, value, word @ ..] = front
            && key | value < 0x80
            && u64::from_be_bytes(word) < bound
            && let end = start + 2 + usize::from(key) + usize::from(value)
            && end <= start_max
            && let Some(next) = bytes[end..].first_chunk()
        {
            (last, start, front) = (start, end, next);
        }
        self.rest = &bytes[start..];
        (start > 0).then(|| &bytes[last..])
    }
}

/// The first eight bytes of `key` as a number. A shorter key is filled up with zeros.
#[inline]
fn first_word(key: &[u8]) -> u64 {
    match key.first_chunk() {
        Some(word) => u64::from_be_bytes(*word),
        None => key.iter().zip(1..).map(|(byte, count)| u64::from(*byte) << (64 - 8 * count)).sum(),
    }
}

impl<'p> Iterator for Entries<'p> {
    type Item = Entry<'p>;

    /// Most callers need only a part of each entry.
    #[inline(always)]
    fn next(&mut self) -> Option<Entry<'p>> {
        let (key_bytes, value_bytes, rest) = match *self.rest {
            [key, value, ref rest @ ..] if key | value < 0x80 => (key.into(), value.into(), rest),
            _ => long_lengths(self.rest)?,
        };
        let (entry, rest) = rest.split_at_checked(key_bytes + value_bytes)?;
        let (key, value) = entry.split_at(key_bytes);
        let span = self.end - self.rest.len()..self.end - rest.len();
        self.rest = rest;
        Some(Entry { key, value, span })
    }
}

/// The two lengths at the start of `bytes`, and what follows them.
#[cold]
#[inline(never)]
fn long_lengths(mut bytes: &[u8]) -> Option<(usize, usize, &[u8])> {
    let mut length = || {
        let mut length = 0;
        for shift in [0, 7, 14, 21, 28] {
            let byte = *bytes.split_off_first()?;
            length |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(length);
            }
        }
        None
    };
    Some((length()?, length()?, bytes))
}

impl From<Vec<u8>> for Page {
    fn from(bytes: Vec<u8>) -> Self {
        if bytes.is_empty() { Self::empty(0) } else { Self(bytes) }
    }
}

impl Entry<'_> {
    /// The value of a branch's entry. A damaged one has the number zero, which no page has.
    #[inline]
    pub fn child(&self) -> Child {
        Child::decode(self.value)
    }
}

impl Child {
    #[inline(always)]
    fn decode(value: &[u8]) -> Self {
        match value.as_chunks() {
            ([number, count, bytes], []) => {
                let (count, bytes) = (u64::from_be_bytes(*count), u64::from_be_bytes(*bytes));
                Self { number: u64::from_be_bytes(*number), weight: Weight { count, bytes } }
            }
            _ => Self::default(),
        }
    }

    /// The same child when so many entries and bytes have been added below it.
    pub fn grown(self, count: i64, bytes: i64) -> Self {
        let count = self.weight.count.saturating_add_signed(count);
        let bytes = self.weight.bytes.saturating_add_signed(bytes);
        Self { weight: Weight { count, bytes }, ..self }
    }

    fn encode(self) -> [[u8; 8]; 3] {
        [self.number, self.weight.count, self.weight.bytes].map(u64::to_be_bytes)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Keys that often begin alike, and are shorter or longer than eight bytes.
    fn key() -> impl Strategy<Value = Vec<u8>> {
        let end = prop::collection::vec(prop::sample::select(&[0, 1, 0xff][..]), 0..5);
        (prop::sample::select(&[0, 5, 8, 130][..]), end)
            .prop_map(|(shared, end)| [vec![1; shared], end].concat())
    }

    /// Pages of which most are in order, and some have a wrong byte or are cut short.
    fn page() -> impl Strategy<Value = Page> {
        let entries = prop::collection::btree_map(key(), key(), 0..20);
        (entries, 1_usize..2_000, any::<u8>(), 1_usize..4_000).prop_map(|(all, at, byte, end)| {
            let mut page = Page::empty(0);
            for (key, value) in all {
                page.replace(page.end()..page.end(), &key, &value);
            }
            page.0.get_mut(at).into_iter().for_each(|it| *it = byte);
            page.0.truncate(end);
            page
        })
    }

    fn config() -> ProptestConfig {
        let rng_seed = proptest::test_runner::RngSeed::Fixed(7);
        ProptestConfig { cases: 2_000, rng_seed, ..ProptestConfig::default() }
    }

    proptest! {
        #![proptest_config(config())]

        #[test]
        fn a_search_ends_where_comparing_each_whole_key_would(page in page(), key in key()) {
            let below = Vec::from_iter(page.entries().take_while(|it| *it.key < *key));
            let equal = page.entries().nth(below.len()).filter(|it| it.key == key);
            let (start, found) = page.search(&key);
            assert_eq!(start, below.last().map_or(1, |it| it.span.end));
            assert_eq!(found.map(|it| it.span), equal.map(|it| it.span));
        }

        #[test]
        fn a_key_belongs_under_the_entry_before_the_first_higher_one(page in page(), key in key()) {
            let passed = page.entries().skip(1).take_while(|it| *it.key <= *key).count();
            let wanted = page.entries().nth(passed);
            assert_eq!(page.entry_above(&key).map(|it| it.span), wanted.map(|it| it.span));
        }
    }
}
