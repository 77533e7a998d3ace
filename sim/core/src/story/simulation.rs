//! Story recording for manual simulations.

use peer_ring_core::app::App;

use crate::simulation::Simulation;
use crate::story::{Story, Words};

impl<A: App> Simulation<A> {
    /// Starts recording, with `words` as the formatter.
    pub fn record(&mut self, words: impl Words + Send + 'static) {
        self.world_mut().record(Box::new(words));
    }

    /// The story since recording started; empty if it never started.
    #[must_use]
    pub fn story(&self) -> Story {
        self.world().story().unwrap_or_default()
    }
}
