//! The courier's counts, as metrics.

use std::fmt;

use peer_ring::ServiceHandle;
use peer_ring_entities_core::internal::Courier;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::histogram::Histogram;

use crate::host::Events;

const BOUNDS_S: [f64; 11] = [0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 5.0, 30.0, 300.0];

/// How late timers and messages have been.
#[derive(Clone)]
pub(crate) struct Delays {
    pub timers: Histogram,
    pub messages: Histogram,
}

#[derive(Debug)]
pub(crate) struct CourierMetrics(pub ServiceHandle<Courier, Events>);

impl Delays {
    pub fn new() -> Self {
        Self { timers: Histogram::new(BOUNDS_S), messages: Histogram::new(BOUNDS_S) }
    }
}

impl Collector for CourierMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let hosted = self.0.lock();
        let (courier, delays, unpublished) =
            (&hosted.service, hosted.callers.delays.clone(), hosted.callers.unpublished);
        let (counts, (backlog, parked)) = (courier.counts(), courier.backlog_and_parked());
        let (running, awaits_upgrade) =
            (courier.effects_running() as u64, courier.awaits_upgrade().into());
        let is_restoring = courier.is_restoring().into();
        drop(hosted);
        for (name, help, value) in [
            ("entity_messages", "Messages that this node has delivered.", counts.messages),
            ("entity_timers", "Timers that it has fired.", counts.timers),
            ("entity_effects", "Effects that have succeeded here.", counts.effects),
            (
                "entity_refused",
                "Messages and timers whose method has returned an Err.",
                counts.refused,
            ),
            (
                "entity_failures",
                "Attempts of messages, timers and effects that have failed.",
                counts.failed,
            ),
            (
                "entity_unpublished",
                "Published messages that were dropped, since pub/sub was behind.",
                unpublished,
            ),
        ] {
            let mut counter = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            counter.encode_counter::<[(&str, &str); 0], _, u64>(&value, None)?;
        }
        for (name, help, value) in [
            (
                "entity_backlog",
                "Messages, timers and effects that are due, as far as this node knows.",
                backlog,
            ),
            ("entity_parked", "Outboxes, timers and effects that wait for an operator.", parked),
            ("entity_effects_running", "Effects that run on this node.", running),
            (
                "entity_upgrade_waits",
                "1 while a new version of an entity type waits for some member.",
                awaits_upgrade,
            ),
            ("entity_restoring", "1 while a restore is under way or interrupted.", is_restoring),
        ] {
            encoder.encode_descriptor(name, help, None, MetricType::Gauge)?.encode_gauge(&value)?;
        }
        for (name, help, histogram) in [
            (
                "entity_timer_lateness_seconds",
                "From a timer's time until it has fired.",
                delays.timers,
            ),
            (
                "entity_message_delay_seconds",
                "From the sending of a message until it is handled.",
                delays.messages,
            ),
        ] {
            histogram.encode(encoder.encode_descriptor(
                name,
                help,
                None,
                MetricType::Histogram,
            )?)?;
        }
        Ok(())
    }
}
