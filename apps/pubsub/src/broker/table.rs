//! Who wants what: this node's subscribers, and the numbers of those behind each peer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use peer_ring_core::id::Seat;
use peer_ring_kv_core::glob;

use crate::message::{Filter, Space};
use crate::shared::SubscriberId;

type Name = Arc<[u8]>;

/// Going to the next pattern, and looking up or listing an interest, take as long as so many comparisons.
const NEXT_COMPARISONS: u64 = 4;
const INTEREST_COMPARISONS: u64 = 32;

/// The interests of a cluster, by space.
#[derive(Default)]
pub(super) struct Table {
    spaces: [Interests; Space::ALL.len()],
    /// The work of all matching and listing so far.
    comparisons: AtomicU64,
}

#[derive(Default)]
struct Interests {
    /// Those in topics, and those in patterns.
    by_name: [BTreeMap<Name, Interest>; 2],
    /// The patterns, by what precedes their first wildcard. A topic is compared only with those that begin as it does.
    by_prefix: BTreeMap<Box<[u8]>, BTreeSet<Name>>,
}

/// An interest in a topic.
pub(super) struct Match<'t> {
    pub pattern: Option<&'t Name>,
    pub interest: &'t Interest,
    /// Whether its pattern has taken too much work, so that it may not match after all.
    pub is_in_doubt: bool,
}

/// Who wants one filter.
#[derive(Default)]
pub(super) struct Interest {
    pub local: BTreeSet<SubscriberId>,
    pub remote: BTreeMap<Seat, u64>,
}

impl Table {
    pub fn get(&self, filter: &Filter) -> Option<&Interest> {
        self.spaces[filter.space as usize].by_name[usize::from(filter.is_pattern)].get(&filter.name)
    }

    pub fn change(&mut self, filter: &Filter, change: impl FnOnce(&mut Interest)) {
        let Interests { by_name, by_prefix } = &mut self.spaces[filter.space as usize];
        let all = &mut by_name[usize::from(filter.is_pattern)];
        let interest = all.entry(Arc::clone(&filter.name)).or_default();
        change(interest);
        let is_wanted = !interest.local.is_empty() || !interest.remote.is_empty();
        if !is_wanted {
            all.remove(&filter.name);
        }
        if filter.is_pattern {
            let (prefix, _) = glob::literal_start(&filter.name);
            let alike = by_prefix.entry(prefix[..].into()).or_default();
            match is_wanted {
                true => alike.insert(Arc::clone(&filter.name)),
                false => alike.remove(&filter.name),
            };
            if alike.is_empty() {
                by_prefix.remove(&prefix[..]);
            }
        }
    }

    #[inline]
    pub fn comparisons(&self) -> u64 {
        self.comparisons.load(Ordering::Relaxed)
    }

    fn count(&self, comparisons: u64) {
        self.comparisons.store(self.comparisons() + comparisons, Ordering::Relaxed);
    }

    pub fn has(&self, space: Space) -> bool {
        self.spaces[space as usize].by_name.iter().any(|all| !all.is_empty())
    }

    /// The interests in a topic.
    ///
    /// The patterns share half of the work that a message may be, and each has an equal part of the other half. So those that
    /// are cheap are always decided.
    #[inline]
    pub fn matching<'t>(&'t self, space: Space, topic: &[u8]) -> impl Iterator<Item = Match<'t>> {
        let interests @ Interests { by_name: [topics, patterns], .. } =
            &self.spaces[space as usize];
        let mut shared = glob::COMPARISONS_MAX / 2;
        let own = shared.checked_div(patterns.len() as u64).unwrap_or(0);
        let of_patterns = interests.patterns_like(topic).filter_map(move |pattern| {
            let mut left = shared + own;
            let is_match = glob::matches_within(pattern, topic, &mut left);
            self.count(NEXT_COMPARISONS + shared + own - left);
            shared = shared.min(left);
            let interest = (is_match != Ok(false)).then(|| &patterns[pattern])?;
            self.count(INTEREST_COMPARISONS);
            Some(Match { pattern: Some(pattern), interest, is_in_doubt: is_match.is_err() })
        });
        let of_topic = |interest| Match { pattern: None, interest, is_in_doubt: false };
        topics.get(topic).map(of_topic).into_iter().chain(of_patterns)
    }

    pub fn of_kind(
        &self,
        space: Space,
        is_pattern: bool,
    ) -> impl Iterator<Item = (Filter, &Interest)> {
        let all = self.spaces[space as usize].by_name[usize::from(is_pattern)].iter();
        self.count(all.len() as u64 * INTEREST_COMPARISONS);
        all.map(move |(name, it)| (Filter { space, is_pattern, name: Arc::clone(name) }, it))
    }

    /// The interests that nodes tell each other.
    pub fn shared(&self) -> impl Iterator<Item = (Filter, &Interest)> {
        let spaces = Space::ALL.into_iter().filter(|space| space.is_shared());
        spaces.flat_map(|space| self.of_kind(space, false).chain(self.of_kind(space, true)))
    }

    /// The filters that a peer has named.
    pub fn named_by(&self, seat: Seat) -> Vec<Filter> {
        self.shared().filter(|(_, it)| it.remote.contains_key(&seat)).map(|it| it.0).collect()
    }
}

impl Interests {
    /// The patterns whose prefix `topic` begins with, the longest first.
    #[inline]
    fn patterns_like<'t>(&'t self, topic: &[u8]) -> impl Iterator<Item = &'t Name> {
        let mut rest = Some(topic).filter(|_| !self.by_prefix.is_empty());
        let next = move || {
            loop {
                let below = (Bound::Unbounded, Bound::Included(rest?));
                let (prefix, alike) = self.by_prefix.range::<[u8], _>(below).next_back()?;
                // No prefix of the topic lies between what they have in common and the topic.
                let common =
                    prefix.iter().zip(topic).take_while(|(one, other)| one == other).count();
                if common == prefix.len() {
                    rest = common.checked_sub(1).map(|end| &topic[..end]);
                    return Some(alike);
                }
                rest = Some(&topic[..common]);
            }
        };
        std::iter::from_fn(next).flatten()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn table_of(patterns: impl IntoIterator<Item: AsRef<[u8]>>) -> Table {
        let mut table = Table::default();
        for pattern in patterns {
            table.change(&Filter::pattern(pattern), |it| _ = it.local.insert(SubscriberId(0)));
        }
        table
    }

    #[test]
    fn a_topic_is_compared_only_with_the_patterns_that_begin_as_it_does() {
        let table = table_of((0..20_000).map(|at| format!("user:{at}:*")).chain(["u*".into()]));
        let compared = table.spaces[Space::Topics as usize].patterns_like(b"user:777:news");
        assert_eq!(Vec::from_iter(compared.map(|it| &it[..])), [&b"user:777:*"[..], b"u*"]);
    }

    #[test]
    fn costly_patterns_are_in_doubt_and_cheap_ones_beside_them_are_not() {
        let costly = (0..10).map(|at| format!("*{}{at}", "a".repeat(1_000)));
        let table = table_of(costly.chain(["*a".into(), "*b".into()]));
        let found = Vec::from_iter(table.matching(Space::Topics, &[b'a'; 8_000]));
        let (doubtful, sure): (Vec<_>, Vec<_>) = found.iter().partition(|it| it.is_in_doubt);
        assert_eq!(Vec::from_iter(sure.iter().map(|it| &it.pattern.unwrap()[..])), [b"*a"]);
        assert!((1..10).contains(&doubtful.len()), "{}", doubtful.len());
    }

    #[test]
    fn each_pattern_that_is_visited_found_or_listed_counts_as_work() {
        let table = table_of(["*", "?"]);
        assert_eq!(table.matching(Space::Topics, b"").count(), 1);
        let matched = table.comparisons();
        assert_eq!(matched, 2 * NEXT_COMPARISONS + INTEREST_COMPARISONS);
        assert_eq!(table.of_kind(Space::Topics, true).count(), 2);
        assert_eq!(table.comparisons() - matched, 2 * INTEREST_COMPARISONS);
    }

    #[test]
    fn the_index_finds_what_a_look_at_each_pattern_finds_and_forgets_what_is_removed() {
        let patterns = prop::collection::btree_set(r"[ab*?\\]{0,4}", 0..12);
        let config = ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() };
        proptest!(config, |(patterns in patterns, topic in "[ab*]{0,5}")| {
            let (mut table, topic) = (table_of(&patterns), topic.as_bytes());
            let found = table.matching(Space::Topics, topic).map(|it| it.pattern.unwrap().to_vec());
            let mut found = Vec::from_iter(found);
            found.sort_unstable();
            let all = patterns.iter().map(|it| it.as_bytes()).filter(|it| glob::matches(it, topic));
            prop_assert_eq!(found, Vec::from_iter(all));
            patterns.iter().for_each(|it| table.change(&Filter::pattern(it), |it| it.local.clear()));
            prop_assert!(table.spaces[Space::Topics as usize].by_prefix.is_empty());
        });
    }
}
