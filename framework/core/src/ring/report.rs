//! The load of each member, and the differences between two rings.

use std::collections::BTreeMap;

use crate::id::{NodeName, Seat};
use crate::ring::Ring;

/// The load of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Load {
    /// The name of its seat.
    pub name: NodeName,
    /// Partitions it owns.
    pub owned: usize,
    /// Partitions that it is the primary of.
    pub led: usize,
}

/// How far one ring is from another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moves {
    /// Replicas assigned to a new owner. Each requires a copy.
    pub gained: usize,
    /// Partitions whose primary changed.
    pub led_anew: usize,
}

/// Where zones are too few, or too small, to keep the copies of a partition apart.
///
/// A member that names no zone is a zone of its own, so a cluster without zones has none of these.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Crowding {
    /// Partitions of which one zone has two owners or more.
    pub owners: usize,
    /// Partitions whose first fallback is in the same zone as an owner.
    pub fallbacks: usize,
}

impl Crowding {
    /// Whether any partition is affected.
    #[must_use]
    pub fn is_any(self) -> bool {
        self != Self::default()
    }
}

/// Describes the first zone whose members own at least half as much again as their weights ask for, as one does whose name
/// is mistyped. Each member comes with its zone, its weight and the number of partitions that it owns.
pub fn lopsided<'a>(members: impl Iterator<Item = (Option<&'a str>, u64, u64)>) -> Option<String> {
    let (mut zones, mut all) = (BTreeMap::<_, (u64, u64)>::new(), (0, 0));
    for (zone, weight, owned) in members {
        for sum in zone.map(|it| zones.entry(it).or_default()).into_iter().chain([&mut all]) {
            *sum = (sum.0 + weight, sum.1 + owned);
        }
    }
    zones.into_iter().find_map(|(zone, (weight, owned))| {
        let share = (all.1 * weight).div_ceil(all.0.max(1));
        (2 * owned >= 3 * share && owned > share + 2).then(|| {
            format!("zone {zone} has {owned} copies of partitions, and its share is {share}: check its name, or add nodes to it")
        })
    })
}

impl Ring {
    /// See [`lopsided`]. It judges where a move ends.
    #[must_use]
    pub fn lopsided(&self) -> Option<String> {
        if self.is_moving() {
            return self.settle(self.decided_at()).lopsided();
        }
        let loads = self.members().iter().zip(self.balance());
        let loads =
            loads.map(|(it, load)| (it.zone.as_deref(), it.weight.into(), load.owned as u64));
        lopsided(loads).filter(|_| self.strategy() != super::Strategy::Custom)
    }

    /// The load of each member, in name order.
    #[must_use]
    pub fn balance(&self) -> Vec<Load> {
        let mut owned: Vec<Seat> = Vec::new();
        let mut led = Vec::new();
        for partition in self.parts.partitions.iter() {
            let owners = self.owners(partition, self.replicas());
            owned.extend(owners);
            led.push(self.primary(partition, self.replicas()));
        }
        owned.sort_unstable();
        led.sort_unstable();
        let load = |name: &NodeName| Load {
            name: name.clone(),
            owned: occurrences(&owned, name.seat()),
            led: occurrences(&led, name.seat()),
        };
        self.parts.members.iter().map(|member| load(&member.name)).collect()
    }

    /// How many partitions have copies in one zone.
    #[must_use]
    pub fn crowding(&self) -> Crowding {
        // A custom placement gives zones its own meaning.
        if self.strategy() == super::Strategy::Custom {
            return Crowding::default();
        }
        let zones: BTreeMap<_, _> =
            self.parts.members.iter().map(|member| (member.name.seat(), &member.zone)).collect();
        // Members without a zone never share one.
        let is_shared = |seat: &Seat, others: &[Seat]| {
            let zone = zones[seat];
            zone.is_some() && others.iter().any(|other| zones[other] == zone)
        };
        let mut crowding = Crowding::default();
        for partition in self.parts.partitions.iter() {
            let list = self.preference(partition);
            let owners = self.owners(partition, self.replicas());
            let shared = (1..owners.len()).any(|at| is_shared(&owners[at], &owners[..at]));
            let fallback = list.get(owners.len());
            crowding.owners += usize::from(shared);
            crowding.fallbacks += usize::from(fallback.is_some_and(|it| is_shared(it, owners)));
        }
        crowding
    }

    /// The moves from `earlier` to this ring. If that had other partitions, each of this ring's is
    /// compared with the one in which it begins.
    #[must_use]
    pub fn moves(&self, earlier: &Self) -> Moves {
        let mut moves = Moves::default();
        for partition in self.parts.partitions.iter() {
            let then = earlier.partition(self.parts.partitions.start(partition));
            let before = earlier.owners(then, earlier.replicas());
            let now = self.owners(partition, self.replicas());
            moves.gained += now.iter().filter(|owner| !before.contains(owner)).count();
            moves.led_anew += usize::from(now.first() != before.first());
        }
        moves
    }
}

fn occurrences(sorted: &[Seat], seat: Seat) -> usize {
    sorted.partition_point(|&s| s <= seat) - sorted.partition_point(|&s| s < seat)
}
