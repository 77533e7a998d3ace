//! The store's guarantees, one per file, each with a control test that shows its checker can fail.
//!
//! | the claim | of the clients' history |
//! |---|---|
//! | [`lost_write`] | no read shows what an acknowledged write has replaced |
//! | [`resurrection`] | no read shows what an acknowledged delete has removed |
//! | [`session`] | a client misses nothing that it has read or written itself |
//! | [`late`] | no write is begun after its client was told that its time is over |
//! | [`revived`] | what timed out replaces nothing that was acknowledged after that |
//! | [`expired`] | nothing is served after it has expired |
//! | [`counted`] | every hit of a counter is counted once, and no count falls |
//! | [`appended`] | every append stands once, in one place |
//! | [`replaced`] | no two changes replace the value of one change |
//! | [`once`] | a clocked write takes effect once |
//! | [`existed`] | a delete at a majority says whether there was a value, unless another write is in flight or in doubt |
//! | [`causal`] | a causal session has its four guarantees, and a majority serves it |
//! | [`siblings`] | siblings go only when they are replaced, do not come back, and do not pile up |
//! | [`register`] | every key behaves like one register, where that is promised |
//!
//! | the claim | of the nodes |
//! |---|---|
//! | [`durable`] | what is acknowledged or shown is held by as many replicas as had to answer |
//! | [`kept`] | what was acknowledged stays where every quorum meets it |
//! | [`alike`] | owners that hold one version of an agreed key hold one value |
//! | [`retired`] | a sibling is retired only when every owner has its successor |
//! | [`hinted`] | a sloppy write has `w` copies, and reaches the owners if one of them lasts |

pub mod alike;
pub mod appended;
pub mod causal;
pub mod counted;
pub mod durable;
pub mod existed;
pub mod expired;
pub mod hinted;
pub mod kept;
pub mod late;
pub mod lost_write;
mod newest;
pub mod once;
pub mod register;
pub mod replaced;
pub mod resurrection;
pub mod retired;
pub mod revived;
#[cfg(test)]
mod sample;
pub mod session;
pub mod siblings;
#[cfg(test)]
mod speed;

use peer_ring_sim_core::check::Violation;

use crate::history::History;
use crate::{Promise, Settings};

/// Runs every history checker in turn.
///
/// # Errors
/// The first violation.
pub fn history(history: &History, settings: &Settings) -> Result<(), Violation> {
    match settings.promise {
        Promise::LastWriteWins => last_write_wins(history, settings),
        // A mixed change keeps the version of what it replaces, so versions give no order.
        Promise::Mixed => {
            lost_write::check(history).and_then(|()| expired::check(history))?;
            replaced::check(history)
        }
        Promise::Clocked => {
            last_write_wins(history, settings)?;
            once::check(history).and_then(|()| register::check(history))
        }
        Promise::Linearizable | Promise::Agreed => {
            last_write_wins(history, settings).and_then(|()| register::check(history))
        }
        // Their checkers read the calls themselves.
        Promise::Causal | Promise::Siblings => Ok(()),
        Promise::Sloppy => late::check(history).and_then(|()| expired::check(history)),
        Promise::Cache => last_write_wins(&history.without_misses(), settings),
    }
}

fn last_write_wins(history: &History, settings: &Settings) -> Result<(), Violation> {
    lost_write::check(history)?;
    resurrection::check(history)?;
    // Read quorums must intersect, or a read may see a value that the next read misses.
    if 2 * settings.r > settings.n {
        session::check(history)?;
    }
    late::check(history)?;
    if 2 * settings.w > settings.n {
        revived::check(history)?;
    }
    expired::check(history)
}
