//! Scenes: short protocol scenarios in text form, with recorded outcomes.
//!
//! The author writes the steps, and each step's outcome is recorded below it, indented. Playing a
//! scene regenerates the outcomes, so a change in behaviour shows as a text diff. The format
//! follows the `testdata` of etcd's raft. A scene has the same outcomes on every [`Stage`]: the
//! simulator ([`Simulated`]) and the actix runtime.
//!
//! `cargo test -p peer-ring --test nodes scenes` compares on actix. Explain every changed outcome in the commit. If actix
//! differs from the simulator, one of them is wrong. Where an outcome depends on timing, wait longer or use `settle`. The
//! actix test also runs fifty generated scenarios on both; `STORIES=500` runs more.
//!
//! ```
//! # use peer_ring_sim_kv as peer_ring_sim;
//! use peer_ring_sim::scene::{Scene, Simulated, play};
//!
//! let text = "\
//! nodes 3
//! crash n2
//! put city Rome at n1
//!   ok, version 1/n1
//! get city at n3
//!   ok, Rome, version 1/n1
//! ";
//! let scene = Scene::parse("an example", text)?;
//! assert_eq!(play::<Simulated>(&scene)?.to_string(), text);
//! # Ok::<(), peer_ring_sim::scene::SceneError>(())
//! ```
//!
//! # Grammar
//!
//! A line is a comment (`#` first), blank, an outcome (indented), or a step. The first step is
//! `nodes`. Words are separated by spaces.
//!
//! ```text
//! nodes COUNT [replicas COUNT]        the cluster begins; 3 replicas when it has so many nodes
//! [n COUNT] [r COUNT] [w COUNT]       replicas and quorums of the requests from here on
//!
//! put KEY VALUE at NODE {option}      a request to the key-value store; it is answered before
//! get KEY at NODE {option}            the next step, unless it has a name
//! delete KEY at NODE {option}
//! add NUMBER to KEY at NODE {option}  a request to the tally: a sum that only its primary writes
//! answer NAME                         the answer to the request with this name is waited for
//!
//! crash NODE, start NODE              its memory is lost; it starts again, with an empty one
//! pause NODE, resume NODE             it does nothing, while its clocks go on
//! clock NODE (+|-)SPAN                its wall clock is set forward or back
//!
//! cut WAY                             nothing gets over, and no link is made
//! drop WAY                            messages are lost, links stand
//! delay WAY by SPAN                   messages sent from here on are later
//! partition NODE... | NODE... {| ...} all ways between the groups are cut
//! heal                                nothing is wrong with any way any more
//!
//! wait SPAN                           time passes
//! settle                              time passes until all nodes are up, linked and filled
//!
//! show value KEY                      what each owner of a key in the store holds, primary first
//! show sum KEY                        the same in the tally
//! show peers NODE                     whom it thinks alive, suspect, leaving or down
//! show owners KEY                     the owners of a key, the primary first
//! show ring                           the owners of each partition
//!
//! option = n COUNT | r COUNT (reads) | w COUNT (writes) | within SPAN | as NAME
//! WAY    = NODE -> NODE | NODE <-> NODE
//! NODE   = n1 | n2 | ... | n9
//! SPAN   = a number with `ms` or `s`
//! ```
//!
//! Every step takes a millisecond, so its immediate effects happen before the next step. `settle`
//! takes 50 more, for messages in flight. A message from `nA` to `nB` takes A + B milliseconds, so
//! no two responses arrive together. Versions are numbered in order of first appearance, with their
//! writer: `2/n1` is the second, written through n1; `3/n1'` was written through n1 after a
//! restart.

pub mod play;
pub mod simulated;
pub mod stage;
pub mod step;
pub mod tally;

mod names;
mod parse;
mod show;
mod tell;
mod ways;

use std::fmt;

use peer_ring_sim_core::schedule::words::Wrong;
use thiserror::Error;

pub use play::play;
pub use simulated::Simulated;
pub use stage::Stage;
pub use step::Step;

/// Steps with their outcomes, and the comments between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scene {
    file: String,
    lines: Vec<Line>,
}

/// A scene line other than an outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Line {
    /// A comment or blank line.
    Remark(String),
    /// A step with its line number, source text and outcome.
    Step { number: usize, text: String, step: Step, outcome: Vec<String> },
}

/// A scene that cannot be played.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{file}:{line}: {problem}")]
pub struct SceneError {
    /// Its file.
    pub file: String,
    /// The line that is wrong; the first is 1.
    pub line: usize,
    /// What is wrong with it.
    pub problem: String,
}

impl Scene {
    /// Parses a scene. Errors name `file`.
    ///
    /// # Errors
    /// [`SceneError`] names the first invalid line.
    pub fn parse(file: &str, text: &str) -> Result<Self, SceneError> {
        let mut scene = Self { file: file.to_owned(), lines: Vec::new() };
        for (number, line) in (1..).zip(text.lines()) {
            scene.read(number, line).map_err(|wrong| scene.error(number, wrong.0))?;
        }
        Ok(scene)
    }

    fn read(&mut self, number: usize, line: &str) -> Result<(), Wrong> {
        if line.trim().is_empty() || line.starts_with('#') {
            self.lines.push(Line::Remark(line.trim_end().to_owned()));
            return Ok(());
        }
        let Some(said) = line.strip_prefix("  ") else {
            let (step, text) = (parse::step(line)?, line.trim_end().to_owned());
            self.lines.push(Line::Step { number, text, step, outcome: Vec::new() });
            return Ok(());
        };
        match self.lines.last_mut() {
            Some(Line::Step { outcome, .. }) => {
                outcome.push(said.to_owned());
                Ok(())
            }
            Some(Line::Remark(_)) | None => Err(Wrong("an outcome follows its step".to_owned())),
        }
    }

    /// Describes the first line that differs in `played`, which is this scene with new outcomes.
    /// Returns `None` if they are equal.
    #[must_use]
    pub fn difference(&self, played: &Self) -> Option<String> {
        let (recorded, now) = (self.to_string(), played.to_string());
        let (mut left, mut right) = (recorded.lines(), now.lines());
        let mut number = 0;
        loop {
            number += 1;
            let (recorded, now) = (left.next(), right.next());
            if recorded == now {
                // If both texts end here, all lines were equal.
                recorded?;
                continue;
            }
            let [recorded, now] = [recorded, now].map(|line| line.unwrap_or("(the end)").trim());
            let Self { file, .. } = self;
            return Some(format!("{file}:{number}: '{recorded}' was recorded, now it is '{now}'"));
        }
    }

    fn error(&self, line: usize, problem: String) -> SceneError {
        SceneError { file: self.file.clone(), line, problem }
    }

    /// The same scene with each step's outcome taken from `perform`.
    fn performed(
        &self,
        mut perform: impl FnMut(&Step) -> Result<Vec<String>, String>,
    ) -> Result<Self, SceneError> {
        let mut scene = self.clone();
        for line in &mut scene.lines {
            if let Line::Step { number, step, outcome, .. } = line {
                *outcome = perform(step).map_err(|problem| self.error(*number, problem))?;
            }
        }
        Ok(scene)
    }

    /// The number of the last line that is a step.
    fn last_line(&self) -> usize {
        let last = self.lines.iter().rev().find_map(|line| match line {
            Line::Step { number, .. } => Some(*number),
            Line::Remark(_) => None,
        });
        last.unwrap_or(1)
    }
}

impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.lines {
            match line {
                Line::Remark(text) => writeln!(f, "{text}")?,
                Line::Step { text, outcome, .. } => {
                    writeln!(f, "{text}")?;
                    outcome.iter().try_for_each(|said| writeln!(f, "  {said}"))?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
