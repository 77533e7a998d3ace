//! Checkers: one claim a file, each with a control that shows that it can fail.
//!
//! A checker knows nothing of faults and nothing of how the system works. It is given what clients
//! saw, or what lies on the nodes, and says whether that is what was promised. These hold for every
//! app; an app's own claims are checked by its [`Subject`](crate::subject::Subject).
//!
//! | the claim | |
//! |---|---|
//! | [`convergence`] | replicas hold the same in the end |
//! | [`dropped`] | nothing is dropped before every owner holds it |
//! | [`strays`] | in the end records lie on their owners and nowhere else |
//! | [`ring`] | one ring per epoch, no node goes back, and every partition owned by distinct nodes |
//! | [`votes`] | a voter takes no promise back, and says nothing that is not on its disk |
//! | [`proposals`] | a node proposes only what changes something, and what its peers' statuses support |
//! | [`sealed`] | no write is stamped under a layout that most owners have never known |
//! | [`recovering`] | a recovering replica counts for nothing that a lost record could contradict |
//! | [`liveness`] | what was healed works again |
//! | [`orders`] | nodes go on without others by an operator's order where that is needed, and only there |
//! | [`links`] | a hello for another node ends no link, and a peer without a link is down |
//! | [`prompt`] | a command ends soon while a quorum is there, whoever else is silent |
//! | [`idle`] | who has nothing to do does nothing |
//! | [`moves`] | a change copies no more than it must, and leaves out no more than may be lost |
//! | [`resources`] | nothing is kept for ever, and nothing grows without bound |
//! | [`linearizable`] | registers behave as if there were one copy of each |
//!
//! These wait for the feature that they are a claim about, and have their names already:
//!
//! | the claim | waits for |
//! |---|---|
//! | `ledger`: every hint and every debt is paid in the end | hinted handoff |
//! | `rate limit`: no more is let through than was stated | the rate limiter |
//! | `queue`: at least once, and in order where that is promised | the queue |

pub mod convergence;
pub mod dropped;
pub mod idle;
pub mod linearizable;
pub mod links;
pub mod liveness;
pub mod moves;
pub mod orders;
pub mod overdue;
pub mod prompt;
pub mod proposals;
mod records;
pub mod recovering;
pub mod resources;
pub mod ring;
pub mod sealed;
pub mod strays;
pub mod votes;

/// A promise that was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Of what sort.
    pub class: Class,
    /// Which checker says so.
    pub checker: &'static str,
    /// What it saw.
    pub text: String,
}

/// Sorts of broken promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// A node panicked.
    Crash,
    /// Something wrong was said or kept.
    Correctness,
    /// Something did not happen in time.
    Liveness,
}

impl Violation {
    /// Something wrong was said or kept.
    #[must_use]
    pub fn new(checker: &'static str, text: String) -> Self {
        Self { class: Class::Correctness, checker, text }
    }

    /// Something did not happen in time.
    #[must_use]
    pub fn of_liveness(checker: &'static str, text: String) -> Self {
        Self { class: Class::Liveness, checker, text }
    }

    /// Whether the same checker says that a promise of the same sort was broken.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        self.class == other.class && self.checker == other.checker
    }
}

impl Class {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Crash, Self::Correctness, Self::Liveness];

    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::Correctness => "correctness",
            Self::Liveness => "liveness",
        }
    }
}
