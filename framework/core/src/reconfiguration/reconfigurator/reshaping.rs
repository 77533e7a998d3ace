//! Orders about namespaces and partitions, and the steps that carry them out.

use std::time::Duration;

use crate::actor::{Now, Wall};
use crate::id::{Epoch, check_name};
use crate::key::Partitions;
use crate::reconfiguration::policy::{self, Define, Next, OrderRefused, Plan};
use crate::reconfiguration::reconfigurator::Reconfigurator;
use crate::ring::{DEFINITIONS_MAX, Definition, Goal, LOG_WIRE_MIN, Reason, Ring, SHAPE_WIRE_MIN};

/// How long the first pause for a step may last. Each one that is late doubles it, so many times.
const PAUSE_MAX: Duration = Duration::from_millis(500);
const DOUBLINGS_MAX: u8 = 4;

impl Reconfigurator {
    /// Previews a change to `partitions`.
    ///
    /// # Errors
    /// [`OrderRefused`] when the change cannot be made.
    pub fn plan_partitions(&self, partitions: Partitions) -> Result<Plan, OrderRefused> {
        let ordered = self.repartition(Wall::default(), None, partitions)?;
        policy::plan_goal(self.known_ring()?, &self.known, ordered, &self.settings)
    }

    pub(super) fn repartition(
        &self,
        now: Wall,
        planned: Option<Epoch>,
        partitions: Partitions,
    ) -> Result<Ring, OrderRefused> {
        let ring = self.planned_ring(planned)?;
        if has_goal(ring) || ring.is_moving() {
            return Err(OrderRefused::Busy);
        }
        if partitions == ring.partitions() {
            return Err(OrderRefused::Nothing);
        }
        self.check_shape_wire(ring)?;
        Ok(ring.repartition(now, partitions)?)
    }

    pub(super) fn define(&self, now: Now, order: Define) -> Result<Ring, OrderRefused> {
        let Define { defined_at, name, definition, is_agreed, waits } = order;
        let ring = self.known_ring()?;
        check_name(&name)?;
        if defined_at != ring.defined_at() {
            return Err(OrderRefused::Outdated { planned: defined_at, found: ring.epoch() });
        }
        if definition.as_ref().is_some_and(|it| !it.is_valid()) {
            return Err(OrderRefused::BadQuorums);
        }
        self.check_shape_wire(ring)?;
        if ring.agreed().contains(&name) && !(is_agreed && definition.is_some()) {
            self.check_collections(ring)?;
        }
        if definition.as_ref().is_some_and(Definition::is_logged) {
            if !is_agreed {
                return Err(OrderRefused::Logged);
            }
            if !ring.has_logs() {
                self.check_wire(ring, LOG_WIRE_MIN)?;
            }
        }
        let next =
            ring.define(now.wall, &self.definitions, (&name, definition), (is_agreed, waits));
        let is_its_own =
            matches!(ring.goal(), Some(Goal::Namespace { name: it, .. }) if *it == name);
        if is_its_own || ring.goal() != next.goal() && has_goal(ring) {
            return Err(OrderRefused::Busy);
        }
        match next.definitions().is_some_and(|all| all.len() > DEFINITIONS_MAX) {
            true => Err(OrderRefused::TooManyNamespaces),
            false => Ok(next),
        }
    }

    /// Once a ring has a shape, no older node is let in.
    fn check_shape_wire(&self, ring: &Ring) -> Result<(), OrderRefused> {
        if ring.has_shape() { Ok(()) } else { self.check_wire(ring, SHAPE_WIRE_MIN) }
    }

    /// The next step of a ring that is settled or altering, if it is due, and its delay.
    pub(super) fn next_step(&self, ring: &Ring) -> Option<(Next, Duration)> {
        let is_due = ring.goal().is_some() && self.known.unready(ring).next().is_none();
        let is_again = ring.reason() == Reason::Resumed;
        is_due.then_some((Next::Step, self.settings.settle_delay * u32::from(is_again)))
    }

    /// How a pause ends, and after how long.
    pub(super) fn end_of_pause(&self, ring: &Ring) -> (Next, Duration) {
        if self.known.unready(ring).next().is_none() {
            return (Next::Step, Duration::ZERO);
        }
        match ring.members().iter().all(|member| self.known.answers(member)) {
            true => (Next::Resume { is_late: true }, PAUSE_MAX * (1 << doublings(ring))),
            false => (Next::Resume { is_late: false }, Duration::ZERO),
        }
    }
}

/// Whether `ring` has a goal that a new one cannot replace. Every goal ends with the balance.
fn has_goal(ring: &Ring) -> bool {
    ring.is_altering() || ring.goal().is_some_and(|goal| *goal != Goal::Balance)
}

fn doublings(ring: &Ring) -> u8 {
    ring.late_pauses().min(DOUBLINGS_MAX)
}
