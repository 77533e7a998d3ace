//! The receiving half of a link: frames in, inputs for the actors out.

use actix::Addr;
use actix::prelude::SendError;
use futures::StreamExt;
use peer_ring_core::id::{ActorId, Seat};
use peer_ring_core::peer::{Body, Message};
use peer_ring_core::wiring::{ControlIn, ShardIn, actor_of};
use peer_ring_proto::{Frame, RawFrame, Reassembler, WireError, WireLimits, WireVersion, decode};
use thiserror::Error;
use tonic::{Code, Status};

use crate::host::actor_host::Inputs;
use crate::host::shard_port::ShardHost;
use crate::links::outbound::for_stored_keys;
use crate::links::{Inbound, Links};

/// Why a link ended.
#[derive(Debug, Error)]
pub(super) enum LinkEnd {
    /// The peer closed it.
    #[error("closed by the peer")]
    Closed,
    /// The transport failed.
    #[error("{}", in_words(.0))]
    Transport(#[from] Status),
    /// The peer sent invalid data.
    #[error("the peer sent {0}")]
    Wire(#[from] WireError),
    /// The peer sent a frame of the handshake again.
    #[error("the peer sent hello or goodbye in the middle of a link")]
    OutOfTurn,
    /// This node's actors are gone.
    #[error("this node stops")]
    Stopping,
    /// This node now dials the peer at another address, or no longer dials it.
    #[error("given up by this node")]
    GivenUp,
}

impl LinkEnd {
    /// Whether bytes were corrupted in transit.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Wire(error) => error.is_damage(),
            Self::Transport(status) => status.code() == Code::DataLoss,
            Self::Closed | Self::OutOfTurn | Self::Stopping | Self::GivenUp => false,
        }
    }
}

/// Describes a transport failure. When a peer's process exits, its stream just breaks off.
fn in_words(status: &Status) -> &str {
    match status.message() {
        broken if broken.starts_with("h2 protocol error") => "the connection broke",
        other => other,
    }
}

/// Reads frames and delivers their messages until the link ends.
pub(super) async fn pump(
    links: &Links,
    from: Seat,
    version: WireVersion,
    frames: &mut Inbound,
) -> LinkEnd {
    let limits = for_stored_keys(&links.0.limits);
    let mut reassembler = Reassembler::new(&limits);
    let mut inputs: Vec<_> = links.0.shards.iter().map(|_| Vec::new()).collect();
    loop {
        let raw = match frames.next().await {
            Some(Ok(raw)) => raw,
            None => return LinkEnd::Closed,
            Some(Err(status)) => return LinkEnd::Transport(status),
        };
        let messages = match unpack(&limits, raw, version, &mut reassembler) {
            Ok(messages) => messages,
            Err(end) => return end,
        };
        if hand_over(links, from, messages, &mut inputs).await.is_err() {
            return LinkEnd::Stopping;
        }
    }
}

fn unpack(
    limits: &WireLimits,
    raw: RawFrame,
    version: WireVersion,
    reassembler: &mut Reassembler,
) -> Result<Vec<Message>, LinkEnd> {
    match Frame::decode(raw, version, limits)? {
        Frame::Batch(messages) => Ok(messages),
        Frame::Chunk(chunk) => match reassembler.push(chunk)? {
            Some(bytes) => Ok(vec![decode(bytes, limits)?]),
            None => Ok(Vec::new()),
        },
        Frame::Hello(_) | Frame::Welcome(_) | Frame::Goodbye(_) => Err(LinkEnd::OutOfTurn),
    }
}

/// The actor is gone.
struct ActorGone;

/// `inputs` has an empty list for each shard, before and after.
async fn hand_over(
    links: &Links,
    from: Seat,
    messages: Vec<Message>,
    inputs: &mut [Vec<ShardIn>],
) -> Result<(), ActorGone> {
    let shards = &links.0.shards;
    let count = u8::try_from(shards.len()).expect("at most 254 shards");
    let share = messages.len().div_ceil(shards.len());
    let partitions = links.routing().partitions();
    for message in messages {
        if let Body::Cast { service, payload } = message.body {
            links.listeners().take_cast(service, from, payload);
            continue;
        }
        match actor_of(&message, partitions, count) {
            ActorId::Shard(index) => {
                let inputs = &mut inputs[usize::from(index)];
                if inputs.is_empty() {
                    inputs.reserve_exact(share);
                }
                inputs.push(ShardIn::Peer { from, message });
            }
            ActorId::Control => {
                let input = ControlIn::Peer { from, message };
                // Dropping probes and similar messages at a full mailbox is like losing them in
                // transit.
                if let Err(SendError::Closed(_)) = links.control().try_send(Inputs(vec![input])) {
                    return Err(ActorGone);
                }
            }
        }
    }
    for (shard, inputs) in shards.iter().zip(inputs) {
        if !inputs.is_empty() {
            give(shard, std::mem::take(inputs)).await?;
        }
    }
    Ok(())
}

/// Delivers inputs to a shard. Reading from the link pauses while the mailbox is full.
async fn give(shard: &Addr<ShardHost>, inputs: Vec<ShardIn>) -> Result<(), ActorGone> {
    match shard.try_send(Inputs(inputs)) {
        Ok(()) => Ok(()),
        Err(SendError::Closed(_)) => Err(ActorGone),
        Err(SendError::Full(inputs)) => shard.send(inputs).await.map_err(|_| ActorGone),
    }
}
