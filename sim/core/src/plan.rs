//! A plan: everything that a run is a function of.
//!
//! A swarm draws one plan from each seed, following *swarm testing* (Groce and others, 2012). In
//! each run most kinds of faults are off, and the probabilities of the others are drawn too. So
//! each kind is tested both alone and in many combinations.
//!
//! Client calls and faults are explicit lists. So a plan can be saved ([`crate::schedule`]),
//! edited, replayed exactly, and shrunk ([`crate::schedule::shrink`]).

mod churn;
mod draw;
mod evictions;
mod faults;
mod founding;
mod gone;
mod lasting;
pub mod losses;
mod reshaping;

pub use faults::Swarm;

use crate::subject::Subject;
pub use crate::subject::plan::{Patience, Plan, Planned};

impl<S: Subject> Plan<S> {
    /// The plan that a seed draws.
    #[must_use]
    pub fn draw(subject: &S, seed: u64, swarm: &Swarm) -> Self {
        draw::plan(subject, seed, swarm)
    }
}
