//! The settings of a node that may gain fields.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::reconfiguration::policy::Housekeeping;

/// The settings that a node's `Config` lacks.
///
/// They are passed and recorded as a whole, so a new field needs no other change than in its user. The reconfigurator holds
/// them, and shards and the runtime find them in their view: [`Health::options`](crate::view::Health::options).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Options {
    /// What the cluster does by itself about members that are down, and what this node does when it is stopped.
    pub housekeeping: Housekeeping,
    /// How long a node that stops for good may take to hand off. The default is ten minutes.
    pub handoff_timeout: Duration,
    /// Whether a settled ring takes short cuts: [queries](crate::change::Query), [splices](crate::change::Spliced), a sole
    /// owner's decision in one call, and no proposal for an idle tick. The simulator turns them off in half of its runs, so
    /// that the ordinary path is tested too.
    pub takes_short_cuts: bool,
    /// Whether a proposal then sends even the smallest values as splices, as in the simulator.
    pub splices_all: bool,
    /// How much work one command of the store may be. The default, 5,000,000 steps, takes up to about 0.4 s.
    pub steps_max: u64,
    /// How much of the limit on records one of several apps may take, in percent. It does not bind an app that has quotas,
    /// caches or namespaces of its own, such as the store. The default is 100.
    pub app_percent_max: u8,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            housekeeping: Housekeeping::default(),
            handoff_timeout: Duration::from_secs(600),
            takes_short_cuts: true,
            splices_all: false,
            steps_max: crate::work::STEPS_MAX,
            app_percent_max: 100,
        }
    }
}

impl Options {
    /// Their encoding in a flight recording, which only the same build reads.
    #[doc(hidden)]
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("they are plain values")
    }

    /// The inverse of [`Self::to_bytes`].
    #[doc(hidden)]
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (options, rest) = postcard::take_from_bytes(bytes).ok()?;
        rest.is_empty().then_some(options)
    }
}
