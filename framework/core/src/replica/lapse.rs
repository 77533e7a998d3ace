//! The [collection of tombstones](super::collect) while a member has [lapsed](crate::ring::Ring::is_lapsed).
//!
//! The other owners raise the watermarks without it. That is safe for a record which a majority of all owners has
//! agreed on:
//!
//! 1. The ring that lists the member ends all layouts. So it takes part in no quorum with an owner that has collected,
//!    until it has learnt that ring. From then on it counts for nothing.
//! 2. Each owner that takes part has accepted a slot under the present layout. That outranks any batch which only the member
//!    has accepted, and which could still bring a record below the fence.
//! 3. Once a ring has taken it back, the member recovers, and removes the old records that its source lacks. It has lost
//!    nothing that it acknowledged, so one source will do. Any majority of the owners can therefore still serve.
//!
//! A recovery that one node imposes may not know of the ring in step 1. So it lists all members that such a ring may have.
//! That may leave a partition without a source. But each collection had a majority of the owners. So if too few owners
//! remain besides some lapsed ones, the one of these with the latest deletes has missed none, and needs no source.
//!
//! The member may have the only copy of any other record. For those the watermarks [lag](super::Lag): they stay where all
//! owners left them, until a collection of a later layout has had all owners again.

use crate::actor::{Now, Outbox};
use crate::id::{Epoch, Seat};
use crate::peer::{PageMarks, Response};
use crate::quorum::REPLICAS_MAX;
use crate::record::Freshness;
use crate::replica::{Out, ReplicaStore};
use crate::ring::UNDEFINED;
use crate::watermarks::{Watermark, Watermarks};

impl ReplicaStore {
    /// Whether it is an owner whose watermarks hold further for agreed records than for others.
    #[must_use]
    #[inline]
    pub fn is_lagging(&self) -> bool {
        self.collector.marks.is_lagging() && self.place.has_caught_up()
    }

    /// How far `mark` holds for the record under `key`.
    #[inline]
    fn limit(&self, key: &[u8], mark: Watermark) -> Watermark {
        let limited = self.collector.marks.lag.limit(mark);
        if limited == mark || self.needs_only_a_majority(key) { mark } else { limited }
    }

    /// Whether a record of this freshness under `key` is below `mark`, as far as that holds for it.
    #[inline]
    pub(super) fn is_below(&self, key: &[u8], record: Freshness, mark: Watermark) -> bool {
        mark.is_above(record.version) && self.limit(key, mark).is_above(record.version)
    }

    /// Whether a tombstone of this freshness under `key` may be removed.
    #[inline]
    pub(super) fn is_collected(&self, key: &[u8], tombstone: Freshness) -> bool {
        let collected = self.collector.marks.collected;
        collected.covers(tombstone) && self.limit(key, collected).covers(tombstone)
    }

    /// Its answer to a page request until it has compared its records. It must not pass for one that has lost them.
    pub(super) fn lapsed_page(&self) -> Response {
        let marks = Watermarks { fence: self.provenance().deleted_below, ..Watermarks::NONE };
        let marks = Some(PageMarks { marks, has_lapsed: true, ..PageMarks::default() }.into());
        Response::Copied { records: Vec::new(), upto: None, is_recovering: false, marks }
    }

    /// Whether every write under `key` is agreed by a majority of all owners.
    fn needs_only_a_majority(&self, key: &[u8]) -> bool {
        let origin = self.apps.origin_of(key).and_then(|(app, told)| {
            Some((app, told.or_else(|| app.has_only_changes().then(|| app.name()))?))
        });
        let (Some(ring), Some((app, namespace))) = (self.place.ring(), origin) else {
            return crate::planted!("plain-records-do-not-wait", false, true);
        };
        let has_all_owners = |n: u8| ring.register(n) == ring.register(REPLICAS_MAX);
        let has_all_owners = match ring.count_of(namespace) {
            UNDEFINED => app.replica_counts().into_iter().all(has_all_owners),
            n => has_all_owners(n),
        };
        let is_agreed_by_all = ring.agreed().contains(namespace) && has_all_owners;
        crate::planted!("plain-records-do-not-wait", is_agreed_by_all, true)
    }

    /// Whether its layout leaves a lapsed member out of the pulls, or out of the poll for hints.
    fn is_short_handed(&self) -> bool {
        self.place.ring().is_some_and(|ring| {
            let is_needed =
                |seat: &Seat| self.hints.window.is_some() || self.place.has_replica(*seat);
            ring.lineage().lapsed.iter().any(is_needed)
        })
    }

    /// Whether its layout collects the records of the register `n`. A smaller register may have no majority during a lapse.
    pub(super) fn collects_for(&self, n: u8) -> bool {
        self.place.ring().is_some_and(|ring| {
            n == ring.register(REPLICAS_MAX) || n == ring.register(n) && !self.is_short_handed()
        })
    }

    /// Begins or prolongs the lag under a new layout. Under the first one without a lapsed member, asks for the collection
    /// that ends it.
    pub(super) fn follow_lapse(&mut self, now: Now, out: &mut Outbox<Out>) {
        let marks = self.collector.marks;
        if self.is_short_handed() && self.collector.is_on() && self.place.is_named() {
            let until = self.place.layout_epoch().max(marks.fence.epoch);
            self.set_marks(now, marks.lagging(until, Watermark::NONE), out);
        }
        self.end_lag();
    }

    /// Asks for a fence of its layout, if the lag is from earlier ones.
    pub(super) fn end_lag(&mut self) {
        let (marks, epoch) = (self.collector.marks, self.place.layout_epoch());
        if marks.is_lagging() && marks.lag.until < epoch {
            self.collector.want(Watermark { epoch, ..marks.fence });
        }
    }

    /// Whether it must first accept a slot of its layout, since an owner has lapsed. If so, has an empty batch decided.
    pub(super) fn awaits_slot(&self, out: &mut Outbox<Out>) -> bool {
        let Some(ring) = self.place.ring().filter(|_| self.place.has_caught_up()) else {
            return false;
        };
        let n = ring.register(REPLICAS_MAX);
        let accepted =
            self.acceptor.registers.get(n).map_or(Epoch::NONE, |it| it.slot.ballot.epoch());
        let awaits = ring.lineage().lapsed.iter().any(|seat| self.place.has_replica(*seat))
            && accepted < self.place.layout_epoch();
        if awaits {
            out.push(Out::Unsettled { n });
        }
        awaits
    }
}
