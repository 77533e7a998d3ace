//! No late write: a write never starts after its client has received a timeout.
//!
//! A write that timed out has an unknown outcome, but it must start before the timeout or not at
//! all. Otherwise it could get a later stamp than the client's subsequent writes and replace them.
//! The stamp of a value read shows when its write started.

use std::time::Duration;

use crate::check::newest::version;
use crate::history::History;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::Names;

/// The name of this checker.
pub const NAME: &str = "late write";

/// The tolerated error in one node's estimate of another's monotonic clock.
const SLACK: Duration = Duration::from_millis(200);

/// Checks that no read returns a value whose write started after its timeout.
///
/// # Errors
/// The first read that does.
pub fn check(history: &History) -> Result<(), Violation> {
    let given_up = history.given_up();
    history.operations().iter().try_for_each(|read| {
        let (Some(done), Some(shown)) = (read.done(), version(read)) else {
            return Ok(());
        };
        match done.found.and_then(|value| given_up.get(&value)) {
            Some((last, write)) if shown.stamp.wall() > last.after(SLACK) => {
                let names = Names::simulated();
                let [begun, over] = [shown.stamp.wall(), *last].map(|wall| names.time(wall));
                let text = format!(
                    "a read showed what was begun at {begun}, after it had timed out at {over}\n  \
                     {write}\n  {read}"
                );
                Err(Violation::new(NAME, text))
            }
            Some(_) | None => Ok(()),
        }
    })
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;

    use super::*;
    use crate::check::sample::{done, put, unknown, verdict};
    use crate::history::{Call, Operation};

    #[test]
    fn a_write_that_is_begun_after_it_timed_out_is_reported() {
        let history = |begun_ms: u64, given_up| {
            let write = Operation { given_up, ..unknown(1, put(1)) };
            verdict(check, vec![write, done((2, 3), Call::Get, Some(1), begun_ms << 16)])
        };
        assert_eq!(history(1_200, Some(Wall(1_000))), Ok(()));
        assert!(history(1_201, Some(Wall(1_000))).unwrap_err().contains("it had timed out at "));
        assert_eq!(history(1_201, None), Ok(()), "it may still be under way");
    }
}
