//! The planted build: one build that contains all planted bugs and runs the swarm with at most one
//! enabled.
//!
//! The build has its own target directory, because its flags differ and it would otherwise replace
//! the normal binaries.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// A swarm binary that can enable any planted bug.
pub struct PlantedBuild {
    swarm: PathBuf,
}

/// The result of one swarm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SwarmResult {
    /// How many seeds were run.
    pub seeds: u64,
    /// How long that took.
    pub elapsed: Duration,
    /// The failure found, if any.
    pub found: Option<Found>,
}

/// The first failure of a swarm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Its seed.
    pub seed: u64,
    /// The checker that saw it.
    pub checker: String,
    /// The class of the violation.
    pub class: String,
    /// The number of calls and faults after shrinking.
    pub steps: u64,
    /// The time spent shrinking.
    pub shrinking: Duration,
}

impl PlantedBuild {
    /// Builds it, unless it is built already.
    ///
    /// # Errors
    /// Cargo's output if the build fails.
    pub fn build() -> Result<Self, String> {
        let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let target = workspace.join("target").join("planted");
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let built = Command::new(cargo)
            .current_dir(&workspace)
            .env("RUSTFLAGS", "--cfg planted=\"any\"")
            .env("CARGO_TARGET_DIR", &target)
            .args(["build", "--quiet", "--offline", "--locked", "--profile", "quick"])
            .args(["--package", "peer-ring-sim", "--example", "swarm"])
            .output()
            .map_err(|error| format!("cargo cannot be run: {error}"))?;
        if !built.status.success() {
            return Err(String::from_utf8_lossy(&built.stderr).into_owned());
        }
        let name = format!("swarm{}", std::env::consts::EXE_SUFFIX);
        Ok(Self { swarm: target.join("quick").join("examples").join(name) })
    }

    /// Runs the default swarm on one thread from `first_seed` until a run fails, with `bug` enabled
    /// if given. Shrinks the failure and saves it in the directory `keep`, if given.
    ///
    /// # Errors
    /// The swarm's output if it failed to run.
    pub fn run(
        &self,
        bug: Option<&str>,
        first_seed: u64,
        seeds: u64,
        keep: Option<&Path>,
    ) -> Result<SwarmResult, String> {
        let mut swarm = Command::new(&self.swarm);
        swarm.args([first_seed.to_string(), seeds.to_string()]);
        swarm.args(["--jobs", "1", "--report"]);
        swarm.args(bug.iter().flat_map(|bug| ["--planted", bug]));
        swarm.args(keep.iter().flat_map(|keep| [Path::new("--keep"), keep]));
        said(&mut swarm, SwarmResult::parse)
    }

    /// Like [`PlantedBuild::run`] from the first seed, without shrinking. Returns the seed and the
    /// checker that found the bug.
    ///
    /// # Errors
    /// The swarm's output if it found nothing.
    pub fn find(&self, bug: &str, seeds: u64) -> Result<(u64, String), String> {
        let mut swarm = self.swarm();
        swarm.args(["0", &seeds.to_string(), "--jobs", "1", "--planted", bug]);
        said(&mut swarm, |lines| {
            let mut fields = lines.strip_prefix("seed ")?.split(": ");
            Some((fields.next()?.parse().ok()?, fields.next()?.to_owned()))
        })
    }

    /// The swarm command, without arguments.
    pub fn swarm(&self) -> Command {
        Command::new(&self.swarm)
    }

    /// Replays a saved schedule, with `bug` enabled if given. Returns the checker that failed, if
    /// any.
    ///
    /// # Errors
    /// The swarm's output if it failed to run.
    pub fn replay(&self, bug: Option<&str>, schedule: &Path) -> Result<Option<String>, String> {
        let mut swarm = Command::new(&self.swarm);
        swarm.arg("--replay").arg(schedule);
        swarm.args(bug.iter().flat_map(|bug| ["--planted", bug]));
        said(&mut swarm, |line| {
            let (checker, _class) = line.split_once('\t')?;
            Some(Some(checker.to_owned()).filter(|checker| checker != "-"))
        })
    }

    /// The hashes of the first `seeds` seeds, run with `jobs` jobs and no bug.
    ///
    /// # Errors
    /// The swarm's output if it failed to run.
    pub fn hashes(&self, seeds: u64, jobs: &str) -> Result<Vec<(u64, u64)>, String> {
        let mut swarm = Command::new(&self.swarm);
        swarm.args(["0", &seeds.to_string(), "--jobs", jobs, "--hashes"]);
        said(&mut swarm, |lines| {
            let hashes = lines.lines().map(|line| {
                let (seed, hash) = line.split_once(' ')?;
                Some((seed.parse().ok()?, u64::from_str_radix(hash, 16).ok()?))
            });
            hashes.collect()
        })
    }

    /// The events of a seed with no bug, each with the running hash.
    ///
    /// # Errors
    /// The swarm's output if it failed to run.
    pub fn events(&self, seed: u64) -> Result<Vec<String>, String> {
        let mut swarm = Command::new(&self.swarm);
        swarm.args(["--events", &seed.to_string()]);
        said(&mut swarm, |lines| Some(lines.lines().map(str::to_owned).collect()))
    }
}

/// Runs the swarm and parses its output.
fn said<T>(swarm: &mut Command, parse: impl Fn(&str) -> Option<T>) -> Result<T, String> {
    let output = swarm.output().map_err(|error| format!("no swarm: {error}"))?;
    let line = String::from_utf8_lossy(&output.stdout);
    let said = parse(line.trim_end());
    said.ok_or_else(|| String::from_utf8_lossy(&output.stderr).trim_end().to_owned())
}

impl SwarmResult {
    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split('\t');
        let seeds = fields.next()?.parse().ok()?;
        let elapsed = Duration::from_nanos(fields.next()?.parse().ok()?);
        let (seed, checker, class) = (fields.next()?, fields.next()?, fields.next()?);
        let (steps, shrinking) = (fields.next()?, fields.next()?);
        if seed == "-" {
            return Some(Self { seeds, elapsed, found: None });
        }
        let found = Found {
            seed: seed.parse().ok()?,
            checker: checker.to_owned(),
            class: class.to_owned(),
            steps: steps.parse().ok()?,
            shrinking: Duration::from_nanos(shrinking.parse().ok()?),
        };
        Some(Self { seeds, elapsed, found: Some(found) })
    }
}
