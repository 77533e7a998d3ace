//! Large messages: the payload is sent as it is, and only the other fields are encoded up front.
//!
//! A command or reply of many megabytes is already in memory, often for several peers at once.
//! Encoding the whole message would copy it for each peer, on a thread that all other work waits
//! for. So the payload field is written last, which protobuf allows, and its bytes are sliced in
//! place.

use bytes::{BufMut, Bytes};
use prost::Message as _;

use crate::chunk::Chunk;
use crate::frame::delimited;
use crate::wire::{self, forwarded::Outcome, message::Body};

/// The unsent part of a large message.
#[derive(Debug)]
pub(super) struct LargeMessage {
    stream: u64,
    head: Bytes,
    payload: Bytes,
    /// The in-flight notice for the receiver, if the receiver is waiting for this message.
    pub notice: Option<wire::Message>,
}

impl LargeMessage {
    pub fn new(stream: u64, message: wire::Message, notice: Option<wire::Message>) -> Self {
        let (head, payload) = encode(message);
        Self { stream, head, payload, notice }
    }

    /// How many bytes are left.
    pub fn bytes(&self) -> usize {
        self.head.len() + self.payload.len()
    }

    /// The next piece of at most `bytes_max`; `None` when nothing is left.
    pub fn cut(&mut self, bytes_max: usize) -> Option<Chunk> {
        if self.head.is_empty() {
            return Chunk::cut(self.stream, &mut self.payload, bytes_max);
        }
        let mut chunk = Chunk::cut(self.stream, &mut self.head, bytes_max)?;
        chunk.is_last &= self.payload.is_empty();
        Some(chunk)
    }
}

/// Encodes `message` in two parts, the second being the uncopied payload. Without a payload, the
/// first part is the whole message.
fn encode(mut message: wire::Message) -> (Bytes, Bytes) {
    let Some((body, field, payload)) = message.body.as_mut().and_then(take_payload) else {
        return (message.encode_to_vec().into(), Bytes::new());
    };
    let content = match &message.body {
        Some(Body::Execute(execute)) => execute.encode_to_vec(),
        Some(Body::Forward(forward)) => forward.encode_to_vec(),
        Some(Body::Executed(executed)) => executed.encode_to_vec(),
        _ => Vec::new(),
    };
    message.body = None;
    let mut head = message.encode_to_vec();
    let length_bytes = prost::length_delimiter_len(payload.len());
    head.put_u8(delimited(body));
    let put = |length, head: &mut Vec<u8>| {
        prost::encode_length_delimiter(length, head).expect("a vector grows as needed");
    };
    put(content.len() + 1 + length_bytes + payload.len(), &mut head);
    head.extend_from_slice(&content);
    head.put_u8(delimited(field));
    put(payload.len(), &mut head);
    (head.into(), payload)
}

/// Removes the payload from `body`. Returns the body's field number, the payload's field number,
/// and the payload.
fn take_payload(body: &mut Body) -> Option<(u32, u32, Bytes)> {
    match body {
        Body::Execute(execute) => Some((3, 3, std::mem::take(&mut execute.command))),
        Body::Executed(executed) => Some((4, 1, std::mem::take(&mut executed.reply))),
        Body::Forward(forward) => Some((8, 4, std::mem::take(&mut forward.command))),
        Body::Forwarded(wire::Forwarded { outcome: Some(Outcome::Reply(reply)) }) => {
            Some((9, 1, std::mem::take(reply)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Instant;
    use peer_ring_core::app::Plan;
    use peer_ring_core::id::{AppId, Epoch, NodeId, PartitionId, RequestId};
    use peer_ring_core::key::Key;
    use peer_ring_core::peer::{Body, Execute, GivenStamp, Message, Request, Response};
    use peer_ring_core::record::Version;

    use super::*;
    use crate::limits::WireLimits;
    use crate::message::{decode, to_wire};
    use crate::version::WireVersion;

    fn sent(body: Body) -> (Message, usize) {
        let message = Message { epoch: Epoch(5), body };
        let mut large = LargeMessage::new(1, to_wire(message, WireVersion::NEWEST), None);
        let (bytes, mut whole) = (large.bytes(), Vec::new());
        while let Some(chunk) = large.cut(100) {
            whole.extend_from_slice(&chunk.bytes);
            assert_eq!(chunk.is_last, large.bytes() == 0);
        }
        assert_eq!(whole.len(), bytes);
        (decode(whole.into(), &WireLimits::default()).unwrap(), bytes)
    }

    #[test]
    fn a_message_whose_payload_comes_last_says_the_same() {
        let (id, payload) = (RequestId(7), Bytes::from(vec![3; 1_000]));
        let stamp = Some(Version { node: NodeId(9), ..Version::NONE });
        let (partition, app) = (PartitionId(300), AppId(9));
        let command = payload.clone();
        let execute = Execute { partition, app, command, stamp, wants_seen: true, register: None };
        let (plan, until) = (Plan::write(3, 2), Some(Instant(4)));
        let (key, command) = (Key::at(1), payload.clone());
        let given = stamp.map(|version| GivenStamp { version, is_second: true });
        let forward = Request::Forward {
            app,
            key,
            plan,
            command,
            timeout_ms: 8,
            until,
            stamp: given,
            change: None,
            namespace: None,
        };
        let (reply, seen) = (payload.clone(), Bytes::from_static(b"seen"));
        let bodies = [
            Body::Request { id, request: Request::Execute(execute) },
            Body::Request { id, request: forward },
            Body::Response {
                id,
                response: Response::Executed { reply, seen, vote: Default::default() },
            },
            Body::Response { id, response: Response::Forwarded(Ok(payload)) },
        ];
        for body in bodies {
            let (received, _) = sent(body.clone());
            assert_eq!(received, Message { epoch: Epoch(5), body });
        }
    }

    #[test]
    fn what_has_no_payload_of_its_own_is_encoded_as_a_whole() {
        let keys = vec![Bytes::from(vec![3; 1_000]); 3];
        let request = Request::Fetch { partition: PartitionId(1), keys };
        let body = Body::Request { id: RequestId(7), request };
        assert_eq!(sent(body.clone()).0.body, body);
    }
}
