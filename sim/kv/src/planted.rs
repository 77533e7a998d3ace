//! The planted bugs, and the checkers that may detect each.
//!
//! The bugs are in the actors themselves, behind [`peer_ring_core::planted!`]. They test the
//! simulator: the default swarm must find each enabled bug without any hint.

mod checkers;
mod list;

pub use list::BUGS;

use list::FORMER;
use peer_ring_sim_core::check::Violation;

/// A bug that can be enabled in a build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug {
    /// Its name, as in `--cfg planted="NAME"`.
    pub name: &'static str,
    /// What goes wrong.
    pub what: &'static str,
    /// The checkers that may be the first to report it.
    pub checkers: &'static [&'static str],
    /// The feature that the bug needs, if it does not exist yet.
    pub waits_for: Option<&'static str>,
}

/// Why a bug is unavailable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotPlanted<'a> {
    /// No bug has that name.
    #[error("there is no planted bug called {name}")]
    Unknown {
        /// The requested name.
        name: &'a str,
    },
    /// The bug's feature does not exist yet.
    #[error("{name} ({what}) waits for {feature}")]
    Waiting {
        /// Its name.
        name: &'static str,
        /// What will go wrong.
        what: &'static str,
        /// The missing feature.
        feature: &'static str,
    },
}

/// Looks up an available bug by name.
///
/// # Errors
/// [`NotPlanted`] if the name is unknown or the bug's feature does not exist yet.
pub fn find(name: &str) -> Result<&'static Bug, NotPlanted<'_>> {
    let known = FORMER.iter().find(|(former, _)| *former == name).map_or(name, |(_, now)| now);
    let bug = BUGS.iter().find(|bug| bug.name == known).ok_or(NotPlanted::Unknown { name })?;
    let Bug { name, what, waits_for, .. } = *bug;
    match waits_for {
        None => Ok(bug),
        Some(feature) => Err(NotPlanted::Waiting { name, what, feature }),
    }
}

/// The bugs that are currently available.
pub fn alive() -> impl Iterator<Item = &'static Bug> {
    BUGS.iter().filter(|bug| bug.waits_for.is_none())
}

impl Bug {
    /// Whether this bug may cause `violation`.
    #[must_use]
    pub fn may_lead_to(&self, violation: &Violation) -> bool {
        self.checkers.contains(&violation.checker)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_bugs_have_one_name() {
        let names: BTreeSet<_> = BUGS.iter().map(|bug| bug.name).collect();
        assert_eq!(names.len(), BUGS.len());
    }

    #[test]
    fn every_bug_says_what_it_is_and_who_may_see_it() {
        assert!(BUGS.iter().all(|bug| !bug.what.is_empty() && !bug.checkers.is_empty()));
        assert!(alive().count() >= 10);
    }

    #[test]
    fn a_bug_is_found_by_its_name_or_its_former_id() {
        assert_eq!(find("m01").unwrap().name, "siblings-by-clock");
        assert_eq!(find("m99"), Err(NotPlanted::Unknown { name: "m99" }));
        assert_eq!(find("ties-by-arrival").unwrap().name, "ties-by-arrival");
    }
}
