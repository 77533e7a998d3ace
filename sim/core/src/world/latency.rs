//! Fixed latencies: hops on which every message takes an exact, given time.

use std::time::Duration;

use crate::topology::Hop;
use crate::world::World;

impl World {
    /// Replaces the random latency of `hop` with exactly `span` from now on.
    pub fn fix_latency(&mut self, hop: Hop, span: Duration) {
        let nanos = u64::try_from(span.as_nanos()).unwrap_or(u64::MAX);
        let facts = [11, u64::from(hop.from.0) << 8 | u64::from(hop.to.0), nanos];
        self.count(facts, &[], format_args!("{hop} takes {span:?}"));
        self.network.fix_latency(hop, span);
    }
}
