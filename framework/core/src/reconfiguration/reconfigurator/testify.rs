//! The reconfigurator as a [witness](crate::reconfiguration::witness), and as the subject of others.

use crate::actor::{Now, Outbox};
use crate::id::{NodeId, Seat};
use crate::peer::Body;
use crate::reconfiguration::reconfigurator::{Out, Reconfigurator};
use crate::reconfiguration::witness::{COUNT_EVERY, Testimony, Verdict};

impl Reconfigurator {
    /// Whether this node may rely on its disk.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let own = &self.known.own().member;
        let named = self.ring().filter(|it| it.is_finalized()).and_then(|it| it.member(self.seat));
        // Alone it serves what needs no peer, as a node that is cut off does.
        let waits = || self.witness.waits_until.is_some() || self.witnesses().next().is_some();
        match named {
            // Only a refuted node has other votes with the same records. This lasts until a ring names it again.
            Some(named) if named.id == own.id && named.vote != own.vote => Verdict::RolledBack,
            Some(_) if self.witness.heard.is_some() && waits() => Verdict::Pending,
            Some(_) | None => Verdict::Trusted,
        }
    }

    /// The other members that this node reaches.
    fn witnesses(&self) -> impl Iterator<Item = Seat> {
        let members =
            self.ring().filter(|it| it.is_finalized()).into_iter().flat_map(|it| it.members());
        members.map(|it| it.seat()).filter(|seat| *seat != self.seat && self.known.reaches(*seat))
    }

    /// Begins to wait for witnesses, with the ring that was persisted.
    pub(super) fn await_witnesses(&mut self, now: Now) {
        if self.ring().is_some_and(|it| {
            it.is_finalized() && it.member(self.seat).is_some() && it.members().len() > 1
        }) && !crate::planted!("witnesses-are-not-heard")
        {
            self.witness.heard = Some(Default::default());
            self.witness.waits_until = Some(now.tick + self.settings.patience);
        }
        self.witness.has_written = self.ring().is_some_and(|it| it.is_finalized());
    }

    pub(super) fn testify(&self, to: Seat, out: &mut Outbox<Out>) {
        let yours = self.voter.state().ledger.readings.get(&to.0).copied();
        let asks = self.witness.heard.as_ref().is_some_and(|heard| !heard.contains(&to));
        let testimony = Testimony { own: self.witness.own, yours, asks };
        out.push(Out::Say { to, body: Body::Testimony(testimony.into()) });
    }

    /// Asks `peer` for its testimony, if this node waits for that. Otherwise it testifies only to a new link.
    pub(super) fn ask_witness(&self, peer: Seat, is_new: bool, out: &mut Outbox<Out>) {
        let is_awaited = self.witness.heard.as_ref().is_some_and(|heard| !heard.contains(&peer));
        let is_member =
            self.ring().is_some_and(|it| it.is_finalized() && it.member(peer).is_some());
        if (is_new || is_awaited) && is_member {
            self.testify(peer, out);
        }
    }

    pub(super) fn hear_testimony(
        &mut self,
        now: Now,
        from: Seat,
        said: &Testimony,
        out: &mut Outbox<Out>,
    ) {
        let named = self.ring().and_then(|ring| ring.member(from)).map(|member| member.vote.0);
        let readings = &mut self.voter.ledger_mut().readings;
        let known = readings.get(&from.0).copied();
        let refutes = known.is_some_and(|known| known.refutes(&said.own));
        // The node that the ring names may return from a snapshot, after another has had its seat.
        let is_news = known.is_none_or(|it| match it.vote == said.own.vote {
            true => it.count < said.own.count,
            false => named != Some(it.vote),
        });
        if is_news && !refutes {
            readings.insert(from.0, said.own);
            self.witness.has_news = true;
        }
        if let Some(heard) = &mut self.witness.heard {
            heard.insert(from);
        }
        let is_refuted = said.yours.is_some_and(|it| it.refutes(&self.witness.own));
        let vote = NodeId(self.witness.own.run | 1);
        if is_refuted
            && self.known.own().member.vote != vote
            && !crate::planted!("witnesses-are-not-heard")
        {
            self.voter.renew(vote);
            self.known.own_mut().member.vote = vote;
            (self.witness.heard, self.witness.waits_until) = (None, None);
            self.keep(out);
            self.refresh(now, out);
        }
        if said.asks || refutes {
            self.testify(from, out);
        }
    }

    /// Ends the wait for witnesses, and persists the ledger, when either is due.
    pub(super) fn review_witness(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.witness.waits_until.take_if(|at| *at <= now.tick);
        if let Some(heard) = &self.witness.heard {
            let is_alone = self.ring().is_some_and(|ring| ring.members().len() == 1);
            if is_alone || !heard.is_empty() && self.witnesses().all(|it| heard.contains(&it)) {
                (self.witness.heard, self.witness.waits_until) = (None, None);
                // Each run has a higher count than any copy of the disk from before it.
                self.witness.next_write_at = now.tick;
            }
        }
        let counts = self.witness.has_written && self.witness.heard.is_none();
        if (counts || self.witness.has_news) && self.witness.next_write_at <= now.tick {
            self.witness.next_write_at = now.tick + COUNT_EVERY;
            self.witness.has_written &= !counts;
            self.persist(counts, out);
        }
    }

    /// Tells the count that is synced with the write `number`.
    pub(super) fn tell_count(&mut self, number: u64, out: &mut Outbox<Out>) {
        if let Some((_, count)) = self.witness.unsynced.extract_if(.., |it| it.0 <= number).last() {
            (self.witness.own.vote, self.witness.own.count) =
                (self.known.own().member.vote.0, count);
            self.witnesses().for_each(|peer| self.testify(peer, out));
        }
    }
}
