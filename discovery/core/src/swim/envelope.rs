//! The envelope of every datagram: a version, the sender, a timestamp, and a signature over
//! everything.
//!
//! | bytes | what |
//! |---|---|
//! | 1 | version of the layout, of identities too: 1 |
//! | 1 | the kind of body |
//! | 8 | the sender's run: drawn at random when it starts |
//! | 8 | how many datagrams the run sent before this one |
//! | 8 | the sender's wall clock, in milliseconds |
//! | .. | the body |
//! | 32 | HMAC-SHA-256 of all before it |

use peer_ring_core::actor::Wall;
use peer_ring_core::id::Seat;
use serde::Serialize;

use super::identity::GossipIdentity;
use super::key::{Keyring, TAG_BYTES};
use super::replay::{ReplayGuard, ReplayRejection};

const VERSION: u8 = 1;
const HEAD_BYTES: usize = 1 + 1 + 8 + 8 + 8;

/// The bytes that the envelope adds to a body.
pub(super) const OVERHEAD_BYTES: usize = HEAD_BYTES + TAG_BYTES;

/// The content of a datagram.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Body<'a> {
    /// A foca packet.
    Packet(&'a [u8]),
    /// Asks for the receiver's identity, and for the start that it knows for the sender's seat.
    Who(Seat),
    /// The responder's identity, and a lower bound on the requester's start.
    Here { start: u64, identity: GossipIdentity },
}

/// The numbers of dropped datagrams, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Dropped {
    /// Over the size limit.
    pub oversize: u64,
    /// Wrong protocol, wrong version, or an invalid body.
    pub malformed: u64,
    /// Not signed with any of this node's keys.
    pub unauthentic: u64,
    /// Already received.
    pub replayed: u64,
    /// With a timestamp too far from this node's clock.
    pub stale: u64,
    /// Sent by this node itself, for example because it is one of its own seeds.
    pub own: u64,
    /// Rejected by foca, such as messages from another node with this node's name.
    pub refused: u64,
}

impl Dropped {
    pub(super) fn count(&mut self, why: DropReason) {
        let kind = match why {
            DropReason::Oversize => &mut self.oversize,
            DropReason::Malformed => &mut self.malformed,
            DropReason::Unauthentic => &mut self.unauthentic,
            DropReason::Unheard(ReplayRejection::Replayed) => &mut self.replayed,
            DropReason::Unheard(ReplayRejection::Stale) => &mut self.stale,
            DropReason::Own => &mut self.own,
            DropReason::Refused => &mut self.refused,
        };
        *kind += 1;
    }
}

/// Why a datagram is dropped; each kind is a field of [`Dropped`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DropReason {
    Oversize,
    Malformed,
    Unauthentic,
    Unheard(ReplayRejection),
    Own,
    Refused,
}

/// Wraps the outgoing datagrams of one run, and unwraps incoming ones.
pub(super) struct Envelope {
    keys: Keyring,
    heard: ReplayGuard,
    run: u64,
    count: u64,
    bytes_max: usize,
}

impl Envelope {
    pub(super) fn new(keys: Keyring, heard: ReplayGuard, run: u64, bytes_max: usize) -> Self {
        Self { keys, heard, run, count: 0, bytes_max }
    }

    /// Wraps and unwraps with these keys from now on.
    pub(super) fn use_keys(&mut self, keys: Keyring) {
        self.keys = keys;
    }

    /// Builds the datagram for `body`.
    pub(super) fn wrap(&mut self, now: Wall, body: &Body<'_>) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.bytes_max);
        bytes.extend([VERSION, body.kind()]);
        bytes.extend(self.run.to_be_bytes());
        bytes.extend(self.count.to_be_bytes());
        bytes.extend(now.0.to_be_bytes());
        body.write(&mut bytes);
        let tag = self.keys.sign(&bytes);
        bytes.extend(tag.as_ref());
        self.count += 1;
        bytes
    }

    /// Returns a datagram's body, or why it is rejected. An unsigned body is never parsed.
    pub(super) fn unwrap<'a>(
        &mut self,
        now: Wall,
        bytes: &'a [u8],
    ) -> Result<Body<'a>, DropReason> {
        if bytes.len() > self.bytes_max {
            return Err(DropReason::Oversize);
        }
        if bytes.len() < OVERHEAD_BYTES || bytes[0] != VERSION {
            return Err(DropReason::Malformed);
        }
        let (signed, tag) = bytes.split_at(bytes.len() - TAG_BYTES);
        if !self.keys.vouches(signed, tag) {
            return Err(DropReason::Unauthentic);
        }
        let (head, body) = signed.split_at(HEAD_BYTES);
        let (run, count, sent) = (number(head, 2), number(head, 10), number(head, 18));
        if run == self.run {
            return Err(DropReason::Own);
        }
        self.heard.note(now, run, count, Wall(sent)).map_err(DropReason::Unheard)?;
        Body::read(head[1], body).ok_or(DropReason::Malformed)
    }
}

/// The number that starts at this byte.
fn number(head: &[u8], at: usize) -> u64 {
    head[at..at + 8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

impl<'a> Body<'a> {
    fn kind(&self) -> u8 {
        match self {
            Self::Packet(_) => 0,
            Self::Who(_) => 1,
            Self::Here { .. } => 2,
        }
    }

    fn write(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Packet(packet) => bytes.extend(*packet),
            Self::Who(seat) => encode(&seat.0, bytes),
            Self::Here { start, identity } => encode(&(start, identity), bytes),
        }
    }

    fn read(kind: u8, bytes: &'a [u8]) -> Option<Self> {
        match kind {
            0 => Some(Self::Packet(bytes)),
            1 => postcard::from_bytes(bytes).ok().map(|seat| Self::Who(Seat(seat))),
            2 => {
                let (start, identity) = postcard::from_bytes(bytes).ok()?;
                Some(Self::Here { start, identity })
            }
            _ => None,
        }
    }
}

fn encode(value: &impl Serialize, bytes: &mut Vec<u8>) {
    let encoded = postcard::to_vec(value).expect("plain data can be encoded");
    bytes.extend(encoded);
}

#[cfg(test)]
mod tests;
