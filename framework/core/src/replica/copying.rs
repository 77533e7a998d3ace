//! What a replica takes from the pages of another, and which of its own records they show to be
//! [obsolete](super::collect).
//!
//! A source that has recovered after the loss of a majority may lack any record, so it is not complete. It still has all
//! agreed records of its [generation](super::generation).

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::change::{Slot, Snapshot};
use crate::entry::Entry;
use crate::id::Epoch;
use crate::quorum::REPLICAS_MAX;
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::replica::{Out, PageSource, ReplicaStore};
use crate::watermarks::{Watermark, Watermarks};

impl ReplicaStore {
    /// The watermarks for its pages. The fence of a recovering replica is only one below which it has all deletes.
    pub(super) fn page_marks(&self) -> Watermarks {
        let marks = self.collector.marks;
        match crate::planted!("heir-vouches-by-hearsay", self.place.has_caught_up(), true) {
            true => marks,
            false => Watermarks { fence: self.provenance().deleted_below, ..marks },
        }
    }

    /// An empty register for a page of `records`, if only a register shows some of them to be agreed. The receiver needs a
    /// checkpoint for those, and the first page may have had no register that it could adopt.
    pub(super) fn sign_of_changes(&self, records: &[Entry]) -> Option<(u8, Snapshot)> {
        let needs_sign = |it: &Entry| !self.is_told(&it.key) && self.is_agreed(&it.key);
        let is_needed = self.keeps_checkpoints() && records.iter().any(needs_sign);
        let ring = self.place.ring().filter(|_| is_needed)?;
        Some((ring.register(REPLICAS_MAX), Snapshot::default()))
    }

    /// Merges a page of an incoming handoff. Returns the number of new records. The later deletes of a lapsed source
    /// count as one.
    pub(super) fn merge_page(
        &mut self,
        now: Now,
        records: &[Entry],
        source: &PageSource,
        out: &mut Outbox<Out>,
    ) -> Result<usize, Refusal> {
        if let Some(theirs) = &source.marks {
            if theirs.has_lapsed {
                return Ok((theirs.marks.fence > self.provenance().deleted_below).into());
            }
            self.raise_checked_fence(theirs.checked_fence);
        }
        if let Some(theirs) = &source.marks
            && !source.is_recovering
            && self.provenance().predates_merge
        {
            self.yield_to_fence(theirs.marks.fence, out);
            return Ok(0);
        }
        let for_heir =
            source.marks.as_ref().map(|it| it.marks).filter(|_| self.is_recovering_heir());
        if for_heir.is_some_and(|theirs| self.follow_collection(now, theirs, out)) {
            return Ok(0);
        }
        // An heir may lack any record. One that has the deletes of the last collection has none that is obsolete.
        let collected = self.collector.marks.collected;
        let is_current = for_heir.map(|it| it.fence >= collected || !source.is_recovering);
        self.adopt_registers(now, source, is_current, out)?;
        match is_current {
            Some(true) => self.check_against_current(records, source, out),
            Some(false) => self.note_skipped_touches(records),
            None => {}
        }
        if source.is_recovering {
            let obsolete = if is_current == Some(true) { Watermark::NONE } else { collected };
            return self.repair(records, obsolete);
        }
        if self.place.has_caught_up() {
            return self.repair(records, self.collector.marks.obsolete_below());
        }
        self.note_repair(records);
        if let Some(theirs) = &source.marks {
            self.learn(now, theirs.marks, out);
            if crate::planted!("same-page-is-empty", !theirs.is_same, true) {
                self.remove_obsolete(records, source, theirs.marks);
            }
            if source.upto.is_none() {
                self.collector.copied = self.collector.copied.max(theirs.marks.complete);
            }
        }
        let ignored_below = crate::planted!(
            "watermark-before-the-pages",
            Watermark::NONE,
            self.collector.marks.collected
        );
        self.merge(records, ignored_below)
    }

    /// Adopts the registers in a page. An heir takes no votes from a source that is not current.
    fn adopt_registers(
        &mut self,
        now: Now,
        source: &PageSource,
        is_current: Option<bool>,
        out: &mut Outbox<Out>,
    ) -> Result<(), Refusal> {
        let collected = self.collector.marks.collected;
        for (n, register) in source.marks.iter().flat_map(|marks| &marks.registers) {
            // A current heir may have adopted the batch of a stale one before it heard of the collection.
            let is_below = register.undecided.as_ref().is_some_and(|it| it.is_below(collected));
            let is_stale = match is_current {
                Some(is_current) => !is_current || is_below,
                None => source.is_recovering && self.waits_for_heirs(*n),
            };
            if !is_stale && *register != Snapshot::default() {
                let judges = is_current.is_some() && source.is_recovering;
                let without = judges.then(|| self.without_outdated_batch(*n, register)).flatten();
                self.adopt(now, *n, without.as_ref().unwrap_or(register), out)?;
            } else if !self.knows_of_changes() {
                (self.checkpointer.provenance.had_registers, self.acceptor.is_dirty) = (true, true);
            }
        }
        Ok(())
    }

    /// Whether a replica that is no heir ignores the register `n` of a recovering source. That source may be an heir with an
    /// outdated batch. The replica gets the register later, from owners that have caught up. A register of fewer than all
    /// owners is never ignored: its recovery may end without such a copy.
    fn waits_for_heirs(&self, n: u8) -> bool {
        let owners = self.place.ring().map(|ring| ring.owners(self.partition, ring.replicas()));
        self.provenance().generation != Epoch::NONE
            && owners.is_some_and(|all| usize::from(n) >= all.len())
    }

    /// `theirs` without its slot and its undecided batch, if adopting it would bring this heir an outdated batch. That is
    /// decided now: the tombstone that shows it may be collected before the copies end. The source drops the batch by itself.
    fn without_outdated_batch(&self, n: u8, theirs: &Snapshot) -> Option<Snapshot> {
        let Snapshot { slot, undecided, decided, .. } = theirs;
        let is_higher = self.acceptor.registers.get(n).is_none_or(|own| own.slot < *slot);
        (is_higher && self.is_outdated(*slot, undecided.as_deref(), decided.latest))
            .then(|| Snapshot { slot: Slot::default(), undecided: None, ..theirs.clone() })
    }

    /// A current heir has exactly those agreed records below the collection that are not deleted. So this heir removes the
    /// others, if it may lack their deletes. After the last page it can tell which of the skipped touches count.
    fn check_against_current(
        &mut self,
        page: &[Entry],
        source: &PageSource,
        out: &mut Outbox<Out>,
    ) {
        let collected = self.collector.marks.collected;
        let differs = source.marks.as_ref().is_some_and(|it| !it.is_same);
        if source.is_recovering && differs && self.collector.may_lack_deletes {
            self.remove_obsolete(page, source, Watermarks { collected, ..Watermarks::NONE });
        }
        if source.upto.is_none() && std::mem::take(&mut self.collector.has_skipped_touch) {
            out.push(Out::CopyAnew);
            out.push(Out::Wants(self.place.wants()));
        }
    }

    /// Notes whether this heir is about to ignore an old value that a batch may have touched after the collection.
    fn note_skipped_touches(&mut self, page: &[Entry]) {
        let collected = self.collector.marks.collected;
        self.collector.has_skipped_touch |= page.iter().any(|Entry { key, record }| {
            collected.is_above(record.freshness.version)
                && record.freshness.touched >= collected.stamp
                && self.table.get(key).is_none()
                && self.is_agreed(key)
        });
    }

    /// Removes the records in the range of a page that it lacks, and that `theirs` show to be obsolete.
    fn remove_obsolete(&mut self, page: &[Entry], source: &PageSource, theirs: Watermarks) {
        let (mut obsolete, has_generations) = (Vec::new(), self.keeps_checkpoints());
        // An owner may hold the last copy of what an incomplete source lacks.
        let below = |key: &[u8]| match self.place.is_returning()
            || has_generations && (self.is_agreed(key) || self.apps.is_dropped(key))
        {
            true => theirs.collected,
            false => theirs.obsolete_below(),
        };
        let from = source.after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        self.table.scan(from, &mut |key, record| {
            if source.upto.as_ref().is_some_and(|upto| key > upto) {
                return ControlFlow::Break(());
            }
            let is_in_page = page.binary_search_by(|entry| entry.key[..].cmp(key)).is_ok();
            if !is_in_page && self.is_below(key, record.freshness, below(key)) {
                obsolete.push(Bytes::copy_from_slice(key));
            }
            ControlFlow::Continue(())
        });
        self.note_removal(&obsolete);
        for key in crate::planted!("leftovers-stay", obsolete, Vec::new()) {
            reached(Mark::ObsoleteRemoved);
            self.remove(key);
        }
    }
}
