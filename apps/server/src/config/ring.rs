//! The ring, and when it changes.
//!
//! The defaults come from the library crates, so that each is defined once.

use std::time::Duration;

use peer_ring::{ChangeSettings, Options};
use peer_ring_core::key::Partitions;
use peer_ring_core::millis;
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::reconfiguration::policy::ChangeMode;
use peer_ring_core::reconfiguration::reconfigurator;
use peer_ring_core::ring::Strategy;
use serde::{Deserialize, Serialize};

use super::block::Block;
use super::problem::{ProblemCollector, WAIT_MS_MAX};

/// The maximum delay before a down member is evicted: a year.
const EVICT_AFTER_MS_MAX: u64 = 365 * WAIT_MS_MAX;

/// How the key space is divided.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RingSection {
    /// How partitions are placed on members: `balanced`, `tokens`, `rendezvous`, `modulo` or
    /// `full`.
    pub strategy: Strategy,
    /// How many partitions the cluster is founded with: a power of two, or any
    /// number for `modulo`.
    pub partitions: u32,
    /// The number of owners per partition, if there are enough members. `full` uses the number of
    /// members instead.
    pub replicas: u8,
    /// A cluster is founded when this many nodes without a ring see each other. Defaults to the
    /// number of members in `discovery.static`.
    pub bootstrap_expect: Option<usize>,
    /// Whether the cluster or an operator adds and removes members.
    pub change: ChangeMode,
    /// How long membership must be stable before the ring changes.
    pub settle_delay_ms: u64,
    /// A member that is down for this long is evicted. 0 disables eviction.
    pub evict_after_ms: u64,
    /// How long the others wait for the node whose turn it is to propose a change.
    pub patience_ms: u64,
    /// Whether a change of members waits if it would leave fewer owners than replicas, or does not fit.
    pub hold_back: bool,
    /// Whether a new node takes the place of a member that is down without `evict_after_ms`.
    pub replace_at_once: bool,
    /// Whether tombstones that fill the memory are collected without a member that is down.
    pub collect_without_absent: bool,
    /// Whether a node hands off its partitions before it shuts down. If unset, one that stops for good does.
    pub leave_on_stop: Option<bool>,
    /// The timeout for that handoff.
    pub leave_timeout_ms: u64,
}

impl RingSection {
    /// The settings for ring changes.
    #[must_use]
    pub fn changes(&self) -> ChangeSettings {
        let evict_after = Duration::from_millis(self.evict_after_ms);
        ChangeSettings {
            bootstrap_expect: self.bootstrap_expect,
            mode: self.change,
            settle_delay: Duration::from_millis(self.settle_delay_ms),
            evict_after: Some(evict_after).filter(|after| !after.is_zero()),
            patience: Duration::from_millis(self.patience_ms),
        }
    }

    /// The timeout for the handoff at shutdown, if that handoff is asked for.
    #[must_use]
    pub fn leave_on_stop(&self) -> Option<Duration> {
        (self.leave_on_stop == Some(true)).then_some(self.leave_timeout())
    }

    /// How long any handoff at shutdown may take.
    #[must_use]
    pub fn leave_timeout(&self) -> Duration {
        Duration::from_millis(self.leave_timeout_ms)
    }

    fn check_partitions(&self, found: &mut ProblemCollector) {
        let (count, max) = (self.partitions, Partitions::MAX);
        let takes_any = self.strategy.takes_any_number_of_partitions();
        match Partitions::any(count) {
            Some(partitions) if takes_any || partitions.is_power_of_two() => {}
            Some(_) | None if takes_any => {
                found.add("ring.partitions", format!("{count} is not 1 to {max}"));
            }
            Some(_) | None => {
                let problem = format!("{count} is not a power of two from 1 to {max}");
                found.add("ring.partitions", problem);
            }
        }
    }
}

impl Block for RingSection {
    fn check(&self, found: &mut ProblemCollector) {
        self.check_partitions(found);
        if self.bootstrap_expect == Some(0) {
            found.add("ring.bootstrap_expect", "0 is not above 0");
        }
        if self.settle_delay_ms > WAIT_MS_MAX {
            found.wait("ring.settle_delay_ms", self.settle_delay_ms);
        }
        if self.evict_after_ms > EVICT_AFTER_MS_MAX {
            let problem = format!("{} is not 0 to {EVICT_AFTER_MS_MAX}", self.evict_after_ms);
            found.add("ring.evict_after_ms", problem);
        }
        found.wait("ring.patience_ms", self.patience_ms);
        found.wait("ring.leave_timeout_ms", self.leave_timeout_ms);
        if self.replicas == 0 || self.replicas > REPLICAS_MAX {
            found.add("ring.replicas", format!("{} is not 1 to {REPLICAS_MAX}", self.replicas));
        }
    }

    fn reloaded(&self) -> &'static [&'static str] {
        &["ring.hold_back", "ring.replace_at_once", "ring.collect_without_absent"]
    }

    fn apply(&self, options: &mut Options) {
        let it = &mut options.housekeeping;
        (it.holds_back, it.replaces_at_once) = (self.hold_back, self.replace_at_once);
        it.collects_without_absent = self.collect_without_absent;
        it.hands_off_for_good = self.leave_on_stop.is_none();
        options.handoff_timeout = self.leave_timeout();
    }
}

impl Default for RingSection {
    fn default() -> Self {
        let reconfigurator::Settings { strategy, partitions, replicas, .. } =
            reconfigurator::Settings::default();
        let ChangeSettings { bootstrap_expect, mode, settle_delay, evict_after, patience } =
            ChangeSettings::default();
        let Options { housekeeping, handoff_timeout, .. } = Options::default();
        Self {
            strategy,
            partitions: partitions.count(),
            replicas,
            bootstrap_expect,
            change: mode,
            settle_delay_ms: millis::of(settle_delay),
            evict_after_ms: evict_after.map_or(0, millis::of),
            patience_ms: millis::of(patience),
            hold_back: housekeeping.holds_back,
            replace_at_once: housekeeping.replaces_at_once,
            collect_without_absent: housekeeping.collects_without_absent,
            leave_on_stop: None,
            leave_timeout_ms: millis::of(handoff_timeout),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_those_of_the_crates() {
        assert_eq!(RingSection::default().changes(), ChangeSettings::default());
        let mut options = Options::default();
        RingSection::default().apply(&mut options);
        assert_eq!(options, Options::default());
    }

    #[test]
    fn a_member_that_is_down_is_never_evicted_after_zero() {
        let ring = RingSection { evict_after_ms: 0, ..RingSection::default() };
        assert_eq!(ring.changes().evict_after, None);
    }
}
