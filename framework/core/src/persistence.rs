//! A shard's persistence.

pub(crate) mod cache;
pub(crate) mod gate;
pub(crate) mod layout;
