//! A failure with its schedule, its shrunk schedule and a diagram.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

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
    /// Shrinks the plan of a failing seed.
    ///
    /// # Panics
    /// If the plan does not fail.
    #[must_use]
    pub fn new<S: Subject>(subject: &S, faults: &Swarm, seed: u64) -> Self {
        let plan = Plan::draw(subject, seed, faults);
        let shrunk = shrink::shrink(subject, &plan, |tried| tried < TRIES_MAX);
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
