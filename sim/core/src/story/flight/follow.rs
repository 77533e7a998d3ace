//! Finds the turns that involve one key.
//!
//! A turn involves a key if its input or outputs name the key. Responses carry no key, so they are
//! matched by caller id or request id.

use std::collections::BTreeSet;

use bytes::Bytes;
use peer_ring_core::change::Step;
use peer_ring_core::id::{AppId, CallerId, RequestId, Seat};
use peer_ring_core::key::Key;
use peer_ring_core::peer::{Body, Entry, Message, Request, Response};
use peer_ring_core::wiring::{ControlIn, ShardIn, ShardOut};
use peer_ring_proto::flight::TurnInput;

use crate::story::Words;
use crate::story::flight::{Orders, Turn};
use crate::story::message::split;

/// Follows one key through a replay.
pub struct Follow<'a> {
    words: &'a dyn Words,
    key: Bytes,
    /// The callers with a request for the key.
    callers: BTreeSet<CallerId>,
    /// This node's requests about it.
    ours: BTreeSet<RequestId>,
    /// Peers' requests about it.
    theirs: BTreeSet<(Seat, RequestId)>,
}

impl<'a> Follow<'a> {
    /// Follows a client-visible key.
    #[must_use]
    pub fn new(key: Bytes, words: &'a dyn Words) -> Self {
        let (callers, ours, theirs) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        Self { words, key, callers, ours, theirs }
    }

    /// Whether a turn involves the key. Call this for every turn, in order.
    pub fn is_about(&mut self, turn: &Turn) -> bool {
        let by_input = match &turn.entry.step {
            TurnInput::Shard(_, input) => self.takes(input),
            TurnInput::NextParcel { .. } => false,
            TurnInput::Control(ControlIn::Peer { .. } | ControlIn::Fact(_))
            | TurnInput::Control(ControlIn::LinkUp { .. } | ControlIn::LinkDown { .. })
            | TurnInput::Control(ControlIn::Leave | ControlIn::Shard { .. })
            | TurnInput::Control(
                ControlIn::Order { .. } | ControlIn::Finalize { .. } | ControlIn::Persisted(_),
            )
            | TurnInput::Control(
                ControlIn::AcceptSuspects { .. } | ControlIn::Unkept(_) | ControlIn::Disk(_),
            )
            | TurnInput::Control(ControlIn::Options(_))
            | TurnInput::NextView(_)
            | TurnInput::Wake(_) => false,
        };
        let orders = match &turn.orders {
            Orders::Shard(orders) => &orders[..],
            Orders::Control(_) => &[],
        };
        orders.iter().fold(by_input, |is_about, order| self.sends(order) || is_about)
    }

    fn takes(&mut self, input: &ShardIn) -> bool {
        match input {
            ShardIn::Ask { caller, ask } => {
                let is_about = self.names(ask.app, &ask.command);
                if is_about {
                    self.callers.insert(*caller);
                }
                is_about
            }
            ShardIn::Abandon(caller) => self.callers.contains(caller),
            ShardIn::Peer { from, message } => self.hears(*from, message),
            ShardIn::Undelivered { id, .. } => self.ours.contains(id),
            ShardIn::View(_)
            | ShardIn::LinkLost { .. }
            | ShardIn::Repair(_)
            | ShardIn::MemoryLimit(_)
            | ShardIn::RequestLimits(_)
            | ShardIn::TransferRate(_)
            | ShardIn::Stopping
            | ShardIn::Parcel(_)
            | ShardIn::Persisted(_)
            | ShardIn::Loaded(_) => false,
        }
    }

    fn hears(&mut self, from: Seat, message: &Message) -> bool {
        match &message.body {
            Body::Request { id, request } => {
                let is_about = self.asks(request);
                if is_about {
                    self.theirs.insert((from, *id));
                }
                is_about
            }
            Body::Response { id, response } => self.ours.contains(id) || self.brings(response),
            Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. }
            | Body::NodeStatus(_)
            | Body::Ring(_)
            | Body::Paxos(_) => false,
        }
    }

    fn sends(&mut self, order: &ShardOut) -> bool {
        match order {
            ShardOut::Reply { caller, .. } => self.callers.contains(caller),
            ShardOut::Report(_)
            | ShardOut::AppPanicked(_)
            | ShardOut::TickFailed { .. }
            | ShardOut::RolledBack(_)
            | ShardOut::Lost(..)
            | ShardOut::Persist(_)
            | ShardOut::Parcel { .. }
            | ShardOut::Announce { .. }
            | ShardOut::Load(_) => false,
            ShardOut::Send { to, message } | ShardOut::SendSoon { to, message } => {
                match &message.body {
                    Body::Request { id, request } => {
                        let is_about = self.asks(request);
                        if is_about {
                            self.ours.insert(*id);
                        }
                        is_about
                    }
                    Body::Response { id, response } => {
                        self.theirs.contains(&(*to, *id)) || self.brings(response)
                    }
                    Body::Leaving
                    | Body::Testimony(_)
                    | Body::Cast { .. }
                    | Body::NodeStatus(_)
                    | Body::Ring(_)
                    | Body::Paxos(_) => false,
                }
            }
        }
    }

    fn asks(&self, request: &Request) -> bool {
        match request {
            Request::Execute(execute) => self.names(execute.app, &execute.command),
            Request::Query(queries) => {
                queries.iter().flat_map(|it| &it.command).any(|(app, it)| self.names(*app, it))
            }
            Request::Apply { records, .. } => self.holds(records),
            Request::Fetch { keys, .. } => keys.iter().any(|key| self.is_under(key)),
            Request::Forward { app, command, .. } => self.names(*app, command),
            Request::Change(change) => match &change.step {
                Step::Propose { batch, .. } => self.holds(&batch.writes),
                Step::Splice { batch, .. } => {
                    self.holds(&batch.rest.writes) || self.holds(&batch.splices)
                }
                Step::Check(check) => check.reads.iter().any(|(key, _)| self.is_under(key)),
                Step::Prepare(_) | Step::Decide(_) => false,
            },
            Request::Cancel { key } => *key == Key::new(&self.key),
            Request::Offer { held, .. } => held.iter().any(|(key, _)| self.is_under(key)),
            Request::Copy { .. }
            | Request::Compare { .. }
            | Request::Summarize(_)
            | Request::Probe => false,
        }
    }

    fn brings(&self, response: &Response) -> bool {
        match response {
            Response::Fetched { records } | Response::Copied { records, .. } => self.holds(records),
            Response::Summarized(it) => it.summary.keys().iter().any(|(key, _)| self.is_under(key)),
            Response::Lacking { keys } => keys.iter().any(|key| self.is_under(key)),
            Response::Executed { .. }
            | Response::Compared { .. }
            | Response::Superseded { .. }
            | Response::Applied
            | Response::Voted(_)
            | Response::Queried(_)
            | Response::Forwarded(_)
            | Response::Alive { .. }
            | Response::Refused(_) => false,
        }
    }

    fn names(&self, app: AppId, command: &[u8]) -> bool {
        self.words.key_of_command(app, command).as_ref() == Some(&self.key)
    }

    fn holds(&self, records: &[Entry]) -> bool {
        records.iter().any(|entry| self.is_under(&entry.key))
    }

    fn is_under(&self, key: &[u8]) -> bool {
        let key = split(key).and_then(|(app, key)| self.words.key_of_record(app, key));
        key.as_ref() == Some(&self.key)
    }
}
