//! The report of a swarm, as text and as JSON.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroUsize;

use peer_ring_core::rare::Mark;
use peer_ring_sim::all::Coverage;
use peer_ring_sim::run::Operations;
use peer_ring_sim::run::swarm::Report;
use serde::Serialize;

use crate::sim::run::SavedFailure;
use crate::table::{Alignment, TextTable, thousands};

/// The maximum number of failures to print.
const SHOWN_MAX: usize = 10;
/// The maximum number of lines to print of a shrunk schedule.
const SCHEDULE_LINES_MAX: usize = 40;
/// The maximum number of missed rare branches to list.
const MISSED_SHOWN_MAX: usize = 12;
/// The maximum number of lines to print of a diagram.
const PICTURE_LINES_MAX: usize = 80;

#[derive(Clone, Debug, Serialize)]
pub(super) struct SwarmSummary {
    runs: u64,
    jobs: usize,
    seconds: f64,
    simulated_seconds: f64,
    simulated_seconds_per_second: f64,
    events: u64,
    operations: OutcomeCounts,
    faults: BTreeMap<&'static str, u64>,
    faults_over_budget: u64,
    /// How often each rare branch was taken.
    marks: BTreeMap<&'static str, u64>,
    /// Rare branches that no run took.
    marks_missed: Vec<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pairs: Option<Pairs>,
    /// The trace hash, if there was only one run.
    hash: Option<String>,
    failures: Vec<FailedRun>,
}

/// Operation counts by outcome.
#[derive(Clone, Copy, Debug, Serialize)]
struct OutcomeCounts {
    done: u64,
    failed: u64,
    unknown: u64,
}

/// A run that violated a guarantee.
#[derive(Clone, Debug, Serialize)]
struct FailedRun {
    seed: u64,
    class: &'static str,
    checker: &'static str,
    text: String,
    /// The result of shrinking. Only the first failures are shrunk.
    shrunk: Option<ShrunkSchedule>,
}

#[derive(Clone, Debug, Serialize)]
struct ShrunkSchedule {
    steps: usize,
    schedule: String,
    schedule_file: String,
    shrunk_file: String,
    diagram_file: String,
    #[serde(skip)]
    picture: String,
}

/// Which features have met which faults.
#[derive(Clone, Debug, Serialize)]
struct Pairs {
    /// For each feature and fault, the runs in which they met.
    reached: BTreeMap<&'static str, BTreeMap<&'static str, u64>>,
    /// For each fault, the features that it has not met.
    missed: BTreeMap<&'static str, Vec<&'static str>>,
    /// The groups of keys whose calls had too many possible orders to be checked.
    undecided: u64,
    /// The runs in which a majority was lost, and those of them in which a node had no checkpoint.
    renewed: u64,
    unchecked: u64,
}

impl Pairs {
    fn new(coverage: &Coverage) -> Self {
        let (reached, missed) = Default::default();
        let Coverage { undecided, renewed, unchecked, .. } = *coverage;
        let mut pairs = Self { reached, missed, undecided, renewed, unchecked };
        for ((feature, fault), runs) in &coverage.pairs {
            pairs.reached.entry(feature).or_default().insert(fault, *runs);
        }
        for (feature, fault) in coverage.missed() {
            pairs.missed.entry(fault).or_default().push(feature);
        }
        pairs
    }
}

impl fmt::Display for Pairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reached: usize = self.reached.values().map(BTreeMap::len).sum();
        let all = reached + self.missed.values().map(Vec::len).sum::<usize>();
        writeln!(f, "{reached} of {all} pairs of feature and fault reached")?;
        for (fault, features) in &self.missed {
            match self.reached.values().any(|faults| faults.contains_key(fault)) {
                true => writeln!(f, "  {fault} has not met {}", features.join(", "))?,
                false => writeln!(f, "  {fault} has met no feature")?,
            }
        }
        if let Self { renewed: renewed @ 1.., unchecked, .. } = self {
            writeln!(
                f,
                "{renewed} runs lost a majority; in {unchecked} of them a node reported that it had no checkpoint"
            )?;
        }
        match self.undecided {
            0 => Ok(()),
            count => {
                writeln!(f, "{count} groups of keys had too many calls in doubt to be checked")
            }
        }
    }
}

impl SwarmSummary {
    pub(super) fn new(
        report: &Report,
        jobs: NonZeroUsize,
        saved: &[SavedFailure],
        coverage: Option<&Coverage>,
    ) -> Self {
        let totals = &report.totals;
        let Operations { done, failed, unknown } = totals.operations;
        let mut saved: BTreeMap<_, _> =
            saved.iter().map(|saved| (saved.found.seed, ShrunkSchedule::new(saved))).collect();
        let failures = report.failures.iter().map(|finding| FailedRun {
            seed: finding.seed,
            class: finding.violation.class.as_str(),
            checker: finding.violation.checker,
            text: finding.violation.text.clone(),
            shrunk: saved.remove(&finding.seed),
        });
        Self {
            runs: totals.runs,
            jobs: jobs.get(),
            seconds: report.elapsed.as_secs_f64(),
            simulated_seconds: totals.simulated.as_secs_f64(),
            simulated_seconds_per_second: report.speed(),
            events: totals.events,
            operations: OutcomeCounts { done, failed, unknown },
            faults: totals.faults.iter().map(|(kind, count)| (kind.as_str(), *count)).collect(),
            faults_over_budget: totals.over_budget,
            marks: totals.marks.iter().map(|(mark, count)| (mark.name(), *count)).collect(),
            marks_missed: Mark::ALL
                .iter()
                .filter(|mark| !totals.marks.contains_key(mark))
                .map(|mark| mark.name())
                .collect(),
            pairs: coverage.map(Pairs::new),
            hash: match &report.hashes[..] {
                [(_, hash)] => Some(format!("{hash:016x}")),
                _ => None,
            },
            failures: failures.collect(),
        }
    }
}

impl ShrunkSchedule {
    fn new(saved: &SavedFailure) -> Self {
        Self {
            steps: saved.found.steps,
            schedule: saved.found.shrunk.clone(),
            schedule_file: saved.files.schedule.display().to_string(),
            shrunk_file: saved.files.shrunk.display().to_string(),
            diagram_file: saved.files.diagram.display().to_string(),
            picture: saved.found.picture.clone(),
        }
    }
}

impl fmt::Display for SwarmSummary {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "for people")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for failed in self.failures.iter().take(SHOWN_MAX) {
            writeln!(f, "{failed}\n")?;
        }
        if self.failures.len() > SHOWN_MAX {
            writeln!(f, "and {} more failures\n", self.failures.len() - SHOWN_MAX)?;
        }
        let mut faults = TextTable::new([("FAULTS", Alignment::Left), ("BEGAN", Alignment::Right)]);
        for (kind, count) in &self.faults {
            faults.row([(*kind).to_owned(), thousands(*count)]);
        }
        writeln!(f, "{faults}")?;
        let OutcomeCounts { done, failed, unknown } = self.operations;
        writeln!(
            f,
            "{} operations done, {} failed, {} unknown; {} events",
            thousands(done),
            thousands(failed),
            thousands(unknown),
            thousands(self.events)
        )?;
        let (taken, missed) = (self.marks.len(), &self.marks_missed);
        write!(f, "{taken} of {} rare branches taken", taken + missed.len())?;
        match missed.len() {
            0 => writeln!(f)?,
            1..=MISSED_SHOWN_MAX => writeln!(f, ", not {}", missed.join(", "))?,
            _ => writeln!(f)?,
        }
        self.pairs.iter().try_for_each(|pairs| write!(f, "{pairs}"))?;
        let speed = thousands(self.simulated_seconds_per_second.round() as u64);
        let (runs, jobs) = (thousands(self.runs), self.jobs);
        writeln!(f, "{runs} runs in {:.1} s by {jobs} jobs, {speed} simulated s/s", self.seconds)?;
        if let Some(hash) = &self.hash {
            writeln!(f, "trace {hash}")?;
        }
        match self.failures.len() {
            0 => write!(f, "all promises were kept"),
            count => write!(f, "{} runs broke a promise", thousands(count as u64)),
        }
    }
}

impl fmt::Display for FailedRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, class, checker, text, shrunk } = self;
        write!(f, "seed {seed}: {class}: {checker}: {text}")?;
        let Some(shrunk) = shrunk else {
            return Ok(());
        };
        let ShrunkSchedule { steps, schedule, schedule_file, shrunk_file, diagram_file, picture } =
            shrunk;
        writeln!(f, "\n  shrunk to {steps} steps:")?;
        for line in schedule.lines().take(SCHEDULE_LINES_MAX) {
            writeln!(f, "    {line}")?;
        }
        writeln!(f)?;
        for line in picture.lines().take(PICTURE_LINES_MAX) {
            writeln!(f, "    {line}")?;
        }
        writeln!(f, "  schedule: {schedule_file}")?;
        writeln!(f, "  diagram: {diagram_file}")?;
        writeln!(f, "  replay: peer-ring sim replay {shrunk_file}")?;
        write!(f, "  explain: peer-ring sim explain {shrunk_file}")
    }
}
