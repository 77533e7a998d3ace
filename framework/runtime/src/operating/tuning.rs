//! Applies the settings that change while a node runs.

use std::sync::atomic::Ordering;

use peer_ring_core::app::App;
use peer_ring_core::options::Options;
use peer_ring_core::wiring::{ControlIn, ShardIn};

use crate::config::tuning::Tuning;
use crate::config::{Config, ConfigError};
use crate::handle::{Handle, HandleState};
use crate::host::actor_host::{Adjust, Inputs};
use crate::host::shard_port::ShardPort;

impl<A: App> Handle<A> {
    /// Applies the fields of `config` that can change while the node runs, and ignores the others:
    /// `timeout`, `coordinator`, `transfers.bytes_per_second`, `memory_bytes_max`, `slow_after` and
    /// `trace_every`.
    ///
    /// # Errors
    /// No node could start with `config`. Nothing changes.
    pub fn reconfigure(&self, config: &Config) -> Result<(), ConfigError> {
        config.check()?;
        self.shared.tuning.send_modify(|tuning| {
            let before = std::mem::replace(tuning, Tuning::of(config));
            self.shared.tune(&before, tuning);
        });
        Ok(())
    }

    /// Replaces the [options](crate::Builder::options) of the running node. How it stops stays as it was at its start.
    pub fn set_options(&self, options: Options) {
        self.shared.control.do_send(Inputs(vec![ControlIn::Options(options)]));
    }

    /// The node's present limit on the memory of its records.
    #[must_use]
    pub fn memory_bytes_max(&self) -> Option<u64> {
        self.shared.tuning.borrow().memory_bytes_max
    }
}

impl HandleState {
    /// Applies what the shards are not built with.
    pub(crate) fn tune_at_start(&self) {
        let tuning = self.tuning.borrow();
        self.tune(&Tuning { memory_bytes_max: None, ..tuning.clone() }, &tuning);
    }

    fn tune(&self, before: &Tuning, now: &Tuning) {
        self.timeout_ns
            .store(u64::try_from(now.timeout.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
        let share = now.memory_bytes_max.map_or(u64::MAX, |bytes| bytes / self.shards.len() as u64);
        for shard in &self.shards {
            let changes = [
                (now.memory_bytes_max != before.memory_bytes_max)
                    .then_some(ShardIn::MemoryLimit(share)),
                (now.coordinator != before.coordinator)
                    .then(|| ShardIn::RequestLimits(now.coordinator.clone())),
                (now.transfer_rate != before.transfer_rate)
                    .then_some(ShardIn::TransferRate(now.transfer_rate)),
            ];
            shard.do_send(Inputs(changes.into_iter().flatten().collect()));
            let now = now.clone();
            shard.do_send(Adjust(Box::new(move |port: &mut ShardPort| {
                port.tune(&now);
                None
            })));
        }
    }
}
