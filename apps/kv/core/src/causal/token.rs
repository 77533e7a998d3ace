//! A session's token: the writes in its past.
//!
//! It names the latest writes one by one, by a hash of the key and the version. The others lie under its
//! **floor**, which is the highest of their stamps. So its size does not depend on the number of nodes,
//! of partitions or of commands.
//!
//! Any key may have a write under the floor. A read therefore asks enough owners to meet every such
//! write, unless its replica is known to be complete up to there.

use std::fmt;
use std::str::FromStr;

use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::Epoch;
use peer_ring_core::record::Version;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::opaque;
use crate::rejection::Rejection;

const PURPOSE: u64 = 0;

/// How many writes the token in a record names one by one.
const STORED_WRITES_MAX: usize = 8;

/// How many lost writes a token remembers.
const LOST_MAX: usize = 4;

/// All that a session has written or read, and all that the writers of that had. The default has no
/// past. Its text is safe in a header, a cookie or a URL.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    floor: Floor,
    /// At most one for each key.
    writes: Vec<Seen>,
    /// Hashes of the last writes whose loss the session was told of. Stored tokens may still name them.
    lost: Vec<u32>,
}

/// A bound on the writes that a token does not name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Floor {
    /// The highest epoch among their versions.
    pub epoch: Epoch,
    /// The highest stamp of those that a majority of their owners has.
    pub on_majority: Option<Stamp>,
    /// The highest stamp of the others.
    pub on_one: Option<Stamp>,
}

/// A write that a token names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Seen {
    /// A hash of its record's key.
    pub key: u64,
    pub version: Version,
    /// Whether a majority of its owners is known to have it.
    pub is_on_majority: bool,
}

impl Token {
    /// The maximum number of writes that a token names one by one.
    pub const WRITES_MAX: usize = 16;

    /// Adds the past of another session, such as one that has sent this one a message.
    pub fn join(&mut self, other: &Self) {
        self.floor.raise(other.floor);
        for seen in &other.writes {
            self.add(*seen);
            self.trim(2 * Self::WRITES_MAX);
        }
        other.lost.iter().for_each(|hash| self.note_lost(*hash));
    }

    /// Shortens it, so that it names at most `writes_max` writes. All guarantees stay, but more reads
    /// need a majority of the owners, or all.
    pub fn trim(&mut self, writes_max: usize) {
        while self.writes.len() > writes_max {
            let rank =
                |at: &usize| (!self.writes[*at].is_on_majority, self.writes[*at].version.stamp);
            let at = (0..self.writes.len()).min_by_key(rank).expect("there are some");
            let Seen { version, is_on_majority, .. } = self.writes.remove(at);
            let stamp = |is_so: bool| is_so.then_some(version.stamp);
            let (on_majority, on_one) = (stamp(is_on_majority), stamp(!is_on_majority));
            if !peer_ring_core::planted!("trimmed-is-forgotten") {
                self.floor.raise(Floor { epoch: version.epoch, on_majority, on_one });
            }
        }
    }

    /// Whether it stands for a write without naming it, and perhaps only one owner has that write. If
    /// that owner is lost, a read cannot tell.
    #[must_use]
    pub fn may_miss_a_loss(&self) -> bool {
        self.floor.on_one.is_some()
    }

    pub(super) fn floor(&self) -> Floor {
        self.floor
    }

    pub(super) fn version_of(&self, key: u64) -> Option<Version> {
        self.writes.iter().find(|seen| seen.key == key).map(|seen| seen.version)
    }

    pub(super) fn add(&mut self, new: Seen) {
        if !self.lost.is_empty() && self.lost.contains(&new.hash()) {
            return;
        }
        let rank = |seen: &Seen| (seen.version, seen.is_on_majority);
        match self.writes.iter_mut().find(|seen| seen.key == new.key) {
            Some(seen) => *seen = std::cmp::max_by_key(*seen, new, rank),
            None => self.writes.push(new),
        }
    }

    /// Goes on without the write of `key`, which is lost.
    pub(super) fn give_up(&mut self, key: u64) {
        if let Some(at) = self.writes.iter().position(|seen| seen.key == key) {
            let hash = self.writes.remove(at).hash();
            self.note_lost(hash);
        }
    }

    fn note_lost(&mut self, hash: u32) {
        self.lost.retain(|known| *known != hash);
        self.lost.drain(..self.lost.len().saturating_sub(LOST_MAX - 1));
        self.lost.push(hash);
    }

    /// The token that is stored with a write of `key`.
    pub(super) fn stored_with(&self, key: u64) -> Self {
        let writes = self.writes.iter().copied().filter(|seen| seen.key != key).collect();
        let mut stored = Self { floor: self.floor, writes, lost: Vec::new() };
        stored.trim(STORED_WRITES_MAX);
        stored
    }

    /// Reads a token from its text. The empty text is the default token.
    ///
    /// # Errors
    /// [`Rejection::BadToken`].
    pub fn from_text(text: &[u8]) -> Result<Self, Rejection> {
        let token = opaque::open::<Self>(text, PURPOSE);
        token
            .filter(|it| it.writes.len() <= 2 * Self::WRITES_MAX && it.lost.len() <= LOST_MAX)
            .ok_or(Rejection::BadToken)
    }
}

impl Seen {
    fn hash(self) -> u32 {
        let [a, b, c, d, ..] =
            xxh3_64_with_seed(&self.version.stamp.0.to_le_bytes(), self.key).to_le_bytes();
        u32::from_le_bytes([a, b, c, d])
    }
}

impl Floor {
    fn raise(&mut self, other: Self) {
        self.epoch = self.epoch.max(other.epoch);
        self.on_majority = self.on_majority.max(other.on_majority);
        self.on_one = self.on_one.max(other.on_one);
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut short = self.clone();
        short.trim(Self::WRITES_MAX);
        f.write_str(&opaque::seal(&short, PURPOSE))
    }
}

impl FromStr for Token {
    type Err = Rejection;

    fn from_str(text: &str) -> Result<Self, Rejection> {
        Self::from_text(text.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::NodeId;

    use super::*;

    fn seen(key: u64, stamp: u64, is_on_majority: bool) -> Seen {
        let version = Version { epoch: Epoch(stamp), stamp: Stamp(stamp), node: NodeId(1) };
        Seen { key, version, is_on_majority }
    }

    fn token(writes: impl IntoIterator<Item = Seen>) -> Token {
        Token { writes: writes.into_iter().collect(), ..Token::default() }
    }

    #[test]
    fn what_a_majority_has_goes_under_the_floor_first() {
        let mut token = token([seen(1, 5, false), seen(2, 9, true), seen(3, 7, true)]);
        token.trim(1);
        let floor = Floor { epoch: Epoch(9), on_majority: Some(Stamp(9)), on_one: None };
        assert_eq!((token.floor, &token.writes[..]), (floor, &[seen(1, 5, false)][..]));
        token.trim(0);
        assert_eq!(token.floor, Floor { on_one: Some(Stamp(5)), ..floor });
    }

    #[test]
    fn joined_tokens_name_the_later_write_of_each_key() {
        let mut one = token([seen(1, 5, true), seen(2, 9, false), seen(3, 2, false)]);
        let mut other = token([seen(1, 6, false), seen(2, 9, true), seen(3, 1, true)]);
        other.floor.on_one = Some(Stamp(3));
        one.join(&other);
        assert_eq!(one.writes, [seen(1, 6, false), seen(2, 9, true), seen(3, 2, false)]);
        assert_eq!(one.floor, other.floor);
    }

    #[test]
    fn the_text_is_bounded_however_many_nodes_have_written() {
        for nodes in [3, 30, 300_u64] {
            let mut token = Token::default();
            for write in 0..10_000_u64 {
                let mix = |number: u64| xxhash_rust::xxh3::xxh3_64(&number.to_le_bytes());
                let stamp = Stamp((1_800_000_000_000 + write) << 16);
                let version =
                    Version { epoch: Epoch(nodes), stamp, node: NodeId(mix(write % nodes)) };
                token.add(Seen { key: mix(!write), version, is_on_majority: write % 2 == 0 });
                token.trim(Token::WRITES_MAX);
            }
            (0..9).for_each(|at| token.note_lost(u32::MAX - at));
            let text = token.to_string();
            println!("{nodes} nodes: {} characters", text.len());
            assert!(text.len() <= 750, "{}", text.len());
            assert_eq!(text.parse(), Ok(token));
        }
    }
}
