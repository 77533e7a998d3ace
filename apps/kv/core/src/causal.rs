//! Causal namespaces: a session never sees an effect without its cause, however few owners answer.
//!
//! A client carries a [`Token`], which names the writes in its past. A value is stored with its writer's
//! token, and a read adds that to the reader's. A write gets a later version than any of its key in
//! that past. A read is served only by owners that have what the token names for its key. Together these
//! give the four guarantees of Terry and others, *Session Guarantees for Weakly Consistent Replicated
//! Data* (1994): read your writes, monotonic reads, monotonic writes, and writes follow reads.
//!
//! A write never waits for its causes, so one owner can always take it. Of concurrent writes, the one
//! with the higher version wins.

mod stored;
mod token;

use std::num::NonZeroU8;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::{Kind, Plan, Records};
use peer_ring_core::planted;
use peer_ring_core::quorum::Need;
use peer_ring_core::record::Version;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

pub(crate) use stored::is_live;
pub use token::Token;

use crate::record::{Expiry, Found};
use crate::rejection::Rejection;
use stored::Head;
use token::Seen;

/// How long a record lasts at least, even if it is deleted or expires. That long it passes on its
/// writer's token, and cannot be mistaken for a write that was lost.
pub const LASTS_AT_LEAST: Duration = Duration::from_secs(10 * 60);

/// A command of a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// The key.
    pub key: Bytes,
    /// What is done to it.
    pub step: Step,
    /// How many owners must answer.
    pub reach: Reach,
    /// The session's past.
    pub token: Token,
}

/// What a session does to a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Reads its value.
    Get,
    /// Writes a value, with its expiry time.
    Put(Bytes, Option<Expiry>),
    /// Deletes its value.
    Delete,
}

/// How many owners must answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reach {
    /// This many.
    Exactly(NonZeroU8),
    /// More than half.
    Majority,
    /// All.
    All,
}

/// The reply to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The session's past, with this command.
    pub token: Token,
    /// What the command found or wrote.
    pub result: Result<Served, Rejection>,
}

/// What a command found or wrote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    /// The value that a read found.
    pub found: Option<Found>,
    /// The version of the write or the delete that it found or made.
    pub version: Version,
    /// Whether the key had a value before the command. Only deletes set this.
    pub existed: bool,
}

impl Step {
    /// The size of the value that it writes.
    #[doc(hidden)]
    pub fn value_bytes(&self) -> usize {
        if let Self::Put(value, _) = self { value.len() } else { 0 }
    }
}

impl Reach {
    /// One owner.
    pub const ONE: Self = Self::Exactly(NonZeroU8::MIN);

    /// How many of `n` owners that is.
    #[must_use]
    pub fn of(self, n: u8) -> u8 {
        self.need(n).of(n)
    }

    fn need(self, n: u8) -> Need {
        match self {
            Self::Exactly(count) => Need::Exactly(count),
            Self::Majority => Need::Majority,
            Self::All => Need::up_to(n),
        }
    }
}

impl Call {
    /// How it runs on `n` owners.
    pub(crate) fn plan(&self, n: u8) -> Plan {
        let kind = if self.step == Step::Get { Kind::Read } else { Kind::Led };
        Plan::new(kind, n, self.reach.need(n))
    }

    /// Runs it on the record under `key`, which `n` owners keep.
    pub(crate) fn run(self, records: &mut Records<'_>, key: &[u8], n: u8) -> Answer {
        let Self { step, reach, token, .. } = self;
        let (asked, id) = (reach.of(n), xxh3_64(key));
        let has_majority = asked > n / 2;
        let mut turn = Turn { records, key, id, token, has_majority, has_all: asked >= n };
        let result = match step {
            Step::Get => turn.read(),
            Step::Put(value, expires) => turn.write(Some(&value), expires),
            Step::Delete => turn.write(None, None),
        };
        turn.token.trim(Token::WRITES_MAX);
        Answer { token: turn.token, result }
    }
}

/// A command at one replica.
struct Turn<'a, 'r> {
    records: &'a mut Records<'r>,
    key: &'a [u8],
    /// What stands for the key in tokens.
    id: u64,
    token: Token,
    /// Whether the reply leaves only when a majority of the owners has what it shows.
    has_majority: bool,
    /// Whether it is the freshest reply of all owners.
    has_all: bool,
}

impl Turn<'_, '_> {
    fn read(&mut self) -> Result<Served, Rejection> {
        let wall = self.records.wall();
        let record = self.records.record(self.key);
        let version = record.map_or(Version::NONE, |it| it.freshness.version);
        let (head, value) = record.and_then(|it| stored::open(it, wall)).unwrap_or_default();
        let found = value.map(Bytes::copy_from_slice);
        let found = found.map(|value| Found { value, version, expires: head.expires });
        self.check_named(version)?;
        self.check_floor(version)?;
        planted!("read-passes-on-nothing", self.token.join(&head.after), {});
        if version != Version::NONE {
            self.note(version);
        }
        Ok(Served { found, version, existed: false })
    }

    /// Checks that `held` is no older than the write of this key that the token names.
    fn check_named(&mut self, held: Version) -> Result<(), Rejection> {
        let Some(named) = self.token.version_of(self.id).filter(|named| *named > held) else {
            return Ok(());
        };
        let epoch = self.records.epoch();
        if named.epoch < epoch && planted!("token-of-a-lost-disk-is-believed") {
            return Ok(());
        }
        if named.epoch > epoch || !self.records.is_complete_to(named.stamp) {
            return Err(Rejection::Behind);
        }
        self.token.give_up(self.id);
        let may_be_gone =
            named.stamp.wall().after(LASTS_AT_LEAST) <= self.records.collected_to().wall();
        if held == Version::NONE && may_be_gone { Ok(()) } else { Err(Rejection::Lost) }
    }

    /// Checks that no write under the token's floor can be a later one than `held`.
    fn check_floor(&mut self, held: Version) -> Result<(), Rejection> {
        let floor = self.token.floor();
        let knows_the_ring = floor.epoch <= self.records.ring_epoch();
        for (stamp, is_met) in
            [(floor.on_majority, self.has_majority), (floor.on_one, self.has_all)]
        {
            let Some(stamp) = stamp else { continue };
            let is_later = held.epoch == self.records.epoch() && held.stamp > stamp;
            let is_here = knows_the_ring && (is_later || self.records.is_complete_to(stamp));
            if !is_here && !is_met {
                return Err(Rejection::Behind);
            }
        }
        Ok(())
    }

    fn write(
        &mut self,
        value: Option<&[u8]>,
        expires: Option<Expiry>,
    ) -> Result<Served, Rejection> {
        let named = self.token.version_of(self.id).unwrap_or_default();
        let floor = self.token.floor();
        let after = floor.on_majority.max(floor.on_one).unwrap_or_default().max(named.stamp);
        // A version of an earlier layout is lower, whatever its stamp.
        let knows_the_ring =
            named.epoch <= self.records.epoch() && floor.epoch <= self.records.ring_epoch();
        if !knows_the_ring || !self.records.may_follow(after) {
            return Err(Rejection::Behind);
        }
        planted!("written-before-its-session", self.records.write_after(after), {});
        let wall = self.records.wall();
        let existed =
            value.is_none() && self.records.record(self.key).is_some_and(|it| is_live(it, wall));
        let mut head =
            Head { after: self.token.stored_with(self.id), expires, is_deleted: value.is_none() };
        if head.is_deleted && planted!("delete-passes-on-nothing") {
            head.after = Token::default();
        }
        let written = self.records.version().unwrap_or_default().stamp.wall();
        let ends = if head.is_deleted { Some(written) } else { expires.map(|at| Wall(at.0)) };
        let kept_until = ends.map(|at| at.max(written.after(LASTS_AT_LEAST)));
        self.records.put_until(self.key, head.seal(value.unwrap_or_default()), kept_until);
        let version = self.records.version().unwrap_or_default();
        self.note(version);
        Ok(Served { found: None, version, existed })
    }

    fn note(&mut self, version: Version) {
        let is_on_majority = self.has_majority || planted!("one-owner-counts-as-a-majority");
        self.token.add(Seen { key: self.id, version, is_on_majority });
    }
}
