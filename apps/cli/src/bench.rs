//! `peer-ring bench`: puts load on a cluster over the Redis protocol and reports the results.

mod clockwork;
mod connection;
mod dial;
pub mod options;
mod pace;
mod report;
mod resp;
mod run;
mod tally;
#[cfg(test)]
mod tests;
mod workload;

use std::num::NonZero;
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;

use anyhow::{Context, bail};

use crate::access::AccessArgs;
use crate::descriptors;
use crate::exit::{CommandFailure, Exit, OrExit, say};
use options::{BenchArgs, WorkloadKind};
use report::BenchReport;
use run::{EndOfRun, LoadPhase, LoadSpec};
use workload::ValuePool;

/// The minimum pipeline depth of each client while the keys are prefilled.
const FILL_PIPELINE_MIN: u64 = 16;

/// Runs the load generator.
///
/// # Errors
/// An address does not respond, or the keys cannot be prefilled.
pub fn bench(options: &BenchArgs) -> Result<Exit, CommandFailure> {
    // Each client needs a file descriptor.
    descriptors::raise();
    for address in &options.address {
        knock(address, &options.access, options.timeout).or_exit(Exit::Unavailable)?;
    }
    let size = usize::try_from(options.size)?;
    let cores = available_parallelism().map_or(1, NonZero::get) as u64;
    let run = LoadPhase {
        title: options.workload.as_str(),
        addresses: options.address.clone(),
        access: options.access.clone(),
        clients: options.clients,
        threads: options.threads.unwrap_or((cores / 2).max(1)),
        pipeline: options.pipeline,
        keys: options.keys,
        values: Arc::new(ValuePool::new(size)),
        load: LoadSpec::Random {
            reads: options.reads(),
            rate: options.rate,
            end: match options.measured() {
                Some(time) => EndOfRun::Time(time),
                None => EndOfRun::Operations(options.requests.unwrap_or(1)),
            },
        },
        warm_up: options.warm_up,
        reply_timeout: options.timeout,
        seed: options.seed,
    };
    if options.workload != WorkloadKind::Put && !options.no_fill {
        fill(&run)?;
    }
    let (tally, seconds) = run.go()?;
    let report = BenchReport::new(options, &tally, seconds);
    let exit = if report.errors == 0 { Exit::Ok } else { Exit::Failed };
    if options.json {
        say(serde_json::to_string_pretty(&report)?);
    } else {
        say(report);
    }
    Ok(exit)
}

/// Writes every key once, so that there is something to read.
fn fill(run: &LoadPhase) -> anyhow::Result<()> {
    let pipeline = run.pipeline.max(FILL_PIPELINE_MIN);
    let fill = LoadPhase {
        title: "fill",
        load: LoadSpec::Fill,
        warm_up: Duration::ZERO,
        pipeline,
        ..run.clone()
    };
    let (tally, _) = fill.go()?;
    match tally.errors.iter().next() {
        None => Ok(()),
        Some((kind, errors)) => bail!(
            "{} of {} keys could not be written beforehand; {kind}: {}",
            tally.failed(),
            run.keys,
            errors.example
        ),
    }
}

/// Checks that a server responds at `address` and speaks the Redis protocol.
fn knock(address: &str, access: &AccessArgs, timeout: Duration) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ping = async {
        let mut stream = dial::dial(address, access).await?;
        match dial::ask(&mut stream, "PING\r\n").await.with_context(|| address.to_owned())? {
            reply if reply.starts_with("HTTP") => {
                bail!("{address} speaks HTTP: use the port for Redis clients, listen.resp")
            }
            reply if reply.starts_with("-NOAUTH") => {
                bail!("{address} asks for a login: see --user")
            }
            reply if reply.ends_with("requires TLS") => {
                bail!("{address} requires TLS: see --authority")
            }
            _ => Ok(()),
        }
    };
    runtime.block_on(async {
        let answered = tokio::time::timeout(timeout, ping).await;
        answered.unwrap_or_else(|_| bail!("{address}: no answer in {timeout:?}"))
    })
}
