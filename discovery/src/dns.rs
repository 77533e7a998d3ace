//! `dns`: discovers nodes from the DNS records of a name.
//!
//! Links are made to nodes by name, so an address alone is not enough. There are two modes:
//!
//! - `srv`: each SRV record gives a host and a port, and the first label of the host name is the
//!   node name: `n1.peers.example.org:7601` is node `n1`. Peers link to the host name, which is
//!   resolved on each attempt. If `servers` are set and know the host, peers use the address from
//!   those servers instead, because the system resolver may not know it. Node names are
//!   case-sensitive and host names are not, so if a record contains capitals, the node is asked for
//!   its name.
//! - `host`: each A or AAAA record is the address of a node, which is asked for its name at `port`.
//!   The DNS server only has to supply addresses. Examples are a headless service, a name with one
//!   record per machine, and Docker's records for the containers of a service.
//!
//! When the TTL expires, the records and the name at each address are queried again. An empty
//! response, an error or a timeout removes no node. A node is lost only after responses have
//! omitted it for `forget_after_ms`, because some servers return a different part of a long list
//! each time. An address that stops responding keeps its last known node. While the node at any
//! address is unknown, no node counts as omitted. Unresponsive addresses are retried with the same
//! backoff as failures. A node of another cluster is skipped and logged.
//!
//! [`Directory`](peer_ring_discovery_core::dns::Directory) tracks the nodes and schedules the
//! queries.
//!
//! | file | what it does |
//! |---|---|
//! | `settings` | the settings and their validation |
//! | `ask` | queries records, and distinguishes "no records" from a failure |
//! | `lookup` | builds the list of nodes from records and names |
//! | `names` | looks up and caches the node name at each address |
//! | `perform` | runs the queries and the clock |

mod ask;
mod lookup;
mod names;
mod perform;
mod settings;

pub use perform::Dns;
pub use settings::Settings;
