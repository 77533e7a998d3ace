//! Looks up the node name at an address, for sources that know only addresses.
//!
//! Links are made to nodes by name, but many backends list only addresses.
//! [`crate::Facts::who_is_at`] asks the node at an address for its name, through a [`WhoIs`].

#[cfg(test)]
#[cfg(feature = "dns")]
pub(crate) mod town;

use futures::future::BoxFuture;
use peer_ring_core::id::NodeName;
use thiserror::Error;

/// Asks nodes for their names. A running node implements this for its source, and tests may use a
/// stub.
pub trait WhoIs: Send + Sync + 'static {
    /// The name of the node at this address, `host:port`; see [`crate::Facts::who_is_at`].
    fn who_is_at<'a>(&'a self, address: &'a str) -> BoxFuture<'a, Result<NodeName, NoName>>;
}

/// Why an address has no name.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum NoName {
    /// There was no valid response. Any node may be at the address, including the previous one.
    #[error("cannot identify the node at {address}: {reason}")]
    NoAnswer {
        /// The address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// A node of another cluster responded, so no node of this cluster is at the address.
    #[error("the node at {address} belongs to another cluster: {reason}")]
    Foreign {
        /// The address.
        address: String,
        /// A message that names both clusters.
        reason: String,
    },
}

/// A lookup that always fails.
pub(crate) struct Nobody;

impl WhoIs for Nobody {
    fn who_is_at<'a>(&'a self, address: &'a str) -> BoxFuture<'a, Result<NodeName, NoName>> {
        let (address, reason) =
            (address.to_owned(), "no local node is running to send the request".to_owned());
        Box::pin(std::future::ready(Err(NoName::NoAnswer { address, reason })))
    }
}
