//! A snapshot of a node's view of its cluster, pushed to its consumers on every change.

use std::sync::Arc;
use std::time::Duration;

use smallvec::SmallVec;

use crate::actor::Instant;
use crate::clocks::TickOffset;
use crate::id::{NamespaceId, NodeId, Seat};
use crate::options::Options;
use crate::reconfiguration::witness::Trust;
use crate::ring::Ring;

/// The ring and the health of its members.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The ring; `None` until there is one.
    pub ring: Option<Arc<Ring>>,
    /// The peers' state.
    pub health: Arc<Health>,
}

impl View {
    /// Whether no records pass between this node and the member `peer` until that has
    /// [testified](crate::reconfiguration::witness).
    #[must_use]
    pub fn doubts(&self, peer: Seat) -> bool {
        self.health.trust.doubts.unheard.contains_key(&peer.0)
            && self.ring.as_ref().is_some_and(|ring| ring.member(peer).is_some())
    }
}

/// What is known of each peer, in the order of their seats.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Health {
    peers: Vec<PeerHealth>,
    /// The clock offsets of the peers that have reported their time, in the same order.
    clocks: Vec<(Seat, TickOffset)>,
    /// The round trips that are not negligible, in the same order.
    round_trips: Vec<(Seat, RoundTrip)>,
    has_old_wire: bool,
    lacks_watermarks: bool,
    added: Vec<NamespaceId>,
    trust: Trust,
    options: Options,
}

/// How long a peer has lately taken to answer a probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RoundTrip {
    pub usual: Duration,
    /// Few answers take longer.
    pub long: Duration,
    /// The same without the delays that have ended.
    pub current: Duration,
}

impl RoundTrip {
    /// Whether it is so far from `told` that the shards should know.
    pub fn has_moved_from(self, told: Self) -> bool {
        let differs = |now: Duration, told: Duration| {
            now.abs_diff(told) > (told / 4).max(Duration::from_millis(10))
        };
        differs(self.usual, told.usual)
            || differs(self.long, told.long)
            || differs(self.current, told.current)
    }
}

/// What is known of one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerHealth {
    /// Which peer.
    pub seat: Seat,
    /// Its state.
    pub state: PeerState,
    /// The identity of its data, once it has been linked.
    pub id: Option<NodeId>,
}

/// The state of a peer, best first.
///
/// A peer is **down** until a link to it is established, then **alive**. A peer that does not
/// answer probes becomes **suspect**, later **down**, and **alive** again with its next response.
/// When its link breaks, it is **down** immediately, until it reconnects. A peer that announces its
/// shutdown is **leaving** until its link breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PeerState {
    /// It answers.
    Alive,
    /// It has not answered for a while.
    Suspect,
    /// It is stopping.
    Leaving,
    /// It cannot be reached.
    Down,
}

impl PeerState {
    /// The state as a lower-case word.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Leaving => "leaving",
            Self::Down => "down",
        }
    }
}

impl Health {
    /// Sorts the peers by seat.
    #[must_use]
    pub fn new(mut peers: Vec<PeerHealth>) -> Self {
        peers.sort_by_key(|peer| peer.seat);
        Self { peers, ..Self::default() }
    }

    /// Adds the known offsets of the peers' monotonic clocks.
    #[must_use]
    pub fn with_clocks(mut self, mut clocks: Vec<(Seat, TickOffset)>) -> Self {
        clocks.sort_by_key(|(seat, _)| *seat);
        self.clocks = clocks;
        self
    }

    /// Adds the round trips to the peers, in the order of their seats. Those that are close to zero are left out.
    pub(crate) fn with_round_trips(mut self, all: impl Iterator<Item = (Seat, RoundTrip)>) -> Self {
        self.round_trips = all.filter(|(_, it)| it.has_moved_from(RoundTrip::default())).collect();
        self
    }

    pub(crate) fn round_trip(&self, seat: Seat) -> RoundTrip {
        let at = self.round_trips.binary_search_by_key(&seat, |(seat, _)| *seat);
        at.map(|at| self.round_trips[at].1).unwrap_or_default()
    }

    /// How long the fastest majority of `owners` may take to answer. This node itself takes no time.
    #[inline]
    pub(crate) fn round_trip_of_most(&self, owners: &[Seat]) -> Duration {
        if self.round_trips.is_empty() {
            return Duration::ZERO;
        }
        let is_up = |seat: &&Seat| self.of(**seat).is_none_or(|it| it.state != PeerState::Down);
        let all = owners.iter().filter(is_up).map(|seat| self.round_trip(*seat).current);
        let mut all: SmallVec<[_; 8]> = all.collect();
        all.sort_unstable();
        all.get(owners.len() / 2).copied().unwrap_or_default()
    }

    /// Notes that a member speaks no wire version with [changes](crate::change).
    #[must_use]
    pub fn with_old_wire(self) -> Self {
        Self { has_old_wire: true, ..self }
    }

    /// Whether a member, which may be this node, is known to speak no wire version with
    /// [changes](crate::change).
    #[must_use]
    pub fn has_old_wire(&self) -> bool {
        self.has_old_wire
    }

    /// Notes whether a member speaks no wire version with [watermarks](crate::watermarks).
    pub(crate) fn lacking_watermarks(self, lacks_watermarks: bool) -> Self {
        Self { lacks_watermarks, ..self }
    }

    /// Whether a member, which may be this node, is known to speak none.
    pub(crate) fn lacks_watermarks(&self) -> bool {
        self.lacks_watermarks
    }

    pub(crate) fn with_added(self, added: Vec<NamespaceId>) -> Self {
        Self { added, ..self }
    }

    /// The namespaces of this member's new apps, until the ring has them.
    pub(crate) fn added(&self) -> &[NamespaceId] {
        &self.added
    }

    /// Notes whether this node may rely on its disk.
    pub(crate) fn with_trust(self, trust: Trust) -> Self {
        Self { trust, ..self }
    }

    pub(crate) fn trust(&self) -> &Trust {
        &self.trust
    }

    pub(crate) fn with_options(self, options: Options) -> Self {
        Self { options, ..self }
    }

    /// This node's options, as they are in force.
    #[must_use]
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// The state of the peer on `seat`; down when it is not known.
    #[must_use]
    pub fn state(&self, seat: Seat) -> PeerState {
        self.of(seat).map_or(PeerState::Down, |peer| peer.state)
    }

    /// Whether there is a peer on `seat`, in whatever state.
    #[must_use]
    pub fn knows(&self, seat: Seat) -> bool {
        self.of(seat).is_some()
    }

    /// The identity of the data of the peer on `seat`, once it has been linked.
    #[must_use]
    pub fn id(&self, seat: Seat) -> Option<NodeId> {
        self.of(seat)?.id
    }

    /// What is known of the peer on `seat`.
    #[must_use]
    pub fn of(&self, seat: Seat) -> Option<&PeerHealth> {
        let at = self.peers.binary_search_by_key(&seat, |peer| peer.seat).ok()?;
        Some(&self.peers[at])
    }

    /// Converts `at` to the monotonic clock of the peer on `seat`, if its offset is known.
    #[must_use]
    pub fn tick_there(&self, seat: Seat, at: Instant) -> Option<Instant> {
        Some(self.clock(seat)?.there(at))
    }

    /// The monotonic clock offset of the peer on `seat`, if known.
    #[must_use]
    pub fn clock(&self, seat: Seat) -> Option<TickOffset> {
        let at = self.clocks.binary_search_by_key(&seat, |(seat, _)| *seat).ok()?;
        Some(self.clocks[at].1)
    }

    /// All peers, in the order of their seats.
    #[must_use]
    pub fn peers(&self) -> &[PeerHealth] {
        &self.peers
    }
}
