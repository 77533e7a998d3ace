//! Reads the frequent messages. The numbers are those of `peer.proto`, and the values pass the usual checks.

use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::change::{Batch, ChangeRequest, Previous, Receipt, Slot, Step};
use peer_ring_core::id::{Epoch, RequestId};
use peer_ring_core::peer::{Body, Entry, Execute, Message, Request, Response};

use super::fields::Reader;
use crate::message::change::{count, from_slot, latest_stamp};
use crate::message::request::partition;
use crate::wire;

/// The message in `bytes`; `None` if it is of another kind or form, or invalid.
#[inline]
pub(in crate::message) fn read(bytes: &Bytes) -> Option<Message> {
    Reader::all(bytes, |from| {
        let (epoch, id) = (Epoch(from.varint(1)), RequestId(from.varint(2)));
        let request = |request| Body::Request { id, request };
        let response = |response| Body::Response { id, response };
        let body = match from.next_number()? {
            3 => request(Request::Execute(from.message(3, execute)?)),
            4 => response(from.message(4, executed)?.into()),
            6 => response(from.message(6, |_| Some(Response::Applied))?),
            8 => request(from.message(8, forward)?.try_into().ok()?),
            9 => response(Response::Forwarded(Ok(from.message(9, |it| it.bytes(1))?))),
            13 => request(Request::Change(from.message(13, change)?)),
            _ => return None,
        };
        Some(Message { epoch, body })
    })
}

fn execute(from: &mut Reader<'_>) -> Option<Execute> {
    let execute = wire::Execute {
        partition: from.varint(1),
        app: from.fixed32(2),
        command: from.bytes(3).unwrap_or_default(),
        stamp: from.fixed64(4),
        stamp_node: from.fixed64(5).unwrap_or(0),
        wants_seen: from.flag(6),
        stamp_epoch: from.varint(7),
        register: from.varint(8),
    };
    execute.try_into().ok()
}

fn executed(from: &mut Reader<'_>) -> Option<wire::Executed> {
    Some(wire::Executed {
        reply: from.bytes(1).unwrap_or_default(),
        seen: from.bytes(2).unwrap_or_default(),
        vote: from.message(3, |from| {
            let (slot, horizon) = (from.message(1, slot), from.message(2, slot));
            Some(wire::ReadVote { slot, horizon, is_undecided: from.flag(3) })
        }),
    })
}

fn forward(from: &mut Reader<'_>) -> Option<wire::Forward> {
    Some(wire::Forward {
        app: from.fixed32(1),
        key: from.fixed64(2).unwrap_or(0),
        plan: from.message(3, plan),
        command: from.bytes(4).unwrap_or_default(),
        timeout_ms: from.varint(5),
        until: from.varint(6),
        stamp: from.message(7, given_stamp),
        namespace: from.fixed64(8),
        change: from.message(9, |from| {
            Some(wire::Relayed { ticket: from.message(1, ticket), detours: from.varint(2) }.into())
        }),
    })
}

fn plan(from: &mut Reader<'_>) -> Option<wire::Plan> {
    Some(wire::Plan {
        kind: from.varint(1),
        n: from.varint(2),
        need: from.varint(3),
        need_count: from.varint(4),
        reconcile: from.varint(5),
    })
}

fn given_stamp(from: &mut Reader<'_>) -> Option<wire::GivenStamp> {
    Some(wire::GivenStamp {
        stamp: from.fixed64(1).unwrap_or(0),
        stamp_node: from.fixed64(2).unwrap_or(0),
        epoch: from.varint(3),
        is_second: from.flag(4),
    })
}

fn change(from: &mut Reader<'_>) -> Option<ChangeRequest> {
    let (partition, n) = (partition(from.varint(1)).ok()?, count(from.varint(2)).ok()?);
    let step = match from.next_number()? {
        5 => from.message(5, propose)?,
        _ => Step::Decide(from_slot(Some(from.message(6, slot)?))),
    };
    Some(ChangeRequest { partition, n, step })
}

fn propose(from: &mut Reader<'_>) -> Option<Step> {
    let slot = from_slot(from.message(1, slot));
    let previous = Previous::Slot(Slot { number: from.varint(2), ..slot });
    Some(Step::Propose { slot, previous, batch: Arc::new(from.message(4, batch)?) })
}

fn slot(from: &mut Reader<'_>) -> Option<wire::Slot> {
    Some(wire::Slot { ballot: from.varint(1), number: from.varint(2) })
}

fn batch(from: &mut Reader<'_>) -> Option<Batch> {
    Some(Batch {
        writes: from.repeated(1, entry),
        receipts: from.repeated(2, receipt),
        latest: latest_stamp(from.fixed64(3).unwrap_or(0)).ok()?,
    })
}

fn entry(from: &mut Reader<'_>) -> Option<Entry> {
    let entry = wire::Entry {
        key: from.bytes(1).unwrap_or_default(),
        value: from.bytes(2),
        stamp: from.fixed64(3).unwrap_or(0),
        stamp_node: from.fixed64(4).unwrap_or(0),
        touched: from.fixed64(5).unwrap_or(0),
        expires: from.varint(6),
        epoch: from.varint(7),
    };
    Some(entry.into())
}

fn receipt(from: &mut Reader<'_>) -> Option<Receipt> {
    let ticket = from.message(1, ticket)?.into();
    Some(Receipt { ticket, reply: from.bytes(2), keep_ms: from.varint(3) })
}

fn ticket(from: &mut Reader<'_>) -> Option<wire::Ticket> {
    let origin = from.fixed64(1).unwrap_or(0);
    Some(wire::Ticket { origin, number: from.varint(2), floor: from.varint(3) })
}
