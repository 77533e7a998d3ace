//! Resolves the current addresses of the seeds and of this node.

use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use peer_ring_core::membership::Sighting;
use tokio::net::lookup_host;
use tokio::time::timeout;

use peer_ring_discovery_core::swim::Settings;

/// How long a name may take to resolve.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);

/// The names to resolve.
#[derive(Clone)]
pub(super) struct HostNames {
    own: String,
    seeds: Vec<String>,
    /// Where the socket listens: only addresses of its family can be sent to.
    bound: SocketAddr,
    datagram_bytes_max: usize,
}

/// The resolved addresses.
pub(super) struct ResolvedAddresses {
    /// This node's addresses. Its name may have several.
    own: Vec<SocketAddr>,
    pub(super) seeds: Vec<SocketAddr>,
    /// How many seeds have no address.
    pub(super) unresolved: usize,
    /// The names that could not be resolved, and why.
    pub(super) failures: Vec<String>,
}

impl ResolvedAddresses {
    /// This node's address. Among several, the previous one is preferred, because name servers vary
    /// the order.
    pub(super) fn own(&self, before: Option<SocketAddr>) -> Option<SocketAddr> {
        before.filter(|it| self.own.contains(it)).or_else(|| self.own.first().copied())
    }
}

impl HostNames {
    pub(super) fn new(settings: &Settings, own: &Sighting, bound: SocketAddr) -> Self {
        let own = settings.advertised(own);
        // A port that the system chose is known only now.
        let own = match own.strip_suffix(":0") {
            Some(host) => format!("{host}:{}", bound.port()),
            None => own,
        };
        let seeds = settings.seeds.clone();
        Self { own, seeds, bound, datagram_bytes_max: settings.datagram_bytes_max }
    }

    pub(super) fn datagram_bytes_max(&self) -> usize {
        self.datagram_bytes_max
    }

    pub(super) fn has_seeds(&self) -> bool {
        !self.seeds.is_empty()
    }

    /// Resolves all names concurrently.
    pub(super) async fn resolve(self) -> ResolvedAddresses {
        let own = addresses(&self.own, self.bound).await;
        let seeds = join_all(self.seeds.iter().map(|seed| addresses(seed, self.bound))).await;
        let unresolved = seeds.iter().filter(|it| it.is_err()).count();
        let mut failures = Vec::new();
        let mut found = |result: Result<Vec<SocketAddr>, String>| {
            result.unwrap_or_else(|failure| {
                failures.push(failure);
                Vec::new()
            })
        };
        let own = found(own);
        let mut seeds: Vec<_> = seeds.into_iter().flat_map(&mut found).collect();
        seeds.sort_unstable();
        seeds.dedup();
        ResolvedAddresses { own, seeds, unresolved, failures }
    }
}

async fn addresses(name: &str, bound: SocketAddr) -> Result<Vec<SocketAddr>, String> {
    let found = match timeout(RESOLVE_TIMEOUT, lookup_host(name)).await {
        Ok(Ok(found)) => found,
        Ok(Err(error)) => return Err(format!("{name}: {error}")),
        Err(_) => return Err(format!("{name}: no answer within {RESOLVE_TIMEOUT:?}")),
    };
    let found: Vec<_> = found.filter(|it| it.is_ipv4() == bound.is_ipv4()).collect();
    let family = if bound.is_ipv4() { "4" } else { "6" };
    if found.is_empty() {
        return Err(format!("{name}: no IPv{family} address, which `listen` requires"));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_of_two_addresses_that_are_told_in_turns_is_no_move() {
        let [one, other] = ["10.0.0.1:7946", "10.0.0.2:7946"].map(|it| it.parse().unwrap());
        let resolved = |own: &[SocketAddr]| ResolvedAddresses {
            own: own.to_vec(),
            seeds: Vec::new(),
            unresolved: 0,
            failures: Vec::new(),
        };
        assert_eq!(resolved(&[one, other]).own(None), Some(one));
        assert_eq!(resolved(&[other, one]).own(Some(one)), Some(one));
        assert_eq!(resolved(&[other]).own(Some(one)), Some(other), "it has moved");
        assert_eq!(resolved(&[]).own(Some(one)), None, "nobody knows");
    }
}
