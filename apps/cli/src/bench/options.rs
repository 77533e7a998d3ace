//! The command-line options of the load generator.

use std::time::Duration;

use clap::{Args, ValueEnum};
use peer_ring_kv::time;

use crate::access::AccessArgs;
use crate::address;

/// The maximum of `--size`. The store accepts values of this size by default.
const SIZE_MAX: u64 = 16 * 1024 * 1024;

/// Puts load on a cluster and reports throughput, latency and errors.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  peer-ring bench put --address 127.0.0.1:7401 --duration 10s
  peer-ring bench mixed --ratio 0.9 --pipeline 16 --address 127.0.0.1:7401,127.0.0.1:7402
  peer-ring bench get --rate 20000 --duration 30s --json

Keys are named `bench:` plus a number, and remain in the store after the run.

Every reply is checked: a value is a function of its key. Before `get` and `mixed`, all keys are
written once. With --rate, operations are scheduled at fixed times and latency counts from the
scheduled time, so a stall shows in every operation that was due during it.

Exits with 1 if any operation failed.")]
pub struct BenchArgs {
    /// The workload.
    pub workload: WorkloadKind,
    /// Redis addresses of the nodes, separated by commas. Clients are distributed over them.
    #[arg(long, value_name = "HOST:PORT", value_parser = address::of_node, default_value = "127.0.0.1:7401", value_delimiter = ',')]
    pub address: Vec<String>,
    /// Number of clients, one connection each.
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = positive(10_000))]
    pub clients: u64,
    /// Number of in-flight operations per client.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = positive(10_000))]
    pub pipeline: u64,
    /// The size of values, in bytes.
    #[arg(long, value_name = "BYTES", default_value_t = 100, value_parser = up_to(SIZE_MAX))]
    pub size: u64,
    /// Number of keys.
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = positive(1_000_000_000))]
    pub keys: u64,
    /// How long to measure: `10s`, `500ms`, `2m`.
    #[arg(long, value_name = "TIME", value_parser = duration, conflicts_with = "requests")]
    pub duration: Option<Duration>,
    /// Number of operations to measure, instead of a duration.
    #[arg(long, value_name = "N", value_parser = positive(u64::MAX))]
    pub requests: Option<u64>,
    /// The share of reads in `mixed`, from 0 to 1.
    #[arg(long, value_name = "SHARE", default_value_t = 0.5, value_parser = share)]
    pub ratio: f64,
    /// Operations per second, at fixed intervals. By default, as many as the cluster can handle.
    #[arg(long, value_name = "N", value_parser = positive(10_000_000))]
    pub rate: Option<u64>,
    /// How long to run before measuring.
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = duration)]
    pub warm_up: Duration,
    /// How long to wait for a reply before closing the connection.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration)]
    pub timeout: Duration,
    /// Number of generator threads. Defaults to half of the cores.
    #[arg(long, value_name = "N", value_parser = positive(256))]
    pub threads: Option<u64>,
    /// Do not write the keys before `get` and `mixed`. An earlier run must have written them with
    /// the same size.
    #[arg(long)]
    pub no_fill: bool,
    /// Random seed for choosing keys.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub seed: u64,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub access: AccessArgs,
}

/// The kind of workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum WorkloadKind {
    /// Write.
    Put,
    /// Read.
    Get,
    /// Read and write, according to --ratio.
    Mixed,
}

impl WorkloadKind {
    /// The workload's name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Put => "put",
            Self::Get => "get",
            Self::Mixed => "mixed",
        }
    }
}

impl BenchArgs {
    /// The share of reads.
    #[must_use]
    pub fn reads(&self) -> f64 {
        match self.workload {
            WorkloadKind::Put => 0.0,
            WorkloadKind::Get => 1.0,
            WorkloadKind::Mixed => self.ratio,
        }
    }

    /// How long to measure, if the run is limited by time.
    #[must_use]
    pub fn measured(&self) -> Option<Duration> {
        match (self.duration, self.requests) {
            (None, Some(_)) => None,
            (duration, _) => Some(duration.unwrap_or(Duration::from_secs(10))),
        }
    }
}

fn positive(max: u64) -> clap::builder::RangedU64ValueParser {
    clap::value_parser!(u64).range(1..=max)
}

fn up_to(max: u64) -> clap::builder::RangedU64ValueParser {
    clap::value_parser!(u64).range(0..=max)
}

fn share(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(share) if (0.0..=1.0).contains(&share) => Ok(share),
        _ => Err("it must be a number from 0 to 1".to_owned()),
    }
}

/// Parses a duration of up to seven days.
///
/// # Errors
/// A message that shows the expected format.
pub fn duration(text: &str) -> Result<Duration, String> {
    let span = time::parse(text).ok_or("it must be a number with a unit: 500ms, 10s, 2m, 1h")?;
    let is_bounded = span <= Duration::from_secs(7 * 24 * 3_600);
    is_bounded.then_some(span).ok_or_else(|| "it must be from 0 to seven days".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_a_unit() {
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(duration("1.5s"), Ok(Duration::from_millis(1_500)));
        assert_eq!(duration("2m"), Ok(Duration::from_secs(120)));
        assert_eq!(duration("1d"), Ok(Duration::from_secs(24 * 3_600)));
        for wrong in ["10", "", "s", "-1s", "8d", "infs", "1e30s"] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_share_is_from_0_to_1() {
        assert_eq!(share("0.25"), Ok(0.25));
        for wrong in ["1.1", "-0.1", "NaN", "half"] {
            assert!(share(wrong).is_err(), "{wrong}");
        }
    }
}
