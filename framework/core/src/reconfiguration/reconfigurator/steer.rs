//! Applies the policy: finds the change that is due, and proposes it in this node's turn.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use crate::actor::{Instant, Now, Outbox};
use crate::id::{NodeName, Seat};
use crate::rare::{Mark, reached, switched_on};
use crate::reconfiguration::node_status::Wants;
use crate::reconfiguration::paxos::Electorate;
use crate::reconfiguration::policy::{self, ChangeMode, Next, Stuck, Target, Wish};
use crate::reconfiguration::reconfigurator::{NoRing, Out, Reconfigurator};
use crate::ring::{Member, Ring, Tenure};

/// How long to wait for a joining node that went down, capped by `evict_after`.
const JOINER_PATIENCE: Duration = Duration::from_secs(30);
/// How long the reports of stranded partitions are gathered for one ring.
const STRANDED_DELAY: Duration = Duration::from_millis(50);
/// The same for suspects, for which no client waits.
const SUSPECTS_DELAY: Duration = Duration::from_millis(200);
/// How long a member is down before it lapses. Tombstones fill a small cache within a second.
const LAPSE_DELAY: Duration = Duration::from_millis(100);

/// A change that is waiting to be proposed.
#[derive(Debug)]
pub(super) struct PendingChange {
    what: What,
    since: Instant,
    /// When this node proposes it, unless another node does first.
    pub due: Instant,
}

/// What should be decided.
#[derive(Clone, Debug, PartialEq, Eq)]
enum What {
    /// The first ring, with these members.
    Found(Vec<Member>),
    /// The next ring.
    Next(Next),
    /// A generation for each stranded partition.
    Renew,
    /// The suspects that the shards have reported.
    Suspect,
    /// These members lapse.
    Lapse(Vec<Seat>),
    /// An alteration is put off.
    PutOff,
    /// These are the agreed namespaces, with those of apps that are new.
    Agree(BTreeSet<String>),
    /// These are the voters.
    Elect(Vec<Seat>),
    /// A recovery without these voters.
    Recover(Vec<NodeName>),
}

/// When the last rings came. A member whose links keep breaking would be deposed and reinstated at each round trip.
#[derive(Debug, Default)]
pub(super) struct Pace(VecDeque<Instant>);

impl Pace {
    /// Other primaries wait while so many rings have come within a second.
    const RINGS_MAX: usize = 10;

    pub fn note(&mut self, now: Instant) {
        if self.0.len() == Self::RINGS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(now);
    }

    fn opens_at(&self) -> Option<Instant> {
        let first = self.0.front().filter(|_| self.0.len() == Self::RINGS_MAX)?;
        Some(*first + Duration::from_secs(1))
    }
}

impl Reconfigurator {
    /// Works out what is due, and proposes it when it is this node's turn.
    pub(super) fn steer(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.watch(now);
        let Some((what, delay)) = self.next(now) else {
            self.noticed = None;
            return;
        };
        let since = match &self.noticed {
            Some(noticed) if noticed.what == what => noticed.since,
            Some(_) | None => now.tick,
        };
        // Clients wait for the end of a pause, and for a generation. Other nodes may not know of a suspect.
        let is_awaited = self.ring().is_some_and(|ring| ring.is_paused())
            || matches!(what, What::Renew | What::Suspect | What::Lapse(_));
        let patience = self.settings.patience / if is_awaited { 8 } else { 1 };
        let is_paced = matches!(what, What::Next(Next::Depose(_)) | What::Lapse(_));
        let opens_at = self.pace.opens_at().filter(|_| is_paced).unwrap_or_default();
        let due = (since + delay).max(opens_at) + patience * self.turn(&what);
        self.noticed = Some(PendingChange { what, since, due });
        // A recovery ends the proposal that cannot be decided.
        if due <= now.tick && (!self.proposer.is_busy() || self.is_recovery_due()) {
            self.propose_noticed(now, out);
        }
    }

    fn is_recovery_due(&self) -> bool {
        matches!(self.noticed, Some(PendingChange { what: What::Recover(_), .. }))
    }

    /// Records since when members are down, and which nodes declared gone have returned.
    fn watch(&mut self, now: Now) {
        self.watched_at = now.tick;
        self.gone.retain(|seat, _| self.known.present(*seat).is_none());
        let down = self.ring().map(|ring| self.known.down(ring)).unwrap_or_default();
        self.down_since.retain(|seat, _| down.contains(seat));
        for seat in down {
            self.down_since.entry(seat).or_insert(now.tick);
        }
    }

    /// When the next member will have been down for too long.
    pub(super) fn next_late(&self) -> Option<Instant> {
        let at = |(seat, since): (&Seat, &Instant)| Some(*since + self.late_after(*seat)?);
        // Members that are already overdue are handled on every event.
        let watched = self.watched_at;
        self.down_since.iter().filter_map(at).filter(|at| *at > watched).min()
    }

    /// How long a member may be down before it is evicted; `None` for no limit.
    fn late_after(&self, seat: Seat) -> Option<Duration> {
        let member = self.ring().and_then(|ring| ring.member(seat));
        let is_joining = member.is_some_and(|it| it.tenure == Tenure::Joining);
        let sooner = |after: Duration| self.replaced_after(seat).map_or(after, |it| it.min(after));
        let evict_after = self.settings.evict_after.map(sooner);
        if is_joining {
            return Some(evict_after.map_or(JOINER_PATIENCE, |after| after.min(JOINER_PATIENCE)));
        }
        evict_after
    }

    /// The members that have been down long enough to be evicted.
    pub(super) fn late(&self) -> BTreeSet<Seat> {
        let is_late = |(seat, since): &(&Seat, &Instant)| {
            self.late_after(**seat).is_some_and(|after| **since + after <= self.watched_at)
        };
        self.down_since.iter().filter(is_late).map(|(seat, _)| *seat).collect()
    }

    /// The overdue members that may be evicted during a move. In manual mode, only joining nodes.
    fn late_amid_a_move(&self, ring: &Ring) -> BTreeSet<Seat> {
        let mut late = self.late();
        if self.settings.change == ChangeMode::Manual {
            let is_joining = |it: &Member| it.tenure == Tenure::Joining;
            late.retain(|seat| ring.member(*seat).is_some_and(is_joining));
        }
        late
    }

    /// The next change, and how long it must remain the same before it is proposed.
    fn next(&mut self, now: Now) -> Option<(What, Duration)> {
        let review = self.review.take();
        if self.is_sidecar() {
            return None;
        }
        let Some(ring) = self.ring().cloned() else {
            return Some((What::Found(self.founders()?), Duration::ZERO));
        };
        let ring = &*ring;
        let next = |next, delay| Some((What::Next(next), delay));
        let settle_delay = self.settings.settle_delay;
        if let Some(lost) = self.lost_voters(ring) {
            return Some((What::Recover(lost), Duration::ZERO));
        }
        if ring.is_paused() {
            let (end, delay) = self.end_of_pause(ring);
            return next(end, delay);
        }
        let step = self.next_step(ring).and_then(|(step, delay)| next(step, delay));
        let are_content = self.known.are_content(ring);
        let back = if are_content { Vec::new() } else { self.known.back(ring) };
        if !back.is_empty() {
            return next(Next::Replace(back), Duration::ZERO);
        }
        let down: BTreeSet<_> = self.down_since.keys().copied().collect();
        let deposed = policy::deposed(ring, &self.known, &down);
        if let Some((seats, true)) = deposed {
            return next(Next::Depose(seats), Duration::ZERO);
        }
        if !self.stranded.is_empty() {
            return Some((What::Renew, STRANDED_DELAY));
        }
        if !self.suspects.is_empty() {
            return Some((What::Suspect, SUSPECTS_DELAY));
        }
        if ring.is_moving() {
            let is_ready = |it| self.known.ready_but_for_lag(ring, it).is_some();
            if ring.is_altering() && ring.members().iter().all(is_ready) {
                // A recovery may have begun a lag, which only the collection of a settled ring ends.
                return step.or(Some((What::PutOff, Duration::ZERO)));
            }
            if !ring.is_altering() && self.known.laggards(ring, &self.targets).next().is_none() {
                return next(Next::Settle, Duration::ZERO);
            }
            let late = self.late_amid_a_move(ring);
            let is_awaited = |seat: &Seat| self.targets.contains(seat) || ring.is_altering();
            if late.iter().any(is_awaited) {
                let target = policy::target(ring, &self.known, &late);
                let target = match self.settings.change {
                    ChangeMode::Automatic if self.known.is_of_one_version(ring) => target,
                    ChangeMode::Automatic | ChangeMode::Manual => target.without_joins(),
                };
                let changes = late.iter().any(|seat| target.evicted.contains(seat))
                    && self.allows(now, ring, &target, review);
                return changes.then_some((What::Next(Next::Begin(target)), Duration::ZERO));
            }
            return None;
        }
        if let Some(away) = self.lapsing(ring) {
            return Some((What::Lapse(away), LAPSE_DELAY));
        }
        if let Some(agreed) = self.with_new_apps(ring) {
            return Some((What::Agree(agreed), Duration::ZERO));
        }
        if let Some((seats, false)) = deposed {
            return next(Next::Depose(seats), settle_delay);
        }
        if are_content && self.late().is_empty() {
            return step.or_else(|| {
                Some((What::Elect(policy::voters(ring, &self.known)?), Duration::ZERO))
            });
        }
        let target = self.automatic_target(ring);
        let waits = policy::waits(ring, &self.known, &target, &self.settings);
        (!target.is_empty() && waits.is_none() && self.allows(now, ring, &target, review))
            .then_some((What::Next(Next::Begin(target)), settle_delay))
            .or(step)
    }

    /// The down members that block a move indefinitely, if any.
    pub(super) fn endless_move(&self, ring: &Ring) -> Option<Stuck> {
        let is_evicted =
            self.settings.change == ChangeMode::Automatic && self.settings.evict_after.is_some();
        if is_evicted || !ring.is_moving() {
            return None;
        }
        let is_awaited = |member: &&Member| {
            let seat = member.seat();
            let is_down = self.down_since.contains_key(&seat);
            is_down && self.targets.contains(&seat) && member.tenure == Tenure::Member
        };
        let away = ring.members().iter().filter(is_awaited).map(|member| member.name.clone());
        let away: Vec<_> = away.collect();
        (!away.is_empty()).then(|| Stuck::Move { epoch: ring.epoch(), away })
    }

    /// Why the ring does not change although this node wants to join or leave; `None` if a change
    /// is in progress or imminent.
    pub(super) fn vain_wish(&self, ring: &Ring) -> Option<Stuck> {
        let own = self.known.own();
        let is_member = ring.member(self.seat).is_some();
        let wish = match (own.wants, is_member) {
            (Wants::Leave, true) => Wish::Leave,
            (Wants::Stay, false) => Wish::Join,
            (Wants::Leave, false) | (Wants::Stay, true) => return None,
        };
        if ring.is_moving() {
            return None;
        }
        let target = match wish {
            Wish::Join => policy::target(ring, &self.known, &self.late()),
            Wish::Leave => self.automatic_target(ring),
        };
        let reason = policy::waits(ring, &self.known, &target, &self.settings);
        let reason = reason.or_else(|| self.held_back().map(|(_, why)| why.as_str()))?;
        let away = if reason == policy::MEMBER_DOWN {
            let away = target.members.iter().filter(|it| !self.known.is_there(it.seat()));
            away.map(|member| member.name.clone()).collect()
        } else {
            Vec::new()
        };
        Some(Stuck::Change {
            name: own.member.name.clone(),
            wish,
            epoch: ring.epoch(),
            reason,
            away,
        })
    }

    fn automatic_target(&self, ring: &Ring) -> Target {
        match self.settings.change {
            ChangeMode::Automatic => policy::target(ring, &self.known, &self.late()),
            ChangeMode::Manual => {
                policy::target(ring, &self.known, &BTreeSet::new()).without_joins()
            }
        }
    }

    /// The number of turns that this node waits. Turns only reduce contention: any node may propose
    /// at any time.
    fn turn(&self, what: &What) -> u32 {
        let rank = self.rank(what);
        if rank > 0 && switched_on(Mark::ProposedOutOfTurn) { 0 } else { rank }
    }

    /// The number of nodes whose turn comes before this node's.
    fn rank(&self, what: &What) -> u32 {
        let own = self.known.own().member.name.clone();
        let before = |name: &NodeName| *name < own;
        let count = match (what, self.ring()) {
            (What::Found(founders), _) => founders.iter().filter(|it| before(&it.name)).count(),
            (What::Recover(lost), Some(ring)) => {
                let voters = ring.voters().iter().filter_map(|seat| ring.member(*seat));
                voters.filter(|it| !lost.contains(&it.name) && before(&it.name)).count()
            }
            (
                What::Next(_)
                | What::Renew
                | What::Suspect
                | What::Lapse(_)
                | What::PutOff
                | What::Agree(_)
                | What::Elect(_),
                Some(ring),
            ) => {
                let is_voter = ring.voters().contains(&self.seat);
                let voters = ring.voters().iter().filter(|seat| self.known.is_there(**seat));
                let names = voters.filter_map(|seat| ring.member(*seat)).map(|it| &it.name);
                // Non-voters come after all voters.
                names.filter(|name| !is_voter || before(name)).count()
            }
            (_, None) => 0,
        };
        u32::try_from(count).unwrap_or(u32::MAX)
    }

    fn propose_noticed(&mut self, now: Now, out: &mut Outbox<Out>) {
        let Some(noticed) = self.noticed.take() else {
            return;
        };
        let proposed = match &noticed.what {
            What::Found(founders) => self.first_ring(now, founders),
            What::Renew => {
                let partitions: Vec<_> = self.stranded.keys().copied().collect();
                let absent = self.stranded.values().flat_map(|(_, it)| it.absent.iter().copied());
                let ring = self.ring().expect("its partitions are stranded");
                Ok(ring.renew(now.wall, &partitions, &absent.collect::<Vec<_>>()))
            }
            What::Suspect => {
                Ok(self.ring().expect("they are of a ring").suspect(now.wall, &self.suspects))
            }
            What::Lapse(away) => Ok(self.ring().expect("they are members").lapse(now.wall, away)),
            What::PutOff => Ok(self.ring().expect("it is altering").put_off(now.wall)),
            What::Agree(agreed) => {
                Ok(self.add_apps(now, self.ring().expect("it lacks one"), agreed.clone()))
            }
            What::Elect(voters) => {
                Ok(self.ring().expect("they are members").elect(now.wall, voters.clone()))
            }
            What::Recover(lost) => return self.recover_by_itself(now, lost, out),
            What::Next(next) => {
                let ring = self.ring().expect("something comes next");
                match next {
                    Next::Begin(target) if !target.evicted.is_empty() && ring.is_moving() => {
                        reached(Mark::RingRedirected);
                    }
                    Next::Begin(target) if !target.evicted.is_empty() => reached(Mark::Evicted),
                    Next::Resume { .. } => reached(Mark::SwitchPutOff),
                    Next::Begin(_)
                    | Next::Replace(_)
                    | Next::Depose(_)
                    | Next::Settle
                    | Next::Step => {}
                }
                next.of(now.wall, ring)
            }
        };
        // If the proposal fails, the change is detected again.
        match proposed {
            Ok(ring) => self.propose(now, Arc::new(ring), out),
            Err(why) if self.ring().is_none() => {
                out.push(Out::Impossible(NoRing::Ring(why)));
            }
            // The members do not form a valid ring. A membership change may fix that.
            Err(_) => {
                self.noticed = Some(PendingChange { due: now.tick + JOINER_PATIENCE, ..noticed })
            }
        }
    }

    /// Starts proposing `ring`.
    pub(super) fn propose(&mut self, now: Now, ring: Arc<Ring>, out: &mut Outbox<Out>) {
        let vote = |member: &Member| (member.seat(), member.vote);
        let voters = match self.ring() {
            Some(known) => {
                let members = known.voters().iter().filter_map(|seat| known.member(*seat));
                members.map(vote).collect()
            }
            None => ring.members().iter().map(vote).collect(),
        };
        let is_founding = self.ring().is_none();
        let (seen, gone) = (self.known.votes_since(self.epoch()), self.gone.clone());
        let electorate = Electorate { voters, seen, gone, is_founding };
        let past = self.voter.promised();
        let word = self.proposer.propose(now, ring, electorate, past);
        self.say_to_voters(now, &word, out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pace_opens_a_second_after_the_first_of_the_last_ten_rings() {
        let (mut pace, at) = (Pace::default(), |ms| Instant::default() + Duration::from_millis(ms));
        let opens_at = Vec::from_iter((0..12).map(|ms| {
            pace.note(at(ms));
            pace.opens_at()
        }));
        assert_eq!(opens_at[8..], [None, Some(at(1_000)), Some(at(1_001)), Some(at(1_002))]);
    }
}
