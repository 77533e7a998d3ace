//! The configuration of a node.

pub(crate) mod tuning;

use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::app::Apps;
use peer_ring_core::handoff::transfer;
use peer_ring_core::id::{BadName, NodeName, check_name};
use peer_ring_core::membership::Sighting;
use peer_ring_core::reconfiguration::policy::{self, ChangeMode};
use peer_ring_core::reconfiguration::reconfigurator;
use peer_ring_core::{coordinator, membership};
use peer_ring_proto::{QueueLimits, WireLimits, WireVersion};
use peer_ring_storage::Durability;
use rand::RngExt;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use thiserror::Error;

use crate::flight::settings::{BYTES_MIN, FlightSettings};
use crate::host::read_cache::ReadCacheSettings;
use crate::security::PeerTls;

/// The time that a returning node needs to receive the ring once a member's reconnect backoff has
/// elapsed.
const KNOCK: Duration = Duration::from_millis(500);

/// The settings that a node starts with.
///
/// ```
/// use peer_ring::Config;
///
/// let mut config = Config::new("n1")?;
/// config.listen = "127.0.0.1:0".parse()?;
/// config.check()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Config {
    /// The cluster's name. Nodes of other clusters are rejected.
    pub cluster: String,
    /// The name of this node's seat.
    pub name: NodeName,
    /// The node's zone. The owners of a partition are spread over zones. A zone in the node's own
    /// entry in `members` takes precedence.
    pub zone: Option<Arc<str>>,
    /// The node's share of partitions, relative to other nodes. The weight in its own entry in
    /// `members` takes precedence unless it is the default, 1.
    pub weight: u32,
    /// The address on which the node listens for peers.
    pub listen: SocketAddr,
    /// The `host:port` at which peers reach the node, if neither `listen` nor its own entry in
    /// `members` gives it.
    pub advertise: Option<String>,
    /// The number of threads. Each runs one shard.
    pub threads: u8,
    /// The nodes known at startup, including this one. An empty list means this node alone. To use
    /// another discovery source, pass it to the builder.
    pub members: Vec<Sighting>,
    /// The parameters of a ring that this node founds or helps to found.
    pub ring: reconfigurator::Settings,
    /// When the ring changes.
    pub changes: ChangeSettings,
    /// Limits on data transfers.
    pub transfers: transfer::Settings,
    /// The directory where the node persists its records and votes, so that its identity survives a
    /// restart. Without a directory, every start creates a new node.
    pub data: Option<PathBuf>,
    /// When writes are synced to disk. If unset, records are synced at intervals.
    pub durability: Option<Durability>,
    /// The maximum bytes of values in memory. Other values are read from disk on demand. Keys
    /// always stay in memory. If unset, all values stay in memory.
    pub cache_bytes_max: Option<u64>,
    /// The memory that records may take, divided evenly among the shards; `None` for no limit. At the
    /// limit, commands that add data fail. Copies from other owners may take a tenth more.
    pub memory_bytes_max: Option<u64>,
    /// Failure detection settings.
    pub membership: membership::Settings,
    /// Limits on request coordination.
    pub coordinator: coordinator::Settings,
    /// The default request timeout.
    pub timeout: Duration,
    /// A request that takes so long is logged, and [kept](crate::Handle::slow_requests). `None` keeps none.
    pub slow_after: Option<Duration>,
    /// One of so many commands is [traced](crate::trace). `None` traces only those that ask for it.
    pub trace_every: Option<NonZeroU32>,
    /// How long a stopping node waits for its requests to finish.
    pub stop_grace: Duration,
    /// If set, a stopping node first hands off its partitions, for at most this long. Otherwise a
    /// node with a data directory is expected to return soon; for one without, see [`Node::hand_over`](crate::Node::hand_over).
    pub leave_on_stop: Option<Duration>,
    /// Limits on what peers may send.
    pub limits: WireLimits,
    /// Settings for links to peers.
    pub links: LinkSettings,
    /// Mutual TLS on links. If unset, whoever reaches `listen` can act as a node.
    pub tls: Option<PeerTls>,
    /// Where the node's actors are recorded for replay. If unset, recording is off.
    pub flight: Option<FlightSettings>,
    /// Whether the node is a **sidecar**: it follows the ring and forwards commands to their owners, but
    /// is no member, so it may come and go at no cost. It needs only outgoing connections, and appends
    /// a random suffix to its name.
    pub is_sidecar: bool,
    /// If set, the node answers repeated reads from memory. They may then be stale.
    pub read_cache: Option<ReadCacheSettings>,
}

/// When the ring changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeSettings {
    /// The number of nodes without a ring that must see each other to found a cluster. Defaults to
    /// the number of configured members. Without those, a node with seeds of `swim` waits for a majority of its seeds.
    pub bootstrap_expect: Option<usize>,
    /// Whether nodes join and leave without an operator's order.
    pub mode: ChangeMode,
    /// How long the set of nodes must be stable before the ring changes.
    pub settle_delay: Duration,
    /// How long a member may be down before it is evicted. `None` disables eviction.
    pub evict_after: Option<Duration>,
    /// How long the others wait for the voter whose turn it is.
    pub patience: Duration,
}

/// Settings for links to peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LinkSettings {
    /// The maximum bytes of small messages queued on one link. Further messages are rejected
    /// immediately.
    pub queue_bytes_max: usize,
    /// The same limit for large messages, those over 256 KiB. Large messages are sent in turn, and
    /// small ones overtake them.
    pub large_queue_bytes_max: usize,
    /// How long a connection or handshake may take.
    #[serde(rename = "connect_timeout_ms", with = "peer_ring_core::millis")]
    pub connect_timeout: Duration,
    /// The delay before the first attempt to reconnect. It doubles with each attempt.
    #[serde(rename = "backoff_min_ms", with = "peer_ring_core::millis")]
    pub backoff_min: Duration,
    /// The longest pause between two attempts.
    #[serde(rename = "backoff_max_ms", with = "peer_ring_core::millis")]
    pub backoff_max: Duration,
    /// How often an idle link is checked.
    #[serde(rename = "keepalive_ms", with = "peer_ring_core::millis")]
    pub keepalive: Duration,
    /// How long this node tolerates a conflict before it stops: either another node has its name,
    /// or no peer has ever accepted it and all reachable peers report that it belongs to another
    /// cluster.
    #[serde(rename = "conflict_timeout_ms", with = "peer_ring_core::millis")]
    pub conflict_timeout: Duration,
    /// The newest wire version to use, even if a peer supports a newer one. Older versions are
    /// always supported. Set it to the old release's version during an upgrade to keep a rollback
    /// possible.
    #[serde(serialize_with = "write_wire", deserialize_with = "read_wire")]
    pub wire_max: WireVersion,
}

fn write_wire<S: Serializer>(wire: &WireVersion, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u32(wire.number())
}

fn read_wire<'de, D: Deserializer<'de>>(deserializer: D) -> Result<WireVersion, D::Error> {
    let newest = WireVersion::NEWEST.number();
    let number = Option::deserialize(deserializer)?.unwrap_or(newest);
    WireVersion::of(number)
        .ok_or_else(|| de::Error::custom(format!("{number} is not 1 to {newest}")))
}

impl Default for ChangeSettings {
    fn default() -> Self {
        let policy::Settings { change, settle_delay, evict_after, patience, .. } =
            policy::Settings::default();
        Self { bootstrap_expect: None, mode: change, settle_delay, evict_after, patience }
    }
}

impl LinkSettings {
    /// The limits of one link's send queue.
    pub(crate) fn room(&self) -> QueueLimits {
        let Self { queue_bytes_max, large_queue_bytes_max, .. } = *self;
        QueueLimits { small_bytes_max: queue_bytes_max, large_bytes_max: large_queue_bytes_max }
    }
}

impl Default for LinkSettings {
    fn default() -> Self {
        let room = QueueLimits::default();
        Self {
            queue_bytes_max: room.small_bytes_max,
            large_queue_bytes_max: room.large_bytes_max,
            connect_timeout: Duration::from_secs(3),
            backoff_min: Duration::from_millis(50),
            backoff_max: Duration::from_secs(2),
            keepalive: Duration::from_secs(5),
            conflict_timeout: Duration::from_secs(10),
            wire_max: WireVersion::NEWEST,
        }
    }
}

/// A configuration that no node can start with.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{field}: {problem}")]
pub struct ConfigError {
    /// The field.
    pub field: &'static str,
    /// What is wrong with it.
    pub problem: String,
}

impl Config {
    /// The configuration of a node called `name` that is a cluster by itself.
    ///
    /// # Errors
    /// [`BadName`] if `name` is not a valid node name.
    pub fn new(name: &str) -> Result<Self, BadName> {
        Ok(Self {
            cluster: "peer-ring".to_owned(),
            name: NodeName::new(name)?,
            zone: None,
            weight: 1,
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 7601)),
            advertise: None,
            threads: 1,
            members: Vec::new(),
            ring: reconfigurator::Settings::default(),
            changes: ChangeSettings::default(),
            transfers: transfer::Settings::default(),
            data: None,
            durability: None,
            cache_bytes_max: None,
            memory_bytes_max: None,
            membership: membership::Settings::default(),
            coordinator: coordinator::Settings::default(),
            timeout: Duration::from_secs(2),
            slow_after: Some(Duration::from_millis(100)),
            trace_every: None,
            stop_grace: Duration::from_secs(5),
            leave_on_stop: None,
            limits: WireLimits::default(),
            links: LinkSettings::default(),
            tls: None,
            flight: None,
            is_sidecar: false,
            read_cache: None,
        })
    }

    /// Checks the constraints that the types do not enforce.
    ///
    /// # Errors
    /// [`ConfigError`] names the first field that is wrong.
    pub fn check(&self) -> Result<(), ConfigError> {
        let wrong = |field, problem: String| Err(ConfigError { field, problem });
        if let Err(bad) = check_name(&self.cluster) {
            return wrong("cluster", bad.to_string());
        }
        if self.threads == 0 || self.threads == u8::MAX {
            return wrong("threads", format!("{} is not 1 to 254", self.threads));
        }
        if self.cache_bytes_max.is_some() && self.data.is_none() {
            return wrong(
                "cache_bytes_max",
                "there is no directory to read values from".to_owned(),
            );
        }
        if self.cache_bytes_max.is_some() && cfg!(panic = "abort") {
            return wrong("cache_bytes_max", "it needs a build with panic = \"unwind\"".to_owned());
        }
        if self.durability.is_some() && self.data.is_none() {
            return wrong("durability", "there is no directory to keep records in".to_owned());
        }
        if self.timeout.is_zero() {
            return wrong("timeout", "must be greater than 0".to_owned());
        }
        if self.is_sidecar && self.data.is_some() {
            return wrong("data", "a sidecar stores nothing".to_owned());
        }
        if self.flight.is_some() && self.ring.placement.is_some() {
            return wrong("flight", "a recording cannot hold a custom placement".to_owned());
        }
        if !self.is_sidecar && !self.members.is_empty() && self.own_entry().is_none() {
            return wrong("members", format!("this node, {}, is not among them", self.name));
        }
        self.check_own_entry()?;
        if self.changes.bootstrap_expect == Some(0) {
            return wrong("changes.bootstrap_expect", "must be at least 1".to_owned());
        }
        let transfer::Settings { pages_max, bytes_per_second, timeout, .. } = self.transfers;
        if pages_max == 0 || bytes_per_second == 0 || timeout.is_zero() {
            return wrong(
                "transfers",
                "pages_max, bytes_per_second and timeout must be greater than 0".to_owned(),
            );
        }
        let membership::Settings { probe_interval, suspect_after, down_after } = self.membership;
        if probe_interval.is_zero() || suspect_after <= probe_interval {
            let problem = "must be longer than the probe interval, which must not be zero";
            return wrong("membership.suspect_after", problem.to_owned());
        }
        if down_after <= suspect_after {
            return wrong("membership.down_after", "must be longer than suspect_after".to_owned());
        }
        match &self.flight {
            Some(flight) if flight.bytes_max < BYTES_MIN => {
                let problem = format!("{} is less than {BYTES_MIN}", flight.bytes_max);
                wrong("flight.bytes_max", problem)
            }
            Some(flight) if flight.recordings_max == 0 => {
                wrong("flight.recordings_max", "0 is not above 0".to_owned())
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that the exchange runs if one of `apps` relies on it.
    pub(crate) fn check_apps(&self, apps: &Apps) -> Result<(), ConfigError> {
        let exchanges = self.transfers.exchanges(self.ring.replicas.into(), &apps.replica_counts());
        if exchanges || !apps.need_exchange() {
            return Ok(());
        }
        let problem = "caches and sloppy writes need the exchange, which is off if exchange_every is \
            0, or if an app has fewer replicas than the ring and fill_all_owners is not set";
        Err(ConfigError { field: "transfers", problem: problem.to_owned() })
    }

    /// Checks that this node's settings agree with its own entry in `members`.
    fn check_own_entry(&self) -> Result<(), ConfigError> {
        let Some(entry) = self.own_entry() else { return Ok(()) };
        let differs = |field, ours: &str, theirs: &str| {
            let problem = format!("is {ours}, but members has {theirs} for this node");
            Err(ConfigError { field, problem })
        };
        if let (Some(ours), Some(theirs)) = (&self.zone, &entry.zone)
            && ours != theirs
        {
            return differs("zone", ours, theirs);
        }
        if self.weight != 1 && entry.weight != 1 && self.weight != entry.weight {
            let (ours, theirs) = (self.weight.to_string(), entry.weight.to_string());
            return differs("weight", &ours, &theirs);
        }
        match &self.advertise {
            Some(ours) if *ours != entry.address => differs("advertise", ours, &entry.address),
            Some(_) | None => Ok(()),
        }
    }

    fn own_entry(&self) -> Option<&Sighting> {
        self.members.iter().find(|member| member.name == self.name)
    }

    /// A name that no member has, and no other run of a sidecar.
    pub(crate) fn sidecar_name(&self) -> NodeName {
        let name = format!("{:.200}-{:08x}", self.name.as_str(), rand::rng().random::<u32>());
        NodeName::new(&name).expect("a valid name stays one")
    }

    /// Describes this node, which listens for peers at `listens_at`.
    pub(crate) fn own_sighting(&self, listens_at: SocketAddr) -> Sighting {
        if self.is_sidecar {
            return Sighting { weight: 0, ..Sighting::new(self.name.clone(), "") };
        }
        let entry = self.own_entry();
        let listens = || (!listens_at.ip().is_unspecified()).then(|| listens_at.to_string());
        let address = entry.map(|entry| entry.address.clone());
        let address = address.or_else(|| self.advertise.clone()).or_else(listens);
        let mut sighting = Sighting::new(self.name.clone(), address.unwrap_or_default());
        let zone = entry.and_then(|entry| entry.zone.clone());
        sighting.zone = zone.or_else(|| self.zone.clone());
        let weight = entry.map(|entry| entry.weight).filter(|weight| *weight != 1);
        sighting.weight = weight.unwrap_or(self.weight);
        sighting
    }

    /// When the node changes the ring.
    pub(crate) fn policy(&self) -> policy::Settings {
        let ChangeSettings { bootstrap_expect, mode, settle_delay, evict_after, patience } =
            self.changes.clone();
        let listed = self.members.len().max(1);
        // With port 0 the port changes at each start, so former peers cannot find the node.
        let is_found_again = self.listen.port() != 0;
        let alone_for =
            if is_found_again { self.links.backoff_max + KNOCK } else { Duration::ZERO };
        policy::Settings {
            bootstrap_expect: bootstrap_expect.unwrap_or(listed),
            alone_for,
            change: mode,
            settle_delay,
            evict_after,
            patience,
            bytes_per_second: self.transfers.bytes_per_second,
            is_sidecar: self.is_sidecar,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed() -> Config {
        let mut config = Config::new("n1").unwrap();
        let member = |name| Sighting::new(NodeName::new(name).unwrap(), "h:1");
        config.members = vec![member("n1"), member("n2")];
        config
    }

    #[test]
    fn a_cluster_is_founded_by_as_many_as_are_listed_unless_it_is_said() {
        assert_eq!(Config::new("n1").unwrap().policy().bootstrap_expect, 1);
        let mut config = listed();
        assert_eq!(config.policy().bootstrap_expect, 2);
        config.changes.bootstrap_expect = Some(5);
        assert_eq!(config.policy().bootstrap_expect, 5);
    }

    #[test]
    fn a_lone_founder_waits_as_long_as_members_take_to_come_to_it() {
        let mut config = Config::new("n1").unwrap();
        config.listen = "127.0.0.1:7601".parse().unwrap();
        assert!(config.policy().alone_for > config.links.backoff_max);
        config.listen = "127.0.0.1:0".parse().unwrap();
        assert_eq!(config.policy().alone_for, Duration::ZERO);
    }

    #[test]
    fn what_a_node_says_of_itself_stands_where_its_entry_says_nothing() {
        let mut config = listed();
        config.zone = Some("z".into());
        config.weight = 3;
        let own = config.own_sighting(config.listen);
        assert_eq!((own.zone.as_deref(), own.weight, own.address.as_str()), (Some("z"), 3, "h:1"));
        config.members[0].weight = 2;
        let said = config.check().unwrap_err().to_string();
        assert_eq!(said, "weight: is 3, but members has 2 for this node");
    }

    #[test]
    fn an_address_that_leads_nowhere_is_not_said() {
        let config = Config::new("n1").unwrap();
        let own = config.own_sighting("0.0.0.0:7601".parse().unwrap());
        assert_eq!(own.address, "");
    }
}
