//! A ring's **feature level**, and the **generations** of its partitions.
//!
//! What older nodes could not take part in starts at a feature level. A level is a protocol number that every
//! member speaks. A new cluster has it from the start, and an upgraded one when the operator finalizes the upgrade.
//!
//! A partition gets a new generation when it goes on although a majority of its owners has lost what it
//! acknowledged. Its history then continues from an earlier state. Records of the part that was cut off must never be
//! merged with what is agreed afterwards (`replica/generation.rs`).

use std::collections::BTreeMap;

use crate::actor::Wall;
use crate::id::{Epoch, PartitionId, Seat};
use crate::key::Partitions;
use crate::ring::{Parts, Reason, Ring, RingError};

/// The feature level of this release. It brings generations and checkpoints.
pub const FEATURE_LEVEL: u32 = 7;

/// How many dropped namespaces a ring remembers.
const DROPPED_MAX: usize = 256;

/// The fields of a ring besides its [`Parts`]. The default is that of a ring without a feature level.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lineage {
    /// The protocol that every node must speak; zero if there is no such level.
    pub level: u32,
    /// By partition, the epoch at which its generation began. Empty while all are in their first.
    pub generations: Vec<Epoch>,
    /// For a member, the last generation that began without waiting for it.
    pub absent: BTreeMap<Seat, Epoch>,
    /// For the namespaces that were removed last, the epoch of that ring. It ended the layouts of all their records.
    pub dropped: BTreeMap<String, Epoch>,
}

impl Lineage {
    /// This lineage of `before` partitions, for a ring of `parts`.
    pub(super) fn carried(&self, before: Partitions, parts: &Parts) -> Self {
        let mut next = self.clone();
        next.absent.retain(|seat, _| parts.members.iter().any(|member| member.seat() == *seat));
        if before != parts.partitions && !self.generations.is_empty() {
            let of = |part: PartitionId| self.generations[usize::from(part.0)];
            let latest = |it| before.across(parts.partitions, it).map(of).max().unwrap_or_default();
            next.generations = parts.partitions.iter().map(latest).collect();
        }
        next
    }

    /// Passes all its fields to `say`, for a fingerprint. The default passes nothing.
    pub(super) fn describe(&self, say: &mut impl FnMut(&[u8])) {
        let absent = self.absent.iter().flat_map(|(seat, epoch)| [seat.0, epoch.0]);
        let level = Some(u64::from(self.level)).filter(|_| *self != Self::default());
        let numbers = level.into_iter().chain(self.generations.iter().map(|it| it.0)).chain(absent);
        numbers.for_each(|number| say(&number.to_le_bytes()));
        for (name, epoch) in &self.dropped {
            say(name.as_bytes());
            say(&epoch.0.to_le_bytes());
        }
    }
}

impl Ring {
    /// Its feature level and generations.
    #[must_use]
    pub fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    /// This ring with a lineage that was received from a peer, or read from disk.
    ///
    /// # Errors
    /// [`RingError::Malformed`] when `lineage` does not fit.
    pub fn with_lineage(self, lineage: Lineage) -> Result<Self, RingError> {
        let Lineage { generations, .. } = &lineage;
        let is_whole =
            generations.is_empty() || generations.len() == self.parts.layout_epochs.len();
        if !is_whole || generations.iter().zip(&self.parts.layout_epochs).any(|(it, at)| it > at) {
            return Err(RingError::Malformed { what: "its generations do not fit its layouts" });
        }
        if lineage.dropped.len() > DROPPED_MAX
            || lineage.dropped.values().any(|it| *it > self.epoch())
        {
            return Err(RingError::Malformed { what: "its dropped namespaces do not fit" });
        }
        Ok(self.descended(lineage))
    }

    /// Whether it has this release's [feature level](FEATURE_LEVEL).
    #[must_use]
    pub fn is_finalized(&self) -> bool {
        self.lineage.level >= FEATURE_LEVEL
    }

    /// The epoch at which the generation of `partition` began; [`Epoch::NONE`] for its first.
    #[must_use]
    pub fn generation(&self, partition: PartitionId) -> Epoch {
        self.lineage.generations.get(usize::from(partition.0)).copied().unwrap_or_default()
    }

    /// Whether its partitions get generations. Without agreed records there is no history to fork.
    pub(crate) fn has_generations(&self) -> bool {
        self.is_finalized() && !self.agreed().is_empty()
    }

    /// The last generation that began without waiting for the member on `seat`.
    pub(crate) fn absent_at(&self, seat: Seat) -> Epoch {
        self.lineage.absent.get(&seat).copied().unwrap_or_default()
    }

    /// This undecided ring, at this release's feature level.
    pub(crate) fn finalized(self) -> Self {
        let lineage = Lineage { level: FEATURE_LEVEL, ..self.lineage.clone() };
        self.descended(lineage)
    }

    /// The next ring, which has this release's feature level.
    pub(crate) fn finalize(&self, now: Wall) -> Self {
        self.succeed(now, Parts { reason: Reason::Reshaped, ..self.to_parts() }).finalized()
    }

    /// The next ring, in which `partitions` begin a generation without the owners that are `absent`.
    pub(crate) fn renew(&self, now: Wall, partitions: &[PartitionId], absent: &[Seat]) -> Self {
        let next = self.succeed(now, Parts { reason: Reason::Recovered, ..self.to_parts() });
        next.renewed(partitions, absent)
    }

    /// The same for this undecided ring itself.
    pub(crate) fn renewed(mut self, partitions: &[PartitionId], absent: &[Seat]) -> Self {
        if !self.has_generations() || partitions.is_empty() {
            return self;
        }
        let (epoch, mut lineage) = (self.epoch(), self.lineage.clone());
        lineage.generations.resize(self.parts.layout_epochs.len(), Epoch::NONE);
        for at in partitions.iter().map(|partition| usize::from(partition.0)) {
            (lineage.generations[at], self.parts.layout_epochs[at]) = (epoch, epoch);
        }
        lineage.absent.extend(absent.iter().map(|seat| (*seat, epoch)));
        self.descended(lineage)
    }

    /// A namespace which shows that this later ring does not descend from `known`, as after a disk was put back. It is gone
    /// and was never dropped, or it differs under one [date](Ring::defined_at), so a node would go on with the old one.
    pub(crate) fn contradicts<'k>(&'k self, known: &'k Self) -> Option<&'k String> {
        if !known.is_finalized() || self.epoch() <= known.epoch() {
            return None;
        }
        let (ours, theirs) = self.definitions().zip(known.definitions())?;
        let dropped = &self.lineage.dropped;
        let lists_all = dropped.len() < DROPPED_MAX && !self.is_recovered_since(known);
        let is_lost = |name| lists_all && !ours.contains_key(name) && !dropped.contains_key(name);
        let is_stale =
            |name| self.defined_at() == known.defined_at() && ours.get(name) != theirs.get(name);
        theirs.keys().chain(ours.keys()).find(|name| is_lost(*name) || is_stale(*name))
    }

    /// Whether this later ring is of a fork beside `known`: much the same voters, and a layout that `known` should have
    /// and has not. Writes under that layout would lose against older records.
    pub(crate) fn is_beside(&self, known: &Self) -> bool {
        if !known.is_finalized() || self.epoch() <= known.epoch() {
            return false;
        }
        let differs = |it| {
            self.partitioning() != known.partitioning()
                || self.layout_epoch(it) != known.layout_epoch(it)
                || self.owners(it, self.replicas()) != known.owners(it, known.replicas())
        };
        let shared = known.voters().iter().filter(|it| self.voters().contains(it)).count();
        shared * 2 > known.voters().len()
            && self
                .partitions()
                .iter()
                .any(|it| self.layout_epoch(it) <= known.epoch() && differs(it))
    }

    /// This undecided ring, which removes the namespace `name`.
    pub(super) fn dropping(self, name: &str) -> Self {
        if !self.is_finalized() {
            return self;
        }
        let mut lineage = self.lineage.clone();
        lineage.dropped.insert(name.to_owned(), self.epoch());
        if lineage.dropped.len() > DROPPED_MAX {
            let oldest = lineage.dropped.values().min().copied();
            lineage.dropped.retain(|_, epoch| Some(*epoch) > oldest);
        }
        self.descended(lineage)
    }

    pub(super) fn descended(self, lineage: Lineage) -> Self {
        if lineage == Lineage::default() {
            return self;
        }
        Self { fingerprint: self.parts.fingerprint(&lineage), lineage, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::NodeName;
    use crate::ring::tests::ring_by;
    use crate::ring::{Definition, Definitions, Member, Strategy};

    fn ring() -> Ring {
        let members = ["a", "b", "c"].map(|name| Member::new(NodeName::new(name).unwrap()));
        ring_by(Strategy::Balanced, &members, 4, 3, None).founded_with(["n".to_owned()].into())
    }

    fn define(ring: &Ring, name: &str, is_there: bool) -> Ring {
        let (app, settings, logged_since) = (crate::id::AppId(1), Default::default(), Epoch::NONE);
        let to =
            is_there.then_some(Definition { app, n: 3, r: None, w: None, settings, logged_since });
        ring.define(Wall(1), &Definitions::new(), (name, to), (false, false))
    }

    #[test]
    fn a_generation_needs_the_feature_level_and_ends_the_layout_of_its_partition_alone() {
        let (old, renewed) = (ring(), [PartitionId(1)]);
        assert_eq!(old.renew(Wall(1), &renewed, &[]).generation(renewed[0]), Epoch::NONE);
        let next = old.finalize(Wall(1)).renew(Wall(2), &renewed, &[]);
        let of = |it| (next.generation(PartitionId(it)), next.layout_epoch(PartitionId(it)));
        assert_eq!([of(0), of(1)], [(Epoch::NONE, old.epoch()), (next.epoch(), next.epoch())]);
        assert_ne!(next.fingerprint(), Ring::from_parts(next.to_parts()).unwrap().fingerprint());
    }

    #[test]
    fn a_ring_remembers_the_last_namespaces_that_were_dropped() {
        let drop = |ring: Ring, name: usize| ring.finalize(Wall(1)).dropping(&name.to_string());
        let ring = (0..=DROPPED_MAX).fold(ring(), drop);
        let dropped = &ring.lineage().dropped;
        assert_eq!((dropped.len(), dropped.get("0")), (DROPPED_MAX, None));
        assert_eq!(dropped[&DROPPED_MAX.to_string()], ring.epoch());
    }

    #[test]
    fn a_ring_contradicts_one_whose_namespaces_it_cannot_have_had() {
        let base = define(&ring().finalized(), "a", true);
        let (known, later) = (define(&base, "x", true), |ring: Ring| ring.finalize(Wall(2)));
        let named = |ring: Ring, known| ring.contradicts(known).cloned();
        assert_eq!(named(later(define(&known, "x", false)), &known), None);
        assert_eq!(named(later(define(&known, "y", true)), &known), None);
        assert_eq!(named(define(&later(base.clone()), "y", true), &known).as_deref(), Some("x"));
        let unchanged = define(&base, "a", true);
        assert_eq!(named(later(known.clone()), &unchanged).as_deref(), Some("x"));
    }

    #[test]
    fn a_drop_that_a_ring_has_forgotten_is_no_contradiction() {
        let known = define(&ring().finalized(), "x", true);
        let drop = |ring: Ring, name: usize| ring.finalize(Wall(1)).dropping(&name.to_string());
        let later = (0..DROPPED_MAX).fold(define(&known, "x", false), drop);
        assert_eq!((later.lineage().dropped.get("x"), later.contradicts(&known)), (None, None));
    }

    #[test]
    fn a_ring_without_the_feature_level_remembers_no_drop() {
        assert_eq!(*ring().dropping("x").lineage(), Lineage::default());
    }

    #[test]
    fn a_ring_with_only_half_of_the_voters_of_another_is_not_beside_it() {
        let base = ring().finalized();
        let seats = base.voters().to_vec();
        let with_voter = |ring: Ring, at: usize| {
            ring.succeed(Wall(1), Parts { voters: vec![seats[0], seats[at]], ..ring.to_parts() })
        };
        let known = with_voter(base.depose(Wall(1), vec![seats[0]]), 1);
        let fork = |at| with_voter(base.hold(Wall(1), true).hold(Wall(1), false), at);
        assert_eq!([1, 2].map(|at| fork(at).is_beside(&known)), [true, false]);
    }

    #[test]
    fn a_ring_is_beside_one_whose_layouts_it_has_missed_until_it_has_changed_them_all() {
        let (base, hold) = (ring().finalized(), |ring: &Ring| ring.hold(Wall(1), true));
        let seats = base.voters().to_vec();
        let (known, fork) = (base.depose(Wall(1), vec![seats[0]]), hold(&hold(&base)));
        assert!(fork.is_beside(&known) && !known.is_beside(&fork));
        assert!(!hold(&known).is_beside(&known) && !fork.is_beside(&base));
        assert!(!fork.recover(Wall(1), &[], seats[0]).is_beside(&known));
        let mut rivals =
            [0, 1].map(|at| base.recover(Wall(1), &[seats[at], seats[2]], Seat(at as u64)));
        rivals[0] = hold(&hold(&rivals[0]));
        assert!(!rivals[0].is_beside(&rivals[1]), "of two recoveries, the higher one wins");
    }

    #[test]
    fn a_ring_is_beside_one_with_other_owners_under_the_same_layout_epochs() {
        let base = ring().finalized();
        let without = |at: usize| base.without(Wall(1), &[base.voters()[at]], &[]).unwrap();
        let with_voters = |ring: Ring| {
            ring.succeed(Wall(1), Parts { voters: vec![base.voters()[2]], ..ring.to_parts() })
        };
        let (known, fork) = (with_voters(without(0)), with_voters(without(1)).hold(Wall(1), true));
        assert_eq!(fork.parts.layout_epochs, known.parts.layout_epochs);
        assert!(fork.is_beside(&known));
    }

    #[test]
    fn a_member_with_other_votes_ends_its_layouts_from_the_feature_level_on() {
        let ends_layout = |ring: Ring| {
            let refuted = Member { vote: crate::id::NodeId(99), ..ring.members()[0].clone() };
            ring.replace(Wall(1), &[refuted]).layout_epoch(PartitionId(0)) > ring.epoch()
        };
        assert_eq!([ring(), ring().finalized()].map(ends_layout), [false, true]);
    }

    #[test]
    fn generations_outlive_a_split_and_a_merge() {
        let ring = ring().finalized().renew(Wall(1), &[PartitionId(1)], &[]);
        let (began, none) = (ring.epoch(), Epoch::NONE);
        for (count, wanted) in [(8, &[none, none, began, began][..]), (2, &[began, none])] {
            let parts = Parts { partitions: Partitions::new(count).unwrap(), ..ring.to_parts() };
            let carried = ring.lineage().carried(ring.partitions(), &parts);
            assert_eq!(carried.generations[..wanted.len()], *wanted);
        }
    }
}
