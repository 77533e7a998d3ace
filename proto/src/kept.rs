//! The state that a node persists besides its records: its identity, the ring, and its votes.
//!
//! The state is one small file, which is replaced as a whole on every change:
//!
//! ```text
//! "peer-ring kept"     14 bytes
//! version              1    4 if a ring has a feature level, 3 with a logged namespace, 2 with a shape, else 1
//! length               4    of the content; numbers are little-endian
//! content                   `Kept` in peer.proto
//! checksum             8    XXH3-64 of everything before it
//! ```
//!
//! The framing is the same in all versions, so integrity is checked before the version matters. A
//! damaged or incomplete file is an error and is never treated as empty, because a node that
//! forgets a vote could vote differently. Such a node can only continue under a new identity.
//!
//! ```
//! use peer_ring_core::reconfiguration::paxos::State;
//! use peer_ring_core::id::NodeId;
//! use peer_ring_core::identity::PersistedIdentity;
//! use peer_ring_proto::kept::{KeptError, decode, encode};
//!
//! let who = PersistedIdentity { id: NodeId(1), vote: NodeId(2) };
//! let file = encode(who, &State::default());
//! assert_eq!(decode(file.clone()), Ok((who, State::default())));
//!
//! let torn = decode(file.slice(..20));
//! assert_eq!(torn, Err(KeptError::Torn { bytes: 20, expected: file.len() }));
//! ```

use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::id::NodeId;
use peer_ring_core::identity::PersistedIdentity;
use peer_ring_core::reconfiguration::paxos::State;
use peer_ring_core::reconfiguration::witness::Ledger;
use prost::Message as _;
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64;

use crate::error::{WireError, in_range};
use crate::limits::WireLimits;
use crate::message::{paxos, ring};
use crate::wire;

/// The newest version of the format. It is written when a ring has a feature level, and differs in nothing
/// else. An older build must not start with such a ring: it would merge records across generations.
pub const VERSION: u8 = 4;
/// The same for a ring with a logged namespace: an older build would not log.
const LOG_VERSION: u8 = 3;
/// The same for a ring with a shape: an older build would look for records in the wrong places.
const SHAPE_VERSION: u8 = 2;
/// The version that is written otherwise.
const FIRST_VERSION: u8 = 1;

const MAGIC: &[u8; 14] = b"peer-ring kept";
/// The size of the header.
const HEAD_BYTES: usize = MAGIC.len() + 1 + 4;
const CHECKSUM_BYTES: usize = 8;

/// Why a node's state file cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum KeptError {
    /// The file does not start like a state file.
    #[error("this is not a node state file")]
    Foreign,
    /// The file is incomplete.
    #[error("it is truncated: it has {bytes} bytes, and should have at least {expected}")]
    Torn {
        /// The actual size.
        bytes: usize,
        /// The expected size, as far as it can be determined.
        expected: usize,
    },
    /// The file is corrupt.
    #[error("it is damaged: its checksum is {said:016x}, but its bytes hash to {found:016x}")]
    Damaged {
        /// The checksum in the file.
        said: u64,
        /// The checksum computed from its bytes.
        found: u64,
    },
    /// Another version of peer-ring wrote it.
    #[error(
        "it is of version {found}, and this build reads version {VERSION}: the node ran a newer \
         build, and cannot be downgraded"
    )]
    Version {
        /// Its version.
        found: u8,
    },
    /// The checksum is correct but the content is invalid.
    #[error("its content is not valid node state: {0}")]
    Malformed(#[from] WireError),
}

/// Encodes a node's identity and voter state as a file.
#[must_use]
pub fn encode(who: PersistedIdentity, state: &State) -> Bytes {
    let content = to_content(who, state);
    let length = content.encoded_len();
    let mut file = Vec::with_capacity(HEAD_BYTES + length + CHECKSUM_BYTES);
    file.extend_from_slice(MAGIC);
    let rings = state.ring.iter().chain(state.accepted.iter().map(|(_, ring)| ring));
    let versions = rings.map(|ring| match (ring.has_logs(), ring.has_shape()) {
        _ if ring.is_finalized() => VERSION,
        (true, _) => LOG_VERSION,
        (false, true) => SHAPE_VERSION,
        (false, false) => FIRST_VERSION,
    });
    file.push(versions.max().unwrap_or(FIRST_VERSION));
    let length = u32::try_from(length).expect("two rings are a few megabytes");
    file.extend_from_slice(&length.to_le_bytes());
    content.encode(&mut file).expect("a vector grows as needed");
    let checksum = xxh3_64(&file);
    file.extend_from_slice(&checksum.to_le_bytes());
    file.into()
}

/// Decodes a node's identity and voter state from a file.
///
/// # Errors
/// [`KeptError`] when the file is incomplete, corrupt or unreadable.
pub fn decode(file: Bytes) -> Result<(PersistedIdentity, State), KeptError> {
    let (version, content) = opened(file)?;
    if !(FIRST_VERSION..=VERSION).contains(&version) {
        return Err(KeptError::Version { found: version });
    }
    let content = wire::PersistedIdentity::decode(content)
        .map_err(|error| WireError::malformed("a node's persisted state", &error))?;
    let who = PersistedIdentity {
        id: in_range("the identity of data", content.id, 1, u64::MAX).map(NodeId)?,
        vote: in_range("the identity of votes", content.vote, 1, u64::MAX).map(NodeId)?,
    };
    Ok((who, to_state(content)?))
}

/// Checks a file's integrity and returns its version and content.
fn opened(mut file: Bytes) -> Result<(u8, Bytes), KeptError> {
    let bytes = file.len();
    let begins_well = MAGIC[..bytes.min(MAGIC.len())] == file[..bytes.min(MAGIC.len())];
    if !begins_well {
        return Err(KeptError::Foreign);
    }
    let torn = |expected| KeptError::Torn { bytes, expected };
    let head = file.get(MAGIC.len()..HEAD_BYTES).ok_or(torn(HEAD_BYTES + CHECKSUM_BYTES))?;
    let version = head[0];
    let length = u32::from_le_bytes(head[1..].try_into().expect("four bytes")) as usize;
    let end = bytes.checked_sub(CHECKSUM_BYTES).filter(|end| HEAD_BYTES + length <= *end);
    let end = end.ok_or(torn(HEAD_BYTES + length + CHECKSUM_BYTES))?;
    // A file that is too long is damaged, and its last bytes are unlikely to be a checksum.
    let (covered, said) = file.split_at(end);
    let said = u64::from_le_bytes(said.try_into().expect("eight bytes"));
    let found = xxh3_64(covered);
    if said != found || HEAD_BYTES + length != end {
        return Err(KeptError::Damaged { said, found });
    }
    file.truncate(end);
    Ok((version, file.split_off(HEAD_BYTES)))
}

pub(crate) fn to_content(who: PersistedIdentity, state: &State) -> wire::PersistedIdentity {
    let State { ring, promised, accepted, ledger } = state;
    wire::PersistedIdentity {
        id: who.id.0,
        vote: who.vote.0,
        ring: ring.as_deref().map(ring::encode),
        promised: Some((*promised).into()),
        accepted: accepted.as_ref().map(|(ballot, ring)| paxos::from_proposal(*ballot, ring)),
        ledger: if *ledger == Ledger::default() { Bytes::new() } else { ledger.encode() },
    }
}

pub(crate) fn to_state(content: wire::PersistedIdentity) -> Result<State, WireError> {
    // Persisted state was already checked against the limits on receipt.
    let limits = WireLimits { members_max: usize::MAX, ..WireLimits::default() };
    let wire::PersistedIdentity { ring, promised, accepted, ledger, .. } = content;
    let ledger = Ledger::decode(&ledger).ok_or(WireError::Missing { what: "a valid ledger" })?;
    let ring = ring.map(|ring| ring::decode(ring, &limits)).transpose()?;
    let accepted = accepted.map(|accepted| paxos::to_proposal(accepted, &limits)).transpose()?;
    Ok(State { ring: ring.map(Arc::new), promised: paxos::to_ballot(promised)?, accepted, ledger })
}
