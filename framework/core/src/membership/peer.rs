//! What is known of one peer.

use std::collections::VecDeque;

use crate::actor::{Instant, Wall};
use crate::clocks::{Offset, TickOffset};
use crate::id::{NodeId, RequestId};
use crate::membership::round_trips::RoundTrips;
use crate::view::PeerState;

/// The maximum number of unanswered probes per peer whose send times are remembered.
const UNANSWERED_MAX: usize = 16;

/// A peer that is known.
pub(super) struct Peer {
    /// Empty while unknown.
    pub address: String,
    pub is_discovered: bool,
    pub is_member: bool,
    pub state: PeerState,
    pub id: Option<NodeId>,
    pub heard_at: Instant,
    /// The least and the most that the offset of its wall clock from this node's monotonic clock may be, once reported.
    pub clock: [Option<Offset>; 2],
    /// The offset of its monotonic clock from this node's, once reported. A new link may lead to a
    /// new process, whose clock has restarted.
    pub tick: Option<TickOffset>,
    /// Probes that it has not answered, the oldest first, and when they were sent.
    pub probed: VecDeque<(RequestId, Instant)>,
    pub round_trips: RoundTrips,
}

impl Peer {
    /// Records a probe sent to the peer.
    pub fn probe(&mut self, id: RequestId, now: Instant) {
        if self.probed.len() == UNANSWERED_MAX {
            self.probed.pop_front();
        }
        self.probed.push_back((id, now));
    }

    /// Updates the clock offsets from a probe response. The peer read its clocks at some time after
    /// the probe was sent. The old offsets change only as far as that interval requires, so a slow
    /// response rarely changes them. Returns when the probe was sent, if that is remembered.
    pub fn set_clocks(
        &mut self,
        id: RequestId,
        wall: Option<Wall>,
        tick: Option<Instant>,
        now: Instant,
    ) -> Option<Instant> {
        let answered = self.probed.iter().position(|(probe, _)| *probe == id);
        let sent_at = answered.and_then(|at| self.probed.drain(..=at).next_back());
        let sent_at = sent_at.map(|(_, at)| at);
        let [least, most] = self.clock;
        let most = most.or(wall.zip(sent_at).map(|(it, at)| Offset::of(it, at)));
        self.clock = [least, most]
            .map(|known| wall.map(|it| stands(known, |at| Offset::of(it, at), sent_at, now)));
        self.tick = tick.map(|it| stands(self.tick, |at| TickOffset::of(it, at), sent_at, now));
        sent_at
    }
}

/// Clamps the `known` offset to the range that a response allows. `distance` gives the offset if
/// the clock was read at a given time.
fn stands<T: Copy + Ord>(
    known: Option<T>,
    distance: impl Fn(Instant) -> T,
    sent_at: Option<Instant>,
    now: Instant,
) -> T {
    let least = distance(now);
    let known = known.map_or(least, |known| known.max(least));
    sent_at.map_or(known, |at| known.min(distance(at)))
}
