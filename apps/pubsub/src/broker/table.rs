//! Who wants what: this node's subscribers, and the numbers of those behind each peer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use peer_ring_core::id::Seat;
use peer_ring_kv_core::glob;

use crate::message::{Filter, Space};
use crate::shared::SubscriberId;

type Name = Arc<[u8]>;

/// The interests of a cluster, by space: those in topics, and those in patterns.
#[derive(Default)]
pub(super) struct Table([[BTreeMap<Name, Interest>; 2]; Space::ALL.len()]);

/// Who wants one filter.
#[derive(Default)]
pub(super) struct Interest {
    pub local: BTreeSet<SubscriberId>,
    pub remote: BTreeMap<Seat, u64>,
}

impl Table {
    pub fn get(&self, filter: &Filter) -> Option<&Interest> {
        self.0[filter.space as usize][usize::from(filter.is_pattern)].get(&filter.name)
    }

    pub fn change(&mut self, filter: &Filter, change: impl FnOnce(&mut Interest)) {
        let all = &mut self.0[filter.space as usize][usize::from(filter.is_pattern)];
        let interest = all.entry(Arc::clone(&filter.name)).or_default();
        change(interest);
        if interest.local.is_empty() && interest.remote.is_empty() {
            all.remove(&filter.name);
        }
    }

    pub fn has(&self, space: Space) -> bool {
        self.0[space as usize].iter().any(|all| !all.is_empty())
    }

    /// The interests in a topic, each with its pattern.
    #[inline]
    pub fn matching(
        &self,
        space: Space,
        topic: &[u8],
    ) -> impl Iterator<Item = (Option<&Name>, &Interest)> {
        let [topics, patterns] = &self.0[space as usize];
        let patterns = patterns.iter().filter(|(pattern, _)| glob::matches(pattern, topic));
        let patterns = patterns.map(|(pattern, interest)| (Some(pattern), interest));
        topics.get(topic).map(|interest| (None, interest)).into_iter().chain(patterns)
    }

    pub fn of_kind(
        &self,
        space: Space,
        is_pattern: bool,
    ) -> impl Iterator<Item = (Filter, &Interest)> {
        let all = self.0[space as usize][usize::from(is_pattern)].iter();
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
