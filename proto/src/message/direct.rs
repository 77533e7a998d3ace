//! The few messages that every command sends, written and read without prost's types in between.
//!
//! The bytes are those that prost writes. The reader takes only that form, with the fields in order and none that
//! it does not know. It leaves all other input to prost, and so all errors. The tests compare the two.

mod fields;
mod read;
mod write;

pub(super) use read::read;
pub(crate) use write::Direct;

#[cfg(test)]
mod tests {
    use peer_ring_core::id::{Epoch, RequestId};
    use peer_ring_core::peer::{Body, Message, Response};

    use super::*;
    use crate::version::WireVersion;

    #[test]
    fn what_is_written_directly_is_read_directly_unless_it_has_more() {
        let response = Response::Forwarded(Ok("reply".into()));
        let message =
            Message { epoch: Epoch(7), body: Body::Response { id: RequestId(300), response } };
        let direct = Direct::of(&message, WireVersion::NEWEST).unwrap();
        let mut bytes = vec![0; direct.size()];
        direct.write(&mut bytes);
        assert_eq!(read(&bytes.clone().into()), Some(message));
        assert_eq!(read(&[&bytes[..], &[8, 1]].concat().into()), None);
    }
}
