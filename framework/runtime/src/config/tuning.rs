//! The settings that change while a node runs.

use std::num::NonZeroU32;
use std::time::Duration;

use peer_ring_core::coordinator;

use crate::config::Config;

/// The fields of a [`Config`] that [`Handle::reconfigure`](crate::Handle::reconfigure) applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tuning {
    pub timeout: Duration,
    pub coordinator: coordinator::Settings,
    pub transfer_rate: u64,
    pub memory_bytes_max: Option<u64>,
    pub slow_after: Option<Duration>,
    pub trace_every: Option<NonZeroU32>,
}

impl Tuning {
    pub fn of(config: &Config) -> Self {
        let Config { timeout, memory_bytes_max, slow_after, trace_every, .. } = *config;
        let (coordinator, transfer_rate) =
            (config.coordinator.clone(), config.transfers.bytes_per_second);
        Self { timeout, coordinator, transfer_rate, memory_bytes_max, slow_after, trace_every }
    }
}
