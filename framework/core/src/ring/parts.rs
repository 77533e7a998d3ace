//! The fields of a ring, as sent to peers and persisted, and their validation.

use std::collections::BTreeSet;

use xxhash_rust::xxh3::xxh3_64;

use crate::actor::Wall;
use crate::id::{ClusterId, Epoch, NamespaceId, Seat, check_name};
use crate::key::Partitions;
use crate::ring::blueprint::check_seats;
use crate::ring::{Layout, Lineage, Member, Reason, Ring, RingError, Shape, Strategy};

/// The fields of a ring, as sent to peers and persisted, but for its [`Lineage`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parts {
    /// The cluster that the ring belongs to.
    pub cluster: ClusterId,
    /// The ring's sequence number.
    pub epoch: Epoch,
    /// How its partitions are placed.
    pub strategy: Strategy,
    /// How many partitions there are.
    pub partitions: Partitions,
    /// How many owners each partition is to have.
    pub replicas: u8,
    /// The members in the order of their names.
    pub members: Vec<Member>,
    /// The members that decide the next ring.
    pub voters: Vec<Seat>,
    /// The members barred from being primary while another owner is eligible.
    pub deposed: Vec<Seat>,
    /// The current layout.
    pub layout: Layout,
    /// The target layout, while the ring is moving.
    pub target: Option<Layout>,
    /// By partition, the epoch at which its layout last changed.
    pub layout_epochs: Vec<Epoch>,
    /// Whether an operator has paused changes.
    pub is_held: bool,
    /// The names of the agreed namespaces.
    pub agreed: BTreeSet<String>,
    /// Its namespaces, and any change of them or of its number of partitions.
    pub shape: Shape,
    /// Why this ring was created.
    pub reason: Reason,
    /// When it was proposed, on its proposer's clock.
    pub decided_at: Wall,
}

impl Ring {
    /// Validates and builds a ring received from a peer or read from disk.
    ///
    /// # Errors
    /// [`RingError`] when `parts` is invalid; [`RingError::Malformed`] names the problem.
    pub fn from_parts(parts: Parts) -> Result<Self, RingError> {
        parts.check()?;
        Ok(Self::of(parts))
    }

    /// A copy of the ring's fields.
    #[must_use]
    pub fn to_parts(&self) -> Parts {
        self.parts.clone()
    }

    /// Builds a ring from parts that are known to be valid.
    pub(super) fn of(parts: Parts) -> Self {
        let places = parts.members.iter().enumerate().map(|(at, member)| (member.seat(), at));
        let mut places: Vec<_> = places.collect();
        places.sort_unstable();
        let mut agreed: Vec<_> = parts.agreed.iter().map(|name| NamespaceId::of(name)).collect();
        agreed.sort_unstable();
        let lineage = Lineage::default();
        let fingerprint = parts.fingerprint(&lineage);
        Self { fingerprint, agreed, places, parts, lineage, placement: None }
    }
}

impl Parts {
    /// Checks that these parts form a valid ring.
    fn check(&self) -> Result<(), RingError> {
        let malformed = |what| Err(RingError::Malformed { what });
        let partitions = self.partitions.count() as usize;
        let seats: BTreeSet<_> = self.members.iter().map(Member::seat).collect();
        if !self.members.windows(2).all(|pair| pair[0].name < pair[1].name) {
            return malformed("its members are not in order");
        }
        check_seats(&self.members)?;
        let takes_any = self.strategy.takes_any_number_of_partitions();
        if !self.partitions.is_power_of_two() && !takes_any {
            let (partitions, strategy) = (self.partitions.count(), self.strategy);
            return Err(RingError::NotAPowerOfTwo { partitions, strategy });
        }
        if self.agreed.iter().any(|name| check_name(name).is_err()) {
            return malformed("an agreed namespace has an invalid name");
        }
        if let Some(flaw) = self.shape.flaw(self.partitions, self.target.is_some()) {
            return malformed(flaw);
        }
        if self.epoch == Epoch::NONE {
            return malformed("it has no epoch");
        }
        if self.layout_epochs.len() != partitions
            || self.layout_epochs.iter().any(|layout_epoch| *layout_epoch > self.epoch)
        {
            return malformed("a partition's layout epoch is missing or out of range");
        }
        let is_in_order = |seats: &[Seat]| seats.is_sorted_by(|one, other| one < other);
        if !is_in_order(&self.deposed) || !is_in_order(&self.voters) {
            return malformed("its seats are not in order");
        }
        if self.voters.is_empty() || !self.voters.iter().all(|seat| seats.contains(seat)) {
            return malformed("its voters are not its members");
        }
        for layout in self.target.iter().chain([&self.layout]) {
            if layout.lists().len() != partitions * layout.width() {
                return malformed("it does not have exactly one list per partition");
            }
            if !layout.lists().iter().all(|seat| seats.contains(seat)) {
                return malformed("its owners are not its members");
            }
            let is_padding_allowed = layout.is_even() || self.strategy == Strategy::Custom;
            let mut lists = self.partitions.iter().map(|partition| layout.preference(partition));
            if !is_padding_allowed || !lists.all(is_distinct) {
                return malformed("a member is in a preference list twice");
            }
        }
        Ok(())
    }

    pub(super) fn fingerprint(&self, lineage: &Lineage) -> u64 {
        // Hashing it in one piece is several times faster than hashing each number.
        let mut said = Vec::with_capacity(32 * self.layout_epochs.len());
        let mut say = |bytes: &[u8]| {
            said.extend_from_slice(&(bytes.len() as u64).to_le_bytes());
            said.extend_from_slice(bytes);
        };
        let mut numbers = |numbers: &[u64]| {
            for number in numbers {
                say(&number.to_le_bytes());
            }
        };
        numbers(&[self.cluster.0, self.epoch.0, self.replicas.into(), self.is_held.into()]);
        numbers(&[self.strategy as u64, self.partitions.count().into(), self.reason as u64]);
        numbers(&[self.decided_at.0]);
        for seats in [&self.voters, &self.deposed] {
            numbers(&[seats.len() as u64]);
            seats.iter().for_each(|seat| numbers(&[seat.0]));
        }
        for layout in self.target.iter().chain([&self.layout]) {
            numbers(&[layout.fingerprint()]);
        }
        self.layout_epochs.iter().for_each(|layout_epoch| numbers(&[layout_epoch.0]));
        for member in &self.members {
            let Member { name, zone, weight, id, vote, address, tenure } = member;
            say(name.as_str().as_bytes());
            say(zone.as_deref().unwrap_or_default().as_bytes());
            say(address.as_bytes());
            for number in [(*weight).into(), id.0, vote.0, *tenure as u64] {
                say(&u64::to_le_bytes(number));
            }
        }
        self.agreed.iter().for_each(|name| say(name.as_bytes()));
        self.shape.describe(&mut say);
        lineage.describe(&mut say);
        xxh3_64(&said)
    }
}

pub(super) fn is_distinct(list: &[Seat]) -> bool {
    list.iter().enumerate().all(|(at, seat)| !list[..at].contains(seat))
}
