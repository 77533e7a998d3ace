//! The swarm: many runs, each with its own faults, on a given number of threads.
//!
//! A run is a function of its seed, regardless of which thread executes it and when. So a report is
//! the same for any number of jobs, except for the elapsed time. A swarm that stops on failure
//! stops at the first failing seed: seeds are assigned in order, and later runs are discarded. A
//! run in which an actor or an app never returns cannot be stopped: the program prints its seed and
//! exits.
//!
//! This is the only file of the simulator that starts threads and reads a real clock. It only
//! launches runs, and has no part in what happens inside them.

use std::collections::BTreeMap;
use std::io::{Write as _, stderr};
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{process, thread};

use peer_ring_core::rare::Mark;

use crate::check::Violation;
use crate::faults::Kind;
use crate::plan::Swarm;
use crate::run::panics;
use crate::run::{self, Operations, Outcomes};
use crate::subject::Subject;
use crate::subject::plan::Plan;

/// How often to check for an overlong run while nothing else happens.
const LOOKS_EVERY: Duration = Duration::from_millis(500);

/// What to run.
#[derive(Clone, Debug)]
pub struct Options {
    /// The first seed.
    pub first_seed: u64,
    /// How many seeds.
    pub seeds: u64,
    /// On how many threads.
    pub jobs: NonZeroUsize,
    /// Which faults are drawn.
    pub faults: Swarm,
    /// Whether to leave out the runs after the first one, in the order of seeds, that failed.
    pub is_until_failure: bool,
    /// No new run starts after this time. The report then depends on the speed of the runs.
    pub time_limit: Option<Duration>,
    /// A run that takes longer is considered endless, and the program exits.
    pub run_limit: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            first_seed: 0,
            seeds: 100,
            jobs: NonZeroUsize::MIN,
            faults: Swarm::default(),
            is_until_failure: false,
            time_limit: None,
            run_limit: Duration::from_secs(60),
        }
    }
}

/// The progress of a swarm.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// Runs carried out.
    pub done: u64,
    /// Runs asked for.
    pub seeds: u64,
    /// Runs with a violation.
    pub failures: u64,
    /// Time simulated so far.
    pub simulated: Duration,
    /// Real time elapsed.
    pub elapsed: Duration,
}

/// The results of a swarm.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The totals over all runs.
    pub totals: Totals,
    /// Each run with a violation, in seed order.
    pub failures: Vec<Finding>,
    /// The hash of each run's trace, in the order of seeds.
    pub hashes: Vec<(u64, u64)>,
    /// How long it took.
    pub elapsed: Duration,
}

/// Sums over runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Runs carried out.
    pub runs: u64,
    /// Events that happened.
    pub events: u64,
    /// Time simulated.
    pub simulated: Duration,
    /// Operations by outcome.
    pub operations: Operations,
    /// Faults that began, by kind.
    pub faults: BTreeMap<Kind, u64>,
    /// Faults that the budget forbade.
    pub over_budget: u64,
    /// How often each rare branch was taken.
    pub marks: BTreeMap<Mark, u64>,
}

/// A run with a violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// Its seed.
    pub seed: u64,
    /// The violation.
    pub violation: Violation,
}

/// Runs many seeds and reports progress after each. A run that takes longer than
/// [`Options::run_limit`] ends the program.
///
/// # Panics
/// When a thread cannot be started.
#[expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "it times whole runs")]
pub fn run<S: Subject>(
    subject: &S,
    options: &Options,
    mut progress: impl FnMut(&Progress),
) -> Report {
    let started = std::time::Instant::now();
    let next = AtomicU64::new(0);
    // Runs from this one on are of no interest any more.
    let end = AtomicU64::new(options.seeds);
    let (sender, news) = mpsc::channel();
    let mut runs = BTreeMap::new();
    thread::scope(|scope| {
        for _ in 0..options.jobs.get() {
            let (sender, next, end) = (sender.clone(), &next, &end);
            scope.spawn(move || {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    let is_late = options.time_limit.is_some_and(|l| started.elapsed() >= l);
                    if at >= end.load(Ordering::Relaxed) || is_late {
                        return;
                    }
                    // The other end lives as long as this scope.
                    let _ = sender.send((at, WorkerReport::Begun));
                    let seed = options.first_seed.wrapping_add(at);
                    let plan = Plan::draw(subject, seed, &options.faults);
                    let outcomes = panics::quietly(|| run::run(subject, &plan));
                    let _ = sender.send((at, WorkerReport::Over(Box::new(outcomes))));
                }
            });
        }
        drop(sender);
        let (mut failures, mut simulated) = (0, Duration::ZERO);
        for (at, outcome) in (RunCollector { news, begun: BTreeMap::new(), options }) {
            failures += u64::from(outcome.violation.is_some());
            simulated += outcome.simulated;
            if outcome.violation.is_some() && options.is_until_failure {
                end.fetch_min(at + 1, Ordering::Relaxed);
            }
            runs.insert(at, outcome);
            let done = runs.len() as u64;
            let elapsed = started.elapsed();
            progress(&Progress { done, seeds: options.seeds, failures, simulated, elapsed });
        }
    });
    let mut report = Report { elapsed: started.elapsed(), ..Report::default() };
    runs.retain(|at, _| *at < end.load(Ordering::Relaxed));
    for (at, outcome) in runs {
        report.add(options.first_seed.wrapping_add(at), outcome);
    }
    report
}

/// A worker thread's report on a run.
enum WorkerReport {
    Begun,
    Over(Box<Outcomes>),
}

/// Collects the results of runs as they end, and times the runs.
#[expect(clippy::disallowed_types, reason = "it times whole runs")]
struct RunCollector<'a> {
    news: mpsc::Receiver<(u64, WorkerReport)>,
    begun: BTreeMap<u64, std::time::Instant>,
    options: &'a Options,
}

impl Iterator for RunCollector<'_> {
    type Item = (u64, Outcomes);

    #[expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "it times whole runs")]
    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.news.recv_timeout(LOOKS_EVERY) {
                Ok((at, WorkerReport::Begun)) => {
                    self.begun.insert(at, std::time::Instant::now());
                }
                Ok((at, WorkerReport::Over(outcomes))) => {
                    self.begun.remove(&at);
                    return Some((at, *outcomes));
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return None,
            }
            let limit = self.options.run_limit;
            if let Some((at, _)) = self.begun.iter().find(|(_, begun)| begun.elapsed() >= limit) {
                give_up(self.options.first_seed.wrapping_add(*at), limit);
            }
        }
    }
}

/// Exits the program, because a thread in an endless run cannot be stopped.
fn give_up(seed: u64, limit: Duration) -> ! {
    // The test harness would capture output printed any other way.
    let _ = writeln!(
        stderr(),
        "seed {seed} is not over after {limit:?}: some call of a node or of its app never ends"
    );
    process::exit(1)
}

impl Report {
    fn add(&mut self, seed: u64, outcome: Outcomes) {
        let totals = &mut self.totals;
        totals.runs += 1;
        totals.events += outcome.events;
        totals.simulated += outcome.simulated;
        totals.operations.done += outcome.operations.done;
        totals.operations.failed += outcome.operations.failed;
        totals.operations.unknown += outcome.operations.unknown;
        totals.over_budget += outcome.over_budget;
        for (kind, count) in outcome.faults {
            *totals.faults.entry(kind).or_default() += count;
        }
        for (mark, count) in outcome.marks {
            *totals.marks.entry(mark).or_default() += count;
        }
        self.hashes.push((seed, outcome.hash));
        if let Some(violation) = outcome.violation {
            self.failures.push(Finding { seed, violation });
        }
    }

    /// Simulated seconds per second of real time.
    #[must_use]
    pub fn speed(&self) -> f64 {
        self.totals.simulated.as_secs_f64() / self.elapsed.as_secs_f64().max(1e-9)
    }
}

#[cfg(test)]
mod tests {
    use std::env::{current_exe, var_os};
    use std::process::Command;

    use peer_ring_core::app::{self, App, Records};
    use peer_ring_core::key::Key;

    use super::*;
    use crate::Simulation;

    /// An app that never answers.
    #[derive(Clone)]
    struct Endless;

    impl App for Endless {
        const NAME: &'static str = "endless";
        type Command = ();
        type Reply = ();

        fn key((): &()) -> Key {
            Key::new(b"")
        }

        fn plan(&self, (): &()) -> app::Plan {
            app::Plan::primary(3, 2)
        }

        fn handle(&mut self, _: &mut Records<'_>, (): ()) {
            loop {
                std::hint::spin_loop();
            }
        }
    }

    /// Runs itself in a process of its own, which is ended.
    #[test]
    fn a_run_that_never_ends_is_named_and_ends_the_program() {
        const IS_OTHER: &str = "PEER_RING_ENDLESS";
        if var_os(IS_OTHER).is_some() {
            let endless = Simulation::new(7).app(Endless).workload(|_| ()).subject;
            let run_limit = Duration::from_secs(1);
            run(&endless, &Options { first_seed: 7, run_limit, ..Options::default() }, |_| {});
            return;
        }
        let name = "run::swarm::tests::a_run_that_never_ends_is_named_and_ends_the_program";
        let mut other = Command::new(current_exe().unwrap());
        let output = other.args(["--exact", name]).env(IS_OTHER, "").output().unwrap();
        let told = String::from_utf8_lossy(&output.stderr);
        assert!(told.contains("seed 7 is not over after 1s"), "{told}");
        assert_eq!(output.status.code(), Some(1));
    }
}
