//! Replica counts: how many owners store a record, set by the `n` of the command that wrote it.
//!
//! A record with `n` = 3 is stored on the first three owners of its partition, and a majority of
//! them acknowledged it. A replica that recovers, joins or starts to lead has all such records once
//! it has copied enough of the first three owners. For `n` = 5 it must copy enough of the first
//! five, which is a separate condition. So a replica tracks the counts for which it is complete. A
//! command with another count waits until the replica is complete for that count too.

use std::fmt;

use crate::quorum::REPLICAS_MAX;

/// A set of replica counts. Larger counts are clamped to [`REPLICAS_MAX`].
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct ReplicaCounts(u32);

impl ReplicaCounts {
    /// The empty set.
    pub const NONE: Self = Self(0);
    /// All counts.
    pub const ALL: Self = Self((1 << (REPLICAS_MAX + 1)) - 1);

    /// The persisted form: one bit per count.
    #[must_use]
    pub fn bits(self) -> u32 {
        self.0
    }

    /// The counts whose bits are set.
    #[must_use]
    pub fn of_bits(bits: u32) -> Self {
        Self(bits & Self::ALL.0)
    }

    /// The set that contains only `n`.
    #[must_use]
    pub fn only(n: u8) -> Self {
        Self(1 << n.min(REPLICAS_MAX))
    }

    /// The counts for which `is_so` holds.
    #[must_use]
    pub fn such_that(mut is_so: impl FnMut(u8) -> bool) -> Self {
        (0..=REPLICAS_MAX).filter(|n| is_so(*n)).map(Self::only).fold(Self::NONE, Self::and)
    }

    /// Whether the set is empty.
    #[must_use]
    pub fn is_none(self) -> bool {
        self == Self::NONE
    }

    /// Whether the set contains `n`.
    #[must_use]
    pub fn contains(self, n: u8) -> bool {
        self.has_any(Self::only(n))
    }

    /// Whether the set contains any of `others`.
    #[must_use]
    pub fn has_any(self, others: Self) -> bool {
        self.0 & others.0 != 0
    }

    /// Whether the set contains all of `others`.
    #[must_use]
    pub fn has_all(self, others: Self) -> bool {
        others.without(self).is_none()
    }

    /// The union of both sets.
    #[must_use]
    pub fn and(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }

    /// The counts that are not in `others`.
    #[must_use]
    pub fn without(self, others: Self) -> Self {
        Self(self.0 & !others.0)
    }

    /// The counts too small to include the owner at position `place`.
    #[must_use]
    pub fn short_of(place: usize) -> Self {
        Self::such_that(|n| usize::from(n) <= place)
    }
}

impl FromIterator<u8> for ReplicaCounts {
    fn from_iter<I: IntoIterator<Item = u8>>(counts: I) -> Self {
        counts.into_iter().map(Self::only).fold(Self::NONE, Self::and)
    }
}

impl fmt::Debug for ReplicaCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries((0..=REPLICAS_MAX).filter(|n| self.contains(*n))).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_one_at_a_place_has_no_records_of_fewer_owners() {
        assert_eq!(ReplicaCounts::short_of(2), ReplicaCounts::from_iter([0, 1, 2]));
        assert!(ReplicaCounts::ALL.has_all(ReplicaCounts::only(u8::MAX)));
    }
}
