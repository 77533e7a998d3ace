//! `INFO`: node information in the format that Redis tools read.
//!
//! Fields keep their Redis meaning as far as possible. The keyspace covers only this node's
//! replicas, because counting the cluster's keys requires a full scan.

use std::fmt::{self, Write};

use peer_ring::NodeStats;
use peer_ring_core::view::{PeerState, View};
use peer_ring_fronts::Request;
use peer_ring_fronts::metrics::{CommandCounts, Metrics};
use peer_ring_fronts::redis::errors::Errors;
use peer_ring_fronts::redis::hello::REDIS_VERSION;

use super::process::{self, CpuTime, MemoryUsage};

/// The data that `INFO` reports.
pub(super) struct InfoData<'a> {
    pub node: &'a str,
    pub id: String,
    pub cluster: &'a str,
    pub namespace: &'a str,
    pub port: u16,
    pub uptime_s: u64,
    pub connections_max: u32,
    pub is_loading: bool,
    /// How many clients wait for a collection or a queue.
    pub blocked: usize,
    /// When the node started, in seconds since 1970.
    pub started_s: u64,
    pub commands_per_second: u64,
    pub metrics: &'a Metrics,
    pub errors: &'a Errors,
    pub eviction_policy: &'static str,
    pub view: &'a View,
    pub stats: &'a NodeStats,
}

type Section = (&'static str, fn(&InfoData<'_>, &mut String) -> fmt::Result);

const SECTIONS: [Section; 13] = [
    ("Server", server),
    ("Clients", clients),
    ("Memory", memory),
    ("Persistence", persistence),
    ("Stats", stats),
    ("Replication", replication),
    ("CPU", cpu),
    ("Modules", |_, _| Ok(())),
    (COMMANDS, commands),
    ("Errorstats", errors),
    (LATENCIES, latencies),
    ("Cluster", cluster),
    ("Keyspace", keyspace),
];

// Reported only if the client requests them by name, or requests everything.
const COMMANDS: &str = "Commandstats";
const LATENCIES: &str = "Latencystats";

/// The sections that `request` names, or all of them.
pub(super) fn info(request: &Request, facts: &InfoData<'_>) -> String {
    let is_asked = |name: &str| {
        let is_default = ![COMMANDS, LATENCIES].contains(&name);
        let every = match is_default {
            true => &["all", "everything", "default"][..],
            false => &["all", "everything"],
        };
        let mut asked = request.iter().skip(1);
        (request.count() == 1 && is_default)
            || asked.any(|section| {
                let is = |name: &&str| section.eq_ignore_ascii_case(name.as_bytes());
                every.iter().any(is) || is(&name)
            })
    };
    let mut text = String::new();
    for (name, write) in SECTIONS.into_iter().filter(|(name, _)| is_asked(name)) {
        if !text.is_empty() {
            text.push_str("\r\n");
        }
        text.push_str(&format!("# {name}\r\n"));
        write(facts, &mut text).expect("a string takes everything");
    }
    text
}

fn line(text: &mut String, name: &str, value: impl fmt::Display) -> fmt::Result {
    write!(text, "{name}:{value}\r\n")
}

fn server(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    line(text, "redis_version", REDIS_VERSION)?;
    line(text, "peer_ring_version", env!("CARGO_PKG_VERSION"))?;
    line(text, "redis_mode", "standalone")?;
    line(text, "os", std::env::consts::OS)?;
    line(text, "arch_bits", usize::BITS)?;
    line(text, "process_id", std::process::id())?;
    line(text, "run_id", &facts.id)?;
    line(text, "tcp_port", facts.port)?;
    line(text, "uptime_in_seconds", facts.uptime_s)?;
    line(text, "uptime_in_days", facts.uptime_s / 86_400)
}

fn clients(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    line(text, "connected_clients", facts.metrics.connections())?;
    line(text, "blocked_clients", facts.blocked)?;
    line(text, "maxclients", facts.connections_max)
}

fn memory(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    // Keys and values only, without the overhead of the data structures.
    let table = facts.stats.shards.table;
    let used = table.bytes - table.evicted_bytes;
    line(text, "used_memory", used)?;
    line(text, "used_memory_human", human(used))?;
    if let Some(MemoryUsage { resident, peak }) = process::memory() {
        line(text, "used_memory_rss", resident)?;
        line(text, "used_memory_rss_human", human(resident))?;
        line(text, "used_memory_peak", peak)?;
        line(text, "used_memory_peak_human", human(peak))?;
        if used > 0 {
            let ratio = resident as f64 / used as f64;
            line(text, "mem_fragmentation_ratio", format_args!("{ratio:.2}"))?;
        }
    }
    let limit = facts.stats.memory_bytes_max.unwrap_or(0);
    line(text, "maxmemory", limit)?;
    line(text, "maxmemory_human", human(limit))?;
    line(text, "maxmemory_policy", facts.eviction_policy)
}

/// Formats a byte count in human-readable units.
fn human(bytes: u64) -> String {
    let units = [("G", 1_u64 << 30), ("M", 1 << 20), ("K", 1 << 10)];
    match units.into_iter().find(|(_, unit)| bytes >= *unit) {
        Some((name, unit)) => format!("{:.2}{name}", bytes as f64 / unit as f64),
        None => format!("{bytes}B"),
    }
}

/// A node writes no RDB or AOF files, so no failed save is ever reported.
fn persistence(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    line(text, "loading", u8::from(facts.is_loading))?;
    line(text, "async_loading", 0)?;
    line(text, "rdb_bgsave_in_progress", 0)?;
    line(text, "rdb_last_save_time", facts.started_s)?;
    line(text, "rdb_last_bgsave_status", "ok")?;
    line(text, "aof_enabled", 0)?;
    line(text, "aof_rewrite_in_progress", 0)
}

fn cpu(_: &InfoData<'_>, text: &mut String) -> fmt::Result {
    let Some(CpuTime { user_s, system_s }) = process::cpu() else {
        return Ok(());
    };
    line(text, "used_cpu_sys", format_args!("{system_s:.6}"))?;
    line(text, "used_cpu_user", format_args!("{user_s:.6}"))
}

fn commands(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    for (name, counts) in facts.metrics.by_command() {
        let CommandCounts { done, refused, failed, sum_us, .. } = counts;
        let calls = done + failed;
        if calls + refused > 0 {
            let each = sum_us as f64 / calls.max(1) as f64;
            write!(text, "cmdstat_{name}:calls={calls},usec={sum_us},usec_per_call={each:.2}")?;
            write!(text, ",rejected_calls={refused},failed_calls={failed}\r\n")?;
        }
    }
    Ok(())
}

fn errors(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    let mut counts = facts.errors.so_far();
    counts.try_for_each(|(code, count)| write!(text, "errorstat_{code}:count={count}\r\n"))
}

fn latencies(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    for (name, counts) in facts.metrics.by_command() {
        if let [Some(half), Some(most), Some(nearly_all)] =
            [0.5, 0.99, 0.999].map(|part| counts.quantile_us(part))
        {
            write!(text, "latency_percentiles_usec_{name}:p50={half}.000,p99={most}.000")?;
            write!(text, ",p99.9={nearly_all}.000\r\n")?;
        }
    }
    Ok(())
}

fn stats(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    let (bytes_in, bytes_out) = facts.metrics.bytes_so_far();
    let counters = facts.stats.shards.counters;
    line(text, "total_connections_received", facts.metrics.connections_so_far())?;
    line(text, "total_commands_processed", facts.metrics.commands_so_far())?;
    line(text, "instantaneous_ops_per_sec", facts.commands_per_second)?;
    line(text, "total_net_input_bytes", bytes_in)?;
    line(text, "total_net_output_bytes", bytes_out)?;
    line(text, "rejected_connections", facts.metrics.refused_so_far())?;
    line(text, "expired_keys", facts.stats.shards.table.expired)?;
    line(text, "evicted_keys", facts.stats.shards.table.evicted_keys)?;
    let (hits, misses) = facts.metrics.reads_so_far();
    line(text, "keyspace_hits", hits)?;
    line(text, "keyspace_misses", misses)?;
    line(text, "requests_inflight", facts.stats.shards.inflight)?;
    line(text, "reads_hedged", counters.hedged_reads)?;
    line(text, "reads_repaired", counters.read_repairs)?;
    line(text, "writes_restamped", counters.restamped_writes)?;
    line(text, "requests_forwarded", counters.forwarded)
}

fn replication(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    let replicas = facts.view.ring.as_ref().map_or(0, |ring| ring.replicas());
    line(text, "role", "master")?;
    line(text, "connected_slaves", 0)?;
    if let Some(ring) = &facts.view.ring {
        line(text, "master_replid", ring.cluster())?;
    }
    line(text, "replicas_per_partition", replicas)?;
    let progress = facts.stats.ring.progress.unwrap_or_default();
    line(text, "replicas_pending", progress.pending)?;
    line(text, "replicas_stray", progress.strays)
}

fn cluster(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    line(text, "cluster_enabled", 0)?;
    line(text, "cluster_name", facts.cluster)?;
    line(text, "node_name", facts.node)?;
    line(text, "namespace", facts.namespace)?;
    let alive = facts.view.health.peers().iter().filter(|peer| peer.state == PeerState::Alive);
    line(text, "peers_alive", alive.count())?;
    let Some(ring) = &facts.view.ring else {
        return line(text, "ring_epoch", "none");
    };
    line(text, "ring_epoch", ring.epoch())?;
    line(text, "ring_moving", u8::from(ring.is_moving()))?;
    line(text, "members", ring.members().len())?;
    line(text, "partitions", ring.partitions().count())
}

fn keyspace(facts: &InfoData<'_>, text: &mut String) -> fmt::Result {
    let table = facts.stats.shards.table;
    if table.records == 0 {
        return Ok(());
    }
    write!(text, "db0:keys={},expires={},avg_ttl=0\r\n", table.records, table.expiring)
}
