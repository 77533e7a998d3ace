//! A node's configuration: one YAML file. Environment variables can override every field.
//!
//! The structs mirror the blocks of the file, and their fields are documented for operators.
//! [`check`] validates what the types cannot. [`settings`] converts the configuration into the
//! settings of the library crates. [`load`] and [`environment`] read the values.

pub mod address;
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
pub mod namespaces;
pub mod reach;
pub mod requests;
pub mod ring;
pub mod settings;
pub mod written;
pub mod yaml;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

use peer_ring::LinkSettings;
use peer_ring_core::handoff::transfer;
use peer_ring_core::membership;
use serde::{Deserialize, Serialize};

use data::Data;
use discovery::Discovery;
use flight::Flight;
use fronts::Fronts;
use log::Log;
use namespaces::Namespace;
use requests::Requests;
use ring::Ring;

/// The complete configuration of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NodeConfig {
    /// The cluster's name. Nodes of another cluster are rejected.
    pub cluster: String,
    /// This node.
    pub node: Node,
    /// The listen addresses.
    pub listen: Listen,
    /// The `host:port` at which peers reach the node, if it differs from the listen address. The
    /// node's own entry in a member list must not contradict it.
    pub advertise: Option<String>,
    /// How the node finds its peers: one block, named after the source.
    pub discovery: Option<Discovery>,
    /// How the key space is divided, and when that changes.
    pub ring: Ring,
    /// Limits on data transfers.
    pub transfers: transfer::Settings,
    /// Persistence.
    pub data: Data,
    /// Limits on requests.
    pub requests: Requests,
    /// Failure detection.
    pub membership: membership::Settings,
    /// Links to peers.
    pub links: LinkSettings,
    /// Replication and expiry for each namespace. `default` always exists.
    pub namespaces: BTreeMap<String, Namespace>,
    /// The client interfaces.
    pub fronts: Fronts,
    /// How the node stops.
    pub stop: Stop,
    /// Logging to standard error.
    pub log: Log,
    /// Whether and where the node records its actors' inputs.
    pub flight: Flight,
}

/// The node itself.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Node {
    /// The name of the node's seat. Defaults to the host name.
    pub name: Option<String>,
    /// The node's zone. A partition's owners are spread over zones. The node's own entry in a
    /// member list must not contradict it.
    pub zone: Option<String>,
    /// The node's relative share of partitions, 1 by default. The node's own entry in a member list
    /// must not contradict it.
    pub weight: Option<u32>,
    /// The number of threads, one shard each. 0 means one per core.
    pub threads: u8,
}

/// Where a node listens.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Listen {
    /// The address for peers.
    pub peers: SocketAddr,
    /// The address for Redis clients. Null disables it.
    pub resp: Option<SocketAddr>,
    /// The address for HTTP clients, probes and metrics. Null disables it.
    pub http: Option<SocketAddr>,
}

/// How a node stops.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Stop {
    /// How long in-flight requests may take to finish.
    pub grace_ms: u64,
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self {
            cluster: "peer-ring".to_owned(),
            node: Node::default(),
            listen: Listen::default(),
            advertise: None,
            discovery: None,
            ring: Ring::default(),
            transfers: transfer::Settings::default(),
            data: Data::default(),
            requests: Requests::default(),
            membership: membership::Settings::default(),
            links: LinkSettings::default(),
            namespaces: BTreeMap::new(),
            fronts: Fronts::default(),
            stop: Stop::default(),
            log: Log::default(),
            flight: Flight::default(),
        }
    }
}

impl Default for Listen {
    fn default() -> Self {
        let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        Self { peers: local(7601), resp: Some(local(7401)), http: Some(local(7501)) }
    }
}

impl Default for Stop {
    fn default() -> Self {
        Self { grace_ms: 5_000 }
    }
}
