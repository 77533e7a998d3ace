//! A node's initial data: the records that it found on disk at startup.

use bytes::Bytes;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NodeId, PartitionId};
use peer_ring_core::peer::Entry;
use peer_ring_core::record::{Freshness, Record, RecordRef, Version};
use peer_ring_core::replica::ReplicaCounts;
use peer_ring_core::storage::{Change, PersistedPlace};

use crate::flight::cursor::{Cursor, put_bytes, put_u32, put_u64};
use crate::flight::entry::NO_TURN;
use crate::flight::{FlightError, record};

/// The tags that follow [`NO_TURN`]. Lower values are the reasons for ending a recording.
const RECORD: u8 = 16;
const PLACE: u8 = 17;
const WHAT: &str = "what the node held";

/// Whether a payload holds initial data.
pub(super) fn is_held(payload: &[u8]) -> bool {
    matches!(payload, [NO_TURN, RECORD | PLACE, ..])
}

/// Encodes a record of the replica of `partition` for the recording.
#[must_use]
pub fn held_record(partition: PartitionId, key: &[u8], record: RecordRef<'_>) -> Vec<u8> {
    let mut payload = vec![NO_TURN, RECORD];
    put_u32(&mut payload, partition.0.into());
    put_entry(&mut payload, key, record);
    sealed(&payload)
}

/// Encodes the persisted place of the replica of `partition` for the recording.
#[must_use]
pub fn held_place(partition: PartitionId, place: PersistedPlace) -> Vec<u8> {
    let mut payload = vec![NO_TURN, PLACE];
    put_u32(&mut payload, partition.0.into());
    payload.push(place.is_owner.into());
    put_u32(&mut payload, place.caught_up.bits());
    put_u32(&mut payload, place.joined.bits());
    sealed(&payload)
}

/// Encodes a record and its key.
pub(super) fn put_entry(into: &mut Vec<u8>, key: &[u8], record: RecordRef<'_>) {
    let RecordRef { freshness: Freshness { version, touched, expires }, value } = record;
    put_bytes(into, key);
    for number in [version.epoch.0, version.stamp.0, version.node.0, touched.0, expires] {
        put_u64(into, number);
    }
    into.push(value.is_some().into());
    put_bytes(into, value.unwrap_or_default());
}

/// Decodes a record and its key.
pub(super) fn take_entry(cursor: &mut Cursor) -> Result<Entry, FlightError> {
    let key = cursor.bytes("key")?;
    let mut number = || cursor.u64("freshness");
    let (epoch, stamp) = (Epoch(number()?), Stamp(number()?));
    let version = Version { epoch, stamp, node: NodeId(number()?) };
    let freshness = Freshness { version, touched: Stamp(number()?), expires: number()? };
    let has_value = cursor.flag("value")?;
    let value = Some(cursor.bytes("value")?).filter(|_| has_value);
    Ok(Entry { key, record: Record { freshness, value } })
}

fn sealed(payload: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(record::HEAD_BYTES + payload.len());
    record::put(&mut bytes, payload);
    bytes
}

/// Decodes a replica's record or persisted place.
pub(super) fn decode(payload: Bytes) -> Result<Change, FlightError> {
    let mut cursor = Cursor::new(WHAT, payload);
    let _ = cursor.u8("kind")?;
    let kind = cursor.u8("kind")?;
    let Ok(partition) = u16::try_from(cursor.u32("partition")?).map(PartitionId) else {
        return cursor.wrong("partition");
    };
    let change = match kind {
        RECORD => {
            let Entry { key, record } = take_entry(&mut cursor)?;
            Change::Record { partition, key, record }
        }
        _ => {
            let is_owner = cursor.flag("place")?;
            let mut counts = || cursor.u32("place").map(ReplicaCounts::of_bits);
            let (caught_up, joined) = (counts()?, counts()?);
            Change::Place(partition, PersistedPlace { is_owner, caught_up, joined })
        }
    };
    cursor.end()?;
    Ok(change)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Change {
        let payload = record::first(bytes).unwrap();
        assert!(is_held(&bytes[payload.clone()]));
        decode(Bytes::copy_from_slice(&bytes[payload])).unwrap()
    }

    #[test]
    fn what_was_held_is_read_as_it_was() {
        let version = Version { epoch: Epoch(2), stamp: Stamp(3), node: NodeId(4) };
        let freshness = Freshness { version, touched: Stamp(5), expires: 6 };
        let (partition, key) = (PartitionId(7), Bytes::from_static(b"key"));
        for value in [None, Some(Bytes::new()), Some(Bytes::from_static(b"value"))] {
            let record = Record { freshness, value };
            let bytes = held_record(partition, &key, record.view());
            assert_eq!(read(&bytes), Change::Record { partition, key: key.clone(), record });
        }
        let (caught_up, joined) = (ReplicaCounts::ALL, ReplicaCounts::only(3));
        let place = PersistedPlace { is_owner: true, caught_up, joined };
        assert_eq!(read(&held_place(partition, place)), Change::Place(partition, place));
    }
}
