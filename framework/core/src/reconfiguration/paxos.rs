//! Paxos: how the members of a cluster agree on its next ring, without a leader.
//!
//! The ring of epoch e + 1 is one instance of single-decree Paxos (Lamport, *Paxos Made Simple*,
//! 2001), decided by a majority of the voters in the ring of epoch e. Any node may propose;
//! contention only costs time. A ring is self-contained, so a node that missed some epochs needs
//! only the latest.
//!
//! Votes must be durable: a voter persists its [`State`] before it promises or accepts. A node that
//! lost this state gets a new vote identity ([`crate::ring::Member::vote`]) and is not a voter
//! until a ring names it. If at most half of the voters are permanently lost in this way, because
//! other nodes hold their seats, the remaining voters may decide unanimously. Every majority, past
//! or future, includes one of them. If more are lost, an operator must declare the loss
//! ([`crate::ring::Ring::recover`]).
//!
//! The first ring has no preceding voters, so **all** its members must accept it. Once the others
//! have accepted it, a member that never returns would block them forever. Three rules help. First,
//! a proposer knows which of its own proposals failed, and a ring accepted under those is not
//! binding. Second, a member whose seat another node holds is not waited for. Third, an operator
//! can declare any other member gone. The nodes then decide the ring that was already accepted,
//! which the missing member may have decided. If that member returns after all, it finds its own
//! cluster. The exception is a member that has meanwhile continued with nodes that no member of
//! that ring could see: then there are two clusters.

mod message;
mod proposer;
#[cfg(test)]
mod tests;
mod voter;

pub use message::{Ballot, PaxosMessage, State};
pub use proposer::{Electorate, Progress, Proposer, epoch_of};
pub use voter::Voter;
