//! How a kind of collection states its invariants, for checks and repairs.

use thiserror::Error;

use super::Collection;
use super::entries::EntryKey;
use super::tree::Tree;
use crate::head::CollectionError;

/// The invariants of one kind. They hold after every command, so a step of a check can test them on its own entries.
pub(crate) trait Rules {
    /// The keys of the entries that must agree with this one. They are loaded together.
    fn related(&self, _key: &[u8], _value: &[u8]) -> Vec<EntryKey> {
        Vec::new()
    }

    /// The size of those entries, if it may be far more than that of this one.
    fn related_bytes(&self, _key: &[u8], _value: &[u8]) -> usize {
        0
    }

    /// Checks an entry against the values of its [related](Rules::related) ones.
    fn check(&self, key: &[u8], value: &[u8], related: &[Option<Vec<u8>>]) -> Result<(), Damage>;

    /// What an entry adds to a sum that the head keeps.
    fn share(&self, _key: &[u8], _value: &[u8]) -> u64 {
        0
    }

    /// Checks the counts of the whole. `sum` is that of all [shares](Rules::share), unless it was written meanwhile.
    fn check_totals(&self, _tree: &mut Tree<'_>, _sum: Option<u64>) -> Result<(), Damage> {
        Ok(())
    }

    /// Adds what an entry of an old leaf holds to the new tree. Of two entries with one key, the first stays.
    fn salvage(
        &self,
        new: &mut Collection<'_>,
        key: &[u8],
        value: &[u8],
    ) -> Result<Fate, CollectionError>;

    /// Makes an entry of the new tree of a stream or a queue agree with the others, once all are salvaged.
    fn settle(
        &self,
        _new: &mut Collection<'_>,
        _key: &[u8],
        _value: &[u8],
    ) -> Result<Fate, CollectionError> {
        Ok(Fate::Kept)
    }

    /// Makes the head agree with the new tree, whose shares have this sum. Returns its size, as a client counts it.
    fn finish(&self, new: &mut Collection<'_>, _sum: u64) -> Result<u64, CollectionError> {
        Ok(new.len())
    }
}

/// What a repair has done with an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Kept,
    /// The new tree has it already, or derives it from others.
    Skipped,
    /// It is unreadable, or what it belongs to is lost.
    Dropped,
    /// It is a message whose state is lost.
    Reset,
}

/// The first thing that a check has found wrong. Pages are named by their numbers, and the root has zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub(crate) enum Damage {
    #[error("its head is unreadable")]
    Head,
    #[error("its repair has not ended")]
    Repairing,
    #[error("its restore has not ended; run that again, or delete the key")]
    Loading,
    #[error("the record that ties its pages to its key is missing, or names another key")]
    Anchor,
    #[error("page {0} is missing")]
    Missing(u64),
    #[error("page {0} is unreadable")]
    Unreadable(u64),
    #[error("page {0} does not belong where the tree names it")]
    Misplaced(u64),
    #[error("the keys of page {0} are out of order, or outside its bounds")]
    Disordered(u64),
    #[error("page {page} has {found} entries, and its parent counts {counted}")]
    Count { page: u64, found: u64, counted: u64 },
    #[error("page {page} has {found} bytes, and its parent counts {counted}")]
    Bytes { page: u64, found: u64, counted: u64 },
    #[error("a page is missing, or does not match its parent")]
    LookUp,
    /// An entry breaks this one of the [`Rules`].
    #[error("{0}")]
    Rule(&'static str),
}

impl From<CollectionError> for Damage {
    fn from(_: CollectionError) -> Self {
        Self::LookUp
    }
}

/// Fails with `otherwise` unless the rule holds.
pub(crate) fn require(holds: bool, otherwise: &'static str) -> Result<(), Damage> {
    if holds { Ok(()) } else { Err(Damage::Rule(otherwise)) }
}

/// Adds an entry, unless there is one with its key.
pub(crate) fn add_new(
    tree: &mut Tree<'_>,
    key: &[u8],
    value: &[u8],
) -> Result<Fate, CollectionError> {
    if tree.contains(key)? { Ok(Fate::Skipped) } else { tree.put(key, value).map(|_| Fate::Kept) }
}
