//! The app's commands and replies. Two releases exchange them, so variants are only added, at the end.

#![allow(missing_docs, reason = "the variants are documented, and their fields are internal")]

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::key::Key;
use serde::{Deserialize, Serialize};

use crate::app::inspect::{Shown, Stuck};
use crate::app::outbox::{Chore, Ended, Run};
use crate::app::peek::{Peek, Peeked};
use crate::cx::EffectId;
use crate::entity::AnyCall;
use crate::error::EntityError;
use crate::keys::{self, Address, ChannelKey, JobKey, Pair};
use crate::records::Letter;

/// A command. `agreed` is the version of the entity's type that all members are known to have.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// A client calls a method.
    Call { to: Address, letter: Letter, is_read: bool, request_id: Option<String>, agreed: u16 },
    /// A courier brings messages.
    Deliver { pair: Pair, run: Run, agreed: u16 },
    /// A courier tidies up channels of one partition, by the keys of their heads. There is at least one.
    Chores(Vec<(Bytes, Chore)>),
    /// A timer is due.
    Fire { job: JobKey, agreed: u16 },
    /// A node is about to run an effect. No other does for the time of the lease.
    Claim { job: JobKey, lease: Duration },
    /// An effect's function has returned.
    Finish { of: Address, id: EffectId, outcome: Outcome },
    /// A courier looks for work in its node's replica.
    Peek(Peek),
    /// All members have these versions. The reply has all that are known.
    Versions(BTreeMap<String, u16>),
    /// An operator looks at an entity.
    Show(Address),
    /// An operator lists what does not get on, in the partition with this position.
    Stuck { at: u64 },
    /// An operator acts on an item of that list.
    Mend { key: Bytes, stamp: Stamp, how: Mend },
}

/// The error of an effect's function, or the message that it has returned, if any.
pub type Outcome = Result<Option<(Address, Letter)>, String>;

/// What an operator does with something that is stuck.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mend {
    /// It is tried now, with a new count of attempts.
    Retry,
    /// It is dropped.
    Discard,
}

/// The reply to a command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The method's reply.
    Returned(Bytes),
    /// The messages up to `upto` are handled. Of those in this command, so many have run, and so many have returned an `Err`.
    Delivered {
        upto: Stamp,
        ran: u32,
        refused: u32,
        error: Option<(Stamp, EntityError)>,
    },
    /// The messages were read before the receiver's floor or its era, and must be read again.
    Stale {
        floor: Stamp,
        era: u64,
    },
    /// The stamp of the change, and how each chore has ended.
    Chores(Stamp, Vec<Ended>),
    /// The timer that was due at this time has run, and has perhaps returned an `Err`.
    Fired {
        due: Wall,
        is_refused: bool,
    },
    /// The effect is this node's to run.
    Claimed(Letter),
    /// The job has failed, and has a later time or is parked.
    PutOff {
        error: String,
        is_parked: bool,
    },
    /// The job is not due by the proposer's clock.
    Early,
    /// Nothing is left to do.
    Done,
    Peeked(Peeked),
    Versions(BTreeMap<String, u16>),
    Shown(Box<Shown>),
    Stuck(Vec<Stuck>),
    /// Whether the item was still stuck.
    Mended(bool),
}

impl Command {
    /// The command of a client's call.
    pub fn of_call(
        AnyCall { to, letter, is_read, request_id }: AnyCall,
        agreed: u16,
    ) -> Result<Self, EntityError> {
        Ok(Self::Call { to, letter: letter?, is_read, request_id, agreed })
    }

    pub(crate) fn position(&self) -> Key {
        match self {
            Self::Call { to: entity, .. }
            | Self::Deliver { pair: Pair { to: entity, .. }, .. }
            | Self::Fire { job: JobKey { of: entity, .. }, .. }
            | Self::Claim { job: JobKey { of: entity, .. }, .. }
            | Self::Finish { of: entity, .. }
            | Self::Show(entity) => entity.position(),
            Self::Chores(all) => {
                all.first().map_or(Key::at(0), |(key, it)| it.place(ChannelKey(key)))
            }
            Self::Peek(Peek { at, .. }) | Self::Stuck { at } => Key::at(*at),
            Self::Versions(_) => keys::position(keys::VERSIONS),
            Self::Mend { key, .. } => keys::position(key),
        }
    }
}
