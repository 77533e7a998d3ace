//! What a repair has saved and what not, in numbers and in words.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::head::Kind;
use crate::open_collection::rules::Fate;

/// The counts of one repair. All but `kept` and `missing_pages` count entries of the tree.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Report {
    kind: Kind,
    /// By the old root.
    pub(super) counted: u64,
    /// In old leaves.
    pub(super) read: u64,
    /// The elements that it has in the end, as a client counts them.
    pub(super) kept: u64,
    pub(super) missing_pages: u64,
    /// Taken from leaves that the old tree did not name.
    pub(super) strays: u64,
    dropped: u64,
    reset: u64,
}

impl Report {
    pub(super) fn new(kind: Kind, counted: u64) -> Self {
        Self { kind, counted, read: 0, kept: 0, missing_pages: 0, strays: 0, dropped: 0, reset: 0 }
    }

    pub(super) fn count(&mut self, fate: Fate) {
        match fate {
            Fate::Kept | Fate::Skipped => {}
            Fate::Dropped => self.dropped += 1,
            Fate::Reset => self.reset += 1,
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, counted, read, kept, missing_pages, strays, dropped, reset } = *self;
        let (elements, lost) = match kind {
            Kind::List => ("elements", counted.saturating_sub(kept)),
            Kind::Hash => ("fields", counted.saturating_sub(kept)),
            Kind::Set => ("members", counted.saturating_sub(kept)),
            Kind::SortedSet => ("members", (counted / 2).saturating_sub(kept)),
            Kind::Stream => ("entries", counted.saturating_sub(read)),
            Kind::Queue => ("messages", counted.saturating_sub(read)),
        };
        let (what_is_lost, what_is_dropped) = match kind {
            Kind::Stream => (
                "entries, groups, consumers or pending entries",
                "consumers or pending entries of lost groups",
            ),
            Kind::Queue => ("messages or records of their states", "states of lost messages"),
            Kind::List | Kind::Hash | Kind::Set | Kind::SortedSet => {
                (elements, "unreadable entries")
            }
        };
        let place = if kind == Kind::List { ", now at its end" } else { "" };
        write!(f, "{elements} saved: {kept}")?;
        let counts = [
            (lost, format!("{what_is_lost} lost, at least")),
            (missing_pages, "pages missing".to_owned()),
            (strays, format!("entries taken from pages outside the tree{place}")),
            (dropped, format!("{what_is_dropped} dropped")),
            (reset, "messages made ready, without key, priority or delay".to_owned()),
        ];
        for (count, what) in counts.iter().filter(|(count, _)| *count > 0) {
            write!(f, "; {what}: {count}")?;
        }
        if kept == 0 && !kind.may_be_empty() { write!(f, "; the key is deleted") } else { Ok(()) }
    }
}
