//! The pages that a command has read or written.

use ahash::{AHashMap, RandomState};

use crate::head::page::Page;

/// So many slots are searched without the index. A command that goes down once needs no more, and so builds none.
const UNINDEXED_SLOTS: usize = 4;
/// An index begins with room for the pages of a usual pipeline, since growing it hashes all of them again.
const INDEXED_SLOTS_MIN: usize = 64;

/// Pages by their numbers. A number keeps its slot, so a cursor returns to a page without a search.
pub(super) struct Held {
    slots: Vec<Slot>,
    index: AHashMap<u64, SlotId>,
    len: usize,
}

/// Where a page is held.
#[derive(Clone, Copy)]
pub(super) struct SlotId(usize);

struct Slot {
    number: u64,
    /// `None` while it is taken out, and once it is freed.
    page: Option<Page>,
    has_changed: bool,
}

const IS_HELD: &str = "the pages on a cursor's way are held";

impl Held {
    #[inline]
    pub fn new() -> Self {
        let index = AHashMap::with_hasher(RandomState::with_seeds(1, 2, 3, 4));
        Self { slots: Vec::new(), index, len: 0 }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    /// Where the page of this number is, if it is held.
    #[inline]
    pub fn find(&self, number: u64) -> Option<SlotId> {
        self.slot_of(number).filter(|it| self.slots[it.0].page.is_some())
    }

    #[inline]
    pub fn page(&self, slot: SlotId) -> &Page {
        self.slots[slot.0].page.as_ref().expect(IS_HELD)
    }

    /// The page then counts as changed.
    #[inline]
    pub fn page_mut(&mut self, slot: SlotId) -> &mut Page {
        let Slot { page, has_changed, .. } = &mut self.slots[slot.0];
        *has_changed = true;
        page.as_mut().expect(IS_HELD)
    }

    /// Holds a page, with whether it has changed, in place of any other of this number.
    #[inline]
    pub fn insert(&mut self, number: u64, (page, has_changed): (Page, bool)) -> SlotId {
        let next = SlotId(self.slots.len());
        let id = match self.slots.len() < UNINDEXED_SLOTS {
            true => self.slot_of(number).unwrap_or(next),
            false => {
                if self.index.is_empty() {
                    self.slots.reserve(INDEXED_SLOTS_MIN);
                    self.index.reserve(INDEXED_SLOTS_MIN);
                    self.index.extend(self.slots.iter().map(|it| it.number).zip((0..).map(SlotId)));
                }
                *self.index.entry(number).or_insert(next)
            }
        };
        let new = Slot { number, page: Some(page), has_changed };
        match self.slots.get_mut(id.0) {
            Some(slot) => self.len -= usize::from(std::mem::replace(slot, new).page.is_some()),
            None => self.slots.push(new),
        }
        self.len += 1;
        id
    }

    /// Takes a page out, with whether it has changed.
    pub fn remove(&mut self, number: u64) -> Option<(Page, bool)> {
        let id = self.slot_of(number)?;
        let slot = &mut self.slots[id.0];
        let page = slot.page.take()?;
        self.len -= 1;
        Some((page, slot.has_changed))
    }

    /// The pages that have changed, in the order of their numbers.
    pub fn into_changed(mut self) -> impl Iterator<Item = (u64, Page)> {
        let changed = self.slots.iter().enumerate().filter(|(_, it)| it.has_changed);
        let mut order = Vec::with_capacity(self.len);
        order.extend(changed.map(|(at, it)| (it.number, at)));
        order.sort_unstable_by_key(|(number, _)| *number);
        order
            .into_iter()
            .filter_map(move |(number, at)| Some((number, self.slots[at].page.take()?)))
    }

    #[inline]
    fn slot_of(&self, number: u64) -> Option<SlotId> {
        match self.index.is_empty() {
            true => self.slots.iter().position(|it| it.number == number).map(SlotId),
            false => self.index.get(&number).copied(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_is_a_map_from_numbers_to_pages(
            steps in prop::collection::vec((0_u64..9, any::<Option<(u8, bool)>>()), 0..40),
        ) {
            let (mut held, mut model) = (Held::new(), BTreeMap::new());
            for (number, page) in steps {
                match page.map(|(height, has_changed)| (Page::empty(height), has_changed)) {
                    Some(page) => _ = (held.insert(number, page.clone()), model.insert(number, page)),
                    None => assert_eq!(held.remove(number), model.remove(&number)),
                }
                assert_eq!(held.find(number).map(|it| held.page(it)), model.get(&number).map(|it| &it.0));
                assert_eq!(held.len(), model.len());
            }
            let changed = model.into_iter().filter(|(_, it)| it.1).map(|(number, it)| (number, it.0));
            assert!(held.into_changed().eq(changed));
        }
    }
}
