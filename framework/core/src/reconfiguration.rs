//! How the next ring is decided.
//!
//! Every voter has a [`reconfigurator`], which tracks the ring and the status that each member
//! reports ([`node_status`]). The [`policy`] determines the next ring and when to propose it. One
//! voter then proposes it, and a majority of the voters decides it ([`paxos`]).

#[doc(hidden)]
pub mod node_status;
#[doc(hidden)]
pub mod paxos;
pub mod policy;
#[doc(hidden)]
pub mod reconfigurator;
#[doc(hidden)]
pub mod witness;
