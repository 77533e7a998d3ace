//! A shard's memory.

pub(crate) mod limit;
pub(crate) mod quotas;
