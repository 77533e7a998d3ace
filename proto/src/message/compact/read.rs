//! Reads compact messages. Their values pass the same checks as those of any other.

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Wall};
use peer_ring_core::change::{
    Ballot, Batch, ChangeRequest, Previous, Query, QueryAnswer, QueryAnswers, QueryResult,
    ReadVote, Receipt, Relayed, Slot, Step, Ticket,
};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, Epoch, NamespaceId, NodeId, PartitionId, RequestId};
use peer_ring_core::key::Key;
use peer_ring_core::peer::{Body, Entry, Execute, GivenStamp, Message, Request, Response};
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::record::{Freshness, Record, Version};

use super::{DECLINED, Kind, PROMISED, RAN};
use crate::error::WireError;
use crate::message::change::proposal;
use crate::wire;

/// Gives `take` the message in `bytes`, which are a part of `frame`. No list in it may have more than `records_max` entries.
///
/// A message is large, and each return would copy it.
#[inline(always)]
pub(crate) fn read<T>(
    frame: &Bytes,
    bytes: &[u8],
    records_max: usize,
    take: impl FnOnce(Message) -> T,
) -> Result<T, WireError> {
    let mut reader = Reader { frame, rest: bytes };
    match reader.message(records_max) {
        Some(message) if reader.rest.is_empty() => Ok(take(message)),
        Some(_) | None => Err(WireError::Missing { what: "a valid compact message" }),
    }
}

/// A list of queries by itself.
pub(in crate::message) fn queries_from(list: &Bytes) -> Result<Vec<Query>, WireError> {
    Reader { frame: list, rest: list }.whole("a valid list of queries", Reader::queries)
}

/// The same for their answers.
pub(in crate::message) fn answers_from(list: &Bytes) -> Result<QueryAnswers, WireError> {
    Reader { frame: list, rest: list }.whole("a valid list of answers", Reader::answers)
}

/// Each method gives `None` if the bytes end early, or hold no valid value.
struct Reader<'a> {
    /// Payloads are slices of this.
    frame: &'a Bytes,
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    #[inline(always)]
    fn whole<T>(
        mut self,
        what: &'static str,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Result<T, WireError> {
        match read(&mut self) {
            Some(value) if self.rest.is_empty() => Ok(value),
            Some(_) | None => Err(WireError::Missing { what }),
        }
    }

    #[inline(always)]
    fn message(&mut self, records_max: usize) -> Option<Message> {
        let (kind, epoch, id) = (self.byte()?, Epoch(self.long()?), RequestId(self.long()?));
        let request = |request| Body::Request { id, request };
        let response = |response| Body::Response { id, response };
        let body = match kind {
            Kind::APPLIED => response(Response::Applied),
            Kind::DECIDE | Kind::PROPOSE => {
                let (partition, n, slot) = (self.partition()?, self.register()?, self.slot()?);
                let step = if kind == Kind::DECIDE {
                    Step::Decide(slot)
                } else {
                    self.proposal(slot, records_max)?
                };
                request(Request::Change(ChangeRequest { partition, n, step }))
            }
            Kind::FORWARD => request(self.forward()?),
            Kind::FORWARDED => response(Response::Forwarded(Ok(self.payload()?))),
            Kind::EXECUTE => request(Request::Execute(Execute {
                partition: self.partition()?,
                app: AppId(self.word()?),
                wants_seen: self.flag()?,
                stamp: self.optional(Self::version)?,
                register: self.optional(Self::register)?,
                command: self.payload()?,
            })),
            Kind::EXECUTED => {
                let vote = self.optional(|from| {
                    Some(ReadVote {
                        slot: from.slot()?,
                        horizon: from.slot()?,
                        is_undecided: from.flag()?,
                    })
                })?;
                let (reply, seen) = (self.payload()?, self.payload()?);
                response(Response::Executed { reply, seen, vote: vote.unwrap_or_default() })
            }
            Kind::QUERY => request(Request::Query(self.queries()?)),
            Kind::QUERIED => response(Response::Queried(self.answers()?)),
            _ => return None,
        };
        Some(Message { epoch, body })
    }

    #[inline]
    fn proposal(&mut self, slot: Slot, records_max: usize) -> Option<Step> {
        let previous = Previous::Slot(Slot { number: self.long()?, ..slot });
        let latest = Some(Stamp(self.long()?)).filter(|latest| *latest < Stamp::LIMIT)?;
        let writes = self.entries(records_max)?;
        let splices = self.entries(records_max - writes.len())?;
        let receipts = self.list(records_max - writes.len() - splices.len(), |from| {
            let (ticket, keep_ms) = (from.ticket()?, from.word()?);
            let reply = from.optional(Self::slice)?.map(|it| from.share(it));
            Some(Receipt { ticket, reply, keep_ms })
        })?;
        proposal(slot, previous, Batch { writes, receipts, latest }, splices).ok()
    }

    fn entries(&mut self, count_max: usize) -> Option<Vec<Entry>> {
        self.list(count_max, |from| {
            let version = from.version()?;
            let rare = from.optional(|from| Some((Stamp(from.long()?), from.long()?)))?;
            let (touched, expires) = rare.unwrap_or((Stamp::ZERO, 0));
            let (key, value) = (from.slice()?, from.optional(Self::slice)?);
            let (key, value) = (from.share(key), value.map(|it| from.share(it)));
            let freshness = Freshness { version, touched, expires };
            Some(Entry { key, record: Record { freshness, value } })
        })
    }

    #[inline(always)]
    fn forward(&mut self) -> Option<Request> {
        let (app, key) = (AppId(self.word()?), Key::at(self.long()?));
        let [kind, n, need, need_count, reconcile] = self.take()?;
        let plan = wire::Plan {
            kind: kind.into(),
            n: n.into(),
            need: need.into(),
            need_count: need_count.into(),
            reconcile: reconcile.into(),
        };
        Some(Request::Forward {
            app,
            key,
            plan: plan.try_into().ok()?,
            timeout_ms: self.word()?,
            until: self.optional(Self::long)?.map(Instant),
            stamp: self.optional(|from| {
                Some(GivenStamp { version: from.version()?, is_second: from.flag()? })
            })?,
            namespace: self.optional(Self::long)?.map(NamespaceId),
            change: self.optional(|from| {
                let ticket = from.optional(Self::ticket)?;
                let detours = from.byte().filter(|detours| *detours <= Relayed::DETOURS_MAX)?;
                Some(Box::new(Relayed { ticket, detours }))
            })?,
            command: self.payload()?,
        })
    }

    fn queries(&mut self) -> Option<Vec<Query>> {
        self.list(Query::LIST_MAX, |from| {
            let (partition, n, epoch) = (from.partition()?, from.register()?, Epoch(from.long()?));
            let command = from.optional(|from| Some((AppId(from.word()?), from.payload()?)))?;
            Some(Query { partition, n, epoch, command })
        })
    }

    fn answers(&mut self) -> Option<QueryAnswers> {
        let (shards, wall) = (self.byte()?, Wall(self.long()?));
        let answers = self.list(Query::LIST_MAX, |from| match from.byte()? {
            DECLINED => Some(QueryAnswer::Declined),
            PROMISED => Some(QueryAnswer::Promised(Ballot(from.long()?))),
            RAN => {
                let (ballot, expired) = (Ballot(from.long()?), Wall(from.long()?));
                Some(QueryAnswer::Ran(QueryResult { ballot, reply: from.payload()?, expired }))
            }
            _ => None,
        })?;
        Some(QueryAnswers { answers, wall, shards })
    }

    /// A count, and so many entries. Each takes a byte at least.
    #[inline(always)]
    fn list<T>(
        &mut self,
        count_max: usize,
        mut read: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<Vec<T>> {
        let count =
            Some(self.word()? as usize).filter(|it| *it <= count_max.min(self.rest.len()))?;
        let mut all = Vec::with_capacity(count);
        for _ in 0..count {
            all.push(read(self)?);
        }
        Some(all)
    }

    #[inline(always)]
    fn optional<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        if self.flag()? { read(self).map(Some) } else { Some(None) }
    }

    #[inline(always)]
    fn payload(&mut self) -> Option<Bytes> {
        self.slice().map(|it| self.share(it))
    }

    /// The bytes of a payload, which need no clean-up if a later field is invalid.
    #[inline(always)]
    fn slice(&mut self) -> Option<&'a [u8]> {
        let length = self.word()? as usize;
        self.rest.split_off(..length)
    }

    #[inline(always)]
    fn share(&self, part: &[u8]) -> Bytes {
        let start = part.as_ptr().addr() - self.frame.as_ptr().addr();
        self.frame.slice(start..start + part.len())
    }

    #[inline(always)]
    fn ticket(&mut self) -> Option<Ticket> {
        Some(Ticket { origin: NodeId(self.long()?), number: self.long()?, floor: self.long()? })
    }

    #[inline(always)]
    fn version(&mut self) -> Option<Version> {
        Some(Version {
            epoch: Epoch(self.long()?),
            stamp: Stamp(self.long()?),
            node: NodeId(self.long()?),
        })
    }

    #[inline(always)]
    fn slot(&mut self) -> Option<Slot> {
        Some(Slot { ballot: Ballot(self.long()?), number: self.long()? })
    }

    #[inline(always)]
    fn partition(&mut self) -> Option<PartitionId> {
        self.take().map(u16::from_le_bytes).map(PartitionId)
    }

    #[inline(always)]
    fn register(&mut self) -> Option<u8> {
        self.byte().filter(|n| (1..=REPLICAS_MAX).contains(n))
    }

    #[inline(always)]
    fn flag(&mut self) -> Option<bool> {
        self.byte().filter(|byte| *byte <= 1).map(|byte| byte == 1)
    }

    #[inline(always)]
    fn byte(&mut self) -> Option<u8> {
        self.take().map(u8::from_le_bytes)
    }

    #[inline(always)]
    fn word(&mut self) -> Option<u32> {
        self.take().map(u32::from_le_bytes)
    }

    #[inline(always)]
    fn long(&mut self) -> Option<u64> {
        self.take().map(u64::from_le_bytes)
    }

    #[inline(always)]
    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (first, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(*first)
    }
}
