//! What a block that all servers have declares beside its fields and their defaults.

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
