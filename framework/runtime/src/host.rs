//! The actor host, which runs any actor on its thread, and the ports that perform what
//! the control actor and the shards ask for.

pub mod actor_host;
pub mod app_panics;
mod callers;
pub mod control_port;
pub mod failed_ticks;
pub(crate) mod late;
pub(crate) mod listeners;
mod losses;
mod peer_links;
pub mod read_cache;
pub mod replies;
pub(crate) mod routing;
pub mod shard_port;
pub mod shard_progress;
