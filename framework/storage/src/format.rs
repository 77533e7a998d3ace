//! The format of the tables: an ordered map of bytes, in three parts. Recent writes are in a
//! [log](crate::log), with the same keys and values.
//!
//! | part | key | value |
//! |---|---|---|
//! | `records` | a position, 8 bytes, big-endian; then the table key | a record |
//! | `places` | a position, 8 bytes, big-endian | the state of that partition's replica |
//! | `about` | `about` | the node that the records belong to |
//! | `about` | `written` | the number of the last frame of the log that is in the tables, 8 bytes |
//! | `about` | `gap` | nothing. It is there from the damage of a log until the records get a new identity |
//!
//! The position is the first position of the record's partition. A reader therefore depends on
//! neither the number of threads nor the number of partitions. Keys of more than 65,535 bytes are
//! stored as described in `long_key.rs`. The record with an empty table key holds the partition's
//! [watermarks](peer_ring_core::replica::Watermarks::encode). Those whose table keys begin with four zeros are the
//! [images](peer_ring_core::replica::imaged_key) of a checkpoint.
//!
//! Every other value starts with a one-byte format version and ends with a 4-byte checksum of its
//! key and itself. Other numbers are little-endian. A **record**:
//!
//! ```text
//! version      1    1
//! flags        1    1: a value; 2: touched; 4: expires
//! epoch        8    its version: ring, stamp and node
//! stamp        8
//! node         8
//! touched      8    if flagged
//! expires      8    if flagged
//! value             if flagged: up to the checksum
//! checksum     4    the lower half of XXH3-64 of all before it, seeded with the XXH3-64 of the key
//! ```

use bytes::BufMut;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NodeId, PartitionId};
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::record::{Freshness, RecordRef, Version};
use peer_ring_core::replica::ReplicaCounts;
use peer_ring_core::storage::PersistedPlace;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The version of the format that this build writes, and the newest that it reads.
pub const VERSION: u8 = 1;

const HAS_VALUE: u8 = 1;
const TOUCHED: u8 = 2;
const EXPIRES: u8 = 4;

pub(crate) const POSITION_BYTES: usize = 8;
const CHECKSUM_BYTES: usize = 4;

/// Where the records of a partition begin.
#[must_use]
pub fn position(partitions: Partitions, partition: PartitionId) -> [u8; POSITION_BYTES] {
    partitions.start(partition).position().to_be_bytes()
}

/// Where the records of the next partition begin; `None` when it is the last.
#[must_use]
pub fn end(partitions: Partitions, partition: PartitionId) -> Option<[u8; POSITION_BYTES]> {
    let next = PartitionId(partition.0 + 1);
    (u32::from(next.0) < partitions.count()).then(|| position(partitions, next))
}

/// Splits `key` into its partition and the bytes after the position. `None` if it is too short.
#[must_use]
pub fn split(partitions: Partitions, key: &[u8]) -> Option<(PartitionId, &[u8])> {
    let (position, rest) = key.split_first_chunk()?;
    Some((partitions.of(Key::at(u64::from_be_bytes(*position))), rest))
}

/// Appends a record after its key, which starts at offset `key` in `out`.
pub(crate) fn put_record(out: &mut Vec<u8>, key: usize, record: RecordRef<'_>) {
    let RecordRef { freshness: Freshness { version, touched, expires }, value } = record;
    let begin = out.len();
    let flag = |flag, is_set| if is_set { flag } else { 0 };
    let flags = flag(HAS_VALUE, value.is_some())
        | flag(TOUCHED, touched != Stamp::ZERO)
        | flag(EXPIRES, expires != 0);
    out.extend([VERSION, flags]);
    out.put_u64_le(version.epoch.0);
    out.put_u64_le(version.stamp.0);
    out.put_u64_le(version.node.0);
    if touched != Stamp::ZERO {
        out.put_u64_le(touched.0);
    }
    if expires != 0 {
        out.put_u64_le(expires);
    }
    out.extend_from_slice(value.unwrap_or_default());
    seal(out, key, begin);
}

/// Decodes the record stored under `key`. `None` if it is corrupt or has a newer format version.
#[must_use]
pub fn decode_record<'a>(key: &[u8], bytes: &'a [u8]) -> Option<RecordRef<'a>> {
    let mut rest = open(key, bytes)?;
    let flags = u8::from_le_bytes(take(&mut rest)?);
    let mut number = || take(&mut rest).map(u64::from_le_bytes);
    let version =
        Version { epoch: Epoch(number()?), stamp: Stamp(number()?), node: NodeId(number()?) };
    let touched = if flags & TOUCHED != 0 { Stamp(number()?) } else { Stamp::ZERO };
    let expires = if flags & EXPIRES != 0 { number()? } else { 0 };
    let value = (flags & HAS_VALUE != 0).then_some(rest);
    Some(RecordRef { freshness: Freshness { version, touched, expires }, value })
}

/// Appends a replica's state after its key, which starts at offset `key` in `out`.
pub(crate) fn put_place(out: &mut Vec<u8>, key: usize, place: PersistedPlace) {
    let begin = out.len();
    out.extend([VERSION, place.is_owner.into()]);
    out.put_u32_le(place.caught_up.bits());
    out.put_u32_le(place.joined.bits());
    seal(out, key, begin);
}

/// Decodes the replica state stored under `key`. `None` as for a record.
#[must_use]
pub fn decode_place(key: &[u8], bytes: &[u8]) -> Option<PersistedPlace> {
    let mut rest = open(key, bytes)?;
    let is_owner = take(&mut rest)? == [1];
    let mut counts = || take(&mut rest).map(|it| ReplicaCounts::of_bits(u32::from_le_bytes(it)));
    Some(PersistedPlace { is_owner, caught_up: counts()?, joined: counts()? })
}

/// Appends the checksum of the value `out[begin..]` and its key `out[key..begin]`.
pub(crate) fn seal(out: &mut Vec<u8>, key: usize, begin: usize) {
    let checksum = checksum(&out[key..begin], &out[begin..]);
    out.extend(checksum);
}

/// The bytes between the version and the checksum, if both are valid.
pub(crate) fn open<'a>(key: &[u8], bytes: &'a [u8]) -> Option<&'a [u8]> {
    let (covered, said) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
    let (version, content) = covered.split_first()?;
    (*version == VERSION && *said == checksum(key, covered)).then_some(content)
}

/// Takes the first bytes of `from`.
pub(crate) fn take<const N: usize>(from: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = from.split_first_chunk()?;
    *from = rest;
    Some(*first)
}

fn checksum(key: &[u8], bytes: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let [a, b, c, d, ..] = xxh3_64_with_seed(bytes, xxh3_64(key)).to_le_bytes();
    [a, b, c, d]
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRESHNESS: Freshness = Freshness {
        version: Version { epoch: Epoch(3), stamp: Stamp(0x1122_3344), node: NodeId(7) },
        touched: Stamp(0x1122_3355),
        expires: 1_800_000_000_000,
    };

    fn key(partitions: Partitions, partition: PartitionId) -> Vec<u8> {
        [&position(partitions, partition)[..], b"k"].concat()
    }

    /// The bytes that `put` appends to a key.
    fn after(key: &[u8], put: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
        let mut bytes = key.to_vec();
        put(&mut bytes);
        bytes.split_off(key.len())
    }

    fn encode_record(key: &[u8], record: RecordRef<'_>) -> Vec<u8> {
        after(key, |out| put_record(out, 0, record))
    }

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// These bytes are on users' disks: they are read by every later release.
    #[test]
    fn what_is_on_disks_keeps_its_form() {
        let partitions = Partitions::new(256).unwrap();
        let key = key(partitions, PartitionId(0xab));
        assert_eq!(hex(&key), "ab000000000000006b");
        let whole = RecordRef { freshness: FRESHNESS, value: Some(b"value") };
        let record = "0107030000000000000044332211000000000700000000000000\
                      553322110000000000505c18a301000076616c7565";
        assert_eq!(hex(&encode_record(&key, whole)), format!("{record}b0301a28"));
        let place = PersistedPlace {
            is_owner: true,
            caught_up: ReplicaCounts::ALL,
            joined: ReplicaCounts::only(3),
        };
        let encoded = after(&key[..8], |out| put_place(out, 0, place));
        assert_eq!(hex(&encoded), "0101ffff0100080000007cff489d");
    }

    #[test]
    fn a_record_comes_back_as_it_was() {
        let bare = Freshness { touched: Stamp::ZERO, expires: 0, ..FRESHNESS };
        for freshness in [FRESHNESS, bare, Freshness::NONE] {
            for value in [None, Some(&b""[..]), Some(b"some text")] {
                let record = RecordRef { freshness, value };
                let bytes = encode_record(b"key", record);
                assert_eq!(decode_record(b"key", &bytes), Some(record));
            }
        }
    }

    #[test]
    fn what_was_changed_cut_or_put_under_another_key_is_not_believed() {
        let bytes = encode_record(b"key", RecordRef { freshness: FRESHNESS, value: Some(b"v") });
        assert_eq!(decode_record(b"kez", &bytes), None);
        for at in 0..bytes.len() {
            assert_eq!(decode_record(b"key", &bytes[..at]), None);
            let mut changed = bytes.clone();
            changed[at] ^= 0x10;
            assert_eq!(decode_record(b"key", &changed), None, "byte {at}");
        }
    }

    #[test]
    fn a_key_tells_its_partition() {
        for count in [1, 3, 256] {
            let partitions = Partitions::any(count).unwrap();
            for partition in partitions.iter() {
                let key = key(partitions, partition);
                assert_eq!(split(partitions, &key), Some((partition, &b"k"[..])));
            }
        }
        assert_eq!(split(Partitions::default(), b"short"), None);
    }
}
