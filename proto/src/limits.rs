//! Limits on the sizes and counts that a node accepts from a peer or sends to it.

use bytes::Bytes;
use peer_ring_core::app::Plan;
use peer_ring_core::change::{Batch, Previous, QueryAnswer, Snapshot, Step, Vote};
use peer_ring_core::id::check_name;
use peer_ring_core::peer::{Body, Entry, Message, Request, Response};
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::reconfiguration::node_status::NodeStatus;
use peer_ring_core::reconfiguration::paxos::PaxosMessage;
use peer_ring_core::record::Freshness;
use peer_ring_core::ring::{Member, Ring};

use crate::error::{WireError, check_count, check_size, in_range};

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// The maximum length of a member's address. Any `host:port` is shorter.
pub const ADDRESS_BYTES_MAX: usize = 512;

/// The bounds of the wire; the same on all nodes of a cluster.
///
/// A node with lower limits than its peers would repeatedly drop their links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WireLimits {
    /// One frame, encoded.
    pub frame_bytes_max: usize,
    /// A message whose encoding is longer travels in chunks of this many bytes.
    pub chunk_bytes_max: usize,
    /// One message, encoded, whether it travels in one piece or in chunks.
    pub message_bytes_max: usize,
    /// Messages of one batch.
    pub batch_messages_max: usize,
    /// Partly received messages on one link.
    pub chunk_streams_max: usize,
    /// Total bytes of partly received messages. A growing buffer takes up to twice the size of its
    /// content.
    pub reassembly_bytes_max: usize,
    /// A command in its app's encoding: a key, a value, and what the app wraps around them.
    pub command_bytes_max: usize,
    /// A reply in its app's encoding.
    pub reply_bytes_max: usize,
    /// The list of what a command read.
    pub seen_bytes_max: usize,
    /// A key in a partition's table: the app's id and the app's own key.
    pub key_bytes_max: usize,
    /// A record's value: a user's value, and what the app wraps around it.
    pub value_bytes_max: usize,
    /// Records, or keys, of one message, and of all messages of one batch.
    pub records_max: usize,
    /// Members of a ring, and peers that a node may name.
    pub members_max: usize,
    /// Capabilities that a node may list in its identity.
    pub capabilities_max: usize,
    /// The text of a refusal.
    pub text_bytes_max: usize,
}

impl Default for WireLimits {
    fn default() -> Self {
        Self {
            frame_bytes_max: 4 * MIB,
            chunk_bytes_max: 256 * KIB,
            message_bytes_max: 80 * MIB,
            batch_messages_max: 16 * 1024,
            chunk_streams_max: 8,
            reassembly_bytes_max: 96 * MIB,
            command_bytes_max: 66 * MIB,
            reply_bytes_max: 66 * MIB,
            seen_bytes_max: 8 * MIB,
            key_bytes_max: Entry::KEY_BYTES_MAX,
            value_bytes_max: Entry::VALUE_BYTES_MAX,
            records_max: 64 * 1024,
            members_max: 4 * 1024,
            capabilities_max: 64,
            text_bytes_max: 4 * KIB,
        }
    }
}

impl WireLimits {
    /// Checks `message` against all limits except the one on its encoded size.
    ///
    /// A receiver calls this after decoding, and a sender before sending.
    ///
    /// # Errors
    /// The first limit that the message exceeds.
    pub fn check(&self, message: &Message) -> Result<(), WireError> {
        self.check_and_count(message).map(drop)
    }

    /// As [`WireLimits::check`], and returns the number of its records.
    #[inline]
    pub(crate) fn check_and_count(&self, message: &Message) -> Result<usize, WireError> {
        let records = records_of(message);
        check_count("records of a message", records, self.records_max)?;
        self.check_body(&message.body).map(|()| records)
    }

    /// The least of the limits that [`WireLimits::check`] puts on a compact message, and of that on its size. Each record
    /// takes a byte at least, so an encoding of this many bytes exceeds none.
    #[inline]
    pub(crate) fn least(&self) -> usize {
        let payload = self.command_bytes_max.min(self.reply_bytes_max).min(self.seen_bytes_max);
        let record = self.key_bytes_max.min(self.value_bytes_max);
        payload.min(record).min(self.records_max).min(self.message_bytes_max)
    }

    fn check_body(&self, body: &Body) -> Result<(), WireError> {
        match body {
            Body::Request { request, .. } => self.check_request(request),
            Body::Response { response, .. } => self.check_response(response),
            Body::Leaving | Body::Testimony(_) | Body::Cast { .. } => Ok(()),
            Body::NodeStatus(status) => self.check_status(status),
            Body::Ring(ring) => self.check_ring(ring),
            Body::Paxos(word) => self.check_word(word),
        }
    }

    fn check_request(&self, request: &Request) -> Result<(), WireError> {
        match request {
            Request::Execute(execute) => self.check_command(execute.command.len()),
            Request::Query(queries) => {
                let mut commands = queries.iter().flat_map(|query| &query.command);
                commands.try_for_each(|(_, command)| self.check_command(command.len()))
            }
            Request::Apply { records, .. } => self.check_records(records),
            Request::Fetch { keys, .. } => self.check_keys(keys),
            Request::Copy { after, until, .. } | Request::Compare { after, until, .. } => {
                after.iter().chain(until).try_for_each(|key| self.check_key(key))
            }
            Request::Offer { held, .. } => self.check_held(held),
            Request::Change(change) => match &change.step {
                Step::Check(check) => {
                    self.check_held(&check.reads)?;
                    self.check_records(&check.bases)
                }
                Step::Propose { previous, batch, .. } => {
                    batches(previous, batch).try_for_each(|it| self.check_records(&it.writes))
                }
                Step::Splice { batch, .. } => {
                    self.check_records(&batch.rest.writes)?;
                    self.check_records(&batch.splices)
                }
                Step::Prepare(_) | Step::Decide(_) => Ok(()),
            },
            Request::Forward { plan, command, .. } => {
                check_plan(plan)?;
                self.check_command(command.len())
            }
            Request::Summarize(_) | Request::Cancel { .. } | Request::Probe => Ok(()),
        }
    }

    fn check_response(&self, response: &Response) -> Result<(), WireError> {
        match response {
            Response::Executed { reply, seen, .. }
            | Response::Superseded { reply: Some(reply), seen, .. } => {
                check_size("what a command read", seen.len(), self.seen_bytes_max)?;
                self.check_reply(reply.len())
            }
            Response::Queried(it) => it.answers.iter().try_for_each(|answer| match answer {
                QueryAnswer::Ran(ran) => self.check_reply(ran.reply.len()),
                QueryAnswer::Declined | QueryAnswer::Promised(_) => Ok(()),
            }),
            Response::Fetched { records } => self.check_records(records),
            Response::Copied { records, upto, marks, .. } => {
                let mut registers = marks.iter().flat_map(|marks| &marks.registers);
                registers.try_for_each(|(_, snapshot)| self.check_snapshot(snapshot))?;
                upto.iter().try_for_each(|key| self.check_key(key))?;
                self.check_records(records)
            }
            Response::Summarized(summarized) => self.check_held(summarized.summary.keys()),
            Response::Lacking { keys } => self.check_keys(keys),
            Response::Voted(voted) => match &voted.vote {
                Vote::Promise(snapshot) => self.check_snapshot(snapshot),
                Vote::Checked(checked) => self.check_records(&checked.newer),
                Vote::Outbid(_) | Vote::Behind => Ok(()),
            },
            Response::Forwarded(Ok(reply)) => self.check_reply(reply.len()),
            Response::Forwarded(Err(_))
            | Response::Superseded { reply: None, .. }
            | Response::Applied
            | Response::Compared { .. }
            | Response::Alive { .. }
            | Response::Refused(_) => Ok(()),
        }
    }

    fn check_snapshot(&self, snapshot: &Snapshot) -> Result<(), WireError> {
        batches_of(snapshot).try_for_each(|batch| self.check_records(&batch.writes))
    }

    fn check_status(&self, status: &NodeStatus) -> Result<(), WireError> {
        check_count("peers that are down", status.down.len(), self.members_max)?;
        check_count("members that are slow", status.slow.len(), self.members_max)?;
        check_member(&status.member)
    }

    fn check_ring(&self, ring: &Ring) -> Result<(), WireError> {
        for (what, count) in [
            ("members of a ring", ring.members().len()),
            ("voters of a ring", ring.voters().len()),
            ("deposed members of a ring", ring.deposed().len()),
        ] {
            check_count(what, count, self.members_max)?;
        }
        ring.members().iter().try_for_each(check_member)
    }

    fn check_word(&self, word: &PaxosMessage) -> Result<(), WireError> {
        match word {
            PaxosMessage::Promise { accepted: Some((_, ring)), .. }
            | PaxosMessage::Accept { ring, .. } => self.check_ring(ring),
            PaxosMessage::Promise { accepted: None, .. }
            | PaxosMessage::Prepare { .. }
            | PaxosMessage::Accepted { .. }
            | PaxosMessage::Reject { .. } => Ok(()),
        }
    }

    fn check_command(&self, bytes: usize) -> Result<(), WireError> {
        check_size("a command", bytes, self.command_bytes_max)
    }

    fn check_reply(&self, bytes: usize) -> Result<(), WireError> {
        check_size("a reply", bytes, self.reply_bytes_max)
    }

    fn check_key(&self, key: &[u8]) -> Result<(), WireError> {
        check_size("a key", key.len(), self.key_bytes_max)
    }

    fn check_keys(&self, keys: &[Bytes]) -> Result<(), WireError> {
        check_count("keys of a message", keys.len(), self.records_max)?;
        keys.iter().try_for_each(|key| self.check_key(key))
    }

    fn check_held(&self, held: &[(Bytes, Freshness)]) -> Result<(), WireError> {
        check_count("records of a message", held.len(), self.records_max)?;
        held.iter().try_for_each(|(key, _)| self.check_key(key))
    }

    fn check_records(&self, records: &[Entry]) -> Result<(), WireError> {
        check_count("records of a message", records.len(), self.records_max)?;
        records.iter().try_for_each(|Entry { key, record }| {
            self.check_key(key)?;
            let value_bytes = record.value.as_ref().map_or(0, Bytes::len);
            check_size("a value", value_bytes, self.value_bytes_max)
        })
    }
}

/// How many records, or keys, `message` has.
pub(crate) fn records_of(message: &Message) -> usize {
    match &message.body {
        Body::Request { request, .. } => match request {
            Request::Apply { records, .. } => records.len(),
            Request::Fetch { keys, .. } => keys.len(),
            Request::Offer { held, .. } => held.len(),
            Request::Query(queries) => queries.len(),
            Request::Change(change) => match &change.step {
                Step::Check(check) => check.reads.len() + check.bases.len(),
                Step::Propose { previous, batch, .. } => batches(previous, batch).map(size).sum(),
                Step::Splice { batch, .. } => size(&batch.rest) + batch.splices.len(),
                Step::Prepare(_) | Step::Decide(_) => 0,
            },
            Request::Execute(_)
            | Request::Copy { .. }
            | Request::Compare { .. }
            | Request::Summarize(_)
            | Request::Forward { .. }
            | Request::Cancel { .. }
            | Request::Probe => 0,
        },
        Body::Response { response, .. } => match response {
            Response::Fetched { records } => records.len(),
            Response::Queried(it) => it.answers.len(),
            Response::Copied { records, marks, .. } => {
                let registers = marks.iter().flat_map(|marks| &marks.registers);
                records.len() + registers.map(|(_, it)| size_of_register(it)).sum::<usize>()
            }
            Response::Voted(voted) => match &voted.vote {
                Vote::Promise(snapshot) => size_of_register(snapshot),
                Vote::Checked(checked) => checked.newer.len(),
                Vote::Outbid(_) | Vote::Behind => 0,
            },
            Response::Summarized(summarized) => summarized.summary.keys().len(),
            Response::Lacking { keys } => keys.len(),
            Response::Executed { .. }
            | Response::Superseded { .. }
            | Response::Applied
            | Response::Compared { .. }
            | Response::Forwarded(_)
            | Response::Alive { .. }
            | Response::Refused(_) => 0,
        },
        Body::Leaving
        | Body::Testimony(_)
        | Body::Cast { .. }
        | Body::NodeStatus(_)
        | Body::Ring(_)
        | Body::Paxos(_) => 0,
    }
}

fn batches<'a>(previous: &'a Previous, batch: &'a Batch) -> impl Iterator<Item = &'a Batch> {
    let previous = match previous {
        Previous::Batch(previous) => Some(&**previous),
        Previous::Slot(_) => None,
    };
    previous.into_iter().chain([batch])
}

fn batches_of(snapshot: &Snapshot) -> impl Iterator<Item = &Batch> {
    snapshot.undecided.as_deref().into_iter().chain([&snapshot.decided])
}

/// Receipts count as records, and so does a register itself.
fn size_of_register(snapshot: &Snapshot) -> usize {
    1 + batches_of(snapshot).map(size).sum::<usize>()
}

fn size(batch: &Batch) -> usize {
    batch.writes.len() + batch.receipts.len()
}

/// Rejects a member with an invalid zone name or address length.
pub(crate) fn check_member(member: &Member) -> Result<(), WireError> {
    if let Some(zone) = &member.zone {
        let bad_name = |reason| WireError::BadName { what: "a member's zone", reason };
        check_name(zone).map_err(bad_name)?;
    }
    check_size("a member's address", member.address.len(), ADDRESS_BYTES_MAX)
}

/// The one check of a compact message that its size cannot replace. Decoding includes it.
#[inline]
pub(crate) fn has_valid_plan(message: &Message) -> bool {
    !matches!(&message.body, Body::Request { request: Request::Forward { plan, .. }, .. }
        if check_plan(plan).is_err())
}

fn check_plan(plan: &Plan) -> Result<(), WireError> {
    in_range::<u8>("a plan's n", plan.n, 1, REPLICAS_MAX.into()).map(|_| ())
}
