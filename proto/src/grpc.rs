//! The gRPC service between nodes, with the feature `grpc`.
//!
//! On the wire this is the service of `proto/peer/v1/peer.proto`, usable by any gRPC client. In
//! this crate a frame is a [`RawFrame`]: the received bytes, which [`crate::Frame::decode`] checks
//! against the configured [`crate::WireLimits`] before any allocation. Set tonic's own limit on
//! both ends to [`crate::WireLimits::frame_bytes_max`] with `max_decoding_message_size`.

use bytes::{Buf, BufMut};
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

use crate::frame::RawFrame;

pub use stubs::peer_client::PeerClient;
pub use stubs::peer_server::{Peer, PeerServer};

mod stubs {
    #![allow(missing_docs, clippy::all, clippy::pedantic)]
    include!("generated/service.rs");
}

/// Passes the bytes of frames through.
#[derive(Clone, Copy, Debug, Default)]
pub struct RawCodec;

impl Codec for RawCodec {
    type Encode = RawFrame;
    type Decode = RawFrame;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for RawCodec {
    type Item = RawFrame;
    type Error = Status;

    fn encode(&mut self, RawFrame(bytes): RawFrame, to: &mut EncodeBuf<'_>) -> Result<(), Status> {
        to.put(bytes);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = RawFrame;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<RawFrame>, Status> {
        Ok(Some(RawFrame(from.copy_to_bytes(from.remaining()))))
    }
}
