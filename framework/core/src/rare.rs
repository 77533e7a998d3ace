//! Rare branches: marked sites that a simulation should reach, and some that it may switch on.
//!
//! Bugs survive longest in code that runs once in a million commands. Each such branch of an actor
//! has a [`Mark`], and a simulation counts the marks it reaches. A mark that no run reaches
//! indicates a missing fault, size or workload. Some branches are legal at any time, such as
//! rejecting a command for overload. A simulation may force these at random, like FoundationDB's
//! *buggify*, to exercise their consequences early and often.
//!
//! Without the feature `simulation` all of this compiles to nothing. With it, counts and chances
//! are thread-local, since a simulated cluster is one thread. A simulator calls `choose` and `take`
//! before each run, and `take` after it.

#[cfg(feature = "simulation")]
mod counted;
mod marks;

#[cfg(feature = "simulation")]
pub use counted::{Chances, choose, take, times};
pub use marks::Mark;

/// Counts that this branch is taken.
#[inline]
pub fn reached(mark: Mark) {
    #[cfg(feature = "simulation")]
    counted::count(mark);
    #[cfg(not(feature = "simulation"))]
    let _ = mark;
}

/// Whether the simulation forces this branch. If so, the branch is counted.
#[inline]
#[must_use]
pub fn switched_on(mark: Mark) -> bool {
    #[cfg(feature = "simulation")]
    return counted::decide(mark);
    #[cfg(not(feature = "simulation"))]
    {
        let _ = mark;
        false
    }
}
