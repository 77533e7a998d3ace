//! A frame with a single message in it: a batch of one.
//!
//! The bytes are identical to a [`crate::Packer`]'s output for one message. The simulator sends
//! every message this way.

use peer_ring_core::peer::Message;
use prost::Message as _;
use prost::length_delimiter_len;

use crate::checksum::{self, CHECKSUM_BYTES};
use crate::error::WireError;
use crate::frame::{
    BATCH, COMPACT, MESSAGES, RawFrame, decode_batch, is_message, opened, put_head,
};
use crate::limits::WireLimits;
use crate::message;
use crate::message::compact::{self, Compact};
use crate::version::WireVersion;
use crate::walk::fields;

impl RawFrame {
    /// Encodes a frame that holds only `message`, in `version`.
    #[must_use]
    pub fn of(message: Message, version: WireVersion) -> Self {
        let message = message::to_wire(message, version);
        Self::around((MESSAGES, message.encoded_len()), version, |mut slot| {
            message.encode(&mut slot).expect("its room was measured");
        })
    }

    /// The same for a link that has agreed on `protocol`, which may be a feature level. `None` if it is not spoken.
    #[must_use]
    pub fn under(message: Message, protocol: u32) -> Option<Self> {
        let version = WireVersion::under(protocol)?;
        if let Some(it) = Compact::of(&message).filter(|_| protocol >= compact::PROTOCOL_MIN) {
            return Some(Self::around((COMPACT, it.size()), version, |slot| it.write(slot)));
        }
        Some(Self::of(message, version))
    }

    fn around(
        (field, message_bytes): (u32, usize),
        version: WireVersion,
        write: impl FnOnce(&mut [u8]),
    ) -> Self {
        let batch_bytes = 1 + length_delimiter_len(message_bytes) + message_bytes;
        let frame_bytes = 1 + length_delimiter_len(batch_bytes) + batch_bytes;
        let extra = if version.has_checksums() { CHECKSUM_BYTES } else { 0 };
        let mut bytes = vec![0; frame_bytes + extra];
        let batch = put_head(&mut bytes, BATCH, batch_bytes);
        write(put_head(batch, field, message_bytes));
        if version.has_checksums() {
            checksum::put(&mut bytes);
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
        let (number, body) = opened(&self.0, version, limits)?;
        let mut has_one = false;
        if number == BATCH {
            for field in fields("a batch", body) {
                if is_message(field?.number, version) && std::mem::replace(&mut has_one, true) {
                    let what = "messages of a single-message frame";
                    return Err(WireError::TooMany { what, count: 2, count_max: 1 });
                }
            }
        }
        let mut found = None;
        if has_one {
            decode_batch(&self.0, body, version, limits, |message| found = Some(message))?;
        }
        found.ok_or(WireError::Missing { what: "a frame's only message" })
    }
}
