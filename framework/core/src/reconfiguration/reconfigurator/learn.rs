//! Which rings the reconfigurator adopts, and what follows from that.

use std::sync::Arc;

use crate::actor::{Now, Outbox};
use crate::rare::{Mark, reached};
use crate::reconfiguration::reconfigurator::{Out, Reconfigurator, is_current};
use crate::reconfiguration::witness::Verdict;
use crate::ring::Ring;

impl Reconfigurator {
    /// If this node has forgotten a ring that it had decided alone, as after its disk was put back: the number of
    /// partitions that have no other owner. What it acknowledged there under that ring is lost.
    #[must_use]
    pub fn forgotten_partitions(&self) -> Option<usize> {
        self.forgotten
    }

    /// How many partitions may have lost writes, by what the rings since this node's start have shown.
    #[must_use]
    pub fn partitions_in_doubt(&self) -> usize {
        let given_up = self.ring().zip(self.first_epoch).map(|(ring, it)| ring.given_up_after(it));
        given_up.max(self.forgotten).unwrap_or_default().max(self.outnumbered)
    }

    /// Learns a ring from a peer. Where no other member is a witness, the ring itself may show that the disk was put back.
    pub(super) fn hear_ring(&mut self, now: Now, ring: &Arc<Ring>, out: &mut Outbox<Out>) {
        if self.has_forgotten(ring) {
            let is_alone = |it: &_| ring.owners(*it, ring.replicas()) == [self.seat];
            let count = ring.partitions().iter().filter(is_alone).count();
            self.forgotten = self.forgotten.max(Some(count));
        }
        self.learn(now, ring, out);
    }

    /// Whether `ring` descends from one that only this node can have decided, and that it does not know.
    fn has_forgotten(&self, ring: &Ring) -> bool {
        let is_earlier =
            |it: &&Arc<Ring>| it.cluster() == ring.cluster() && it.epoch() < ring.epoch();
        let Some(known) = self.ring().filter(is_earlier) else { return false };
        let is_its_own =
            |(epoch, vote)| epoch > known.epoch() && vote == self.known.own().member.vote;
        let was_needed = known.voters() == [self.seat]
            && self.voter.counts()
            && self.voter.state().accepted.is_none()
            && !ring.is_recovered_since(known);
        was_needed || ring.lineage().imposed.is_some_and(is_its_own)
    }

    /// Adopts `ring` if it is the latest.
    pub(super) fn learn(&mut self, now: Now, ring: &Arc<Ring>, out: &mut Outbox<Out>) {
        let (before, ring) = (self.ring().cloned(), &self.ring.adopt(ring));
        let is_foreign = before.as_ref().is_some_and(|it| it.cluster() != ring.cluster());
        let forked = before.as_ref().and_then(|known| ring.contradicts(known)).cloned();
        if is_foreign {
            return;
        }
        if self.outlasts(ring, forked.is_some()) {
            let with_it = self.known.present_peers().filter(|it| it.epoch == ring.epoch());
            let with_it = Vec::from_iter(with_it.map(|it| it.member.seat()));
            return with_it.into_iter().for_each(|peer| self.note_rival(now, peer));
        }
        if forked.is_some() || self.was_declared_lost(ring) {
            let other = ring.members().iter().find(|it| it.seat() != self.seat);
            let by = other.unwrap_or(&ring.members()[0]).name.clone();
            return out.push(Out::DeclaredLost { by, forked });
        }
        let is_refuted = self.verdict() == Verdict::RolledBack;
        if !self.voter.learn(Arc::clone(ring)) {
            return;
        }
        if before.as_ref().is_some_and(|before| before.epoch().next() < ring.epoch()) {
            reached(Mark::LearntLate);
        }
        if let Some(before) = &before {
            self.note_undefined(ring, before, is_refuted);
            self.note_uncompared(ring, before);
        }
        self.keep(out);
        self.learnt += 1;
        self.enter(now, ring, before.as_deref(), out);
    }

    /// Notes the namespaces of the ring `before` that `ring` lacks, after a refutation or a recovery. This node may have
    /// records of them that no drop has deleted.
    fn note_undefined(&mut self, ring: &Ring, before: &Ring, is_refuted: bool) {
        let undefined = &mut self.voter.ledger_mut().doubts.undefined;
        if before.is_finalized() && (is_refuted || ring.is_recovered_since(before)) {
            undefined.extend(before.definitions().into_iter().flat_map(|all| all.keys().cloned()));
        }
        undefined.retain(|name| !ring.defines(name));
    }

    /// Notes the namespaces that `ring` has made agreed. They are persisted with it, so no crash comes between.
    fn note_uncompared(&mut self, ring: &Ring, before: &Ring) {
        let uncompared = &mut self.voter.ledger_mut().doubts.uncompared;
        uncompared.extend(ring.switched_since(before).cloned());
        uncompared.retain(|name| ring.agreed().contains(name));
    }

    /// Whether this node keeps its ring, since the later `ring` is of another history and nothing refutes its own. The
    /// recovery that ends a fork is ahead of both. A refuted member waits for that too, if `ring` `contradicts` its own.
    fn outlasts(&self, ring: &Ring, contradicts: bool) -> bool {
        match self.verdict() {
            Verdict::RolledBack => contradicts && ring.member(self.seat).is_some(),
            Verdict::Trusted | Verdict::Pending => {
                let is_apart = self.ring().is_some_and(|known| ring.is_apart_from(known));
                crate::planted!("ring-of-a-fork-is-adopted", is_apart, false)
            }
        }
    }

    /// Whether `ring` has gone on without the agreed records of this node. They may be of batches that no other node
    /// has, and must not be merged with those that were decided since. With generations, its replicas see to that.
    fn was_declared_lost(&self, ring: &Ring) -> bool {
        let id_in = |ring: &Ring| ring.member(self.seat).map(|member| member.id);
        self.ring().is_some_and(|known| {
            !known.agreed().is_empty()
                && !ring.has_generations()
                && crate::planted!(
                    "the-lost-bring-their-records",
                    ring.is_recovered_since(known),
                    false
                )
                && id_in(known).is_some()
                && ![id_in(known), Some(self.known.own().member.id)].contains(&id_in(ring))
        })
    }

    /// Resumes with the ring persisted before a restart, regardless of discovery.
    pub(super) fn enter_kept(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.first_epoch.is_none()
            && let Some(ring) = self.ring().cloned()
        {
            self.await_witnesses(now);
            self.enter(now, &ring, None, out);
        }
    }

    /// Applies all effects of a new ring.
    fn enter(&mut self, now: Now, ring: &Arc<Ring>, before: Option<&Ring>, out: &mut Outbox<Out>) {
        self.first_epoch.get_or_insert(ring.epoch());
        // If this node has missed the ring of that epoch, it may have been the recovery's.
        if let Some((own, count)) = self.giving_up.take_if(|it| it.0.epoch() <= ring.epoch())
            && (own.epoch() < ring.epoch() || own.fingerprint() == ring.fingerprint())
        {
            self.outnumbered = self.outnumbered.max(count);
        }
        self.proposer.give_up();
        (self.noticed, self.review) = (None, None);
        self.deleted.retain(|seat| ring.member(*seat).is_some());
        (self.adopted, self.gone) = Default::default();
        self.targets = ring.target_seats();
        self.stranded.retain(|_, (_, it)| is_current(it, ring));
        self.suspects.clear();
        self.history.add(ring, before);
        self.pace.note(now.tick);
        if before.is_some_and(|before| ring.deposed().len() > before.deposed().len()) {
            reached(Mark::PrimaryDeposed);
        }
        out.push(Out::Ring(Arc::clone(ring)));
        self.answer_orders(ring, out);
        self.refresh(now, out);
        self.witness.rivals.retain(|seat| ring.member(*seat).is_some());
    }
}
