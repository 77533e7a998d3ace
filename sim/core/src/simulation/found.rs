//! A failure with its schedule, its shrunk schedule and a diagram.

use std::fmt;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::check::Violation;
use crate::plan::Swarm;
use crate::run;
use crate::schedule::shrink::{self, Shrunk};
use crate::schedule::{self, Schedule};
use crate::story::diagram;
use crate::subject::Subject;
use crate::subject::plan::Plan;

/// The maximum number of plans to try while shrinking.
const TRIES_MAX: u64 = 5_000;
/// The default time limit of shrinking.
pub(super) const SHRINKING_MAX: Duration = Duration::from_secs(120);
/// The time between two lines of progress.
const PROGRESS_EVERY: Duration = Duration::from_secs(3);

/// A run that violated a guarantee.
#[derive(Clone, Debug)]
pub struct Found {
    /// Its app.
    pub app: String,
    /// Its seed.
    pub seed: u64,
    /// The violation after shrinking.
    pub violation: Violation,
    /// The violation before shrinking.
    pub first: Violation,
    /// The full schedule.
    pub schedule: String,
    /// The shrunk schedule.
    pub shrunk: String,
    /// The number of calls and faults in the shrunk schedule.
    pub steps: usize,
    /// The diagram, as one SVG file.
    pub diagram: String,
    /// The diagram as text, for a terminal.
    pub picture: String,
}

/// The paths of a saved failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// Its schedule.
    pub schedule: PathBuf,
    /// The shrunk schedule.
    pub shrunk: PathBuf,
    /// The picture.
    pub diagram: PathBuf,
}

impl Found {
    /// Shrinks the plan of a failing seed for at most two minutes, and prints the progress.
    ///
    /// # Panics
    /// If the plan does not fail.
    #[must_use]
    pub fn new<S: Subject>(subject: &S, faults: &Swarm, seed: u64) -> Self {
        Self::within(subject, faults, seed, SHRINKING_MAX)
    }

    #[expect(
        clippy::disallowed_types,
        clippy::disallowed_methods,
        reason = "no run sees this clock"
    )]
    pub(super) fn within<S: Subject>(
        subject: &S,
        faults: &Swarm,
        seed: u64,
        limit: Duration,
    ) -> Self {
        let plan = Plan::draw(subject, seed, faults);
        let (started, mut progress) = (std::time::Instant::now(), Progress::new(limit));
        let shrunk = shrink::shrink(subject, &plan, |tried| {
            let elapsed = started.elapsed();
            if let Some(line) = progress.line(tried, elapsed) {
                // Unlike `eprintln!`, this is not captured by `cargo test`.
                let _ = writeln!(io::stderr(), "{}, seed {seed} fails; {line}", subject.name());
            }
            tried < TRIES_MAX && elapsed < limit
        });
        Self::of(subject, plan, shrunk.expect("a run that failed fails again"))
    }

    /// Builds the result from a failing plan and its shrunk form.
    #[must_use]
    pub fn of<S: Subject>(subject: &S, plan: Plan<S>, shrunk: Shrunk<S>) -> Self {
        let Shrunk { plan: smaller, violation, first, .. } = shrunk;
        let (class, checker) = (violation.class, violation.checker.to_owned());
        let found = Some(schedule::Found { class, checker });
        let (seed, steps) = (plan.seed, smaller.steps());
        let (_, story) = run::record(subject, &smaller);
        let options = diagram::Options::default();
        let (diagram, picture) = (diagram::svg(&story, &options), diagram::text(&story, &options));
        let schedule = schedule::write(subject, &Schedule { plan, found: found.clone() });
        let shrunk = schedule::write(subject, &Schedule { plan: smaller, found });
        let app = subject.name().to_owned();
        Self { app, seed, violation, first, schedule, shrunk, steps, diagram, picture }
    }

    /// Writes the files to a directory, creating it if needed.
    ///
    /// # Errors
    /// Any I/O error.
    pub fn save(&self, directory: impl AsRef<Path>) -> io::Result<Files> {
        let directory = directory.as_ref();
        std::fs::create_dir_all(directory)?;
        let stem = format!("{}-seed-{}", self.app, self.seed);
        let files = Files {
            schedule: directory.join(format!("{stem}.schedule")),
            shrunk: directory.join(format!("{stem}.shrunk.schedule")),
            diagram: directory.join(format!("{stem}.svg")),
        };
        std::fs::write(&files.diagram, &self.diagram)?;
        std::fs::write(&files.schedule, &self.schedule)?;
        std::fs::write(&files.shrunk, &self.shrunk)?;
        Ok(files)
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { app, seed, violation, first, steps, shrunk, picture, .. } = self;
        let Violation { class, checker, text } = first;
        writeln!(f, "{app}, seed {seed}: {}: {checker}: {text}", class.as_str())?;
        writeln!(f, "shrunk to {steps} steps: {}\n", violation.text)?;
        write!(f, "{shrunk}\n{picture}")
    }
}

impl fmt::Display for Files {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { schedule, shrunk, diagram } = self;
        writeln!(f, "schedule: {}", schedule.display())?;
        writeln!(f, "shrunk:   {}", shrunk.display())?;
        write!(f, "diagram:  {}", diagram.display())
    }
}

/// Says how far shrinking is, every few seconds and at its time limit.
struct Progress {
    limit: Duration,
    next: Duration,
}

impl Progress {
    fn new(limit: Duration) -> Self {
        Self { limit, next: PROGRESS_EVERY.min(limit) }
    }

    fn line(&mut self, tried: u64, elapsed: Duration) -> Option<String> {
        if elapsed < self.next {
            return None;
        }
        self.next = (elapsed + PROGRESS_EVERY).min(self.limit);
        let (seconds, limit) = (elapsed.as_secs(), self.limit);
        Some(match elapsed < limit {
            true => format!("shrinking: {tried} runs in {seconds}s, for at most {limit:?}"),
            false => format!(
                "shrinking stops after {tried} runs; `shrink_for` gives it more than {limit:?}"
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_told_every_few_seconds_and_at_the_limit() {
        let mut progress = Progress::new(Duration::from_secs(7));
        let lines = (0..=7).filter_map(|at| progress.line(at * 10, Duration::from_secs(at)));
        assert_eq!(
            Vec::from_iter(lines),
            [
                "shrinking: 30 runs in 3s, for at most 7s",
                "shrinking: 60 runs in 6s, for at most 7s",
                "shrinking stops after 70 runs; `shrink_for` gives it more than 7s",
            ]
        );
    }
}
