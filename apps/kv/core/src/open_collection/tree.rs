//! A B-tree whose branches count their entries. So an entry is found by its key, or by its **rank**: the number of
//! entries before it. A list uses only ranks, and leaves all keys empty.
//!
//! Pages are split when full and freed when empty, and never merged. At worst each entry has a page of its own.
//!
//! A new proposer may run a command on pages of different ages, before it learns that and runs it again. So
//! anything inconsistent is an error here, and never a panic.

mod cursor;
mod descent;
mod held;
mod prefetch;

use std::ops::{ControlFlow, Range};

use crate::head::CollectionError;
use crate::head::CollectionError::Damaged;
use crate::head::Id;
use crate::head::page::{LEAF_BYTES_MAX, Page, Weight};
use crate::steps;
use cursor::Cursor;
use held::Held;

/// An evicted page is loaded with its siblings up to this size. In a larger tree, the first way down is loaded alone.
pub(crate) const PREFETCHED_BYTES_MAX: u64 = 64 << 10;
/// What an entry that was read takes besides its bytes.
const ENTRY_OVERHEAD_BYTES: u64 = 16;

type Result<T> = std::result::Result<T, CollectionError>;

/// A key and a value.
#[doc(hidden)]
pub type Entry = (Vec<u8>, Vec<u8>);

/// Takes the entries of a walk, and says whether to go on.
type Visit<'v> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'v;

/// Where pages are read.
pub(crate) trait Source {
    /// If the page must be loaded from a disk, so are `others`.
    fn page(&self, id: &Id, number: u64, others: &mut dyn Iterator<Item = u64>) -> Option<Vec<u8>>;

    /// Whether some pages may be on a disk only.
    fn has_evicted(&self) -> bool;

    /// Loads those of these pages that are evicted, all at once.
    fn prefetch(&self, id: &Id, numbers: &[u64]);

    /// Counts a command's [work](crate::steps). A source that serves no command need not.
    fn charge(&self, _steps: u64) {}

    /// Matches a glob, and counts that.
    fn matches(&self, pattern: &[u8], text: &[u8]) -> bool {
        crate::glob::matches(pattern, text)
    }

    /// How many bytes of entries one command may collect.
    fn read_bytes_max(&self) -> u64;
}

/// Ordered entries. After an error it must be dropped.
pub(crate) struct Tree<'s> {
    root: Page,
    len: u64,
    pages: Pages<'s>,
}

/// The pages below a root, as one command sees them.
struct Pages<'s> {
    reader: Reader<'s>,
    held: Held,
    /// Stored pages that are no longer needed.
    freed: Vec<u64>,
    /// The numbers that this command has given out.
    new: Range<u64>,
}

/// Reads the stored pages of a tree.
struct Reader<'s> {
    source: &'s dyn Source,
    id: Id,
    /// How many more pages are read without their siblings. One way down needs none of those.
    lone_reads: u8,
    /// What a command begins with.
    lone_reads_max: u8,
    /// How many pages this command has read.
    reads: u32,
}

/// What a command has done to a tree.
pub(crate) struct Writes {
    pub root: Page,
    /// In the order of their numbers. `None` deletes a page.
    pub pages: Vec<(u64, Option<Page>)>,
    pub next_number: u64,
}

/// A place among the entries.
#[derive(Clone, Copy)]
enum At<'k> {
    Key(&'k [u8]),
    Rank(u64),
}

/// An entry to be written.
#[derive(Clone, Copy)]
struct Write<'w> {
    key: &'w [u8],
    value: &'w [u8],
    /// Whether it takes the place of an entry that is there.
    replaces: bool,
}

impl<'s> Tree<'s> {
    /// The tree under `root`. `pages` has its id and its next free number, if it has pages.
    pub(crate) fn new(source: &'s dyn Source, root: Page, pages: Option<(Id, u64)>) -> Self {
        let (id, next) = pages.unwrap_or((Id::default(), 1));
        let Weight { count, bytes } = root.weight();
        let lone_reads = if bytes <= PREFETCHED_BYTES_MAX { 0 } else { root.height() };
        let pages = Pages {
            reader: Reader { source, id, lone_reads, lone_reads_max: lone_reads, reads: 0 },
            held: Held::new(),
            freed: Vec::new(),
            new: next..next,
        };
        Self { len: count, root, pages }
    }

    /// The same tree, reading from `source`, which must have the same pages.
    pub(crate) fn reading_from(self, source: &dyn Source) -> Tree<'_> {
        let Self { root, len, pages: Pages { reader, held, freed, new } } = self;
        let Reader { id, lone_reads, lone_reads_max, reads, .. } = reader;
        let reader = Reader { source, id, lone_reads, lone_reads_max, reads };
        Tree { root, len, pages: Pages { reader, held, freed, new } }
    }

    /// Lets the next way down load its pages without their siblings, as the first does.
    pub(crate) fn renew_lone_reads(&mut self) {
        self.pages.reader.lone_reads = self.pages.reader.lone_reads_max;
    }

    pub fn len(&self) -> u64 {
        self.len
    }

    /// How many pages this command has read.
    pub fn reads(&self) -> u32 {
        self.pages.reader.reads
    }

    /// The place of `key`, at which its entry is read, written or removed.
    #[inline(always)]
    pub fn find<'t>(&'t mut self, key: &'t [u8]) -> Result<Cursor<'t, 's>> {
        Cursor::new(self, At::Key(key))
    }

    /// The number of entries with lower keys.
    pub fn rank(&mut self, key: &[u8]) -> Result<u64> {
        Ok(self.find(key)?.rank())
    }

    /// The ranks of the keys that begin with `prefix`, which has a byte below 255.
    pub fn ranks_of(&mut self, prefix: &[u8]) -> Result<Range<u64>> {
        let last =
            prefix.iter().rposition(|byte| *byte < u8::MAX).expect("prefixes begin with a letter");
        let mut after = prefix[..=last].to_vec();
        after[last] += 1;
        let start = self.rank(prefix)?;
        Ok(start..self.rank(&after)?.max(start))
    }

    pub fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.find(key)?.value().map(<[u8]>::to_vec))
    }

    pub fn contains(&mut self, key: &[u8]) -> Result<bool> {
        Ok(self.find(key)?.value().is_some())
    }

    /// The entry of this rank, which must exist.
    pub fn at(&mut self, rank: u64) -> Result<Entry> {
        self.entries(rank..rank.saturating_add(1))?.pop().ok_or(Damaged)
    }

    /// The first entry whose key begins with `prefix`.
    pub fn first_of(&mut self, prefix: &[u8]) -> Result<Option<Entry>> {
        let rank = self.rank(prefix)?;
        Ok(self.entries(rank..rank + 1)?.pop().filter(|(key, _)| key.starts_with(prefix)))
    }

    /// The same without its value, which may be large.
    pub fn first_key_of(&mut self, prefix: &[u8]) -> Result<Option<Vec<u8>>> {
        let (rank, mut first) = (self.rank(prefix)?, None);
        self.walk(rank..rank + 1, false, |key, _| {
            first = key.starts_with(prefix).then(|| key.to_vec());
            ControlFlow::Break(())
        })?;
        Ok(first)
    }

    /// Counts [work](crate::steps) that a command does with its entries.
    pub fn charge(&self, steps: u64) {
        self.pages.reader.source.charge(steps);
    }

    /// Whether `text` matches a client's glob.
    pub fn matches(&self, pattern: &[u8], text: &[u8]) -> bool {
        self.pages.reader.source.matches(pattern, text)
    }

    /// Checks that a command may collect so many bytes.
    pub fn check_read(&self, bytes: u64) -> Result<()> {
        let bytes_max = self.pages.reader.source.read_bytes_max();
        if bytes > bytes_max { Err(CollectionError::ReadsTooMuch(bytes_max)) } else { Ok(()) }
    }

    /// The first of these ranks, up to the one at which they have a quarter of what a command may collect.
    pub fn fitting(&mut self, ranks: Range<u64>) -> Result<Range<u64>> {
        let (mut room, mut end) = (self.pages.reader.source.read_bytes_max() / 4, ranks.start);
        self.walk(ranks.clone(), false, |key, value| {
            (room, end) = (room.saturating_sub(size(key, value)), end + 1);
            if room == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(ranks.start..end)
    }

    /// The entries of those of these ranks that exist.
    pub fn entries(&mut self, ranks: Range<u64>) -> Result<Vec<Entry>> {
        let (bytes_max, mut bytes) = (self.pages.reader.source.read_bytes_max(), 0);
        let (mut entries, source) = (Vec::new(), self.pages.reader.source);
        self.walk(ranks, false, |key, value| {
            source.charge(steps::entry(size(key, value)));
            bytes += size(key, value);
            entries.push((key.to_vec(), value.to_vec()));
            if bytes > bytes_max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        self.check_read(bytes).map(|()| entries)
    }

    /// Visits the entries of those of these ranks that exist, until told to stop.
    pub fn walk(
        &mut self,
        ranks: Range<u64>,
        is_backwards: bool,
        mut visit: impl FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<()> {
        match self.pages.reader.source.has_evicted() {
            true => self.walk_prefetching(ranks, is_backwards, &mut visit),
            false => self.pages.walk(&self.root, ranks, is_backwards, &mut visit).map(drop),
        }
    }

    /// Writes an entry. Returns whether its key is new.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<bool> {
        self.find(key)?.put(value)
    }

    /// Adds an entry without a key, so that it has this rank.
    pub fn insert_at(&mut self, rank: u64, value: &[u8]) -> Result<()> {
        Cursor::new(self, At::Rank(rank))?.insert(value)
    }

    /// Replaces an entry without a key.
    pub fn set_at(&mut self, rank: u64, value: &[u8]) -> Result<()> {
        Cursor::new(self, At::Rank(rank))?.put(value).map(drop)
    }

    /// Removes an entry. Returns whether there was one.
    pub fn remove(&mut self, key: &[u8]) -> Result<bool> {
        self.find(key)?.remove()
    }

    /// Removes the entries of these ranks. A leaf that goes as a whole is not read, and nor are most branches of a large range.
    pub fn remove_ranks(&mut self, ranks: Range<u64>) -> Result<()> {
        if ranks.is_empty() {
            return Ok(());
        }
        self.pages.remove(&mut self.root, ranks)?;
        self.len = self.root.weight().count;
        self.lower_root()
    }

    /// Makes the root the only child of a new one.
    fn raise_root(&mut self) -> Result<()> {
        let above = Page::empty(self.root.height().checked_add(1).ok_or(Damaged)?);
        let child = self.pages.add(std::mem::replace(&mut self.root, above));
        self.root.insert_child(1, b"", child);
        Ok(())
    }

    /// Replaces a root that has one child by that child, and one that has none by an empty leaf.
    fn lower_root(&mut self) -> Result<()> {
        while self.root.height() > 0 {
            match [0, 1].map(|at| self.root.entries().nth(at).map(|it| it.child())) {
                [None, _] => self.root = Page::empty(0),
                // A full leaf stays where it is, or it would move at each push and pop.
                [Some(only), None]
                    if self.root.height() > 1 || only.weight.bytes < LEAF_BYTES_MAX as u64 / 2 =>
                {
                    self.root = self.pages.take(only, &self.root)?.0;
                    self.pages.free(only.number);
                }
                _ => break,
            }
        }
        Ok(())
    }

    pub(crate) fn root(&self) -> &Page {
        &self.root
    }

    /// Puts another root in place of its own, and returns that. No page is freed.
    pub(crate) fn replace_root(&mut self, root: Page) -> Page {
        self.len = root.weight().count;
        std::mem::replace(&mut self.root, root)
    }

    /// Writes or deletes a page that is not under its root.
    pub(crate) fn overwrite(&mut self, number: u64, page: Option<Page>) {
        match page {
            Some(page) => _ = self.pages.held.insert(number, (page, true)),
            None => self.pages.free(number),
        }
    }

    pub(crate) fn into_writes(self) -> Writes {
        let Pages { held, freed, new, .. } = self.pages;
        let mut pages = Vec::with_capacity(held.len() + freed.len());
        pages.extend(held.into_changed().map(|(number, page)| (number, Some(page))));
        if !freed.is_empty() {
            pages.extend(freed.into_iter().map(|number| (number, None)));
            pages.sort_unstable_by_key(|(number, page)| (*number, page.is_none()));
        }
        Writes { root: self.root, pages, next_number: new.end }
    }
}

impl Write<'_> {
    /// About the size of the entry.
    fn bytes(self) -> usize {
        self.key.len() + self.value.len() + 4
    }
}

/// What an entry takes once it is read.
fn size(key: &[u8], value: &[u8]) -> u64 {
    (key.len() + value.len()) as u64 + ENTRY_OVERHEAD_BYTES
}

#[cfg(test)]
mod tests;
