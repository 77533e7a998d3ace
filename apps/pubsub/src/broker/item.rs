//! What brokers say in their streams.
//!
//! An item is its kind, two numbers of eight bytes, a length of four, and that many bytes. Numbers are
//! little-endian. A receiver skips a kind that it does not know.

use bytes::{Buf, BufMut, BytesMut};

use crate::message::{Filter, Space};

const HEAD_BYTES: usize = 21;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Item<'a> {
    /// Nothing, except that it needs an acknowledgement.
    Ping,
    /// A message, with the run that has published it and its number there.
    Message {
        origin: u64,
        number: u64,
        encoded: &'a [u8],
    },
    /// So many subscribers want this through the sender.
    Interest {
        filter: Filter,
        count: u64,
    },
    /// This stream has named all that the sender wanted when it began.
    Listed,
    /// Asks for [`Item::Synced`] when all earlier interests are in force.
    Sync(u64),
    Synced(u64),
    /// Messages may be missing here.
    Gap,
}

impl<'a> Item<'a> {
    pub fn write(&self, into: &mut BytesMut) {
        let (kind, numbers, bytes): (u8, [u64; 2], &[u8]) = match self {
            Self::Ping => (0, [0; 2], &[]),
            Self::Message { origin, number, encoded } => (1, [*origin, *number], encoded),
            Self::Interest { filter, count } => {
                (2 + u8::from(filter.is_pattern), [filter.space as u64, *count], &filter.name)
            }
            Self::Listed => (4, [0; 2], &[]),
            Self::Sync(number) => (5, [*number, 0], &[]),
            Self::Synced(number) => (6, [*number, 0], &[]),
            Self::Gap => (7, [0; 2], &[]),
        };
        into.reserve(HEAD_BYTES + bytes.len());
        into.put_u8(kind);
        numbers.into_iter().for_each(|number| into.put_u64_le(number));
        into.put_u32_le(u32::try_from(bytes.len()).expect("a message has less than 4 GiB"));
        into.extend_from_slice(bytes);
    }

    /// Takes the first item off `rest`, if it is whole.
    pub fn read(rest: &mut &'a [u8]) -> Option<Self> {
        let (mut head, after) = rest.split_at_checked(HEAD_BYTES)?;
        let (kind, first, second) = (head.get_u8(), head.get_u64_le(), head.get_u64_le());
        let bytes;
        (bytes, *rest) = after.split_at_checked(head.get_u32_le() as usize)?;
        let space = Space::ALL.into_iter().find(|it| it.is_shared() && *it as u64 == first);
        Some(match (kind, space) {
            (1, _) => Self::Message { origin: first, number: second, encoded: bytes },
            (2 | 3, Some(space)) => {
                let filter = Filter { space, is_pattern: kind == 3, name: bytes.into() };
                Self::Interest { filter, count: second }
            }
            (4, _) => Self::Listed,
            (5, _) => Self::Sync(first),
            (6, _) => Self::Synced(first),
            (7, _) => Self::Gap,
            _ => Self::Ping,
        })
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_testkit::golden::hex;

    use super::*;
    use crate::message::Message;

    #[test]
    fn items_keep_their_form_and_are_read_only_whole() {
        let (filter, mut stream) = (Filter::pattern("a*"), BytesMut::new());
        let items = [
            Item::Interest { filter, count: 2 },
            Item::Message { origin: 1, number: 2, encoded: b"text" },
            Item::Listed,
            Item::Sync(3),
            Item::Synced(4),
        ];
        items.iter().for_each(|item| item.write(&mut stream));
        assert_eq!(stream[..23], *b"\x03\0\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x02\0\0\0a*");
        assert!((0..23).all(|end| Item::read(&mut &stream[..end]).is_none()));
        let mut rest = &stream[..];
        assert_eq!(std::iter::from_fn(|| Item::read(&mut rest)).collect::<Vec<_>>(), items);
    }

    #[test]
    fn every_item_keeps_its_bytes() {
        let interest =
            |space| Item::Interest { filter: Filter { space, ..Filter::topic("a") }, count: 7 };
        let items = [
            (Item::Ping, "00 0000000000000000 0000000000000000 00000000"),
            (
                Item::Message { origin: 7, number: 8, encoded: b"a" },
                "01 0700000000000000 0800000000000000 01000000 61",
            ),
            (interest(Space::Topics), "02 0000000000000000 0700000000000000 01000000 61"),
            (interest(Space::Shards), "02 0100000000000000 0700000000000000 01000000 61"),
            (interest(Space::Prompts), "02 0200000000000000 0700000000000000 01000000 61"),
            (Item::Listed, "04 0000000000000000 0000000000000000 00000000"),
            (Item::Sync(7), "05 0700000000000000 0000000000000000 00000000"),
            (Item::Synced(7), "06 0700000000000000 0000000000000000 00000000"),
            (Item::Gap, "07 0000000000000000 0000000000000000 00000000"),
        ];
        for (item, golden) in items {
            let mut bytes = BytesMut::new();
            item.write(&mut bytes);
            assert_eq!(
                (hex(&bytes), Item::read(&mut &bytes[..])),
                (golden.replace(' ', ""), Some(item))
            );
        }
    }

    #[test]
    fn a_message_keeps_its_bytes() {
        for (space, first) in [(Space::Topics, 0), (Space::Shards, 1), (Space::Prompts, 2)] {
            let mut bytes = Vec::new();
            Message::encode(&mut bytes, space, b"to", b"text");
            assert_eq!(bytes, [&[first][..], b"\x02\0\0\0totext"].concat());
            assert_eq!(Message::decode(&bytes), Some((space, &b"to"[..], &b"text"[..])));
        }
    }
}
