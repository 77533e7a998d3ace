//! The short cuts of a settled ring, which are the usual way of a command.
//!
//! A read runs as a [query](crate::change::Query) (`reads.rs`), and a change goes straight to the primary's proposer
//! (`changes.rs`). Such a command gets an `Op` only if something goes wrong. The coordinator and its proposers then [call
//! their shard](Direct), and queue no messages for it.

mod briefs;
mod changes;
mod reads;

pub(super) use briefs::Briefs;

use crate::actor::{Now, Outbox};
use crate::change::QueryAnswers;
use crate::coordinator::proposers::RegisterId;
use crate::coordinator::{Ask, Client, Coordinator, Direct, In, Out};
use crate::id::Epoch;
use crate::peer::Response;
use crate::ring::Ring;

/// A register whose partition does not move.
#[derive(Clone, Copy)]
struct Settled {
    register: RegisterId,
    epoch: Epoch,
    owners: u8,
}

impl Coordinator {
    /// Whether its view allows short cuts.
    #[inline]
    pub(crate) fn takes_short_cuts(&self) -> bool {
        self.takes_short_cuts
    }

    /// Handles `input` if it is a command that can take a short cut, or an answer to one. Returns whether it did.
    #[inline(always)]
    pub(crate) fn short_cut(
        &mut self,
        now: Now,
        input: &mut In,
        direct: &mut impl Direct,
        out: &mut Outbox<Out>,
    ) -> bool {
        let (client, ask, relayed) = match input {
            In::Ask { caller, ask } => (Client::Caller(*caller), ask, &mut None),
            In::Forwarded { from, id, ask, change, .. } => (Client::Peer(*from, *id), ask, change),
            In::Answer { from, id, response: Response::Applied } => {
                return self.takes_short_cuts && self.accepted(now, (*from, *id), direct, out);
            }
            In::Answer { from, id, response: Response::Forwarded(Ok(reply)) } => {
                return self.replied(now, (*from, *id), reply, direct);
            }
            In::Answer { from, id, response: Response::Queried(answers) } => {
                let answers =
                    QueryAnswers { answers: std::mem::take(&mut answers.answers), ..*answers };
                self.queried(now, (*from, *id), answers, direct, out);
                return true;
            }
            _ => return false,
        };
        // Without a ticket, it waits for an empty batch.
        if relayed.as_ref().is_some_and(|it| it.ticket.is_none()) {
            return false;
        }
        match ask.plan.writes() && !ask.plan.is_query() {
            true => self.begin_brief(now, (client, ask, relayed.as_deref()), direct, out),
            false => self.begin_query(now, (client, ask, relayed), direct, out),
        }
    }

    /// The register of a command that needs a majority of it and no more, if all is as usual. A command with a namespace
    /// has one only where all writes are changes.
    #[inline]
    fn settled(&self, ask: &Ask) -> Option<Settled> {
        let ring = self.view.ring.as_deref().filter(|_| self.takes_short_cuts)?;
        let (partition, n) = (ring.partition(ask.key), ring.register(ask.plan.n));
        let owners = u8::try_from(ring.owners(partition, n.min(ring.replicas())).len()).ok()?;
        let is_usual = ask.plan.need.of(owners) == owners / 2 + 1
            && ask
                .namespace
                .is_none_or(|it| ring.is_agreed(it) && ask.defined_at == ring.defined_at())
            && ring.targets(partition, n.min(ring.target_replicas())).is_none()
            && !ask.timeout.is_zero()
            && self.has_room_for(ask);
        is_usual.then(|| Settled {
            register: (partition, n),
            epoch: ring.layout_epoch(partition),
            owners,
        })
    }

    /// Notes whether the view allows short cuts.
    pub(super) fn review_short_cuts(&mut self) {
        let is_calm = |ring: &Ring| ring.is_finalized() && !ring.is_paused() && !ring.is_altering();
        let health = &self.view.health;
        // After a switch to `agreed`, a failed plain write may be on one owner. Only a read of a majority repairs that.
        self.takes_short_cuts = self.view.ring.as_deref().is_some_and(is_calm)
            && health.options().takes_short_cuts
            && health.trust().doubts.uncompared.is_empty()
            && health.added().is_empty()
            && !health.has_old_wire();
        self.proposers.takes_short_cuts = self.takes_short_cuts;
    }
}
