//! Commands that meet a ring of another [shape](crate::ring::Shape).
//!
//! A command that was planned under other definitions gets a new plan before its next attempt. After a
//! change of partitions, a command stays with its coordinator, although its replica may now belong to
//! another shard. It is then forwarded like any other, and this node may be the owner that it goes to.

use crate::app::{Apps, Kind, Plan};
use crate::coordinator::Coordinator;
use crate::coordinator::op::Op;
use crate::id::{ActorId, PartitionId};
use crate::rare::{Mark, reached};
use crate::ring::Ring;
use crate::shard::shard_of;

impl Coordinator {
    /// Sets the number of shards of its node.
    #[must_use]
    pub fn among(self, shards: u8) -> Self {
        Self { shards, ..self }
    }

    /// Replaces its apps, whose namespaces have changed.
    pub fn set_apps(&mut self, apps: Apps) {
        self.has_sloppy_writes = apps.have_sloppy_writes();
        self.cache_prefixes = apps.cache_prefixes();
        self.cached_namespaces = apps.cached_namespaces();
        self.apps = apps;
    }

    /// Whether this node's replica of `partition` belongs to this coordinator's shard.
    #[inline]
    pub(super) fn hosts(&self, partition: PartitionId) -> bool {
        self.shards == 1 || ActorId::Shard(shard_of(partition, self.shards)) == self.actor
    }

    /// Whether `op` was planned under other definitions than the ring's.
    pub(super) fn has_old_plan(&self, op: &Op) -> bool {
        let ring = self.view.ring.as_ref().filter(|_| op.namespace.is_some());
        ring.is_some_and(|ring| ring.defined_at() != op.defined_at)
    }

    /// Gives `op` the plan that it has under `ring`. Returns whether it now runs in another way.
    #[inline]
    pub(super) fn plan_anew(&mut self, op: &mut Op, ring: &Ring) -> bool {
        if crate::planted!("old-plan-is-kept", !self.has_old_plan(op), true) {
            return false;
        }
        op.defined_at = ring.defined_at();
        // A command that the app cannot plan fails where it runs.
        let Ok(plan) = self.apps.plan(op.app, &op.command) else {
            return false;
        };
        let is_clocked = plan.kind == Kind::Clocked;
        let plan = if is_clocked { Plan { kind: Kind::Write, ..plan } } else { plan };
        if (plan, is_clocked) != (op.plan, op.is_clocked) {
            reached(Mark::PlannedAnew);
        }
        // Once it has a ticket, it stays a change.
        if op.ticket().is_some() {
            op.plan = Plan { kind: op.plan.kind, ..plan };
            return false;
        }
        let is_other = (plan.kind, is_clocked) != (op.plan.kind, op.is_clocked);
        (op.plan, op.is_clocked) = (plan, is_clocked);
        op.is_sloppy = !is_clocked && self.is_sloppy(op.client, plan, (op.app, &op.command));
        op.given = op.given.filter(|_| !is_other);
        is_other
    }

    /// Forgets what it knows of the partitions before `ring`. Their owners compare their records anew.
    pub(super) fn regroup(&mut self, ring: &Ring) {
        for op in self.ops.values_mut() {
            (op.partition, op.is_interrupted) = (ring.partition(op.key), true);
        }
        self.unconfirmed.forget();
        (self.retiring, self.sealed) = Default::default();
    }
}
