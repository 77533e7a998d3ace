//! What a block that all servers have declares beside its fields and their defaults.
//!
//! A setting touches at most three source files: its block, the type that carries it, and its user. The block's file has its
//! check, and whether it reloads.
//!
//! | user | carried by |
//! |---|---|
//! | the server, or an app | the block itself |
//! | a front | `FrontSettings`, which is the block `fronts` |
//! | the reconfigurator, a shard or the runtime | [`Options`], which is reloaded and recorded as a whole |
//!
//! Released types such as `Config` take no new field. `transfers`, `membership`, `links`, `fronts.limits` and the sources of
//! discovery are such types, so a new setting goes into another block. Add it to `node.yml` too, and to the page on
//! configuration if it reloads; tests ask for both.

use peer_ring::Options;

use super::problem::ProblemCollector;

/// A block of every server's configuration. An app's block is a [`Section`](super::section::Section).
pub trait Block {
    /// Reports what is wrong with the block by itself.
    fn check(&self, found: &mut ProblemCollector);

    /// The whole dotted paths of what a reload applies. The rest needs a restart.
    fn reloaded(&self) -> &'static [&'static str] {
        &[]
    }

    /// Sets the node's options from the block, at the start and after a reload.
    fn apply(&self, _options: &mut Options) {}
}
