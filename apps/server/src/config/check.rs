//! Validation that needs the whole configuration, and that of the blocks without a file of their own.
//!
//! All problems are reported together, each with the path of its field.

mod members;

use std::net::SocketAddr;

use peer_ring_core::handoff::transfer;
use peer_ring_core::id::check_name;
use peer_ring_core::millis;
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::ring::Strategy;

use super::discovery::DiscoverySection;
use super::problem::{ConfigProblems, ProblemCollector, WAIT_MS_MAX};
use super::{ListenSection, NodeConfig, NodeSection, leftovers};
use crate::address::{self, AddressReach};

/// The maximum number of shards per node.
pub const THREADS_MAX: u8 = 254;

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
    found.unserved(config);
    config.blocks().into_iter().for_each(|block| block.check(&mut found));
    found.0.extend(config.tls.problems());
    found.0.extend(config.sections.problems());
    found.0.extend(config.parts.constraints.iter().flat_map(|it| it.problems(config)));
    if config.stop.grace_ms > WAIT_MS_MAX {
        found.wait("stop.grace_ms", config.stop.grace_ms);
    }
    found.leftovers(config);
    ConfigProblems::of(found.0)
}

impl ProblemCollector {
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
        let NodeConfig { ring, transfers, membership, links, .. } = config;
        self.transfers(transfers);
        let owners = config.replicas();
        if ring.strategy == Strategy::Full && owners > REPLICAS_MAX {
            let problem =
                format!("full makes all {owners} members owners: the maximum is {REPLICAS_MAX}");
            self.add("ring.strategy", problem);
        }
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

    fn transfers(&mut self, transfers: &transfer::Settings) {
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

    /// Rejects a port that nothing would serve.
    fn unserved(&mut self, config: &NodeConfig) {
        if config.listen.resp.is_some() && !config.parts.has_redis {
            self.add("listen.resp", "this server has no Redis commands");
        }
        if config.listen.grpc.is_some() && !config.parts.has_grpc {
            self.add("listen.grpc", "this server has no gRPC service");
        }
    }
}

#[cfg(test)]
#[path = "check/tests.rs"]
mod tests;
