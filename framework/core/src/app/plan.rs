//! How a command runs.

use serde::{Deserialize, Serialize};

use crate::quorum::Need;

/// How a command runs: where, on how many replicas, and how many must answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// Where it runs.
    pub kind: Kind,
    /// The number of replicas that the command addresses; fewer if there are fewer than `n` nodes.
    pub n: u8,
    /// How many of them must answer before the caller is answered.
    pub need: Need,
    /// How the replicas' replies are merged.
    pub reconcile: Reconcile,
}

/// Where a command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// At a quorum of replicas, and at spare ones if those are slow. Writes nothing.
    Read,
    /// At all replicas in parallel.
    Write,
    /// At the partition's primary, one command at a time; the other replicas get its records.
    /// Where the ring agrees on the app's commands, it runs as a [`Kind::Change`].
    Primary,
    /// At one owner, one command at a time; a majority of the owners agree on its result.
    Change,
    /// At any one owner; the other replicas get its records.
    Led,
    /// As [`Kind::Led`], above the versions that a quorum of replicas has reported.
    Clocked,
}

/// How the replicas' replies are merged into one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reconcile {
    /// The reply of the replica with the freshest records wins.
    Freshest,
    /// [`crate::app::App::reconcile`] merges them.
    App,
}

impl Kind {
    /// The old name of [`Kind::Primary`].
    #[deprecated(note = "it is called `Primary`")]
    #[allow(non_upper_case_globals, reason = "it was a variant")]
    pub const Owner: Self = Self::Primary;
}

impl Plan {
    /// Writes to all `n` replicas and replies after `q` have acknowledged.
    ///
    /// If the cluster is so small that a partition has fewer than `q` owners, all owners must
    /// respond. The other constructors behave the same. For a strict count, use [`Plan::new`] with
    /// [`Need::exactly`].
    ///
    /// # Panics
    /// When `n` or `q` is zero, as do the other constructors.
    #[must_use]
    pub fn write(n: u8, q: u8) -> Self {
        Self::new(Kind::Write, n, Need::up_to(q))
    }

    /// Reads from the fastest `q` of `n` replicas, and repairs stale ones before replying.
    #[must_use]
    pub fn read(n: u8, q: u8) -> Self {
        Self::new(Kind::Read, n, Need::up_to(q))
    }

    /// Runs as a [change](crate::change) among `n` owners: it is linearizable, takes effect at most
    /// once, and goes on while any majority of them is there.
    ///
    /// The handler may run more than once, and only one run counts. All commands on a record must name
    /// the same `n`. A [`Plan::read`] of a majority sees every change that was acknowledged before it.
    #[must_use]
    pub fn change(n: u8) -> Self {
        Self::new(Kind::Change, n, Need::Majority)
    }

    /// As [`Plan::change`], for a command that cannot write. If its app [has queries](crate::app::App::HAS_QUERIES), it usually
    /// runs at the proposer alone, with no proposal and no disk write.
    #[must_use]
    pub fn query(n: u8) -> Self {
        // A change has only one reply, so this has no other meaning. Earlier releases run it as any change.
        Self::change(n).reconciled_by_app()
    }

    /// Whether it is that of [`Plan::query`].
    #[inline]
    pub(crate) fn is_query(&self) -> bool {
        self.kind == Kind::Change && self.reconcile == Reconcile::App
    }

    /// As [`Plan::change`], and replies when `w` of `n` replicas hold the writes, if that is more than
    /// a majority.
    ///
    /// In a cluster that was founded before wire version 4, the command runs only at the primary and
    /// needs exactly `w`, until an operator makes the app [agreed](crate::app::App::agreed_namespaces).
    #[must_use]
    pub fn primary(n: u8, w: u8) -> Self {
        Self::new(Kind::Primary, n, Need::up_to(w))
    }

    /// Runs at one of `n` owners, sends its writes to the others, and replies when `w` hold them.
    ///
    /// The owner is the node that was asked, or else any that is up, so two owners may run commands on
    /// one key at once. [Siblings](crate::app::Records::put_sibling) keep both values. If the owner
    /// knows that fewer than `w` can be reached, the command fails without any effect.
    #[must_use]
    pub fn led(n: u8, w: u8) -> Self {
        Self::new(Kind::Led, n, Need::up_to(w))
    }

    /// Asks a majority of `n` owners for their versions, and then writes above them, to a majority.
    ///
    /// Unlike a [`Plan::write`], it always takes two round trips, and takes effect only once. With reads
    /// of a majority, commands that write without reading are therefore linearizable.
    #[must_use]
    pub fn clocked(n: u8) -> Self {
        Self::new(Kind::Clocked, n, Need::Majority)
    }

    /// The old name of [`Plan::write`].
    #[deprecated(note = "it is called `write`")]
    #[must_use]
    pub fn quorum(n: u8, q: u8) -> Self {
        Self::write(n, q)
    }

    /// The old name of [`Plan::primary`].
    #[deprecated(note = "it is called `primary`")]
    #[must_use]
    pub fn owner(n: u8, w: u8) -> Self {
        Self::primary(n, w)
    }

    /// A plan with any [`Kind`] and any [`Need`].
    #[must_use]
    pub fn new(kind: Kind, n: u8, need: Need) -> Self {
        assert!(n > 0, "a plan needs at least one replica");
        Self { kind, n, need, reconcile: Reconcile::Freshest }
    }

    /// Merges the replicas' replies with [`crate::app::App::reconcile`].
    #[must_use]
    pub fn reconciled_by_app(self) -> Self {
        Self { reconcile: Reconcile::App, ..self }
    }

    /// Whether it may write.
    #[must_use]
    pub fn writes(&self) -> bool {
        match self.kind {
            Kind::Read => false,
            Kind::Write | Kind::Primary | Kind::Change | Kind::Led | Kind::Clocked => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_but_reads_may_write() {
        assert!(!Plan::read(3, 2).writes());
        assert!(Plan::write(3, 2).writes());
        assert!(Plan::primary(3, 2).writes());
    }

    #[test]
    #[should_panic(expected = "at least one replica")]
    fn a_plan_for_nobody_is_none() {
        let _ = Plan::write(0, 1);
    }

    #[test]
    #[should_panic(expected = "at least one answer")]
    fn a_plan_that_waits_for_nobody_is_none() {
        let _ = Plan::read(3, 0);
    }

    #[test]
    fn who_reconciles_is_a_matter_of_its_own() {
        let plan = Plan::read(3, 2);
        assert_eq!(plan.reconcile, Reconcile::Freshest);
        assert_eq!(plan.reconciled_by_app(), Plan { reconcile: Reconcile::App, ..plan });
    }
}
