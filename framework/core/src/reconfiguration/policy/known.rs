//! One node's knowledge of its peers: their reported statuses and their reachability.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::change;
use crate::id::{Epoch, NodeId, Seat};
use crate::reconfiguration::node_status::{NodeStatus, Wants};
use crate::ring::{Member, Ring};
use crate::view::{Health, PeerHealth, PeerState};

/// A member is slow if its usual round trip is above this, and so many times that of the others.
const SLOW_FROM: Duration = Duration::from_millis(50);
const SLOW_FACTOR: u32 = 8;

/// Peers' statuses, this node's own among them, and their health.
#[derive(Debug)]
pub struct PeerStatuses {
    seat: Seat,
    statuses: BTreeMap<Seat, Heard>,
    health: Arc<Health>,
}

/// The last status that a node reported.
#[derive(Debug)]
struct Heard {
    status: Arc<NodeStatus>,
    /// Whether that node is present: neither down nor replaced on its seat.
    is_present: bool,
    /// The fingerprint of the ring in which this node needs no change.
    content_with: Option<u64>,
}

impl PeerStatuses {
    /// The initial state, which holds only this node's status.
    #[must_use]
    pub fn new(own: NodeStatus) -> Self {
        let seat = own.member.seat();
        let own = Heard::new(own.into(), true);
        Self { seat, statuses: [(seat, own)].into(), health: Arc::default() }
    }

    /// This node's own status.
    #[must_use]
    pub fn own(&self) -> &NodeStatus {
        &self.statuses[&self.seat].status
    }

    /// This node's own status, shared for sending.
    #[must_use]
    pub fn share_own(&self) -> Arc<NodeStatus> {
        Arc::clone(&self.statuses[&self.seat].status)
    }

    /// Whether a link to the peer on `seat` is up, and the peer is not silent.
    pub(crate) fn reaches(&self, seat: Seat) -> bool {
        self.health.state(seat) != PeerState::Down
    }

    /// This node's own status, mutable.
    pub fn own_mut(&mut self) -> &mut NodeStatus {
        let own = self.statuses.get_mut(&self.seat).expect("it is there from the start");
        own.content_with = None;
        Arc::make_mut(&mut own.status)
    }

    /// Records a peer's status. Returns whether anything but its byte count has changed.
    pub fn hear(&mut self, status: Arc<NodeStatus>) -> bool {
        let seat = status.member.seat();
        if seat == self.seat {
            return false;
        }
        let is_present = is_of(self.health.of(seat), &status);
        let Some(heard) = self.statuses.get_mut(&seat) else {
            self.statuses.insert(seat, Heard::new(status, is_present));
            return true;
        };
        let is_news = status.is_news_after(&heard.status);
        *heard = Heard::new(status, is_present);
        is_news
    }

    /// Records the peers' health, and forgets nodes that are no longer peers.
    pub fn see(&mut self, health: Arc<Health>) {
        self.health = health;
        let (own, health) = (self.seat, &self.health);
        self.statuses.retain(|seat, heard| {
            let peer = health.of(*seat);
            let is_present = *seat == own || is_of(peer, &heard.status);
            if heard.is_present != is_present {
                *heard = Heard::new(Arc::clone(&heard.status), is_present);
            }
            *seat == own || peer.is_some()
        });
    }

    /// The last status of the node on `seat`.
    #[must_use]
    pub fn status(&self, seat: Seat) -> Option<&NodeStatus> {
        self.statuses.get(&seat).map(|heard| &*heard.status)
    }

    /// The last status of every node, in seat order.
    pub fn statuses(&self) -> impl Iterator<Item = (Seat, &NodeStatus)> {
        self.statuses.iter().map(|(seat, heard)| (*seat, &*heard.status))
    }

    /// The reachable peers, in seat order.
    pub fn peers(&self) -> impl Iterator<Item = Seat> {
        let peers = self.health.peers().iter().filter(|peer| peer.state != PeerState::Down);
        peers.map(|peer| peer.seat)
    }

    /// The last statuses of the reachable peers, in seat order.
    pub fn present_peers(&self) -> impl Iterator<Item = &NodeStatus> {
        let peers = self.statuses.iter().filter(|(seat, _)| **seat != self.seat);
        peers.filter(|(_, heard)| heard.is_present).map(|(_, heard)| &*heard.status)
    }

    /// Whether this node can reach the node on `seat`.
    #[must_use]
    pub fn is_there(&self, seat: Seat) -> bool {
        seat == self.seat || self.health.state(seat) != PeerState::Down
    }

    /// Whether a link to the node on `seat` was ever established.
    #[must_use]
    pub fn was_linked(&self, seat: Seat) -> bool {
        self.health.id(seat).is_some()
    }

    /// The last status of a reachable node; `None` if it is down or has sent none. A status from
    /// its predecessor on the seat does not count.
    #[must_use]
    pub fn present(&self, seat: Seat) -> Option<&NodeStatus> {
        let heard = self.statuses.get(&seat).filter(|heard| heard.is_present);
        heard.map(|heard| &*heard.status)
    }

    /// Those of `seats` that this node cannot reach.
    #[must_use]
    pub fn unreachable(&self, seats: impl Iterator<Item = Seat>) -> Vec<Seat> {
        let mut down: Vec<_> = seats.filter(|seat| !self.is_there(*seat)).collect();
        down.sort_unstable();
        down
    }

    /// The members that a majority of the voters cannot reach, according to the reachable voters'
    /// reports. One node's broken link does not mark a member down.
    #[must_use]
    pub fn down(&self, ring: &Ring) -> BTreeSet<Seat> {
        self.named_by_most(ring, |status| &status.down)
    }

    /// The members that a majority of the voters finds [slow](NodeStatus::slow).
    pub(crate) fn slow(&self, ring: &Ring) -> BTreeSet<Seat> {
        self.named_by_most(ring, |status| &status.slow)
    }

    /// The members that are slow as seen from here. One that was stays so until it is twice as fast.
    pub(crate) fn slow_from_here(&self, ring: &Ring) -> Vec<Seat> {
        let peers = ring.members().iter().map(Member::seat).filter(|it| self.reaches(*it));
        let mut trips: Vec<_> =
            peers.map(|seat| (self.health.round_trip(seat).usual, seat)).collect();
        trips.sort_unstable();
        // The median of the others, for any that may be slow.
        let Some(&(usual, _)) = trips.len().checked_sub(2).map(|last| &trips[last / 2]) else {
            return Vec::new();
        };
        let is_slow = |(trip, seat): &&(Duration, Seat)| {
            let trip = if self.own().slow.contains(seat) { *trip * 2 } else { *trip };
            trip > SLOW_FROM.max(usual * SLOW_FACTOR)
        };
        let mut slow: Vec<_> = trips.iter().filter(is_slow).map(|(_, seat)| *seat).collect();
        slow.sort_unstable();
        slow
    }

    /// The members that a majority of the voters has in a `list` of its statuses.
    fn named_by_most(&self, ring: &Ring, list: fn(&NodeStatus) -> &Vec<Seat>) -> BTreeSet<Seat> {
        let voters = ring.voters();
        let present = voters.iter().filter_map(|seat| self.present(*seat));
        // Fast path: the lists are mostly empty.
        let witnesses: Vec<_> = present.filter(|it| !list(it).is_empty()).collect();
        if witnesses.len() * 2 <= voters.len() {
            return BTreeSet::new();
        }
        let is_named = |seat: &Seat| {
            let says = |it: &&&NodeStatus| list(it).binary_search(seat).is_ok();
            witnesses.iter().filter(says).count() * 2 > voters.len()
        };
        let named = witnesses.iter().flat_map(|it| list(it)).copied().filter(is_named);
        named.filter(|seat| ring.member(*seat).is_some()).collect()
    }

    /// Whether a majority of the voters can reach the member on `seat`, according to the reachable
    /// voters' reports. If so, no node can conclude from the same reports that the member is down.
    #[must_use]
    pub fn is_reached(&self, ring: &Ring, seat: Seat) -> bool {
        let present = ring.voters().iter().filter_map(|voter| self.present(*voter));
        let reach = present.filter(|voter| voter.down.binary_search(&seat).is_err());
        reach.count() * 2 > ring.voters().len()
    }

    /// The vote identities of the reachable nodes. An unreachable node is omitted, because it may
    /// have been replaced by the node whose vote is needed.
    #[must_use]
    pub fn votes(&self) -> BTreeMap<Seat, NodeId> {
        self.votes_since(Epoch::NONE)
    }

    /// As [`Self::votes`], without the peers whose last status is from before `epoch`. Such a peer may have restarted
    /// unnoticed, with the vote that the ring now names.
    pub(crate) fn votes_since(&self, epoch: Epoch) -> BTreeMap<Seat, NodeId> {
        let counts = |(seat, it): &(&Seat, &Heard)| {
            it.is_present && (**seat == self.seat || it.status.epoch >= epoch)
        };
        let members = self.statuses.iter().filter(counts).map(|(_, heard)| &heard.status.member);
        members.map(|member| (member.seat(), member.vote)).collect()
    }

    /// The current entries of members that returned with a new identity and know `ring`. Also
    /// includes members that have lapsed, and those whose votes an operator wrongly declared lost.
    ///
    /// A node that does not know `ring` may be an earlier holder of the seat. It would still
    /// consider itself the owner, but lacks the writes that its successor acknowledged.
    #[must_use]
    pub fn back(&self, ring: &Ring) -> Vec<Member> {
        let changed = |member: &Member| {
            let heard = self.statuses.get(&member.seat())?;
            heard.is_back(ring, member).then(|| heard.status.member.clone())
        };
        ring.members().iter().filter_map(changed).collect()
    }

    /// The reachable non-members that want to join, in seat order. Excludes nodes of other
    /// clusters.
    #[must_use]
    pub fn waiting(&self, ring: &Ring) -> Vec<Member> {
        let waits = |(seat, heard): &(&Seat, &Heard)| {
            let is_member = ring.member(**seat).is_some();
            !is_member && heard.waits(ring)
        };
        self.statuses.iter().filter(waits).map(|(_, heard)| heard.status.member.clone()).collect()
    }

    /// The members that want to leave, in seat order.
    #[must_use]
    pub fn leaving(&self, ring: &Ring) -> Vec<Seat> {
        let leaves = |(seat, heard): &(&Seat, &Heard)| {
            ring.member(**seat).is_some_and(|member| heard.leaves(member))
        };
        self.statuses.iter().filter(leaves).map(|(seat, _)| *seat).collect()
    }

    /// Whether no node is [back](Self::back), [waiting](Self::waiting) or [leaving](Self::leaving).
    /// The result for each node is cached until its status or the ring changes.
    pub fn are_content(&mut self, ring: &Ring) -> bool {
        let content_with = Some(ring.fingerprint());
        let mut are_content = true;
        for (seat, heard) in &mut self.statuses {
            if heard.content_with == content_with {
                continue;
            }
            let is_content = match ring.member(*seat) {
                Some(member) => !heard.is_back(ring, member) && !heard.leaves(member),
                None => !heard.waits(ring),
            };
            heard.content_with = content_with.filter(|_| is_content);
            are_content &= is_content;
        }
        debug_assert_eq!(
            are_content,
            self.back(ring).is_empty()
                && self.waiting(ring).is_empty()
                && self.leaving(ring).is_empty(),
            "what was found of somebody does not hold any more"
        );
        are_content
    }

    /// Whether all members that have sent a status report the same newest wire version.
    #[must_use]
    pub fn is_of_one_version(&self, ring: &Ring) -> bool {
        let own = self.own().wire;
        let statuses = ring.members().iter().filter_map(|it| self.status(it.seat()));
        statuses.map(|it| it.wire).all(|wire| wire == own)
    }

    /// The members of `ring` that have reported a wire version without [changes](crate::change).
    pub fn with_old_wire<'a>(&'a self, ring: &'a Ring) -> impl Iterator<Item = &'a Member> {
        self.with_wire_below(ring, change::WIRE_MIN)
    }

    /// The members of `ring` that have reported a wire version below `wire`.
    pub fn with_wire_below<'a>(
        &'a self,
        ring: &'a Ring,
        wire: u32,
    ) -> impl Iterator<Item = &'a Member> {
        let is_old = move |status: &NodeStatus| status.wire < wire;
        ring.members().iter().filter(move |it| self.status(it.seat()).is_some_and(is_old))
    }

    /// The members of `ring` among `targets` that are not ready: they are unreachable, have a
    /// different identity, or still lack data under this ring.
    pub fn laggards<'a>(
        &'a self,
        ring: &'a Ring,
        targets: &'a BTreeSet<Seat>,
    ) -> impl Iterator<Item = &'a Member> {
        let is_whole = |member: &&Member| {
            self.present(member.seat()).is_some_and(|it| {
                let has_said =
                    crate::planted!("settles-on-an-old-word", it.epoch == ring.epoch(), true);
                let has_all = crate::planted!("settles-too-early", it.pending == 0, true);
                has_said && has_all && it.member.id == member.id
            })
        };
        let targets = ring.members().iter().filter(|member| targets.contains(&member.seat()));
        targets.filter(move |member| !is_whole(member))
    }

    /// The members of `ring` that hold up its next [step](Ring::step). Besides the laggards, these are
    /// members that do not answer, hold hints or records of others, lag in their collections, or cannot write to their disk.
    pub fn unready<'a>(&'a self, ring: &'a Ring) -> impl Iterator<Item = &'a Member> {
        let is_unready = move |member: &&Member| {
            self.ready_but_for_lag(ring, member).is_none_or(|it| it.is_lagging)
        };
        ring.members().iter().filter(is_unready)
    }

    /// The status of `member`, if nothing but a lag of its collections holds up the next step of `ring`.
    pub(crate) fn ready_but_for_lag(&self, ring: &Ring, member: &Member) -> Option<&NodeStatus> {
        self.present(member.seat()).filter(|it| {
            crate::planted!("switched-before-all-are-ready", it.pending == 0, true)
                && it.strays == 0
                && it.epoch == ring.epoch()
                && !it.is_unkept
                && self.answers(member)
        })
    }

    /// Whether `member` answers probes, and has the data that its entry names.
    #[must_use]
    pub fn answers(&self, member: &Member) -> bool {
        let seat = member.seat();
        (seat == self.seat || self.health.state(seat) == PeerState::Alive)
            && self.present(seat).is_some_and(|it| it.member.id == member.id)
    }
}

impl Heard {
    fn new(status: Arc<NodeStatus>, is_present: bool) -> Self {
        Self { status, is_present, content_with: None }
    }

    /// Whether the node has returned with an identity other than `member`, its seat's entry in
    /// `ring`, or may vote again.
    fn is_back(&self, ring: &Ring, member: &Member) -> bool {
        let now = &self.status.member;
        let is_other = now.id != member.id || now.vote != member.vote;
        self.is_present
            && self.status.epoch == ring.epoch()
            && (is_other || ring.is_lapsed(member.seat()) || ring.may_vote_again(member))
    }

    /// Whether this non-member wants to join `ring` and may do so.
    ///
    /// A status from an older ring is stale: the node may have left since.
    fn waits(&self, ring: &Ring) -> bool {
        let knows_ring =
            crate::planted!("taken-back-on-an-old-word", self.status.epoch == ring.epoch(), true);
        self.is_present
            && self.status.wants == Wants::Stay
            && self.status.cluster == ring.cluster()
            && knows_ring
    }

    /// Whether the node is `member` and wants to leave.
    fn leaves(&self, member: &Member) -> bool {
        self.status.wants == Wants::Leave && self.status.member.id == member.id
    }
}

/// Whether `peer` is reachable and is the node that sent `status`.
fn is_of(peer: Option<&PeerHealth>, status: &NodeStatus) -> bool {
    peer.is_some_and(|it| it.state != PeerState::Down && it.id == Some(status.member.id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    fn status(name: &str, ring: &Ring, epoch: Epoch) -> NodeStatus {
        let member = sample::member(name, 9);
        NodeStatus { cluster: ring.cluster(), epoch, ..NodeStatus::new(member, 3) }
    }

    #[test]
    fn who_has_left_is_not_taken_back_for_what_it_said_before() {
        let earlier = sample::ring(&["a", "b"]);
        let ring = earlier.hold(Default::default(), true);
        let mut known = PeerStatuses::new(status("a", &ring, ring.epoch()));
        let (seat, id) = (sample::seat("c"), Some(NodeId(9)));
        let peer = PeerHealth { seat, state: PeerState::Alive, id };
        known.see(Arc::new(Health::new(vec![peer])));
        known.hear(status("c", &ring, earlier.epoch()).into());
        assert_eq!(known.waiting(&ring), []);
        known.hear(status("c", &ring, ring.epoch()).into());
        assert_eq!(known.waiting(&ring), [sample::member("c", 9)]);
    }

    #[test]
    fn a_vote_that_was_heard_under_an_earlier_ring_may_be_that_of_a_predecessor() {
        let earlier = sample::ring(&["a", "b"]);
        let ring = earlier.hold(Default::default(), true);
        let mut known = PeerStatuses::new(status("a", &ring, ring.epoch()));
        let (seat, id) = (sample::seat("b"), Some(NodeId(9)));
        known.see(Arc::new(Health::new(vec![PeerHealth { seat, state: PeerState::Alive, id }])));
        for (epoch, counts) in [(earlier.epoch(), false), (ring.epoch(), true)] {
            known.hear(status("b", &ring, epoch).into());
            assert_eq!(known.votes_since(ring.epoch()).contains_key(&seat), counts);
        }
    }

    #[test]
    fn its_own_vote_counts_under_any_ring_and_that_of_an_absent_node_under_none() {
        let ring = sample::ring(&["a", "b"]);
        let mut known = PeerStatuses::new(status("a", &ring, Epoch::NONE));
        known.hear(status("b", &ring, ring.epoch()).into());
        assert!(known.votes_since(ring.epoch()).into_keys().eq([sample::seat("a")]));
    }

    #[test]
    fn a_member_that_lacks_or_holds_back_anything_holds_up_the_next_step() {
        let ring = sample::ring(&["a"]);
        let ready = NodeStatus {
            member: ring.members()[0].clone(),
            pending: 0,
            ..status("a", &ring, ring.epoch())
        };
        let unready = |own| PeerStatuses::new(own).unready(&ring).count();
        assert_eq!(unready(ready.clone()), 0);
        assert_eq!(unready(NodeStatus { pending: 1, ..ready.clone() }), 1);
        assert_eq!(unready(NodeStatus { strays: 1, ..ready.clone() }), 1);
        assert_eq!(unready(NodeStatus { is_unkept: true, ..ready.clone() }), 1);
        assert_eq!(unready(NodeStatus { is_lagging: true, ..ready.clone() }), 1);
        assert_eq!(unready(NodeStatus { epoch: Epoch::NONE, ..ready }), 1);
    }

    #[test]
    fn who_wants_to_leave_goes_whatever_ring_it_knew_then() {
        let earlier = sample::ring(&["a", "b"]);
        let ring = earlier.hold(Default::default(), true);
        let mut known = PeerStatuses::new(status("a", &ring, ring.epoch()));
        let member = ring.member(sample::seat("b")).unwrap().clone();
        let last =
            NodeStatus { wants: Wants::Leave, member, ..status("b", &ring, earlier.epoch()) };
        known.hear(last.into());
        assert_eq!(known.leaving(&ring), [sample::seat("b")]);
    }
}
