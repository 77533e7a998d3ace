//! The reconfigurator: holds the ring that all requests follow, and drives its changes.
//!
//! It has three roles. As a voter, it responds to proposers after persisting its state. As a
//! proposer, it computes the next ring ([`crate::reconfiguration::policy`]) and proposes it in its
//! turn. It also sends this node's status to every peer, on each change and periodically, and sends
//! the ring to any peer that has an older one.
//!
//! A node without a ring waits to receive one. If no node has a ring and the expected number of
//! nodes see each other, one of them founds the cluster. `founding` explains when that is safe.

pub(crate) mod control_settings;
mod founding;
mod housekeeping;
mod judge;
mod learn;
mod message;
mod orders;
mod reshaping;
mod say;
mod steer;
mod strangers;
mod testify;
mod withdrawal;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use xxhash_rust::xxh3::xxh3_64;

pub use message::{Counters, In, NoRing, Out, Settings};

use crate::actor::{Actor, Instant, Now, Outbox};
use crate::id::{ClusterId, Epoch, NodeId, NodeName, PartitionId, Seat};
use crate::membership::Fact;
use crate::options::Options;
use crate::peer::Body;
use crate::reconfiguration::node_status::{
    Capacity, NodeStatus, Progress, Report, Stranded, Wants,
};
use crate::reconfiguration::paxos::{self, Progress as Proposed, Proposer, Voter};
use crate::reconfiguration::policy::{
    self, Change, History, OrderRefused, Past, PeerStatuses, Plan,
};
use crate::reconfiguration::witness::{Reading, Witness};
use crate::replica_counts::ReplicaCounts;
use crate::ring::{Definitions, Member, Ring};
use control_settings::ControlSettings;
use orders::Waiting;
use say::SentStatuses;
use steer::PendingChange;
use strangers::Strangers;
use withdrawal::Withdrawal;

/// The interval for resending an unchanged status, in case a message was lost.
const STATUS_PAUSE: Duration = Duration::from_secs(2);

/// One node's part in deciding rings.
pub struct Reconfigurator {
    seat: Seat,
    founding: ClusterId,
    ring: Settings,
    /// The namespaces that are agreed if this node founds the cluster.
    agreed: BTreeSet<String>,
    /// The namespaces that this node is configured with, for a ring that has none.
    definitions: Definitions,
    /// The replica counts that agreed namespaces without a definition may have.
    declared_counts: BTreeSet<u8>,
    settings: policy::Settings,
    options: Options,
    /// Whether discovery loses a node only when it is deleted, and the members that it has lost.
    hears_of_deletions: bool,
    deleted: BTreeSet<Seat>,
    /// The review of the change of members that is due.
    review: Option<housekeeping::Review>,
    voter: Voter,
    proposer: Proposer,
    witness: Witness,
    pace: steer::Pace,
    known: PeerStatuses,
    /// The handoff progress of each shard.
    progress: Vec<Progress>,
    /// The partitions that wait for a generation, each with the shard that has said so.
    stranded: BTreeMap<PartitionId, (u8, Stranded)>,
    /// The suspects that the shards have reported under the current ring.
    suspects: BTreeMap<PartitionId, ReplicaCounts>,
    /// See [`Reconfigurator::forgotten_partitions`].
    forgotten: Option<usize>,
    /// The most partitions that one recovery by this node gave up, under a ring that could not list them.
    outnumbered: usize,
    /// The undecided ring of this node's recovery, if it cannot list the partitions that it gives up, and their number.
    giving_up: Option<(Arc<Ring>, usize)>,
    /// The targets of the partitions that are moving in the current ring.
    targets: BTreeSet<Seat>,
    /// Since when each member has been unreachable for a majority of the voters.
    down_since: BTreeMap<Seat, Instant>,
    /// When `down_since` was last updated.
    watched_at: Instant,
    noticed: Option<PendingChange>,
    strangers: Strangers,
    /// The nodes that discovery lists.
    discovered: BTreeMap<Seat, NodeName>,
    /// When discovery finished reporting all nodes that it knows.
    settled_at: Option<Instant>,
    kept: u64,
    keeping: u64,
    /// The last write that was not only for the witnesses.
    needed: u64,
    /// Messages held back until the state that they depend on is persisted.
    held_back: VecDeque<(u64, Seat, paxos::PaxosMessage)>,
    waiting: Vec<Waiting>,
    told: SentStatuses,
    /// A first ring that other nodes have accepted, and its members that have not responded.
    adopted: Option<(Arc<Ring>, Vec<Seat>)>,
    /// The unresponsive founders that an operator declared gone, with their vote identities.
    gone: BTreeMap<Seat, NodeId>,
    history: History,
    learnt: u64,
    /// Whether it was told to leave.
    is_leaving: bool,
    /// Its wait, if it was no member then.
    withdrawal: Option<Withdrawal>,
    has_left: bool,
    /// The epoch of the first ring since the start. `None` until the rest of the node was told of a ring, even if one
    /// was persisted.
    first_epoch: Option<Epoch>,
}

impl Reconfigurator {
    /// Creates the reconfigurator of the node that `settings` describes.
    #[must_use]
    pub fn new(settings: ControlSettings) -> Self {
        let ControlSettings { mut me, founding, ring, agreed, definitions, policy, .. } = settings;
        let ControlSettings { declared_counts, wire, shards, mut kept, .. } = settings;
        let ControlSettings { options, is_ephemeral, hears_of_deletions, .. } = settings;
        kept.ring = kept.ring.map(|kept| ring.adopt(&kept));
        let (seat, count) = (me.seat(), kept.ledger.count);
        me.vote = kept.vote(me.vote);
        let own =
            Reading { vote: me.vote.0, run: founding.0, began: count, count, ..Reading::default() };
        // Members of every release let a node that wants to leave follow the ring, and never admit it.
        let wants = if policy.is_sidecar { Wants::Leave } else { Wants::Stay };
        let known = PeerStatuses::new(NodeStatus {
            wants,
            is_ephemeral,
            ..NodeStatus::new(me.clone(), wire)
        });
        Self {
            seat,
            founding,
            ring,
            agreed,
            definitions,
            declared_counts,
            settings: policy,
            options,
            hears_of_deletions,
            deleted: BTreeSet::new(),
            review: None,
            voter: Voter::new(seat, me.vote, kept),
            proposer: Proposer::new(seat, start_of(founding, me.id)),
            witness: Witness { own, ..Witness::default() },
            pace: steer::Pace::default(),
            known,
            progress: vec![Progress::default(); usize::from(shards)],
            stranded: BTreeMap::new(),
            suspects: BTreeMap::new(),
            forgotten: None,
            outnumbered: 0,
            giving_up: None,
            targets: BTreeSet::new(),
            down_since: BTreeMap::new(),
            watched_at: Instant::default(),
            noticed: None,
            strangers: Strangers::default(),
            discovered: BTreeMap::new(),
            settled_at: None,
            kept: 0,
            keeping: 0,
            needed: 0,
            held_back: VecDeque::new(),
            waiting: Vec::new(),
            told: SentStatuses::default(),
            adopted: None,
            gone: BTreeMap::new(),
            history: History::default(),
            learnt: 0,
            is_leaving: false,
            withdrawal: None,
            has_left: false,
            first_epoch: None,
        }
    }

    /// The ring, once there is one.
    #[must_use]
    pub fn ring(&self) -> Option<&Arc<Ring>> {
        self.voter.ring()
    }

    /// Whether this node only follows the ring. See [`policy::Settings::is_sidecar`].
    #[must_use]
    pub fn is_sidecar(&self) -> bool {
        self.settings.is_sidecar
    }

    /// Whether all state that must be durable is persisted.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        self.kept >= self.needed
    }

    /// The statuses of the peers and of this node.
    #[must_use]
    pub fn known(&self) -> &PeerStatuses {
        &self.known
    }

    /// The latest rings, oldest first.
    pub fn history(&self) -> impl ExactSizeIterator<Item = &Past> {
        self.history.iter()
    }

    /// The ring that this node is proposing, for inspection.
    #[must_use]
    pub fn proposal(&self) -> Option<&Arc<Ring>> {
        self.proposer.wanted()
    }

    /// The reconfigurator's counters.
    #[must_use]
    pub fn counters(&self) -> Counters {
        Counters { proposed: self.proposer.attempts(), learnt: self.learnt }
    }

    /// Previews `change` together with all pending changes.
    ///
    /// # Errors
    /// [`OrderRefused`] when the change cannot be made.
    pub fn plan(&self, change: &Change) -> Result<Plan, OrderRefused> {
        let ring = self.ring().ok_or(OrderRefused::NoRing)?;
        let target = policy::ordered(ring, &self.known, &self.late(), change)?;
        let plan = policy::plan(ring, &self.known, &target, &self.settings)?;
        let held = || self.holds_back(ring, &target).map(|it| it.as_str());
        Ok(Plan { waits: plan.waits.or_else(held), ..plan })
    }

    fn epoch(&self) -> Epoch {
        self.ring().map_or(Epoch::NONE, |ring| ring.epoch())
    }

    fn fact(&mut self, now: Now, fact: Fact) {
        match fact {
            Fact::Seen(sighting) if sighting.name.seat() == self.seat => {
                let own = &mut self.known.own_mut().member;
                own.address = sighting.address.into();
            }
            Fact::Seen(sighting) => {
                self.deleted.remove(&sighting.name.seat());
                self.discovered.insert(sighting.name.seat(), sighting.name);
            }
            Fact::Lost(name) => {
                self.discovered.remove(&name.seat());
                let is_member = self.ring().is_some_and(|ring| ring.member(name.seat()).is_some());
                self.deleted.extend((self.hears_of_deletions && is_member).then(|| name.seat()));
            }
            Fact::Settled => {
                self.settled_at.get_or_insert(now.tick);
            }
        }
    }

    /// Requests that the voter's state be persisted. Returns the request's number.
    fn keep(&mut self, out: &mut Outbox<Out>) -> u64 {
        self.needed = self.persist(self.ring().is_some_and(|ring| ring.is_finalized()), out);
        self.needed
    }

    /// The same, with a higher count for the witnesses if it `counts`.
    fn persist(&mut self, counts: bool, out: &mut Outbox<Out>) -> u64 {
        self.keeping += 1;
        self.witness.has_news = false;
        if counts && !self.witness.is_waiting {
            self.voter.ledger_mut().count += 1;
            self.witness.unsynced.push((self.keeping, self.voter.state().ledger.count));
        }
        let mut state = self.voter.state().clone();
        // Others must not hear of this count before it is synced.
        state.ledger.runs.note(self.seat, self.reading(state.ledger.count));
        if crate::planted!("accepted-is-not-kept") {
            state.accepted = None;
        }
        out.push(Out::Keep { number: self.keeping, state });
        self.keeping
    }

    fn kept(&mut self, now: Now, number: u64, out: &mut Outbox<Out>) {
        self.kept = self.kept.max(number);
        self.tell_count(now, number, out);
        while self.held_back.front().is_some_and(|it| it.0 <= self.kept)
            && let Some((_, to, word)) = self.held_back.pop_front()
        {
            self.say(now, to, word, out);
        }
    }

    /// Sends a Paxos message. A message to this node itself is handled immediately.
    fn say(&mut self, now: Now, to: Seat, word: paxos::PaxosMessage, out: &mut Outbox<Out>) {
        if to == self.seat {
            return self.hear(now, to, word, out);
        }
        out.push(Out::Say { to, body: Body::Paxos(word) });
    }

    fn hear(&mut self, now: Now, from: Seat, word: paxos::PaxosMessage, out: &mut Outbox<Out>) {
        if paxos::epoch_of(&word) < self.voter.open() {
            return self.tell_ring(now, from, out);
        }
        match &word {
            paxos::PaxosMessage::Prepare { .. } | paxos::PaxosMessage::Accept { .. } => {
                if !self.witness.is_waiting
                    && let Some(answer) = self.voter.answer(&word)
                {
                    let number = self.keep(out);
                    if crate::planted!("said-before-kept") {
                        return self.say(now, from, answer, out);
                    }
                    self.held_back.push_back((number, from, answer));
                }
            }
            paxos::PaxosMessage::Promise { .. }
            | paxos::PaxosMessage::Accepted { .. }
            | paxos::PaxosMessage::Reject { .. } => {
                self.proposer.see(&self.known.votes_since(self.epoch()));
                match self.proposer.hear(now, from, word) {
                    Proposed::Wait => {}
                    Proposed::Say(word) => self.say_to_voters(now, &word, out),
                    Proposed::Decided(ring) => {
                        self.learn(now, &ring, out);
                        self.tell_everybody_ring(now, out);
                    }
                }
            }
        }
    }

    fn say_to_voters(&mut self, now: Now, word: &paxos::PaxosMessage, out: &mut Outbox<Out>) {
        let voters = self.proposer.electorate().map(|it| it.voters.keys().copied());
        let voters: Vec<_> = voters.into_iter().flatten().collect();
        for voter in voters {
            self.say(now, voter, word.clone(), out);
        }
    }

    fn report(&mut self, now: Now, index: u8, report: Report, out: &mut Outbox<Out>) {
        match report {
            Report::Progress(progress) => {
                self.progress[usize::from(index)] = progress;
                self.stranded.retain(|_, (shard, _)| *shard != index || progress.pending > 0);
                self.refresh(now, out);
            }
            Report::Written => self.witness.has_written = true,
            Report::Stranded(stranded) => {
                if self.ring().is_some_and(|ring| is_current(&stranded, ring)) {
                    self.stranded.insert(stranded.partition, (index, stranded));
                }
            }
            Report::Suspect { epoch, partition, counts } => {
                self.suspects.extend((epoch == self.epoch()).then_some((partition, counts)));
            }
            Report::OtherRing(peer) => self.compare_rings(now, peer, out),
        }
    }

    /// Updates this node's status, and broadcasts it if it has changed.
    fn refresh(&mut self, now: Now, out: &mut Outbox<Out>) {
        let epoch = self.epoch();
        let is_known = self.progress.iter().all(|progress| progress.epoch == epoch);
        let sum = |of: fn(&Progress) -> u32| self.progress.iter().map(of).sum::<u32>();
        let (pending, strays) = (sum(|it| it.pending), sum(|it| it.strays));
        let under_replicated = sum(|it| it.under_replicated);
        if is_known && under_replicated == 0 && !self.doubts().uncompared.is_empty() {
            self.voter.ledger_mut().doubts.uncompared.clear();
            self.witness.has_news = true;
        }
        let bytes = self.progress.iter().map(|it| it.bytes).sum();
        let memory = self.progress.iter().map(|it| it.memory).reduce(Capacity::and);
        let has_too_many_tombstones = self.progress.iter().any(|it| it.has_too_many_tombstones);
        let is_lagging = self.progress.iter().any(|it| it.is_lagging);
        let down = self.missed(now);
        let slow = self.ring().map(|ring| self.known.slow_from_here(ring)).unwrap_or_default();
        let cluster = self.ring().map(|ring| ring.cluster()).unwrap_or_default();
        let ring = self.ring().filter(|ring| !ring.is_lapsed(self.seat));
        let named = ring.and_then(|ring| ring.member(self.seat)).map(|member| member.id);
        // A node that is given up hands no record over until a ring names it. So it joins before it leaves.
        let must_join =
            crate::planted!("the-given-up-never-leave", self.doubts().is_given_up, false);
        let leaves = self.is_sidecar() || self.is_leaving && !must_join;
        let own = self.known.own_mut();
        own.wants = if leaves { Wants::Leave } else { Wants::Stay };
        own.cluster = cluster;
        // The next ring may name this node again. Replicas that skipped this one would take themselves for owners throughout.
        let must_see = named != Some(own.member.id) && own.epoch != Epoch::NONE;
        if is_known || crate::planted!("named-again-unnoticed", !must_see, true) {
            own.epoch = epoch;
        }
        // Assume nothing about a shard that has not reported yet.
        let is_said = crate::planted!("settles-before-shards-say", is_known, true);
        own.pending = if is_said { pending } else { pending.max(1) };
        own.strays = if is_known { strays } else { strays.max(1) };
        own.bytes = bytes;
        (own.down, own.slow, own.memory) = (down, slow, memory.unwrap_or_default());
        (own.has_too_many_tombstones, own.is_lagging) = (has_too_many_tombstones, is_lagging);
        own.under_replicated = under_replicated;
        self.tell_status(now, out);
        self.look_whether_left(out);
    }

    /// The members that this node should be able to reach but cannot.
    fn missed(&mut self, now: Now) -> Vec<Seat> {
        let ring = self.voter.ring();
        let members = ring.into_iter().flat_map(|ring| ring.members()).map(Member::seat);
        let mut down = self.known.unreachable(members);
        let never = |seat: &Seat| !self.known.was_linked(*seat);
        let never: Vec<_> = down.iter().copied().filter(never).collect();
        self.strangers.note(now.tick, &never, self.settings.patience);
        down.retain(|seat| !self.strangers.may_come(*seat));
        down
    }

    pub(super) fn look_whether_left(&mut self, out: &mut Outbox<Out>) {
        let ring = self.voter.ring().map(|ring| &**ring);
        let lingers =
            self.withdrawal.as_ref().zip(ring).is_some_and(|(it, ring)| !it.is_over(ring));
        let may_go = !self.has_left && !self.is_sidecar() && !lingers;
        if may_go && policy::has_left(ring, &self.known) {
            self.has_left = true;
            out.push(Out::Left);
        }
    }
}

fn is_current(Stranded { partition, layout_epoch, .. }: &Stranded, ring: &Ring) -> bool {
    ring.partitioning().since <= *layout_epoch && ring.layout_epoch(*partition) == *layout_epoch
}

/// A number unique to this run of the node: `founding` is drawn afresh at each start.
#[expect(clippy::cast_possible_truncation, reason = "the low half of a hash is one, too")]
fn start_of(founding: ClusterId, node: NodeId) -> u32 {
    let bytes = (u128::from(founding.0) << 64 | u128::from(node.0)).to_le_bytes();
    xxh3_64(&bytes) as u32
}

impl Actor for Reconfigurator {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        self.enter_kept(now, out);
        match input {
            In::Fact(fact) => self.fact(now, fact),
            In::Health(health) => {
                self.told.forget_all_but(&health);
                let away = self.known.unreachable(self.doubts().unheard.keys().copied().map(Seat));
                self.known.see(health);
                let back = away.into_iter().filter(|seat| self.known.reaches(*seat));
                back.for_each(|seat| self.ask_witness(now, seat, false, out));
                self.refresh(now, out);
            }
            In::Linked(seat) => {
                self.tell_status_to(seat, out);
                self.ask_witness(now, seat, true, out);
            }
            In::Testimony { from, testimony } => self.hear_testimony(now, from, &testimony, out),
            In::NodeStatus(status) => return self.heard_status(now, status, out),
            In::Ring(ring) => self.hear_ring(now, &ring, out),
            In::Paxos { from, word } => self.hear(now, from, word, out),
            In::Shard { index, report } => self.report(now, index, report, out),
            In::Order { caller, order } => self.order(now, caller, order, out),
            In::Finalize { caller } => self.finalize(now, caller, out),
            In::AcceptSuspects { caller, epoch } => self.accept_suspects(now, caller, epoch, out),
            In::Persisted(number) => self.kept(now, number, out),
            In::Options(options) => (self.options, self.review) = (options, None),
            In::Disk(disk) => self.known.own_mut().disk = disk,
            In::Unkept(is_unkept) => {
                self.known.own_mut().is_unkept = is_unkept;
                self.refresh(now, out);
            }
        }
        self.review_witness(now, out);
        self.steer(now, out);
    }

    fn deadline(&self) -> Option<Instant> {
        let noticed = self.noticed.as_ref().filter(|_| !self.proposer.is_busy());
        let due = noticed.map(|noticed| noticed.due);
        let kept = (self.first_epoch.is_none() && self.ring().is_some()).then(Instant::default);
        let again = Some(self.told.again_at());
        [
            kept,
            again,
            self.proposer.due(),
            due,
            self.founding_at(),
            self.next_late(),
            self.strangers.due(),
            self.witness.deadline(),
            self.withdrawal.as_ref().and_then(Withdrawal::deadline),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.enter_kept(now, out);
        if self.strangers.due().is_some_and(|at| at <= now.tick) {
            self.refresh(now, out);
        }
        if self.withdrawal.as_mut().is_some_and(|it| it.wake(now.tick)) {
            self.look_whether_left(out);
        }
        self.propose_again(now, out);
        if self.told.again_at() <= now.tick {
            self.tell_status_again(now, out);
            self.known.peers().for_each(|peer| self.ask_witness(now, peer, false, out));
        }
        self.review_witness(now, out);
        self.steer(now, out);
    }
}

#[cfg(test)]
mod tests;
