//! A front's metrics: connections, bytes, commands by name and outcome, and latency.
//!
//! Each connection counts in its own [`TurnTally`] and flushes it once per turn. All threads share
//! the counters here, so an update costs as much as a lookup.

mod export;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use peer_ring::LATENCY_BOUNDS_US;

use crate::class::{Class, Outcome};

pub(crate) use export::MetricsExport;

const BUCKETS: usize = LATENCY_BOUNDS_US.len() + 1;

impl Class {
    /// All classes, in order.
    const ALL: [Self; 4] = [Self::Read, Self::Write, Self::Sweep, Self::Local];

    fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Sweep => "sweep",
            Self::Local => "local",
        }
    }
}

/// The name of a front's command, and its class.
pub type CountedCommand = (&'static str, Class);

/// The counters of one front.
pub struct Metrics {
    front: &'static str,
    commands: Vec<CountedCommand>,
    counts: Vec<CommandCounters>,
    hits: AtomicU64,
    misses: AtomicU64,
    open: AtomicU64,
    opened: AtomicU64,
    refused: AtomicU64,
    dropped: AtomicU64,
    bytes_in: AtomicU64,
    bytes_out: AtomicU64,
}

/// The outcome and latency counters of one command.
#[derive(Default)]
struct CommandCounters {
    outcomes: [AtomicU64; 3],
    buckets: [AtomicU64; BUCKETS],
    sum_us: AtomicU64,
}

/// A snapshot of one command's counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommandCounts {
    pub done: u64,
    pub refused: u64,
    pub failed: u64,
    /// The latency histogram: see [`LATENCY_BOUNDS_US`].
    pub buckets: [u64; BUCKETS],
    pub sum_us: u64,
}

impl CommandCounts {
    /// The latency in microseconds at quantile `part`, at bucket resolution; `None` if there were
    /// no calls.
    pub fn quantile_us(&self, part: f64) -> Option<u64> {
        let count: u64 = self.buckets.iter().sum();
        let wanted = ((count as f64 * part).ceil() as u64).max(1);
        let mut so_far = 0;
        let at = self.buckets.iter().position(|count| {
            so_far += count;
            so_far >= wanted
        })?;
        LATENCY_BOUNDS_US.get(at).or(LATENCY_BOUNDS_US.last()).copied()
    }
}

impl Metrics {
    /// Counters for `commands`. A command is identified by its index in that list.
    pub fn new(front: &'static str, commands: Vec<CountedCommand>) -> Self {
        let counts = commands.iter().map(|_| CommandCounters::default()).collect();
        Self {
            front,
            commands,
            counts,
            hits: AtomicU64::new(0),
            misses: AtomicU64::new(0),
            open: AtomicU64::new(0),
            opened: AtomicU64::new(0),
            refused: AtomicU64::new(0),
            dropped: AtomicU64::new(0),
            bytes_in: AtomicU64::new(0),
            bytes_out: AtomicU64::new(0),
        }
    }

    /// Counts a connection as open until the returned guard is dropped.
    pub fn open(self: &Arc<Self>) -> OpenConnectionGuard {
        self.open.fetch_add(1, Ordering::Relaxed);
        self.opened.fetch_add(1, Ordering::Relaxed);
        OpenConnectionGuard(Arc::clone(self))
    }

    /// Counts a connection that was rejected at the limit.
    pub fn refuse(&self) {
        self.refused.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a connection that was closed because its client misbehaved or was inactive.
    pub fn dropped(&self) {
        self.dropped.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts bytes from and to clients.
    #[inline]
    pub fn bytes(&self, bytes_in: usize, bytes_out: usize) {
        self.bytes_in.fetch_add(bytes_in as u64, Ordering::Relaxed);
        self.bytes_out.fetch_add(bytes_out as u64, Ordering::Relaxed);
    }

    /// The number of open connections.
    pub fn connections(&self) -> u64 {
        self.open.load(Ordering::Relaxed)
    }

    /// The total number of connections opened.
    pub fn connections_so_far(&self) -> u64 {
        self.opened.load(Ordering::Relaxed)
    }

    /// The total number of connections rejected at the limit.
    pub fn refused_so_far(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// The total number of commands.
    pub fn commands_so_far(&self) -> u64 {
        let outcomes = self.counts.iter().flat_map(|command| &command.outcomes);
        outcomes.map(|count| count.load(Ordering::Relaxed)).sum()
    }

    /// The name and counters of each command.
    pub fn by_command(&self) -> impl Iterator<Item = (&'static str, CommandCounts)> {
        self.commands.iter().zip(&self.counts).map(|((name, _), command)| {
            let [done, refused, failed] =
                command.outcomes.each_ref().map(|count| count.load(Ordering::Relaxed));
            let buckets = command.buckets.each_ref().map(|count| count.load(Ordering::Relaxed));
            let sum_us = command.sum_us.load(Ordering::Relaxed);
            (*name, CommandCounts { done, refused, failed, buckets, sum_us })
        })
    }

    /// The total numbers of key hits and misses.
    pub fn reads_so_far(&self) -> (u64, u64) {
        (self.hits.load(Ordering::Relaxed), self.misses.load(Ordering::Relaxed))
    }

    /// Bytes from and to clients so far.
    pub fn bytes_so_far(&self) -> (u64, u64) {
        (self.bytes_in.load(Ordering::Relaxed), self.bytes_out.load(Ordering::Relaxed))
    }

    /// Counts one command.
    pub fn command(&self, command: usize, outcome: Outcome, time: Duration) {
        let mut tally = TurnTally::default();
        tally.add(self, command, outcome, time);
        tally.flush(self);
    }

    #[inline]
    fn add(&self, run: &CommandStreak) {
        let command = &self.counts[run.command];
        command.buckets[run.bucket].fetch_add(run.count, Ordering::Relaxed);
        command.sum_us.fetch_add(run.sum_us, Ordering::Relaxed);
        command.outcomes[run.outcome as usize].fetch_add(run.count, Ordering::Relaxed);
    }
}

/// A guard that counts a connection as open.
pub struct OpenConnectionGuard(Arc<Metrics>);

impl Drop for OpenConnectionGuard {
    fn drop(&mut self) {
        self.0.open.fetch_sub(1, Ordering::Relaxed);
    }
}

/// One connection's counts in this turn: the latest run of similar commands, and the reads.
#[derive(Debug, Default)]
pub struct TurnTally {
    run: Option<CommandStreak>,
    hits: u64,
    misses: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CommandStreak {
    command: usize,
    outcome: Outcome,
    bucket: usize,
    count: u64,
    sum_us: u64,
    /// The time of its last command.
    last_us: u64,
    /// When that command began and ended, if it is known.
    last_span: Option<(Instant, Instant)>,
}

impl CommandStreak {
    #[inline]
    fn add(&mut self, micros: u64) {
        self.count += 1;
        self.sum_us = self.sum_us.saturating_add(micros);
    }
}

impl TurnTally {
    /// Counts one command, which began and ended at these times. Those of a pipeline mostly share them.
    #[inline]
    pub fn add_span(
        &mut self,
        metrics: &Metrics,
        command: usize,
        outcome: Outcome,
        span @ (began, ended): (Instant, Instant),
    ) {
        if let Some(run) = &mut self.run
            && (run.command, run.outcome, run.last_span) == (command, outcome, Some(span))
        {
            return run.add(run.last_us);
        }
        self.add(metrics, command, outcome, ended.saturating_duration_since(began));
        self.run.iter_mut().for_each(|run| run.last_span = Some(span));
    }

    /// Counts one command.
    #[inline]
    pub fn add(&mut self, metrics: &Metrics, command: usize, outcome: Outcome, time: Duration) {
        let micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let bucket = LATENCY_BOUNDS_US.partition_point(|bound| *bound < micros);
        let like = |run: &&mut CommandStreak| {
            run.command == command && run.outcome == outcome && run.bucket == bucket
        };
        if let Some(run) = self.run.as_mut().filter(like) {
            (run.last_us, run.last_span) = (micros, None);
            return run.add(micros);
        }
        self.flush_run(metrics);
        let (sum_us, last_us, last_span) = (micros, micros, None);
        self.run =
            Some(CommandStreak { command, outcome, bucket, count: 1, sum_us, last_us, last_span });
    }

    /// Counts one read of a key.
    #[inline]
    pub fn read(&mut self, has_found: bool) {
        if has_found {
            self.hits += 1;
        } else {
            self.misses += 1;
        }
    }

    /// Flushes the counts to the shared counters.
    #[inline]
    pub fn flush(&mut self, metrics: &Metrics) {
        self.flush_run(metrics);
        for (count, all) in [(&mut self.hits, &metrics.hits), (&mut self.misses, &metrics.misses)] {
            if *count > 0 {
                all.fetch_add(std::mem::take(count), Ordering::Relaxed);
            }
        }
    }

    #[inline]
    fn flush_run(&mut self, metrics: &Metrics) {
        if let Some(run) = self.run.take() {
            metrics.add(&run);
        }
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use prometheus_client::registry::Registry;

    use super::*;

    fn shown(metrics: &Arc<Metrics>) -> String {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(MetricsExport {
            fronts: vec![Arc::clone(metrics)],
            buffers: Arc::default(),
            open_ports: 0,
        }));
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        text
    }

    #[test]
    fn commands_are_shown_by_name_outcome_and_class() {
        let commands = vec![("get", Class::Read), ("set", Class::Write)];
        let metrics = Arc::new(Metrics::new("redis", commands));
        let mut tally = TurnTally::default();
        tally.add(&metrics, 0, Outcome::Done, Duration::from_micros(7));
        tally.add(&metrics, 0, Outcome::Done, Duration::from_micros(8));
        let none_yet = r#"kv_commands_total{front="redis",command="get",outcome="done"} 0"#;
        assert!(shown(&metrics).contains(none_yet), "what has not happened yet is shown as well");
        tally.add(&metrics, 1, Outcome::Failed, Duration::from_secs(90));
        tally.flush(&metrics);
        let text = shown(&metrics);
        for line in [
            r#"kv_commands_total{front="redis",command="get",outcome="done"} 2"#,
            r#"kv_commands_total{front="redis",command="set",outcome="failed"} 1"#,
            r#"kv_command_seconds_bucket{le="0.00001",front="redis",class="read"} 2"#,
            r#"kv_command_seconds_bucket{le="+Inf",front="redis",class="write"} 1"#,
        ] {
            assert!(text.contains(line), "{line} in\n{text}");
        }
    }

    #[test]
    fn the_time_that_commands_took_is_shown_in_seconds() {
        let metrics = Arc::new(Metrics::new("redis", vec![("get", Class::Read)]));
        metrics.command(0, Outcome::Done, Duration::from_millis(1_500));
        let (text, line) =
            (shown(&metrics), r#"kv_command_seconds_sum{front="redis",class="read"} 1.5"#);
        assert!(text.lines().any(|it| it == line), "{line} in\n{text}");
    }

    #[test]
    fn a_slow_command_behind_a_fast_one_is_counted_as_slow() {
        let metrics = Metrics::new("redis", vec![("get", Class::Read)]);
        let mut tally = TurnTally::default();
        for micros in [7, 90_000_000] {
            tally.add(&metrics, 0, Outcome::Done, Duration::from_micros(micros));
        }
        tally.flush(&metrics);
        let (_, counts) = metrics.by_command().next().unwrap();
        assert_eq!((counts.buckets[1], counts.buckets[BUCKETS - 1]), (1, 1));
    }

    #[test]
    fn commands_that_share_their_times_count_as_if_each_were_measured() {
        let metrics = Metrics::new("redis", vec![("get", Class::Read)]);
        let (mut tally, began) = (TurnTally::default(), Instant::now());
        let span = |micros| (began, began + Duration::from_micros(micros));
        tally.add_span(&metrics, 0, Outcome::Done, span(7));
        tally.add(&metrics, 0, Outcome::Done, Duration::from_micros(8));
        for (outcome, micros) in [(Outcome::Done, 7), (Outcome::Done, 7), (Outcome::Failed, 7)] {
            tally.add_span(&metrics, 0, outcome, span(micros));
        }
        tally.flush(&metrics);
        let (_, counts) = metrics.by_command().next().unwrap();
        assert_eq!((counts.done, counts.failed, counts.sum_us), (4, 1, 36));
    }

    #[test]
    fn a_quantile_is_the_bound_of_its_bucket() {
        let metrics = Metrics::new("redis", vec![("get", Class::Read)]);
        let quantiles = |metrics: &Metrics| {
            let (_, counts) = metrics.by_command().next().unwrap();
            [0.5, 0.99].map(|part| counts.quantile_us(part))
        };
        assert_eq!(quantiles(&metrics), [None, None]);
        for micros in [3, 4, 90_000_000] {
            metrics.command(0, Outcome::Done, Duration::from_micros(micros));
        }
        assert_eq!(quantiles(&metrics), [Some(5), Some(10_000_000)]);
    }

    #[test]
    fn a_connection_counts_while_it_is_open() {
        let metrics = Arc::new(Metrics::new("http", Vec::new()));
        let open = metrics.open();
        assert!(shown(&metrics).contains(r#"kv_connections{front="http"} 1"#));
        drop(open);
        assert!(shown(&metrics).contains(r#"kv_connections{front="http"} 0"#));
        assert_eq!(metrics.connections_so_far(), 1);
    }
}
