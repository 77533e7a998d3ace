//! Which answers a command needs: a quorum among the owners, and perhaps one among the targets.

use crate::quorum::{Need, REPLICAS_MAX, Replicas};

/// A set of replicas and the number of them that must respond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Quorum {
    of: Replicas,
    wanted: u8,
}

impl Quorum {
    fn new(of: Replicas, need: Need) -> Self {
        let count = of.count();
        assert!(count <= REPLICAS_MAX, "{count} replicas are more than {REPLICAS_MAX}");
        Self { of, wanted: need.of(count) }
    }

    fn count(self, replicas: Replicas) -> u8 {
        replicas.within(self.of).count()
    }

    fn lack(self, replicas: Replicas) -> u8 {
        self.wanted.saturating_sub(self.count(replicas))
    }
}

/// Which answers a command needs, in one layout or in two.
///
/// The owners have the first indices, followed by the targets that are not owners. A partition that
/// is not moving has no targets and needs no response from any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quorums {
    owners: Quorum,
    targets: Quorum,
}

impl Quorums {
    /// A quorum among `owners` owners.
    #[must_use]
    pub fn among(owners: u8, need: Need) -> Self {
        let owners = Quorum::new(Replicas::first(owners), need);
        Self { owners, targets: Quorum::default() }
    }

    /// A quorum among `owners` owners, and another among `targets`.
    #[must_use]
    pub fn joint(owners: u8, targets: Replicas, need: Need) -> Self {
        Self::among(owners, need).and(targets, need)
    }

    /// This quorum among the owners, and one of `need` among `targets`.
    #[must_use]
    pub fn and(self, targets: Replicas, need: Need) -> Self {
        let targets = Quorum::new(targets, need);
        if targets == self.owners { self } else { Self { targets, ..self } }
    }

    /// Whether there are two layouts.
    #[must_use]
    pub fn are_two(&self) -> bool {
        self.targets != Quorum::default()
    }

    /// Whether there are enough replicas to meet the quorums.
    #[must_use]
    pub fn are_possible(&self) -> bool {
        self.are_met(self.all(), 0)
    }

    /// All replicas.
    #[must_use]
    pub fn all(&self) -> Replicas {
        self.owners.of.and(self.targets.of)
    }

    /// Those that are owners.
    #[must_use]
    pub fn of_owners(&self) -> Replicas {
        self.owners.of
    }

    /// How many of the owners must answer.
    #[must_use]
    pub fn wanted(&self) -> u8 {
        self.owners.wanted
    }

    /// Whether the owners' quorum is at least a majority.
    #[must_use]
    pub fn reach_majority(&self) -> bool {
        self.owners.wanted > self.owners.of.count() / 2
    }

    /// Whether the quorum of some layout is more than a majority.
    #[must_use]
    pub fn exceed_majority(&self) -> bool {
        [self.owners, self.targets].iter().any(|it| it.wanted > it.of.count() / 2 + 1)
    }

    /// Whether one answer may have to be compared with another.
    #[must_use]
    pub fn want_several(&self) -> bool {
        self.owners.wanted > 1 || self.are_two()
    }

    /// Whether `replicas` form a quorum in each layout. A planted bug adds `extra` to the count.
    pub(super) fn are_met(&self, replicas: Replicas, extra: u8) -> bool {
        let has_enough = |quorum: Quorum| quorum.count(replicas) + extra >= quorum.wanted;
        has_enough(self.owners) && has_enough(self.targets)
    }

    /// The count of `replicas` and the required count, in the layout furthest from its quorum.
    pub(super) fn lacking_most(&self, replicas: Replicas) -> (u8, u8) {
        let is_targets = self.targets.lack(replicas) > self.owners.lack(replicas);
        let most = if is_targets { self.targets } else { self.owners };
        (most.count(replicas), most.wanted)
    }

    /// The number of responses that `replicas` lack, in the layout furthest from its quorum.
    #[must_use]
    pub fn lack(&self, replicas: Replicas) -> u8 {
        self.owners.lack(replicas).max(self.targets.lack(replicas))
    }

    /// The responses still needed in addition to those of `replicas`.
    #[must_use]
    pub fn wanting(&self, replicas: Replicas) -> Wanting {
        let left = |quorum: Quorum| {
            if quorum.lack(replicas) > 0 { quorum.of } else { Replicas::default() }
        };
        Wanting { owners: left(self.owners), targets: left(self.targets) }
    }
}

/// The responses still needed. A layout whose quorum is met needs none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wanting {
    owners: Replicas,
    targets: Replicas,
}

impl Wanting {
    /// Whether no response is needed.
    #[must_use]
    pub fn is_none(&self) -> bool {
        self.owners.and(self.targets) == Replicas::default()
    }

    /// Whether a response from replica `index` is needed.
    #[must_use]
    pub fn has(&self, index: u8) -> bool {
        self.owners.and(self.targets).contains(index)
    }

    /// Whether both layouts need a response from replica `index`.
    #[must_use]
    pub fn in_both(&self, index: u8) -> bool {
        self.owners.within(self.targets).contains(index)
    }

    /// Counts replica `index` in each layout that contains it.
    pub fn serve(&mut self, index: u8) {
        for layout in [&mut self.owners, &mut self.targets] {
            if layout.contains(index) {
                *layout = Replicas::default();
            }
        }
    }

    /// Restricts this to the layouts that contain replica `index`.
    #[must_use]
    pub fn around(self, index: u8) -> Self {
        let kept = |layout: Replicas| {
            if layout.contains(index) { layout } else { Replicas::default() }
        };
        Self { owners: kept(self.owners), targets: kept(self.targets) }
    }
}
