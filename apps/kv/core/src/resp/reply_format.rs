//! Converts a reply from the store to a Redis reply.

use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;
use peer_ring_fronts::Writer;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::resp::failure::fail;

use crate::app::Reply;
use crate::app::plain::PlainReply;
use crate::head::Kind;
use crate::redis::{Query, Value};

/// A reply from the store, or a failure.
pub type StoreResult = Result<Reply, Failure>;

/// The format of the reply to a single command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyFormat {
    /// `SET`: `OK`.
    Ok,
    /// `DEL` of one key: 1 if the key existed.
    Existed,
    /// A property of the value that was read.
    Found(Query),
    /// The reply of a program with one command.
    Ran,
}

impl ReplyFormat {
    /// Writes the reply.
    #[inline]
    pub fn write(
        self,
        answer: &StoreResult,
        wall: impl FnOnce() -> Wall,
        writer: &mut Writer<'_>,
    ) -> Outcome {
        match (self, answer) {
            (Self::Ok, Ok(Reply::Done { .. })) => writer.ok(),
            (Self::Existed, Ok(Reply::Done { existed, .. })) => writer.integer((*existed).into()),
            (Self::Found(Query::Value), Ok(Reply::Value(found)))
                if found.as_ref().is_none_or(|it| it.kind().is_none()) =>
            {
                write_value(found.as_ref().map(|found| &found.value[..]), writer);
            }
            (Self::Found(query), Ok(Reply::Value(found))) => {
                return write_reply(&query.answer(found.as_ref(), wall()), writer);
            }
            (Self::Ran, Ok(Reply::Redis(Some(replies)))) if replies.len() == 1 => {
                return write_reply(&replies[0], writer);
            }
            (_, Ok(Reply::Rejected(why))) => {
                writer.error("ERR", why);
                return Outcome::Refused;
            }
            (_, Err(failure)) => return fail(failure, writer),
            // Another version of the app sent a reply that does not match the command.
            (_, Ok(_)) => return fail(&Failure::BadCommand, writer),
        }
        Outcome::Done
    }

    /// Writes the reply if it is `OK`, or a string or null as it was read. Returns whether it has.
    #[inline]
    pub fn write_plain(self, reply: PlainReply<'_>, writer: &mut Writer<'_>) -> bool {
        match (self, reply) {
            (Self::Ok, PlainReply::Written(_)) => writer.ok(),
            (Self::Found(Query::Value), PlainReply::Missing) => writer.null(),
            (Self::Found(Query::Value), PlainReply::Found { value, .. })
                if Kind::of(value).is_none() =>
            {
                writer.bulk(value);
            }
            _ => return false,
        }
        true
    }
}

/// Writes a command's reply, which may be an error.
pub fn write_reply(reply: &Value, writer: &mut Writer<'_>) -> Outcome {
    writer.value(reply);
    if matches!(reply, Value::Error(_)) { Outcome::Refused } else { Outcome::Done }
}

/// Writes a value, or null.
#[inline]
pub fn write_value(value: Option<&[u8]>, writer: &mut Writer<'_>) {
    match value {
        Some(value) => writer.bulk(value),
        None => writer.null(),
    }
}

/// The bytes of the values or keys in an answer.
#[inline]
pub fn answer_bytes(answer: &StoreResult) -> usize {
    match answer {
        Ok(Reply::Value(Some(found))) => found.value.len(),
        Ok(Reply::Keys(page)) => page.keys.iter().map(bytes::Bytes::len).sum(),
        Ok(Reply::Redis(replies)) => replies.iter().flatten().map(Value::bytes).sum(),
        Ok(Reply::Publishing(it)) => {
            let words = it.commands.iter().flatten().map(bytes::Bytes::len);
            it.replies.iter().map(Value::bytes).chain(words).sum()
        }
        Ok(_) | Err(_) => 0,
    }
}
