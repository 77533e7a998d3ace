//! Determinism: a plan does the same each time, to the last byte of the last message.
//!
//! Everything else depends on this: without it, no seed could be replayed and no schedule saved or
//! shrunk. Two runs that should be identical are compared by their hashes, and by their traces only
//! if the hashes differ.

use std::fmt;

use crate::run;
use crate::subject::Subject;
use crate::subject::plan::Plan;
use crate::world::trace::{self, Line, Trace};

/// The point where two supposedly identical runs diverge.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Difference {
    /// The seed of both.
    pub seed: u64,
    /// The event in the first run; `None` if that run had ended, or if the difference did not
    /// recur.
    pub one: Option<Line>,
    /// The event in the second run.
    pub other: Option<Line>,
}

/// Executes two plans that should behave identically. Returns their common hash.
///
/// # Errors
/// The first event that differs.
pub fn compare<S: Subject>(
    subject: &S,
    one: &Plan<S>,
    other: &Plan<S>,
) -> Result<u64, Box<Difference>> {
    let hash = run::run(subject, one).hash;
    if hash == run::run(subject, other).hash {
        return Ok(hash);
    }
    let [first, second] =
        [one, other].map(|plan| run::watch(subject, plan, Trace::with_lines()).lines);
    let (one_line, other_line) = trace::first_difference(&first, &second).unwrap_or((None, None));
    let (one_line, other_line) = (one_line.cloned(), other_line.cloned());
    Err(Box::new(Difference { seed: one.seed, one: one_line, other: other_line }))
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, one, other } = self;
        let said = |line: &Option<Line>| {
            line.as_ref().map_or_else(|| "nothing more".to_owned(), Line::to_string)
        };
        writeln!(f, "seed {seed} is not deterministic; the first event that differs:")?;
        write!(f, "  {}\n  {}", said(one), said(other))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use peer_ring_core::app::{self, App, Records};
    use peer_ring_core::key::Key;

    use super::*;
    use crate::simulation::Simulation;
    use crate::{run, sample};

    /// An app that writes data that does not derive from the seed.
    #[derive(Clone)]
    struct Leaky;

    static WRITTEN: AtomicU64 = AtomicU64::new(0);

    impl App for Leaky {
        const NAME: &'static str = "leaky";
        type Command = u64;
        type Reply = ();

        fn key(page: &u64) -> Key {
            Key::new(&page.to_le_bytes())
        }

        fn plan(&self, _: &u64) -> app::Plan {
            app::Plan::primary(3, 2)
        }

        fn handle(&mut self, records: &mut Records<'_>, page: u64) {
            let written = WRITTEN.fetch_add(1, Ordering::Relaxed);
            records.put_as(page.to_string(), &written);
        }
    }

    #[test]
    fn an_app_that_draws_from_elsewhere_is_noticed_and_the_event_is_named() {
        let campaign = Simulation::new(1).nodes(3).app(Leaky).workload(|draw| draw.below(3));
        let plan = campaign.plan(1);
        let difference = compare(&campaign.subject, &plan, &plan).unwrap_err();
        let (Some(one), Some(other)) = (&difference.one, &difference.other) else {
            panic!("{difference}");
        };
        assert_eq!(one.moment, other.moment);
        assert_ne!(one.hash, other.hash);
    }

    #[test]
    fn a_plan_with_another_step_in_it_is_another_one() {
        let campaign = sample::campaign();
        let (pages, plan) = (&campaign.subject, campaign.plan(3));
        assert_eq!(compare(pages, &plan, &plan), Ok(run::run(pages, &plan).hash));
        let mut other = plan.clone();
        let _ = other.calls.remove(5);
        let difference = compare(pages, &plan, &other).unwrap_err();
        assert!(difference.to_string().starts_with("seed 3 is not deterministic"));
        assert_ne!(difference.one, difference.other);
    }
}
