//! Names and ids, each with its own type so that they cannot be mixed up.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64;

/// Longest name of a node, zone or cluster, in bytes.
pub const NAME_BYTES_MAX: usize = 253;

/// The name of a node's seat, for example `n1` or a pod's name. Placement hashes this name.
///
/// Letters, digits, `.`, `_` and `-`, at most [`NAME_BYTES_MAX`] bytes, not empty.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeName {
    text: Arc<str>,
    seat: Seat,
}

impl NodeName {
    /// Validates and takes a name.
    ///
    /// # Errors
    /// [`BadName`] when it is empty, too long, or has a character that is not allowed.
    pub fn new(name: &str) -> Result<Self, BadName> {
        check_name(name)?;
        Ok(Self { text: name.into(), seat: Seat(xxh3_64(name.as_bytes())) })
    }

    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The seat number that identifies this name between nodes.
    #[must_use]
    pub fn seat(&self) -> Seat {
        self.seat
    }
}

impl fmt::Debug for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Checks a name of a node, zone, cluster or namespace.
///
/// # Errors
/// [`BadName`] says what is wrong with it.
pub fn check_name(name: &str) -> Result<(), BadName> {
    if name.is_empty() {
        return Err(BadName::Empty);
    }
    if name.len() > NAME_BYTES_MAX {
        return Err(BadName::TooLong { bytes: name.len() });
    }
    let odd = |c: &char| !(c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-'));
    match name.chars().find(odd) {
        Some(found) => Err(BadName::Character { found }),
        None => Ok(()),
    }
}

/// Why a name is refused.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum BadName {
    /// It has no characters.
    #[error("a name must not be empty")]
    Empty,
    /// It is longer than [`NAME_BYTES_MAX`].
    #[error("a name must not be longer than {NAME_BYTES_MAX} bytes, this one has {bytes}")]
    TooLong {
        /// Its length in bytes.
        bytes: usize,
    },
    /// It has a character other than letters, digits, `.`, `_` and `-`.
    #[error("a name has letters, digits, '.', '_' and '-' only, not {found:?}")]
    Character {
        /// The first such character.
        found: char,
    },
}

/// A place in the ring, held by the node with that name: the xxh3-64 hash of a [`NodeName`].
///
/// Two names with one hash cannot be members of one ring; building the ring refuses them.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Seat(pub u64);

impl fmt::Debug for Seat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seat:{:016x}", self.0)
    }
}

/// The identity of a node's data: fresh for a node that starts with none. Never zero.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct NodeId(pub u64);

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The identity of a cluster, drawn when it is founded; zero before that.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct ClusterId(pub u64);

impl fmt::Debug for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster:{:016x}", self.0)
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// One of the cluster's slices of the key space, whose number is fixed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionId(pub u16);

impl fmt::Display for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The sequence number of a ring. Every peer message carries the sender's.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct Epoch(pub u64);

impl Epoch {
    /// The epoch before any ring.
    pub const NONE: Self = Self(0);

    /// The one after it.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// The epoch as the 32 bits stored in a record.
    pub(crate) fn packed(self) -> u32 {
        u32::try_from(self.0).expect("what is not credible is refused at the door")
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// Which actor of a node a message or an answer belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ActorId {
    /// The actor that manages membership and the ring.
    Control,
    /// The shard with this index.
    Shard(u8),
}

/// Matches a peer's response to its request. Unique within one run of a node, and very likely
/// across restarts (see [`RequestIds`]).
///
/// The low eight bits identify the requesting actor, so a response is routed without a table: 255
/// is the control actor, lower numbers are shards. The top bit marks background work, which travels
/// on its own lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

impl RequestId {
    /// The id of the `count`-th request of `actor`.
    #[must_use]
    pub fn new(actor: ActorId, count: u64) -> Self {
        let low = match actor {
            ActorId::Control => 255,
            ActorId::Shard(index) => {
                assert!(index < 255, "a node has at most 255 shards");
                u64::from(index)
            }
        };
        assert!(count >> 55 == 0, "55 bits of requests last a thousand years");
        Self(count << 8 | low)
    }

    /// The id that its actor draws so many after this one.
    #[inline]
    pub(crate) fn later_by(self, count: usize) -> Self {
        Self(self.0 + ((count as u64) << 8))
    }

    /// The inverse of [`Self::later_by`]. It is huge or `None` for an earlier id, and for that of another actor.
    #[inline]
    pub(crate) fn count_after(self, earlier: Self) -> Option<usize> {
        self.0.wrapping_sub(earlier.0).rotate_right(8).try_into().ok()
    }

    /// The same request as background work.
    #[must_use]
    pub fn in_background(self) -> Self {
        Self(self.0 | 1 << 63)
    }

    /// Whether it is background work.
    #[must_use]
    pub fn is_background(self) -> bool {
        self.0 >> 63 == 1
    }

    /// The actor on the requesting node that waits for the response.
    #[must_use]
    pub fn actor(self) -> ActorId {
        match (self.0 & 255) as u8 {
            255 => ActorId::Control,
            index => ActorId::Shard(index),
        }
    }
}

/// Generates the request ids of one actor.
///
/// The starting point is derived from the node's id, which is fresh for a node that starts without
/// data. A response to an earlier run therefore matches no pending request.
#[derive(Clone, Debug)]
pub struct RequestIds {
    actor: ActorId,
    last: u64,
}

impl RequestIds {
    /// The ids of `actor` at the node `node`.
    #[must_use]
    pub fn new(actor: ActorId, node: NodeId) -> Self {
        Self { actor, last: xxh3_64(&node.0.to_le_bytes()) >> 10 }
    }

    /// Returns an unused id.
    pub fn draw(&mut self) -> RequestId {
        self.last += 1;
        RequestId::new(self.actor, self.last)
    }
}

/// Identifies a waiting caller. Only the runtime can resolve it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallerId(pub u64);

impl CallerId {
    /// No caller: marks the node's own commands, whose replies are ignored.
    pub const NOBODY: Self = Self(u64::MAX);
    /// The callers from here to [`Self::NOBODY`] stand for the ticks of a shard's apps.
    const FIRST_TICK: u64 = u64::MAX - (1 << 16);

    /// The caller of the tick with this index.
    pub(crate) fn of_tick(index: usize) -> Self {
        Self(Self::FIRST_TICK + index as u64)
    }

    /// The inverse of [`Self::of_tick`].
    pub(crate) fn tick(self) -> Option<usize> {
        usize::try_from(self.0.checked_sub(Self::FIRST_TICK)?).ok().filter(|_| self != Self::NOBODY)
    }

    /// Whether the command is the node's own, so that nobody reads its reply.
    #[inline]
    pub(crate) fn is_own(self) -> bool {
        self.0 >= Self::FIRST_TICK
    }
}

/// A [namespace](crate::app::App::namespace) as peers know it: the xxh3-64 hash of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NamespaceId(pub u64);

impl NamespaceId {
    /// The id of the namespace called `name`.
    #[must_use]
    pub fn of(name: &str) -> Self {
        Self(xxh3_64(name.as_bytes()))
    }
}

/// An app as peers know it: the low half of the xxh3-64 hash of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AppId(pub u32);

impl AppId {
    /// The id of the app called `name`.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, reason = "the low half is meant")]
    pub fn of(name: &str) -> Self {
        Self(xxh3_64(name.as_bytes()) as u32)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_id_knows_its_desk() {
        for actor in [ActorId::Control, ActorId::Shard(0), ActorId::Shard(254)] {
            let id = RequestId::new(actor, 77);
            assert_eq!(id.actor(), actor);
            assert!(!id.is_background());
            assert_eq!(id.in_background().actor(), actor);
            assert!(id.in_background().is_background());
        }
    }

    #[test]
    fn the_ids_of_two_starts_of_a_node_are_far_apart() {
        let mut before = RequestIds::new(ActorId::Shard(0), NodeId(1));
        let mut after = RequestIds::new(ActorId::Shard(0), NodeId(2));
        assert!(before.draw().0.abs_diff(after.draw().0) > 1 << 40);
    }

    #[test]
    fn names_are_checked_at_the_door() {
        assert!(NodeName::new("pod-0.peer_ring").is_ok());
        assert_eq!(NodeName::new("").unwrap_err(), BadName::Empty);
        assert_eq!(NodeName::new("a b").unwrap_err(), BadName::Character { found: ' ' });
        let long = "x".repeat(254);
        assert_eq!(NodeName::new(&long).unwrap_err(), BadName::TooLong { bytes: 254 });
    }
}
