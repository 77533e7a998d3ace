//! What the reconfigurator concludes from the testimony of [witnesses](crate::reconfiguration::witness).

use std::collections::BTreeSet;

use crate::actor::{Now, Outbox};
use crate::id::{Epoch, NodeId, Seat};
use crate::reconfiguration::node_status::NodeStatus;
use crate::reconfiguration::reconfigurator::testify::Kind;
use crate::reconfiguration::reconfigurator::{Out, Reconfigurator};
use crate::reconfiguration::witness::{Doubts, Fork, Reading, Runs, Testimony, Verdict};

impl Reconfigurator {
    /// Whether this node may rely on its disk.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let own = &self.known.own().member;
        let named = self.ring().filter(|it| it.is_finalized()).and_then(|it| it.member(self.seat));
        // Alone it serves what needs no peer, as a node that is cut off does.
        let waits = || self.witness.waits_until.is_some() || self.witnesses().next().is_some();
        match named {
            _ if self.doubts().is_given_up => Verdict::RolledBack,
            // Only a refuted node has other votes with the same records. This lasts until a ring names it again.
            Some(named) if named.id == own.id && named.vote != own.vote => Verdict::RolledBack,
            Some(_) if self.witness.is_waiting && waits() => Verdict::Pending,
            Some(_) | None => Verdict::Trusted,
        }
    }

    /// If this node is refuted: a member that is not, and has not taken this node's ring. That may be the fork's, so a
    /// recovery must go on from the member's.
    pub(super) fn witness_with_another_ring(&self) -> Option<&NodeStatus> {
        let epoch = self.ring().filter(|_| self.verdict() == Verdict::RolledBack)?.epoch();
        self.unrefuted().find(|peer| {
            let is_rival = self.witness.rivals.contains(&peer.member.seat());
            let is_behind = (Epoch::NONE.next()..epoch).contains(&peer.epoch);
            crate::planted!("recovers-from-the-ring-of-a-fork", is_rival || is_behind, false)
        })
    }

    /// A rival, if neither it nor this node is refuted. Only an operator can choose between the two.
    pub(super) fn unrefuted_rival(&self) -> Option<&NodeStatus> {
        let rival = self.unrefuted().find(|it| self.witness.rivals.contains(&it.member.seat()));
        rival.filter(|_| self.verdict() == Verdict::Trusted)
    }

    /// The other members that are present with the votes that the ring names.
    fn unrefuted(&self) -> impl Iterator<Item = &NodeStatus> {
        self.known.present_peers().filter(|peer| {
            let named = self.ring().and_then(|ring| ring.member(peer.member.seat()));
            named.is_some_and(|it| it.vote == peer.member.vote)
        })
    }

    /// Notes that `peer` has a ring of another history, if it is a member.
    pub(super) fn note_rival(&mut self, now: Now, peer: Seat) {
        if self.doubt(now, peer) {
            self.witness.rivals.insert(peer);
        }
    }

    pub(crate) fn doubts(&self) -> &Doubts {
        &self.voter.state().ledger.doubts
    }

    /// Exchanges no records with `peer` until it testifies. Returns whether it is another member.
    pub(super) fn doubt(&mut self, now: Now, peer: Seat) -> bool {
        let is_member = peer != self.seat && self.is_member(peer);
        if is_member && !self.doubts().unheard.contains_key(&peer.0) {
            self.voter.ledger_mut().doubts.unheard.insert(peer.0, now.wall);
            self.witness.has_news = true;
        }
        is_member
    }

    pub(super) fn hear_testimony(
        &mut self,
        now: Now,
        from: Seat,
        said: &Testimony,
        out: &mut Outbox<Out>,
    ) {
        let (is_member, own) = (self.is_member(from), self.ring().map(|it| it.epoch()));
        if said.given_up_at.is_some() && said.given_up_at >= own && !self.doubts().is_given_up {
            self.give_up_past(now, out);
        }
        let is_refuted = match is_member {
            true => self.weigh(now, from, said, out),
            false => self.is_contradicted(from, said),
        };
        match self.ring_mark() {
            own if own == said.ring => _ = self.witness.rivals.remove(&from),
            (epoch, _) if epoch == said.ring.0 => self.note_rival(now, from),
            _ => {}
        }
        // A later ring may be of another history. Once this node has taken it, its next count asks again.
        let may_be_rival = self.witness.rivals.contains(&from) || said.ring.0 > self.epoch();
        if is_refuted {
            self.doubt(now, from);
        } else if said.runs.is_some() && !may_be_rival {
            let unheard = &mut self.voter.ledger_mut().doubts.unheard;
            self.witness.has_news |= unheard.remove(&from.0).is_some();
        }
        self.witness.has_news |= self.voter.ledger_mut().doubts.date_by(said.wall);
        if said.asks || is_refuted {
            let kind = if is_refuted && !is_member { Kind::Dismissal } else { Kind::Answer };
            self.testify(now, from, kind, out);
        }
        if self.doubts().unheard.is_empty() {
            self.voter.ledger_mut().runs.keep_last();
        }
    }

    /// Whether `from` is a former member that is in doubt, and knows another history than this node does.
    fn is_contradicted(&self, from: Seat, said: &Testimony) -> bool {
        let is_doubted = self.doubts().unheard.contains_key(&from.0);
        let Some(theirs) = said.runs.as_ref().filter(|_| is_doubted) else { return false };
        let own = self.reading(0);
        let forks = self.runs().compare(theirs, [(self.seat, own.vote), (from, said.own.vote)]);
        let differs = forks != Default::default() || theirs.refute(self.seat, &own);
        crate::planted!("evicted-witness-is-merged", differs, false)
    }

    /// Has the replicas set aside all agreed records, since the cluster has gone on from before them.
    fn give_up_past(&mut self, now: Now, out: &mut Outbox<Out>) {
        let ledger = self.voter.ledger_mut();
        (ledger.runs, ledger.doubts.fork, ledger.doubts.is_given_up) =
            (Runs::default(), Fork::default(), true);
        self.renew_vote();
        self.keep(out);
        self.refresh(now, out);
    }

    /// Compares a member's testimony with what this node knows. Returns whether that refutes the member.
    fn weigh(&mut self, now: Now, from: Seat, said: &Testimony, out: &mut Outbox<Out>) -> bool {
        let was_heard = self.witness.heard.get(&from).map(|it| it.run) == Some(said.own.run);
        if was_heard || said.runs.is_some() {
            self.witness.heard.insert(from, said.own);
        }
        if crate::planted!("witnesses-are-not-heard") {
            self.witness.has_news |= self.voter.ledger_mut().runs.note(from, said.own);
            return false;
        }
        if !was_heard {
            self.note_restart(now, &said.own);
        }
        let (own, none) = (self.reading(0), Runs::default());
        let theirs = said.runs.as_ref().unwrap_or(&none);
        let mut forks = self.runs().compare(theirs, [(self.seat, own.vote), (from, said.own.vote)]);
        let is_first_hand_only =
            [crate::planted!("fork-is-copied"), crate::planted!("partner-of-a-fork-counts")]
                .contains(&true);
        if is_first_hand_only {
            forks.here.retain(|seat| *seat == self.seat.0);
            forks.there.retain(|seat| *seat == from.0);
        }
        if crate::planted!("a-fork-outgrows-its-witness") {
            forks = Default::default();
        }
        let is_put_back = theirs.refute(self.seat, &own) || forks.here.contains(&self.seat.0);
        if is_put_back || !forks.here.is_empty() {
            let put_back = if is_put_back { [].into() } else { forks.here.clone() };
            self.take_refutation((from, NodeId(said.own.vote)), put_back);
            for seat in forks.here.iter().copied().chain(is_put_back.then_some(self.seat.0)) {
                self.voter.ledger_mut().runs.0.remove(&seat);
                self.take_runs(now, Seat(seat), theirs.of(Seat(seat)), out);
            }
            self.keep(out);
            self.refresh(now, out);
        }
        let is_refuted = !forks.there.is_empty() || self.runs().refute(from, &said.own);
        if !is_refuted {
            self.take_runs(now, from, &[said.own], out);
            for (seat, readings) in theirs.0.iter().filter(|_| !is_first_hand_only) {
                self.take_runs(now, Seat(*seat), readings, out);
            }
        }
        is_refuted
    }

    /// Takes a new identity for its votes, since `witness` has shown a fork. No other member was `put_back` if
    /// that is empty.
    fn take_refutation(&mut self, witness: (Seat, NodeId), put_back: BTreeSet<u64>) {
        let ring = self.ring().cloned().expect("the witness is a member");
        let is_refuted_already = self.verdict() == Verdict::RolledBack;
        // A former member would hand its records over. No ring has its old identity, which would tell of the refutation.
        let is_former = !self.is_member(self.seat) && !self.settings.is_sidecar;
        let ledger = self.voter.ledger_mut();
        ledger.doubts.is_given_up |= is_former;
        let fork = ledger.fork(&ring, witness, put_back);
        ledger.doubts.fork =
            if is_refuted_already { fork.joined(&ledger.doubts.fork) } else { fork };
        self.renew_vote();
    }

    fn renew_vote(&mut self) {
        let vote = NodeId(self.witness.own.run ^ (self.voter.state().ledger.count << 1) | 1);
        self.voter.renew(vote);
        self.known.own_mut().member.vote = vote;
        (self.witness.is_waiting, self.witness.waits_until) = (false, None);
    }

    /// Adopts `readings` of the member on `seat`. If they refute what it has said of itself, it is asked again.
    fn take_runs(&mut self, now: Now, seat: Seat, readings: &[Reading], out: &mut Outbox<Out>) {
        if !self.is_member(seat) {
            return;
        }
        let mut has_news = false;
        for reading in readings {
            if !self.runs().have(seat, reading) && reading.count > reading.began {
                self.note_restart(now, reading);
            }
            has_news |= self.voter.ledger_mut().runs.note(seat, *reading);
        }
        self.witness.has_news |= has_news;
        let said = self.witness.heard.get(&seat).filter(|_| has_news);
        if said.is_some_and(|it| self.runs().refute(seat, it)) && self.doubt(now, seat) {
            self.testify(now, seat, Kind::Opening, out);
        }
    }

    /// Doubts the members that it does not reach, if the run of `reading` began on a disk that could have been put back.
    fn note_restart(&mut self, now: Now, reading: &Reading) {
        if let Some(ring) = self.ring().filter(|_| reading.began > 0) {
            let away = self.known.unreachable(ring.members().iter().map(|it| it.seat()));
            away.into_iter().for_each(|seat| _ = self.doubt(now, seat));
        }
    }
}
