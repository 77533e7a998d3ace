//! Checkers: one claim per file, each with a control test that shows the checker can fail.
//!
//! A checker knows nothing about faults or the system's internals. It takes what clients saw, or
//! what nodes store, and decides whether a guarantee holds. These checkers apply to every app. An
//! app's own claims are checked by its [`Subject`](crate::subject::Subject).
//!
//! | the claim | |
//! |---|---|
//! | [`convergence`] | replicas hold the same in the end |
//! | [`collected`] | no tombstone that is due is left in the end |
//! | [`overdue`] | a forwarded command starts within its timeout or not at all |
//! | [`dropped`] | no record or hint is dropped before every owner holds it |
//! | [`strays`] | in the end records are stored only on their owners |
//! | [`ring`] | one ring per epoch, no node goes back, and every partition owned by distinct nodes |
//! | [`votes`] | a voter keeps its promises, and persists a vote before sending it |
//! | [`proposals`] | a node proposes only what changes something, and what its peers' statuses support |
//! | [`sealed`] | no write is stamped under a layout until a majority of owners have known it |
//! | [`registers`] | a slot has one batch, and no acceptor of changes forgets or invents a decision |
//! | [`recovering`] | a recovering replica gives no answer that a lost record could contradict |
//! | [`liveness`] | a healed cluster works again |
//! | [`orders`] | nodes go on without others by an operator's order where that is needed, and only there |
//! | [`links`] | a hello for another node ends no link, and a peer without a link is down |
//! | [`prompt`] | a command ends soon while a quorum is available, even if other nodes are silent |
//! | [`idle`] | a cluster without faults or requests is idle |
//! | [`moves`] | a change copies no more than it must, and evicts no more members than may be lost |
//! | [`shape`] | a switch follows a pause that all members knew, and moves no record; each record lies in its partition |
//! | [`resources`] | nothing leaks, and nothing grows without bound |
//! | [`linearizable`] | registers behave as if there were one copy of each |

pub mod collected;
pub mod convergence;
pub mod dropped;
pub(crate) mod fences;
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
pub mod registers;
pub mod resources;
pub mod ring;
pub mod sealed;
pub mod shape;
pub mod strays;
pub mod votes;

/// A broken guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The class of the violation.
    pub class: Class,
    /// The checker that found it.
    pub checker: &'static str,
    /// What the checker observed.
    pub text: String,
}

/// Classes of violations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// A node panicked.
    Crash,
    /// A wrong result was sent or stored.
    Correctness,
    /// Something did not happen in time.
    Liveness,
}

impl Violation {
    /// A correctness violation.
    #[must_use]
    pub fn new(checker: &'static str, text: String) -> Self {
        Self { class: Class::Correctness, checker, text }
    }

    /// A liveness violation.
    #[must_use]
    pub fn of_liveness(checker: &'static str, text: String) -> Self {
        Self { class: Class::Liveness, checker, text }
    }

    /// Whether both violations have the same checker and class.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        self.class == other.class && self.checker == other.checker
    }
}

impl Class {
    /// All variants.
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
