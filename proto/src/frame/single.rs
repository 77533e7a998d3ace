//! A frame with a single message in it: a batch of one, made and read without a list.
//!
//! The bytes are identical to a [`crate::Packer`]'s output for one message. The simulator sends
//! every message this way.

use bytes::BufMut;
use peer_ring_core::peer::Message;
use prost::Message as _;
use prost::length_delimiter_len;

use crate::checksum::{self, CHECKSUM_BYTES};
use crate::error::WireError;
use crate::frame::{BATCH, MESSAGES, RawFrame, delimited, opened};
use crate::limits::WireLimits;
use crate::message::{self, direct::Direct};
use crate::version::WireVersion;
use crate::walk::fields;

impl RawFrame {
    /// Encodes a frame that holds only `message`, in `version`.
    #[must_use]
    pub fn of(message: Message, version: WireVersion) -> Self {
        if let Some(direct) = Direct::of(&message, version) {
            return Self::around(direct.size(), version, |slot| direct.write(slot));
        }
        let message = message::to_wire(message, version);
        Self::around(message.encoded_len(), version, |mut slot| {
            message.encode(&mut slot).expect("its room was measured");
        })
    }

    fn around(message_bytes: usize, version: WireVersion, write: impl FnOnce(&mut [u8])) -> Self {
        let batch_bytes = 1 + length_delimiter_len(message_bytes) + message_bytes;
        let frame_bytes = 1 + length_delimiter_len(batch_bytes) + batch_bytes;
        let extra = if version.has_checksums() { CHECKSUM_BYTES } else { 0 };
        let mut bytes = Vec::with_capacity(frame_bytes + extra);
        // Writing into a slice of the right length avoids a capacity check per byte.
        bytes.resize(frame_bytes, 0);
        let mut slot = &mut bytes[..];
        for (number, length) in [(BATCH, batch_bytes), (MESSAGES, message_bytes)] {
            slot.put_u8(delimited(number));
            prost::encode_length_delimiter(length, &mut slot).expect("its room was measured");
        }
        write(slot);
        if version.has_checksums() {
            checksum::put(&mut bytes, 0);
        }
        Self(bytes.into())
    }

    /// The only message of a frame, on a link that speaks `version`.
    ///
    /// # Errors
    /// As [`crate::Frame::decode`], and when the frame holds anything else.
    pub fn only_message(
        self,
        version: WireVersion,
        limits: &WireLimits,
    ) -> Result<Message, WireError> {
        let (number, body) = opened(self, version, limits)?;
        let mut found = None;
        if number == BATCH {
            for field in fields("a batch", &body) {
                let field = field?;
                if field.number == MESSAGES && found.replace(field.payload("a batch")?).is_some() {
                    let what = "messages of a single-message frame";
                    return Err(WireError::TooMany { what, count: 2, count_max: 1 });
                }
            }
        }
        let at = found.ok_or(WireError::Missing { what: "a frame's only message" })?;
        message::decode(body.slice(at), limits)
    }
}
