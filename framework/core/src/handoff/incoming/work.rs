//! Tracks what one replica must copy from its partition's owners, and when the copy is complete.

use std::time::Duration;

use bytes::Bytes;

use crate::actor::Instant;
use crate::handoff::transfer::{Asking, Kind, RETRY_PAUSE, Transfer, TransferBudget, Waits};
use crate::id::{Epoch, NodeId, PartitionId, Seat};
use crate::quorum::REPLICAS_MAX;
use crate::rare::{Mark, reached};
use crate::reconfiguration::node_status::Stranded;
use crate::replica::{Generation, Wants};
use crate::replica_counts::ReplicaCounts;
use crate::ring::Ring;

/// How long commands wait for one owner's page. A proposer must have its copy before they are handed to a rival.
pub(super) const AWAITED_PAUSE: Duration = Duration::from_millis(40);

/// How long the replica has waited for owners that have not responded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Waited {
    /// They may still answer.
    Little,
    /// Long enough to proceed without them if that loses no data.
    Enough,
    /// Long enough to treat data that only they hold as lost.
    Long,
}

/// The copying of one partition.
pub(super) struct Work {
    partition: PartitionId,
    /// The partition's layout epoch.
    pub layout_epoch: Epoch,
    /// When this node learned of that layout.
    pub began_at: Instant,
    wants: Wants,
    /// The number of owners, and this replica's position among them.
    owners: usize,
    place: Option<usize>,
    /// Whether this replica is a primary, so that clients wait for its copy to complete.
    is_primary: bool,
    /// This replica's position among the targets.
    target_place: Option<usize>,
    /// Whether a target must copy every owner.
    needs_all: bool,
    /// The replica counts known to be in use. A complete copy must cover them all.
    known: ReplicaCounts,
    others: Vec<Other>,
    /// Whether it was reported as stranded.
    is_reported: bool,
    pub records: u64,
    pub bytes: u64,
    pub waits: Option<Waits>,
}

/// Another owner.
struct Other {
    owner: Seat,
    place: usize,
    /// Whether the ring has deposed it: most likely it was down.
    is_deposed: bool,
    /// Whether the generation that begins with this layout does not wait for it.
    is_absent: bool,
    source: Source,
    salvage: Salvage,
    /// Whether it was recovering at some time since this replica was, before it was copied.
    was_recovering: bool,
    /// Whether it has lapsed, and has no later deletes than this replica.
    is_lapsed_behind: bool,
    /// The last node on that seat whose own request reported that it is recovering.
    heard_recovering: Option<NodeId>,
    asking: Asking,
}

/// What is known of another owner's replica.
///
/// A source is unknown until it responds. A recovering source may catch up later, so it is retried.
/// A source with data is scanned page by page, and once more to verify if the scan found new
/// records. It then counts as copied, even if it loses its data later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Unknown,
    Recovering,
    Walking(Scan),
    Copied,
}

/// The pass over a source that is recovering itself. It is needed only if a majority is.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Salvage {
    /// It goes on after this key.
    After(Option<Bytes>),
    Done,
}

/// A pass over a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Scan {
    /// The last key reached.
    pub after: Option<Bytes>,
    /// Whether the pass found new records.
    pub had_news: bool,
    /// Whether this is a verification pass.
    pub is_verifying: bool,
}

impl Work {
    /// The copy state for the replica of `partition` on `seat` under `ring`, with the replica
    /// counts `known` in use. From `before` it inherits only which owners were recovering, and only
    /// if this replica also lacked its data then. That an owner was recovering at another time
    /// proves nothing.
    pub fn new(
        now: Instant,
        partition: PartitionId,
        seat: Seat,
        ring: &Ring,
        known: ReplicaCounts,
        before: Option<&Self>,
    ) -> Self {
        let owners = ring.owners(partition, ring.replicas());
        let place = owners.iter().position(|owner| *owner == seat);
        let targets = ring.targets(partition, ring.target_replicas()).unwrap_or_default();
        let others = owners.iter().enumerate().filter(|(_, owner)| **owner != seat);
        let others =
            others.map(|(place, owner)| Other::new((*owner, place), partition, ring, before));
        let target_place = targets.iter().position(|target| *target == seat);
        Self {
            partition,
            layout_epoch: ring.layout_epoch(partition),
            began_at: now,
            wants: Wants::default(),
            owners: owners.len(),
            place,
            target_place,
            needs_all: ring.is_altering(),
            known,
            is_primary: ring.is_a_primary(partition, seat),
            others: others.collect(),
            is_reported: false,
            records: 0,
            bytes: 0,
            waits: None,
        }
    }

    /// Sets the data that the replica needs.
    pub fn set_wants(&mut self, wants: Wants) {
        self.wants = wants;
    }

    /// Starts all passes again.
    pub fn forget_copies(&mut self) {
        for other in &mut self.others {
            (other.source, other.asking) = (Source::Unknown, Asking::new());
            (other.salvage, other.is_lapsed_behind) = (Salvage::After(None), false);
        }
    }

    /// Whether the replica is recovering from a loss. If so, its page requests carry the node's id.
    pub fn is_recovering(&self) -> bool {
        self.wants.recover && !self.has_lapsed()
    }

    fn has_lapsed(&self) -> bool {
        !self.wants.retained.is_none()
    }

    /// Whether the replica has lapsed, and a majority of the owners is recovering without it.
    pub fn is_outnumbered(&self) -> bool {
        let recovering = self.others.iter().filter(|it| it.source == Source::Recovering);
        self.has_lapsed() && recovering.count() > self.owners / 2
    }

    /// Whether clients may be waiting for it.
    pub fn is_urgent(&self) -> bool {
        self.is_awaited() || (self.wants.recover && self.is_primary)
    }

    /// Why the next page may not be requested now. A page that commands wait for is requested at
    /// once, and later pages wait until the budget has covered it.
    pub fn closed(&self, now: Instant, budget: &TransferBudget) -> Option<Waits> {
        budget.closed(now, self.is_urgent()).filter(|_| !self.is_awaited())
    }

    /// Whether commands sent to the replica are waiting for this copy.
    pub fn is_awaited(&self) -> bool {
        !self.wants.lead.is_none() || !self.wants.count.is_none()
    }

    /// Whether clients may be waiting and the next page request is likely to be answered. A silent
    /// owner is retried when there is spare capacity.
    pub fn is_pressing(&self) -> bool {
        self.is_urgent() && !matches!(self.waits, Some(Waits::Silent(_)))
    }

    /// Whether there is nothing to copy.
    pub fn is_idle(&self) -> bool {
        let Wants { recover, join, count, lead, .. } = self.wants;
        !recover && !join && count.is_none() && lead.is_none()
    }

    /// The main reason for the copy.
    fn kind(&self) -> Kind {
        let Wants { recover, count, lead, .. } = self.wants;
        match (recover || !count.is_none(), lead.is_none()) {
            (true, _) => Kind::Recover,
            (false, false) => Kind::Lead,
            (false, true) => Kind::Join,
        }
    }

    /// Marks one completed copy as done, if any, and returns its kind and replica counts. `waited`
    /// is how long the silent owners have had to respond.
    ///
    /// Records may use a smaller replica count that is not known yet. So while all owners may still
    /// respond, a recovering or joining replica waits until it is complete for every count.
    pub fn fulfil(&mut self, waited: Waited) -> Option<(Kind, ReplicaCounts)> {
        let is_enough = |counts: ReplicaCounts, known| {
            counts == ReplicaCounts::ALL || (waited >= Waited::Enough && counts.has_all(known))
        };
        if self.wants.recover {
            let recovered = self.recovered(waited);
            let is_urgent = self.is_primary && recovered.has_all(self.known);
            let has_compared = self.has_lapsed() && !recovered.is_none();
            if is_urgent || has_compared || is_enough(recovered, self.known) {
                (self.wants.recover, self.wants.has_caught_up) = (false, true);
                return Some((Kind::Recover, recovered));
            }
        } else if !self.wants.count.is_none() {
            let recovered = self.recovered(waited);
            if recovered.has_any(self.wants.count) {
                self.wants.count = self.wants.count.without(recovered);
                return Some((Kind::Recover, recovered));
            }
        }
        if !self.wants.lead.is_none() {
            let led = self.copied(self.place);
            if led.has_any(self.wants.lead) {
                self.wants.lead = self.wants.lead.without(led);
                reached(Mark::LeadTakenOver);
                return Some((Kind::Lead, led));
            }
        }
        // Whether an owner's own data counts is known once it has recovered.
        if self.wants.join && !self.wants.recover {
            let has_all = || self.others.iter().all(|it| it.source == Source::Copied);
            let joined = match self.needs_all {
                true => ReplicaCounts::such_that(|_| has_all()),
                false => self.copied(self.target_place),
            };
            if is_enough(joined, self.known) {
                self.wants.join = false;
                reached(Mark::Joined);
                return Some((Kind::Join, joined));
            }
        }
        None
    }

    /// The next owner and page to request. Prefers `first`, so that a started pass finishes, and
    /// otherwise takes the first eligible owner. If clients wait, a deposed owner comes after the
    /// others.
    ///
    /// If no client waits, or an owner is recovering, the owners whose last page was of no use come last, and take
    /// turns. In a slow transfer the first of them has always rested by the next page, and would get every request.
    pub fn next(
        &mut self,
        now: Instant,
        first: Option<Seat>,
        may_be_asked: impl Fn(Seat) -> bool,
    ) -> Option<(Seat, Option<Bytes>)> {
        let may_be_asked = |other: &&mut Other| {
            other.source != Source::Copied
                && other.asking.may_begin(now)
                && may_be_asked(other.owner)
        };
        let is_urgent = self.is_urgent();
        let has_turns = !is_urgent || self.others.iter().any(|it| it.source == Source::Recovering);
        let rank = |other: &&mut Other| {
            let Other { owner, place, is_deposed, .. } = **other;
            let turn = other.asking.rested_until().filter(|_| has_turns);
            (Some(owner) != first, turn, !other.is_walked(), is_urgent && is_deposed, place)
        };
        let others = self.others.iter_mut().filter(may_be_asked);
        let other = others.min_by_key(rank)?;
        other.asking.begin(now);
        let after = match (&other.source, &other.salvage) {
            (Source::Walking(Scan { after, .. }), _)
            | (Source::Recovering, Salvage::After(after)) => after.clone(),
            (Source::Unknown | Source::Recovering | Source::Copied, _) => None,
        };
        Some((other.owner, after))
    }

    /// Notes the page of `owner` that begins `after` a key. If the owner is recovering, `upto` is the page's end.
    /// Returns whether the page is of a salvage that goes on.
    pub fn salvage(
        &mut self,
        owner: Seat,
        after: &Option<Bytes>,
        upto: Option<&Option<Bytes>>,
    ) -> bool {
        let Some(other) = self.other(owner).filter(|it| it.source != Source::Copied) else {
            return false;
        };
        match upto {
            None => other.salvage = Salvage::After(None),
            Some(_) if other.salvage != Salvage::After(after.clone()) => {}
            Some(None) => other.salvage = Salvage::Done,
            Some(upto) if upto > after => {
                self.learn(owner, Source::Recovering);
                if self.salvages() {
                    self.other(owner).expect("it was found").salvage = Salvage::After(upto.clone());
                    return true;
                }
            }
            Some(_) => {}
        }
        false
    }

    /// The partition, once, if it needs a generation to go on.
    pub fn take_stranded(&mut self, waited: Waited) -> Option<Stranded> {
        let recovering = self.others.iter().filter(|it| it.source == Source::Recovering).count();
        let silent = self.others.iter().filter(|it| it.source == Source::Unknown);
        let is_due = match self.wants.generation {
            Generation::Unused => false,
            _ if silent.clone().any(|it| !it.is_absent) => waited == Waited::Long,
            Generation::Running => true,
            Generation::Beginning => false,
        };
        let is_stranded = self.is_recovering() && 1 + recovering > self.owners / 2;
        if !is_due || !is_stranded || std::mem::replace(&mut self.is_reported, true) {
            return None;
        }
        let absent = silent.map(|it| it.owner).collect();
        Some(Stranded { partition: self.partition, layout_epoch: self.layout_epoch, absent })
    }

    fn salvages(&self) -> bool {
        crate::planted!("one-page-is-salvaged", self.is_recovering(), false)
            && self.lost_among(self.owners) > self.owners / 2
    }

    /// When all page requests in flight are so old that another owner is asked too.
    pub fn stalls_at(&self) -> Option<Instant> {
        let asked_at = self.others.iter().filter_map(|it| it.asking.asked_at()).max()?;
        Some(asked_at + if self.is_awaited() { AWAITED_PAUSE } else { RETRY_PAUSE })
    }

    /// The state of `owner` as a source; `None` if it is not an owner.
    pub fn source(&self, owner: Seat) -> Option<&Source> {
        self.others.iter().find(|it| it.owner == owner).map(|it| &it.source)
    }

    /// Records that the page request to `owner` has completed or failed.
    pub fn end_page(&mut self, owner: Seat) {
        if let Some(other) = self.other(owner) {
            other.asking.end();
        }
    }

    /// Backs off from `owner` for `at_least`, or longer after repeated failures. Returns when the
    /// backoff ends.
    pub fn rest(&mut self, now: Instant, owner: Seat, at_least: Duration) -> Option<Instant> {
        self.other(owner).map(|other| other.asking.rest(now, at_least))
    }

    /// Records the state of `owner` as a source.
    pub fn learn(&mut self, owner: Seat, source: Source) {
        let known = self.other(owner);
        if let Some(known) = known.filter(|it| it.source != Source::Copied) {
            known.was_recovering |= source == Source::Recovering;
            known.asking.was_of_use();
            known.source = source;
        }
    }

    /// Records that `owner` has lapsed, and whether it `has_later_deletes` than this replica.
    pub fn note_lapsed(&mut self, owner: Seat, has_later_deletes: bool) {
        if let Some(other) = self.other(owner) {
            other.is_lapsed_behind = !has_later_deletes;
        }
    }

    /// Records the report by `owner` that it is recovering. Repeats from the same node are ignored.
    pub fn hear_recovering(&mut self, owner: Seat, node: NodeId) {
        let Some(known) = self.other(owner) else {
            return;
        };
        let is_news = known.heard_recovering != Some(node);
        known.heard_recovering = Some(node);
        if is_news {
            self.learn(owner, Source::Recovering);
        }
    }

    /// Describes the transfer for operators. `has_turn` means that it is queued.
    pub fn describe(&self, has_turn: bool) -> Transfer {
        let wanted = self.others.iter().filter(|it| it.source != Source::Copied);
        let asked = self.others.iter().any(|it| it.asking.asked_at().is_some());
        let turn = (!asked && has_turn).then_some(Waits::Turn);
        Transfer {
            partition: self.partition,
            kind: self.kind(),
            peers: wanted.map(|it| it.owner).collect(),
            bytes: self.bytes,
            records: self.records,
            waits: self.waits.or(turn),
        }
    }

    fn other(&mut self, owner: Seat) -> Option<&mut Other> {
        self.others.iter_mut().find(|it| it.owner == owner)
    }

    /// The replica counts for which recovery is complete. See [`crate::handoff::incoming`].
    fn recovered(&self, waited: Waited) -> ReplicaCounts {
        if self.has_lapsed() {
            let has_source = self.others.iter().any(|it| it.source == Source::Copied);
            let behind = self.others.iter().filter(|it| it.is_lapsed_behind).count();
            let has_missed_none = behind > 0 && self.owners - (1 + behind) <= self.owners / 2;
            return if has_source || has_missed_none {
                self.wants.retained
            } else {
                ReplicaCounts::NONE
            };
        }
        let place = self.place.unwrap_or_default();
        ReplicaCounts::such_that(|count| {
            let owners = usize::from(count).min(self.owners);
            owners <= place || self.is_recovered_for(owners, waited)
        })
    }

    /// Whether recovery is complete for records stored on the first `owners` owners.
    fn is_recovered_for(&self, owners: usize, waited: Waited) -> bool {
        let majority = owners / 2 + 1;
        let others = self.others.iter().filter(|it| it.place < owners);
        let count = |wanted: fn(&Other) -> bool| others.clone().filter(|it| wanted(it)).count();
        let copied = count(|it| it.source == Source::Copied);
        let copying = count(|it| matches!(it.source, Source::Walking(_)));
        let unread = count(|it| it.source == Source::Recovering && it.salvage != Salvage::Done);
        let unknown = count(|it| it.source == Source::Unknown && !it.is_absent);
        let lost = self.lost_among(owners);
        let has_waited = match self.wants.generation {
            Generation::Running if owners == self.owners => false,
            Generation::Beginning if owners == self.owners => unknown == 0,
            Generation::Unused | Generation::Running | Generation::Beginning => {
                unknown == 0 || waited == Waited::Long
            }
        };
        let is_new =
            lost >= majority && copying == 0 && (unread == 0 || !self.salvages()) && has_waited;
        if crate::planted!("fill-one-short", copied, copied + 1) > owners - majority {
            return true;
        }
        if is_new && owners == self.owners {
            reached(Mark::FilledAsNew);
        }
        is_new
    }

    /// How many of the first `owners` owners, including this replica, were recovering at some time since it started.
    fn lost_among(&self, owners: usize) -> usize {
        let others = self.others.iter().filter(|it| it.place < owners && it.was_recovering);
        if self.has_lapsed() { 0 } else { 1 + others.count() }
    }

    /// The smallest replica count in use whose owners include this replica and have lost a majority, as a number of owners.
    pub fn forgotten_owners(&self) -> Option<usize> {
        let counts = (1..=REPLICAS_MAX).filter(|n| self.known.contains(*n));
        let mut owners = counts.map(|n| usize::from(n).min(self.owners));
        owners.find(|&it| self.place.unwrap_or_default() < it && self.lost_among(it) > it / 2)
    }

    /// Those of `counts` whose owners have lost a majority, include this replica, and are fewer than all owners. There are
    /// none while a generation begins: its heirs report their own suspects.
    pub fn forgotten_among(&self, counts: ReplicaCounts) -> ReplicaCounts {
        let fewer = self.place.unwrap_or_default() + 1..self.owners;
        ReplicaCounts::such_that(|n| {
            let owners = usize::from(n);
            self.wants.generation == Generation::Running
                && counts.contains(n)
                && fewer.contains(&owners)
                && self.lost_among(owners) > owners / 2
        })
    }

    /// Whether another of those owners had its records, and was copied.
    pub fn has_copied(&self) -> bool {
        let owners = self.forgotten_owners().unwrap_or(self.owners);
        let mut others = self.others.iter().filter(|it| it.place < owners);
        others.any(|it| it.source == Source::Copied && !it.was_recovering)
    }

    /// The replica counts for which enough owners are copied that this replica holds every write
    /// acknowledged by a majority. This replica counts as copied if it is an owner that has caught
    /// up. Counts too small to include position `place` need no copy.
    fn copied(&self, place: Option<usize>) -> ReplicaCounts {
        let place = place.unwrap_or_default();
        ReplicaCounts::such_that(|count| {
            let owners = usize::from(count).min(self.owners);
            let majority = owners / 2 + 1;
            let is_copied = |it: &&Other| it.place < owners && it.source == Source::Copied;
            let copied = self.others.iter().filter(is_copied).count();
            let own = self.wants.has_caught_up && self.place.is_some_and(|place| place < owners);
            usize::from(count) <= place || {
                let sources = copied + usize::from(own);
                crate::planted!("joined-one-short", sources, sources + 1) > owners - majority
            }
        })
    }
}

impl Other {
    fn new(
        (owner, place): (Seat, usize),
        partition: PartitionId,
        ring: &Ring,
        before: Option<&Work>,
    ) -> Self {
        let known = before.and_then(|work| work.others.iter().find(|it| it.owner == owner));
        let was_trusted = before.is_some_and(|work| work.wants.has_caught_up);
        Self {
            owner,
            place,
            is_deposed: ring.deposed().binary_search(&owner).is_ok(),
            is_absent: ring.absent_at(owner) == ring.layout_epoch(partition),
            source: Source::Unknown,
            salvage: Salvage::After(None),
            was_recovering: known.is_some_and(|it| it.was_recovering) && !was_trusted,
            is_lapsed_behind: false,
            heard_recovering: known.and_then(|it| it.heard_recovering),
            asking: Asking::new(),
        }
    }

    fn is_walked(&self) -> bool {
        matches!(self.source, Source::Walking(_))
    }
}
