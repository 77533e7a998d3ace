//! Node statistics.

use std::time::Duration;

use peer_ring_core::coordinator::Counters;
use peer_ring_core::failure::Failure;
use peer_ring_core::handoff::transfer;
use peer_ring_core::id::{NodeId, NodeName};
use peer_ring_core::peer::Lane;
use peer_ring_core::reconfiguration::node_status::Progress;
use peer_ring_core::replica::TableStats;
use peer_ring_proto::WireVersion;

/// The counters of one shard, or their sums over a node's shards.
#[derive(Clone, Debug, Default)]
pub struct ShardStats {
    /// What the replicas hold.
    pub table: TableStats,
    /// Transfer counters.
    pub moved: transfer::Counters,
    /// Requests in flight.
    pub inflight: usize,
    /// The coordinator's counters.
    pub counters: Counters,
    /// Reads that the read cache answered.
    pub cached_reads: u64,
    /// Requests that were [slow](crate::Config::slow_after).
    pub slow: u64,
    /// Requests that were answered, and how fast.
    pub latency: Latencies,
    /// Requests that failed, by the failure's code.
    pub failures: Vec<(&'static str, u64)>,
}

/// A node's statistics.
#[derive(Clone, Debug, Default)]
pub struct NodeStats {
    /// The sums over its shards.
    pub shards: ShardStats,
    /// The ring; all zero while there is none.
    pub ring: RingStats,
    /// Its links.
    pub links: Vec<LinkStats>,
    /// The links to ring members that are not established.
    pub missing_links: Vec<(NodeName, Lane)>,
    /// Frames from peers that were corrupted in transit. Each one closed its link.
    pub frames_damaged: u64,
    /// The memory that records may take, if there is a limit.
    pub memory_bytes_max: Option<u64>,
    /// Partitions that were empty on all owners when this node restarted, although the node had
    /// held records. The node remembers that only with a data directory.
    pub partitions_lost: u64,
    /// Partitions where a majority of owners had lost their records when this node restarted, while
    /// the others still had some. Writes acknowledged only by that majority are lost. Counted only
    /// if the node has records, or its data directory shows that it had some. For records with a smaller
    /// replica count, only the owners that keep them count.
    pub partitions_in_doubt: u64,
    /// Whether the node casts no votes because it cannot persist them.
    pub is_mute: bool,
    /// The number of times that records were synced to disk.
    pub records_syncs: u64,
    /// Reads of evicted values from the disk.
    pub values_loaded: u64,
    /// Reads of evicted values that failed.
    pub values_unreadable: u64,
    /// Whether records are on disk, too.
    pub is_on_disk: bool,
    /// Whether the disk rejects writes, so that this node acknowledges nothing.
    pub is_unkept: bool,
    /// Whether the disk has lost records since the start.
    pub is_damaged: bool,
    /// Whether records are only in memory because the disk stopped accepting writes.
    pub has_given_up_disk: bool,
}

/// One node's view of the ring, and its progress under that ring.
#[derive(Clone, Copy, Debug, Default)]
pub struct RingStats {
    /// Its number.
    pub epoch: u64,
    /// Whether partitions move.
    pub is_moving: bool,
    /// How many members it has.
    pub members: usize,
    /// The node's progress. `None` until all its shards have applied the ring.
    pub progress: Option<Progress>,
    /// This node's attempts to decide the next ring.
    pub decrees_proposed: u64,
    /// Rings that this node has learnt of, each decided once.
    pub decrees_learnt: u64,
}

/// One link of a node.
#[derive(Clone, Debug)]
pub struct LinkStats {
    /// The peer.
    pub peer: NodeName,
    /// The identity of the peer's data.
    pub id: NodeId,
    /// Which of the two streams.
    pub lane: Lane,
    /// The negotiated wire version.
    pub wire: WireVersion,
    /// Bytes that wait to be sent.
    pub queued_bytes: usize,
    /// Messages sent so far.
    pub sent: u64,
    /// Messages rejected because the queue was full or they were too large.
    pub refused: u64,
}

/// The upper bounds of the buckets of [`Latencies`], in microseconds.
pub const LATENCY_BOUNDS_US: [u64; 20] = [
    5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000,
    500_000, 1_000_000, 2_000_000, 5_000_000, 10_000_000,
];

/// A histogram of latencies.
#[derive(Clone, Debug, Default)]
pub struct Latencies {
    /// The number of samples in each bucket. The last bucket has no upper bound.
    pub buckets: [u64; LATENCY_BOUNDS_US.len() + 1],
    /// Their sum in nanoseconds.
    pub sum_ns: u64,
}

impl Latencies {
    /// Adds a sample.
    #[inline]
    pub fn add(&mut self, time: Duration) {
        let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        // Most samples are small, so this takes fewer steps than a binary search.
        let bucket = LATENCY_BOUNDS_US.iter().take_while(|bound| **bound < nanos / 1_000).count();
        self.buckets[bucket] += 1;
        self.sum_ns = self.sum_ns.saturating_add(nanos);
    }

    /// The number of samples.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }
}

impl ShardStats {
    /// Counts a failed request.
    pub fn fail(&mut self, failure: &Failure) {
        let code = failure.code();
        match self.failures.iter_mut().find(|(known, _)| *known == code) {
            Some((_, count)) => *count += 1,
            None => self.failures.push((code, 1)),
        }
    }

    /// Adds another shard's counters.
    pub fn add(&mut self, other: &Self) {
        self.table.add(other.table);
        self.moved.add(other.moved);
        self.inflight += other.inflight;
        self.cached_reads += other.cached_reads;
        self.slow += other.slow;
        self.counters.add(other.counters);
        for (sum, more) in self.latency.buckets.iter_mut().zip(&other.latency.buckets) {
            *sum += more;
        }
        self.latency.sum_ns = self.latency.sum_ns.saturating_add(other.latency.sum_ns);
        for (code, more) in &other.failures {
            match self.failures.iter_mut().find(|(known, _)| known == code) {
                Some((_, count)) => *count += more,
                None => self.failures.push((code, *more)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_latency_falls_into_the_first_bucket_that_holds_it() {
        let mut latencies = Latencies::default();
        latencies.add(Duration::from_micros(5));
        latencies.add(Duration::from_micros(6));
        latencies.add(Duration::from_secs(60));
        assert_eq!(latencies.buckets[0], 1);
        assert_eq!(latencies.buckets[1], 1);
        assert_eq!(latencies.buckets[LATENCY_BOUNDS_US.len()], 1);
        assert_eq!(latencies.count(), 3);
    }
}
