//! Proposing a batch, and announcing its decision.
//!
//! On a short cut the proposer calls its own acceptor, and lets those messages wait a moment that no client waits for: the
//! decision, and the proposal to the owner that was not in the last majority. To the protocol that is a slow link. If a
//! quick owner fails, the other one gets the proposal that much later, and is the quick one from then on.

use std::sync::Arc;

use smallvec::SmallVec;

use crate::change::{Batch, ChangeRequest, Previous, Slot, Spliced, Step};
use crate::coordinator::Urgency;
use crate::coordinator::proposer::batch::Taken;
use crate::coordinator::proposer::round::Round;
use crate::coordinator::proposer::{Context, Phase, Proposer};
use crate::coordinator::proposers::{Needs, Out, Outcome};
use crate::entry::Entry;
use crate::id::RequestId;
use crate::peer::Request;
use crate::quorum::Replicas;

/// With more owners, a read that does not begin at the proposer asks a majority.
const QUERIED_OWNERS_MAX: usize = 3;

impl Proposer {
    pub(super) fn propose(&mut self, batch: Arc<Batch>, cx: &mut Context<'_>) {
        self.propose_spliced(batch, Vec::new(), cx);
    }

    pub(super) fn propose_nothing(&mut self, cx: &mut Context<'_>) {
        let latest = self.term().last.latest;
        self.propose(Arc::new(Batch { latest, ..Batch::default() }), cx);
    }

    /// Proposes `batch`. The first request to each peer has `splices` in place of their records.
    pub(super) fn propose_spliced(
        &mut self,
        batch: Arc<Batch>,
        splices: Vec<Entry>,
        cx: &mut Context<'_>,
    ) {
        let spliced = (!splices.is_empty()).then(|| Arc::new(Spliced::of(&batch, splices)));
        let term = self.term();
        term.slot = term.slot.next();
        let (slot, previous, behind) = (term.slot, term.decided, term.behind);
        let id = self.open_round(Phase::Propose(slot, Arc::clone(&batch)), cx);
        if behind != Replicas::default() || slot != previous.next() {
            // What follows must not overtake these requests.
            cx.direct = None;
        }
        let own = Replicas::only(self.own);
        let is_accepted = (cx.direct.as_mut())
            .is_some_and(|direct| direct.accept(cx.now, self.register, (id, previous), &batch));
        let ordinary = match (&spliced, &cx.direct) {
            _ if is_accepted => Replicas::default(),
            (None, None) => self.quorums.all(),
            (Some(_), _) | (_, Some(_)) => behind.and(own),
        };
        self.send(ordinary, cx);
        // A disk may be slow at any time, so then no owner is spared.
        let has_disk = cx.direct.as_ref().is_none_or(|direct| direct.has_disk());
        let urgent =
            if !has_disk && self.may_linger() { self.quickest } else { self.quorums.all() };
        for index in self.quorums.all().without(ordinary.and(own)).iter() {
            let step = match &spliced {
                Some(batch) => Step::Splice { slot, previous, batch: Arc::clone(batch) },
                None => {
                    let (previous, batch) = (Previous::Slot(previous), Arc::clone(&batch));
                    Step::Propose { slot, previous, batch }
                }
            };
            let urgency = if urgent.contains(index) { Urgency::Now } else { Urgency::Soon };
            self.request_directly((index, urgency), id, step, cx);
        }
        if is_accepted && !has_disk {
            self.agree(self.own, cx);
        }
    }

    /// Whether the batch in progress may stay undecided at the other owners for a moment. A read that asks them would have to
    /// wait for that.
    #[inline]
    fn may_linger(&self) -> bool {
        let is_queried = |it: &Taken| it.waiting.needs == Needs::Reply { has_queries: true };
        self.replicas.len() <= QUERIED_OWNERS_MAX
            && !self.taken.is_empty()
            && self.taken.iter().all(is_queried)
    }

    /// Sends a request to another owner, on the short cut if there is one.
    #[inline]
    fn request_directly(
        &self,
        (index, urgency): (u8, Urgency),
        id: RequestId,
        step: Step,
        cx: &mut Context<'_>,
    ) {
        let Some(direct) = &mut cx.direct else { return self.request(index, id, step, cx) };
        let ((partition, n), to) = (self.register, self.replicas[usize::from(index)]);
        let request = Request::Change(ChangeRequest { partition, n, step });
        direct.send((to, urgency), (self.layout_epoch, id), request);
    }

    /// The last decided batch, as the acceptor `index` must be told it.
    pub(super) fn previous_for(&mut self, index: u8) -> Previous {
        let term = self.term();
        if !term.behind.contains(index) && !term.slot.is_first() {
            return Previous::Slot(term.decided);
        }
        term.behind = term.behind.without(Replicas::only(index));
        let Batch { writes, latest, .. } = &*term.last;
        let receipts = term.receipts.all();
        Previous::Batch(Arc::new(Batch { writes: writes.clone(), receipts, latest: *latest }))
    }

    pub(super) fn decide(
        &mut self,
        round: &Round,
        slot: Slot,
        batch: &Arc<Batch>,
        cx: &mut Context<'_>,
    ) {
        let term = self.term();
        // An acceptor that has missed the last decision shows only by accepting this batch that it has those writes.
        let follows_writes = !term.last.writes.is_empty();
        (term.decided, term.last) = (slot, Arc::clone(batch));
        term.receipts.add(cx.now.tick, &batch.receipts);
        self.quickest = round.tally.agreed();
        let urgency = if self.may_linger() { Urgency::Soon } else { Urgency::Now };
        for index in self.quorums.all().iter() {
            if index != self.own {
                self.request_directly((index, urgency), round.id, Step::Decide(slot), cx);
            } else if !cx.direct.as_mut().is_some_and(|it| it.decide(cx.now, self.register, slot)) {
                self.request(index, round.id, Step::Decide(slot), cx);
            }
        }
        let has_writes = !batch.writes.is_empty();
        if has_writes || follows_writes {
            cx.out.push(Out::Decided {
                id: round.id,
                partition: self.register.0,
                replicas: SmallVec::from_slice(&self.replicas),
                tally: round.final_tally(),
                has_writes,
            });
        }
        if let Some(next) = self.term().held_back.take() {
            return self.propose(next, cx);
        }
        if !self.taken.is_empty() {
            self.rivalry.succeed();
        }
        self.has_failed &= batch.receipts.is_empty() || slot.is_first();
        self.end_decided(batch, round.tally.agreed(), cx);
    }

    /// Gives the commands of `batch` their replies.
    pub(super) fn end_decided(
        &mut self,
        batch: &Arc<Batch>,
        accepted: Replicas,
        cx: &mut Context<'_>,
    ) {
        let bases = (!self.bases.is_empty()).then(|| Arc::from(std::mem::take(&mut self.bases)));
        for Taken { waiting, reply, .. } in &mut self.taken {
            let (id, reply) = (waiting.id, std::mem::take(reply));
            cx.out.push(match waiting.needs {
                Needs::Reply { .. } => Out::Replied { id, reply },
                Needs::Outcome => {
                    let (batch, bases) = (Arc::clone(batch), bases.clone());
                    let outcome = Outcome::Decided { reply, batch, bases, accepted };
                    Out::Ended { id, outcome, was_proposed: accepted != Replicas::default() }
                }
            });
        }
        self.taken.clear();
    }
}
