//! A register: what an acceptor has promised and accepted.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::actor::Instant;
use crate::change::{Ballot, Batch, Previous, Receipts, Slot};
use crate::codec::encode_after;
use crate::hlc::Stamp;
use crate::id::RequestId;
use crate::provenance::Provenance;
use crate::record::Version;
use crate::replica_counts::ReplicaCounts;
use crate::short::ShortBytes;
use crate::watermarks::Watermark;

/// The first byte of persisted registers.
const FORMAT: u8 = 1;
/// Enough room to encode registers with a small batch without reallocating.
const USUAL_BYTES: usize = 480;
/// Room for so many keys is kept after a large batch.
const KEYS_BUFFERED_MAX: usize = 128;

/// One acceptor's state for one replica count. The fields and their order are a persisted format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Register {
    pub n: u8,
    pub promised: Ballot,
    /// The highest slot accepted.
    pub slot: Slot,
    /// The batch in that slot, until it is known to be decided.
    #[serde(serialize_with = "serialize_shared", deserialize_with = "deserialize_shared")]
    pub undecided: Option<Arc<Batch>>,
    /// Decided batches before this slot may have been dropped without being applied.
    pub horizon: Slot,
    /// The table keys of the last batch that was applied. Those of a collection's pages have 35 bytes and a namespace's name.
    pub decided_keys: Vec<ShortBytes<48>>,
    pub receipts: Receipts,
    pub latest: Stamp,
    /// The request that got the promise. A duplicate of it gets the promise again.
    #[serde(skip)]
    promised_to: Option<RequestId>,
    /// The request that got a promise with a bulky batch. A copy would hold up all that is behind it.
    #[serde(skip)]
    pub bulky_promised_to: Option<RequestId>,
    /// When the next step is due of another owner that has not yet decided commands under its ballot.
    #[serde(skip)]
    pub rival_due_at: Option<Instant>,
    /// When another owner will have moved a bulky batch.
    #[serde(skip)]
    pub bulky_due_at: Option<Instant>,
    /// A decided slot whose proposal has not arrived. Small messages overtake a large one.
    #[serde(skip)]
    pub decided_early: Slot,
    /// The slot in which the local proposer will propose what it has computed, and the lowest version in that.
    #[serde(skip)]
    pub computed: Option<(Slot, Version)>,
    /// Whether other acceptors may decide a batch that this one no longer holds. The next decision settles that.
    #[serde(skip)]
    pub has_lost_sight: bool,
}

fn serialize_shared<S: Serializer>(batch: &Option<Arc<Batch>>, to: S) -> Result<S::Ok, S::Error> {
    batch.as_deref().serialize(to)
}

fn deserialize_shared<'a, D: Deserializer<'a>>(from: D) -> Result<Option<Arc<Batch>>, D::Error> {
    Ok(Option::deserialize(from)?.map(Arc::new))
}

/// What an acceptor is to do with a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Accepting {
    /// Apply the previous batch, and accept.
    New,
    /// Acknowledge it: the register has it already.
    Again,
    /// Refuse it: a later proposal of the same ballot has overtaken it.
    Late,
    /// Refuse it: this higher ballot is promised.
    Outbid(Ballot),
    /// Ask for the records of the previous batch.
    Behind,
}

impl Register {
    /// Promises `ballot` to the request `id`.
    ///
    /// # Errors
    /// The ballot that is promised already, if it is not lower.
    pub fn promise(&mut self, ballot: Ballot, id: RequestId) -> Result<(), Ballot> {
        let is_duplicate = ballot == self.promised && self.promised_to == Some(id);
        if ballot <= self.promised && !is_duplicate {
            return Err(self.promised);
        }
        (self.promised, self.promised_to) = (ballot, Some(id));
        Ok(())
    }

    pub fn judge(&self, slot: Slot, previous: &Previous) -> Accepting {
        let is_outbid =
            crate::planted!("lower-ballot-accepted", slot.ballot < self.promised, false);
        match previous {
            _ if is_outbid => Accepting::Outbid(self.promised),
            _ if slot == self.slot => Accepting::Again,
            _ if slot < self.slot && slot.ballot == self.slot.ballot => Accepting::Late,
            Previous::Slot(previous) if *previous != self.slot => Accepting::Behind,
            Previous::Slot(_) | Previous::Batch(_) => Accepting::New,
        }
    }

    /// Moves to `slot`. Returns whether that drops a batch whose fate is unknown.
    pub fn accept(&mut self, slot: Slot, batch: Option<Arc<Batch>>) -> bool {
        (self.promised, self.slot) = (self.promised.max(slot.ballot), slot);
        let is_dropped = std::mem::replace(&mut self.undecided, batch).is_some();
        if is_dropped {
            self.horizon = slot;
        }
        let computed = self.computed.take_if(|(own, _)| *own <= slot);
        self.has_lost_sight |= is_dropped || computed.is_some_and(|(own, _)| own < slot);
        is_dropped
    }

    /// Notes a restart. The disk does not tell whether the last run had lost sight of a batch.
    pub fn restart(&mut self) {
        self.has_lost_sight = self.promised != Ballot::default();
    }

    /// Ends the wait for a decision if that has come. Returns whether it did.
    pub fn end_wait(&mut self) -> bool {
        self.undecided.is_none() && std::mem::take(&mut self.has_lost_sight)
    }

    /// Whether it waits for a proposal or a decision.
    pub fn is_unsettled(&self) -> bool {
        self.undecided.is_some() || self.computed.is_some()
    }

    /// Takes back the acceptance of an undecided batch. Without the batch, its slot would pass for decided.
    pub fn forget_undecided(&mut self) {
        if self.undecided.take().is_some() {
            self.slot.number = 0;
        }
    }

    /// Notes that `batch` is decided, and that its records are in the table.
    pub fn note_applied(&mut self, now: Instant, batch: &Batch) {
        self.decided_keys.clear();
        self.decided_keys.shrink_to(batch.writes.len().max(KEYS_BUFFERED_MAX));
        self.decided_keys.extend(batch.writes.iter().map(|entry| ShortBytes::from(&entry.key[..])));
        self.note_receipts(now, batch);
    }

    pub fn note_receipts(&mut self, now: Instant, batch: &Batch) {
        self.receipts.add(now, &batch.receipts);
        self.latest = self.latest.max(batch.latest);
    }

    /// What a register that takes over from this closed one needs of it.
    pub fn bequest(&self) -> Self {
        Self { n: self.n, receipts: self.receipts.clone(), latest: self.latest, ..Self::default() }
    }

    /// Takes over from a closed register.
    pub fn inherit(&mut self, now: Instant, closed: &Self) {
        self.receipts.add(now, &closed.receipts.all());
        self.latest = self.latest.max(closed.latest);
    }

    /// Whether `slot` is decided and applied, and its ballot is not outbid.
    pub fn rests_at(&self, slot: Slot) -> bool {
        self.slot == slot && self.undecided.is_none() && self.promised == slot.ballot
    }
}

/// The registers of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registers(pub(crate) Vec<Register>);

impl Registers {
    pub(crate) fn get(&self, n: u8) -> Option<&Register> {
        self.0.iter().find(|register| register.n == n)
    }

    /// The register for `n`, which is created if there is none.
    #[inline]
    pub(crate) fn entry(&mut self, n: u8) -> &mut Register {
        match self.0.iter().position(|register| register.n == n) {
            Some(at) => &mut self.0[at],
            None => self.add(n),
        }
    }

    #[cold]
    fn add(&mut self, n: u8) -> &mut Register {
        self.0.reserve_exact(1);
        self.0.push(Register { n, ..Register::default() });
        self.0.last_mut().expect("it was just added")
    }

    /// The highest ballot promised for the replica count `n`.
    #[must_use]
    pub fn promised(&self, n: u8) -> Ballot {
        self.get(n).map(|register| register.promised).unwrap_or_default()
    }

    /// The highest slot accepted for the replica count `n`, if it is known to be decided.
    #[must_use]
    pub fn decided(&self, n: u8) -> Option<Slot> {
        self.get(n).filter(|register| register.undecided.is_none()).map(|register| register.slot)
    }

    /// The batches that are accepted and not known to be decided, with their slots.
    pub fn undecided(&self) -> impl Iterator<Item = (Slot, &Batch)> {
        self.0.iter().filter_map(|it| Some((it.slot, it.undecided.as_deref()?)))
    }

    /// Appends them to `bytes`: a format byte, their postcard, and that of `provenance`. Defaults at the end are left out.
    pub(crate) fn encode(&self, mut bytes: Vec<u8>, provenance: Provenance) -> Vec<u8> {
        let is_usual = provenance == Provenance::default();
        if self.0.is_empty() && is_usual {
            return bytes;
        }
        bytes.reserve(USUAL_BYTES);
        bytes.push(FORMAT);
        let bytes = encode_after(bytes, &self.0);
        let tail = (provenance.deleted_below, provenance.had_registers, provenance.predates_merge);
        let rare = (provenance.repaired, provenance.is_heir);
        let (suspect, checked_fence) = (provenance.suspect.bits(), provenance.checked_fence);
        match tail {
            _ if is_usual => bytes,
            _ if checked_fence != Watermark::NONE => {
                encode_after(bytes, &(provenance, tail, rare, suspect, checked_fence))
            }
            _ if suspect != 0 => encode_after(bytes, &(provenance, tail, rare, suspect)),
            _ if rare != Default::default() => encode_after(bytes, &(provenance, tail, rare)),
            (Watermark::NONE, false, false) => encode_after(bytes, &provenance),
            _ => encode_after(bytes, &(provenance, tail)),
        }
    }

    /// Decodes what is persisted after the [watermarks](crate::replica::Watermarks::encode) in `value`.
    #[must_use]
    pub fn decode(mut value: &[u8]) -> (Self, Provenance) {
        let Some([FORMAT, rest @ ..]) =
            crate::watermarks::Watermarks::take(&mut value).map(|_| value)
        else {
            return Default::default();
        };
        let (registers, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (provenance, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((deleted_below, had_registers), rest) =
            postcard::take_from_bytes(rest).unwrap_or_default();
        let (predates_merge, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((repaired, is_heir), rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (suspect, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let provenance = Provenance {
            deleted_below,
            had_registers,
            predates_merge,
            repaired,
            is_heir,
            suspect: ReplicaCounts::of_bits(suspect),
            checked_fence: postcard::from_bytes(rest).unwrap_or_default(),
            ..provenance
        };
        (Self(registers), provenance)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use bytes::Bytes;

    use super::*;
    use crate::change::{Receipt, Ticket};
    use crate::id::{Epoch, NodeId};
    use crate::peer::Entry;
    use crate::record::{Freshness, Record, Version};
    use crate::replica::{Checkpoint, Watermarks};

    fn slot(ballot: u64, number: u64) -> Slot {
        Slot { ballot: Ballot(ballot), number }
    }

    fn batch() -> Arc<Batch> {
        let version = Version { epoch: Epoch(1), stamp: Stamp(2), node: NodeId(3) };
        let freshness = Freshness { version, touched: Stamp(4), expires: 5 };
        let write =
            Entry { key: "k".into(), record: Record { freshness, value: Some("v".into()) } };
        let ticket = Ticket { origin: NodeId(6), number: 8, floor: 7 };
        let receipt = Receipt::new(ticket, &Bytes::from("r"), Duration::ZERO);
        Arc::new(Batch { writes: vec![write], receipts: vec![receipt], latest: Stamp(9) })
    }

    #[test]
    fn a_ballot_is_promised_to_one_request() {
        let mut register = Register::default();
        assert_eq!(register.promise(Ballot(5), RequestId(1)), Ok(()));
        assert_eq!(register.promise(Ballot(5), RequestId(1)), Ok(()));
        assert_eq!(register.promise(Ballot(5), RequestId(2)), Err(Ballot(5)));
        assert_eq!(register.promise(Ballot(4), RequestId(1)), Err(Ballot(5)));
    }

    #[test]
    fn a_proposal_must_follow_the_accepted_slot_or_bring_its_predecessor() {
        let mut register = Register::default();
        register.accept(slot(5, 2), Some(batch()));
        let after = |number| Previous::Slot(slot(5, number));
        assert_eq!(register.judge(slot(5, 3), &after(2)), Accepting::New);
        assert_eq!(register.judge(slot(5, 2), &after(1)), Accepting::Again);
        assert_eq!(register.judge(slot(5, 4), &after(3)), Accepting::Behind);
        assert_eq!(register.judge(slot(5, 4), &Previous::Batch(batch())), Accepting::New);
        assert_eq!(register.judge(slot(5, 1), &Previous::Batch(batch())), Accepting::Late);
        assert_eq!(register.judge(slot(4, 9), &after(2)), Accepting::Outbid(Ballot(5)));
    }

    #[test]
    fn dropping_an_undecided_batch_sets_the_horizon() {
        let mut register = Register::default();
        assert!(!register.accept(slot(5, 1), Some(batch())));
        assert!(register.accept(slot(5, 3), Some(batch())));
        assert_eq!(register.horizon, slot(5, 3));
    }

    #[test]
    fn registers_are_persisted_in_format_1() {
        let mut registers = Registers::default();
        let register = registers.entry(3);
        register.note_applied(Instant(0), &batch());
        register.accept(slot(11, 12), Some(batch()));
        let value = registers.encode(Watermarks::NONE.encode().into(), Provenance::default());
        let write = [1, b'k', 1, 2, 3, 4, 5, 1, 1, b'v'];
        let undecided = [&[1, 1][..], &write, &[1, 6, 8, 7, 1, 1, b'r', 0x88, 0x27, 9]].concat();
        let applied = [1, 1, b'k', 1, 6, 7, 1, 8, 1, 1, b'r', 0x88, 0x27, 9];
        let expected = [&[FORMAT, 1, 3, 11, 11, 12][..], &undecided, &[0, 0], &applied].concat();
        assert_eq!(value[Watermarks::BYTES..], expected);
        let (registers, provenance) = Registers::decode(&value);
        assert_eq!(registers.encode(Vec::new(), provenance), expected);
    }

    #[test]
    fn a_provenance_is_persisted_after_the_registers() {
        let of =
            |checkpoint| Provenance { generation: Epoch(5), checkpoint, ..Provenance::default() };
        let deleted_below = Watermark { epoch: Epoch(3), stamp: Stamp(4) };
        for (provenance, end) in [
            (of(Checkpoint::Whole), &[0][..]),
            (of(Checkpoint::Upto(Stamp(9))), &[1, 9]),
            (of(Checkpoint::Unknown), &[2]),
            (Provenance { deleted_below, ..of(Checkpoint::Whole) }, &[0, 3, 4, 0, 0]),
            (Provenance { had_registers: true, ..of(Checkpoint::Whole) }, &[0, 0, 0, 1, 0]),
            (Provenance { predates_merge: true, ..of(Checkpoint::Whole) }, &[0, 0, 0, 0, 1]),
            (Provenance { repaired: Stamp(7), ..of(Checkpoint::Whole) }, &[0, 0, 0, 0, 0, 7, 0]),
            (Provenance { is_heir: true, ..of(Checkpoint::Whole) }, &[0, 0, 0, 0, 0, 0, 1]),
            (
                Provenance { suspect: ReplicaCounts::only(3), ..of(Checkpoint::Whole) },
                &[0, 0, 0, 0, 0, 0, 0, 8],
            ),
            (
                Provenance { checked_fence: deleted_below, ..of(Checkpoint::Whole) },
                &[0, 0, 0, 0, 0, 0, 0, 0, 3, 4],
            ),
        ] {
            let value = Registers::default().encode(Watermarks::NONE.encode().into(), provenance);
            assert_eq!(value[Watermarks::BYTES..], [&[FORMAT, 0, 5], end].concat());
            assert_eq!(Registers::decode(&value).1, provenance);
        }
        let shorter = [&Watermarks::NONE.encode()[..], &[FORMAT, 0, 5, 0, 3, 4, 1]].concat();
        let expected = Provenance { deleted_below, had_registers: true, ..of(Checkpoint::Whole) };
        assert_eq!(Registers::decode(&shorter).1, expected);
    }
}
