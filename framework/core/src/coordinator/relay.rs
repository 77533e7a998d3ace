//! Choosing the proposer of a [change](crate::change), and handing the change to it.
//!
//! Any owner may propose, but two that do so at once outbid each other. So all nodes prefer the primary,
//! and after it the other owners in their order.
//!
//! Nobody waits for a silent primary. A node that cannot reach it hands the change to the next owner,
//! which tries the primary too. If the node is that next owner itself, it first lets another owner try.
//! So one broken link causes a detour, and no contest for the ballot. If the detour is silent too, the next owner proposes
//! without asking further. If the detour is outbid, the other owners are tried, since one of them may reach the primary.
//!
//! A change has a ticket, so it may be handed to another owner although the first may have run it.

use std::time::Duration;

use ahash::AHashMap;
use smallvec::SmallVec;

use crate::actor::{Instant, Now, Outbox, earliest};
use crate::change::{BULKY_BYTES, Relayed, transfer_time};
use crate::coordinator::change::Late;
use crate::coordinator::op::{Again, Client, Op, Relay, Stage, is_about_the_ring};
use crate::coordinator::{Coordinator, Out, Verdict};
use crate::failure::Failure;
use crate::id::{PartitionId, RequestId, Seat};
use crate::peer::Response;
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::view::PeerState;

/// How long a silent owner is avoided, unless it answers. By then the probes have judged it.
const AVOIDED_FOR: Duration = Duration::from_secs(2);
/// An owner that is not ready is passed over once the pauses between the attempts have grown to this.
const UNREADY_PAUSE_MAX: Duration = Duration::from_millis(80);
/// The round trips until a new proposer answers: its own, a prepare, the first batch, a check and the command's batch.
const TAKEOVER_ROUND_TRIPS: u32 = 5;
/// The shortest wait for an owner, whatever the settings. Without one, its timer would be due again at once.
const PATIENCE_MIN: Duration = Duration::from_micros(100);
/// Copies of changes are paced, so that they do not swamp an overloaded owner or link. Each takes at least this time.
const COPY_SHARE_MIN: Duration = Duration::from_millis(2);
/// A larger copy takes so many times as long as its transfer.
const COPY_SHARE_TIMES: u64 = 8;
/// How far a burst of copies may run ahead of that pace.
const COPIES_AHEAD_MAX: Duration = Duration::from_millis(64);
/// The longest backlog that a node assumes on its links. On fast links the estimate would otherwise grow without end.
const PROPOSING_AHEAD_MAX: Duration = Duration::from_secs(2);

/// When the owners that changes were handed to last answered anything.
pub(super) struct Contacts {
    by_seat: AHashMap<Seat, Contact>,
    /// Until when this node's proposals may fill its links, with the changes that it hands over queued among them.
    proposing_until: Instant,
}

#[derive(Clone, Copy, Default)]
struct Contact {
    heard_at: Instant,
    avoided_until: Instant,
    /// The partition of the last bulky change handed to it, and until when that may hold up others.
    bulky: Option<(PartitionId, Instant)>,
    /// A change that it says large records hold up, and until when. Its notices for others may wait behind those records.
    held_up: Option<(RequestId, Instant)>,
    /// When the copies that it was sent would all have gone out, at their pace.
    copied_until: Instant,
}

impl Contact {
    /// Whether the pace allows a copy of so many `bytes` now. If so, the copy is counted.
    fn takes_copy(&mut self, now: Now, bytes: u64) -> bool {
        let has_room = self.copied_until < now.tick + COPIES_AHEAD_MAX;
        if has_room {
            let share = transfer_time(COPY_SHARE_TIMES * bytes).max(COPY_SHARE_MIN);
            self.copied_until = self.copied_until.max(now.tick) + share;
        }
        has_room
    }
}

impl Contacts {
    pub fn new(seat: Seat) -> Self {
        let by_seat = AHashMap::with_hasher(ahash::RandomState::with_seeds(seat.0, 0, 0, 0));
        Self { by_seat, proposing_until: Instant::default() }
    }

    /// Notes that this node proposes records of so many `bytes`.
    pub fn note_proposal(&mut self, now: Now, bytes: u64) {
        let until = self.proposing_until.max(now.tick) + transfer_time(bytes);
        self.proposing_until = until.min(now.tick + PROPOSING_AHEAD_MAX);
    }

    /// Notes an answer of `seat`. Only one that `is_awaited` shows that it is at work, unless the links may be full.
    #[inline]
    pub fn hear(&mut self, now: Now, seat: Seat, is_awaited: impl FnOnce() -> bool) {
        if let Some(contact) = self.by_seat.get_mut(&seat) {
            contact.avoided_until = Instant::default();
            if now.tick < self.proposing_until || is_awaited() {
                contact.heard_at = now.tick;
            }
        }
    }

    /// Whether `seat` is not avoided. Its answers are noted from now on.
    #[inline]
    pub fn will_ask(&mut self, now: Now, seat: Seat) -> bool {
        self.of(seat).avoided_until <= now.tick
    }

    /// Drops the contacts for which `is_peer` does not hold.
    pub fn retain(&mut self, is_peer: impl Fn(Seat) -> bool) {
        self.by_seat.retain(|seat, _| is_peer(*seat));
    }

    fn of(&mut self, seat: Seat) -> &mut Contact {
        self.by_seat.entry(seat).or_default()
    }

    fn is_avoided(&self, now: Now, seat: Seat) -> bool {
        self.by_seat.get(&seat).is_some_and(|contact| contact.avoided_until > now.tick)
    }
}

impl Coordinator {
    /// Gives a change to the best proposer that is left. `failure` is that of the last one.
    pub(super) fn route(
        &mut self,
        now: Now,
        op: Box<Op>,
        failure: Option<Failure>,
        out: &mut Outbox<Out>,
    ) {
        match self.next_proposer(now, &op) {
            Some((to, _)) if op.seat(to) == self.seat && self.hosts(op.partition) => {
                self.submit(now, op)
            }
            Some((to, detours)) => self.relay(now, op, (to, detours), out),
            None => {
                let failure = failure.unwrap_or(Failure::OwnersDown { partition: op.partition.0 });
                let is_final =
                    matches!(failure, Failure::QuorumNotMet { .. } | Failure::Overloaded);
                match is_final || op.is_relayed() {
                    // A time-out would tell the client that the change no longer begins. A late owner
                    // may still run it.
                    true if matches!(
                        op.failed_at_last(failure.clone()),
                        Failure::TimedOut { .. }
                    ) =>
                    {
                        let (acked, wanted) = op.progress();
                        let failure =
                            Failure::QuorumNotMet { acked, wanted, may_have_happened: true };
                        self.end(&op, Err(failure), out)
                    }
                    true => self.end(&op, Err(failure), out),
                    false => self.park(now, op, Again::Start, failure, out),
                }
            }
        }
    }

    /// The owner to give a change to, and the detours to tell it of.
    fn next_proposer(&self, now: Now, op: &Op) -> Option<(u8, u8)> {
        let change = op.change.expect("only changes are routed");
        let detours = change.relayed.detours;
        let is_own = |index: &u8| op.seat(*index) == self.seat;
        // A moment's silence is not worth a change of proposer that moves bulky values.
        let is_bulky = op.command.len() as u64 >= BULKY_BYTES;
        let is_usable = |index: &u8| {
            let seat = op.seat(*index);
            !change.tried.contains(*index)
                && (seat == self.seat
                    || self.is_alive(seat) && (is_bulky || !self.contacts.is_avoided(now, seat)))
        };
        let mut usable = op.quorums.of_owners().iter().filter(is_usable);
        if detours >= Relayed::DETOURS_MAX {
            return usable.find(is_own).map(|own| (own, detours));
        }
        if is_usable(&op.primary) {
            return Some((op.primary, Relayed::DETOURS_MAX));
        }
        reached(Mark::ChangeDetours);
        let Some(first) = usable.next() else {
            // An owner that seems unwell is better than none.
            let may_answer =
                |index: &u8| self.view.health.state(op.seat(*index)) <= PeerState::Suspect;
            let mut untried = op.quorums.of_owners().without(change.tried).iter();
            return untried.find(may_answer).map(|index| (index, detours + 1));
        };
        let is_detour_late =
            change.late.is_some() && change.tried.iter().any(|it| it != op.primary);
        // If this node is the primary, it has just failed. The next owner must not hand the change back to it.
        if is_detour_late || is_own(&op.primary) {
            return Some((first, Relayed::DETOURS_MAX));
        }
        let needs_witness =
            is_own(&first) && detours == 0 && !self.proposers.is_active(self.register_of(op));
        Some((usable.next().filter(|_| needs_witness).unwrap_or(first), detours + 1))
    }

    fn relay(&mut self, now: Now, mut op: Box<Op>, (to, detours): (u8, u8), out: &mut Outbox<Out>) {
        let id = self.id_for(&op);
        self.counters.forwarded += 1;
        op.count_late_requests(to, 1);
        let (contact, bytes) = (self.contacts.of(op.seat(to)), op.command.len() as u64);
        if bytes >= BULKY_BYTES {
            contact.bulky = Some((op.partition, now.tick + transfer_time(bytes)));
        }
        let request = self.forward_request(
            now,
            &op,
            to,
            None,
            Some(Relayed { ticket: op.ticket(), detours }),
        );
        out.push(Out::Send { to: op.seat(to), id, request });
        self.await_relay(now.tick, (to, detours), &mut op);
        self.keep(id, op);
    }

    /// Has `op` wait for the owner that it was handed to at `sent_at`.
    pub(super) fn await_relay(&self, sent_at: Instant, (to, detours): (u8, u8), op: &mut Op) {
        let bytes = op.command.len() as u64;
        // The receiver of a detour may first wait for the primary itself. A witness need not be awaited
        // so long, since this node would be the next to propose anyway.
        let is_owner = op.owners().contains(&self.seat);
        let is_witness = is_owner && op.index_of(self.seat).is_some_and(|own| own < to);
        let waits = if detours == Relayed::DETOURS_MAX || is_witness { 1 } else { 2 };
        // The sender of a detour has already waited for the primary's disk.
        let for_disk =
            if op.is_relayed() { Duration::ZERO } else { self.proposers.patience.for_disk };
        let patience = self.hedge_after_max(op, 2 * TAKEOVER_ROUND_TRIPS) / 2 + for_disk;
        let patience = patience.max(PATIENCE_MIN);
        let again = (bytes < BULKY_BYTES).then(|| (sent_at + patience * 2, detours));
        let patience = patience * waits + transfer_time(2 * bytes);
        op.enter(Stage::Relay(Relay { to, patience, again }));
        let silent = op.silent.take().filter(|(seat, _)| *seat == op.seat(to));
        op.goes_on_at = Some(sent_at.max(silent.map_or(sent_at, |(_, since)| since) + patience));
    }

    /// The id under which a command waits next.
    pub(super) fn id_for(&mut self, op: &Op) -> RequestId {
        let Some(Late { id, .. }) = op.change.and_then(|change| change.late) else {
            return self.next_id();
        };
        self.untimed.push(id);
        id
    }

    /// Goes back to the late owner, if any, after another has found that the change has run. A long
    /// reply is in no receipt. That owner is asked again, so it reports a reply that it no longer has.
    pub(super) fn awaits_late_reply(
        &mut self,
        now: Now,
        op: &mut Op,
        out: &mut Outbox<Out>,
    ) -> bool {
        let late = op.change.filter(|change| !change.has_run).and_then(|change| change.late);
        let Some((Some(to), id)) = late.map(|it| (op.index_of(it.seat), it.id)) else {
            return false;
        };
        op.change.iter_mut().for_each(|change| change.has_run = true);
        self.untimed.push(id);
        let relay =
            Relay { to, patience: self.hedge_after_max(op, TAKEOVER_ROUND_TRIPS), again: None };
        op.enter(Stage::Relay(relay));
        if (op.command.len() as u64) < BULKY_BYTES {
            let detours = if to == op.primary { Relayed::DETOURS_MAX } else { 1 };
            self.relay_again(now, id, op, (relay, detours), out);
        }
        op.goes_on_at = Some(now.tick + relay.patience);
        true
    }

    /// Decides what to do with a change whose proposer is late.
    pub(super) fn relay_late(
        &mut self,
        now: Now,
        id: RequestId,
        op: &mut Op,
        relay: Relay,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        let has_old_plan = self.has_old_plan(op) && op.change.is_some_and(|it| !it.has_run);
        let contact = self.contacts.of(op.seat(relay.to));
        // An owner that answers other requests is busy, and a rival would not help it.
        let bulky = contact.bulky.filter(|(partition, _)| *partition == op.partition);
        let mut silent_at =
            (contact.heard_at + relay.patience).max(bulky.map_or(now.tick, |(_, until)| until));
        if let Some((_, until)) = contact.held_up.filter(|(id, _)| self.ops.contains_key(id)) {
            // The hold ends early if that change is answered.
            silent_at = silent_at.max(until.min(now.tick) + relay.patience);
        }
        if silent_at > now.tick && !has_old_plan {
            let again_at = relay.again.map(|(at, detours)| match at <= now.tick {
                true => self.relay_again(now, id, op, (relay, detours), out),
                false => at,
            });
            op.goes_on_at = earliest([Some(silent_at), again_at]);
            return Verdict::Wait;
        }
        contact.avoided_until = now.tick + AVOIDED_FOR;
        op.note_late(relay.to, id);
        let change = op.change.as_mut().expect("only changes are relayed");
        if change.has_run {
            return Verdict::End(Err(Failure::TimedOut {
                acked: 0,
                wanted: 0,
                may_have_happened: true,
            }));
        }
        change.tried.insert(relay.to);
        if has_old_plan || self.is_outdated(op) || self.next_proposer(now, op).is_some() {
            return Verdict::Pass(relay.to, None);
        }
        op.goes_on_at = Some(now.tick + relay.patience);
        Verdict::Wait
    }

    /// Sends a change again to an owner that is busy, since each request or answer may have been lost. An owner that is
    /// still at it ignores the copy. Returns when the next one is due.
    fn relay_again(
        &mut self,
        now: Now,
        id: RequestId,
        op: &mut Op,
        (relay, detours): (Relay, u8),
        out: &mut Outbox<Out>,
    ) -> Instant {
        let (to, next_at) = (op.seat(relay.to), now.tick + relay.patience / 2);
        // The owner would take an old plan for a current one.
        if !self.has_old_plan(op) && self.contacts.of(to).takes_copy(now, op.command.len() as u64) {
            op.note_late(relay.to, id);
            op.count_late_requests(relay.to, 1);
            let relayed = Relayed { ticket: op.ticket(), detours };
            let request = self.forward_request(now, op, relay.to, None, Some(relayed));
            out.push(Out::Send { to, id, request });
        }
        op.enter(Stage::Relay(Relay { again: Some((next_at, detours)), ..relay }));
        next_at
    }

    /// Tells the peer that waits for the change `id`, if any, that large records hold it up for `span`.
    pub(super) fn say_held_up(
        &mut self,
        now: Now,
        id: RequestId,
        span: Duration,
        out: &mut Outbox<Out>,
    ) {
        self.build_op(id);
        if let Some(Client::Peer(to, id)) = self.ops.get(&id).map(|op| op.client) {
            out.push(Out::Respond { to, id, response: at_work(now, span) });
        }
    }

    /// Waits for an owner which says that large records hold up the change `id`. A rival would move them again.
    pub(super) fn held_up(
        &mut self,
        now: Now,
        (from, id): (Seat, RequestId),
        span_ms: u32,
        out: &mut Outbox<Out>,
    ) {
        let span = Duration::from_millis(span_ms.into());
        let Some(op) = self.ops.get_mut(&id).filter(|_| !span.is_zero()) else { return };
        if let Stage::Relay(relay) = op.stage
            && op.seat(relay.to) == from
        {
            op.goes_on_at = op.goes_on_at.max(Some(now.tick + span + relay.patience));
            let held_up = &mut self.contacts.of(from).held_up;
            if !held_up.is_some_and(|(id, it)| it > now.tick + span && self.ops.contains_key(&id)) {
                *held_up = Some((id, now.tick + span));
            }
            self.say_held_up(now, id, span, out);
        }
    }

    /// Tells the peers whose changes wait for the proposer's round `id` that it makes progress.
    pub(super) fn say_at_work(&mut self, now: Now, id: RequestId, out: &mut Outbox<Out>) {
        self.build_ops();
        let mut told = SmallVec::<[Seat; 8]>::new();
        // A peer heeds only what it waits for, and an old change may have ended on a detour.
        for op in self.proposers.waiting_for(id).rev().filter_map(|id| self.ops.get(&id)) {
            if let Client::Peer(to, id) = op.client
                && !told.contains(&to)
            {
                told.push(to);
                out.push(Out::Respond { to, id, response: at_work(now, Duration::ZERO) });
            }
        }
    }

    /// Goes on with a change that the owner at `index` could not get decided.
    pub(super) fn pass(
        &mut self,
        now: Now,
        mut op: Box<Op>,
        (index, failure): (u8, Option<Failure>),
        out: &mut Outbox<Out>,
    ) {
        if self.is_outdated(&op) || self.has_old_plan(&op) || op.deadline <= now.tick {
            return self.retry(now, op, Again::Start, out);
        }
        op.change.iter_mut().for_each(|change| change.tried.insert(index));
        self.route(now, op, failure, out);
    }

    /// Handles the answer of an owner to which the change was handed, now or earlier.
    pub(super) fn relay_answer(
        &mut self,
        now: Now,
        op: &mut Op,
        index: u8,
        response: Response,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        if matches!(&response, Response::Forwarded(Err(it)) if !it.may_have_happened()) {
            op.count_late_requests(index, -1);
        }
        let failure = match response {
            Response::Forwarded(Ok(reply)) => return Verdict::End(Ok(reply)),
            _ if !op.waits_for(index) => return Verdict::Wait,
            Response::Forwarded(Err(failure)) => failure,
            // The owner may never get ready, for example if it cannot write the new ring to its disk.
            Response::Refused(Refusal::Behind | Refusal::NotReady)
                if op.is_relayed() || op.pause >= UNREADY_PAUSE_MAX =>
            {
                return Verdict::Pass(
                    index,
                    Some(Failure::WrongEpoch { may_have_happened: false }),
                );
            }
            Response::Refused(refusal) if is_about_the_ring(refusal) => {
                Failure::WrongEpoch { may_have_happened: false }
            }
            // The change may have run, with only its response dropped by a full link.
            Response::Refused(refusal) => {
                op.is_maybe_written |= refusal == Refusal::Overloaded;
                op.refused(refusal)
            }
            _ => return Verdict::Wait,
        };
        op.is_maybe_written |= failure.may_have_happened();
        let is_replying = op.change.is_some_and(|it| it.replying == Some(op.seat(index)));
        match failure {
            Failure::TimedOut { .. } if is_replying => Verdict::Wait,
            Failure::TimedOut { .. } if self.awaits_late_reply(now, op, out) => Verdict::Wait,
            // An older wire version carries a change as a command of no app.
            Failure::UnknownApp { app: 0 } => Verdict::Pass(index, Some(Failure::OldWire)),
            Failure::WrongEpoch { .. } if !op.is_relayed() => {
                match self.has_other_detour(op, index) {
                    true => Verdict::Pass(index, Some(failure)),
                    false => Verdict::Park(Again::Start, failure),
                }
            }
            Failure::QuorumNotMet { .. }
            | Failure::OwnersDown { .. }
            | Failure::PrimaryBlank { .. }
            | Failure::NotReady
            | Failure::Overloaded
            | Failure::Stopping { .. } => Verdict::Pass(index, Some(failure)),
            _ => Verdict::End(Err(failure)),
        }
    }

    /// Whether the owner at `index` was a detour, and another is left to try.
    fn has_other_detour(&self, op: &Op, index: u8) -> bool {
        let Some(change) = op.change.filter(|it| it.late.is_none() && index != op.primary) else {
            return false;
        };
        let mut untried = op.quorums.of_owners().without(change.tried).iter();
        untried.any(|it| {
            let seat = op.seat(it);
            it != index && it != op.primary && seat != self.seat && self.is_alive(seat)
        })
    }
}

/// The notice that a proposer is at work, and that large records hold it up for `span`.
fn at_work(now: Now, span: Duration) -> Response {
    let held_up_ms = u32::try_from(span.as_millis()).unwrap_or(u32::MAX);
    Response::Alive { wall: None, tick: Some(now.tick), held_up_ms }
}
