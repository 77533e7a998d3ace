//! Lists the keys of a namespace in bounded batches that may span partitions.
//!
//! A listing decides which page of which partition to fetch next. The caller fetches that page and
//! passes it in. The callers are `KvClient::keys` and `SCAN`.
//!
//! A page may end at any slot, but a listing must end where a cursor can be [shown](Cursor::shown):
//! between two groups of slots. A group that does not fit is left to the next listing. A group with
//! more keys than the limit is listed whole, so every listing makes progress.
//!
//! A [long key](crate::long_key) appears in a page in its shortened form. The listing reads the
//! values of such keys, one at a time, to recover the full keys.

use bytes::Bytes;
use peer_ring_core::key::Partitions;

use crate::app::{Action, Reply};
use crate::collection::Call;
use crate::cursor::Cursor;
use crate::head::Kind;
use crate::long_key::{name, stands_for_longer};
use crate::page::{Page, slot};

/// The maximum number of partitions that one listing visits. Bounds the time spent on empty ones.
const PARTITIONS_MAX: u32 = 1_024;

/// Bytes of keys after which a listing ends.
const BYTES_MAX: usize = 1024 * 1024;

/// A listing in progress.
#[derive(Clone, Debug)]
pub struct Listing {
    partitions: Partitions,
    start: Cursor,
    cursor: Option<Cursor>,
    limit: usize,
    keys: Vec<Bytes>,
    /// The stored forms of long keys whose full keys have not been read yet.
    unnamed: Vec<Bytes>,
    bytes: usize,
    looked_into: u32,
    /// The only type that is listed, if any. The inner `None` stands for strings.
    only: Option<Option<Kind>>,
}

/// A batch of keys, in no meaningful order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listed {
    /// The keys.
    pub keys: Vec<Bytes>,
    /// The cursor to resume from; `None` at the end.
    pub next: Option<Cursor>,
}

impl Listing {
    /// A listing of about `limit` keys, starting at `cursor`.
    #[must_use]
    pub fn new(partitions: Partitions, cursor: Cursor, limit: u32) -> Self {
        let start = cursor;
        let cursor = cursor.partition(partitions).map(|_| cursor);
        let limit = limit.max(1) as usize;
        let (keys, unnamed) = (Vec::new(), Vec::new());
        Self {
            partitions,
            start,
            cursor,
            limit,
            keys,
            unnamed,
            bytes: 0,
            looked_into: 0,
            only: None,
        }
    }

    /// The same for the keys that hold this kind of collection, or else strings.
    #[must_use]
    pub fn only(self, kind: Option<Kind>) -> Self {
        Self { only: Some(kind), ..self }
    }

    /// The next action to send, with its key in stored form; `None` when the listing is done. Pass
    /// the reply to [`Listing::answer`].
    #[must_use]
    pub fn next(&self) -> Option<Action> {
        if let Some(key) = self.unnamed.last() {
            return Some(Action::Get { key: key.clone() });
        }
        let cursor = self.cursor?;
        let missing = self.limit.saturating_sub(self.keys.len());
        let is_enough =
            missing == 0 || self.bytes >= BYTES_MAX || self.looked_into >= PARTITIONS_MAX;
        if is_enough && cursor == cursor.shown() {
            return None;
        }
        let missing = if missing == 0 { self.limit } else { missing };
        let at = self.partitions.start(cursor.partition(self.partitions)?).position();
        let limit = u32::try_from(missing).unwrap_or(u32::MAX);
        let from = cursor.slot();
        let of_kind = |kind| Action::Collection(Call::Keys { at, from, limit, kind }.into());
        Some(self.only.map_or(Action::Keys { at, from, limit }, of_kind))
    }

    /// Handles the reply to the last action. Returns the number of key bytes added, or `None` if
    /// the reply is of the wrong kind.
    pub fn answer(&mut self, reply: Reply) -> Option<usize> {
        let before = self.bytes;
        match reply {
            Reply::Keys(page) => self.take(page),
            Reply::Value(found) => {
                let kept = self.unnamed.pop()?;
                // A key that has disappeared in the meantime is not listed.
                if let Some(key) = found.and_then(|found| name(&kept, found.value)) {
                    self.bytes += key.len();
                    self.keys.push(key);
                }
            }
            Reply::Done { .. }
            | Reply::Count(_)
            | Reply::Changed(_)
            | Reply::Redis(_)
            | Reply::History(_)
            | Reply::Collection(_)
            | Reply::Publishing(_)
            | Reply::Causal(_)
            | Reply::Siblings(_)
            | Reply::Unmerged(_)
            | Reply::Rejected(_) => {
                return None;
            }
        }
        Some(self.bytes - before)
    }

    /// Adds the requested page.
    pub fn take(&mut self, mut page: Page) {
        self.looked_into += 1;
        let Some(from) = self.cursor else {
            return;
        };
        let end = from.after(page.next, self.partitions);
        self.cursor = match end.map(Cursor::shown) {
            Some(shown) if page.next.is_some() && shown > from => {
                while page.keys.pop_if(|key| slot(key) >= shown.slot()).is_some() {}
                Some(shown)
            }
            Some(_) | None => end,
        };
        let (unnamed, keys): (Vec<_>, Vec<_>) =
            page.keys.into_iter().partition(|key| stands_for_longer(key));
        self.bytes += keys.iter().map(Bytes::len).sum::<usize>();
        self.keys.extend(keys);
        self.unnamed = unnamed;
    }

    /// Whether the cursor has advanced, and all keys before it have been collected.
    #[must_use]
    pub fn has_moved(&self) -> bool {
        self.unnamed.is_empty() && self.cursor.is_none_or(|cursor| cursor.shown() > self.start)
    }

    /// As [`Listing::finish`], when the partitions are now of `generation`. If they have changed, pages
    /// may lack keys, so the cursor is their start.
    #[must_use]
    pub fn finish_under(self, generation: u32) -> Listed {
        let again = Some(self.start.under(generation)).filter(|it| *it != self.start);
        let Listed { keys, next } = self.finish();
        Listed { keys, next: again.or(next) }
    }

    /// The keys collected so far, and the cursor to resume from.
    #[must_use]
    pub fn finish(self) -> Listed {
        Listed { keys: self.keys, next: self.cursor.map(Cursor::shown) }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::page::{Lowest, SLOTS};

    /// Higher than the slot of any key in these tests.
    const BEHIND: u64 = SLOTS - (1 << 40);

    fn page(keys: &[&'static str], next: Option<u64>) -> Page {
        let keys = keys.iter().map(|key| Bytes::from_static(key.as_bytes())).collect();
        Page { keys, next }
    }

    #[test]
    fn goes_on_in_the_next_partition_until_there_are_enough_keys() {
        let mut listing = Listing::new(Partitions::new(4).unwrap(), Cursor::START, 3);
        listing.take(page(&["a", "b"], None));
        let Some(Action::Keys { at, from: 0, limit: 1 }) = listing.next() else { panic!() };
        assert_eq!(at, 1 << 62);
        listing.take(page(&["c"], Some(BEHIND)));
        assert_eq!(listing.next(), None);
        let listed = listing.finish();
        assert_eq!(listed.keys.len(), 3);
        assert_eq!(listed.next.unwrap().slot(), BEHIND);
    }

    #[test]
    fn the_last_partition_is_the_end() {
        let mut listing = Listing::new(Partitions::new(1).unwrap(), Cursor::START, 3);
        listing.take(page(&["a"], None));
        assert_eq!(listing.next(), None);
        assert_eq!(listing.finish().next, None);
    }

    #[test]
    fn stops_after_so_many_empty_partitions_and_says_where() {
        let partitions = Partitions::new(4 * PARTITIONS_MAX).unwrap();
        let mut listing = Listing::new(partitions, Cursor::START, 3);
        let mut asked = 0;
        while listing.next().is_some() {
            listing.take(page(&[], None));
            asked += 1;
        }
        assert_eq!(asked, PARTITIONS_MAX);
        assert_ne!(listing.finish().next, None);
    }

    #[test]
    fn a_cursor_from_nowhere_lists_nothing() {
        let listing = Listing::new(Partitions::default(), Cursor::NOWHERE, 3);
        assert_eq!(listing.next(), None);
        assert_eq!(listing.finish(), Listed::default());
    }

    /// Keys of which at least two are in the same group of slots.
    fn alike() -> Vec<Bytes> {
        let mut groups = BTreeMap::<u64, Vec<Bytes>>::new();
        for index in 0_u32.. {
            let key = Bytes::from(index.to_string());
            let group = Cursor::START.after(Some(slot(&key)), Partitions::default()).unwrap();
            let keys = groups.entry(group.number()).or_default();
            keys.push(key);
            if keys.len() == 2 {
                break;
            }
        }
        let (others, alike): (Vec<_>, Vec<_>) = groups.into_values().partition(|it| it.len() == 1);
        alike.into_iter().flatten().chain(others.into_iter().flatten().take(20)).collect()
    }

    #[test]
    fn every_key_is_listed_once_though_a_cursor_says_less_than_a_slot() {
        let keys = alike();
        let one = Partitions::new(1).unwrap();
        for limit in 1..5 {
            let (mut listed, mut number) = (Vec::new(), 0);
            loop {
                let mut listing = Listing::new(one, Cursor::from_number(number), limit);
                while let Some(Action::Keys { from, limit, .. }) = listing.next() {
                    let mut lowest = Lowest::new(from, limit);
                    keys.iter().for_each(|key| lowest.offer(key));
                    listing.take(lowest.into_page());
                }
                let page = listing.finish();
                listed.extend(page.keys);
                let Some(next) = page.next else { break };
                assert!(next.number() > number, "it gets further");
                number = next.number();
            }
            listed.sort();
            let mut wanted = keys.clone();
            wanted.sort();
            assert_eq!(listed, wanted, "{limit} at a time");
        }
    }

    #[test]
    fn a_long_key_is_listed_under_its_own_name_unless_it_is_gone() {
        let long = Bytes::from(vec![7; 100_000]);
        let (value, expires) = (Bytes::from_static(b"v"), None);
        let put = crate::long_action::kept(Action::Put { key: long.clone(), value, expires });
        let Action::Put { key, value, .. } = put else { panic!() };
        let mut listing = Listing::new(Partitions::new(1).unwrap(), Cursor::START, 3);
        let keys = vec![key.clone(), Bytes::from_static(b"a"), key.clone()];
        assert_eq!(listing.answer(Reply::Keys(Page { keys, next: None })), Some(1));
        assert_eq!(listing.next(), Some(Action::Get { key }));
        let found = crate::app::Found { value, version: Default::default(), expires };
        assert_eq!(listing.answer(Reply::Value(Some(found))), Some(long.len()));
        assert_eq!(listing.answer(Reply::Value(None)), Some(0));
        assert_eq!(listing.next(), None);
        assert_eq!(listing.finish().keys, [Bytes::from_static(b"a"), long]);
    }

    #[test]
    fn a_listing_that_lacks_the_name_of_a_long_key_has_not_moved() {
        let mut listing = Listing::new(Partitions::new(1).unwrap(), Cursor::START, 3);
        let keys = vec![Bytes::from(vec![7; crate::long_key::KEPT_BYTES_MAX])];
        listing.take(Page { keys, next: None });
        assert!(!listing.has_moved(), "whoever gives up now and goes on behind it never lists it");
        listing.answer(Reply::Value(None)).unwrap();
        assert!(listing.has_moved());
    }

    #[test]
    fn what_is_cut_off_within_a_group_has_not_moved() {
        let mut listing = Listing::new(Partitions::default(), Cursor::START, 1);
        listing.take(page(&["a"], Some(7)));
        assert!(!listing.has_moved() && listing.next().is_some());
        listing.take(page(&["b"], Some(BEHIND)));
        assert!(listing.has_moved() && listing.next().is_none());
    }
}
