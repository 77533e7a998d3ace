//! The stored form of a causal value: [`MARK`], the postcard encoding of a [`Head`], and the value.
//!
//! Any other record is a value without a past. A namespace that becomes causal thus keeps its values.

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::encode_after;
use peer_ring_core::record::RecordRef;
use serde::{Deserialize, Serialize};

use super::Token;
use crate::record::Expiry;

/// Its last byte is the version of the format.
const MARK: &[u8] = b"\xf5\x9ccause\x01";

/// What is stored before a value.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Head {
    /// The writer's token.
    pub after: Token,
    /// When the value expires. The record may last longer.
    pub expires: Option<Expiry>,
    pub is_deleted: bool,
}

impl Head {
    pub fn seal(&self, value: &[u8]) -> Bytes {
        let mut stored = encode_after(MARK.to_vec(), self);
        stored.extend_from_slice(value);
        stored.into()
    }
}

/// The head of a record that still has one, and its value if that is live at `wall`.
pub(super) fn open(record: RecordRef<'_>, wall: Wall) -> Option<(Head, Option<&[u8]>)> {
    let stored = record.value?;
    let sealed = stored.strip_prefix(MARK).and_then(|rest| postcard::take_from_bytes(rest).ok());
    let (head, value) = sealed.unwrap_or_else(|| {
        let expires = record.freshness.expiry().map(|at| Expiry(at.0));
        (Head { expires, ..Head::default() }, stored)
    });
    let is_live = !head.is_deleted && head.expires.is_none_or(|at| at.0 > wall.0);
    Some((head, is_live.then_some(value)))
}

/// Whether a record has a value at `wall`.
pub(crate) fn is_live(record: RecordRef<'_>, wall: Wall) -> bool {
    open(record, wall).is_some_and(|(_, value)| value.is_some())
}
