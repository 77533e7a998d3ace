//! What is wrong with a configuration.

use std::fmt;

/// The maximum of any configured wait.
pub const WAIT_MS_MAX: u64 = 24 * 60 * 60 * 1_000;

/// One problem in a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigProblem {
    /// The path of the field.
    pub field: String,
    /// What is wrong with it.
    pub problem: String,
}

impl ConfigProblem {
    pub(crate) fn new(field: impl Into<String>, problem: impl fmt::Display) -> Self {
        Self { field: field.into(), problem: problem.to_string() }
    }
}

impl fmt::Display for ConfigProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.problem)
    }
}

/// All problems in a configuration. Never empty.
#[derive(Debug, PartialEq, Eq)]
pub struct ConfigProblems(pub Vec<ConfigProblem>);

impl ConfigProblems {
    /// An error, if anything was found.
    pub fn of(found: Vec<ConfigProblem>) -> Result<(), Self> {
        if found.is_empty() { Ok(()) } else { Err(Self(found)) }
    }
}

impl fmt::Display for ConfigProblems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<_> = self.0.iter().map(ConfigProblem::to_string).collect();
        f.write_str(&lines.join("; "))
    }
}

impl std::error::Error for ConfigProblems {}

/// The problems found so far.
pub struct ProblemCollector(pub Vec<ConfigProblem>);

impl ProblemCollector {
    /// Adds a problem of the field with this dotted path.
    pub fn add(&mut self, field: impl Into<String>, problem: impl Into<String>) {
        self.0.push(ConfigProblem { field: field.into(), problem: problem.into() });
    }

    /// A wait must be above 0, and at most a day.
    pub fn wait(&mut self, field: &str, millis: u64) {
        if millis == 0 || millis > WAIT_MS_MAX {
            self.add(field, format!("{millis} is not 1 to {WAIT_MS_MAX}"));
        }
    }

    /// The number must be above 0.
    pub fn positive(&mut self, field: &str, number: usize) {
        if number == 0 {
            self.add(field, "0 is not above 0");
        }
    }

    /// The second field must be at least the first.
    pub fn at_least(&mut self, (low, from): (&str, u64), (high, to): (&str, u64)) {
        if to < from {
            self.add(high, format!("{to} is not at least {low}, {from}"));
        }
    }

    /// The second field must be more than the first.
    pub fn more_than(&mut self, (low, from): (&str, u64), (high, to): (&str, u64)) {
        if to <= from {
            self.add(high, format!("{to} is not more than {low}, {from}"));
        }
    }
}
