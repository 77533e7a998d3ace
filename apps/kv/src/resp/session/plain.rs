//! The short way of `GET key` and `SET key value`, and of their replies.
//!
//! It copies a request's words once, into the command, and a value once, into the output. It refuses nothing: whatever is
//! unusual about a request, its reply or the session, sends it the general way with nothing done.

use bytes::Bytes;
use peer_ring_core::app::App;
use peer_ring_core::failure::Failure;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::spec::Need;
use peer_ring_fronts::{Request, TrackingMode};
use peer_ring_kv_core::resp::job::Job;
use peer_ring_kv_core::resp::key_order::KeyAccess;
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::reply_format::ReplyFormat;
use peer_ring_kv_core::resp::tag::{ReadKind, Tag};

use super::Session;
use crate::app::Kv;
use crate::app::plain::{PlainAction, PlainReply};
use crate::long_key::PLAIN_BYTES_MAX;
use crate::redis::Query;
use crate::redis::command::{GET, SET};
use crate::ttl::Ttl;

impl<N: SessionNode> Session<N> {
    /// Starts `request` if it is plain, and nothing is in its way. Returns whether it has.
    #[inline]
    pub(super) fn start_plain(&mut self, request: &Request) -> bool {
        let Some(action) = self.plain_action(request) else { return false };
        let (row, need, access, format) = match action {
            PlainAction::Get { .. } => {
                (GET, Need::Read, KeyAccess::Read, ReplyFormat::Found(Query::Value))
            }
            PlainAction::Put { .. } => (SET, Need::Write, KeyAccess::Write, ReplyFormat::Ok),
        };
        if !self.is_plain()
            || !self.state.access.meets(need)
            || !self.queue.is_empty() && self.asking.order.must_wait(action.key(), access)
        {
            return false;
        }
        self.state.asks(row.index);
        self.asking.ask_plain(self.next_sequence(), action);
        self.enqueue(row, request.frame_bytes(), Job::Single(format, None));
        true
    }

    /// Handles the response to a command, in the store's encoding.
    #[inline]
    pub(in crate::resp) fn answer_encoded(&mut self, tag: Tag, answer: Result<Bytes, Failure>) {
        let answer = match answer {
            Ok(bytes) => match PlainReply::decode(&bytes) {
                Some(reply) if self.write_plain(tag, reply) => return,
                Some(reply) => Ok(reply.into()),
                // A reply that cannot be decoded comes from another version.
                None => Kv::decode_reply(&bytes).map_err(|_| Failure::BadCommand),
            },
            Err(failure) => Err(failure),
        };
        self.answer(tag, answer);
    }

    /// The action of a plain request whose sizes are within the limits.
    #[inline]
    fn plain_action<'r>(&self, request: &'r Request) -> Option<PlainAction<'r>> {
        let limits = &self.state.front.limits;
        let action = match (request.name(), request.count()) {
            (b"GET" | b"get", 2) => PlainAction::Get { key: request.word(1) },
            (b"SET" | b"set", 3) => {
                let (key, value, settings) =
                    (request.word(1), request.word(2), &self.namespace.settings);
                limits.check_value(value).ok()?;
                let expires =
                    settings.ttl_ms.and_then(|_| Ttl::Namespace.expiry(settings, self.wall()));
                PlainAction::Put { key, value, expires }
            }
            _ => return None,
        };
        let key = action.key();
        (key.len() <= PLAIN_BYTES_MAX && limits.check_key(key).is_ok()).then_some(action)
    }

    /// Whether the session does nothing with a command on a string but send it.
    #[inline]
    fn is_plain(&self) -> bool {
        self.transaction.is_none()
            && self.run.is_none()
            && !self.has_waited
            && !self.is_exception
            && self.tracked == TrackingMode::Off
            && !self.state.only_listens()
            && !self.namespace.is_closed
            && self.namespace.level.is_none()
    }

    /// Writes `reply` if it is all that the first request in the queue waits for. Returns whether it has.
    #[inline]
    fn write_plain(&mut self, tag: Tag, reply: PlainReply<'_>) -> bool {
        let Some(&Job::Single(format, None)) = self.queue.front().map(|it| &it.job) else {
            return false;
        };
        if tag.requests_after(self.first) != 0
            || tag.reads() == ReadKind::LongKey
            || !format.write_plain(reply, &mut self.state.writer())
        {
            return false;
        }
        let mut value_bytes = 0;
        match reply {
            PlainReply::Found { value, .. } => {
                value_bytes = value.len();
                self.state.tally.read(true);
            }
            PlainReply::Missing => self.state.tally.read(false),
            PlainReply::Written(_) => {}
        }
        self.asking.answered_with(tag, value_bytes);
        self.leave_queue(Some(Outcome::Done));
        self.write_known();
        true
    }
}
