//! Checks a collection for **damage**: pages that are missing, or of different histories.
//!
//! A check is a series of steps of bounded size, and clients may write between them. So a step judges only what it
//! sees itself: the pages on its way (`check/walk.rs`), and whether their entries follow the [`Rules`] of their kind.
//!
//! Pages carry no checksum of their children. A leaf of another age passes if it has the same number of entries and
//! bytes, its keys are within its bounds, and no other entry contradicts it.

mod replica;
mod walk;

use std::ops::ControlFlow;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

#[doc(hidden)]
pub use replica::damage_of_lone_head;
pub use replica::damaged_keys;

use super::repair::Rebuild;
use super::rules;
use crate::head::page::Page;
use crate::head::{Head, Kind};
use crate::open_collection::entries::{ListMeta, decode};
use crate::open_collection::rules::Damage;
use crate::open_collection::rules::Rules;
use crate::open_collection::tree::{Entry, Source, Tree};
use walk::{Start, Walk};

/// A step ends when it has so many entries, or has read so many bytes for them.
const STEP_ENTRIES: usize = 1_000;
const STEP_BYTES: usize = 256 << 10;

/// Where a check goes on. The default is its beginning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Cursor {
    /// The lowest key that is not checked yet.
    key: Vec<u8>,
    /// In a list, the next [place](ListMeta).
    place: Option<i64>,
    /// The hash of the head, and the sum of [`Rules::share`] so far. `None` once the head has changed.
    sum: Option<(u64, u64)>,
}

/// A collection as it is stored.
#[derive(Clone, Copy)]
pub(super) struct Stored<'s> {
    pub source: &'s dyn Source,
    pub database: u8,
    pub key: &'s [u8],
    /// The value of its head.
    pub head: &'s [u8],
}

impl Stored<'_> {
    /// Checks all of it at once.
    pub fn check_all(self) -> Result<(), Damage> {
        let mut next = Some(Cursor::default());
        while let Some(cursor) = next {
            next = self.check(&cursor)?;
        }
        Ok(())
    }

    /// Does one step. Returns where the check goes on; `None` at its end.
    pub fn check(self, from: &Cursor) -> Result<Option<Cursor>, Damage> {
        let (head, root) = Head::read(self.head).or(Err(Damage::Head))?;
        let root = Page::from(root.to_vec());
        if Rebuild::behind(&root).is_some() {
            return Err(Damage::Repairing);
        }
        if head.loading.is_some() {
            return Err(Damage::Loading);
        }
        let rules = rules::of(&head).or(Err(Damage::Head))?;
        self.check_anchor(&head)?;
        let first = match head.kind {
            Kind::List => head.meta::<ListMeta>().or(Err(Damage::Head))?.first,
            _ => 0,
        };
        let start = match head.kind {
            Kind::List => Start::Rank(
                from.place.map_or(0, |at| at.wrapping_sub(first).max(0).cast_unsigned()),
            ),
            _ => Start::Key(&from.key),
        };
        let (mut entries, mut bytes, mut next) = (Vec::<Entry>::new(), 0, None);
        Walk::new(self.source, head.pages, start).run(&root, &mut |rank, key, value| {
            if let Some((last, _)) = entries.last()
                && (entries.len() >= STEP_ENTRIES || bytes >= STEP_BYTES)
            {
                let shared = key.iter().zip(last).take_while(|(one, other)| one == other).count();
                next = Some((key[..key.len().min(shared + 1)].to_vec(), rank));
                return ControlFlow::Break(());
            }
            bytes += key.len() + value.len() + rules.related_bytes(key, value);
            entries.push((key.to_vec(), value.to_vec()));
            ControlFlow::Continue(())
        })?;
        let mut tree = Tree::new(self.source, root, head.pages);
        check_entries(&*rules, &mut tree, &entries)?;

        let hash = xxh3_64(self.head);
        let before = if *from == Cursor::default() { Some((hash, 0)) } else { from.sum };
        let more: u64 = entries.iter().map(|(key, value)| rules.share(key, value)).sum();
        let sum = before.filter(|it| it.0 == hash).map(|(_, sum)| sum.saturating_add(more));
        let Some((key, rank)) = next else {
            return rules.check_totals(&mut tree, sum).map(|()| None);
        };
        let place = Some(first.wrapping_add_unsigned(rank));
        Ok(Some(Cursor { key, place, sum: sum.map(|sum| (hash, sum)) }))
    }

    /// Without its anchor, the sweep takes the pages for orphans.
    fn check_anchor(self, head: &Head) -> Result<(), Damage> {
        let Some((id, _)) = head.pages else { return Ok(()) };
        let anchor = self.source.page(&id, 0, &mut std::iter::empty()).ok_or(Damage::Anchor)?;
        let is_own = decode::<(u8, &[u8])>(&anchor) == Ok((self.database, self.key));
        if is_own { Ok(()) } else { Err(Damage::Anchor) }
    }
}

fn check_entries(rules: &dyn Rules, tree: &mut Tree<'_>, entries: &[Entry]) -> Result<(), Damage> {
    let related: Vec<_> = entries.iter().map(|(key, value)| rules.related(key, value)).collect();
    tree.prefetch(Vec::from_iter(related.iter().flatten()).into_iter())?;
    for ((key, value), related) in entries.iter().zip(&related) {
        let found: Vec<_> = related.iter().map(|key| tree.get(key)).collect::<Result<_, _>>()?;
        rules.check(key, value, &found)?;
    }
    Ok(())
}
