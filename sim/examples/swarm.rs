//! The swarm by itself, without the rest of the binary:
//! `swarm FIRST COUNT [--weak] [--changes] [--levels] [--reshapes] [--all | --entities | --limiter | --pubsub | --queue | --blocking | --snapshots] [--nodes N] [--hashes] [--jobs N] [--planted NAME] [--report [--keep
//! DIR]]`, or
//! `swarm --replay FILE [--planted NAME]`, or `swarm FIRST COUNT --forks [--planted NAME]`, or `swarm --events SEED|FILE`, or
//! `swarm --explain SEED|FILE [--planted NAME] [--draw FILE.svg]`.
//!
//! Prints the failures or each run's hash, and exits with 1 on a violation. With `--nodes`, every
//! cluster has N nodes, three replicas and majority quorums. With `--changes`, nearly every run
//! has changes. With `--levels`, most are causal, or have siblings or a quorum clock. With `--reshapes`,
//! nearly all change their partitions or their namespace. With `--all`, `--entities`, `--limiter`, `--pubsub`, `--queue`, `--blocking` or `--snapshots`, that subject runs instead of the
//! store. `--planted` enables the named bug in a
//! build with `--cfg planted="any"`.
//!
//! `--forks` tells the stories in which nodes lose what they have acknowledged, or those of the planted bug.
//!
//! `--report` prints one machine-readable line: runs, nanoseconds, and for the first failure its
//! seed, checker, class, steps after shrinking and nanoseconds spent shrinking. Missing fields are
//! `-`. `--keep` writes the shrunk schedule to `DIR/NAME.schedule`, named after the bug. `--replay`
//! runs one schedule and prints the checker and class of its violation. `--events` prints each
//! event of a seed or schedule after the running hash. `--explain` describes the run of a schedule,
//! or the shrunk run of a failing seed, and `--draw` also writes its diagram.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use peer_ring_sim::all::snapshots::{self, Snapshots};
use peer_ring_sim::all::{self, Product};
use peer_ring_sim::check::Violation;
use peer_ring_sim::entities::bank;
use peer_ring_sim::limiter::{self, Limits};
use peer_ring_sim::plan::{Plan, Swarm};
use peer_ring_sim::pubsub::{self, Hubs};
use peer_ring_sim::queue::blocking::{self, Blocking};
use peer_ring_sim::queue::{self, Queues};
use peer_ring_sim::run::swarm::{self, Options, Report};
use peer_ring_sim::schedule::shrink;
use peer_ring_sim::schedule::{self, Schedule};
use peer_ring_sim::simulation::Found;
use peer_ring_sim::store::{Profile, Store, Topology};
use peer_ring_sim::story::{diagram, explain};
use peer_ring_sim::subject::Subject;
use peer_ring_sim::world::trace::Trace;
use peer_ring_sim::{planted, run};

/// The time limit for shrinking.
const SHRINKING_MAX: Duration = Duration::from_secs(30);

fn main() -> ExitCode {
    match look(&Arguments(std::env::args().skip(1).collect())) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("{why}");
            ExitCode::from(2)
        }
    }
}

struct Arguments(Vec<String>);

impl Arguments {
    fn has(&self, flag: &str) -> bool {
        self.0.iter().any(|word| word == flag)
    }

    fn after(&self, flag: &str) -> Option<&str> {
        let at = self.0.iter().position(|word| word == flag)?;
        self.0.get(at + 1).map(String::as_str)
    }

    fn number(&self, at: usize) -> Option<u64> {
        self.0.get(at)?.parse().ok()
    }
}

/// Returns true if there was no violation.
fn look(arguments: &Arguments) -> Result<bool, String> {
    if let Some(name) = arguments.after("--planted") {
        plant(name)?;
    }
    let profile = match arguments.after("--nodes").and_then(|word| word.parse().ok()) {
        Some(nodes) => Profile::Only(Topology::majority_of_three(nodes)),
        None if arguments.has("--weak") => Profile::Weak,
        None if arguments.has("--changes") => Profile::Changes,
        None if arguments.has("--levels") => Profile::Levels,
        None if arguments.has("--reshapes") => Profile::Reshapes,
        None => Profile::Default,
    };
    match () {
        () if arguments.has("--forks") => Ok(tell_forks(arguments)),
        () if arguments.has("--all") => {
            let product = Product::default();
            let is_silent = look_at(&product, arguments);
            let coverage = product.coverage();
            eprintln!(
                "{} pairs missed, {} objects undecided, {} runs with a generation, {} of them unchecked",
                coverage.missed().len(),
                coverage.undecided,
                coverage.renewed,
                coverage.unchecked
            );
            is_silent
        }
        () if arguments.has("--entities") => {
            let bank = bank::subject();
            let is_silent = look_at(&bank, arguments);
            eprintln!("{} runs excused", bank.excused());
            is_silent
        }
        () if arguments.has("--limiter") => look_at(&Limits, arguments),
        () if arguments.has("--snapshots") => look_at(&Snapshots, arguments),
        () if arguments.has("--pubsub") => look_at(&Hubs, arguments),
        () if arguments.has("--blocking") => look_at(&Blocking::default(), arguments),
        () if arguments.has("--queue") => look_at(&Queues, arguments),
        () => look_at(&Store { profile, ..Store::default() }, arguments),
    }
}

fn tell_forks(arguments: &Arguments) -> bool {
    let (first, count) = (arguments.number(0).unwrap_or(0), arguments.number(1).unwrap_or(100));
    let planted = arguments.after("--planted");
    let stories = || all::STORIES.iter().filter(|(bug, _)| planted.is_none_or(|it| it == *bug));
    let failure = (first..first + count)
        .find_map(|seed| stories().find_map(|(_, tell)| Some((seed, tell(seed).err()?))));
    failure.inspect(|(seed, it)| println!("seed {seed}: {}: {}", it.checker, it.text)).is_none()
}

fn look_at(subject: &impl Subject, arguments: &Arguments) -> Result<bool, String> {
    let planted = arguments.after("--planted");
    if let Some(file) = arguments.after("--replay") {
        return replay(subject, Path::new(file));
    }
    if let Some(what) = arguments.after("--events") {
        print_events(subject, what)?;
        return Ok(true);
    }
    if let Some(what) = arguments.after("--explain") {
        return explain(subject, what, arguments.after("--draw").map(Path::new));
    }
    let jobs = arguments.after("--jobs").and_then(|word| word.parse().ok());
    let options = Options {
        first_seed: arguments.number(0).unwrap_or(0),
        seeds: arguments.number(1).unwrap_or(1_000),
        jobs: jobs.or(std::thread::available_parallelism().ok()).unwrap_or(NonZeroUsize::MIN),
        is_until_failure: !arguments.has("--hashes"),
        ..Options::default()
    };
    let report = swarm::run(subject, &options, |_| {});
    if arguments.has("--report") {
        let shrunk = report.failures.first().map(|finding| shrink(subject, finding.seed));
        println!("{}", line(&report, shrunk.as_ref()));
        if let (Some((found, _)), Some(directory)) = (&shrunk, arguments.after("--keep")) {
            keep(found, planted.unwrap_or("none"), Path::new(directory))?;
        }
    } else {
        print(&report, arguments.has("--hashes"));
    }
    Ok(report.failures.is_empty())
}

/// Enables the planted bug `name`.
fn plant(name: &str) -> Result<(), String> {
    let bugs = [
        all::BUGS,
        bank::BUGS,
        limiter::BUGS,
        pubsub::BUGS,
        queue::BUGS,
        blocking::BUGS,
        snapshots::BUGS,
    ]
    .concat();
    if !bugs.iter().map(|it| it.0).chain(all::STORIES.map(|it| it.0)).any(|known| known == name) {
        let bug = planted::find(name).map_err(|why| why.to_string())?;
        return choose(bug.name);
    }
    choose(name)
}

fn choose(name: &str) -> Result<(), String> {
    #[cfg(planted = "any")]
    {
        peer_ring_core::planted::choose(name);
        Ok(())
    }
    #[cfg(not(planted = "any"))]
    Err(format!("{name} is not in this build: it needs --cfg planted=\"any\""))
}

/// Replays a saved schedule and prints its violation.
fn replay(subject: &impl Subject, file: &Path) -> Result<bool, String> {
    let schedule = read(subject, file)?;
    match run::run(subject, &schedule.plan).violation {
        None => {
            println!("-\t-");
            Ok(true)
        }
        Some(Violation { class, checker, text }) => {
            println!("{checker}\t{}", class.as_str());
            eprintln!("{text}");
            Ok(false)
        }
    }
}

/// Describes the run of a schedule, or the shrunk run of a failing seed, and optionally draws it.
fn explain(subject: &impl Subject, what: &str, picture: Option<&Path>) -> Result<bool, String> {
    let text = match what.parse() {
        Ok(seed) => shrink(subject, seed).0.shrunk,
        Err(_) => std::fs::read_to_string(what).map_err(|error| said(Path::new(what), &error))?,
    };
    let plan = schedule::read(subject, &text).map_err(|mistake| mistake.to_string())?.plan;
    let (watched, story) = run::record(subject, &plan);
    let options = diagram::Options::default();
    println!("{text}\n{}", explain::tell(subject, &plan, &watched, &story));
    println!("{}", diagram::text(&story, &options));
    if let Some(file) = picture {
        std::fs::write(file, diagram::svg(&story, &options)).map_err(|error| said(file, &error))?;
    }
    Ok(watched.outcomes.violation.is_none())
}

fn print_events(subject: &impl Subject, what: &str) -> Result<(), String> {
    let plan = match what.parse() {
        Ok(seed) => Plan::draw(subject, seed, &Swarm::default()),
        Err(_) => read(subject, Path::new(what))?.plan,
    };
    for line in run::watch(subject, &plan, Trace::with_lines()).lines {
        println!("{:016x} {line}", line.hash);
    }
    Ok(())
}

fn read<S: Subject>(subject: &S, file: &Path) -> Result<Schedule<S>, String> {
    let text = std::fs::read_to_string(file).map_err(|error| said(file, &error))?;
    schedule::read(subject, &text).map_err(|mistake| said(file, &mistake))
}

/// Shrinks the plan of a failing seed. Also returns the time taken.
#[expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "it times the shrinker")]
fn shrink(subject: &impl Subject, seed: u64) -> (Found, Duration) {
    let started = std::time::Instant::now();
    let plan = Plan::draw(subject, seed, &Swarm::default());
    let shrunk = shrink::shrink(subject, &plan, |_| started.elapsed() < SHRINKING_MAX);
    let shrunk = shrunk.expect("a run that failed fails again");
    let elapsed = started.elapsed();
    (Found::of(subject, plan, shrunk), elapsed)
}

fn keep(found: &Found, name: &str, directory: &Path) -> Result<PathBuf, String> {
    let file = directory.join(format!("{name}.schedule"));
    std::fs::create_dir_all(directory).map_err(|error| said(directory, &error))?;
    std::fs::write(&file, &found.shrunk).map_err(|error| said(&file, &error))?;
    Ok(file)
}

fn said(file: &Path, what: &dyn std::error::Error) -> String {
    format!("{}: {what}", file.display())
}

fn line(report: &Report, shrunk: Option<&(Found, Duration)>) -> String {
    let first = report.failures.first();
    let or_dash = |field: Option<String>| field.unwrap_or_else(|| "-".into());
    let fields = [
        report.totals.runs.to_string(),
        report.elapsed.as_nanos().to_string(),
        or_dash(first.map(|finding| finding.seed.to_string())),
        or_dash(first.map(|finding| finding.violation.checker.to_string())),
        or_dash(first.map(|finding| finding.violation.class.as_str().to_string())),
        or_dash(shrunk.map(|(found, _)| found.steps.to_string())),
        or_dash(shrunk.map(|(_, elapsed)| elapsed.as_nanos().to_string())),
    ];
    fields.join("\t")
}

fn print(report: &Report, has_hashes: bool) {
    if has_hashes {
        for (seed, hash) in &report.hashes {
            println!("{seed} {hash:016x}");
        }
    }
    for finding in &report.failures {
        let (seed, violation) = (finding.seed, &finding.violation);
        println!("seed {seed}: {}: {}", violation.checker, violation.text);
    }
    eprintln!(
        "{} runs, {} events, {:.0} simulated seconds per second",
        report.totals.runs,
        report.totals.events,
        report.speed()
    );
}
