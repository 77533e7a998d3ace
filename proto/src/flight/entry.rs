//! Entries: one turn of one actor, with its input and a digest of its outcome.

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Now, Wall};
use peer_ring_core::id::ActorId;
use peer_ring_core::wiring::{ControlIn, ShardIn};

use crate::flight::cursor::{Cursor, put_u64};
use crate::flight::{Digest, FlightError, input};

/// Replaces the actor id in records that are not turns: the end record, and the records of the
/// node's initial data. No node has this many shards.
pub(super) const NO_TURN: u8 = 254;
const CONTROL: u8 = 255;
const WHAT: &str = "an entry";

/// One turn of one actor.
#[derive(Debug)]
pub struct TurnEntry {
    /// The time passed to the actor.
    pub now: Now,
    /// The input.
    pub step: TurnInput,
    /// The outcome.
    pub outcome: TurnOutcome,
}

/// The input of a turn.
#[derive(Debug)]
pub enum TurnInput {
    /// An input of the control actor.
    Control(ControlIn),
    /// An input of the shard with this index; never a view.
    Shard(u8, ShardIn),
    /// The shard with this index received the next view that the control actor published.
    NextView(u8),
    /// A shard received the next parcel that another one has sent it.
    NextParcel {
        /// The index of the sender.
        from: u8,
        /// The index of the receiver.
        to: u8,
    },
    /// The actor's deadline expired.
    Wake(ActorId),
}

impl TurnInput {
    /// The actor that took the turn.
    #[must_use]
    pub fn actor(&self) -> ActorId {
        match self {
            Self::Control(_) => ActorId::Control,
            Self::Shard(index, _) | Self::NextView(index) | Self::NextParcel { to: index, .. } => {
                ActorId::Shard(*index)
            }
            Self::Wake(actor) => *actor,
        }
    }
}

/// The outcome of a turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TurnOutcome {
    /// The digest of the actor's orders.
    pub digest: Digest,
    /// Whether the actor panicked after emitting those orders.
    pub is_panicked: bool,
}

pub(super) fn put_actor(into: &mut Vec<u8>, actor: ActorId) {
    into.push(match actor {
        ActorId::Control => CONTROL,
        ActorId::Shard(index) => {
            assert!(index < NO_TURN, "a node has at most 254 shards");
            index
        }
    });
}

pub(super) fn put_now(into: &mut Vec<u8>, now: Now) {
    put_u64(into, now.tick.0);
    put_u64(into, now.wall.0);
}

pub(super) fn put_outcome(into: &mut Vec<u8>, outcome: TurnOutcome) {
    into.push(outcome.is_panicked.into());
    into.extend_from_slice(&outcome.digest.count.to_le_bytes());
    put_u64(into, outcome.digest.hash);
}

/// The actor and the time of an entry, by which entries are sorted.
pub(super) fn peek(payload: &Bytes, shards: u8) -> Result<(ActorId, Instant), FlightError> {
    let mut cursor = Cursor::new(WHAT, payload.clone());
    Ok((actor(&mut cursor, shards)?, Instant(cursor.u64("time")?)))
}

fn actor(cursor: &mut Cursor, shards: u8) -> Result<ActorId, FlightError> {
    match cursor.u8("desk")? {
        CONTROL => Ok(ActorId::Control),
        index if index < shards => Ok(ActorId::Shard(index)),
        _ => cursor.wrong("desk"),
    }
}

impl TurnEntry {
    pub(super) fn decode(payload: Bytes, shards: u8) -> Result<Self, FlightError> {
        let mut cursor = Cursor::new(WHAT, payload);
        let actor = actor(&mut cursor, shards)?;
        let tick = Instant(cursor.u64("time")?);
        let now = Now { tick, wall: Wall(cursor.u64("time")?) };
        let step = input::take(&mut cursor, actor)?;
        let is_panicked = cursor.flag("outcome")?;
        let digest = Digest { count: cursor.u32("outcome")?, hash: cursor.u64("outcome")? };
        cursor.end()?;
        Ok(Self { now, step, outcome: TurnOutcome { digest, is_panicked } })
    }
}
