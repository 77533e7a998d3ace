//! Writes compact messages.

use bytes::Bytes;
use peer_ring_core::change::{
    Batch, ChangeRequest, Previous, Query, QueryAnswer, QueryAnswers, QueryResult, ReadVote,
    Receipt, Relayed, Slot, Step, Ticket,
};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, RequestId};
use peer_ring_core::peer::{Body, Entry, Execute, Message, Request, Response};
use peer_ring_core::record::{Freshness, Version};

use super::{DECLINED, Kind, PROMISED, RAN};
use crate::wire;

/// A message that has a compact form.
pub(crate) struct Compact<'m> {
    message: &'m Message,
    size: usize,
}

impl<'m> Compact<'m> {
    /// `None` if `message` is of another kind.
    #[inline(always)]
    pub fn of(message: &'m Message) -> Option<Self> {
        let mut size = 0;
        write(message, &mut size)?;
        Some(Self { message, size })
    }

    /// Its encoded length.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Fills `slot`, which has that length.
    #[inline]
    pub fn write(&self, mut slot: &mut [u8]) {
        write(self.message, &mut slot);
    }
}

/// Takes bytes, or counts them.
trait Sink: Sized {
    fn put(&mut self, bytes: &[u8]) -> &mut Self;

    /// As `put`, without a call to copy them.
    #[inline(always)]
    fn fixed<const N: usize>(&mut self, bytes: [u8; N]) -> &mut Self {
        self.put(&bytes)
    }

    #[inline(always)]
    fn byte(&mut self, number: impl Into<u8>) -> &mut Self {
        self.fixed([number.into()])
    }

    #[inline(always)]
    fn long(&mut self, number: u64) -> &mut Self {
        self.fixed(number.to_le_bytes())
    }

    #[inline(always)]
    fn count(&mut self, count: usize) -> &mut Self {
        self.fixed(u32::try_from(count).unwrap_or(u32::MAX).to_le_bytes())
    }

    #[inline(always)]
    fn payload(&mut self, bytes: &[u8]) -> &mut Self {
        self.count(bytes.len()).put(bytes)
    }

    /// Whether there is one, and then what `write` makes of it.
    #[inline(always)]
    fn optional<T>(
        &mut self,
        value: Option<T>,
        write: impl FnOnce(&mut Self, T) -> &mut Self,
    ) -> &mut Self {
        match value {
            Some(value) => write(self.byte(true), value),
            None => self.byte(false),
        }
    }

    #[inline(always)]
    fn optional_payload(&mut self, bytes: Option<&[u8]>) -> &mut Self {
        match bytes {
            Some(bytes) => self.byte(true).payload(bytes),
            None => self.byte(false),
        }
    }

    #[inline(always)]
    fn head(&mut self, kind: u8, (epoch, id): (Epoch, RequestId)) -> &mut Self {
        self.byte(kind).long(epoch.0).long(id.0)
    }

    #[inline(always)]
    fn slot(&mut self, slot: Slot) -> &mut Self {
        self.long(slot.ballot.0).long(slot.number)
    }

    #[inline(always)]
    fn version(&mut self, Version { epoch, stamp, node }: Version) -> &mut Self {
        self.long(epoch.0).long(stamp.0).long(node.0)
    }

    #[inline(always)]
    fn ticket(&mut self, Ticket { origin, number, floor }: Ticket) -> &mut Self {
        self.long(origin.0).long(number).long(floor)
    }
}

impl Sink for usize {
    #[inline(always)]
    fn put(&mut self, bytes: &[u8]) -> &mut Self {
        *self += bytes.len();
        self
    }
}

impl Sink for &mut [u8] {
    #[inline(always)]
    fn put(&mut self, bytes: &[u8]) -> &mut Self {
        self.split_off_mut(..bytes.len()).expect("its room was measured").copy_from_slice(bytes);
        self
    }

    #[inline(always)]
    fn fixed<const N: usize>(&mut self, bytes: [u8; N]) -> &mut Self {
        let (first, rest) =
            std::mem::take(self).split_first_chunk_mut().expect("its room was measured");
        (*first, *self) = (bytes, rest);
        self
    }
}

impl Sink for Vec<u8> {
    fn put(&mut self, bytes: &[u8]) -> &mut Self {
        self.extend_from_slice(bytes);
        self
    }
}

/// `None` if the message has no compact form.
#[inline(always)]
fn write<S: Sink>(Message { epoch, body }: &Message, to: &mut S) -> Option<()> {
    let (Body::Request { id, .. } | Body::Response { id, .. }) = body else { return None };
    let head = (*epoch, *id);
    match body {
        Body::Request {
            request: Request::Change(ChangeRequest { partition, n, step }), ..
        } => {
            to.head(if let Step::Decide(_) = step { Kind::DECIDE } else { Kind::PROPOSE }, head);
            to.fixed(partition.0.to_le_bytes()).byte(*n);
            match step {
                Step::Decide(slot) => _ = to.slot(*slot),
                Step::Propose { slot, previous: Previous::Slot(previous), batch } => {
                    proposal(to.slot(*slot).long(previous.number), batch, &[]);
                }
                Step::Splice { slot, previous, batch } => {
                    proposal(to.slot(*slot).long(previous.number), &batch.rest, &batch.splices);
                }
                Step::Propose { .. } | Step::Prepare(_) | Step::Check(_) => return None,
            }
        }
        Body::Request {
            request:
                Request::Forward {
                    app,
                    key,
                    plan,
                    command,
                    timeout_ms,
                    until,
                    stamp,
                    namespace,
                    change,
                },
            ..
        } => {
            to.head(Kind::FORWARD, head);
            let wire::Plan { kind, n, need, need_count, reconcile } = (*plan).into();
            let plan = [kind as u8, n as u8, need as u8, need_count as u8, reconcile as u8];
            to.fixed(app.0.to_le_bytes()).long(key.position()).fixed(plan);
            to.fixed(timeout_ms.to_le_bytes()).optional(*until, |to, it| to.long(it.0));
            to.optional(*stamp, |to, it| to.version(it.version).byte(it.is_second));
            to.optional(*namespace, |to, it| to.long(it.0));
            to.byte(change.is_some());
            if let Some(Relayed { ticket, detours }) = change.as_deref() {
                to.optional(*ticket, |to, it| to.ticket(it)).byte(*detours);
            }
            to.payload(command);
        }
        Body::Request { request: Request::Execute(execute), .. } => {
            let Execute { partition, app, command, stamp, wants_seen, register } = execute;
            to.head(Kind::EXECUTE, head);
            to.fixed(partition.0.to_le_bytes()).fixed(app.0.to_le_bytes()).byte(*wants_seen);
            to.optional(*stamp, S::version).optional(*register, S::byte).payload(command);
        }
        Body::Request { request: Request::Query(list), .. } => {
            to.head(Kind::QUERY, head);
            queries(to, list);
        }
        Body::Response { response: Response::Applied, .. } => _ = to.head(Kind::APPLIED, head),
        Body::Response { response: Response::Forwarded(Ok(reply)), .. } => {
            to.head(Kind::FORWARDED, head);
            to.payload(reply);
        }
        Body::Response { response: Response::Executed { reply, seen, vote }, .. } => {
            to.head(Kind::EXECUTED, head);
            let vote = Some(*vote).filter(|vote| *vote != ReadVote::default());
            to.optional(vote, |to, it| to.slot(it.slot).slot(it.horizon).byte(it.is_undecided));
            to.payload(reply).payload(seen);
        }
        Body::Response { response: Response::Queried(list), .. } => {
            to.head(Kind::QUERIED, head);
            answers(to, list);
        }
        _ => return None,
    }
    Some(())
}

#[inline(always)]
fn proposal<S: Sink>(to: &mut S, Batch { writes, receipts, latest }: &Batch, splices: &[Entry]) {
    to.long(latest.0);
    for entries in [writes, splices] {
        to.count(entries.len());
        for Entry { key, record } in entries {
            let Freshness { version, touched, expires } = record.freshness;
            let rare = Some((touched, expires)).filter(|it| *it != (Stamp::ZERO, 0));
            to.version(version).optional(rare, |to, it| to.long(it.0.0).long(it.1));
            to.payload(key).optional_payload(record.value.as_deref());
        }
    }
    to.count(receipts.len());
    for Receipt { ticket, reply, keep_ms } in receipts {
        to.ticket(*ticket).fixed(keep_ms.to_le_bytes()).optional_payload(reply.as_deref());
    }
}

#[inline(always)]
fn queries(to: &mut impl Sink, list: &[Query]) {
    to.count(list.len());
    for Query { partition, n, epoch, command } in list {
        to.fixed(partition.0.to_le_bytes()).byte(*n).long(epoch.0);
        to.byte(command.is_some());
        if let Some((app, command)) = command {
            to.fixed(app.0.to_le_bytes()).payload(command);
        }
    }
}

#[inline(always)]
fn answers(to: &mut impl Sink, QueryAnswers { answers, wall, shards }: &QueryAnswers) {
    to.byte(*shards).long(wall.0).count(answers.len());
    for answer in answers {
        match answer {
            QueryAnswer::Declined => to.byte(DECLINED),
            QueryAnswer::Promised(ballot) => to.byte(PROMISED).long(ballot.0),
            QueryAnswer::Ran(QueryResult { ballot, reply, expired }) => {
                to.byte(RAN).long(ballot.0).long(expired.0).payload(reply)
            }
        };
    }
}

/// A list of queries by itself, for a message that is not compact.
pub(in crate::message) fn queries_to_bytes(list: &[Query]) -> Bytes {
    let mut bytes = Vec::new();
    queries(&mut bytes, list);
    bytes.into()
}

/// The same for their answers.
pub(in crate::message) fn answers_to_bytes(list: &QueryAnswers) -> Bytes {
    let mut bytes = Vec::new();
    answers(&mut bytes, list);
    bytes.into()
}
