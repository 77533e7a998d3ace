use std::num::NonZeroU8;

use peer_ring_core::app::{decode, encode};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NodeId};
use proptest::prelude::*;

use super::*;

/// Numbers of every length.
fn numbers() -> impl Strategy<Value = u64> {
    (any::<u64>(), 0..u64::BITS).prop_map(|(bits, shift)| bits >> shift)
}

fn expiries() -> impl Strategy<Value = Option<Expiry>> {
    prop::option::of(numbers().prop_map(Expiry))
}

fn strings() -> impl Strategy<Value = Bytes> {
    let lengths = prop_oneof![0..4_usize, 120..136_usize];
    lengths.prop_flat_map(|it| prop::collection::vec(any::<u8>(), it)).prop_map(Bytes::from)
}

fn commands() -> impl Strategy<Value = Command> {
    let names = prop::sample::select(&["default", "default:3", "sessions"][..]);
    let puts = prop::option::of((strings(), expiries()));
    (names, strings(), puts).prop_map(|(name, key, put)| Command {
        namespace: Namespace::new(name).unwrap(),
        quorum: Quorum::default(),
        action: match put {
            Some((value, expires)) => Action::Put { key, value, expires },
            None => Action::Get { key },
        },
    })
}

fn replies() -> impl Strategy<Value = Reply> {
    let parts = ([numbers(), numbers(), numbers()], strings(), expiries(), 0..3);
    parts.prop_map(|([epoch, stamp, node], value, expires, kind)| {
        let version = Version { epoch: Epoch(epoch), stamp: Stamp(stamp), node: NodeId(node) };
        match kind {
            0 => Reply::Value(None),
            1 => Reply::Value(Some(Found { value, version, expires })),
            _ => Reply::Done { version, existed: false },
        }
    })
}

/// `bytes` with each byte replaced by each of some others, cut short, and too long.
fn damaged(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    (0..=bytes.len()).flat_map(move |at| {
        let rest = bytes.get(at + 1..).unwrap_or_default();
        let replaced = [0, 1, 2, 0x7f, 0x80, 0xff].map(|it| [&bytes[..at], &[it], rest].concat());
        replaced.into_iter().chain([bytes[..at].to_vec()])
    })
}

proptest! {
    #[test]
    fn a_plain_command_has_the_bytes_that_serde_gives_it(command in commands()) {
        let (action, bytes) = (PlainAction::of(&command).unwrap(), encode(&command));
        prop_assert_eq!(&action.encode(&command.namespace), &bytes);
        prop_assert_eq!(PlainAction::decode(&bytes), Some((command.namespace.clone(), action)));
    }

    #[test]
    fn a_plain_reply_has_the_bytes_that_serde_gives_it(reply in replies()) {
        let bytes = encode(&reply);
        let plain = PlainReply::decode(&bytes).unwrap();
        prop_assert_eq!((&plain.encode(), Reply::from(plain)), (&bytes, reply));
    }

    #[test]
    fn what_passes_for_plain_means_the_same_to_serde(command in commands(), reply in replies()) {
        for bytes in damaged(&encode(&command)) {
            if let Some((namespace, action)) = PlainAction::decode(&bytes) {
                prop_assert_eq!(decode(&bytes), Ok(action.to_command(&namespace)));
            }
        }
        for bytes in damaged(&encode(&reply)) {
            if let Some(reply) = PlainReply::decode(&bytes) {
                prop_assert_eq!(decode(&bytes), Ok(Reply::from(reply)));
            }
        }
    }

    #[test]
    fn a_command_with_a_quorum_of_its_own_is_not_plain(command in commands()) {
        let command = Command { quorum: Quorum { n: None, q: NonZeroU8::new(1) }, ..command };
        prop_assert_eq!(PlainAction::of(&command), None);
        prop_assert!(PlainAction::decode(&encode(&command)).is_none());
    }
}
