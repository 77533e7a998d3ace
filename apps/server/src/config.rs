//! A node's configuration: one YAML file. Environment variables can override every field.
//!
//! The structs mirror the blocks of the file, and their fields are documented for operators.
//! Each [`block`] checks itself, and [`check`] the rest. [`settings`] converts the configuration into the
//! settings of the library crates. [`load`] and [`environment`] read the values. Apps add their own
//! blocks, as [`sections`].

pub mod block;
pub mod check;
pub mod data;
pub mod discovery;
pub mod environment;
pub mod flight;
pub mod fronts;
pub mod leftovers;
pub mod load;
pub mod log;
pub mod machine;
pub mod memory;
pub mod origin;
pub mod parts;
pub mod problem;
pub mod reach;
#[cfg(test)]
mod released;
pub mod requests;
pub mod ring;
mod secret;
pub mod section;
pub mod sections;
pub mod security;
pub mod settings;
pub mod traces;
pub mod tree;
pub mod written;
pub mod yaml;

use std::net::{Ipv4Addr, SocketAddr};

use peer_ring::{LinkCarrier, LinkSettings};
use peer_ring_core::handoff::transfer;
use peer_ring_core::membership;
use peer_ring_fronts::FrontSettings;
use serde::{Deserialize, Serialize};

use block::Block;
use data::DataSection;
use discovery::DiscoverySection;
use flight::FlightSection;
use log::LogSection;
use parts::Parts;
use requests::RequestsSection;
use ring::RingSection;
use sections::Sections;
use security::{TlsSection, UsersSection};
use traces::TracesSection;

/// The complete configuration of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NodeConfig {
    /// The cluster's name. Nodes of another cluster are rejected.
    pub cluster: String,
    /// This node.
    pub node: NodeSection,
    /// The listen addresses.
    pub listen: ListenSection,
    /// The `host:port` at which peers reach the node, if it differs from the listen address. The
    /// node's own entry in a member list must not contradict it.
    pub advertise: Option<String>,
    /// How the node finds its peers: one block, named after the source.
    pub discovery: Option<DiscoverySection>,
    /// How the key space is divided, and when that changes.
    pub ring: RingSection,
    /// Limits on data transfers.
    pub transfers: transfer::Settings,
    /// Persistence.
    pub data: DataSection,
    /// Limits on requests.
    pub requests: RequestsSection,
    /// Failure detection.
    pub membership: membership::Settings,
    /// Links to peers.
    pub links: LinkSettings,
    /// The client interfaces.
    pub fronts: FrontSettings,
    /// Certificates, and the ports that use them.
    pub tls: TlsSection,
    /// Who may use the node.
    pub users: UsersSection,
    /// How the node stops.
    pub stop: StopSection,
    /// Logging to standard error.
    pub log: LogSection,
    /// Traces of requests.
    pub traces: TracesSection,
    /// Whether and where the node records its actors' inputs.
    pub flight: FlightSection,
    /// The blocks of the apps.
    #[serde(skip)]
    pub sections: Sections,
    /// What the server offers.
    #[serde(skip)]
    pub parts: Parts,
}

/// The node itself.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NodeSection {
    /// The name of the node's seat. Defaults to the host name.
    pub name: Option<String>,
    /// The node's zone. A partition's owners are spread over zones. The node's own entry in a
    /// member list must not contradict it.
    pub zone: Option<String>,
    /// The node's relative share of partitions, 1 by default. The node's own entry in a member list
    /// must not contradict it.
    pub weight: Option<u32>,
    /// The number of threads, one shard each. 0 means one per core, but only one on two cores.
    pub threads: u8,
    /// What its links travel in.
    pub link_carrier: LinkCarrier,
}

/// Where a node listens.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ListenSection {
    /// The address for peers.
    pub peers: SocketAddr,
    /// The address for Redis clients. Null disables it.
    pub resp: Option<SocketAddr>,
    /// The address for HTTP clients, probes and metrics. Null disables it.
    pub http: Option<SocketAddr>,
    /// The address for orders that change the cluster. If null, `http` takes them.
    pub operate: Option<SocketAddr>,
    /// The address for Envoy's rate limit service. Null disables it.
    pub grpc: Option<SocketAddr>,
}

/// How a node stops.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct StopSection {
    /// How long in-flight requests may take to finish.
    pub grace_ms: u64,
}

impl NodeConfig {
    /// The blocks that have a file of their own.
    pub(crate) fn blocks(&self) -> [&dyn Block; 7] {
        let Self { ring, requests, fronts, data, log, traces, flight, .. } = self;
        [ring, requests, fronts, data, log, traces, flight]
    }
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self {
            cluster: "peer-ring".to_owned(),
            node: NodeSection::default(),
            listen: ListenSection::default(),
            advertise: None,
            discovery: None,
            ring: RingSection::default(),
            transfers: transfer::Settings::default(),
            data: DataSection::default(),
            requests: RequestsSection::default(),
            membership: membership::Settings::default(),
            links: LinkSettings::default(),
            fronts: FrontSettings::default(),
            tls: TlsSection::default(),
            users: UsersSection::default(),
            stop: StopSection::default(),
            log: LogSection::default(),
            traces: TracesSection::default(),
            flight: FlightSection::default(),
            sections: Sections::default(),
            parts: Parts::default(),
        }
    }
}

impl Default for ListenSection {
    fn default() -> Self {
        let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        Self {
            peers: local(7601),
            resp: Some(local(7401)),
            http: Some(local(7501)),
            operate: None,
            grpc: None,
        }
    }
}

impl Default for StopSection {
    fn default() -> Self {
        Self { grace_ms: 5_000 }
    }
}
