//! What a block that all servers have declares beside its fields and their defaults.

use peer_ring::{AnyApp, Builder};

use super::problem::ProblemCollector;

/// A block of every server's configuration. An app's block is a [`Section`](super::section::Section).
pub trait Block {
    /// Reports what is wrong with the block by itself.
    fn check(&self, found: &mut ProblemCollector);

    /// The whole dotted paths of what a reload applies. The rest needs a restart.
    fn reloaded(&self) -> &'static [&'static str] {
        &[]
    }

    /// Gives the node the settings that `peer_ring::Config` lacks. That type is released, and takes no new field.
    fn build(&self, builder: Builder<AnyApp>) -> Builder<AnyApp> {
        builder
    }
}
