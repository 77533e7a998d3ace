//! Validation that needs the whole configuration.
//!
//! All problems are reported together, each with the path of its field.

mod members;

use std::net::SocketAddr;

use peer_ring::flight::BYTES_MIN as FLIGHT_BYTES_MIN;
use peer_ring_core::handoff::transfer;
use peer_ring_core::id::check_name;
use peer_ring_core::key::Partitions;
use peer_ring_core::millis;
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::ring::Strategy;
use peer_ring_fronts::BadLimit;

use super::discovery::DiscoverySection;
use super::flight::FlightSection;
use super::fronts::FrontsSection;
use super::problem::{ConfigProblem, ConfigProblems};
use super::ring::RingSection;
use super::{ListenSection, NodeConfig, NodeSection, leftovers, log};
use crate::address::{self, AddressReach};

/// The maximum number of shards per node.
pub const THREADS_MAX: u8 = 254;

/// The maximum of any configured wait.
const WAIT_MS_MAX: u64 = 24 * 60 * 60 * 1_000;

/// The maximum delay before a down member is evicted: a year.
const EVICT_AFTER_MS_MAX: u64 = 365 * WAIT_MS_MAX;

/// Checks a configuration.
///
/// # Errors
/// [`ConfigProblems`] lists every problem.
pub fn check(config: &NodeConfig) -> Result<(), ConfigProblems> {
    let mut found = ProblemCollector(Vec::new());
    found.name("cluster", &config.cluster);
    found.node(&config.node);
    found.listen(&config.listen);
    if let Some(address) = &config.advertise {
        found.address("advertise", address);
        found.leads("advertise", address);
    }
    match &config.discovery {
        None => found.add("discovery", "is missing: `static: {members: [..]}` lists the members"),
        Some(discovery) => match discovery.listed() {
            Some(members) => found.members(config, members),
            None => found.source(config, discovery),
        },
    }
    found.cluster(config);
    found.fronts(config);
    found.0.extend(config.tls.problems());
    found.0.extend(config.sections.problems());
    found.0.extend(config.parts.constraints.iter().flat_map(|it| it.problems(config)));
    if config.data.memory_bytes_max.is_some_and(|it| it <= config.data.cache_bytes_max.unwrap_or(0))
    {
        found.add("data.memory_bytes_max", "it must be above 0, and above data.cache_bytes_max");
    }
    if config.data.cache_bytes_max.is_some() && config.data.directory.is_none() {
        found.add("data.cache_bytes_max", "there is no data.directory to read values from");
    }
    match config.data.when_full {
        Some(_) if config.data.directory.is_none() => {
            found.add("data.when_full", "there is no data.directory to keep records in");
        }
        Some(super::data::WhenFullSetting::Memory) if config.data.cache_bytes_max.is_some() => {
            found.add("data.when_full", "with data.cache_bytes_max, a node cannot go on in memory");
        }
        Some(_) | None => {}
    }
    if config.data.durability.is_some() && config.data.directory.is_none() {
        found.add("data.durability", "there is no data.directory to keep records in");
    }
    if config.stop.grace_ms > WAIT_MS_MAX {
        found.wait("stop.grace_ms", config.stop.grace_ms);
    }
    if let Err(problem) = log::filter(&config.log.level) {
        found.add("log.level", problem);
    }
    if let Some(problem) = config.traces.problem() {
        found.add("traces.otlp", problem);
    }
    found.flight(&config.flight);
    found.leftovers(config);
    ConfigProblems::of(found.0)
}

/// The problems found so far.
struct ProblemCollector(Vec<ConfigProblem>);

impl ProblemCollector {
    fn add(&mut self, field: impl Into<String>, problem: impl Into<String>) {
        self.0.push(ConfigProblem { field: field.into(), problem: problem.into() });
    }

    fn name(&mut self, field: &str, name: &str) {
        if let Err(bad) = check_name(name) {
            self.add(field, format!("{bad}, in {name:?}"));
        }
    }

    fn address(&mut self, field: &str, address: &str) {
        if address::to_reach(address).is_none() {
            let problem =
                format!("{address:?} is not host:port with a port above 0, such as 10.0.0.1:7601");
            self.add(field, problem);
        }
    }

    /// Rejects a wildcard address where an address to connect to is needed.
    fn leads(&mut self, field: &str, address: &str) {
        if address::to_reach(address).is_some() && address::leads(address) == AddressReach::Nowhere
        {
            let problem = format!(
                "{address} is a wildcard address: give an address that peers can connect to"
            );
            self.add(field, problem);
        }
    }

    /// Reports unexpanded placeholders in fields that have no other problem.
    fn leftovers(&mut self, config: &NodeConfig) {
        let known: Vec<_> = self.0.iter().map(|problem| problem.field.clone()).collect();
        let left = leftovers::find(config);
        self.0.extend(left.into_iter().filter(|left| !known.contains(&left.field)));
    }

    fn wait(&mut self, field: &str, millis: u64) {
        if millis == 0 || millis > WAIT_MS_MAX {
            self.add(field, format!("{millis} is not 1 to {WAIT_MS_MAX}"));
        }
    }

    fn positive(&mut self, field: &str, number: usize) {
        if number == 0 {
            self.add(field, "0 is not above 0");
        }
    }

    fn at_least(&mut self, (low, from): (&str, u64), (high, to): (&str, u64)) {
        if to < from {
            self.add(high, format!("{to} is not at least {low}, {from}"));
        }
    }

    fn more_than(&mut self, (low, from): (&str, u64), (high, to): (&str, u64)) {
        if to <= from {
            self.add(high, format!("{to} is not more than {low}, {from}"));
        }
    }

    fn node(&mut self, node: &NodeSection) {
        match &node.name {
            Some(name) => self.name("node.name", name),
            None => self.add("node.name", "is missing, and the host name is not available"),
        }
        if let Some(zone) = &node.zone {
            self.name("node.zone", zone);
        }
        if node.threads > THREADS_MAX {
            self.add("node.threads", format!("{} is more than {THREADS_MAX}", node.threads));
        }
    }

    fn listen(&mut self, listen: &ListenSection) {
        let fields = [
            ("listen.peers", Some(listen.peers)),
            ("listen.resp", listen.resp),
            ("listen.http", listen.http),
            ("listen.operate", listen.operate),
            ("listen.grpc", listen.grpc),
        ];
        let mut taken: Vec<(SocketAddr, &str)> = Vec::new();
        for (field, address) in fields {
            let Some(address) = address.filter(|address| address.port() != 0) else { continue };
            match taken.iter().find(|(other, _)| address::overlap(address, *other)) {
                Some((other, name)) if *other == address => {
                    self.add(field, format!("{address} is {name} already"));
                }
                Some((other, name)) => {
                    self.add(field, format!("{address} uses the same port as {name}, {other}"));
                }
                None => taken.push((address, field)),
            }
        }
    }

    /// Checks a discovery source other than `static`.
    fn source(&mut self, config: &NodeConfig, discovery: &DiscoverySection) {
        let name = discovery.name();
        if config.ring.bootstrap_expect.is_none() {
            let problem = format!(
                "is missing: {name} does not provide the cluster size; set the number of \
                 founding nodes, the same on every node"
            );
            self.add("ring.bootstrap_expect", problem);
        }
        let listens = config.listen.peers;
        let leads_somewhere = !listens.ip().is_unspecified() && listens.port() != 0;
        if discovery.announces() && config.advertise.is_none() && !leads_somewhere {
            let problem = format!(
                "is missing: {name} announces this node's address, and peers cannot connect to \
                 {listens}; give host:port"
            );
            return self.add("advertise", problem);
        }
        // An invalid name has already been reported.
        let Ok(own) = config.own_sighting() else { return };
        if let Err((field, problem)) = discovery.check(&own) {
            self.add(field, problem);
        }
    }

    fn cluster(&mut self, config: &NodeConfig) {
        let NodeConfig { ring, transfers, requests, membership, links, .. } = config;
        self.partitions(ring);
        self.changes(ring, transfers);
        let owners = config.replicas();
        if ring.strategy == Strategy::Full && owners > REPLICAS_MAX {
            let problem =
                format!("full makes all {owners} members owners: the maximum is {REPLICAS_MAX}");
            self.add("ring.strategy", problem);
        }
        if ring.replicas == 0 || ring.replicas > REPLICAS_MAX {
            self.add("ring.replicas", format!("{} is not 1 to {REPLICAS_MAX}", ring.replicas));
        }
        self.wait("requests.timeout_ms", requests.timeout_ms);
        self.positive("requests.inflight_max", requests.inflight_max);
        self.positive("requests.inflight_bytes_max", requests.inflight_bytes_max);
        self.at_least(
            ("requests.hedge_after_min_ms", requests.hedge_after_min_ms),
            ("requests.hedge_after_max_ms", requests.hedge_after_max_ms),
        );
        self.wait("membership.probe_interval_ms", millis::of(membership.probe_interval));
        self.more_than(
            ("membership.probe_interval_ms", millis::of(membership.probe_interval)),
            ("membership.suspect_after_ms", millis::of(membership.suspect_after)),
        );
        self.more_than(
            ("membership.suspect_after_ms", millis::of(membership.suspect_after)),
            ("membership.down_after_ms", millis::of(membership.down_after)),
        );
        self.positive("links.queue_bytes_max", links.queue_bytes_max);
        self.positive("links.large_queue_bytes_max", links.large_queue_bytes_max);
        self.wait("links.connect_timeout_ms", millis::of(links.connect_timeout));
        self.wait("links.backoff_min_ms", millis::of(links.backoff_min));
        self.at_least(
            ("links.backoff_min_ms", millis::of(links.backoff_min)),
            ("links.backoff_max_ms", millis::of(links.backoff_max)),
        );
        self.wait("links.keepalive_ms", millis::of(links.keepalive));
        self.wait("links.conflict_timeout_ms", millis::of(links.conflict_timeout));
    }

    fn changes(&mut self, ring: &RingSection, transfers: &transfer::Settings) {
        if ring.bootstrap_expect == Some(0) {
            self.add("ring.bootstrap_expect", "0 is not above 0");
        }
        if ring.settle_delay_ms > WAIT_MS_MAX {
            self.wait("ring.settle_delay_ms", ring.settle_delay_ms);
        }
        if ring.evict_after_ms > EVICT_AFTER_MS_MAX {
            let problem = format!("{} is not 0 to {EVICT_AFTER_MS_MAX}", ring.evict_after_ms);
            self.add("ring.evict_after_ms", problem);
        }
        self.wait("ring.patience_ms", ring.patience_ms);
        self.wait("ring.leave_timeout_ms", ring.leave_timeout_ms);
        self.positive("transfers.pages_max", transfers.pages_max);
        if transfers.bytes_per_second == 0 {
            self.add("transfers.bytes_per_second", "0 is not above 0");
        }
        self.wait("transfers.timeout_ms", millis::of(transfers.timeout));
        if !transfers.exchange_every.is_zero() {
            self.wait("transfers.exchange_every_ms", millis::of(transfers.exchange_every));
        }
        self.wait("transfers.tombstone_grace_ms", millis::of(transfers.tombstone_grace));
        self.positive("transfers.foreground_max", transfers.foreground_max);
    }

    fn partitions(&mut self, ring: &RingSection) {
        let (count, max) = (ring.partitions, Partitions::MAX);
        let takes_any = ring.strategy.takes_any_number_of_partitions();
        match Partitions::any(count) {
            Some(partitions) if takes_any || partitions.is_power_of_two() => {}
            Some(_) | None if takes_any => {
                self.add("ring.partitions", format!("{count} is not 1 to {max}"));
            }
            Some(_) | None => {
                let problem = format!("{count} is not a power of two from 1 to {max}");
                self.add("ring.partitions", problem);
            }
        }
    }

    fn flight(&mut self, flight: &FlightSection) {
        if flight.bytes_max < FLIGHT_BYTES_MIN {
            let problem = format!("{} is less than {FLIGHT_BYTES_MIN}", flight.bytes_max);
            self.add("flight.bytes_max", problem);
        }
        if flight.tail_ms < 1_000 {
            self.add("flight.tail_ms", format!("{} is less than 1000", flight.tail_ms));
        }
        self.positive("flight.recordings_max", flight.recordings_max);
    }

    fn fronts(&mut self, config: &NodeConfig) {
        let FrontsSection { limits, resp, http } = &config.fronts;
        if config.listen.resp.is_some() && !config.parts.has_redis {
            self.add("listen.resp", "this server has no Redis commands");
        }
        if config.listen.grpc.is_some() && !config.parts.has_grpc {
            self.add("listen.grpc", "this server has no gRPC service");
        }
        if resp.idle_timeout_ms == Some(0) {
            self.add("fronts.resp.idle_timeout_ms", "0 is not above 0; use null for never");
        }
        self.wait("fronts.http.head_timeout_ms", http.head_timeout_ms);
        self.wait("fronts.http.body_timeout_ms", http.body_timeout_ms);
        if let Err(BadLimit { name, given, least }) = limits.check() {
            let problem = format!("{given} is too low, it must be at least {least}");
            self.add(format!("fronts.limits.{name}"), problem);
        }
    }
}

#[cfg(test)]
#[path = "check/tests.rs"]
mod tests;
