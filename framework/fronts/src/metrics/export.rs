//! The export format of the fronts' metrics.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use peer_ring::LATENCY_BOUNDS_US;
use peer_ring_core::buffers::Budget;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

use super::{BUCKETS, Class, CommandCounts, Metrics};

/// Exports the fronts' counters to a monitoring system.
#[derive(Clone)]
pub(crate) struct MetricsExport {
    pub fronts: Vec<Arc<Metrics>>,
    pub buffers: Arc<Budget>,
    pub open_ports: usize,
}

/// A per-front metric: its name, help text, type and accessor.
type FrontMetric = (&'static str, &'static str, MetricType, fn(&Metrics) -> &AtomicU64);

impl fmt::Debug for MetricsExport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.fronts.iter().map(|metrics| metrics.front)).finish()
    }
}

impl Collector for MetricsExport {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let lines: [FrontMetric; 4] = [
            ("kv_connections", "Clients' connections", MetricType::Gauge, |m| &m.open),
            ("kv_connections_opened", "Connections so far", MetricType::Counter, |m| &m.opened),
            (
                "kv_connections_refused",
                "Connections rejected at the connection limit",
                MetricType::Counter,
                |m| &m.refused,
            ),
            (
                "kv_connections_dropped",
                "Connections closed because of client behaviour",
                MetricType::Counter,
                |m| &m.dropped,
            ),
        ];
        for (name, help, kind, of) in lines {
            let is_gauge = matches!(kind, MetricType::Gauge);
            let mut family = encoder.encode_descriptor(name, help, None, kind)?;
            for metrics in &self.fronts {
                let value = of(metrics).load(Ordering::Relaxed);
                let labels = [("front", metrics.front)];
                let mut line = family.encode_family(&labels)?;
                if is_gauge {
                    line.encode_gauge(&i64::try_from(value).unwrap_or(i64::MAX))?;
                } else {
                    counter(&mut line, value)?;
                }
            }
        }
        for (name, help, value) in [
            (
                "buffers_bytes",
                "The memory of large requests, replies and messages",
                self.buffers.used(),
            ),
            ("ports_without_users", "Ports beyond loopback that let everybody in", self.open_ports),
        ] {
            let mut gauge = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            gauge.encode_gauge(&i64::try_from(value).unwrap_or(i64::MAX))?;
        }
        self.encode_bytes(&mut encoder)?;
        self.encode_commands(&mut encoder)?;
        self.encode_latencies(&mut encoder)
    }
}

impl MetricsExport {
    fn encode_bytes(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Bytes from and to clients";
        let mut family = encoder.encode_descriptor("kv_bytes", help, None, MetricType::Counter)?;
        for metrics in &self.fronts {
            let (bytes_in, bytes_out) = metrics.bytes_so_far();
            for (direction, bytes) in [("in", bytes_in), ("out", bytes_out)] {
                let labels = [("front", metrics.front), ("direction", direction)];
                counter(&mut family.encode_family(&labels)?, bytes)?;
            }
        }
        Ok(())
    }

    /// Exports every outcome of every command, even at zero. A series that first appears with its
    /// first event would show no increase.
    fn encode_commands(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Commands, by outcome";
        let mut family =
            encoder.encode_descriptor("kv_commands", help, None, MetricType::Counter)?;
        for metrics in &self.fronts {
            for (command, CommandCounts { done, refused, failed, .. }) in metrics.by_command() {
                for (outcome, count) in [("done", done), ("refused", refused), ("failed", failed)] {
                    let labels =
                        [("front", metrics.front), ("command", command), ("outcome", outcome)];
                    counter(&mut family.encode_family(&labels)?, count)?;
                }
            }
        }
        Ok(())
    }

    fn encode_latencies(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let help = "How long commands took, from their last byte read to their reply written";
        let mut family =
            encoder.encode_descriptor("kv_command_seconds", help, None, MetricType::Histogram)?;
        for metrics in &self.fronts {
            for class in Class::ALL {
                let (mut counts, mut sum_us) = ([0; BUCKETS], 0);
                let commands = metrics.commands.iter().zip(metrics.by_command());
                for (_, (_, command)) in commands.filter(|((_, it), _)| *it == class) {
                    sum_us += command.sum_us;
                    counts.iter_mut().zip(command.buckets).for_each(|(sum, count)| *sum += count);
                }
                let bounds = LATENCY_BOUNDS_US.iter().map(|&us| us as f64 / 1e6);
                let buckets: Vec<_> = bounds.chain([f64::INFINITY]).zip(counts).collect();
                let (count, sum) = (counts.iter().sum(), sum_us as f64 / 1e6);
                let labels = [("front", metrics.front), ("class", class.as_str())];
                let mut line = family.encode_family(&labels)?;
                line.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)?;
            }
        }
        Ok(())
    }
}

fn counter(line: &mut MetricEncoder<'_>, value: u64) -> fmt::Result {
    line.encode_counter::<NoLabelSet, _, u64>(&value, None)
}
