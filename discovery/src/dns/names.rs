//! Looks up and caches the node name at each address.
//!
//! A cached name expires with the TTL of the records that listed its address. It is then looked up
//! again, because another node may have taken the address. An address that does not respond keeps
//! its name while records list it, and is retried each time the records are queried.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use peer_ring_core::id::NodeName;
use peer_ring_discovery_core::dns::QueryTiming;
use tokio::time::Instant;

use crate::{Facts, NoName};

/// The last lookup result for each address.
pub(super) struct NameCache {
    facts: Facts,
    pace: QueryTiming,
    answers: Mutex<BTreeMap<String, AddressesFound>>,
}

struct AddressesFound {
    who: Result<NodeName, NoName>,
    good_until: Instant,
    listed_at: Instant,
}

/// The node at an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NodeAtAddress {
    /// The named node is there.
    Is(NodeName),
    /// There is no response, and the named node was there before.
    Was(NodeName),
    /// The node belongs to another cluster or is unknown.
    Nameless(NoName),
}

impl NameCache {
    pub(super) fn new(facts: Facts, pace: QueryTiming) -> Self {
        Self { facts, pace, answers: Mutex::default() }
    }

    /// The node at each of these addresses. `ttl` is the TTL of the records that list them.
    pub(super) async fn of(&self, addresses: &[String], ttl: Duration) -> Vec<NodeAtAddress> {
        self.answers().retain(|_, answer| answer.listed_at.elapsed() < self.pace.forget_after);
        let ttl = self.pace.within_bounds(ttl);
        join_all(addresses.iter().map(|at| self.of_one(at, ttl))).await
    }

    async fn of_one(&self, at: &str, ttl: Duration) -> NodeAtAddress {
        if let Some(answer) = self.answers().get_mut(at) {
            answer.listed_at = Instant::now();
            if answer.good_until > answer.listed_at {
                return answer.who.clone().map_or_else(NodeAtAddress::Nameless, NodeAtAddress::Is);
            }
        }
        let who = self.facts.who_is_at(at).await;
        let mut answers = self.answers();
        if let Err(no_name @ NoName::NoAnswer { .. }) = who {
            return match answers.get(at) {
                Some(AddressesFound { who: Ok(name), .. }) => NodeAtAddress::Was(name.clone()),
                Some(AddressesFound { who: Err(_), .. }) | None => NodeAtAddress::Nameless(no_name),
            };
        }
        let now = Instant::now();
        let answer = AddressesFound { who: who.clone(), good_until: now + ttl, listed_at: now };
        answers.insert(at.to_owned(), answer);
        who.map_or_else(NodeAtAddress::Nameless, NodeAtAddress::Is)
    }

    fn answers(&self) -> MutexGuard<'_, BTreeMap<String, AddressesFound>> {
        self.answers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
