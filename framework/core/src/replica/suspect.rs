//! What a replica reports when it goes on after the loss of a majority, and its agreed records may be torn.
//!
//! A [generation](super::generation) begins with a whole state if each heir knows its last one. An heir does not if its
//! checkpoint is unknown, or the exchange is off. Nor does it for a namespace on fewer than all owners: the other owners
//! get those records by repair alone, and the loss of most of its own owners begins no generation.
//!
//! The replica then notes the replica counts that are concerned, and reports them under each ring until one lists their
//! namespaces as [suspects](crate::ring::Suspects). A list from before the loss does not count: an operator may be about to
//! accept it. An emptied or refuted node recovers only under a ring that names it anew, so any later list is from after its
//! loss. A node with a damaged disk has no such proof: it recovers under the ring that it has kept.

use crate::actor::Outbox;
use crate::provenance::Checkpoint;
use crate::quorum::REPLICAS_MAX;
use crate::replica::{Loss, Out, ReplicaStore};
use crate::replica_counts::ReplicaCounts;
use crate::ring::{Ring, UNDEFINED};

impl ReplicaStore {
    /// Whether it has suspects that its ring does not list yet.
    #[must_use]
    pub fn has_unlisted_suspects(&self) -> bool {
        !self.provenance().suspect.is_none()
    }

    /// Reports what this heir cannot vouch for, in the generation of `ring`. It has known the ring `before`.
    pub(super) fn suspect_as_heir(
        &mut self,
        ring: &Ring,
        before: Option<&Ring>,
        out: &mut Outbox<Out>,
    ) {
        let owners = |it: &Ring| it.owners(self.partition, it.replicas()).len();
        let most = owners(ring).max(before.map_or(ring.replicas().into(), owners));
        let (counts, if_held) = match self.provenance().checkpoint {
            Checkpoint::Unknown => (ReplicaCounts::ALL, ReplicaCounts::NONE),
            _ if !self.collector.is_on() => (ReplicaCounts::NONE, ReplicaCounts::ALL),
            _ if crate::planted!("a-smaller-n-is-whole") => return,
            Checkpoint::Whole | Checkpoint::Upto(_) => {
                (ReplicaCounts::NONE, ReplicaCounts::such_that(|n| usize::from(n) < most))
            }
        };
        self.suspect(counts, if_held, out);
    }

    /// Reports that it is about to recover for `counts`, although most of their owners were lost. An owner that it has not
    /// copied may have a part of their records, even if this replica has none.
    ///
    /// `n` = 1 needs a record here in two cases. Without the exchange, no other owner has any. And an owner that has only
    /// moved to the first place may be asked about a namespace that was created after the loss.
    pub(super) fn suspect_forgotten(&mut self, counts: ReplicaCounts, out: &mut Outbox<Out>) {
        let counts = counts.without(self.place.persisted().caught_up);
        let may_lack_all = self.collector.is_on() && !self.place.has_caught_up();
        let certain = if may_lack_all { counts } else { counts.without(ReplicaCounts::only(1)) };
        if !crate::planted!("a-smaller-n-is-whole") {
            self.suspect(certain, counts, out);
        }
    }

    /// Adds the new replica count of each unlisted suspect whose count has changed since the ring `before`.
    pub(super) fn recount_suspects(&mut self, ring: &Ring, before: &Ring) {
        let own = &mut self.checkpointer.provenance.suspect;
        if !own.is_none() {
            let left = before.agreed_with(*own).filter(|(name, _)| ring.defines(name));
            *own = own.and(left.map(|(name, _)| ring.count_of(name)).collect());
            self.acceptor.is_dirty = true;
        }
    }

    /// Reports its suspects, unless a ring has listed them after the loss.
    pub(super) fn report_suspects(&mut self, out: &mut Outbox<Out>) {
        let counts = self.provenance().suspect;
        let Some(ring) = self.place.ring().filter(|_| !counts.is_none()) else { return };
        let since = *self.checkpointer.reported_under.get_or_insert(ring.epoch());
        let is_new = ring.lineage().suspected_at > since;
        if ring.agreed_with(counts).all(|(name, _)| is_new && ring.is_suspect(name, self.partition))
        {
            self.checkpointer.reported_under = None;
            (self.checkpointer.provenance.suspect, self.acceptor.is_dirty) =
                (ReplicaCounts::NONE, true);
        } else {
            out.push(Out::Suspect(counts));
        }
    }

    /// Suspects the agreed namespaces with `counts`, and those with a count in `if_held` if it has a record with that count.
    fn suspect(&mut self, counts: ReplicaCounts, if_held: ReplicaCounts, out: &mut Outbox<Out>) {
        let Some(ring) = self.place.ring().filter(|it| it.has_generations()) else { return };
        let (used, undefined) = (self.undefined_counts(ring), ReplicaCounts::only(UNDEFINED));
        let in_use = |counts: ReplicaCounts| {
            let counts = if counts.has_any(used) {
                counts.and(undefined)
            } else {
                counts.without(undefined)
            };
            ReplicaCounts::from_iter(ring.agreed_with(counts).map(|(_, n)| n))
        };
        let count_of = |key: &[u8]| {
            let (app, told) = self.apps.origin_of(key)?;
            Some(ring.count_of(told.unwrap_or(app.name())))
        };
        let if_held = in_use(if_held);
        let is_held =
            |n| if_held.contains(n) && self.has_agreed_record(|key, _| count_of(key) == Some(n));
        let counts = in_use(counts).and(ReplicaCounts::such_that(is_held));
        if !counts.is_none() {
            self.checkpointer.reported_under = None;
            let own = &mut self.checkpointer.provenance;
            (own.suspect, self.acceptor.is_dirty) = (own.suspect.and(counts), true);
            out.push(Out::Lost(Loss::Unchecked));
        }
    }

    /// The replica counts that the agreed namespaces without a definition may have.
    fn undefined_counts(&self, ring: &Ring) -> ReplicaCounts {
        let defined = || ring.definitions().into_iter().flat_map(|all| all.values());
        let undefined = || ring.agreed_with(ReplicaCounts::only(UNDEFINED));
        let declared = self.apps.replica_counts_of(|app| undefined().any(|it| app.may_agree(it.0)));
        let registers = self.acceptor.registers.0.iter().map(|it| it.n);
        let unexplained = registers.filter(|n| defined().all(|it| it.n != *n));
        declared.into_iter().chain(unexplained).chain([REPLICAS_MAX]).collect()
    }
}
