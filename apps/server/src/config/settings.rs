//! Converts a validated configuration into the settings of the library crates.

use std::num::NonZero;
use std::thread::available_parallelism;
use std::time::Duration;

use anyhow::Context;
use peer_ring::{NodeName, Options, Sighting};
use peer_ring_core::key::Partitions;
use peer_ring_core::reconfiguration::reconfigurator;
use peer_ring_core::ring::Strategy;
use peer_ring_discovery::Source;
use peer_ring_fronts::FrontOptions;
use tokio::sync::watch;

use super::check::THREADS_MAX;
use super::{NodeConfig, load};

/// The settings of the library crates.
#[derive(Clone, Debug)]
pub struct LibrarySettings {
    /// The node.
    pub node: peer_ring::Config,
    /// Its fronts.
    pub fronts: FrontOptions,
}

impl NodeConfig {
    /// Builds the settings of the library crates.
    ///
    /// # Errors
    /// The configuration was not validated and is invalid.
    pub fn settings(&self) -> anyhow::Result<LibrarySettings> {
        let mut fronts = FrontOptions::default();
        fronts.redis = self.listen.resp.map(|it| it.to_string());
        fronts.http = self.listen.http.map(|it| it.to_string());
        fronts.grace = Duration::from_millis(self.stop.grace_ms);
        fronts.settings = self.fronts.clone();
        Ok(LibrarySettings { node: self.node_settings()?, fronts })
    }

    /// The settings of the node that its `Config` lacks.
    pub(crate) fn options(&self) -> Options {
        let mut options = Options::default();
        self.blocks().iter().for_each(|block| block.apply(&mut options));
        options
    }

    fn node_settings(&self) -> anyhow::Result<peer_ring::Config> {
        let name = self.node.name.as_deref().context("node.name is missing")?;
        let partitions = Partitions::any(self.ring.partitions).context("ring.partitions")?;
        let mut node = peer_ring::Config::new(name)?;
        node.cluster.clone_from(&self.cluster);
        node.zone = self.node.zone.as_deref().map(Into::into);
        node.weight = self.node.weight.unwrap_or(1);
        node.listen = self.listen.peers;
        node.advertise.clone_from(&self.advertise);
        node.threads = self.shards();
        node.members = self.members()?;
        let (strategy, replicas) = (self.ring.strategy, self.ring.replicas);
        node.ring = reconfigurator::Settings { strategy, partitions, replicas, placement: None };
        node.changes = self.ring.changes();
        node.leave_on_stop = self.ring.leave_on_stop();
        node.transfers = self.transfers.clone();
        node.data.clone_from(&self.data.directory);
        node.cache_bytes_max = self.data.cache_bytes_max;
        node.memory_bytes_max = self.data.memory_bytes_max;
        node.durability = self.data.durability.map(Into::into);
        node.membership = self.membership.clone();
        node.coordinator = self.requests.coordinator();
        node.timeout = Duration::from_millis(self.requests.timeout_ms);
        node.stop_grace = Duration::from_millis(self.stop.grace_ms);
        node.slow_after = self.log.slow_ms.map(Duration::from_millis);
        node.trace_every = self.traces.sample_every;
        node.links = self.links;
        node.flight = self.flight.settings();
        Ok(node)
    }

    /// How many shards the node has: one for each thread.
    #[must_use]
    pub fn shards(&self) -> u8 {
        match self.node.threads {
            0 => threads_for(available_parallelism().map_or(1, NonZero::get)),
            threads => threads,
        }
    }

    /// The number of owners per partition. For a full ring, this is the number of listed members
    /// with a non-zero weight, or the number of founders if there is no list.
    #[must_use]
    pub fn replicas(&self) -> u8 {
        let Some(discovery) = &self.discovery else { return self.ring.replicas };
        match (self.ring.strategy, discovery.listed()) {
            (Strategy::Full, Some(members)) => {
                let owning = members.iter().filter(|member| member.weight != Some(0)).count();
                u8::try_from(owning).unwrap_or(u8::MAX)
            }
            (Strategy::Full, None) => self
                .ring
                .bootstrap_expect
                .map_or(self.ring.replicas, |founders| u8::try_from(founders).unwrap_or(u8::MAX)),
            (
                Strategy::Balanced
                | Strategy::Tokens
                | Strategy::Rendezvous
                | Strategy::Modulo
                | Strategy::Custom,
                _,
            ) => self.ring.replicas,
        }
    }

    /// The listed members. Empty for a source other than `static`.
    ///
    /// # Errors
    /// As [`NodeConfig::settings`].
    pub fn members(&self) -> anyhow::Result<Vec<Sighting>> {
        let discovery = self.discovery.as_ref().context("discovery is missing")?;
        let members = discovery.listed().unwrap_or_default();
        members.iter().map(|member| Ok(member.sighting()?)).collect()
    }

    /// The sighting that discovery sources announce for this node.
    ///
    /// # Errors
    /// As [`NodeConfig::settings`].
    pub fn own_sighting(&self) -> anyhow::Result<Sighting> {
        let name = self.node.name.as_deref().context("node.name is missing")?;
        let address = self.advertise.clone().unwrap_or_else(|| self.listen.peers.to_string());
        let mut own = Sighting::new(NodeName::new(name)?, address);
        own.zone = self.node.zone.as_deref().map(Into::into);
        own.weight = self.node.weight.unwrap_or(1);
        Ok(own)
    }

    /// Creates the discovery source. `static` follows the given member list.
    ///
    /// # Errors
    /// As [`NodeConfig::settings`].
    pub fn source(
        &self,
        listed: watch::Receiver<Vec<Sighting>>,
    ) -> anyhow::Result<Box<dyn Source>> {
        let discovery = self.discovery.clone().context("discovery is missing")?;
        discovery.source(self.own_sighting()?, listed)
    }
}

/// On two cores, a second thread costs more in hand-overs than it adds: the kernel's network code needs a core too.
fn threads_for(cores: usize) -> u8 {
    match cores {
        ..=2 => 1,
        _ => u8::try_from(cores).unwrap_or(THREADS_MAX).min(THREADS_MAX),
    }
}

/// Fills in the derived values of a configuration that was not loaded from a file.
#[must_use]
pub fn settled(config: NodeConfig) -> NodeConfig {
    load::settle(config, &load::ProcessEnvironment::default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::discovery::{DiscoverySection, StaticMember, StaticSection};

    #[test]
    fn a_second_thread_needs_a_third_core() {
        assert_eq!([1, 2, 3, 8, 1_000].map(threads_for), [1, 1, 3, 8, THREADS_MAX]);
    }

    #[test]
    fn what_a_default_configuration_says_is_what_the_crates_default_to() {
        let member = StaticMember {
            name: "n1".into(),
            address: "127.0.0.1:7601".into(),
            zone: None,
            weight: None,
        };
        let mut config = NodeConfig::default();
        config.node.name = Some("n1".to_owned());
        config.discovery = Some(DiscoverySection::Static(StaticSection { members: vec![member] }));
        let settings = settled(config).settings().unwrap();
        let mut expected = peer_ring::Config::new("n1").unwrap();
        expected.threads = settings.node.threads;
        expected.members.clone_from(&settings.node.members);
        expected.changes.bootstrap_expect = Some(1);
        assert_eq!(format!("{:?}", settings.node), format!("{expected:?}"));
        let (given, default) = (settings.fronts, FrontOptions::default());
        assert_eq!((given.settings, given.grace), (default.settings, default.grace));
    }
}
