//! The registers of changes keep their rules, step by step.
//!
//! A broken rule does harm only if a crash and a delayed message come at just the right moments. So the
//! steps themselves are checked:
//!
//! - a slot has one batch for ever;
//! - a promise is on disk before it is sent;
//! - an owner that has lost its records promises only when it has the slots that were decided before;
//! - a batch that is copied stays undecided, unless its proposer has decided it;
//! - an acceptor keeps to the fence of a check (`fences.rs`).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::change::{Ballot, Batch, ChangeRequest, Slot, Snapshot, Step};
use peer_ring_core::id::PartitionId;
use peer_ring_core::peer::Entry;

use crate::check::Violation;
use crate::topology::NodeIndex;
use crate::world::time::Moment;

/// The name of this checker.
pub const NAME: &str = "registers";

/// A register: its partition and its replica count.
type Register = (PartitionId, u8);

/// What proposers have sent so far.
#[derive(Debug, Default)]
pub struct Proposed {
    batches: BTreeMap<(Register, Slot), Arc<Batch>>,
    /// The same batches without the bytes of their values, which splices do not show.
    outlines: BTreeMap<(Register, Slot), Batch>,
    /// When each slot was first said to be decided.
    decided: BTreeMap<(Register, Slot), Moment>,
}

impl Proposed {
    /// Records a request that `node` sends.
    ///
    /// # Errors
    /// It proposes a second batch in a slot.
    pub fn see(
        &mut self,
        now: Moment,
        node: NodeIndex,
        request: &ChangeRequest,
    ) -> Result<(), Violation> {
        let register = (request.partition, request.n);
        let mut has_its_outline = |slot: Slot, batch: &Batch, splices: &[Entry]| {
            let mut outline = batch.clone();
            outline.writes.extend_from_slice(splices);
            outline.writes.sort_by(|one, other| one.key.cmp(&other.key));
            outline.writes.iter_mut().flat_map(|it| &mut it.record.value).for_each(Bytes::clear);
            *self.outlines.entry((register, slot)).or_insert_with(|| outline.clone()) == outline
        };
        let second = |slot| format!("{node} proposes a second batch in slot {slot}");
        match &request.step {
            Step::Splice { slot, batch, .. } => {
                verdict(has_its_outline(*slot, &batch.rest, &batch.splices), || second(slot))
            }
            Step::Propose { slot, batch, .. } => {
                let first =
                    self.batches.entry((register, *slot)).or_insert_with(|| Arc::clone(batch));
                verdict(first == batch && has_its_outline(*slot, batch, &[]), || second(slot))
            }
            Step::Decide(slot) => {
                self.decided.entry((register, *slot)).or_insert(now);
                Ok(())
            }
            Step::Prepare(_) | Step::Check(_) => Ok(()),
        }
    }

    /// Checks the promise of `node`, which last lost its records at `blank_at`.
    ///
    /// # Errors
    /// The promise is not on disk, or it hides a decided slot.
    pub fn check_promise(
        &self,
        (node, blank_at): (NodeIndex, Moment),
        register: Register,
        Snapshot { promised, slot, .. }: &Snapshot,
        on_disk: Option<Ballot>,
    ) -> Result<(), Violation> {
        if let Some(on_disk) = on_disk {
            verdict(on_disk >= *promised, || {
                format!("{node} promises {promised}, and has {on_disk} on disk")
            })?;
        }
        let later = self
            .decided
            .range((register, slot.next())..)
            .take_while(|((it, _), _)| *it == register);
        later.into_iter().try_for_each(|((_, decided), at)| {
            let text = || {
                format!(
                    "{node} reports slot {slot}, though {decided} was decided before its restart"
                )
            };
            verdict(*at > blank_at, text)
        })
    }

    /// Checks a `slot` that `node` takes for decided since it has copied it.
    ///
    /// # Errors
    /// No proposer has decided it.
    pub fn check_copied(
        &self,
        node: NodeIndex,
        register: Register,
        slot: Slot,
    ) -> Result<(), Violation> {
        let text = || format!("{node} has copied slot {slot}, and takes it for decided");
        verdict(self.decided.contains_key(&(register, slot)), text)
    }
}

pub(super) fn verdict(holds: bool, text: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation::new(NAME, text())) }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::change::Previous;
    use peer_ring_core::hlc::Stamp;

    use super::*;

    const NODE: NodeIndex = NodeIndex(0);
    const REGISTER: Register = (PartitionId(1), 3);
    const SLOT: Slot = Slot { ballot: Ballot(5), number: 2 };

    fn at(event: u64) -> Moment {
        Moment { event, ..Moment::default() }
    }

    fn send(proposed: &mut Proposed, step: Step) -> Result<(), Violation> {
        proposed.see(at(10), NODE, &ChangeRequest { partition: REGISTER.0, n: REGISTER.1, step })
    }

    #[test]
    fn a_second_batch_in_a_slot_is_reported() {
        let mut proposed = Proposed::default();
        let mut propose = |latest| {
            let batch = Batch { latest: Stamp(latest), ..Batch::default() }.into();
            send(&mut proposed, Step::Propose { slot: SLOT, previous: Previous::Slot(SLOT), batch })
                .is_ok()
        };
        assert_eq!([1, 1, 2].map(&mut propose), [true, true, false]);
    }

    #[test]
    fn what_a_restart_would_forget_or_has_forgotten_is_reported() {
        let mut proposed = Proposed::default();
        assert!(proposed.check_copied(NODE, REGISTER, SLOT).is_err());
        send(&mut proposed, Step::Decide(SLOT)).unwrap();
        assert_eq!(proposed.check_copied(NODE, REGISTER, SLOT), Ok(()));
        let holds = |(blank_at, slot, on_disk)| {
            let snapshot = Snapshot { promised: Ballot(6), slot, ..Snapshot::default() };
            proposed
                .check_promise((NODE, at(blank_at)), REGISTER, &snapshot, Some(Ballot(on_disk)))
                .is_ok()
        };
        let cases =
            [(11, SLOT, 6), (9, Slot::default(), 6), (11, Slot::default(), 6), (11, SLOT, 5)];
        assert_eq!(cases.map(holds), [true, true, false, false]);
    }
}
