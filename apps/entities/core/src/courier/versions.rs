//! Which version of each entity type all members have.
//!
//! A courier whose release has an upgrade that is not yet agreed asks the members for their versions. When all have the
//! upgrade, it stores that, since a member may be down the next time. Only what is stored counts.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Instant;
use peer_ring_core::app::{decode, encode};
use peer_ring_core::id::Seat;
use peer_ring_core::service::Cluster;
use serde::{Deserialize, Serialize};

use crate::entities::Entities;

const ASK_EVERY: Duration = Duration::from_secs(1);

type ByType = BTreeMap<String, u16>;

/// What one courier knows of the versions.
pub(super) struct Versions {
    /// The newest of this release.
    own: ByType,
    /// Those that serve: the stored ones, as far as this release has them.
    agreed: ByType,
    stored: ByType,
    /// The newest of each peer's release, since it was last linked.
    peers: BTreeMap<Seat, ByType>,
    /// Whether the stored versions have been read.
    has_read: bool,
    is_storing: bool,
    ask_at: Instant,
}

/// What couriers cast to each other.
#[derive(Serialize, Deserialize)]
struct Hello {
    own: ByType,
    stored: ByType,
    wants_answer: bool,
}

impl Versions {
    pub fn new(entities: &Entities) -> Self {
        let own = entities.versions().map(|(kind, _, newest)| (kind.to_owned(), newest)).collect();
        let agreed =
            entities.versions().map(|(kind, oldest, _)| (kind.to_owned(), oldest)).collect();
        Self {
            own,
            agreed,
            stored: ByType::new(),
            peers: BTreeMap::new(),
            has_read: false,
            is_storing: false,
            ask_at: Instant(0),
        }
    }

    pub fn agreed(&self, kind: &str) -> u16 {
        self.agreed.get(kind).copied().unwrap_or_default()
    }

    pub fn is_pending(&self) -> bool {
        self.own != self.agreed
    }

    /// A peer without a link may come back with another release.
    pub fn follow(&mut self, cluster: &Cluster) {
        self.peers.retain(|seat, _| cluster.linked.contains(seat));
    }

    /// Takes a peer's cast, and returns the answer.
    pub fn hear(&mut self, from: Seat, cast: &[u8]) -> Option<Bytes> {
        let Hello { own, stored, wants_answer } = decode(cast).ok()?;
        self.peers.insert(from, own);
        self.adopt(&stored);
        wants_answer.then(|| self.hello(false))
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.is_pending().then_some(self.ask_at)
    }

    /// The cast for all peers, and the versions to store, if it is time for those.
    pub fn wake(&mut self, now: Instant, cluster: &Cluster) -> Option<(Bytes, Option<ByType>)> {
        self.deadline().filter(|at| *at <= now)?;
        self.ask_at = now + ASK_EVERY;
        let members = cluster.view.ring.as_ref()?.members().iter().map(|it| it.seat());
        let of = |seat| if seat == cluster.own { Some(&self.own) } else { self.peers.get(&seat) };
        let common =
            |kind| members.clone().map(|seat| of(seat)?.get(kind).copied()).min().flatten();
        let raised = self.agreed.iter().filter_map(|(kind, agreed)| {
            let common = peer_ring_core::planted!(
                "entity-upgrades-too-early",
                common(kind)?,
                self.own[kind]
            );
            (common > *agreed).then(|| (kind.clone(), common))
        });
        let raised: ByType = raised.collect();
        let is_due = !self.is_storing && (!self.has_read || !raised.is_empty());
        self.is_storing |= is_due;
        Some((self.hello(true), is_due.then_some(raised)))
    }

    /// Takes the stored versions, or `None` after a failure.
    pub fn end_storing(&mut self, stored: Option<&ByType>) {
        self.is_storing = false;
        self.has_read |= stored.is_some();
        stored.into_iter().for_each(|it| self.adopt(it));
    }

    fn adopt(&mut self, stored: &ByType) {
        for (kind, version) in stored {
            let known = self.stored.entry(kind.clone()).or_default();
            *known = (*known).max(*version);
        }
        for (kind, agreed) in &mut self.agreed {
            *agreed = stored.get(kind).map_or(*agreed, |it| (*it).clamp(*agreed, self.own[kind]));
        }
    }

    fn hello(&self, wants_answer: bool) -> Bytes {
        encode(&Hello { own: self.own.clone(), stored: self.stored.clone(), wants_answer })
    }
}
