//! The proposer of one register: gets batches of [changes](crate::change) decided, one at a time.
//!
//! ```text
//!  volunteer -> prepare -> propose what was left
//!    ^    |                   |
//!   (yield)                   v
//!                   .--> compute --> (check) --> propose --.
//!                   '--------------------------------------'
//! ```
//!
//! Commands that arrive during a round wait for the next batch. So a contended key costs no more round
//! trips than a quiet one.

mod batch;
mod proposal;
mod rivalry;
mod round;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::actor::{Instant, Now, Outbox, Wall};
use crate::change::{Ballot, Batch, Receipts, Slot, Snapshot, TaskResult, Vote};
use crate::coordinator::Direct;
use crate::coordinator::begin::replicas_of;
use crate::coordinator::latency::Patience;
use crate::coordinator::proposers::{Out, Outcome, RegisterId, Waiting};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::{Epoch, NodeId, RequestId, RequestIds, Seat};
use crate::peer::Response;
use crate::quorum::{Need, Quorums, Replicas, Tally};
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::ring::Ring;
use crate::view::{Health, View};
use crate::watermarks::Watermark;
pub(super) use batch::LongReplies;
use batch::{Checking, Taken};
use rivalry::Rivalry;
use round::Round;

/// What a proposer is lent for one input.
pub(super) struct Context<'a> {
    pub now: Now,
    /// This run of the node.
    pub node: NodeId,
    pub health: &'a Health,
    pub patience: Patience,
    pub takes_short_cuts: bool,
    pub ids: &'a mut RequestIds,
    /// Present on a short cut.
    pub direct: Option<&'a mut dyn Direct>,
    pub out: &'a mut Outbox<Out>,
}

/// This node as the proposer of one register, in one layout.
pub(super) struct Proposer {
    register: RegisterId,
    layout_epoch: Epoch,
    replicas: SmallVec<[Seat; 4]>,
    quorums: Quorums,
    /// This node's index among the replicas.
    own: u8,
    /// How long a round may take.
    round_trip: Duration,
    /// The acceptors that were the last majority. The others' proposals may wait a moment.
    quickest: Replicas,
    /// The highest ballot seen.
    highest: Ballot,
    term: Option<Term>,
    queue: VecDeque<Waiting>,
    /// The commands of the batch in progress.
    taken: Vec<Taken>,
    /// The keys that a majority has checked since those commands arrived.
    checked: BTreeSet<Bytes>,
    /// The fence of the last check.
    checked_fence: Watermark,
    /// The records that those commands have read and not written, where plain writes may have left them on few owners.
    bases: Vec<Entry>,
    /// Whether the last job's commands were not decided as they ran.
    has_failed: bool,
    round: Option<Round>,
    rivalry: Rivalry,
    /// The long replies of its earlier ballots, each until its deadline.
    long_replies: Option<LongReplies>,
}

/// What a proposer knows while it has a ballot.
pub(super) struct Term {
    /// The last slot proposed.
    slot: Slot,
    /// The last slot decided under this ballot.
    decided: Slot,
    /// The last batch decided under any ballot.
    last: Arc<Batch>,
    receipts: Receipts,
    /// The acceptors that need the records of `last`.
    behind: Replicas,
    /// Whether the commands in progress may have read what a higher ballot has decided.
    is_in_doubt: bool,
    /// Their batch, until an empty one has shown that the ballot still holds ([rule 14](crate::change)).
    held_back: Option<Arc<Batch>>,
    /// The long replies of earlier ballots, if its first batch follows their last slot.
    long_replies: Option<LongReplies>,
}

impl Term {
    /// The last decided slot, and the lowest stamp for the batch after it.
    #[inline]
    pub fn next(&self, wall: Wall) -> (Slot, Stamp) {
        (self.decided, Stamp::at(wall).max(self.last.latest.next()))
    }

    /// Notes that the only acceptor has decided the next slot. Nobody can lack its records.
    #[inline]
    pub fn decide_alone(&mut self, latest: Stamp) {
        self.slot = self.slot.next();
        self.decided = self.slot;
        *Arc::make_mut(&mut self.last) = Batch { latest, ..Batch::default() };
    }
}

/// What a round is for.
enum Phase {
    Volunteer,
    /// A pause while a rival starts.
    Yield,
    /// Holds the highest register reported so far, and the receipts of all.
    Prepare(Ballot, Box<Snapshot>, Receipts),
    Compute,
    Check(Box<Checking>),
    Propose(Slot, Arc<Batch>),
}

impl Proposer {
    /// The proposer on `seat`, which must be one of the register's owners. The `long_replies` are from an earlier layout.
    pub fn new(
        seat: Seat,
        register @ (partition, n): RegisterId,
        View { ring, health, .. }: &View,
        long_replies: Option<LongReplies>,
    ) -> Self {
        let ring = ring.as_ref().expect("a command is routed under a ring");
        let mut replicas = SmallVec::new();
        let then = Some((ring.next_register(n), Need::Majority));
        let quorums = replicas_of(ring, partition, (n, Need::Majority), then, &mut replicas);
        let own = (0..).zip(&replicas).find(|(_, replica)| **replica == seat);
        Self {
            register,
            layout_epoch: ring.layout_epoch(partition),
            own: own.expect("only an owner proposes").0,
            round_trip: health.round_trip_of_most(&replicas),
            quickest: quorums.all(),
            replicas,
            quorums,
            highest: Ballot::default(),
            term: None,
            queue: VecDeque::new(),
            taken: Vec::new(),
            checked: BTreeSet::new(),
            checked_fence: Watermark::NONE,
            bases: Vec::new(),
            has_failed: true,
            round: None,
            rivalry: Rivalry::default(),
            long_replies,
        }
    }

    /// What the proposer of the next layout needs to answer the commands that are sent again.
    pub fn into_long_replies(mut self, now: Instant) -> Option<LongReplies> {
        self.end_term(now);
        self.long_replies
    }

    /// Follows the measured round trips.
    pub fn measure(&mut self, health: &Health) {
        self.round_trip = health.round_trip_of_most(&self.replicas);
    }

    /// Whether its layout is that of `ring`.
    pub fn is_of(&self, ring: &Ring) -> bool {
        ring.partitioning().since <= self.layout_epoch
            && ring.layout_epoch(self.register.0) == self.layout_epoch
    }

    /// Whether it has a ballot, or is getting one.
    pub fn is_active(&self) -> bool {
        self.term.is_some() || self.round.is_some()
    }

    /// The last slot decided under its ballot.
    #[inline]
    pub fn decided(&self) -> Option<Slot> {
        self.term.as_ref().map(|term| term.decided)
    }

    /// Its term, if it is the only acceptor, has nothing to do, and the apps' own fields are as its last batch left them.
    #[inline]
    pub fn idle_term(&mut self) -> Option<&mut Term> {
        let is_idle = self.replicas.len() == 1 && self.round.is_none() && !self.has_failed;
        self.term.as_mut().filter(|term| is_idle && term.slot == term.decided)
    }

    /// The id of the open round, and when that is due.
    pub fn round(&self) -> Option<(RequestId, Instant)> {
        self.round.as_ref().map(|round| (round.id, round.due_at))
    }

    /// The commands that have not ended.
    pub fn commands(&self) -> impl DoubleEndedIterator<Item = RequestId> {
        self.taken.iter().map(|it| &it.waiting).chain(&self.queue).map(|it| it.id)
    }

    pub fn enqueue(&mut self, waiting: Waiting, cx: &mut Context<'_>) {
        self.round.iter().for_each(|round| round.hold_up(waiting.id, cx));
        self.queue.push_back(waiting);
    }

    pub fn forget(&mut self, id: RequestId) {
        self.queue.retain(|waiting| waiting.id != id);
    }

    /// Begins the next round, if none is open and there is work.
    pub fn go_on(&mut self, cx: &mut Context<'_>) {
        // A batch begins no round if all its commands have run before.
        while self.round.is_none() {
            let is_idle = self.queue.is_empty() && self.taken.is_empty();
            match &self.term {
                // A promise, a page and a proposal may each carry the last batch besides another.
                Some(term) if term.last.is_large() => self.propose_nothing(cx),
                // The other owners leave a new proposer alone until its second slot.
                Some(term) if is_idle && term.slot.is_first() => self.propose_nothing(cx),
                Some(_) if is_idle => return,
                Some(_) => self.begin_batch(cx),
                None if self.queue.is_empty() => return,
                None if self.rivalry.rests(cx.now.tick) => {
                    let wanted = Tally::new(self.quorums).wanted();
                    self.end_all(
                        &Outcome::NoQuorum { acked: 1, wanted, is_out_of_memory: false },
                        cx,
                    );
                }
                None => {
                    let task = self.rivalry.volunteer(cx.now.tick, cx.patience, self.round_trip);
                    self.begin_task(Phase::Volunteer, task, cx);
                }
            }
        }
    }

    pub fn task_done(&mut self, result: Result<Box<TaskResult>, Refusal>, cx: &mut Context<'_>) {
        self.round = None;
        let has_started = self.term.as_ref().is_some_and(|term| !term.slot.is_first());
        match result.map(|result| *result) {
            Ok(TaskResult::Fit(promised)) => {
                self.highest = self.highest.max(promised).next(self.layout_epoch, self.own);
                let phase = Phase::Prepare(self.highest, Box::default(), Receipts::default());
                self.begin_round(phase, cx);
            }
            Ok(TaskResult::Wait) => {
                self.rivalry.wait(cx.now.tick);
                match self.rivalry.has_waited(cx.now.tick, cx.patience, self.round_trip) {
                    true => self.resign(&Outcome::Early, cx),
                    false => {
                        self.begin_yield(cx);
                        self.say_at_work(cx);
                    }
                }
            }
            Ok(TaskResult::Computed(computed)) => self.computed(computed, cx),
            // Its ballot was outbid between two batches. It takes a new one: sent back, the commands would wait for the primary again.
            Err(Refusal::NotPrimary) if has_started => {
                self.end_term(cx.now.tick);
                self.taken.drain(..).rev().for_each(|it| self.queue.push_front(it.waiting));
            }
            // A read from disk has failed. It keeps the ballot and proposes its second slot, for which the other owners wait.
            Err(refusal @ (Refusal::Overloaded | Refusal::NotReady)) if self.term.is_some() => {
                self.end_all(&Outcome::Unfit(refusal), cx);
            }
            Err(refusal) => self.resign_upon(refusal, cx),
        }
    }

    pub fn answer(&mut self, from: Seat, id: RequestId, response: Response, cx: &mut Context<'_>) {
        let Some(index) = self.index_of(from) else {
            return;
        };
        let is_current = self.round.as_ref().is_some_and(|round| round.id == id);
        let vote = match response {
            Response::Voted(voted) => voted.vote,
            Response::Applied if is_current => return self.agree(index, cx),
            Response::Refused(refusal) if index == self.own => {
                // Its disk gives no values for its promise, and the prepare has stopped the other owners.
                let is_preparing =
                    matches!(self.round, Some(Round { phase: Phase::Prepare(..), .. }));
                if refusal == Refusal::Overloaded && is_preparing && self.replicas.len() > 1 {
                    self.rivalry.miss(cx.now.tick);
                }
                return self.resign_upon(refusal, cx);
            }
            Response::Refused(refusal) => return self.refused(index, refusal, cx),
            // An acceptor that sends a large promise is not silent.
            Response::Alive { .. } => return self.wait_longer(cx),
            _ => return self.lose(from, cx),
        };
        match (vote, self.round.as_mut().filter(|_| is_current).map(|round| &mut round.phase)) {
            (Vote::Outbid(ballot), _) if is_current || ballot > self.highest => {
                reached(Mark::ProposerOutbid);
                self.highest = self.highest.max(ballot);
                self.resign(&Outcome::Outbid, cx);
            }
            (Vote::Behind, _) => {
                reached(Mark::AcceptorBehind);
                cx.out.push(Out::Missed { partition: self.register.0, owner: from });
                self.term.iter_mut().for_each(|term| term.behind.insert(index));
                if is_current {
                    self.catch_up(index, cx);
                }
            }
            (Vote::Promise(snapshot), Some(Phase::Prepare(_, highest, receipts))) => {
                if !crate::planted!("receipts-are-not-reported") {
                    receipts.add(cx.now.tick, &snapshot.decided.receipts);
                }
                keep_higher(highest, snapshot);
                self.agree(index, cx);
            }
            (Vote::Checked(checked), Some(Phase::Check(checking))) => {
                if checking.passes_over(index, &checked) {
                    return self.ask_again_soon(index, cx);
                }
                checking.add(checked);
                self.agree(index, cx);
            }
            (Vote::Outbid(_) | Vote::Promise(_) | Vote::Checked(_), _) => {}
        }
    }

    /// Takes an acceptance in the open round.
    #[inline]
    pub fn accepted(&mut self, from: Seat, cx: &mut Context<'_>) {
        if let Some(index) = self.index_of(from) {
            self.agree(index, cx);
        }
    }

    /// Tells the senders of the waiting commands that this proposer is alive. Otherwise they would time out and send the
    /// commands to its rival, which would then keep outbidding it.
    fn say_at_work(&self, cx: &mut Context<'_>) {
        self.round.iter().for_each(|round| cx.out.push(Out::AtWork { id: round.id }));
    }

    /// Gives up the ballot, and ends all commands with `outcome`.
    pub fn resign(&mut self, outcome: &Outcome, cx: &mut Context<'_>) {
        self.end_term(cx.now.tick);
        if let Outcome::Outbid = outcome {
            self.rivalry.lose(cx.now.tick);
        }
        self.end_all(outcome, cx);
        self.round = None;
    }

    /// Gives up the ballot, and keeps the long replies for the next one.
    fn end_term(&mut self, now: Instant) {
        let Some(term) = self.term.take() else { return };
        let is_proposing = matches!(self.round, Some(Round { phase: Phase::Propose(..), .. }));
        let proposed = if is_proposing && term.held_back.is_none() { &self.taken[..] } else { &[] };
        self.long_replies = LongReplies::of(term.slot, term.long_replies, proposed, now);
    }

    /// Resigns because the local replica refuses. Its table would fall behind the decisions.
    fn resign_upon(&mut self, refusal: Refusal, cx: &mut Context<'_>) {
        let outcome = match refusal {
            Refusal::NotPrimary | Refusal::WrongEpoch | Refusal::Behind => Outcome::Outbid,
            _ => Outcome::Unfit(refusal),
        };
        self.resign(&outcome, cx);
    }

    fn end_all(&mut self, outcome: &Outcome, cx: &mut Context<'_>) {
        let was_proposed = matches!(self.round, Some(Round { phase: Phase::Propose(..), .. }));
        self.bases = Vec::new();
        let taken = self.taken.drain(..).map(|taken| (taken.waiting.id, was_proposed));
        for (id, was_proposed) in taken.chain(self.queue.drain(..).map(|it| (it.id, false))) {
            cx.out.push(Out::Ended { id, outcome: outcome.clone(), was_proposed });
        }
    }

    /// Acts on a round that a majority has answered.
    fn conclude(&mut self, round: Round, cx: &mut Context<'_>) {
        match round.phase {
            Phase::Prepare(ballot, highest, receipts) => {
                let (slot, behind) = (Slot { ballot, number: 0 }, self.quorums.all());
                let Snapshot { undecided, decided, .. } = *highest;
                let long_replies = self.long_replies.take().filter(|it| it.slot == highest.slot);
                let last = Arc::new(decided);
                self.term = Some(Term {
                    slot,
                    decided: slot,
                    last,
                    receipts,
                    behind,
                    is_in_doubt: false,
                    held_back: None,
                    long_replies,
                });
                self.has_failed = true;
                cx.out.push(Out::Prepared);
                match crate::planted!("undecided-is-not-finished", undecided, None) {
                    Some(batch) => {
                        reached(Mark::UndecidedFinished);
                        self.propose(batch, cx);
                    }
                    None => self.propose_nothing(cx),
                }
                self.say_at_work(cx);
            }
            Phase::Check(checking) => self.checked(*checking, cx),
            Phase::Propose(slot, ref batch) => self.decide(&round, slot, batch, cx),
            Phase::Volunteer | Phase::Yield | Phase::Compute => unreachable!("it has no votes"),
        }
    }

    /// Ends a round that cannot get a majority.
    ///
    /// The acceptors may be unable to take this very batch, for example because it is too large. So it
    /// is withdrawn, or each later proposer would try to finish it. That is safe because only this
    /// proposer could have counted its votes.
    fn give_up(&mut self, outcome: &Outcome, cx: &mut Context<'_>) {
        self.end_all(outcome, cx);
        match self.round.take().map(|round| round.phase) {
            Some(Phase::Propose(slot, batch)) if !slot.is_first() && !batch.writes.is_empty() => {
                reached(Mark::BatchWithdrawn);
                if crate::planted!("ballot-survives-time-out") {
                    self.term().slot = self.term().decided;
                    return;
                }
                self.term().behind = self.quorums.all();
                self.propose_nothing(cx);
            }
            Some(Phase::Check(_)) => {}
            Some(_) | None => self.end_term(cx.now.tick),
        }
    }

    fn term(&mut self) -> &mut Term {
        self.term.as_mut().expect("only a proposer with a ballot computes and proposes")
    }

    fn index_of(&self, seat: Seat) -> Option<u8> {
        (0..).zip(&self.replicas).find(|(_, replica)| **replica == seat).map(|(index, _)| index)
    }
}

/// Keeps the register with the higher slot, or the one that knows this slot to be decided.
fn keep_higher(highest: &mut Snapshot, other: Snapshot) {
    let rank = |it: &Snapshot| {
        let slot = crate::planted!(
            "slots-without-their-ballot",
            it.slot,
            Slot { ballot: Ballot::default(), ..it.slot }
        );
        (slot, it.undecided.is_none())
    };
    let latest = highest.decided.latest.max(other.decided.latest);
    if rank(&other) > rank(highest) {
        *highest = other;
    }
    highest.decided.latest = latest;
}
