//! Queries the records of a name, and distinguishes "no records" from a failed query.
//!
//! A name without a trailing dot is expanded with the system's search list. It has no records only
//! if the servers confirm that for every expansion.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hickory_resolver::TokioResolver;
use hickory_resolver::config::{
    ConnectionConfig, NameServerConfig, ResolveHosts, ResolverConfig, ResolverOpts,
};
use hickory_resolver::lookup::Lookup;
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{Name, RecordType};
use hickory_resolver::system_conf::read_system_conf;

use super::settings::Settings;

/// A resolver and its search list.
#[derive(Clone)]
pub(super) struct DnsResolver {
    resolver: TokioResolver,
    /// The suffixes for names without a trailing dot.
    search: Vec<Name>,
    /// A name with fewer dots is tried with the suffixes first.
    dots: usize,
    /// Whether there ever was an AAAA record.
    has_seen_v6: Arc<AtomicBool>,
}

impl DnsResolver {
    /// Uses the configured servers, or else the system's. Responses are not cached, because the
    /// directory queries when they expire.
    pub fn new(settings: &Settings) -> Result<Self, NetError> {
        let (config, mut options) = if settings.servers.is_empty() {
            read_system_conf()?
        } else {
            let servers = settings.servers.iter().map(|at| server(*at)).collect();
            (ResolverConfig::from_name_servers(servers), ResolverOpts::default())
        };
        options.cache_size = 0;
        options.timeout = settings.timeout();
        options.attempts = 1;
        options.use_hosts_file = ResolveHosts::Never;
        let search = config.domain().into_iter().chain(config.search()).cloned().collect();
        let dots = options.ndots;
        let provider = TokioRuntimeProvider::default();
        let resolver =
            TokioResolver::builder_with_config(config, provider).with_options(options).build()?;
        Ok(Self { resolver, search, dots, has_seen_v6: Arc::default() })
    }

    /// Recreates the resolver, because the system's servers may have changed.
    pub fn renew(&mut self, settings: &Settings) -> Result<(), NetError> {
        let has_seen_v6 = Arc::clone(&self.has_seen_v6);
        *self = Self { has_seen_v6, ..Self::new(settings)? };
        Ok(())
    }

    /// The records of this kind for the first expansion of `name` that has any. A "no records"
    /// error means that the servers confirmed this for every expansion.
    pub async fn records(&self, name: &Name, kind: RecordType) -> Result<Lookup, NetError> {
        let mut worst = None;
        for name in self.full_names(name) {
            match self.resolver.lookup(name, kind).await {
                Ok(records) => {
                    let is_v6 = kind == RecordType::AAAA;
                    self.has_seen_v6.fetch_or(is_v6, Ordering::Relaxed);
                    return Ok(records);
                }
                Err(error) => {
                    if worst.as_ref().is_none_or(|worst| doubt(worst) < doubt(&error)) {
                        worst = Some(error);
                    }
                }
            }
        }
        Err(worst.expect("a name stands for itself at least"))
    }

    /// Whether a failed AAAA query may hide records. Some servers always fail that query, so the
    /// failure counts only if an AAAA record was seen before.
    pub fn misses_v6(&self) -> bool {
        self.has_seen_v6.load(Ordering::Relaxed)
    }

    fn full_names(&self, name: &Name) -> Vec<Name> {
        let mut itself = name.clone();
        itself.set_fqdn(true);
        if name.is_fqdn() {
            return vec![itself];
        }
        // Skip expansions that are too long.
        let longer = self.search.iter().filter_map(|end| name.clone().append_domain(end).ok());
        let mut names: Vec<Name> = longer.collect();
        let is_first = usize::from(name.num_labels()) > self.dots;
        names.insert(if is_first { 0 } else { names.len() }, itself);
        names.dedup();
        names
    }
}

/// Ranks an error by uncertainty: the name does not exist (0), it may have records of other kinds
/// (1), or nothing is known (2).
fn doubt(error: &NetError) -> u8 {
    match (error.is_nx_domain(), error.is_no_records_found()) {
        (true, _) => 0,
        (false, true) => 1,
        (false, false) => 2,
    }
}

/// A server that is queried over UDP, and over TCP if the response does not fit in a datagram.
fn server(at: std::net::SocketAddr) -> NameServerConfig {
    let to_port = |mut connection: ConnectionConfig| {
        connection.port = at.port();
        connection
    };
    let connections = [ConnectionConfig::udp(), ConnectionConfig::tcp()].map(to_port);
    NameServerConfig::new(at.ip(), true, connections.into())
}

#[cfg(test)]
mod tests;
