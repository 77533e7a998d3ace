//! Queries records and builds the list of nodes from them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{OptionFuture, join};
use futures::{StreamExt, stream};
use hickory_resolver::lookup::Lookup;
use hickory_resolver::net::NetError;
use hickory_resolver::proto::rr::rdata::SRV;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use peer_ring_core::id::NodeName;
use peer_ring_discovery_core::dns::LookupResult;

use super::ask::DnsResolver;
use super::names::{NameCache, NodeAtAddress};
use super::settings::RecordQuery;
use crate::NoName;

/// The maximum number of hosts resolved concurrently.
const HOSTS_AT_ONCE_MAX: usize = 16;

/// The maximum length of an alias chain.
const ALIASES_MAX: u32 = 4;

/// The result of a query, and any problems encountered.
pub(super) struct LookupReport {
    pub(super) answer: LookupResult,
    pub(super) problems: Vec<String>,
}

/// Looks up the nodes. Uses `names` where the records do not give the node names.
pub(super) async fn look_up(
    asker: DnsResolver,
    query: RecordQuery,
    names: Arc<NameCache>,
) -> LookupReport {
    match query {
        RecordQuery::Srv { name, resolves_hosts } => {
            look_up_srv(&asker, name, resolves_hosts, &names).await
        }
        RecordQuery::Host { name, port } => look_up_host(&asker, name, port, &names).await,
    }
}

/// A list of nodes under construction.
#[derive(Default)]
struct List {
    nodes: BTreeMap<NodeName, BTreeSet<String>>,
    problems: Vec<String>,
    is_partial: bool,
}

impl List {
    /// Adds the nodes at these addresses. A node that has responded at a new address is not listed
    /// at its old one.
    fn add_named(&mut self, found: impl Iterator<Item = (String, NodeAtAddress)>) {
        let mut silent = Vec::new();
        for (at, who) in found {
            match who {
                NodeAtAddress::Is(name) => drop(self.nodes.entry(name).or_default().insert(at)),
                NodeAtAddress::Was(name) => silent.push((name, at)),
                NodeAtAddress::Nameless(why) => {
                    self.is_partial |= matches!(why, NoName::NoAnswer { .. });
                    self.problems.push(why.to_string());
                }
            }
        }
        self.is_partial |= !silent.is_empty();
        silent.retain(|(name, _)| !self.nodes.contains_key(name));
        for (name, at) in silent {
            self.nodes.entry(name).or_default().insert(at);
        }
    }

    /// Adds the node named by the first label of `host`.
    fn add_host(&mut self, host: &Name, address: String) {
        let host = plain(host);
        let label = host.split('.').next().unwrap_or_default();
        match NodeName::new(label) {
            Ok(name) => drop(self.nodes.entry(name).or_default().insert(address)),
            Err(error) => {
                self.problems.push(format!("{host} at {address} is not a valid node name: {error}"))
            }
        }
    }

    /// Records any problems that make the list incomplete.
    fn lacks(&mut self, problems: &[String]) {
        self.is_partial |= !problems.is_empty();
        self.problems.extend_from_slice(problems);
    }

    fn found(self, ttl: Duration) -> LookupReport {
        let Self { nodes, problems, is_partial } = self;
        let answer = if nodes.is_empty() {
            LookupResult::Nothing
        } else {
            LookupResult::Listed { nodes, ttl, is_whole: !is_partial }
        };
        LookupReport { answer, problems }
    }
}

/// A name without its trailing dot. Case is not significant in DNS and may vary between responses.
fn plain(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_lowercase()
}

/// The nodes in SRV records. A node's address is its host's IP address if that was queried and
/// found, otherwise the host name.
async fn look_up_srv(
    asker: &DnsResolver,
    name: Name,
    resolves_hosts: bool,
    names: &NameCache,
) -> LookupReport {
    let records = match services(asker, name.clone()).await {
        Ok(records) => records,
        Err(error) => return not_found(&name, &error),
    };
    let mut services = Vec::new();
    for record in records.answers() {
        // The root as a target means that the service does not exist.
        if let RData::SRV(srv) = &record.data
            && !srv.target.is_root()
        {
            services.push(srv.clone());
        }
    }
    let found = stream::iter(services).map(|srv| async move {
        let asked = resolves_hosts.then(|| addresses_of(asker, &srv.target));
        let addresses = OptionFuture::from(asked).await;
        (srv, addresses)
    });
    let found: Vec<_> = found.buffered(HOSTS_AT_ONCE_MAX).collect().await;
    let (mut list, mut ttl) = (List::default(), ttl(&records));
    let mut unnamed = Vec::new();
    for (SRV { target, port, .. }, addresses) in &found {
        let reached = match addresses {
            Some(Ok(addresses)) => {
                ttl = ttl.min(addresses.ttl);
                list.lacks(&addresses.problems);
                let ips = addresses.ips.iter();
                ips.map(|ip| SocketAddr::new(*ip, *port).to_string()).collect()
            }
            Some(Err(error)) if !error.is_no_records_found() => {
                list.lacks(&[format!("{}: {error}", plain(target))]);
                continue;
            }
            Some(Err(_)) | None => vec![format!("{}:{port}", plain(target))],
        };
        // Node names are case-sensitive and host names are not, so ask the node.
        if target.to_ascii().contains(|letter: char| letter.is_ascii_uppercase()) {
            unnamed.extend(reached);
        } else {
            reached.into_iter().for_each(|address| list.add_host(target, address));
        }
    }
    let named = names.of(&unnamed, ttl).await;
    list.add_named(unnamed.into_iter().zip(named));
    list.found(ttl)
}

async fn look_up_host(
    asker: &DnsResolver,
    name: Name,
    port: u16,
    names: &NameCache,
) -> LookupReport {
    let Addresses { ips, ttl, problems } = match addresses_of(asker, &name).await {
        Ok(addresses) => addresses,
        Err(error) => return not_found(&name, &error),
    };
    let addresses: Vec<_> = ips.iter().map(|ip| SocketAddr::new(*ip, port).to_string()).collect();
    let found = names.of(&addresses, ttl).await;
    let mut list = List::default();
    list.lacks(&problems);
    list.add_named(addresses.into_iter().zip(found));
    list.found(ttl)
}

/// The IPv4 and IPv6 addresses of a name.
struct Addresses {
    ips: Vec<IpAddr>,
    ttl: Duration,
    /// Why the addresses of one family are missing.
    problems: Vec<String>,
}

/// Returns a "no records" error only if neither family has addresses.
async fn addresses_of(asker: &DnsResolver, name: &Name) -> Result<Addresses, NetError> {
    let by_type = |kind| asker.records(name, kind);
    let both = match join(by_type(RecordType::A), by_type(RecordType::AAAA)).await {
        // A name that does not exist has no records of any kind.
        (Err(v4), Err(_)) if v4.is_nx_domain() => return Err(v4),
        (Err(v4), Err(v6)) => return Err(if v4.is_no_records_found() { v6 } else { v4 }),
        (Ok(v4), Err(_)) if !asker.misses_v6() => vec![Ok(v4)],
        (v4, v6) => vec![v4, v6],
    };
    let mut addresses = Addresses { ips: Vec::new(), ttl: Duration::MAX, problems: Vec::new() };
    for outcome in both {
        match outcome {
            Ok(records) => {
                let ips = records.answers().iter().filter_map(|record| record.data.ip_addr());
                addresses.ips.extend(ips);
                addresses.ttl = addresses.ttl.min(ttl(&records));
            }
            Err(error) if error.is_no_records_found() => {}
            Err(error) => addresses.problems.push(format!("{}: {error}", plain(name))),
        }
    }
    Ok(addresses)
}

/// The SRV records of a name, following aliases. The resolver mistakes an alias target for a
/// service target and finds nothing there.
async fn services(asker: &DnsResolver, mut name: Name) -> Result<Lookup, NetError> {
    let mut aliases = 0;
    loop {
        let error = match asker.records(&name, RecordType::SRV).await {
            Ok(records) => return Ok(records),
            Err(error) if error.is_no_records_found() && aliases < ALIASES_MAX => error,
            Err(error) => return Err(error),
        };
        aliases += 1;
        let Ok(alias) = asker.records(&name, RecordType::CNAME).await else { return Err(error) };
        let target = alias.answers().iter().find_map(|record| match &record.data {
            RData::CNAME(target) => Some(target.0.clone()),
            _ => None,
        });
        let Some(target) = target else { return Err(error) };
        name = target;
    }
}

fn not_found(name: &Name, error: &NetError) -> LookupReport {
    let answer =
        if error.is_no_records_found() { LookupResult::Nothing } else { LookupResult::Failed };
    LookupReport { answer, problems: vec![format!("{}: {error}", plain(name))] }
}

/// The shortest time to live of the records.
fn ttl(records: &Lookup) -> Duration {
    let least = records.answers().iter().map(|record| record.ttl).min();
    Duration::from_secs(least.unwrap_or_default().into())
}
