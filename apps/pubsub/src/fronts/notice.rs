//! What a client that tracks keys is told, as a message in a subscriber's queue and as a push.

use bytes::Bytes;
use peer_ring_kv::resp::reply::{Protocol, Writer};

/// The channel on which RESP2 carries invalidations.
const CHANNEL: &[u8] = b"__redis__:invalidate";

pub(super) enum Notice {
    Key(Bytes),
    AllKeys,
    /// The connection that was to get its invalidations, with this id, has ended.
    RedirectBroken(u64),
}

impl Notice {
    /// The topic and the content of its message.
    pub fn parts(&self) -> (&[u8], Vec<u8>) {
        match self {
            Self::Key(key) => (key, Vec::new()),
            Self::AllKeys => (b"", vec![0]),
            Self::RedirectBroken(id) => (b"", id.to_le_bytes().into()),
        }
    }

    pub fn of(topic: &[u8], content: &[u8]) -> Self {
        match content.try_into() {
            Ok(id) => Self::RedirectBroken(u64::from_le_bytes(id)),
            Err(_) if content.is_empty() => Self::Key(Bytes::copy_from_slice(topic)),
            Err(_) => Self::AllKeys,
        }
    }

    pub fn write(&self, writer: &mut Writer<'_>) {
        let head: &[&[u8]] = match (self, writer.protocol()) {
            (Self::RedirectBroken(_), Protocol::Resp2) => return,
            (Self::RedirectBroken(_), Protocol::Resp3) => &[b"tracking-redir-broken"],
            (_, Protocol::Resp2) => &[b"message", CHANNEL],
            (_, Protocol::Resp3) => &[b"invalidate"],
        };
        writer.push(head.len() + 1);
        head.iter().for_each(|word| writer.bulk(word));
        match self {
            Self::Key(key) => {
                writer.array(1);
                writer.bulk(key);
            }
            Self::AllKeys => writer.null(),
            Self::RedirectBroken(id) => writer.integer(id.cast_signed()),
        }
    }
}
