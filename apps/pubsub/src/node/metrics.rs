//! The hub's counts, as metrics.

use std::fmt;

use peer_ring::ServiceHandle;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;

use super::Clients;
use crate::hub::Hub;

#[derive(Debug)]
pub(super) struct Metrics(pub ServiceHandle<Hub, Clients>);

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let counts = self.0.lock().service.counts();
        for (name, help, value) in [
            (
                "pubsub_published",
                "Messages that clients have published at this node.",
                counts.published,
            ),
            ("pubsub_delivered", "Messages queued for its subscribers.", counts.delivered),
            ("pubsub_sent", "Messages queued for its peers.", counts.sent),
            (
                "pubsub_lost",
                "Messages for a peer that were given up without an acknowledgement.",
                counts.lost,
            ),
            (
                "pubsub_slow_subscribers",
                "Subscribers that were dropped for being too slow.",
                counts.dropped,
            ),
            ("pubsub_polls", "Reads of a partition's history.", counts.polls),
            ("pubsub_watch_updates", "Updates that its watches have yielded.", counts.updates),
            (
                "pubsub_watches_gone",
                "Watches whose cursor the history had passed.",
                counts.watches_gone,
            ),
        ] {
            let mut counter = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            counter.encode_counter::<[(&str, &str); 0], _, u64>(&value, None)?;
        }
        for (name, help, value) in [
            ("pubsub_subscribers", "This node's subscribers.", counts.subscribers),
            ("pubsub_subscriptions", "Their topics and patterns.", counts.subscriptions),
            ("pubsub_watches", "This node's watches.", counts.watches),
            ("pubsub_queued_bytes", "What waits for its subscribers.", counts.queued_bytes),
            ("pubsub_backlog_bytes", "What its peers have not acknowledged.", counts.backlog_bytes),
        ] {
            encoder
                .encode_descriptor(name, help, None, MetricType::Gauge)?
                .encode_gauge(&value.cast_signed())?;
        }
        Ok(())
    }
}
