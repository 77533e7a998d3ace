//! A checkpoint: the last **whole** state of a replica's agreed records, kept while it has only a part of some batch.
//!
//! A replica that applies each batch after the one before is always in a state that the partition once had. Two things
//! end that: a **gap** between the batches that it applies, and a repair that brings a record from **ahead** of them.
//! That does no harm while a majority has the rest. If the majority is lost, the replica goes back to its checkpoint
//! (`generation.rs`).
//!
//! A checkpoint is the latest stamp in the table at its time, and an **image** of each earlier record that has been
//! replaced since. The records with later stamps are those that came since. Images are persisted with the changes
//! that make them, under keys of their own.
//!
//! # When the replica is whole again
//!
//! Every decided batch but the last is in the tables of a majority ([rule 6](crate::change)). So a gap is closed by
//! pulls that began after it, from enough owners to meet every majority. A record from ahead is whole once the replica
//! has applied a batch with a later stamp. If no batch comes, it is whole after **quiet** pulls from as many owners:
//! they brought nothing from ahead, and none of these owners had an undecided batch.
//!
//! Its register is then behind its records, so it may still accept a batch of a ballot that is outbid. That batch does not
//! fit the records, and once their tombstones are collected nothing shows it. So the acceptance begins a checkpoint too.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};
use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Instant, Now, Outbox};
use crate::change::Batch;
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::{Epoch, Seat};
use crate::provenance::{Checkpoint, Provenance};
use crate::record::{Freshness, RecordRef, stamp_of};
use crate::replica::{Out, ReplicaStore};
use crate::storage::Change;
use crate::table::memory::Packed;
use crate::table::{HeldRecord, HeldValue, RECORD_OVERHEAD_BYTES};
use crate::watermarks::{Watermark, Watermarks};

/// What the key of an image begins with, before the record's table key. No app has this id.
const IMAGES: [u8; 4] = [0; 4];
/// The first and the longest pause between the pulls of a replica that is not whole.
const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// One replica's checkpoint, and how far the replica is from being whole.
#[derive(Default)]
pub(super) struct Checkpointer {
    pub provenance: Provenance,
    /// The ring under which it first reported the suspects of its provenance.
    pub reported_under: Option<Epoch>,
    /// By table key. An image without a version stands for no record.
    pub images: BTreeMap<Bytes, Packed>,
    image_bytes: u64,
    /// Whether the values of images are only on disk.
    pub evicts: bool,
    /// Whether it has kept no checkpoints under its last ring, or has loaded a damaged disk.
    is_untracked: bool,
    /// The latest stamp that the table has held, and that a repair has brought.
    pub newest: Stamp,
    ahead: Stamp,
    has_gap: bool,
    /// The owners that were pulled from since the last gap, and those of them whose pull was quiet.
    covered: BTreeSet<Seat>,
    quiet: BTreeSet<Seat>,
    /// When to ask for pulls, and the pause before that.
    pub ask: Option<(Instant, Duration)>,
}

/// What a pull proves when it is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Proof {
    Nothing,
    Covered,
    Quiet,
}

/// The table key of the record whose image is persisted under `key`; `None` for any other key.
#[must_use]
pub fn imaged_key(key: &[u8]) -> Option<&[u8]> {
    key.strip_prefix(&IMAGES)
}

pub(super) fn image_key(key: &[u8]) -> Bytes {
    [&IMAGES, key].concat().into()
}

impl Checkpointer {
    #[inline]
    pub fn is_whole(&self) -> bool {
        self.provenance.checkpoint == Checkpoint::Whole
    }

    /// Keeps an image, which is under its own key.
    pub fn keep(&mut self, image_key: &[u8], mut image: HeldRecord<'_>) {
        if self.evicts && image.cached_bytes() > 0 {
            let bytes =
                u32::try_from(image.cached_bytes()).expect("values are bounded at the door");
            image.value = Some(HeldValue::Evicted(bytes));
        }
        let key = Bytes::copy_from_slice(&image_key[IMAGES.len()..]);
        self.image_bytes += (2 * key.len() + image.cached_bytes()) as u64 + RECORD_OVERHEAD_BYTES;
        self.images.insert(key, Packed::of(image_key, image));
    }

    pub fn take_images(&mut self) -> BTreeMap<Bytes, Packed> {
        self.image_bytes = 0;
        std::mem::take(&mut self.images)
    }

    /// Forgets the pulls, which count under one layout only.
    pub fn restart(&mut self) {
        (self.covered, self.quiet, self.ask) = Default::default();
    }
}

impl ReplicaStore {
    /// The generation of its records, and their last whole state.
    #[must_use]
    pub fn provenance(&self) -> Provenance {
        self.checkpointer.provenance
    }

    /// The memory that its images take, and the old values of its snapshots.
    #[must_use]
    pub fn checkpoint_bytes(&self) -> u64 {
        self.checkpointer.image_bytes + self.cuts.bytes()
    }

    /// Whether it is an owner that may lack decided batches.
    #[must_use]
    pub fn has_gap(&self) -> bool {
        let Checkpointer { has_gap, provenance, .. } = self.checkpointer;
        (has_gap || provenance.checkpoint == Checkpoint::Unknown) && self.place.has_caught_up()
    }

    /// Whether the record under `key` is written by batches alone. An app that does not tell the namespaces of its
    /// records may use no changes at all.
    pub(super) fn is_agreed(&self, key: &[u8]) -> bool {
        self.apps.namespace_of(key).is_some_and(|(namespace, is_told)| {
            self.place.ring().is_some_and(|ring| ring.is_agreed(namespace))
                && (is_told || self.knows_of_changes())
        })
    }

    /// Whether the app of the record under `key` tells its namespace.
    pub(super) fn is_told(&self, key: &[u8]) -> bool {
        self.apps.namespace_of(key).is_some_and(|(_, is_told)| is_told)
    }

    /// Whether the replica knows that its partition has had a change.
    pub(super) fn knows_of_changes(&self) -> bool {
        self.checkpointer.provenance.had_registers || !self.acceptor.registers.0.is_empty()
    }

    /// Notes `records` that a repair is about to merge. Returns whether any of them is from ahead.
    pub(super) fn note_repair(&mut self, records: &[Entry]) -> bool {
        if !self.keeps_checkpoints() {
            return false;
        }
        let applied = if self.place.is_filled() { self.applied() } else { Stamp::ZERO };
        let is_ahead = |Entry { key, record }: &&Entry| {
            stamp_of(record.freshness) > applied
                && self.is_agreed(key)
                && self.table.get(key).is_none_or(|held| held.freshness < record.freshness)
        };
        let ahead = records.iter().filter(is_ahead).map(|it| stamp_of(it.record.freshness)).max();
        if let Some(ahead) = ahead {
            self.note_ahead(ahead);
        }
        ahead.is_some()
    }

    fn note_ahead(&mut self, stamp: Stamp) {
        self.acceptor.is_dirty |= stamp > self.provenance().repaired;
        let Checkpointer { ahead, provenance, .. } = &mut self.checkpointer;
        (*ahead, provenance.repaired) = (stamp.max(*ahead), stamp.max(provenance.repaired));
        self.doubt_wholeness(Proof::Covered);
    }

    /// Whether a repair has brought records that are later than the last batch of the register `n`.
    pub(super) fn is_ahead_of(&self, n: u8) -> bool {
        self.acceptor.registers.get(n).is_some_and(|it| it.latest < self.provenance().repaired)
    }

    /// Notes that the replica is about to accept a proposal in the register `n`, whose predecessor it has applied.
    #[inline]
    pub(super) fn note_acceptance(&mut self, n: u8) {
        let repaired = self.checkpointer.provenance.repaired;
        if repaired == Stamp::ZERO || repaired <= self.applied() {
            self.checkpointer.provenance.repaired = Stamp::ZERO;
        } else if self.is_ahead_of(n) && self.keeps_checkpoints() {
            self.note_ahead(repaired);
        }
    }

    /// Notes that a repair is about to remove the records under `keys`.
    pub(super) fn note_removal(&mut self, keys: &[Bytes]) {
        if self.keeps_checkpoints() && keys.iter().any(|key| self.is_agreed(key)) {
            self.doubt_wholeness(Proof::Covered);
        }
    }

    /// Brings [`Provenance::deleted_below`] up to date, unless the replica has a checkpoint to go back to. What is collected
    /// counts only once the replica is filled: until then it may have the watermark from another owner, without the deletes.
    pub(super) fn note_deletes(&mut self) {
        let (marks, own) = (self.collector.marks, &mut self.checkpointer.provenance);
        let collected = if self.place.is_filled() { marks.collected } else { Watermark::NONE };
        let below = marks.complete.max(collected);
        let goes_back = matches!(own.checkpoint, Checkpoint::Upto(_));
        if below > own.deleted_below && !goes_back {
            (own.deleted_below, self.acceptor.is_dirty) = (below, true);
        }
    }

    /// Forgets what it knows about its agreed records, which are removed.
    pub(super) fn forget_past(&mut self) {
        let own = &mut self.checkpointer.provenance;
        (own.deleted_below, own.had_registers, own.predates_merge, own.repaired) =
            Default::default();
        self.collector.marks = Watermarks::NONE;
        self.collector.late.clear();
    }

    /// Notes a decided `batch` that is about to be applied, and that may not be the next of the register `n`.
    pub(super) fn note_jump(&mut self, n: u8, batch: &Batch) {
        let register = self.acceptor.registers.entry(n);
        let is_it = |it: &Batch| it.latest == batch.latest && it.writes == batch.writes;
        if batch.latest > register.latest
            && !register.undecided.as_deref().is_some_and(is_it)
            && self.keeps_checkpoints()
        {
            self.checkpointer.has_gap = true;
            self.doubt_wholeness(Proof::Nothing);
        }
    }

    /// The same for the last batch of an owner that is being copied. A copy that fills the replica closes that gap.
    pub(super) fn note_copied_batch(&mut self, n: u8, batch: &Batch) {
        if self.place.is_filled() {
            self.note_jump(n, batch);
        }
        self.note_repair(&batch.writes);
    }

    /// Notes that the replica is about to accept an undecided batch of an owner that is being copied. It may lack the state
    /// that this batch was computed from, so a generation that begins before it is filled must drop the batch.
    pub(super) fn note_copied_acceptance(&mut self) {
        if !self.place.is_filled() && self.keeps_checkpoints() {
            self.doubt_wholeness(Proof::Covered);
        }
    }

    /// Takes the image of the record under `key`, which is about to be replaced by one of `freshness`, or removed.
    #[cold]
    pub(super) fn preserve(&mut self, key: &Bytes, freshness: Option<Freshness>) {
        let Provenance { checkpoint: Checkpoint::Upto(upto), deleted_below, .. } =
            self.provenance()
        else {
            return;
        };
        let held = self.table.get(key);
        let is_changed = match (held, freshness) {
            (Some(held), Some(new)) => held.freshness < new,
            (Some(held), None) => held.value.is_some() || !deleted_below.covers(held.freshness),
            (None, new) => new.is_some(),
        };
        if !is_changed || self.checkpointer.images.contains_key(key) {
            return;
        }
        let is_early = |freshness: Freshness| stamp_of(freshness) <= upto;
        let none = RecordRef { freshness: Freshness::NONE, value: None };
        let image = match held.filter(|held| is_early(held.freshness)) {
            Some(held) => held,
            None if freshness.is_some_and(is_early) => none.into(),
            None => return,
        };
        if !self.pressure.has_room_for_images {
            return self.set_checkpoint(Checkpoint::Unknown);
        }
        let (partition, to) = (self.partition, image_key(key));
        self.checkpointer.keep(&to, image);
        if let Some(changes) = &mut self.changes {
            changes.push(match image.cached() {
                Some(record) => Change::Record { partition, key: to, record: record.to_record() },
                None => Change::Copied { partition, from: key.clone(), to },
            });
        }
    }

    /// Notes that a pull from `owner` is done.
    pub(super) fn note_proof(&mut self, owner: Seat, proof: Proof) {
        let Checkpointer { covered, quiet, .. } = &mut self.checkpointer;
        covered.extend((proof >= Proof::Covered).then_some(owner));
        quiet.extend((proof == Proof::Quiet).then_some(owner));
    }

    /// Notes that the replica has recovered or joined. Going back to before that would lose all its records.
    pub(super) fn note_filled_checkpoint(&mut self) {
        self.set_predates_merge(false);
        self.acceptor.is_dirty |= std::mem::take(&mut self.checkpointer.provenance.is_heir);
        if self.checkpointer.provenance.checkpoint == Checkpoint::Upto(Stamp::ZERO) {
            self.set_checkpoint(Checkpoint::Unknown);
        }
    }

    /// Notes that some of its records were found damaged, before its first ring.
    pub fn note_damage(&mut self) {
        self.checkpointer.is_untracked = true;
    }

    /// Follows whether it keeps checkpoints under a new ring, which may be its first. If it begins to, it knows no whole
    /// state until pulls show one.
    pub(super) fn follow_tracking(&mut self, is_first: bool) {
        let keeps = self.keeps_checkpoints();
        let was_untracked = std::mem::replace(&mut self.checkpointer.is_untracked, !keeps);
        let begins =
            was_untracked && keeps && (self.knows_of_changes() || !self.table.stats().is_empty());
        if begins {
            self.set_checkpoint(Checkpoint::Unknown);
        } else if self.lacks_exchange() && self.provenance().checkpoint == Checkpoint::Unknown {
            // `provenance_to_persist` wrote that. Without the exchange, no pull could end it.
            self.checkpointer.provenance.checkpoint = Checkpoint::Whole;
        } else if self.lacks_exchange() {
            self.acceptor.is_dirty |= !was_untracked && self.knows_of_changes();
        }
        if begins || is_first {
            self.resume_checkpoint();
        }
    }

    /// Its provenance for the disk. Without the exchange the checkpoint is unknown there, since the node may start again
    /// with the exchange on.
    pub(super) fn provenance_to_persist(&self) -> Provenance {
        let own = self.provenance();
        if self.lacks_exchange() {
            Provenance { checkpoint: Checkpoint::Unknown, ..own }
        } else {
            own
        }
    }

    fn lacks_exchange(&self) -> bool {
        !self.collector.is_on() && self.place.ring().is_some_and(|ring| ring.has_generations())
    }

    /// Goes on with a checkpoint that was persisted or inherited. What had been proved is forgotten.
    fn resume_checkpoint(&mut self) {
        let Checkpointer { provenance, newest, .. } = self.checkpointer;
        if provenance.checkpoint != Checkpoint::Whole {
            (self.checkpointer.has_gap, self.checkpointer.ahead) =
                (true, newest.max(provenance.repaired));
        }
        if !matches!(provenance.checkpoint, Checkpoint::Upto(_)) {
            self.drop_images();
        }
    }

    /// Ends the checkpoint if the replica is whole again, and otherwise plans the next pulls.
    #[cold]
    pub(super) fn review_checkpoint(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.place.ring().is_none() {
            return;
        }
        if self.place.is_outsider() {
            return self.set_checkpoint(Checkpoint::Unknown);
        }
        if !self.keeps_checkpoints() || self.is_whole_again() {
            self.set_checkpoint(Checkpoint::Whole);
            self.advance(now, out);
        } else if self.place.has_caught_up() {
            self.checkpointer.ask.get_or_insert((now.tick + PAUSE_MIN, PAUSE_MIN));
        }
    }

    pub(super) fn wake_checkpointer(&mut self, now: Now, out: &mut Outbox<Out>) {
        if let Some((_, pause)) = self.checkpointer.ask.take_if(|(at, _)| *at <= now.tick) {
            let pause = PAUSE_MAX.min(pause * 2);
            self.checkpointer.ask = Some((now.tick + pause, pause));
            out.push(Out::WantsPulls);
        }
    }

    pub(super) fn set_checkpoint(&mut self, checkpoint: Checkpoint) {
        if std::mem::replace(&mut self.checkpointer.provenance.checkpoint, checkpoint) != checkpoint
        {
            self.acceptor.is_dirty = true;
            self.drop_images();
        }
        if checkpoint == Checkpoint::Whole {
            (self.checkpointer.has_gap, self.checkpointer.ahead) = (false, Stamp::ZERO);
            self.checkpointer.restart();
        }
    }

    /// Only pulls show that a replica is whole again, so there are no checkpoints without the exchange.
    pub(super) fn keeps_checkpoints(&self) -> bool {
        crate::planted!("no-checkpoint-is-kept", self.collector.is_on(), false)
            && self.place.ring().is_some_and(|ring| ring.has_generations())
    }

    /// Begins a checkpoint, unless there is one. Pulls that have begun prove `most` at best.
    fn doubt_wholeness(&mut self, most: Proof) {
        if self.checkpointer.is_whole() {
            // A replica that is being filled may have plain writes already. Those need no images.
            let has_any = self.place.is_filled() || self.has_agreed_records_after(Stamp::ZERO);
            let upto = if has_any { self.checkpointer.newest } else { Stamp::ZERO };
            self.note_deletes();
            self.set_checkpoint(Checkpoint::Upto(upto));
        }
        self.pulls.values_mut().for_each(|pull| pull.proof = pull.proof.min(most));
        self.checkpointer.quiet.clear();
        if most == Proof::Nothing {
            self.checkpointer.covered.clear();
        }
    }

    /// Whether its last whole state has a write or a touch that is not below `mark`, under an agreed key that `counts`.
    /// Batches are applied in the order of their versions. So if a batch made it, the state has all agreed deletes below `mark`.
    pub(super) fn was_whole_after(&self, mark: Watermark, counts: impl Fn(&[u8]) -> bool) -> bool {
        let images = &self.checkpointer.images;
        let is_after = |key: &[u8], it: Freshness| {
            (!mark.is_above(it.version) || it.touched >= mark.stamp) && counts(key)
        };
        match self.provenance().checkpoint {
            Checkpoint::Whole => self.has_agreed_record(is_after),
            Checkpoint::Upto(upto) => {
                let is_own = |key: &[u8], it| stamp_of(it) <= upto && !images.contains_key(key);
                let mut agreed = images.iter().filter(|(key, _)| self.is_agreed(key));
                agreed.any(|(key, image)| is_after(key, image.record().freshness))
                    || self.has_agreed_record(|key, it| is_after(key, it) && is_own(key, it))
            }
            Checkpoint::Unknown => false,
        }
    }

    pub(super) fn has_agreed_records_after(&self, stamp: Stamp) -> bool {
        self.has_agreed_record(|_, it| stamp_of(it) > stamp)
    }

    pub(super) fn has_agreed_record(&self, is_wanted: impl Fn(&[u8], Freshness) -> bool) -> bool {
        let mut has_any = false;
        self.table.scan(Bound::Unbounded, &mut |key, held| {
            has_any = is_wanted(key, held.freshness) && self.is_agreed(key);
            if has_any { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        has_any
    }

    fn is_whole_again(&mut self) -> bool {
        if !self.place.is_filled() {
            return false;
        }
        self.checkpointer.has_gap &= !self.meet_every_majority(&self.checkpointer.covered);
        let Checkpointer { has_gap, ahead, ref quiet, .. } = self.checkpointer;
        let is_quiet = || self.is_settled() && self.meet_every_majority(quiet);
        let is_whole = !has_gap && (ahead <= self.applied() || is_quiet());
        crate::planted!("checkpoint-ends-at-once", is_whole, true)
    }

    /// Whether no batch is undecided here.
    pub(super) fn is_settled(&self) -> bool {
        self.acceptor.registers.undecided().next().is_none()
    }

    /// The stamp of the last batch that was applied, in the register with the most owners.
    fn applied(&self) -> Stamp {
        let widest = self.acceptor.registers.0.iter().max_by_key(|register| register.n);
        widest.map_or(Stamp::ZERO, |register| register.latest)
    }

    fn meet_every_majority(&self, others: &BTreeSet<Seat>) -> bool {
        let Some(ring) = self.place.ring().filter(|_| self.place.has_caught_up()) else {
            return false;
        };
        let counts = self.acceptor.registers.0.iter().map(|register| register.n);
        counts.chain([ring.replicas()]).all(|n| {
            let owners = ring.owners(self.partition, n.min(ring.replicas()));
            let met = owners.iter().filter(|it| **it == self.seat || others.contains(it)).count();
            met + owners.len() / 2 >= owners.len()
        })
    }

    fn drop_images(&mut self) {
        let (partition, images) = (self.partition, self.checkpointer.take_images());
        if let Some(changes) = &mut self.changes {
            changes.extend(
                images.keys().map(|key| Change::Removed { partition, key: image_key(key) }),
            );
        }
    }
}
