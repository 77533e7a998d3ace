//! Writes the frequent messages. The numbers are those of `peer.proto`.

use bytes::Bytes;
use peer_ring_core::change::{
    Batch, ChangeRequest, Previous, ReadVote, Receipt, Relayed, Slot, Step, Ticket,
};
use peer_ring_core::peer::{Body, Entry, Execute, GivenStamp, Message, Request, Response};

use super::fields::{Fields, Sink, Writer};
use crate::version::WireVersion;
use crate::wire;

/// A message that is written directly.
pub(crate) struct Direct<'m> {
    message: &'m Message,
    size: usize,
}

impl<'m> Direct<'m> {
    /// `None` if `message` is of another kind, or `version` leaves some of it out.
    #[inline]
    pub fn of(message: &'m Message, version: WireVersion) -> Option<Self> {
        let is_frequent = match &message.body {
            Body::Request { request: Request::Execute(_) | Request::Forward { .. }, .. } => true,
            Body::Request { request: Request::Change(change), .. } => matches!(
                change.step,
                Step::Propose { previous: Previous::Slot(_), .. } | Step::Decide(_)
            ),
            Body::Response { response, .. } => matches!(
                response,
                Response::Executed { .. } | Response::Applied | Response::Forwarded(Ok(_))
            ),
            _ => false,
        };
        (is_frequent && version >= WireVersion::V4).then(|| Self { message, size: message.size() })
    }

    /// Its encoded length.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Fills `slot`, which has that length.
    pub fn write(&self, slot: &mut [u8]) {
        self.message.write(&mut Writer(slot));
    }
}

impl Fields for Message {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        to.varint(1, self.epoch.0);
        match &self.body {
            Body::Request { id, request } => {
                to.varint(2, id.0);
                match request {
                    Request::Execute(execute) => to.message(3, execute),
                    Request::Change(change) => to.message(13, change),
                    forward => to.message(8, &Forward(forward)),
                }
            }
            Body::Response { id, response } => {
                to.varint(2, id.0);
                match response {
                    Response::Executed { reply, seen, vote } => {
                        to.message(4, &Executed { reply, seen, vote });
                    }
                    Response::Forwarded(Ok(reply)) => to.message(9, &Forwarded(reply)),
                    _ => to.message(6, &Applied),
                }
            }
            _ => unreachable!("only requests and responses are frequent"),
        }
    }
}

struct Forward<'m>(&'m Request);
struct Forwarded<'m>(&'m Bytes);
struct Applied;

struct Executed<'m> {
    reply: &'m Bytes,
    seen: &'m Bytes,
    vote: &'m ReadVote,
}

struct Propose<'m> {
    slot: &'m Slot,
    previous: &'m Slot,
    batch: &'m Batch,
}

impl Fields for Execute {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { partition, app, command, stamp, wants_seen, register } = self;
        to.varint(1, partition.0);
        to.fixed32(2, app.0);
        to.bytes(3, command);
        to.optional_fixed64(4, stamp.map(|it| it.stamp.0));
        to.fixed64(5, stamp.map_or(0, |it| it.node.0));
        to.varint(6, *wants_seen);
        to.varint(7, stamp.map_or(0, |it| it.epoch.0));
        to.varint(8, register.unwrap_or_default());
    }
}

impl Fields for Executed<'_> {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        to.bytes(1, self.reply);
        to.bytes(2, self.seen);
        to.optional_message(3, Some(self.vote).filter(|it| **it != ReadVote::default()));
    }
}

impl Fields for ReadVote {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { slot, horizon, is_undecided } = self;
        to.message(1, slot);
        to.optional_message(2, Some(horizon).filter(|it| **it != Slot::default()));
        to.varint(3, *is_undecided);
    }
}

impl Fields for Applied {
    #[inline]
    fn write(&self, _: &mut impl Sink) {}
}

impl Fields for Forward<'_> {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Request::Forward {
            app,
            key,
            plan,
            command,
            timeout_ms,
            until,
            stamp,
            namespace,
            change,
        } = self.0
        else {
            unreachable!("no other request is frequent");
        };
        to.fixed32(1, app.0);
        to.fixed64(2, key.position());
        to.message(3, &wire::Plan::from(*plan));
        to.bytes(4, command);
        to.varint(5, *timeout_ms);
        to.varint(6, until.map_or(0, |it| it.0));
        to.optional_message(7, stamp.as_ref());
        to.optional_fixed64(8, namespace.map(|it| it.0));
        to.optional_message(9, change.as_deref());
    }
}

impl Fields for wire::Plan {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { kind, n, need, need_count, reconcile } = *self;
        to.varint(1, kind.cast_unsigned());
        to.varint(2, n);
        to.varint(3, need.cast_unsigned());
        to.varint(4, need_count);
        to.varint(5, reconcile.cast_unsigned());
    }
}

impl Fields for GivenStamp {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { version, is_second } = self;
        to.fixed64(1, version.stamp.0);
        to.fixed64(2, version.node.0);
        to.varint(3, version.epoch.0);
        to.varint(4, *is_second);
    }
}

impl Fields for Relayed {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { ticket, detours } = self;
        to.optional_message(1, ticket.as_ref());
        to.varint(2, *detours);
    }
}

impl Fields for Forwarded<'_> {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        to.optional_bytes(1, Some(self.0));
    }
}

impl Fields for ChangeRequest {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { partition, n, step } = self;
        to.varint(1, partition.0);
        to.varint(2, *n);
        match step {
            Step::Propose { slot, previous: Previous::Slot(previous), batch } => {
                to.message(5, &Propose { slot, previous, batch });
            }
            Step::Decide(slot) => to.message(6, slot),
            _ => unreachable!("no other step is frequent"),
        }
    }
}

impl Fields for Propose<'_> {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        to.message(1, self.slot);
        to.varint(2, self.previous.number);
        to.message(4, self.batch);
    }
}

impl Fields for Slot {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        to.varint(1, self.ballot.0);
        to.varint(2, self.number);
    }
}

impl Fields for Batch {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { writes, receipts, latest } = self;
        writes.iter().for_each(|entry| to.message(1, entry));
        receipts.iter().for_each(|receipt| to.message(2, receipt));
        to.fixed64(3, latest.0);
    }
}

impl Fields for Entry {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let freshness = self.record.freshness;
        to.bytes(1, &self.key);
        to.optional_bytes(2, self.record.value.as_deref());
        to.fixed64(3, freshness.version.stamp.0);
        to.fixed64(4, freshness.version.node.0);
        to.fixed64(5, freshness.touched.0);
        to.varint(6, freshness.expires);
        to.varint(7, freshness.version.epoch.0);
    }
}

impl Fields for Receipt {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { ticket, reply, keep_ms } = self;
        to.message(1, ticket);
        to.optional_bytes(2, reply.as_deref());
        to.varint(3, *keep_ms);
    }
}

impl Fields for Ticket {
    #[inline]
    fn write(&self, to: &mut impl Sink) {
        let Self { origin, number, floor } = *self;
        to.fixed64(1, origin.0);
        to.varint(2, number);
        to.varint(3, floor);
    }
}
