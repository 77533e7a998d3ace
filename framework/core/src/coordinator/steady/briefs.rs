//! The changes that have no `Op`, in the order of their ids.

use std::collections::VecDeque;
use std::time::Duration;

use crate::actor::{Instant, earliest};
use crate::change::Relayed;
use crate::coordinator::{Ask, Client};
use crate::id::{ActorId, NodeId, RequestId, RequestIds, Seat};

/// A brief gets its `Op` after this time at the latest. It keeps the places of all later ones from being used again.
const AGE_MAX: Duration = Duration::from_millis(100);

/// A change in brief: what its `Op` would be built from.
pub(in crate::coordinator) struct Brief {
    pub client: Client,
    pub ask: Ask,
    pub relayed: Relayed,
    pub began_at: Instant,
    /// The primary, which has got it.
    pub proposer: Seat,
}

/// One coordinator's briefs.
pub(in crate::coordinator) struct Briefs {
    ids: RequestIds,
    /// One place for each id from `first` on.
    places: VecDeque<Option<Brief>>,
    first: RequestId,
    count: usize,
    bytes: usize,
    /// No brief is due before this.
    due_at: Option<Instant>,
}

impl Brief {
    /// No timer of its `Op` would be due before this, if its proposer gets at least so much `patience`.
    #[inline]
    fn due_at(&self, patience: Duration) -> Instant {
        self.began_at + patience.min(self.ask.timeout).min(AGE_MAX)
    }
}

impl Briefs {
    pub fn new(actor: ActorId, node: NodeId) -> Self {
        // Far from the ids that the coordinator and the proposers draw.
        let ids = RequestIds::new(actor, NodeId(node.0 ^ 1 << 60));
        Self { ids, places: VecDeque::new(), first: RequestId(0), count: 0, bytes: 0, due_at: None }
    }

    /// Their number, and the bytes of their commands.
    #[inline]
    pub fn size(&self) -> (usize, usize) {
        (self.count, self.bytes)
    }

    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.due_at
    }

    /// Adds a brief, and returns its id.
    #[inline]
    pub fn add(&mut self, brief: Brief, patience: Duration) -> RequestId {
        let id = self.ids.draw();
        if self.places.is_empty() {
            self.first = id;
        }
        (self.count, self.bytes) = (self.count + 1, self.bytes + brief.ask.command.len());
        self.due_at = earliest([self.due_at, Some(brief.due_at(patience))]);
        self.places.push_back(Some(brief));
        id
    }

    #[inline]
    pub fn get(&self, id: RequestId) -> Option<&Brief> {
        self.places.get(id.count_after(self.first)?)?.as_ref()
    }

    #[inline]
    pub fn remove(&mut self, id: RequestId) -> Option<Brief> {
        let brief = self.places.get_mut(id.count_after(self.first)?)?.take()?;
        (self.count, self.bytes) = (self.count - 1, self.bytes - brief.ask.command.len());
        if self.count == 0 {
            self.places.clear();
            self.due_at = None;
        }
        while let Some(None) = self.places.front() {
            self.places.pop_front();
            self.first = self.first.later_by(1);
        }
        Some(brief)
    }

    /// All briefs, with their ids.
    pub fn iter(&self) -> impl Iterator<Item = (RequestId, &Brief)> {
        let places = self.places.iter().enumerate();
        places.filter_map(|(at, place)| Some((self.first.later_by(at), place.as_ref()?)))
    }

    /// The ids of those that are due, which must be removed.
    pub fn due(&mut self, now: Instant, patience: Duration) -> Vec<RequestId> {
        if self.due_at.is_none_or(|at| at > now) {
            return Vec::new();
        }
        let times = || self.iter().map(|(id, brief)| (id, brief.due_at(patience)));
        let due = times().filter(|(_, at)| *at <= now).map(|(id, _)| id).collect();
        self.due_at = times().map(|(_, at)| at).filter(|at| *at > now).min();
        due
    }
}
