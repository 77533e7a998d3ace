//! The reconfigurator as a [witness](crate::reconfiguration::witness), and as the subject of others.

use std::collections::BTreeMap;

use crate::actor::{Now, Outbox};
use crate::id::{NodeId, Seat};
use crate::peer::Body;
use crate::reconfiguration::reconfigurator::{Out, Reconfigurator};
use crate::reconfiguration::witness::{COUNT_EVERY, Doubts, Reading, Testimony, Verdict};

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

    pub(crate) fn doubts(&self) -> &Doubts {
        &self.voter.state().ledger.doubts
    }

    /// The other members that this node reaches.
    fn witnesses(&self) -> impl Iterator<Item = Seat> {
        let members =
            self.ring().filter(|it| it.is_finalized()).into_iter().flat_map(|it| it.members());
        members.map(|it| it.seat()).filter(|seat| *seat != self.seat && self.known.reaches(*seat))
    }

    /// Begins to wait for witnesses, with the ring that was persisted.
    pub(super) fn await_witnesses(&mut self, now: Now) {
        let Some(ring) = self.ring().filter(|it| it.is_finalized()).cloned() else { return };
        self.witness.has_written = true;
        if ring.member(self.seat).is_some()
            && ring.members().len() > 1
            && !crate::planted!("witnesses-are-not-heard")
        {
            self.witness.heard = Some(Default::default());
            self.witness.waits_until = Some(now.tick + self.settings.patience);
            ring.members().iter().for_each(|it| _ = self.doubt(now, it.seat()));
        }
    }

    /// Exchanges no records with `peer` until it testifies. Returns whether it is another member.
    fn doubt(&mut self, now: Now, peer: Seat) -> bool {
        let is_member =
            peer != self.seat && self.ring().is_some_and(|it| it.member(peer).is_some());
        if is_member {
            self.voter.ledger_mut().doubts.unheard.entry(peer.0).or_insert(now.wall);
        }
        is_member
    }

    fn testimony(&self, to: Seat) -> Testimony {
        let yours = self.voter.state().ledger.readings.get(&to.0).copied();
        Testimony { own: self.witness.own, yours, ..Testimony::default() }
    }

    fn awaits(&self, peer: Seat) -> bool {
        self.doubts().unheard.contains_key(&peer.0)
            || self.witness.heard.as_ref().is_some_and(|heard| !heard.contains(&peer))
    }

    fn testify(&self, to: Seat, out: &mut Outbox<Out>) {
        let testimony = Testimony { asks: self.awaits(to), ..self.testimony(to) };
        out.push(Out::Say { to, body: Body::Testimony(testimony.into()) });
    }

    /// Asks `peer` for its testimony, if this node waits for that. Otherwise it testifies only to a new link.
    pub(super) fn ask_witness(&self, peer: Seat, is_new: bool, out: &mut Outbox<Out>) {
        let is_member =
            self.ring().is_some_and(|it| it.is_finalized() && it.member(peer).is_some());
        if (is_new || self.awaits(peer)) && is_member {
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
        let is_off = crate::planted!("witnesses-are-not-heard");
        if let Some(heard) = &mut self.witness.heard {
            heard.insert(from);
        }
        if said.yours.is_some_and(|it| it.refutes(&self.witness.own)) && !is_off {
            self.take_refutation(now, from, out);
        }
        self.take_readings(now, &said.others, out);
        let refutes = self.read(from, said.own);
        if refutes && !is_off {
            self.doubt(now, from);
        } else {
            let unheard = &mut self.voter.ledger_mut().doubts.unheard;
            self.witness.has_news |= unheard.remove(&from.0).is_some();
        }
        if said.asks || refutes {
            let mut answer = self.testimony(from);
            if refutes && !is_off && !crate::planted!("fork-is-copied") {
                answer.others = self.voter.state().ledger.readings.clone();
            }
            out.push(Out::Say { to: from, body: Body::Testimony(answer.into()) });
        }
    }

    /// Notes the reading that `peer` gives of itself, unless the known one refutes it. Returns whether it does.
    fn read(&mut self, peer: Seat, reading: Reading) -> bool {
        let named = self.ring().and_then(|ring| ring.member(peer)).map(|member| member.vote.0);
        let readings = &mut self.voter.ledger_mut().readings;
        let known = readings.get(&peer.0).copied();
        let refutes = known.is_some_and(|known| known.refutes(&reading));
        // The node that the ring names may return from a snapshot, after another has had its seat.
        let is_news = known.is_none_or(|it| match it.vote == reading.vote {
            true => it.count < reading.count,
            false => named != Some(it.vote),
        });
        if is_news && !refutes {
            readings.insert(peer.0, reading);
            self.witness.has_news = true;
        }
        refutes
    }

    /// Takes a new identity for its votes, unless it has already in this run.
    fn take_refutation(&mut self, now: Now, witness: Seat, out: &mut Outbox<Out>) {
        let vote = NodeId(self.witness.own.run | 1);
        if self.known.own().member.vote == vote {
            return;
        }
        let ledger = self.voter.ledger_mut();
        ledger.doubts.fork = ledger.fork(witness);
        self.voter.renew(vote);
        self.known.own_mut().member.vote = vote;
        (self.witness.heard, self.witness.waits_until) = (None, None);
        self.keep(out);
        self.refresh(now, out);
    }

    /// Adopts the readings of a witness where they go beyond its own, and asks those members again.
    fn take_readings(&mut self, now: Now, theirs: &BTreeMap<u64, Reading>, out: &mut Outbox<Out>) {
        for (seat, reading) in theirs {
            let is_later = self.voter.state().ledger.readings.get(seat).is_none_or(|own| {
                reading.refutes(own) || reading.vote == own.vote && reading.count > own.count
            });
            if is_later && self.doubt(now, Seat(*seat)) {
                self.voter.ledger_mut().readings.insert(*seat, *reading);
                self.witness.has_news = true;
                self.testify(Seat(*seat), out);
            }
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
