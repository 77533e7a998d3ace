//! A ring's **feature level**, and the **generations** of its partitions.
//!
//! What older nodes could not take part in starts at a feature level. A level is a protocol number that every
//! member speaks. A new cluster has it from the start, and an upgraded one when the operator finalizes the upgrade.
//!
//! A partition gets a new generation when it goes on although a majority of its owners has lost what it
//! acknowledged. Its history then continues from an earlier state. Records of the part that was cut off must never be
//! merged with what is agreed afterwards (`replica/generation.rs`).

use std::collections::{BTreeMap, BTreeSet};

use crate::actor::Wall;
use crate::codec::encode;
use crate::id::{Epoch, NodeId, PartitionId, Seat, check_name};
use crate::quorum::REPLICAS_MAX;
use crate::ring::{Parts, Reason, Ring, RingError, Suspects};

/// The feature level of this release. It brings generations and checkpoints.
pub const FEATURE_LEVEL: u32 = 7;

/// How many dropped namespaces a ring remembers.
const DROPPED_MAX: usize = 256;
/// How many of its ancestors a ring remembers.
const ANCESTORS_MAX: usize = 256;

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
    /// The low halves of the fingerprints of the rings before it, the latest first, back to the last jump of the epoch.
    pub ancestors: Vec<u32>,
    /// What may be torn, by the replica count that its namespaces had then.
    pub suspects: BTreeMap<u8, Suspects>,
    /// The last ring that took reports of suspects. It tells a second loss of the same ones from the first.
    pub suspected_at: Epoch,
    /// The last ring that one node has decided alone, in a recovery, and the identity of that node's votes.
    pub imposed: Option<(Epoch, NodeId)>,
    /// By partition, the last recovery that went on without most owners of some of its records. Empty if none has.
    pub given_up: Vec<Epoch>,
    /// The members that the collection of tombstones [does not wait for](Ring::is_lapsed).
    pub lapsed: BTreeSet<Seat>,
    /// The namespaces without a definition that stay unagreed: an operator has said so, or they were so when the upgrade
    /// was finalized. Any other that an app would found as agreed becomes agreed.
    pub unagreed: BTreeSet<String>,
}

impl Lineage {
    /// The lineage of `ring`, for a ring of `parts` that is made from it.
    pub(super) fn carried(ring: &Ring, parts: &Parts) -> Self {
        let (mut next, before) = (ring.lineage.clone(), ring.partitions());
        if parts.epoch == ring.epoch().next() && ring.is_finalized() {
            next.ancestors.insert(0, ring.mark());
            next.ancestors.truncate(ANCESTORS_MAX);
        } else if parts.epoch != ring.epoch() {
            next.ancestors.clear();
        }
        let is_member = |seat: &Seat| parts.members.iter().any(|member| member.seat() == *seat);
        next.absent.retain(|seat, _| is_member(seat));
        next.lapsed.retain(is_member);
        next.unagreed.retain(|name| !parts.agreed.contains(name));
        if before != parts.partitions {
            for epochs in [&mut next.generations, &mut next.given_up] {
                if !epochs.is_empty() {
                    let of = |part: PartitionId| epochs[usize::from(part.0)];
                    let latest = |it| before.across(parts.partitions, it).map(of).max();
                    *epochs = parts.partitions.iter().filter_map(latest).collect();
                }
            }
            next.suspects.values_mut().for_each(|it| it.regroup(before, parts.partitions));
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
        // Its parent's fingerprint covers the others.
        self.ancestors.first().into_iter().for_each(|parent| say(&parent.to_le_bytes()));
        if !self.suspects.is_empty() || self.imposed.is_some() {
            say(&encode(&(&self.suspects, self.imposed)));
        }
        if self.suspected_at != Epoch::NONE {
            say(&self.suspected_at.0.to_le_bytes());
        }
        self.given_up.iter().for_each(|it| say(&it.0.to_le_bytes()));
        self.lapsed.iter().for_each(|it| say(&it.0.to_le_bytes()));
        if !self.unagreed.is_empty() {
            say(&encode(&self.unagreed));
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
        let (Lineage { generations, given_up, .. }, layouts) =
            (&lineage, &self.parts.layout_epochs);
        let is_whole = |epochs: &[Epoch]| epochs.is_empty() || epochs.len() == layouts.len();
        if !is_whole(generations) || generations.iter().zip(layouts).any(|(it, at)| it > at) {
            return Err(RingError::Malformed { what: "its generations do not fit its layouts" });
        }
        if !is_whole(given_up) || given_up.iter().any(|it| *it > self.epoch()) {
            return Err(RingError::Malformed { what: "the partitions that it gave up do not fit" });
        }
        if lineage.dropped.len() > DROPPED_MAX
            || lineage.dropped.values().any(|it| *it > self.epoch())
        {
            return Err(RingError::Malformed { what: "its dropped namespaces do not fit" });
        }
        if lineage.lapsed.iter().any(|seat| self.member(*seat).is_none()) {
            return Err(RingError::Malformed { what: "its lapsed members are not its members" });
        }
        let is_wrong = |name: &String| check_name(name).is_err() || self.agreed().contains(name);
        if lineage.unagreed.iter().any(is_wrong) {
            return Err(RingError::Malformed { what: "its unagreed namespaces do not fit" });
        }
        if lineage.ancestors.len() > ANCESTORS_MAX {
            return Err(RingError::Malformed { what: "it has too many ancestors" });
        }
        let is_beyond = |it: &u16| u32::from(*it) >= self.partitions().count();
        let mut suspects = lineage.suspects.iter();
        if suspects.any(|(n, it)| *n > REPLICAS_MAX || it.partitions.iter().any(is_beyond)) {
            return Err(RingError::Malformed { what: "its suspects do not fit" });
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

    /// Whether the member on `seat` has **lapsed**: it was down while tombstones filled the memory, so the others collect
    /// those of agreed records without it. It keeps its seat and its votes. It counts for nothing until a ring has taken it
    /// back, and it has compared its records with those of one other owner.
    #[must_use]
    pub fn is_lapsed(&self, seat: Seat) -> bool {
        self.lineage.lapsed.contains(&seat)
    }

    /// The next ring, in which the members `away` have lapsed too.
    pub(crate) fn lapse(&self, now: Wall, away: &[Seat]) -> Self {
        let next = self.succeed(now, Parts { reason: Reason::Primacy, ..self.to_parts() });
        next.with_more_lapsed(away)
    }

    /// The same for this undecided ring itself.
    pub(crate) fn with_more_lapsed(self, seats: &[Seat]) -> Self {
        let lapsed = self.lineage.lapsed.iter().chain(seats).copied().collect();
        self.with_lapsed(lapsed)
    }

    /// This undecided ring, with exactly these `lapsed` members. Any difference ends all layouts: a partition may be polled
    /// at a member that does not own it.
    pub(super) fn with_lapsed(mut self, lapsed: BTreeSet<Seat>) -> Self {
        if lapsed == self.lineage.lapsed {
            return self;
        }
        self.parts.layout_epochs.fill(self.parts.epoch);
        let lineage = Lineage { lapsed, ..self.lineage.clone() };
        self.descended(lineage)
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

    /// Whether neither this ring nor an operator has chosen the consistency of the namespace `name`.
    #[must_use]
    pub fn is_unchosen(&self, name: &str) -> bool {
        let Lineage { unagreed, dropped, .. } = &self.lineage;
        let is_defined = self.definitions().is_some_and(|all| all.contains_key(name));
        let is_listed = self.agreed().contains(name) || unagreed.contains(name);
        self.is_finalized() && !is_listed && !is_defined && !dropped.contains_key(name)
    }

    /// This undecided ring, in which those of `names` that are [unchosen](Ring::is_unchosen) stay unagreed.
    pub(crate) fn leaving_unagreed<'n>(self, names: impl Iterator<Item = &'n String>) -> Self {
        let mut lineage = self.lineage.clone();
        lineage.unagreed.extend(names.filter(|name| self.is_unchosen(name)).cloned());
        self.descended(lineage)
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

    /// This undecided ring, which goes on without most owners of some records of `partitions`.
    pub(crate) fn giving_up(self, partitions: &[PartitionId]) -> Self {
        if !self.is_finalized() || partitions.is_empty() {
            return self;
        }
        let mut lineage = self.lineage.clone();
        lineage.given_up.resize(self.parts.layout_epochs.len(), Epoch::NONE);
        partitions.iter().for_each(|it| lineage.given_up[usize::from(it.0)] = self.epoch());
        self.descended(lineage)
    }

    /// How many partitions the recoveries after `epoch` have [given up](Lineage::given_up).
    pub(crate) fn given_up_after(&self, epoch: Epoch) -> usize {
        self.lineage.given_up.iter().filter(|it| **it > epoch).count()
    }

    /// This undecided ring, which the node that votes as `vote` decides alone.
    pub(crate) fn imposed_by(self, vote: NodeId) -> Self {
        let imposed = self.is_finalized().then_some((self.epoch(), vote));
        let lineage = Lineage { imposed, ..self.lineage.clone() };
        self.descended(lineage)
    }

    #[expect(clippy::cast_possible_truncation, reason = "the low half of a hash is one, too")]
    fn mark(&self) -> u32 {
        self.fingerprint as u32
    }

    /// Whether this later ring descends from another ring of the epoch of `known`, as after a disk was put back.
    pub(crate) fn is_apart_from(&self, known: &Self) -> bool {
        let between = self.epoch().0.checked_sub(known.epoch().next().0);
        let ancestor = between.and_then(|it| self.lineage.ancestors.get(usize::try_from(it).ok()?));
        ancestor.is_some_and(|it| *it != known.mark())
    }

    /// A namespace that differs between this later ring and `known` under one [date](Ring::defined_at). The two are of
    /// different histories, and a node would go on with the old definition.
    pub(crate) fn contradicts<'k>(&'k self, known: &'k Self) -> Option<&'k String> {
        let is_later = known.is_finalized() && self.epoch() > known.epoch();
        let (ours, theirs) = (self.definitions().zip(known.definitions()))
            .filter(|_| is_later && self.defined_at() == known.defined_at())?;
        theirs.keys().chain(ours.keys()).find(|name| ours.get(*name) != theirs.get(*name))
    }

    /// Whether the namespace `name` may exist under this ring.
    pub(crate) fn defines(&self, name: &str) -> bool {
        self.definitions().is_none_or(|all| all.contains_key(name))
    }

    /// The namespaces that have become agreed since the ring `before`, and may have had plain writes.
    pub(crate) fn switched_since<'a>(
        &'a self,
        before: &'a Self,
    ) -> impl Iterator<Item = &'a String> {
        let is_created = |name: &str| {
            !before.defines(name) && self.definitions().is_some_and(|all| all.contains_key(name))
        };
        self.agreed().difference(before.agreed()).filter(move |name| !is_created(name))
    }

    /// This undecided ring, which removes the namespace `name`.
    pub(super) fn dropping(self, name: &str) -> Self {
        if !self.is_finalized() {
            return self;
        }
        let mut lineage = self.lineage.clone();
        lineage.dropped.insert(name.to_owned(), self.epoch());
        lineage.suspects.retain(|_, it| !(it.namespaces.remove(name) && it.namespaces.is_empty()));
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
    use crate::key::Partitions;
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
    fn a_ring_contradicts_one_with_other_namespaces_of_the_same_date_until_a_recovery() {
        let base = define(&ring().finalized(), "a", true);
        let (known, later) = (define(&base, "x", true), |ring: Ring| ring.hold(Wall(2), true));
        let named = |ring: Ring| ring.contradicts(&known).cloned();
        assert_eq!(named(later(known.clone())), None);
        assert_eq!(named(define(&later(base.clone()), "y", true)), None);
        let other = define(&base, "y", true);
        assert_eq!(named(later(other.clone())).as_deref(), Some("x"));
        assert_eq!(named(other.recover(Wall(2), &[], Seat(0))), None);
    }

    #[test]
    fn a_ring_contradicts_one_that_lacks_a_namespace_of_the_same_date() {
        let base = define(&ring().finalized(), "a", true);
        let [known, other] = ["a", "x"].map(|name| define(&base, name, true));
        assert_eq!(other.hold(Wall(2), true).contradicts(&known).unwrap(), "x");
    }

    #[test]
    fn a_ring_contradicts_one_with_another_definition_of_the_same_name_and_date() {
        let base = ring().finalized();
        let known = define(&base, "x", true);
        let to = Definition {
            r: Some(std::num::NonZeroU8::MIN),
            ..known.definitions().unwrap()["x"].clone()
        };
        let other = base.define(Wall(1), &Definitions::new(), ("x", Some(to)), (false, false));
        assert_eq!(other.hold(Wall(2), true).contradicts(&known).unwrap(), "x");
    }

    #[test]
    fn a_recovery_dates_the_namespaces_anew_from_the_feature_level_on() {
        let is_dated_anew = |ring: Ring| {
            let known = define(&ring, "x", true);
            known.recover(Wall(2), &[], Seat(0)).defined_at() > known.defined_at()
        };
        assert_eq!([ring(), ring().finalized()].map(is_dated_anew), [false, true]);
    }

    #[test]
    fn a_ring_without_the_feature_level_remembers_no_drop() {
        assert_eq!(*ring().dropping("x").lineage(), Lineage::default());
    }

    #[test]
    fn a_ring_is_apart_from_one_that_is_not_among_its_last_ancestors() {
        let base = ring().finalized();
        let after =
            |ring: &Ring, count| (0..count).fold(ring.clone(), |it, _| it.hold(Wall(1), true));
        let known = base.hold(Wall(1), false);
        let counts = [0, 1, 2, ANCESTORS_MAX + 1, ANCESTORS_MAX + 2];
        let are_apart = counts.map(|count| after(&base, count).is_apart_from(&known));
        assert_eq!(are_apart, [false, false, true, true, false]);
        assert!(counts.iter().all(|count| !after(&known, *count).is_apart_from(&known)));
        assert!(after(&ring(), 2).lineage().ancestors.is_empty(), "older nodes would lose them");
    }

    #[test]
    fn a_ring_is_received_with_as_many_ancestors_as_it_remembers_and_no_more() {
        let fits = |count| {
            ring().with_lineage(Lineage { ancestors: vec![1; count], ..Lineage::default() }).is_ok()
        };
        assert_eq!([ANCESTORS_MAX, ANCESTORS_MAX + 1].map(fits), [true, false]);
    }

    #[test]
    fn a_ring_that_is_remade_under_its_epoch_keeps_its_ancestors() {
        let ring = ring().finalized().hold(Wall(1), true);
        assert_eq!(ring.with(ring.to_parts()).lineage(), ring.lineage());
    }

    #[test]
    fn of_two_recoveries_the_higher_is_not_apart_from_the_lower() {
        let base = ring().finalized().hold(Wall(1), true).hold(Wall(1), false);
        let [lower, higher] = [0, 1].map(|by| base.recover(Wall(1), &[], Seat(by)));
        assert!(!higher.is_apart_from(&lower) && !higher.hold(Wall(1), true).is_apart_from(&lower));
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
    fn what_was_given_up_needs_the_feature_level_and_must_fit_the_ring() {
        let lost = [PartitionId(1)];
        assert_eq!(*ring().giving_up(&lost).lineage(), Lineage::default());
        let (plain, epoch) = (ring().finalized(), ring().epoch());
        assert_eq!(plain.clone().giving_up(&[]), plain);
        assert_ne!(plain.clone().giving_up(&lost).fingerprint(), plain.fingerprint());
        let fits =
            |given_up| ring().with_lineage(Lineage { given_up, ..Lineage::default() }).is_ok();
        let lists = [vec![epoch; 4], vec![epoch; 3], vec![epoch.next(); 4]];
        assert_eq!(lists.map(fits), [true, false, false]);
    }

    #[test]
    fn the_fingerprint_tells_which_partitions_were_given_up() {
        let of = |partition| ring().finalized().giving_up(&[PartitionId(partition)]).fingerprint();
        assert_ne!(of(0), of(1));
    }

    #[test]
    fn generations_and_what_was_given_up_outlive_a_split_and_a_merge() {
        let lost = [PartitionId(1)];
        let ring = ring().finalized().renew(Wall(1), &lost, &[]).giving_up(&lost);
        let (began, none) = (ring.epoch(), Epoch::NONE);
        for (count, wanted) in [(8, &[none, none, began, began][..]), (2, &[began, none])] {
            let parts = Parts { partitions: Partitions::new(count).unwrap(), ..ring.to_parts() };
            let carried = Lineage::carried(&ring, &parts);
            assert_eq!(carried.generations[..wanted.len()], *wanted);
            assert_eq!(carried.given_up, carried.generations);
        }
    }
}
