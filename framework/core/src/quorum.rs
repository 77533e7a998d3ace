//! Quorum arithmetic as a value: which replicas were asked, which agreed, and whether they suffice.
//!
//! A command needs a quorum of its partition's owners and, while the partition is moving, also a
//! quorum of its targets. Each replica in either list has one index. The response of a replica that
//! is in both lists counts in both.

mod layouts;
#[cfg(test)]
mod tests;

use std::num::NonZeroU8;

use serde::{Deserialize, Serialize};

pub use layouts::{Quorums, Wanting};

/// The maximum number of replicas that one command can address in one layout.
pub const REPLICAS_MAX: u8 = 16;

/// How many of a command's `n` replicas must answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Need {
    /// More than half of them.
    Majority,
    /// All replicas, for this and every other command on the key. The key is then linearizable as
    /// long as no replica loses its data. [`Need::Exactly`] promises nothing about other commands.
    All,
    /// This many, even if there are fewer replicas.
    Exactly(NonZeroU8),
    /// This many, or all if the partition has fewer owners. Quorums that overlap among three
    /// replicas also overlap among two, and a program runs unchanged on a single node.
    UpTo(NonZeroU8),
}

impl Need {
    /// Exactly `count`.
    ///
    /// # Panics
    /// When `count` is zero.
    #[must_use]
    pub fn exactly(count: u8) -> Self {
        Self::Exactly(at_least_one(count))
    }

    /// `count`, or all where there are fewer.
    ///
    /// # Panics
    /// When `count` is zero.
    #[must_use]
    pub fn up_to(count: u8) -> Self {
        Self::UpTo(at_least_one(count))
    }

    /// The number of answers this means among `n` replicas.
    #[must_use]
    pub fn of(self, n: u8) -> u8 {
        match self {
            Self::Majority => n / 2 + 1,
            Self::All => n.max(1),
            Self::Exactly(count) => count.get(),
            Self::UpTo(count) => count.get().min(n.max(1)),
        }
    }
}

fn at_least_one(count: u8) -> NonZeroU8 {
    NonZeroU8::new(count).expect("a quorum needs at least one answer")
}

/// A set of replicas, by their index among those of a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Replicas(u32);

impl Replicas {
    /// Replica `index` alone.
    #[must_use]
    pub fn only(index: u8) -> Self {
        Self(1 << index)
    }

    /// The first `count` replicas.
    #[must_use]
    pub fn first(count: u8) -> Self {
        Self(u32::try_from((1_u64 << count) - 1).expect("at most 32 replicas"))
    }

    /// Whether `index` is in it.
    #[must_use]
    pub fn contains(self, index: u8) -> bool {
        self.0 & 1 << index != 0
    }

    /// Adds `index`.
    pub fn insert(&mut self, index: u8) {
        self.0 |= 1 << index;
    }

    /// How many there are.
    #[must_use]
    pub fn count(self) -> u8 {
        u8::try_from(self.0.count_ones()).expect("at most 32 bits")
    }

    /// Their indices, in order.
    pub fn iter(self) -> impl Iterator<Item = u8> {
        let mut left = self.0;
        std::iter::from_fn(move || {
            let lowest = u8::try_from(left.trailing_zeros()).ok().filter(|_| left != 0)?;
            left &= left - 1;
            Some(lowest)
        })
    }

    /// The union.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// The intersection.
    #[must_use]
    pub fn within(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// Those in `self` and not in `other`.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

impl FromIterator<u8> for Replicas {
    fn from_iter<I: IntoIterator<Item = u8>>(indices: I) -> Self {
        let mut replicas = Self::default();
        indices.into_iter().for_each(|index| replicas.insert(index));
        replicas
    }
}

/// The responses to one command so far. Only the first response of each replica counts.
#[derive(Clone, Copy, Debug)]
pub struct Tally {
    quorums: Quorums,
    /// For unanimous writes: whether one acknowledgement proves that a newer version is concurrent.
    one_proves: Option<bool>,
    agreed: Replicas,
    superseded: Replicas,
    failed: Replicas,
    #[cfg(any(planted = "twice", planted = "any"))]
    extra: u8,
}

impl Tally {
    /// An empty tally that requires `quorums`.
    #[must_use]
    pub fn new(quorums: Quorums) -> Self {
        Self {
            quorums,
            one_proves: None,
            agreed: Replicas::default(),
            superseded: Replicas::default(),
            failed: Replicas::default(),
            #[cfg(any(planted = "twice", planted = "any"))]
            extra: 0,
        }
    }

    /// An empty tally that requires all replicas, for a key whose other writes also require all.
    /// `is_of_this_layout` is whether the write was stamped in the layout in which it is sent; see
    /// [`Tally::write_state`].
    #[must_use]
    pub fn unanimous(quorums: Quorums, is_of_this_layout: bool) -> Self {
        Self { one_proves: Some(is_of_this_layout), ..Self::new(quorums) }
    }

    /// Records an acknowledgement from replica `index`. Returns whether it was its first response.
    pub fn agree(&mut self, index: u8) -> bool {
        #[cfg(any(planted = "twice", planted = "any"))]
        if crate::planted!("twice") && self.agreed.contains(index) {
            self.extra += 1;
            return true;
        }
        let is_first = self.is_open(index);
        if is_first {
            self.agreed.insert(index);
        }
        is_first
    }

    /// Records that replica `index` holds a version newer than the write.
    pub fn supersede(&mut self, index: u8) -> bool {
        let is_first = self.is_open(index);
        if is_first {
            self.superseded.insert(index);
        }
        is_first
    }

    /// Replica `index` refused, or cannot be reached.
    pub fn fail(&mut self, index: u8) -> bool {
        let is_first = self.is_open(index);
        if is_first {
            self.failed.insert(index);
        }
        is_first
    }

    /// A copy in which `others` have not failed yet.
    #[must_use]
    pub fn excusing(self, others: Replicas) -> Self {
        Self { failed: self.failed.without(others), ..self }
    }

    /// A copy in which every replica that has not responded has failed.
    #[must_use]
    pub fn without_silent(self) -> Self {
        Self { failed: self.failed.and(self.open()), ..self }
    }

    /// A copy for a sloppy quorum: any `wanted` of `count` replicas suffice.
    #[must_use]
    pub fn widened(self, count: u8, wanted: u8) -> Self {
        Self { quorums: Quorums::among(count, Need::exactly(wanted)), ..self }
    }

    /// Whether replica `index` may still answer.
    #[must_use]
    pub fn is_open(&self, index: u8) -> bool {
        self.open().contains(index)
    }

    /// Whether any replica may still answer.
    #[must_use]
    pub fn has_open(&self) -> bool {
        self.open() != Replicas::default()
    }

    /// The replicas that may still respond.
    #[must_use]
    pub fn open(&self) -> Replicas {
        self.quorums.all().without(self.agreed.and(self.superseded).and(self.failed))
    }

    /// The number of acknowledgements in the layout furthest from its quorum.
    #[must_use]
    pub fn acked(&self) -> u8 {
        self.quorums.lacking_most(self.agreed).0 + self.extra()
    }

    /// The number required in the layout furthest from its quorum.
    #[must_use]
    pub fn wanted(&self) -> u8 {
        self.quorums.lacking_most(self.agreed).1
    }

    #[cfg(any(planted = "twice", planted = "any"))]
    fn extra(&self) -> u8 {
        self.extra
    }

    #[cfg(not(any(planted = "twice", planted = "any")))]
    #[expect(clippy::unused_self, reason = "a mistake that is planted needs it")]
    fn extra(&self) -> u8 {
        0
    }

    /// The replicas that acknowledged.
    #[must_use]
    pub fn agreed(&self) -> Replicas {
        self.agreed
    }

    /// The replicas that refused or are unreachable.
    #[must_use]
    pub fn failed(&self) -> Replicas {
        self.failed
    }

    /// Whether enough agreed, in each layout.
    #[must_use]
    pub fn is_met(&self) -> bool {
        self.quorums.are_met(self.agreed, self.extra())
    }

    /// Whether the quorum can no longer be met in some layout.
    #[must_use]
    pub fn is_out_of_reach(&self) -> bool {
        !self.quorums.are_met(self.agreed.and(self.open()), 0)
    }

    /// The state of a write.
    ///
    /// A replica that holds a newer version does not count. Any write that was acknowledged, or
    /// seen by a quorum read, before this one began is held by a quorum. If that write has the
    /// newer version, no overlapping quorum can have accepted this one. So counting only replicas
    /// that accepted the write never acknowledges a write that no read will see, for any quorum
    /// sizes that overlap. When too few replicas remain, the write must be restamped above the
    /// versions it encountered. That must wait until a quorum has responded, because one replica of
    /// that quorum holds the newest acknowledged write.
    ///
    /// While a partition moves, these rules apply to both of its layouts. An earlier write may have
    /// been acknowledged by the owners alone, before the move; by both layouts; or by the targets
    /// alone, if the ring has settled without this coordinator knowing. In the last case the
    /// targets reject requests from the old layout. So it is enough that *some* layout's quorum is
    /// out of reach, because an acknowledgement needs both. But a quorum of *each* must have
    /// responded, because either may hold the newest acknowledged write.
    ///
    /// A restamped write takes effect twice: a reader may see it under its first stamp, then
    /// another write, then this write again. If all writes of a key are [`Tally::unanimous`], this
    /// is avoided and the key is linearizable. When one replica accepted this write, it did not yet
    /// hold the newer version, so that version was neither acknowledged nor seen by a read of all
    /// replicas. The two writes are therefore concurrent, and this one is ordered first. "All"
    /// means all replicas of both layouts. The argument requires that the write was stamped in the
    /// layout in which it is sent: any newer version was then also stamped in that layout, and
    /// acknowledged by all of both. A write that keeps its stamp from an earlier layout may
    /// encounter a newer version that was acknowledged in that layout and has not reached a target
    /// yet. It may also encounter a write of the later layout that ended in doubt before this one
    /// began, and must not replace it.
    #[must_use]
    pub fn write_state(&self) -> WriteState {
        if self.is_met() {
            return WriteState::Done;
        }
        if let Some(one_proves) = crate::planted!("unanimity-ignored", self.one_proves, None) {
            return self.unanimous_state(one_proves);
        }
        if !self.quorums.are_met(self.quorums.all().without(self.failed), 0) {
            return WriteState::OutOfReach;
        }
        let has_answered = self.agreed.and(self.superseded);
        if !self.is_out_of_reach() || !self.quorums.are_met(has_answered, 0) {
            return WriteState::Open;
        }
        WriteState::Superseded
    }

    fn unanimous_state(&self, one_proves: bool) -> WriteState {
        if self.failed != Replicas::default() {
            return WriteState::OutOfReach;
        }
        if self.has_open() {
            return WriteState::Open;
        }
        let is_proven = one_proves && self.agreed != Replicas::default();
        if is_proven { WriteState::Done } else { WriteState::Superseded }
    }
}

/// The state of a write; see [`Tally::write_state`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteState {
    /// It waits for answers.
    Open,
    /// It may be acknowledged.
    Done,
    /// It must be restamped above the versions encountered, and resent.
    Superseded,
    /// It cannot be acknowledged any more.
    OutOfReach,
}
