//! The metrics that a node exports.

use std::fmt;
use std::sync::{Arc, Mutex};

use peer_ring_core::failure::Failure;
use peer_ring_core::id::NodeName;
use peer_ring_core::peer::Lane;
use peer_ring_core::reconfiguration::node_status::Capacity;
use peer_ring_core::ring::Ring;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::{encode, encode_registry};
use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::lock::lock;
use crate::operating::copies::Copies;
use crate::operating::stats::{LATENCY_BOUNDS_US, LinkStats, NodeStats};
use crate::security::{Rights, User};

/// The registry of one node: its own metrics and those of its apps.
pub(crate) struct NodeMetrics {
    registry: Mutex<Registry>,
    /// The name in a grant, and the metrics for users without and with the right to read there.
    by_right: Mutex<Vec<(String, [Registry; 2])>>,
    latest: LatestCounts,
    unfinalized: Gauge,
    suspect: Gauge,
    lapsed: Gauge,
    /// In the order of [`INCIDENTS`].
    incidents: [Gauge; INCIDENTS.len()],
}

const PREFIX: &str = "peer_ring";

const INCIDENTS: [(&str, &str); 5] = [
    ("copies_missing", "Copies of partitions on members that do not answer this node"),
    ("partitions_without_majority", "Partitions of whose owners this node reaches no majority"),
    (
        "ring_held_back",
        "Whether an eviction or a join is due, and is not made because it would do harm",
    ),
    ("disk_bytes", "The size of the data directory"),
    ("disk_bytes_max", "That and the free space of its disk, 0 if it is not known"),
];

/// The counts that the node's own metrics are made from.
#[derive(Clone, Debug, Default)]
struct LatestCounts(Arc<Mutex<NodeStats>>);

impl NodeMetrics {
    pub(crate) fn new(failed_ticks: Counter) -> Self {
        let latest = LatestCounts::default();
        let mut registry = Registry::with_prefix(PREFIX);
        registry.register_collector(Box::new(latest.clone()));
        let (unfinalized, help) =
            (Gauge::default(), "Whether the ring lacks this release's feature level");
        registry.register("upgrade_unfinalized", help, unfinalized.clone());
        let (suspect, help) = (Gauge::default(), "Partitions with hash tags that may be torn");
        registry.register("partitions_suspect", help, suspect.clone());
        let (lapsed, help) = (Gauge::default(), "Members without which tombstones are collected");
        registry.register("members_lapsed", help, lapsed.clone());
        registry.register("ticks_failed", "Ticks of apps that failed in a partition", failed_ticks);
        let incidents = INCIDENTS.map(|(name, help)| {
            let gauge = Gauge::default();
            registry.register(name, help, gauge.clone());
            gauge
        });
        let (registry, by_right) = (Mutex::new(registry), Mutex::default());
        Self { registry, by_right, latest, unfinalized, suspect, lapsed, incidents }
    }

    pub(crate) fn note_incidents(&self, copies: Copies, is_held_back: bool, disk: Capacity) {
        let values = [
            copies.missing,
            copies.without_majority,
            is_held_back.into(),
            disk.used,
            disk.max.unwrap_or(0),
        ];
        for (gauge, value) in self.incidents.iter().zip(values) {
            gauge.set(value.try_into().unwrap_or(i64::MAX));
        }
    }

    pub(crate) fn note_ring(&self, ring: Option<&Ring>) {
        self.unfinalized.set(ring.is_some_and(|ring| !ring.is_finalized()).into());
        self.suspect.set(ring.map_or(0, Ring::suspect_partitions).try_into().unwrap_or(i64::MAX));
        let lapsed =
            |ring: &Ring| ring.members().iter().filter(|it| ring.is_lapsed(it.seat())).count();
        self.lapsed.set(ring.map_or(0, lapsed).try_into().unwrap_or(i64::MAX));
    }

    pub(crate) fn register(&self, add: impl FnOnce(&mut Registry)) {
        add(&mut lock(&self.registry));
    }

    pub(crate) fn register_by_right(&self, name: &str, mut add: impl FnMut(&mut Registry, bool)) {
        let both = [false, true].map(|may_read| {
            let mut registry = Registry::with_prefix(PREFIX);
            add(&mut registry, may_read);
            registry
        });
        lock(&self.by_right).push((name.to_owned(), both));
    }

    /// Without a `user`, nothing is withheld.
    pub(crate) fn render(&self, stats: NodeStats, user: Option<&User>) -> String {
        *lock(&self.latest.0) = stats;
        let registry = lock(&self.registry);
        let mut text = String::new();
        for (name, both) in lock(&self.by_right).iter() {
            let may_read = user.is_none_or(|it| it.rights_in(name).contains(Rights::READ));
            encode_registry(&mut text, &both[usize::from(may_read)])
                .expect("a string takes everything");
        }
        encode(&mut text, &registry).expect("a string takes everything");
        text
    }
}

impl Collector for LatestCounts {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let stats = lock(&self.0).clone();
        let shards = &stats.shards;
        let mut gauge = |name: &str, help: &str, value: u64| {
            let mut line = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            line.encode_gauge(&i64::try_from(value).unwrap_or(i64::MAX))
        };
        gauge("records", "Records with a value", shards.table.records)?;
        gauge(
            "tombstones",
            "Records that mark a deleted or expired value",
            shards.table.tombstones,
        )?;
        gauge(
            "records_bytes",
            "Bytes of keys and values, tombstones among them",
            shards.table.bytes,
        )?;
        let ring = stats.ring;
        let progress = ring.progress.unwrap_or_default();
        gauge("replicas_pending", "Replicas that still lack data", progress.pending.into())?;
        let strays = "Replicas that this node no longer owns and has not handed off yet";
        gauge("replicas_stray", strays, progress.strays.into())?;
        let help = "Partitions with owners that may lack writes which this node acknowledged";
        gauge("partitions_under_replicated", help, progress.under_replicated.into())?;
        let help = "Partitions whose records were lost while this node was away";
        gauge("partitions_lost", help, stats.partitions_lost)?;
        let help = "Partitions of which a minority of the owners had records left when this node came back";
        gauge("partitions_in_doubt", help, stats.partitions_in_doubt)?;
        let help = "Whether this node does not vote, because it cannot persist votes";
        gauge("votes_unkept", help, stats.is_mute.into())?;
        let help = "Whether this node keeps its records on disk";
        gauge("records_on_disk", help, stats.is_on_disk.into())?;
        let help = "Whether this node acknowledges nothing, because it cannot persist records";
        gauge("records_unkept", help, stats.is_unkept.into())?;
        let help = "Whether records are in memory only, because disk writes failed";
        gauge("records_disk_given_up", help, stats.has_given_up_disk.into())?;
        gauge("cache_bytes", "Bytes of the values that are in memory", shards.table.cached_bytes)?;
        gauge("memory_bytes", "Estimated memory that records take", shards.table.memory_bytes())?;
        gauge(
            "memory_bytes_max",
            "The limit on that, 0 if there is none",
            stats.memory_bytes_max.unwrap_or(0),
        )?;
        gauge(
            "tombstones_bytes",
            "Estimated memory that tombstones take",
            shards.table.tombstone_bytes(),
        )?;
        gauge("hints_bytes", "Estimated memory that hints take", shards.table.hint_bytes)?;
        gauge("records_damaged", "Whether the disk has lost records", stats.is_damaged.into())?;
        gauge("ring_epoch", "The ring's epoch, 0 if there is no ring", ring.epoch)?;
        gauge("ring_moving", "Whether partitions move", ring.is_moving.into())?;
        gauge("ring_members", "Members of the ring", ring.members as u64)?;
        gauge("requests_inflight", "Requests in flight", shards.inflight as u64)?;
        encode_counters(&mut encoder, &stats)?;
        encode_failures(&mut encoder, &shards.failures)?;
        encode_links(&mut encoder, &stats)?;
        let mut line = encoder.encode_descriptor(
            "request_seconds",
            "Requests that were answered, and how long they took",
            None,
            MetricType::Histogram,
        )?;
        let bounds = LATENCY_BOUNDS_US.iter().map(|&us| us as f64 / 1e6);
        let bounds = bounds.chain([f64::INFINITY]);
        let buckets: Vec<_> = bounds.zip(shards.latency.buckets).collect();
        let (sum, count) = (shards.latency.sum_ns as f64 / 1e9, shards.latency.count());
        line.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)
    }
}

fn encode_counters(encoder: &mut DescriptorEncoder<'_>, stats: &NodeStats) -> fmt::Result {
    let NodeStats { shards, ring, .. } = stats;
    let mut counter = |name: &str, help: &str, value: u64| {
        let mut line = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        line.encode_counter::<NoLabelSet, _, u64>(&value, None)
    };
    let counts = shards.counters;
    counter("requests_slow", "Requests that were slow", shards.slow)?;
    counter("reads_cached", "Reads that the read cache answered", shards.cached_reads)?;
    counter("reads_hedged", "Reads that turned to a spare replica", counts.hedged_reads)?;
    counter("reads_repaired", "Reads that updated stale replicas", counts.read_repairs)?;
    counter("writes_restamped", "Writes retried with a newer stamp", counts.restamped_writes)?;
    counter("requests_parked", "Requests that waited for a ring", counts.parked)?;
    counter("requests_forwarded", "Requests forwarded to an owner", counts.forwarded)?;
    counter("change_batches", "Batches of changes that this node got decided", counts.batches)?;
    counter("change_ballots", "Times that this node became a proposer", counts.ballots)?;
    counter("reads_settled", "Reads that waited for an undecided change", counts.settled_reads)?;
    counter("frames_damaged", "Frames corrupted in transit", stats.frames_damaged)?;
    let help = "Syncs of written records to disk";
    counter("records_syncs", help, stats.records_syncs)?;
    counter("cache_loads", "Reads of evicted values from the disk", stats.values_loaded)?;
    counter("cache_loads_failed", "Reads of evicted values that failed", stats.values_unreadable)?;
    counter("records_expired", "Values that have expired", shards.table.expired)?;
    counter("keys_evicted", "Keys of caches that this node evicted", shards.table.evicted_keys)?;
    counter("writes_hinted", "Sloppy writes that hints acknowledged", counts.hinted_writes)?;
    counter("hints_stored", "Hints that this node took", shards.table.hints_stored)?;
    counter("hints_refused", "Hints that it refused at a limit", shards.table.hints_refused)?;
    let moved = shards.moved;
    counter("transfer_bytes_in", "Bytes of records received", moved.bytes_in)?;
    counter("transfer_bytes_out", "Bytes of records sent", moved.bytes_out)?;
    counter("transfer_records_in", "Records received", moved.records_in)?;
    counter("transfer_records_out", "Records sent", moved.records_out)?;
    counter("transfer_pages_same", "Pages that were identical on both nodes", moved.pages_same)?;
    counter("exchange_pulls", "Completed comparisons with another owner", moved.pulls)?;
    counter("exchange_records", "Records that the exchange fetched", moved.records_pulled)?;
    counter("exchange_bytes", "Bytes of the records that it fetched", moved.bytes_pulled)?;
    counter("tombstones_collected", "Tombstones that were removed", shards.table.collected)?;
    counter("replicas_drained", "Replicas that were handed over", moved.drained)?;
    counter("decrees_proposed", "Attempts to decide a ring", ring.decrees_proposed)?;
    counter("decrees_learnt", "Rings that this node learnt", ring.decrees_learnt)
}

/// Exports a counter for every code, because a counter that appears with its first event shows no
/// increase.
fn encode_failures(
    encoder: &mut DescriptorEncoder<'_>,
    failures: &[(&'static str, u64)],
) -> fmt::Result {
    let help = "Requests that failed, by the failure's code";
    let mut lines =
        encoder.encode_descriptor("requests_failed", help, None, MetricType::Counter)?;
    for code in Failure::CODES {
        let count =
            failures.iter().find(|(known, _)| *known == code).map_or(0, |(_, count)| *count);
        lines
            .encode_family(&[("code", code)])?
            .encode_counter::<NoLabelSet, _, u64>(&count, None)?;
    }
    Ok(())
}

fn encode_links(encoder: &mut DescriptorEncoder<'_>, stats: &NodeStats) -> fmt::Result {
    let help = "Whether the link to a member or peer is up";
    let mut up = encoder.encode_descriptor("link_up", help, None, MetricType::Gauge)?;
    let standing = stats.links.iter().map(|link| (&link.peer, link.lane, 1));
    let missing = stats.missing_links.iter().map(|(peer, lane)| (peer, *lane, 0));
    for (peer, lane, stands) in standing.chain(missing) {
        up.encode_family(&labels(peer, lane))?.encode_gauge::<i64>(&stands)?;
    }
    type Of = fn(&LinkStats) -> u64;
    let lines: [(&str, &str, MetricType, Of); 4] = [
        ("link_wire_version", "Wire version used on the link", MetricType::Gauge, |link| {
            link.wire.number().into()
        }),
        ("link_queue_bytes", "Bytes that wait to be sent", MetricType::Gauge, |link| {
            link.queued_bytes as u64
        }),
        ("link_messages_sent", "Messages sent", MetricType::Counter, |link| link.sent),
        ("link_messages_refused", "Messages refused", MetricType::Counter, |link| link.refused),
    ];
    for (name, help, kind, of) in lines {
        let is_gauge = matches!(kind, MetricType::Gauge);
        let mut family = encoder.encode_descriptor(name, help, None, kind)?;
        for link in &stats.links {
            let labels = labels(&link.peer, link.lane);
            let mut line = family.encode_family(&labels)?;
            if is_gauge {
                line.encode_gauge(&i64::try_from(of(link)).unwrap_or(i64::MAX))?;
            } else {
                line.encode_counter::<NoLabelSet, _, u64>(&of(link), None)?;
            }
        }
    }
    Ok(())
}

fn labels(peer: &NodeName, lane: Lane) -> [(&'static str, &str); 2] {
    let lane = match lane {
        Lane::Foreground => "foreground",
        Lane::Background => "background",
    };
    [("peer", peer.as_str()), ("lane", lane)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_has_not_happened_yet_is_shown_and_a_histogram_ends_with_infinity() {
        let missing = (NodeName::new("n2").unwrap(), Lane::Foreground);
        let stats = NodeStats { missing_links: vec![missing], ..NodeStats::default() };
        let page = NodeMetrics::new(Counter::default()).render(stats, None);
        for line in [
            r#"peer_ring_link_up{peer="n2",lane="foreground"} 0"#,
            r#"peer_ring_requests_failed_total{code="timed_out"} 0"#,
            r#"peer_ring_request_seconds_bucket{le="+Inf"} 0"#,
        ] {
            assert!(page.lines().any(|it| it == line), "{line} in {page}");
        }
    }

    #[test]
    fn the_time_that_requests_took_is_shown_in_seconds() {
        let mut stats = NodeStats::default();
        stats.shards.latency.add(std::time::Duration::from_millis(1_500));
        let page = NodeMetrics::new(Counter::default()).render(stats, None);
        assert!(page.lines().any(|it| it == "peer_ring_request_seconds_sum 1.5"), "{page}");
    }
}
