//! Describes a replayed node's state: its ring, peers, work in flight and records.

use std::ops::{Bound, ControlFlow};

use crate::story::flight::{Replay, Words};
use crate::story::message::split;

/// The node's current state, one item per line.
#[must_use]
pub fn lines(replay: &Replay, words: &Words<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    let view = replay.control().view();
    lines.push(match &view.ring {
        Some(ring) => format!(
            "ring: epoch {}, {} partitions, {} replicas, fingerprint {:016x}",
            ring.epoch(),
            ring.partitions().count(),
            ring.replicas(),
            ring.fingerprint()
        ),
        None => "ring: none".to_owned(),
    });
    for peer in view.health.peers() {
        let id = peer.id.map_or_else(|| "unknown".to_owned(), |id| id.to_string());
        lines.push(format!("{}: {}, id {id}", words.name(peer.seat), peer.state.as_str()));
    }
    for (index, shard) in replay.shards().iter().enumerate() {
        let (stats, counters) = (shard.stats(), shard.coordinator().counters());
        lines.push(format!(
            "shard-{index}: {} under way; {} records, {} tombstones, {} bytes; {} replicas recovering",
            shard.coordinator().inflight(),
            stats.records,
            stats.tombstones,
            stats.bytes,
            shard.recovering()
        ));
        lines.push(format!(
            "shard-{index}: {} forwarded, {} hedged, {} repaired, {} stamped again, {} overloaded",
            counters.forwarded,
            counters.hedged_reads,
            counters.read_repairs,
            counters.restamped_writes,
            counters.overloaded
        ));
    }
    lines
}

/// The node's records under a client's key, a line each.
#[must_use]
pub fn records(replay: &Replay, key: &[u8], words: &Words<'_>) -> Vec<String> {
    let teller = words.teller();
    let is_its = |at: &[u8]| {
        let known = split(at).and_then(|(app, at)| teller.words.key_of_record(app, at));
        known.as_deref() == Some(key)
    };
    let mut lines = Vec::new();
    let replicas = replay.shards().iter().flat_map(|shard| shard.replicas());
    for (partition, replica) in replicas {
        replica.table().scan(Bound::Unbounded, &mut |at, record| {
            if is_its(at) {
                let key = teller.key(at);
                let record = match record.cached() {
                    Some(record) => teller.record(at, record),
                    None => format!("{} bytes on the disk", record.value_bytes()),
                };
                lines.push(format!("{key} in partition {partition}: {record}"));
            }
            ControlFlow::Continue(())
        });
    }
    lines
}
