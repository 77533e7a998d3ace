//! The DNS settings and their validation.

use std::net::SocketAddr;
use std::time::Duration;

use hickory_resolver::proto::rr::Name;
use peer_ring_discovery_core::dns::QueryTiming;
use peer_ring_discovery_core::{Backoff, BadSetting, above_zero};
use serde::{Deserialize, Serialize};

/// The block `dns` of the configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// The name whose SRV records name the nodes and their ports, such as
    /// `_peers._tcp.example.org.`: either this or `host`.
    pub srv: Option<String>,
    /// The name whose A and AAAA records are the nodes' addresses. The node at each address is
    /// asked for its name.
    pub host: Option<String>,
    /// With `host`, the peer port of every node.
    pub port: Option<u16>,
    /// The DNS servers, each an address and a port; by default the system's. With `srv` they also
    /// resolve the hosts, and the system resolves any host that they do not know.
    pub servers: Vec<SocketAddr>,
    /// The minimum time before records are queried again, however short their TTL, in milliseconds.
    /// Default 1000.
    pub ttl_min_ms: u64,
    /// The maximum time before records are queried again, in milliseconds. Default 30000.
    pub ttl_max_ms: u64,
    /// How long a server may take to answer, in milliseconds. Default 2000.
    pub timeout_ms: u64,
    /// The pauses after failures.
    pub backoff: Backoff,
    /// How long responses must omit a node before it is lost, or an address before its cached name
    /// is dropped, in milliseconds. Default 30000.
    pub forget_after_ms: u64,
    /// How long this node waits, while there are no records or some addresses do not respond,
    /// before it treats the nodes found as complete, in milliseconds. Default 3000.
    pub settle_after_ms: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            srv: None,
            host: None,
            port: None,
            servers: Vec::new(),
            ttl_min_ms: 1_000,
            ttl_max_ms: 30_000,
            timeout_ms: 2_000,
            backoff: Backoff::default(),
            forget_after_ms: 30_000,
            settle_after_ms: 3_000,
        }
    }
}

/// The kind of records that list the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RecordQuery {
    /// SRV records, and whether to resolve their hosts too. The system may not know the hosts that
    /// the configured servers return.
    Srv {
        name: Name,
        resolves_hosts: bool,
    },
    Host {
        name: Name,
        port: u16,
    },
}

impl Settings {
    /// Validates the settings.
    ///
    /// # Errors
    /// [`BadSetting`] names the field and what to do.
    pub fn check(&self) -> Result<(), BadSetting> {
        self.query()?;
        above_zero("ttl_min_ms", self.ttl_min_ms)?;
        if self.ttl_max_ms < self.ttl_min_ms {
            let (most, least) = (self.ttl_max_ms, self.ttl_min_ms);
            let problem = format!("{most} is less than ttl_min_ms, {least}");
            return Err(BadSetting::new("ttl_max_ms", problem));
        }
        above_zero("timeout_ms", self.timeout_ms)?;
        self.backoff.check()
    }

    /// Which records to ask for.
    pub(super) fn query(&self) -> Result<RecordQuery, BadSetting> {
        match (&self.srv, &self.host, self.port) {
            (Some(srv), None, None) => {
                let resolves_hosts = !self.servers.is_empty();
                Ok(RecordQuery::Srv { name: name("srv", srv)?, resolves_hosts })
            }
            (None, Some(host), Some(port)) if port > 0 => {
                Ok(RecordQuery::Host { name: name("host", host)?, port })
            }
            (None, Some(_), _) => {
                let problem = "is missing: give the peer port of the nodes that `host` resolves to";
                Err(BadSetting::new("port", problem))
            }
            (Some(_), None, Some(_)) => {
                let problem = "goes with `host` only: SRV records have ports of their own";
                Err(BadSetting::new("port", problem))
            }
            (Some(_), Some(_), _) => {
                let problem = "only one of `srv` and `host` may be set";
                Err(BadSetting::new("host", problem))
            }
            (None, None, _) => {
                let problem = "is missing: give the name of SRV records, or `host` and `port`";
                Err(BadSetting::new("srv", problem))
            }
        }
    }

    pub(super) fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms)
    }

    /// When to query, and how long results stay valid.
    pub(super) fn pace(&self) -> QueryTiming {
        let millis = Duration::from_millis;
        QueryTiming {
            ttl: millis(self.ttl_min_ms)..=millis(self.ttl_max_ms),
            pauses: self.backoff.pauses(),
            forget_after: millis(self.forget_after_ms),
            settle_after: millis(self.settle_after_ms),
        }
    }
}

fn name(field: &'static str, text: &str) -> Result<Name, BadSetting> {
    let bad = |why| BadSetting::new(field, format!("{text:?} is not a valid name: {why}"));
    match Name::from_utf8(text) {
        Ok(name) if !name.is_root() => Ok(name),
        Ok(_) => Err(bad("it is empty".to_owned())),
        Err(error) => Err(bad(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(text: &str) -> String {
        let settings: Settings = serde_saphyr::from_str(text).unwrap();
        settings.check().map_or_else(|bad| bad.to_string(), |()| "fine".to_owned())
    }

    #[test]
    fn asks_for_one_kind_of_record() {
        assert_eq!(said("srv: _peers._tcp.example.org"), "fine");
        assert_eq!(said("{host: peers.example.org, port: 7601}"), "fine");
        assert!(said("ttl_min_ms: 5").starts_with("srv: is missing"));
        assert!(said("host: peers").starts_with("port: is missing"));
        assert!(said("{host: peers, port: 0}").starts_with("port: is missing"));
        assert!(said("{srv: peers, port: 1}").starts_with("port: goes with `host` only"));
        assert!(said("{srv: peers, host: peers, port: 1}").starts_with("host: only one of"));
        assert!(said("srv: a..b").starts_with("srv: \"a..b\" is not a valid name"));
        assert!(said("srv: .").starts_with("srv: \".\" is not a valid name"));
    }

    #[test]
    fn bounds_that_cross_are_refused() {
        let crossed = "{srv: p, ttl_min_ms: 50, ttl_max_ms: 40}";
        assert_eq!(said(crossed), "ttl_max_ms: 40 is less than ttl_min_ms, 50");
        assert!(said("{srv: p, backoff: {min_ms: 0}}").starts_with("backoff.min_ms: 0 is not"));
        assert!(said("{srv: p, timeout_ms: 0}").starts_with("timeout_ms: 0 is not above 0"));
    }
}
