//! The receiving half of a link: frames in, inputs for the actors out.
//!
//! The links' sockets belong to the first shard's thread. So that shard's host polls them itself, and takes its own messages
//! directly. The other actors get theirs by mail, once for each poll.

use std::task::{Context, Poll, ready};

use actix::MailboxError;
use actix::prelude::SendError;
use futures::channel::oneshot;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use peer_ring_core::id::{ActorId, AppId, Seat};
use peer_ring_core::key::Partitions;
use peer_ring_core::peer::{Body, Message};
use peer_ring_core::wiring::{ControlIn, ShardIn, actor_of};
use peer_ring_proto::{Frame, RawFrame, Reassembler, WireError, WireLimits, WireVersion, decode};
use thiserror::Error;
use tonic::{Code, Status};

use crate::host::actor_host::{Attach, Feed, FeedState, Inputs};
use crate::links::outbound::for_stored_keys;
use crate::links::{Inbound, Links};
use crate::trace;

/// A link lets the others be read after frames of this many bytes.
const SHARE_BYTES: usize = 64 * 1024;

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

/// Has the frames read and their messages delivered, until the link ends or the future is dropped.
pub(super) async fn pump(
    links: &Links,
    from: Seat,
    version: WireVersion,
    frames: Inbound,
) -> LinkEnd {
    let (limits, (waiter, end)) = (for_stored_keys(&links.0.limits), oneshot::channel());
    let reader = LinkReader {
        links: links.clone(),
        from,
        version,
        limits,
        shards: u8::try_from(links.0.shards.len()).expect("at most 254 shards"),
        partitions: links.routing().partitions(),
        frames,
        reassembler: Reassembler::new(&limits),
        mail: links.0.shards.iter().map(|_| Vec::new()).collect(),
        tracing: AppId::of(trace::SERVICE),
        follows_cast: false,
        deliveries: Vec::new(),
        end: None,
        waiter: Some(waiter),
    };
    // It follows the news of this link in the mailbox.
    links.0.shards[0].do_send(Attach(Box::new(reader)));
    end.await.unwrap_or(LinkEnd::Stopping)
}

/// A link, as a feed of the first shard.
struct LinkReader {
    links: Links,
    from: Seat,
    version: WireVersion,
    limits: WireLimits,
    shards: u8,
    /// As of the frame in hand.
    partitions: Partitions,
    frames: Inbound,
    reassembler: Reassembler,
    /// The inputs that go to each shard by mail, until the end of the poll.
    mail: Vec<Vec<ShardIn>>,
    /// The service whose casts announce traced requests.
    tracing: AppId,
    /// Whether this poll has had such a cast. It reaches the shards by mail, and no request may overtake it.
    follows_cast: bool,
    /// Mail that follows such a cast, or found its mailbox full. Reading pauses until it is taken.
    deliveries: Vec<BoxFuture<'static, Result<(), MailboxError>>>,
    /// It is told after the last delivery, so that no message follows the news of the link's loss.
    end: Option<LinkEnd>,
    waiter: Option<oneshot::Sender<LinkEnd>>,
}

impl Feed<ShardIn> for LinkReader {
    fn poll_inputs(
        &mut self,
        context: &mut Context<'_>,
        inputs: &mut Vec<ShardIn>,
    ) -> Poll<FeedState> {
        if self.waiter.as_mut().is_none_or(|waiter| waiter.poll_canceled(context).is_ready()) {
            return Poll::Ready(FeedState::Ended);
        }
        while let Some(delivery) = self.deliveries.last_mut() {
            if ready!(delivery.poll_unpin(context)).is_err() {
                self.end = Some(LinkEnd::Stopping);
            }
            self.deliveries.pop();
        }
        if let Some(end) = self.end.take() {
            let _ = self.waiter.take().map(|waiter| waiter.send(end));
            return Poll::Ready(FeedState::Ended);
        }
        let read = self.poll_share(context, inputs).map(|outcome| {
            if let Err(end) = outcome {
                self.end = Some(end);
            }
        });
        self.send_mail();
        match read.is_pending() && self.deliveries.is_empty() && self.end.is_none() {
            true => Poll::Pending,
            false => Poll::Ready(FeedState::HasMore),
        }
    }
}

impl LinkReader {
    /// Reads frames until the link has had its share.
    fn poll_share(
        &mut self,
        context: &mut Context<'_>,
        inputs: &mut Vec<ShardIn>,
    ) -> Poll<Result<(), LinkEnd>> {
        let mut read_bytes = 0;
        while read_bytes < SHARE_BYTES {
            let raw = ready!(self.frames.poll_next_unpin(context)).ok_or(LinkEnd::Closed)??;
            read_bytes += raw.0.len();
            self.unpack(&raw, inputs)?;
        }
        Poll::Ready(Ok(()))
    }

    fn unpack(&mut self, raw: &RawFrame, inputs: &mut Vec<ShardIn>) -> Result<(), LinkEnd> {
        let (version, limits) = (self.version, self.limits);
        self.partitions = self.links.routing().partitions();
        match Frame::unpack(
            raw,
            version,
            &limits,
            #[inline(always)]
            |message| self.route(message, inputs),
        )? {
            None => {}
            Some(Frame::Chunk(chunk)) => {
                if let Some(bytes) = self.reassembler.push(chunk)? {
                    self.route(decode(bytes, &limits)?, inputs);
                }
            }
            Some(_) => return Err(LinkEnd::OutOfTurn),
        }
        Ok(())
    }

    #[inline(always)]
    fn route(&mut self, message: Message, inputs: &mut Vec<ShardIn>) {
        let inputs = match actor_of(&message, self.partitions, self.shards) {
            ActorId::Shard(0) if !self.follows_cast => inputs,
            ActorId::Shard(index) => &mut self.mail[usize::from(index)],
            ActorId::Control => return self.tell_control(message),
        };
        inputs.push(ShardIn::Peer { from: self.from, message });
    }

    /// Delivers a message that is for no shard.
    #[inline(never)]
    fn tell_control(&mut self, message: Message) {
        if let Body::Cast { service, payload } = message.body {
            self.follows_cast |= service == self.tracing;
            return self.links.listeners().take_cast(service, self.from, payload);
        }
        // Dropping probes and similar messages at a full mailbox is like losing them in transit.
        let inputs = Inputs(vec![ControlIn::Peer { from: self.from, message }]);
        if let Err(SendError::Closed(_)) = self.links.control().try_send(inputs) {
            self.end = Some(LinkEnd::Stopping);
        }
    }

    fn send_mail(&mut self) {
        if std::mem::take(&mut self.follows_cast) {
            let inputs = Inputs(std::mem::take(&mut self.mail[0]));
            self.deliveries.push(self.links.0.shards[0].send(inputs).boxed());
        }
        let all = self.links.0.shards.iter().zip(&mut self.mail);
        for (shard, mail) in all.filter(|(_, mail)| !mail.is_empty()) {
            let next = Vec::with_capacity(mail.len());
            match shard.try_send(Inputs(std::mem::replace(mail, next))) {
                Ok(()) => {}
                Err(SendError::Full(inputs)) => self.deliveries.push(shard.send(inputs).boxed()),
                Err(SendError::Closed(_)) => self.end = Some(LinkEnd::Stopping),
            }
        }
    }
}
