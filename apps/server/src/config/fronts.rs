//! The check of the block `fronts`. Its fields are the fronts' own, and their addresses are in `listen`.

use peer_ring_fronts::{BadLimit, FrontSettings};

use super::block::Block;
use super::problem::ProblemCollector;

impl Block for FrontSettings {
    fn check(&self, found: &mut ProblemCollector) {
        let Self { limits, resp, http, .. } = self;
        if resp.idle_timeout_ms == Some(0) {
            found.add("fronts.resp.idle_timeout_ms", "0 is not above 0; use null for never");
        }
        found.wait("fronts.http.head_timeout_ms", http.head_timeout_ms);
        found.wait("fronts.http.body_timeout_ms", http.body_timeout_ms);
        if let Err(BadLimit { name, given, least }) = limits.check() {
            let problem = format!("{given} is too low, it must be at least {least}");
            found.add(format!("fronts.limits.{name}"), problem);
        }
    }
}
