//! A layout: for each partition the order in which members are preferred.

use xxhash_rust::xxh3::xxh3_64;

use crate::id::{PartitionId, Seat};
use crate::key::Partitions;

/// Preference lists, one for each partition. Only a custom placement gives them different lengths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    replicas: u8,
    width: usize,
    lists: Vec<Seat>,
    /// The length of each list; empty if all have `width` seats.
    lengths: Vec<u8>,
}

impl Layout {
    /// Splits `lists` into one list of `width` seats per partition. The first `replicas` seats of
    /// each list are the owners. A shorter list is padded by repeating its last seat.
    ///
    /// # Panics
    /// When `lists` cannot be split that way.
    #[must_use]
    pub fn new(replicas: u8, width: usize, lists: Vec<Seat>) -> Self {
        assert!(replicas > 0 && width > 0, "a partition needs an owner");
        assert_eq!(lists.len() % width, 0, "a whole number of lists");
        let length = |list: &[Seat]| {
            let padding = list.windows(2).rev().take_while(|pair| pair[0] == pair[1]).count();
            u8::try_from(width - padding).expect("a list has at most 16 seats")
        };
        let mut lengths: Vec<_> = lists.chunks(width).map(length).collect();
        if lengths.iter().all(|length| usize::from(*length) == width) {
            lengths = Vec::new();
        }
        Self { replicas, width, lists, lengths }
    }

    /// The layout with these lists, none of which is empty.
    pub(super) fn of_lists(replicas: u8, lists: &[impl AsRef<[Seat]>]) -> Self {
        let lists = lists.iter().map(AsRef::as_ref);
        let width = lists.clone().map(<[Seat]>::len).max().expect("there is a partition");
        let padded = lists.flat_map(|list| (0..width).map(|at| list[at.min(list.len() - 1)]));
        Self::new(replicas, width, padded.collect())
    }

    /// Whether all lists have the same length.
    pub(super) fn is_even(&self) -> bool {
        self.lengths.is_empty()
    }

    /// The number of owners per partition, if the lists are long enough.
    #[must_use]
    pub fn replicas(&self) -> u8 {
        self.replicas
    }

    /// The length of the longest list.
    #[must_use]
    pub fn width(&self) -> usize {
        self.width
    }

    /// All lists, one after another, each padded to the width.
    #[must_use]
    pub fn lists(&self) -> &[Seat] {
        &self.lists
    }

    /// Owners first, then fallbacks.
    #[must_use]
    pub fn preference(&self, partition: PartitionId) -> &[Seat] {
        let at = usize::from(partition.0);
        let length = self.lengths.get(at).map_or(self.width, |length| usize::from(*length));
        &self.lists[at * self.width..][..length]
    }

    /// The first `n` of a partition's list, or all of it when it is shorter.
    #[must_use]
    pub fn first(&self, partition: PartitionId, n: u8) -> &[Seat] {
        let list = self.preference(partition);
        &list[..list.len().min(usize::from(n))]
    }

    /// The owners of `partition`.
    #[must_use]
    pub fn owners(&self, partition: PartitionId) -> &[Seat] {
        self.first(partition, self.replicas)
    }

    /// This layout of `own` partitions for `other` ones. Each gets the list of its first position.
    pub(super) fn regrouped(&self, own: Partitions, other: Partitions) -> Self {
        let list = |partition| self.preference(own.of(other.start(partition)));
        Self::of_lists(self.replicas, &other.iter().map(list).collect::<Vec<_>>())
    }

    /// A hash of the whole layout, for comparing layouts.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        let mut bytes = Vec::with_capacity(9 + 8 * self.lists.len());
        bytes.push(self.replicas);
        bytes.extend((self.width as u64).to_le_bytes());
        bytes.extend(self.lists.iter().flat_map(|seat| seat.0.to_le_bytes()));
        xxh3_64(&bytes)
    }
}
