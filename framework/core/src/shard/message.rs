//! A shard's settings, inputs and outputs.

use std::time::Duration;

use bytes::Bytes;

use crate::app::AppPanic;
use crate::app::Apps;
use crate::coordinator::{self, Ask};
use crate::entry::Entry;
use crate::failure::Failure;
use crate::handoff::transfer;
use crate::id::{AppId, CallerId, NodeId, PartitionId, RequestId, Seat};
use crate::key::Partitions;
use crate::peer::{Lane, Message};
use crate::reconfiguration::node_status::Report;
use crate::replica::Loss;
use crate::shard::batch::RepartitionBatch;
use crate::storage::{self, Durability};
use crate::view::View;

/// The longest that a [`ShardOut::SendSoon`] waits for another message.
pub const SEND_SOON_WITHIN: Duration = Duration::from_millis(2);

/// A shard's settings.
pub struct ShardSettings {
    /// The node's seat.
    pub seat: Seat,
    /// The identity of the node's data.
    pub node: NodeId,
    /// The identity of this run of the node. Its requests and writes carry it.
    pub run: NodeId,
    /// Which of the node's shards this is.
    pub index: u8,
    /// How many shards the node has.
    pub shards: u8,
    /// How many partitions its disk has: the number that the cluster was founded with, if the node
    /// knows a ring. Otherwise any number will do.
    pub partitions: Partitions,
    /// The coordinator's bounds.
    pub coordinator: coordinator::Settings,
    /// When records count as persisted; `None` if they are only in memory.
    pub durability: Option<Durability>,
    /// Maximum bytes of values in memory across all shards of the node, if records are persisted.
    /// `None` turns eviction off.
    pub cache_bytes_max: Option<u64>,
    /// The transfer limits.
    pub transfers: transfer::Settings,
    /// The apps that run here.
    pub apps: Apps,
}

/// A shard's inputs.
#[derive(Debug)]
pub enum ShardIn {
    /// The ring or the peers' health has changed.
    View(View),
    /// A caller on this node submits a command.
    Ask {
        /// The caller to reply to.
        caller: CallerId,
        /// The command.
        ask: Ask,
    },
    /// A caller on this node has stopped waiting.
    Abandon(CallerId),
    /// A peer's message for this shard.
    Peer {
        /// Which peer.
        from: Seat,
        /// The message.
        message: Message,
    },
    /// A request to a peer will not be answered.
    Undelivered {
        /// Which peer.
        to: Seat,
        /// The request's id.
        id: RequestId,
        /// Whether the request may still have reached the peer.
        may_have_arrived: bool,
    },
    /// A link to a peer broke: requests sent over it will not be answered.
    LinkLost {
        /// Which peer.
        seat: Seat,
        /// Which of the links to it.
        lane: Lane,
    },
    /// An operator asks the owners of this partition, or of all, to compare their records now.
    Repair(Option<PartitionId>),
    /// From now on the records of this shard may take so many bytes of memory.
    MemoryLimit(u64),
    /// From now on the coordinator has these limits.
    RequestLimits(coordinator::Settings),
    /// From now on each kind of transfer may take so many bytes in a second.
    TransferRate(u64),
    /// The node is about to stop, so app ticks end.
    Stopping,
    /// The [`ShardOut::Persist`] with this number and all earlier ones have completed.
    Persisted(u64),
    /// The result of a [`ShardOut::Load`].
    Loaded(storage::Loaded),
    /// Another shard of this node has sent a [`ShardOut::Parcel`].
    Parcel(Box<RepartitionBatch>),
}

/// A shard's outputs.
#[derive(Debug)]
pub enum ShardOut {
    /// Send a message to a peer. If that is this node, deliver it as one of a peer.
    ///
    /// A request that does not get there must come back as [`ShardIn::Undelivered`]; a response
    /// may be lost.
    Send {
        /// Which peer.
        to: Seat,
        /// The message.
        message: Message,
    },
    /// As [`ShardOut::Send`], but the message may wait for the next one to that peer, or for
    /// [`SEND_SOON_WITHIN`]. The order on the link is kept.
    SendSoon {
        /// Which peer.
        to: Seat,
        /// The message.
        message: Message,
    },
    /// Send a report to this node's control actor, as [`crate::wiring::ControlIn::Shard`].
    Report(Report),
    /// Log that an app panicked.
    AppPanicked(AppPanic),
    /// Log and count that an app's tick has failed in one partition.
    TickFailed {
        /// The app's name.
        app: &'static str,
        /// The cause.
        failure: Failure,
    },
    /// A replica has found that it runs on an earlier state of its disk, and recovers.
    RolledBack(PartitionId),
    /// A new generation has cost a replica records.
    Lost(PartitionId, Loss),
    /// Show [announced](crate::app::App::ANNOUNCED) records to their app's listener, if it has one.
    Announce {
        /// Their app.
        app: AppId,
        /// Table keys and records.
        records: Vec<Entry>,
    },
    /// Persist these changes, then send [`ShardIn::Persisted`].
    Persist(storage::Order),
    /// Read evicted values, then send [`ShardIn::Loaded`], even if the read fails.
    Load(storage::Load),
    /// Give this to another shard of this node, once all earlier orders to persist are queued. Batches
    /// must not be lost.
    Parcel {
        /// Which shard.
        to: u8,
        /// Its share of this shard's records.
        parcel: Box<RepartitionBatch>,
    },
    /// Answer a caller.
    Reply {
        /// Which caller.
        caller: CallerId,
        /// The app's reply, or why there is none.
        result: Result<Bytes, Failure>,
        /// How many acknowledgements of a sloppy write were hints.
        hints: u8,
    },
}
