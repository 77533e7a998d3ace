//! Both generations of the configuration, and the variables that override them.

use std::collections::BTreeMap;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use serde::Deserialize;

use crate::api::Topology;

/// A coordinator has no storage. A storage node has no topology until a coordinator tells it.
pub struct Settings {
    pub address: SocketAddr,
    pub metrics: Option<SocketAddr>,
    pub storage: Option<Storage>,
    pub topology: Option<Topology>,
}

#[derive(Deserialize)]
struct File {
    #[serde(alias = "node")]
    storage_node: Option<Storage>,
    coordinator_node: Option<Coordinator>,
    cluster: Option<Cluster>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Storage {
    pub id: String,
    #[serde(alias = "local_address")]
    bind_address: String,
    #[serde(alias = "local_metrics_address")]
    bind_metrics_address: String,
    pub clock_epoch_file_path: PathBuf,
    pub badger_db_folder: PathBuf,
}

/// The fields about connection pools and intervals are ignored.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Coordinator {
    rendezvous_hashing_seed: u32,
    replication_level: u32,
    bind_address: String,
    bind_metrics_address: String,
    #[serde(deserialize_with = "or_empty")]
    storage_node_ids: Vec<String>,
    #[serde(deserialize_with = "or_empty")]
    static_service_discovery: BTreeMap<String, String>,
    dns_service_discovery: Option<Dns>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Dns {
    storage_node_domain: String,
    storage_node_port: u16,
}

#[derive(Deserialize)]
struct Cluster {
    #[serde(default)]
    seed: u32,
    replica_count: u32,
    nodes: BTreeMap<String, Remote>,
}

#[derive(Deserialize)]
struct Remote {
    remote_address: String,
}

/// Reads a name without a value as an empty list or map.
fn or_empty<'de, D: serde::Deserializer<'de>, T: Deserialize<'de> + Default>(
    field: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(field)?.unwrap_or_default())
}

pub fn read(paths: &[PathBuf]) -> anyhow::Result<Settings> {
    let read = |path: &PathBuf| -> anyhow::Result<File> {
        let options = serde_saphyr::options! { coerce_quoted_scalars: true };
        Ok(serde_saphyr::from_str_with_options(&std::fs::read_to_string(path)?, options)?)
    };
    let mut files = paths.iter().map(|path| read(path).with_context(|| path.display().to_string()));
    let (first, second) = (files.next().context("no file")??, files.next().transpose()?);
    match (
        first.storage_node,
        first.coordinator_node,
        second.map(|it| it.cluster.context("the second file has no `cluster`")),
    ) {
        (Some(storage), None, cluster) => {
            of_storage(storage, cluster.transpose()?.or(first.cluster))
        }
        (None, Some(coordinator), None) => of_coordinator(coordinator),
        _ => bail!(
            "give one file with `storage_node` or `coordinator_node`, or one with `node` and one with `cluster`"
        ),
    }
}

fn of_storage(mut storage: Storage, cluster: Option<Cluster>) -> anyhow::Result<Settings> {
    take("NODE_ID", &mut storage.id)?;
    take("BIND_ADDRESS", &mut storage.bind_address)?;
    take("CLOCK_EPOCH_FILE_PATH", &mut storage.clock_epoch_file_path)?;
    take("BADGERDB_FOLDER", &mut storage.badger_db_folder)?;
    peer_ring::NodeName::new(&storage.id).context("id")?;
    ensure!(storage.badger_db_folder != PathBuf::new(), "badger_db_folder is missing");
    let topology = |Cluster { seed, replica_count, nodes }| -> anyhow::Result<_> {
        let own = nodes
            .get(&storage.id)
            .with_context(|| format!("the cluster has no node {}", storage.id))?;
        let addresses = nodes.values().map(|node| remote(&node.remote_address)).collect();
        let own_address = remote(&own.remote_address);
        Ok(Topology {
            seed,
            replication_level: replica_count,
            ids: nodes.into_keys().collect(),
            addresses,
            own_address,
        })
    };
    let topology = cluster.map(topology).transpose()?;
    let (address, metrics) = listeners(&storage.bind_address, &storage.bind_metrics_address)?;
    Ok(Settings { address, metrics, storage: Some(storage), topology })
}

fn of_coordinator(mut it: Coordinator) -> anyhow::Result<Settings> {
    take("BIND_ADDRESS", &mut it.bind_address)?;
    let mut addresses: Vec<_> = it.static_service_discovery.values().map(|it| remote(it)).collect();
    if let Some(mut dns) = it.dns_service_discovery {
        take("DNS_SD_STORAGE_NODE_DOMAIN", &mut dns.storage_node_domain)?;
        take("DNS_SD_STORAGE_NODE_PORT", &mut dns.storage_node_port)?;
        addresses.push(format!("{}:{}", dns.storage_node_domain, dns.storage_node_port));
    }
    ensure!(!addresses.is_empty(), "give static_service_discovery or dns_service_discovery");
    let (seed, ids, own_address) = (it.rendezvous_hashing_seed, it.storage_node_ids, String::new());
    let topology =
        Topology { seed, replication_level: it.replication_level, ids, addresses, own_address };
    let (address, metrics) = listeners(&it.bind_address, &it.bind_metrics_address)?;
    Ok(Settings { address, metrics, storage: None, topology: Some(topology) })
}

/// Overrides `field` with a variable, if that is set.
fn take<T: std::str::FromStr>(variable: &str, field: &mut T) -> anyhow::Result<()> {
    if let Some(text) = std::env::var(variable).ok().filter(|text| !text.is_empty()) {
        *field = text.parse().ok().with_context(|| format!("{variable} cannot be {text:?}"))?;
    }
    Ok(())
}

/// As in Go, `:8081` means all interfaces to a listener, and this host to a client.
fn listeners(address: &str, metrics: &str) -> anyhow::Result<(SocketAddr, Option<SocketAddr>)> {
    let parse = |text: &str| {
        let whole = if text.starts_with(':') { format!("0.0.0.0{text}") } else { text.to_owned() };
        let found = whole.to_socket_addrs().ok().and_then(Iterator::min);
        found.with_context(|| format!("{text:?} is no address to listen on"))
    };
    Ok((parse(address)?, (!metrics.is_empty()).then(|| parse(metrics)).transpose()?))
}

fn remote(address: &str) -> String {
    if address.starts_with(':') { format!("127.0.0.1{address}") } else { address.to_owned() }
}
