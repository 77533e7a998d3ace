//! Converts a reply from the store to a Redis reply.

use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;

use super::refusal;
use super::reply::Writer;
use super::times::Unit;
use crate::app::{Found, Reply};
use crate::fronts::metrics::Outcome;

/// A reply from the store, or a failure.
pub(super) type StoreResult = Result<Reply, Failure>;

/// The format of the reply to a single command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplyFormat {
    /// `SET`: `OK`.
    Ok,
    /// `DEL` of one key: 1 if the key existed.
    Existed,
    /// A property of the value that was read.
    Found(ValueProperty),
}

/// The property to report for a value, which may be missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueProperty {
    /// `GET`: the value itself.
    Value,
    /// `EXISTS` of one key: 1 if the key exists.
    Exists,
    /// `STRLEN`: the length.
    Length,
    /// `TYPE`: the type.
    Type,
    /// `TTL` and related commands: -2 for no key, -1 for no expiry, otherwise the expiry time or
    /// the remaining time.
    Expiry(Unit),
}

impl ReplyFormat {
    /// Writes the reply.
    pub(super) fn say(self, answer: &StoreResult, wall: Wall, writer: &mut Writer<'_>) -> Outcome {
        match (self, answer) {
            (Self::Ok, Ok(Reply::Done { .. })) => writer.simple("OK"),
            (Self::Existed, Ok(Reply::Done { existed, .. })) => writer.integer((*existed).into()),
            (Self::Found(about), Ok(Reply::Value(found))) => {
                about.say(found.as_ref(), wall, writer);
            }
            (_, Err(failure)) => return fail(failure, writer),
            // Another version of the app sent a reply that does not match the command.
            (_, Ok(_)) => return fail(&Failure::BadCommand, writer),
        }
        Outcome::Done
    }
}

impl ValueProperty {
    fn say(self, found: Option<&Found>, wall: Wall, writer: &mut Writer<'_>) {
        match self {
            Self::Value => say_value(found.map(|found| &found.value[..]), writer),
            Self::Exists => writer.integer(found.is_some().into()),
            Self::Length => {
                let bytes = found.map_or(0, |found| found.value.len());
                writer.integer(i64::try_from(bytes).unwrap_or(i64::MAX));
            }
            Self::Type => writer.simple(if found.is_some() { "string" } else { "none" }),
            Self::Expiry(unit) => writer.integer(match found.map(|found| found.expires) {
                None => -2,
                Some(None) => -1,
                Some(Some(expires)) => unit.of(expires, wall),
            }),
        }
    }
}

/// Writes a value, or null.
pub(super) fn say_value(value: Option<&[u8]>, writer: &mut Writer<'_>) {
    match value {
        Some(value) => writer.bulk(value),
        None => writer.null(),
    }
}

/// Writes a failure.
pub(super) fn fail(failure: &Failure, writer: &mut Writer<'_>) -> Outcome {
    writer.error(refusal::code(failure), failure);
    if refusal::is_refusal(failure) { Outcome::Refused } else { Outcome::Failed }
}

/// The bytes of the values or keys in an answer.
#[inline]
pub(super) fn answer_bytes(answer: &StoreResult) -> usize {
    match answer {
        Ok(Reply::Value(Some(found))) => found.value.len(),
        Ok(Reply::Keys(page)) => page.keys.iter().map(bytes::Bytes::len).sum(),
        Ok(Reply::Value(None) | Reply::Done { .. } | Reply::Count(_)) | Err(_) => 0,
    }
}
