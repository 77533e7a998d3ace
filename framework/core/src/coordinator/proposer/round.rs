//! A proposer's round: one request to all acceptors, repeated until a majority has answered.

use std::sync::Arc;
use std::time::Duration;

use crate::actor::Instant;
use crate::change::{BULKY_BYTES, ChangeRequest, Step, Task, transfer_time};
use crate::coordinator::op::is_about_the_ring;
use crate::coordinator::proposer::{Context, Phase, Proposer};
use crate::coordinator::proposers::{Out, Outcome};
use crate::id::{RequestId, Seat};
use crate::peer::Request;
use crate::quorum::{Replicas, Tally};
use crate::refusal::Refusal;
use crate::table::page_size::bytes_in;
use crate::view::PeerState;

/// The first and the longest pause before an acceptor that was not ready is asked again.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// How often a proposer looks whether its rival has finished its start.
const YIELD: Duration = Duration::from_millis(10);
/// A silent acceptor is asked again after this time. A full link may have dropped its answer.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);
/// A bulky request is sent again only each so many times. It may wait behind others like it, and a copy
/// would add to that queue.
const BULKY_AGAIN_EVERY: u32 = 8;
/// From this size on, many rounds together may fill a link.
const REPORTED_FROM_BYTES: u64 = 2 << 10;
/// From this size on, a round may outlast the patience of the nodes that have handed over its commands.
const HOLDS_UP_FROM_BYTES: u64 = 256 << 10;

pub(super) struct Round {
    pub id: RequestId,
    pub phase: Phase,
    pub tally: Tally,
    pub due_at: Instant,
    /// When the silent acceptors are asked again.
    again_at: Instant,
    /// How often that time has come.
    times_late: u32,
    /// The acceptors that may answer otherwise in a moment. They stay open in the tally.
    not_ready: Replicas,
    pause: Duration,
    /// The acceptors that are up, and that its request has not reached.
    unreached: Replicas,
    is_out_of_memory: bool,
    /// The size of the last decided batch, if that is bulky. A proposal may carry it too.
    bulky_before: u64,
    /// The size of the records that its request may carry.
    bytes: u64,
    /// Until when its records may be on their way, if they are large.
    holds_up_until: Option<Instant>,
}

impl Round {
    /// The tally in which only those acceptors are open that may still acknowledge.
    pub fn final_tally(&self) -> Tally {
        let mut tally = self.tally;
        self.not_ready.iter().for_each(|index| _ = tally.fail(index));
        tally
    }

    /// If this round moves large records, tells the sender of `command` how long it may take.
    pub fn hold_up(&self, command: RequestId, cx: &mut Context<'_>) {
        if let Some(until) = self.holds_up_until.filter(|until| *until > cx.now.tick) {
            cx.out.push(Out::HeldUp { id: command, span: until.since(cx.now.tick) });
        }
    }
}

impl Proposer {
    pub(super) fn begin_round(&mut self, phase: Phase, cx: &mut Context<'_>) {
        self.open_round(phase, cx);
        self.send(self.quorums.all(), cx);
    }

    /// Begins a round whose requests are still to be sent. Returns their id.
    pub(super) fn open_round(&mut self, phase: Phase, cx: &mut Context<'_>) -> RequestId {
        let id = self.open(phase, cx);
        self.announce_if_large(cx);
        id
    }

    /// Runs before the records are sent, since they may fill the links. The time allows for one copy to each other acceptor.
    fn announce_if_large(&mut self, cx: &mut Context<'_>) {
        let Some(round) = self.round.as_mut().filter(|it| it.bytes >= REPORTED_FROM_BYTES) else {
            return;
        };
        cx.out.push(Out::Sends { bytes: round.bytes });
        if round.bytes < HOLDS_UP_FROM_BYTES {
            return;
        }
        // The notices must be ahead of the records.
        cx.direct = None;
        let others = self.replicas.len() as u64 - 1;
        round.holds_up_until = Some(cx.now.tick + transfer_time(others * round.bytes));
        for command in self.commands() {
            self.round.iter().for_each(|round| round.hold_up(command, cx));
        }
    }

    pub(super) fn begin_task(&mut self, phase: Phase, task: Task, cx: &mut Context<'_>) {
        let id = self.open(phase, cx);
        cx.out.push(Out::Task { id, register: self.register, task });
    }

    /// Pauses before it volunteers again.
    pub(super) fn begin_yield(&mut self, cx: &mut Context<'_>) {
        self.open(Phase::Yield, cx);
        self.round.iter_mut().for_each(|round| round.due_at = cx.now.tick + YIELD);
    }

    fn open(&mut self, phase: Phase, cx: &mut Context<'_>) -> RequestId {
        let id = cx.ids.draw();
        let last = self.term.as_ref().map(|term| bytes_in(&term.last.writes));
        let bulky_before = last.filter(|bytes| *bytes >= BULKY_BYTES).unwrap_or(0);
        let bytes = match &phase {
            Phase::Propose(_, batch) => bytes_in(&batch.writes) + bulky_before,
            Phase::Check(checking) => bytes_in(&checking.check.bases),
            Phase::Volunteer | Phase::Yield | Phase::Prepare(..) | Phase::Compute => 0,
        };
        self.round = Some(Round {
            id,
            phase,
            tally: Tally::new(self.quorums),
            due_at: cx.now.tick,
            again_at: cx.now.tick,
            times_late: 0,
            not_ready: Replicas::default(),
            pause: Duration::ZERO,
            unreached: Replicas::default(),
            is_out_of_memory: false,
            bulky_before,
            bytes,
            holds_up_until: None,
        });
        self.wait_longer(cx);
        id
    }

    pub(super) fn wait_longer(&mut self, cx: &Context<'_>) {
        let late_at = cx.now.tick + ASK_AGAIN_AFTER + self.round_trip;
        if let Some(round) = &mut self.round {
            round.again_at = late_at + transfer_time(round.bytes);
            if round.not_ready == Replicas::default() {
                round.due_at = round.again_at;
            }
        }
    }

    /// Sends the round's request to `acceptors`.
    pub(super) fn send(&mut self, acceptors: Replicas, cx: &mut Context<'_>) {
        for index in acceptors.iter() {
            let Some(Round { id, phase, .. }) = &self.round else {
                return;
            };
            let id = *id;
            let step = match phase {
                Phase::Prepare(ballot, ..) => Step::Prepare(*ballot),
                Phase::Check(checking) => Step::Check(Arc::clone(&checking.check)),
                Phase::Propose(slot, batch) => {
                    let (slot, batch) = (*slot, Arc::clone(batch));
                    Step::Propose { slot, previous: self.previous_for(index), batch }
                }
                Phase::Volunteer | Phase::Yield | Phase::Compute => return,
            };
            self.request(index, id, step, cx);
        }
    }

    pub(super) fn request(&self, index: u8, id: RequestId, step: Step, cx: &mut Context<'_>) {
        let (partition, n) = self.register;
        let request = Request::Change(ChangeRequest { partition, n, step });
        cx.out.push(Out::Send { to: self.replicas[usize::from(index)], id, partition, request });
    }

    pub(super) fn agree(&mut self, index: u8, cx: &mut Context<'_>) {
        let is_met = |round: &mut Round| {
            round.tally.agree(index);
            round.tally.is_met()
        };
        if let Some(round) = self.round.take_if(is_met) {
            self.conclude(round, cx);
        }
    }

    pub(super) fn refused(&mut self, index: u8, refusal: Refusal, cx: &mut Context<'_>) {
        if is_about_the_ring(refusal) || refusal == Refusal::Recovering {
            return self.ask_again_soon(index, cx);
        }
        if let Some(round) = &mut self.round {
            round.is_out_of_memory |= refusal == Refusal::OutOfMemory;
        }
        self.fail(index, cx);
    }

    /// Notes that the acceptor on `seat` will not answer.
    pub fn lose(&mut self, seat: Seat, cx: &mut Context<'_>) {
        match self.index_of(seat) {
            // A peer not linked since this node started may be up: links are made one by one.
            Some(index) if cx.health.id(seat).is_none() => self.ask_again_soon(index, cx),
            Some(index) => {
                let is_up = cx.health.state(seat) == PeerState::Alive;
                self.round.iter_mut().filter(|_| is_up).for_each(|it| it.unreached.insert(index));
                self.fail(index, cx);
            }
            None => {}
        }
    }

    /// Sends the round's proposal again, with the batch before it. If that is bulky, this proposal has
    /// probably overtaken it, and the acceptor is only asked again if the round lasts.
    pub(super) fn catch_up(&mut self, index: u8, cx: &mut Context<'_>) {
        match self.round.as_mut().filter(|round| round.bulky_before > 0) {
            Some(round) => round.not_ready.insert(index),
            None => self.send(Replicas::only(index), cx),
        }
    }

    pub(super) fn ask_again_soon(&mut self, index: u8, cx: &Context<'_>) {
        if let Some(round) = self.round.as_mut().filter(|round| round.tally.is_open(index)) {
            round.not_ready.insert(index);
            round.due_at = round.due_at.min(cx.now.tick + round.pause.max(PAUSE_MIN));
        }
    }

    fn fail(&mut self, index: u8, cx: &mut Context<'_>) {
        let is_vote = |round: &&mut Round| {
            !matches!(round.phase, Phase::Volunteer | Phase::Yield | Phase::Compute)
        };
        if let Some(round) = self.round.as_mut().filter(is_vote) {
            round.tally.fail(index);
            if round.tally.is_out_of_reach() {
                self.fail_round(cx);
            }
        }
    }

    fn fail_round(&mut self, cx: &mut Context<'_>) {
        if let Some(Round { tally, unreached, is_out_of_memory, .. }) = self.round {
            if tally.is_out_of_reach() && !tally.excusing(unreached).is_out_of_reach() {
                self.rivalry.miss(cx.now.tick);
            }
            let (acked, wanted) = (tally.acked(), tally.wanted());
            self.give_up(&Outcome::NoQuorum { acked, wanted, is_out_of_memory }, cx);
        }
    }

    /// Asks again those who are due, or ends the round if nobody waits for it.
    pub fn wake(&mut self, cx: &mut Context<'_>) {
        let now = cx.now.tick;
        let Some(round) = self.round.as_mut().filter(|round| round.due_at <= now) else {
            return;
        };
        if let Phase::Yield = round.phase {
            self.round = None;
            return;
        }
        let mut again = std::mem::take(&mut round.not_ready).within(round.tally.open());
        round.pause = (round.pause * 2).clamp(PAUSE_MIN * 2, PAUSE_MAX);
        round.due_at = round.again_at;
        if round.again_at > now {
            return self.send(again, cx);
        }
        round.times_late += 1;
        let is_queued =
            round.bytes >= BULKY_BYTES && !round.times_late.is_multiple_of(BULKY_AGAIN_EVERY);
        let queued =
            if is_queued { round.tally.open().without(again) } else { Replicas::default() };
        // An acceptor that has failed may be back by now.
        let agreed = std::mem::replace(&mut round.tally, Tally::new(self.quorums)).agreed();
        agreed.iter().for_each(|index| _ = round.tally.agree(index));
        // The local acceptor's answer is never lost.
        again = again.and(round.tally.open().without(Replicas::only(self.own)));
        let id = round.id;
        self.queue.retain(|waiting| waiting.deadline > now);
        if self.queue.is_empty() && self.taken.iter().all(|taken| taken.waiting.deadline <= now) {
            return self.fail_round(cx);
        }
        self.wait_longer(cx);
        for index in again.iter() {
            let seat = self.replicas[usize::from(index)];
            let is_down = cx.health.of(seat).is_some_and(|it| it.state == PeerState::Down);
            match self.round.as_ref().map(|round| round.id) {
                Some(open) if open == id && is_down => self.lose(seat, cx),
                Some(open) if open == id && queued.contains(index) => {}
                Some(open) if open == id => self.send(Replicas::only(index), cx),
                Some(_) | None => return,
            }
        }
    }
}
