//! peer-ring's wire protocol: the encoding of messages between nodes.
//!
//! `proto/peer/v1/peer.proto` defines the format. This crate converts core's messages to and from
//! that format and trusts no input: sizes and counts are checked against [`WireLimits`] before any
//! allocation, ranges and names before core sees them. The crate does no I/O. A link passes
//! outgoing messages to a [`Packer`] and takes [`RawFrame`]s from it; the receiver passes those to
//! [`Frame::decode`]. Nodes of different releases use the newest [`version`] that both support. The
//! crate also encodes the cluster state that a node [persists](kept). The feature `grpc` adds the
//! service, in the module `grpc`.
//!
//! ```
//! use peer_ring_core::id::{Epoch, RequestId};
//! use peer_ring_core::peer::{Body, Message, Request};
//! use peer_ring_proto::{Frame, Packer, QueueLimits, WireLimits, WireVersion, decode, encode};
//!
//! let limits = WireLimits::default();
//! let body = Body::Request { id: RequestId(1), request: Request::Probe };
//! let message = Message { epoch: Epoch(7), body };
//!
//! // One message by itself.
//! let version = WireVersion::NEWEST;
//! assert_eq!(decode(encode(&message, version), &limits)?, message);
//!
//! // What one turn of a link queued goes out as one frame.
//! let mut packer = Packer::new(&limits, version, QueueLimits::default());
//! packer.push(message.clone())?;
//! packer.push(message.clone())?;
//! let raw = packer.pop().expect("two messages are waiting");
//! assert_eq!(Frame::decode(raw, version, &limits)?, Frame::Batch(vec![message.clone(), message]));
//! assert!(packer.is_empty());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![deny(missing_docs)]

mod checksum;
pub mod chunk;
pub mod error;
pub mod flight;
pub mod frame;
#[cfg(feature = "grpc")]
pub mod grpc;
pub mod hello;
pub mod kept;
pub mod limits;
pub mod message;
pub mod pack;
pub mod version;
mod walk;
pub mod wire;

pub use chunk::{Chunk, Reassembler};
pub use error::WireError;
pub use frame::{Frame, RawFrame};
pub use limits::WireLimits;
pub use message::{decode, encode, encoded_len};
pub use pack::{PackError, Packer, QueueLimits};
pub use version::WireVersion;
