//! The reconfigurator as a [witness](crate::reconfiguration::witness): what it tells the others, and when.

use std::time::Duration;

use crate::actor::{Now, Outbox};
use crate::id::{Epoch, Seat};
use crate::peer::Body;
use crate::reconfiguration::reconfigurator::{Out, Reconfigurator};
use crate::reconfiguration::witness::{COUNT_EVERY, Reading, Runs, Testimony};

/// A member that has not testified is asked again after this time. A full link may have dropped a message.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);

impl Reconfigurator {
    /// The other members that this node reaches.
    pub(super) fn witnesses(&self) -> impl Iterator<Item = Seat> {
        let members =
            self.ring().filter(|it| it.is_finalized()).into_iter().flat_map(|it| it.members());
        members.map(|it| it.seat()).filter(|seat| *seat != self.seat && self.known.reaches(*seat))
    }

    /// Begins to wait for witnesses, with the ring that was persisted.
    pub(super) fn await_witnesses(&mut self, now: Now) {
        self.witness.own.started = now.wall;
        let Some(ring) = self.ring().filter(|it| it.is_finalized()).cloned() else { return };
        self.witness.has_written = true;
        if ring.member(self.seat).is_some()
            && crate::planted!("witnesses-are-not-heard", ring.members().len() > 1, false)
        {
            self.witness.is_waiting = true;
            self.witness.waits_until = Some(now.tick + self.settings.patience);
            ring.members().iter().for_each(|it| _ = self.doubt(now, it.seat()));
        }
    }

    pub(super) fn is_member(&self, seat: Seat) -> bool {
        self.ring().is_some_and(|ring| ring.member(seat).is_some())
    }

    pub(super) fn runs(&self) -> &Runs {
        &self.voter.state().ledger.runs
    }

    /// The reading of this run at `count`, under its present identity.
    pub(super) fn reading(&self, count: u64) -> Reading {
        Reading { vote: self.known.own().member.vote.0, count, ..self.witness.own }
    }

    /// See [`Testimony::ring`].
    pub(super) fn ring_mark(&self) -> (Epoch, u64) {
        self.ring().map(|it| (it.epoch(), it.fingerprint())).unwrap_or_default()
    }

    fn awaits(&self, peer: Seat) -> bool {
        self.doubts().unheard.contains_key(&peer.0) || !self.witness.heard.contains_key(&peer)
    }

    pub(super) fn testify(&self, now: Now, to: Seat, kind: Kind, out: &mut Outbox<Out>) {
        let asks = matches!(kind, Kind::Opening | Kind::Count) && self.awaits(to);
        // A member that misses others hears of their counts from this node.
        let misses_any = self.known.present(to).is_some_and(|it| !it.down.is_empty());
        let runs = (kind != Kind::Count || asks || misses_any).then(|| self.runs().clone());
        let given_up_at = self.ring().filter(|_| kind == Kind::Dismissal).map(|it| it.epoch());
        let (own, ring) = (self.witness.own, self.ring_mark());
        let testimony = Testimony { own, wall: now.wall, asks, runs, given_up_at, ring };
        out.push(Out::Say { to, body: Body::Testimony(testimony.into()) });
    }

    /// Asks `peer` for its testimony, if this node waits for that. Otherwise it testifies only to a new link.
    pub(super) fn ask_witness(&self, now: Now, peer: Seat, is_new: bool, out: &mut Outbox<Out>) {
        let is_finalized = self.ring().is_some_and(|it| it.is_finalized());
        let is_wanted = self.is_member(peer) && (is_new || self.awaits(peer));
        if is_finalized && (is_wanted || self.doubts().unheard.contains_key(&peer.0)) {
            self.testify(now, peer, Kind::Opening, out);
        }
    }

    /// Asks the members again whose testimony this node lacks, if that is due. A rival has given it.
    fn ask_unheard(&mut self, now: Now, out: &mut Outbox<Out>) {
        let unheard = self.doubts().unheard.keys().map(|it| Seat(*it));
        let may_answer = |seat: &Seat| {
            self.is_member(*seat)
                && self.known.reaches(*seat)
                && !self.witness.rivals.contains(seat)
        };
        let unheard = Vec::from_iter(unheard.filter(may_answer));
        if self.witness.asks_at.take_if(|at| *at <= now.tick || unheard.is_empty()).is_some() {
            unheard.iter().for_each(|peer| self.ask_witness(now, *peer, false, out));
        }
        if !unheard.is_empty() {
            self.witness.asks_at.get_or_insert(now.tick + ASK_AGAIN_AFTER);
        }
    }

    /// Ends the wait for witnesses, and persists the ledger, when either is due.
    pub(super) fn review_witness(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.ask_unheard(now, out);
        self.witness.waits_until.take_if(|at| *at <= now.tick);
        if self.witness.is_waiting {
            let heard = &self.witness.heard;
            let is_alone = self.ring().is_some_and(|ring| ring.members().len() == 1);
            if is_alone || !heard.is_empty() && self.witnesses().all(|it| heard.contains_key(&it)) {
                (self.witness.is_waiting, self.witness.waits_until) = (false, None);
                // Each run has a higher count than any copy of the disk from before it.
                self.witness.next_write_at = now.tick;
            }
        }
        let counts = self.witness.has_written && !self.witness.is_waiting;
        if (counts || self.witness.has_news) && self.witness.next_write_at <= now.tick {
            self.witness.next_write_at = now.tick + COUNT_EVERY;
            self.witness.has_written &= !counts;
            self.persist(counts, out);
        }
    }

    /// Tells the count that is synced with the write `number`.
    pub(super) fn tell_count(&mut self, now: Now, number: u64, out: &mut Outbox<Out>) {
        if let Some((_, count)) = self.witness.unsynced.extract_if(.., |it| it.0 <= number).last() {
            self.witness.own = self.reading(count);
            self.voter.ledger_mut().runs.note(self.seat, self.witness.own);
            self.witnesses().for_each(|peer| self.testify(now, peer, Kind::Count, out));
        }
    }
}

/// The occasion of a testimony.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Opening,
    Answer,
    Count,
    /// The answer to a former member that contradicts this node.
    Dismissal,
}
