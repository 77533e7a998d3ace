//! The compact form of the messages that every command sends, for links of protocol 7.
//!
//! It has fixed headers in place of protobuf's keys and varints, so its size is a sum and each field is one load. Numbers are
//! little-endian, and a payload has its length (4 bytes) before it. A message begins with its [`Kind`], its epoch and its
//! request id. `write.rs` shows the rest, and the tests keep the bytes.

mod read;
mod write;

pub(crate) use read::read;
pub(super) use read::{answers_from, queries_from};
pub(crate) use write::Compact;
pub(super) use write::{answers_to_bytes, queries_to_bytes};

/// The first protocol with compact messages.
pub const PROTOCOL_MIN: u32 = 7;

/// The first byte of a message.
struct Kind;

impl Kind {
    const APPLIED: u8 = 0;
    const DECIDE: u8 = 1;
    const PROPOSE: u8 = 2;
    const FORWARD: u8 = 3;
    const FORWARDED: u8 = 4;
    const EXECUTE: u8 = 5;
    const EXECUTED: u8 = 6;
    const QUERY: u8 = 7;
    const QUERIED: u8 = 8;
}

/// The first byte of a [`QueryAnswer`](peer_ring_core::change::QueryAnswer).
const DECLINED: u8 = 0;
const PROMISED: u8 = 1;
const RAN: u8 = 2;
