//! `peer-ring sim run`: one simulated cluster for each seed.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use clap::Args;
use peer_ring_sim::all::{Coverage, Product};
use peer_ring_sim::limiter::Limits;
use peer_ring_sim::plan::Plan;
use peer_ring_sim::pubsub::Hubs;
use peer_ring_sim::queue::Queues;
use peer_ring_sim::queue::blocking::Blocking;
use peer_ring_sim::run::swarm::{self, Finding, Report};
use peer_ring_sim::schedule::shrink;
use peer_ring_sim::simulation::{Files, Found};
use peer_ring_sim::subject::Subject;

use crate::bench::options::duration;
use crate::exit::{CommandFailure, Exit, complain, say};
use crate::sim::choices::{SeedArgs, SimulatedApp};
use crate::sim::exit;
use crate::sim::progress::SwarmProgressBar;
use crate::sim::summary::SwarmSummary;

/// The maximum number of failures that are shrunk and saved.
const SAVED_MAX: usize = 3;

/// Runs one simulated cluster per seed and checks all its guarantees.
///
/// The first failures are shrunk and saved to files: the original schedule, the shrunk schedule,
/// and a diagram.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  peer-ring sim run --seeds 2000
  peer-ring sim run --app limiter
  peer-ring sim run --app all
  peer-ring sim run --seed 4711 --seeds 1
  peer-ring sim run --seeds 100000 --until-failure --time-limit 10m --json
  peer-ring sim run --faults crash,partition --topology nodes=5,n=3,r=2,w=2 --workload hot-key")]
pub struct SwarmArgs {
    /// Number of seeds.
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = seeds())]
    pub(super) seeds: u64,
    /// The first seed.
    #[arg(long, value_name = "S", default_value_t = 0)]
    pub(super) seed: u64,
    /// Number of threads. Defaults to one per core.
    #[arg(long, value_name = "J")]
    jobs: Option<NonZeroUsize>,
    /// Start no new runs after this time.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    time_limit: Option<Duration>,
    /// Start no new runs after the first failure.
    #[arg(long)]
    until_failure: bool,
    #[command(flatten)]
    choices: SeedArgs,
    /// Output directory for failures.
    #[arg(long, value_name = "DIR", default_value = "sim-failures")]
    out: PathBuf,
    /// Time limit for shrinking a failure.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration)]
    shrink_limit: Duration,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

fn seeds() -> clap::builder::RangedU64ValueParser {
    clap::value_parser!(u64).range(1..)
}

/// A failure that was written to files.
pub(super) struct SavedFailure {
    pub(super) found: Found,
    pub(super) files: Files,
}

pub(super) fn run(swarm: &SwarmArgs) -> Result<Exit, CommandFailure> {
    match swarm.choices.app()? {
        SimulatedApp::Kv => run_of(&swarm.choices.store(), swarm, |_| None),
        SimulatedApp::Limiter => run_of(&Limits, swarm, |_| None),
        SimulatedApp::Pubsub => run_of(&Hubs, swarm, |_| None),
        SimulatedApp::Queue => run_of(&Queues, swarm, |_| None),
        SimulatedApp::Blocking => run_of(&Blocking::default(), swarm, |_| None),
        SimulatedApp::All => run_of(&Product::default(), swarm, |it| Some(it.coverage())),
    }
}

fn run_of<S: Subject>(
    subject: &S,
    swarm: &SwarmArgs,
    coverage: fn(&S) -> Option<Coverage>,
) -> Result<Exit, CommandFailure> {
    let cores = available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let options = swarm::Options {
        first_seed: swarm.seed,
        seeds: swarm.seeds,
        jobs: swarm.jobs.unwrap_or(cores),
        faults: swarm.choices.swarm(),
        is_until_failure: swarm.until_failure,
        time_limit: swarm.time_limit,
        ..swarm::Options::default()
    };
    if swarm.seeds > 1 {
        // A node's panic is reported with the other findings. Replaying the seed shows its
        // location.
        std::panic::set_hook(Box::new(|_| {}));
    }
    let mut shown = SwarmProgressBar::new(swarm.seeds);
    let report = swarm::run(subject, &options, |progress| shown.show(progress));
    shown.finish();
    // Shrinking makes further runs.
    let coverage = coverage(subject);
    let saved = save(swarm, subject, &report)?;
    let summary = SwarmSummary::new(&report, options.jobs, &saved, coverage.as_ref());
    if swarm.json {
        say(serde_json::to_string_pretty(&summary)?);
    } else {
        say(&summary);
    }
    Ok(exit(report.failures.iter().map(|finding| &finding.violation)))
}

fn save(
    swarm: &SwarmArgs,
    subject: &impl Subject,
    report: &Report,
) -> Result<Vec<SavedFailure>, CommandFailure> {
    let mut saved = Vec::new();
    for Finding { seed, .. } in report.failures.iter().take(SAVED_MAX) {
        if !swarm.json {
            complain(format_args!("seed {seed} failed; shrinking it"));
        }
        let plan = Plan::draw(subject, *seed, &swarm.choices.swarm());
        let end = Instant::now() + swarm.shrink_limit;
        let shrunk = shrink::shrink(subject, &plan, |_| Instant::now() < end);
        let Some(shrunk) = shrunk else {
            let text =
                format!("seed {seed} failed once, and not again: a run is not deterministic");
            return Err(anyhow::anyhow!(text).into());
        };
        let found = Found::of(subject, plan, shrunk);
        let files = found.save(&swarm.out)?;
        saved.push(SavedFailure { found, files });
    }
    Ok(saved)
}
