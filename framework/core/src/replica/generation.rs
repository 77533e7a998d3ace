//! What a replica does when its partition begins a new [generation](crate::ring::Ring::generation).
//!
//! An owner that the generation waits for is an **heir**. It goes back to its [checkpoint](super::checkpoint), so each
//! heir has a state that the partition once had. A recovering heir then copies all the others. Of such states the
//! latest wins in every record, so the generation begins with that one. That needs its tombstones: an heir from before
//! their collection, such as a former owner, gives its state up. The other heirs ignore its records below that collection.
//! They take any other record at once, so an heir that has one keeps its state. If that record may be a plain write,
//! the heir removes what a **current** heir lacks below the collection: one that is known to have the deletes.
//! An undecided batch goes on only if it was computed from the state with which the generation begins.
//!
//! Any other replica may have batches that no heir has, which contradict what is agreed from now on. It **sets aside**
//! all its agreed records. Its other records are merged, and a former owner also sets a copy of them aside (`aside.rs`).

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::change::{Batch, Register, Slot};
use crate::hlc::Stamp;
use crate::id::Seat;
use crate::provenance::Checkpoint;
use crate::quorum::REPLICAS_MAX;
use crate::reconfiguration::witness::Fork;
use crate::record::{Freshness, stamp_of};
use crate::replica::accept::Acceptor;
use crate::replica::checkpoint::image_key;
use crate::replica::{Generation, Out, ReplicaStore, Wants};
use crate::ring::Ring;
use crate::storage::Change;
use crate::table::memory::Packed;
use crate::watermarks::{Watermark, Watermarks};

/// What the loss of a majority has cost a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// It went back to its checkpoint, and has set aside so many later values.
    Undone(usize),
    /// The partition has gone on without it, so it has set aside so many values.
    Superseded(usize),
    /// The partition has gone on without it. It still hands over so many values, and has set a copy of them aside.
    Doubtful(usize),
    /// The cluster has gone on without some of its namespaces, so it has set aside so many values.
    Undefined(usize),
    /// It knows no whole state of some namespaces, so they become [suspects](crate::ring::Suspects).
    Unchecked,
}

impl ReplicaStore {
    /// Adopts the generation of its ring, which follows the one `before`.
    pub(super) fn follow_generation(
        &mut self,
        ring: &Ring,
        before: Option<&Ring>,
        out: &mut Outbox<Out>,
    ) {
        let (own, generation) = (self.provenance().generation, ring.generation(self.partition));
        if own == generation {
            return;
        }
        self.place.begin_generation();
        (self.collector.may_lack_deletes, self.collector.has_skipped_touch) = (false, false);
        let owners = ring.owners(self.partition, ring.replicas());
        let id_in = |ring: &Ring| ring.member(self.seat).map(|member| member.id);
        // Another node may have had this seat when the generation began.
        let has_its_seat =
            before.is_none_or(|it| id_in(it) == id_in(ring)) || self.place.is_named();
        let was_awaited = ring.absent_at(self.seat) <= before.map_or(own, Ring::epoch);
        let is_heir = owners.contains(&self.seat) && has_its_seat && was_awaited;
        let loss = match self.provenance().checkpoint {
            _ if crate::planted!("earlier-generation-is-merged", !is_heir, false) => {
                Some(Loss::Superseded(self.forget_all(true)))
            }
            Checkpoint::Upto(stamp) => {
                // What a recovering owner has copied is copied again, unless its source is gone.
                let has_lost_owners = before.is_none_or(|before| {
                    let mut were = before.owners(self.partition, before.replicas()).iter();
                    were.any(|it| !owners.contains(it) || ring.absent_at(*it) == generation)
                });
                let sets_aside = self.place.has_caught_up() || has_lost_owners;
                let images = self.checkpointer.take_images();
                Some(Loss::Undone(self.go_back_to(stamp, images, sets_aside)))
            }
            Checkpoint::Unknown | Checkpoint::Whole => None,
        };
        let own = &mut self.checkpointer.provenance;
        (own.generation, own.repaired, self.acceptor.is_dirty) = (generation, Stamp::ZERO, true);
        let has_gone_back = matches!(loss, Some(Loss::Undone(_) | Loss::Superseded(_)));
        if has_gone_back {
            self.set_checkpoint(Checkpoint::Whole);
            for register in &mut self.acceptor.registers.0 {
                register.decided_keys.clear();
                register.forget_undecided();
            }
        }
        // With fewer owners than before, heirs that differ could be a majority.
        let has_shrunk = owners.len() < ring.register(REPLICAS_MAX).into();
        if (has_gone_back || has_shrunk) && self.place.is_filled() {
            self.place.distrust();
        }
        // It may have missed the layout with which the generation began.
        let has_votes = is_heir && !self.place.is_filled() && self.knows_of_changes();
        self.checkpointer.provenance.is_heir = has_votes;
        self.note_recovery();
        if !self.place.is_filled() {
            let (below, marks) = (self.provenance().deleted_below, &mut self.collector.marks);
            (marks.complete, marks.collected) = (Watermark::NONE, marks.collected.min(below));
        }
        if let Some(loss) = loss.filter(|it| !matches!(it, Loss::Undone(0) | Loss::Superseded(0))) {
            out.push(Out::Lost(loss));
        }
        if is_heir {
            self.suspect_as_heir(ring, before, out);
        }
    }

    /// Whether it is an heir that still copies the others, also after a restart or under a later layout. So is any
    /// recovering owner with an undecided batch from before its generation: it may have learnt of a rollback only since.
    pub(super) fn is_recovering_heir(&self) -> bool {
        let (own, mut undecided) = (self.provenance(), self.acceptor.registers.undecided());
        self.place.wants().recover
            && (own.is_heir || undecided.any(|(slot, _)| slot.ballot.epoch() < own.generation))
    }

    /// Notes that it is an heir, if it recovers in the layout with which its generation begins.
    pub(super) fn note_recovery(&mut self) {
        if let Wants { recover: true, generation: Generation::Beginning, .. } = self.place.wants() {
            (self.checkpointer.provenance.is_heir, self.acceptor.is_dirty) = (true, true);
        }
    }

    /// Drops the undecided batches that were computed from an earlier state than this heir has copied. The slot that has
    /// outbid such a batch may be lost, and its records not. The heir takes a slot that outranks the batch at other owners too.
    pub(super) fn drop_outdated_batches(&mut self) {
        let is_outdated =
            |it: &&Register| self.is_outdated(it.slot, it.undecided.as_deref(), it.latest);
        let registers = self.acceptor.registers.0.iter().filter(|_| self.is_recovering_heir());
        for n in registers.filter(is_outdated).map(|it| it.n).collect::<Vec<_>>() {
            let register = self.acceptor.registers.entry(n);
            register.accept(register.slot.last(), None);
            self.acceptor.is_dirty = true;
            self.review_doubt();
        }
    }

    /// Whether the records are later than those up to `base`, from which the `undecided` batch in `slot` was computed.
    pub(super) fn is_outdated(&self, slot: Slot, undecided: Option<&Batch>, base: Stamp) -> bool {
        let writes = undecided.map_or(&[][..], |batch| &batch.writes);
        let namespace_of = |key: &[u8]| self.apps.namespace_of(key).map(|(it, _)| it);
        let namespaces: BTreeSet<_> = writes.iter().map(|it| namespace_of(&it.key)).collect();
        let is_its_own = |key: &[u8], freshness| {
            let at = writes.binary_search_by(|it| it.key[..].cmp(key));
            at.is_ok_and(|at| writes[at].record.freshness == freshness)
        };
        // Other heirs may have gone on. Their ballots are of this generation, and must not be outranked.
        slot.ballot.epoch() < self.provenance().generation
            && !writes.is_empty()
            && self.has_agreed_record(|key, it| {
                stamp_of(it) > base
                    && namespaces.contains(&namespace_of(key))
                    && !is_its_own(key, it)
            })
    }

    /// Recovers after a rollback of the disk. Batches that were decided on its old records contradict those of the others.
    pub(super) fn follow_rollback(&mut self, now: Now, fork: &Fork, out: &mut Outbox<Out>) {
        if self.meets_another_history(fork) && self.has_changed_after(Stamp::at(fork.since)) {
            self.give_up_state(true, out);
        }
        if self.place.is_filled() || self.place.retains() {
            self.recover_anew(now, out);
        }
    }

    /// Takes over the collection that the watermarks of another heir show. Returns whether it gives up its state for that.
    pub(super) fn follow_collection(
        &mut self,
        now: Now,
        theirs: Watermarks,
        out: &mut Outbox<Out>,
    ) -> bool {
        let has_yielded = self.yield_to_collection(theirs.collected, out);
        self.forget_batches(|_, batch| batch.is_below(theirs.collected));
        self.learn(now, theirs, out);
        has_yielded
    }

    /// Gives up the state of this heir if it is from before the tombstones that another owner knows to be `collected`.
    /// Returns whether it has, and so begins all its copies again.
    pub(super) fn yield_to_collection(
        &mut self,
        collected: Watermark,
        out: &mut Outbox<Out>,
    ) -> bool {
        if collected <= self.provenance().deleted_below.max(self.collector.marks.collected) {
            return false;
        }
        // A later record may be a plain write, unless its app tells that it is agreed.
        let has_deletes = self.was_whole_after(collected, |key| self.is_told(key));
        self.collector.may_lack_deletes = !has_deletes && self.was_whole_after(collected, |_| true);
        if self.collector.may_lack_deletes {
            // It will get no tombstone that shows a batch to be outdated.
            self.forget_batches(|base, _| base.next() < collected.stamp);
        }
        let yields = !has_deletes
            && !self.collector.may_lack_deletes
            && (!self.is_settled() || self.has_agreed_records_after(Stamp::ZERO));
        if yields {
            // An heir that began empty has only copies. Their owners report their own loss.
            self.give_up_state(self.provenance().checkpoint != Checkpoint::Upto(Stamp::ZERO), out);
            out.push(Out::CopyAnew);
            out.push(Out::Wants(self.place.wants()));
        }
        yields
    }

    /// Forgets the undecided batches that `is_before` picks. It gets each with the stamp of the state that it was computed from.
    fn forget_batches(&mut self, is_before: impl Fn(Stamp, &Batch) -> bool) {
        for register in &mut self.acceptor.registers.0 {
            if register.undecided.as_deref().is_some_and(|it| is_before(register.latest, it)) {
                register.forget_undecided();
                self.acceptor.is_dirty = true;
            }
        }
    }

    /// Drops its agreed records, its votes and its checkpoint. It reports the values that it `sets_aside`.
    pub(super) fn give_up_state(&mut self, sets_aside: bool, out: &mut Outbox<Out>) {
        let count = self.forget_all(sets_aside);
        self.acceptor.is_dirty = true;
        self.set_checkpoint(Checkpoint::Whole);
        if count > 0 {
            out.push(Out::Lost(Loss::Superseded(count)));
        }
    }

    /// Whether `fork` is one of this partition, and an owner had no part in it. If all had, it is all that is left:
    /// the generation that they need supersedes what a target has.
    fn meets_another_history(&self, fork: &Fork) -> bool {
        let is_forked = fork.put_back.is_empty()
            || fork.put_back.iter().any(|seat| self.place.has_replica(Seat(*seat)));
        self.place.ring().filter(|_| is_forked).is_some_and(|ring| {
            let targets = ring.targets(self.partition, ring.target_replicas());
            let targets =
                crate::planted!("owners-yield-to-a-target", None, targets).unwrap_or_default();
            let mut all = ring.owners(self.partition, ring.replicas()).iter().chain(targets);
            all.any(|it| *it != self.seat && !fork.shared_with.contains(&it.0))
        })
    }

    fn has_changed_after(&self, stamp: Stamp) -> bool {
        let registers = &self.acceptor.registers;
        registers.0.iter().any(|register| register.latest > stamp)
            || registers.undecided().any(|(_, batch)| batch.latest > stamp)
            || self.checkpointer.newest > stamp && self.has_agreed_records_after(stamp)
    }

    /// Forgets the agreed records, and the votes on them. Returns the number of values that it `sets_aside`.
    fn forget_all(&mut self, sets_aside: bool) -> usize {
        let count = self.go_back_to(Stamp::ZERO, BTreeMap::new(), sets_aside);
        self.acceptor = Acceptor::default();
        self.forget_past();
        count
    }

    /// Removes the agreed records that are later than `stamp`, and puts their `images` in their place. Returns the
    /// number of values that it `sets_aside`.
    fn go_back_to(
        &mut self,
        stamp: Stamp,
        images: BTreeMap<Bytes, Packed>,
        sets_aside: bool,
    ) -> usize {
        let (partition, mut changes, mut count) = (self.partition, Vec::new(), 0);
        let mut records = self.table.drain();
        let is_later = |it: &mut Packed| {
            (stamp_of(it.record().freshness) > stamp || images.contains_key(it.key()))
                // A namespace is not agreed while it is dropped, and no owner may be left that has a tombstone.
                && (self.is_agreed(it.key()) || stamp == Stamp::ZERO && self.apps.is_dropped(it.key()))
        };
        for later in records.extract_if(.., is_later) {
            let (key, held) = (Bytes::copy_from_slice(later.key()), later.record());
            if sets_aside && held.value.is_some() {
                count += 1;
                let record = held.cached().map(|it| it.to_record());
                changes.push(Change::SetAside { partition, key: key.clone(), record });
            }
            changes.push(Change::Removed { partition, key });
        }
        for (key, image) in images {
            let (from, image) = (image_key(&key), image.record());
            if image.freshness != Freshness::NONE && self.is_agreed(&key) {
                records.push(Packed::of(&key, image));
                changes.push(match image.cached() {
                    Some(record) => Change::Record { partition, key, record: record.to_record() },
                    None => Change::Copied { partition, from: from.clone(), to: key },
                });
            }
            changes.push(Change::Removed { partition, key: from });
        }
        let stamps = records.iter().map(|it| stamp_of(it.record().freshness));
        self.checkpointer.newest = stamps.max().unwrap_or_default();
        self.table.fill(records);
        self.changes.iter_mut().for_each(|all| all.append(&mut changes));
        count
    }
}
