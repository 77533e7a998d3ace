//! `peer-ring sim replay`, `shrink`, `diagram` and `explain`: commands on schedule files.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;
use clap::{Args, Subcommand};
use peer_ring_sim::all::Product;
use peer_ring_sim::limiter::Limits;
use peer_ring_sim::pubsub::Hubs;
use peer_ring_sim::queue::Queues;
use peer_ring_sim::queue::blocking::Blocking;
use peer_ring_sim::run::{self, Watched};
use peer_ring_sim::schedule::shrink;
use peer_ring_sim::schedule::{self, Found, Schedule};
use peer_ring_sim::store::Store;
use peer_ring_sim::story::diagram;
use peer_ring_sim::story::explain;
use peer_ring_sim::subject::Subject;
use peer_ring_sim::world::trace::Trace;
use serde::Serialize;

use crate::bench::options::duration;
use crate::exit::{CommandFailure, Exit, OrExit, complain, say};

#[derive(Clone, Debug, Subcommand)]
pub(super) enum FileCommand {
    Replay(ReplayArgs),
    Shrink(ShrinkArgs),
    Diagram(DiagramArgs),
    Explain(ExplainArgs),
}

/// Runs a schedule.
#[derive(Clone, Debug, Args)]
pub struct ReplayArgs {
    /// The schedule.
    file: PathBuf,
    /// Print every event.
    #[arg(long, conflicts_with = "json")]
    trace: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// Minimises a schedule while preserving its failure.
#[derive(Clone, Debug, Args)]
pub struct ShrinkArgs {
    /// The schedule.
    file: PathBuf,
    /// Output file for the shrunk schedule. Defaults to standard output.
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Time limit for shrinking.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration)]
    time_limit: Duration,
}

/// Runs a schedule and draws a diagram of the run.
///
/// Time runs downwards. Client requests are on the left, followed by a lane for each node and then
/// the faults. The diagram shows the events that led to the violation and omits unrelated events.
#[derive(Clone, Debug, Args)]
pub struct DiagramArgs {
    /// The schedule.
    file: PathBuf,
    /// Output SVG file. By default, the diagram is printed as text.
    #[arg(long, short, value_name = "FILE.svg")]
    out: Option<PathBuf>,
    /// Maximum number of operations to show.
    #[arg(long, value_name = "N", default_value_t = diagram::Options::default().operations_max)]
    operations: usize,
    /// Also show probes and data transfers.
    #[arg(long)]
    background: bool,
}

/// Runs a schedule and describes the run in prose.
#[derive(Clone, Debug, Args)]
pub struct ExplainArgs {
    /// The schedule.
    file: PathBuf,
}

/// The result of running a schedule.
#[derive(Clone, Debug, Serialize)]
struct ReplayResult {
    hash: String,
    events: u64,
    simulated_seconds: f64,
    violation: Option<ViolationSummary>,
    /// The violation that the schedule expects.
    expected: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
struct ViolationSummary {
    class: &'static str,
    checker: &'static str,
    text: String,
}

fn replay<S: Subject>(
    subject: &S,
    schedule: Schedule<S>,
    options: &ReplayArgs,
) -> Result<Exit, CommandFailure> {
    let Schedule { plan, found } = schedule;
    let trace = if options.trace { Trace::with_lines() } else { Trace::default() };
    let watched = run::watch(subject, &plan, trace);
    for line in &watched.lines {
        say(line);
    }
    let outcomes = &watched.outcomes;
    let expected = found.map(|Found { class, checker }| format!("{} {checker}", class.as_str()));
    let hash = format!("{:016x}", outcomes.hash);
    let violation = outcomes.violation.as_ref();
    if options.json {
        let violation = violation.map(|violation| ViolationSummary {
            class: violation.class.as_str(),
            checker: violation.checker,
            text: violation.text.clone(),
        });
        let (events, simulated_seconds) = (outcomes.events, outcomes.simulated.as_secs_f64());
        let replayed = ReplayResult { hash, events, simulated_seconds, violation, expected };
        say(serde_json::to_string_pretty(&replayed)?);
        return Ok(exit(&watched));
    }
    say(format_args!("{} events, trace {hash}", outcomes.events));
    match (violation, expected) {
        (None, None) => say("all promises were kept"),
        (None, Some(expected)) => say(format_args!(
            "all promises were kept; the schedule says that it once broke one: {expected}"
        )),
        (Some(violation), expected) => {
            let (class, checker) = (violation.class.as_str(), violation.checker);
            say(format_args!("{class}: {checker}: {}", violation.text));
            match expected {
                Some(expected) if expected == format!("{class} {checker}") => {
                    say("this matches what the schedule expects");
                }
                Some(expected) => say(format_args!("the schedule expects: {expected}")),
                None => {}
            }
        }
    }
    Ok(exit(&watched))
}

fn shrink<S: Subject>(
    subject: &S,
    schedule: Schedule<S>,
    options: &ShrinkArgs,
) -> Result<Exit, CommandFailure> {
    let Schedule { plan, .. } = schedule;
    let end = Instant::now() + options.time_limit;
    let before = plan.steps();
    let Some(shrunk) = shrink::shrink(subject, &plan, |_| Instant::now() < end) else {
        complain("all promises were kept: there is nothing to shrink");
        return Ok(Exit::Ok);
    };
    let (class, checker) = (shrunk.violation.class, shrunk.violation.checker.to_owned());
    let (steps, tried) = (shrunk.plan.steps(), shrunk.tried);
    let found = Some(Found { class, checker });
    let text = schedule::write(subject, &Schedule { plan: shrunk.plan, found });
    complain(format_args!("{before} steps came down to {steps}, in {tried} tries"));
    match &options.out {
        None => say(text.trim_end()),
        Some(file) => {
            std::fs::write(file, text).with_context(|| format!("writing {}", file.display()))?;
        }
    }
    Ok(super::exit([shrunk.violation].iter()))
}

fn diagram<S: Subject>(
    subject: &S,
    schedule: Schedule<S>,
    options: &DiagramArgs,
) -> Result<Exit, CommandFailure> {
    let Schedule { plan, .. } = schedule;
    let (watched, story) = run::record(subject, &plan);
    let shown = diagram::Options {
        operations_max: options.operations,
        has_background: options.background,
        ..diagram::Options::default()
    };
    match &options.out {
        None => say(diagram::text(&story, &shown).trim_end()),
        Some(file) => std::fs::write(file, diagram::svg(&story, &shown))
            .with_context(|| format!("writing {}", file.display()))?,
    }
    Ok(exit(&watched))
}

fn explain<S: Subject>(subject: &S, Schedule { plan, .. }: &Schedule<S>) -> Exit {
    let (watched, story) = run::record(subject, plan);
    say(explain::tell(subject, plan, &watched, &story).trim_end());
    exit(&watched)
}

fn exit(watched: &Watched<impl Subject>) -> Exit {
    super::exit(watched.outcomes.violation.iter())
}

impl FileCommand {
    /// Reads the schedule, and carries out the command for the app that it names.
    pub(super) fn run(&self) -> Result<Exit, CommandFailure> {
        let (Self::Replay(ReplayArgs { file, .. })
        | Self::Shrink(ShrinkArgs { file, .. })
        | Self::Diagram(DiagramArgs { file, .. })
        | Self::Explain(ExplainArgs { file })) = self;
        let (shown, store, product) = (file.display(), Store::default(), Product::default());
        let blocking = Blocking::default();
        let text = std::fs::read_to_string(file).with_context(|| format!("reading {shown}"))?;
        match schedule::app_of(&text).with_context(|| shown.to_string()).or_exit(Exit::Data)? {
            app if app == store.name() => self.run_of(&store, file, &text),
            app if app == Limits.name() => self.run_of(&Limits, file, &text),
            app if app == Hubs.name() => self.run_of(&Hubs, file, &text),
            app if app == Queues.name() => self.run_of(&Queues, file, &text),
            app if app == blocking.name() => self.run_of(&blocking, file, &text),
            app if app == product.name() => self.run_of(&product, file, &text),
            app => Err(anyhow::anyhow!(
                "{shown} is a schedule for the app {app}, and this program knows {}, {}, {}, {}, {} and {}; replay \
                 it where that app is simulated",
                store.name(),
                Limits.name(),
                Hubs.name(),
                Queues.name(),
                blocking.name(),
                product.name()
            ))
            .or_exit(Exit::Data),
        }
    }

    fn run_of(
        &self,
        subject: &impl Subject,
        file: &Path,
        text: &str,
    ) -> Result<Exit, CommandFailure> {
        let schedule = schedule::read(subject, text).with_context(|| file.display().to_string());
        let schedule = schedule.or_exit(Exit::Data)?;
        match self {
            Self::Replay(options) => replay(subject, schedule, options),
            Self::Shrink(options) => shrink(subject, schedule, options),
            Self::Diagram(options) => diagram(subject, schedule, options),
            Self::Explain(_) => Ok(explain(subject, &schedule)),
        }
    }
}
