//! How records move between nodes.
//!
//! A replica copies the acknowledged records that it lacks ([`incoming`]). A node that no longer
//! owns a partition sends the owners the records they lack, and only then drops it ([`outgoing`]).
//! Both stay within the limits of [`transfer`].
//!
//! Owners also compare their records periodically, and fetch what they lack ([`exchange`]).
//! Before they collect tombstones, they [`poll`] the nodes that may hold hints.

pub mod exchange;
pub mod incoming;
pub mod outgoing;
pub mod poll;
pub mod transfer;
