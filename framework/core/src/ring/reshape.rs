//! The transitions that change a ring's [shape](super::Shape), each a pure function.
//!
//! An order gives the ring a [`Goal`]. The voters then reach it in steps. Each step that changes how
//! records are found has three parts:
//!
//! 1. **Copy**, in an ordinary move, so that the records already lie where the next shape looks for them.
//! 2. **Pause.** New [changes](crate::change) wait, and every register is *closed*: an empty batch is
//!    decided after the last one. All decided writes are then in the tables of a majority, and none is
//!    undecided. Reads and plain writes go on. If a member is lost, or does not report in time, the
//!    pause ends and is tried again later.
//! 3. **Switch**, when every member has reported that it is ready. No data crosses the network for it.
//!    Only the registers' receipts are carried over.
//!
//! # Partitions
//!
//! Partitions are ranges of positions. A **split** gives each part the list of the whole, so it has no
//! first part. A **merge** first moves neighbours to the same owners. A number that is neither a multiple
//! nor a divisor is reached by a split to the least common multiple, and a merge. Each node sorts its records
//! before the pause, and regroups them at the switch (`repartition.rs`).
//!
//! # Replica counts and quorums
//!
//! While a ring is **altering**, each partition has its own list as its targets. A command in the
//! namespace needs its old quorum among the owners and its new one among the targets. Every target copies
//! from every owner, so the new quorums meet each write, however few acknowledged it. If `n` exceeds the
//! number of owners, that number is raised first, in the same way. It is lowered when no namespace needs
//! it any more.
//!
//! The last step of each goal is an ordinary move that spreads the partitions evenly again.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::actor::Wall;
use crate::id::{Epoch, PartitionId};
use crate::key::Partitions;
use crate::ring::{Definition, Definitions, Goal, Layout, Partitioning, Parts, Reason};
use crate::ring::{Ring, RingError, Strategy, Tenure};

impl Ring {
    /// This first ring, with the `configured` namespaces.
    #[must_use]
    pub fn founded_as(self, configured: &Definitions) -> Self {
        self.with(self.parts_with(configured, self.epoch()))
    }

    /// Whether the `configured` namespaces are those of an app that the cluster has never had. Then a ring to come
    /// takes them from the file of one member.
    ///
    /// If they include `default`, only that name is looked at, since another app may have one of the others.
    #[doc(hidden)]
    #[must_use]
    pub fn awaits(&self, configured: &Definitions) -> bool {
        let is_first = self.definitions().is_none() && !configured.is_empty();
        is_first
            && match configured.get_key_value("default") {
                Some((name, _)) => self.is_unchosen(name),
                None => configured.keys().all(|name| self.is_unchosen(name)),
            }
    }

    /// The next ring, with the `configured` namespaces of an app that the cluster was not founded with.
    pub(crate) fn adopting(
        &self,
        now: Wall,
        configured: &Definitions,
        agreed: BTreeSet<String>,
    ) -> Self {
        let parts = self.parts_with(configured, self.epoch().next());
        self.succeed(now, Parts { agreed, reason: Reason::Defined, ..parts })
    }

    fn parts_with(&self, configured: &Definitions, since: Epoch) -> Parts {
        let mut parts = self.to_parts();
        let mut all = self.adopted(configured);
        for (adopted, configured) in all.values_mut().zip(configured.values()) {
            adopted.logged_since = configured.logged_since.min(since);
        }
        parts.shape.definitions = Some(Arc::new(all));
        parts.shape.defined_at = since;
        parts
    }

    /// The ring in which the namespace `name` has the definition `to`, or is gone. A ring without
    /// definitions adopts the `configured` ones first.
    ///
    /// Other replica counts or quorums only become the ring's goal. So does any definition that `waits`
    /// until the owners have all that was written under the present one.
    #[must_use]
    pub fn define(
        &self,
        now: Wall,
        configured: &Definitions,
        (name, to): (&str, Option<Definition>),
        (is_agreed, waits): (bool, bool),
    ) -> Self {
        let mut parts = Parts { reason: Reason::Defined, ..self.to_parts() };
        let mut all = self.definitions().cloned().unwrap_or_else(|| self.adopted(configured));
        let owners = self.owners(PartitionId(0), self.replicas()).len();
        parts.shape.fills_all_owners |= all.values().all(|it| usize::from(it.n) >= owners);
        let counts = |it: &Definition| (it.n, it.r, it.w);
        let is_moved = |from: &Definition, to| waits || counts(from) != counts(to);
        let is_removed = to.is_none() && all.contains_key(name);
        match (all.get(name), to) {
            (Some(from), Some(definition))
                if crate::planted!("altered-at-once", is_moved(from, &definition), false) =>
            {
                let name = name.to_owned();
                parts.shape.goal = Some(Goal::Namespace { name, definition, is_agreed });
                parts.reason = Reason::Reshaping;
            }
            (_, to) => parts.set_namespace(&mut all, name, to, is_agreed),
        }
        parts.shape.definitions = Some(Arc::new(all));
        parts.shape.defined_at = self.epoch().next();
        if parts.shape.goal.is_none() && parts.wanted_replicas() != parts.replicas {
            parts.shape.goal = Some(Goal::Balance);
        }
        let next = self.succeed(now, parts);
        if is_removed { next.dropping(name) } else { next }
    }

    /// The ring whose goal is `to` partitions.
    ///
    /// # Errors
    /// [`RingError`] when the strategy does not take that number, or no way leads to it.
    pub fn repartition(&self, now: Wall, to: Partitions) -> Result<Self, RingError> {
        let (from, strategy) = (self.partitions(), self.strategy());
        if !to.is_power_of_two() && !strategy.takes_any_number_of_partitions() {
            return Err(RingError::NotAPowerOfTwo { partitions: to.count(), strategy });
        }
        if from.common(to).is_none() {
            return Err(RingError::NoCommonMultiple { from: from.count(), to: to.count() });
        }
        let mut parts = Parts { reason: Reason::Reshaping, ..self.to_parts() };
        parts.shape.goal = Some(Goal::Partitions { from, to });
        Ok(self.succeed(now, parts))
    }

    /// The next step towards the goal, once every member is ready. The ring is settled, altering or
    /// paused.
    ///
    /// # Errors
    /// [`RingError`] when the members do not form a valid ring.
    ///
    /// # Panics
    /// When it has no goal.
    pub fn step(&self, now: Wall) -> Result<Self, RingError> {
        let goal = self.goal().expect("only a goal has steps");
        let skips_pause = crate::planted!("switched-without-a-pause");
        let parts = match *goal {
            Goal::Partitions { to, .. } if self.is_paused() => self.regrouped(to),
            Goal::Partitions { to, .. } if !self.is_aligned(to) => self.aligning(to)?,
            Goal::Partitions { to, .. } if skips_pause => self.regrouped(to),
            Goal::Partitions { .. } => self.paused(),
            _ if self.is_paused() || self.is_altering() && skips_pause => self.altered_parts(),
            _ if self.is_altering() => self.paused(),
            Goal::Namespace { ref definition, .. } => {
                self.altering(self.parts.replicas.max(definition.n))
            }
            Goal::Balance => match self.parts.wanted_replicas() {
                wanted if wanted != self.parts.replicas => self.altering(wanted),
                _ => return self.balanced(now),
            },
        };
        Ok(self.succeed(now, parts))
    }

    /// The ring in which changes go on, after a pause that `is_late` or has lost a member.
    #[must_use]
    pub fn resume(&self, now: Wall, is_late: bool) -> Self {
        let mut parts = Parts { reason: Reason::Resumed, ..self.to_parts() };
        parts.shape.late_pauses = parts.shape.late_pauses.saturating_add(is_late.into());
        self.succeed(now, parts)
    }

    /// The settled ring from which the present alteration begins again.
    pub(crate) fn put_off(&self, now: Wall) -> Self {
        self.succeed(now, Parts { target: None, reason: Reason::Reshaping, ..self.to_parts() })
    }

    /// The ring that gives up its goal, and any move. Steps that are done are undone.
    #[must_use]
    pub fn give_up(&self, now: Wall) -> Self {
        let changes_members = self.members().iter().any(|it| it.tenure != Tenure::Member);
        let mut parts = match changes_members {
            true => self.cancelled_parts(),
            false => Parts { target: None, reason: Reason::Cancelled, ..self.to_parts() },
        };
        parts.shape.late_pauses = 0;
        parts.shape.goal = match parts.shape.goal {
            Some(Goal::Partitions { from, .. }) if from != parts.partitions => {
                Some(Goal::Partitions { from, to: from })
            }
            // Neighbours have moved to the same owners.
            Some(Goal::Partitions { to, .. })
                if self.next_count(to).count() < self.partitions().count()
                    && self.is_aligned(to) =>
            {
                Some(Goal::Balance)
            }
            Some(Goal::Balance) | None => None,
            Some(_) => (parts.wanted_replicas() != parts.replicas).then_some(Goal::Balance),
        };
        self.succeed(now, parts)
    }

    /// The partitions after the next switch, if the goal is another number of them.
    pub(crate) fn next_partitions(&self) -> Option<Partitions> {
        match self.goal()? {
            Goal::Partitions { to, .. } => Some(self.next_count(*to)),
            _ => None,
        }
    }

    fn paused(&self) -> Parts {
        let mut parts = Parts { reason: Reason::Paused, ..self.to_parts() };
        parts.shape.is_paused = true;
        parts
    }

    /// The number of partitions after the next switch on the way to `to`.
    fn next_count(&self, to: Partitions) -> Partitions {
        let common = self.partitions().common(to).expect("a goal has a way");
        if common == self.partitions() { to } else { common }
    }

    /// Whether all partitions that the next switch merges have the same owners.
    fn is_aligned(&self, to: Partitions) -> bool {
        let (own, next) = (self.partitions(), self.next_count(to));
        let owners = |partition| self.parts.layout.owners(partition);
        let first_of = |partition| own.of(next.start(next.of(own.start(partition))));
        let is_aligned = |partition| owners(partition) == owners(first_of(partition));
        crate::planted!("merged-where-they-lie", own.iter().all(is_aligned), true)
    }

    /// Moves each partition to where the strategy puts it as a part of one of `to`.
    fn aligning(&self, to: Partitions) -> Result<Parts, RingError> {
        let merged = self.with(self.regrouped(to)).place(self.members())?;
        let target = Some(merged.regrouped(to, self.partitions()));
        Ok(Parts { target, reason: Reason::Moving, ..self.to_parts() })
    }

    fn regrouped(&self, to: Partitions) -> Parts {
        let (partitions, since) = (self.next_count(to), self.epoch().next());
        let mut parts = Parts {
            partitions,
            layout: self.parts.layout.regrouped(self.partitions(), partitions),
            layout_epochs: vec![Epoch::NONE; partitions.count() as usize],
            reason: Reason::Reshaped,
            ..self.to_parts()
        };
        let Partitioning { founded, generation, .. } = self.partitioning();
        let generation = generation.saturating_add(1);
        parts.shape.partitioning = Some(Partitioning { founded, generation, since });
        parts.shape.late_pauses = 0;
        if partitions == to {
            parts.shape.goal = Some(Goal::Balance);
        }
        parts
    }

    /// Moves to the same lists, of which `replicas` are owners.
    fn altering(&self, replicas: u8) -> Parts {
        let layout = &self.parts.layout;
        let replicas = if self.strategy() == Strategy::Full { layout.replicas() } else { replicas };
        let target = Some(Layout::new(replicas, layout.width(), layout.lists().to_vec()));
        let mut parts = Parts { target, reason: Reason::Moving, ..self.to_parts() };
        parts.shape.is_altering = true;
        parts
    }

    fn altered_parts(&self) -> Parts {
        let mut parts = Parts { reason: Reason::Reshaped, ..self.to_parts() };
        parts.layout = parts.target.take().expect("what is altering moves");
        parts.shape.late_pauses = 0;
        match self.goal().filter(|_| self.alteration().is_some()) {
            Some(Goal::Namespace { name, definition, is_agreed }) => {
                let mut all = self.definitions().cloned().unwrap_or_default();
                parts.set_namespace(&mut all, name, Some(definition.clone()), *is_agreed);
                parts.shape.definitions = Some(Arc::new(all));
                parts.shape.defined_at = self.epoch().next();
                parts.shape.goal = Some(Goal::Balance);
            }
            Some(Goal::Partitions { .. } | Goal::Balance) | None => {
                parts.shape.replicas_min = parts.replicas_min();
                parts.replicas = parts.layout.replicas();
            }
        }
        parts
    }

    fn balanced(&self, now: Wall) -> Result<Self, RingError> {
        let mut parts = self.begin(now, self.members().to_vec())?.parts;
        (parts.shape.goal, parts.is_held) = (None, self.is_held());
        Ok(self.with(parts))
    }
}

impl Parts {
    fn set_namespace(
        &mut self,
        all: &mut Definitions,
        name: &str,
        to: Option<Definition>,
        is_agreed: bool,
    ) {
        self.agreed.remove(name);
        all.remove(name);
        if let Some(mut definition) = to {
            definition.logged_since = definition.logged_since.min(self.epoch.next());
            self.agreed.extend(is_agreed.then(|| name.to_owned()));
            all.insert(name.to_owned(), definition);
        }
    }

    fn replicas_min(&self) -> u8 {
        if self.shape.replicas_min == 0 { self.replicas } else { self.shape.replicas_min }
    }

    /// The number of owners that the namespaces need.
    fn wanted_replicas(&self) -> u8 {
        let all = self.shape.definitions.iter().flat_map(|it| it.values());
        let counts = all.map(|it| it.n).filter(|_| self.strategy != Strategy::Full);
        counts.fold(self.replicas_min(), u8::max)
    }
}

#[cfg(test)]
mod tests;
