//! No revived write: a write that timed out never replaces a write acknowledged afterwards.
//!
//! The timed-out write may still take effect. But its stamp was chosen before the client got the
//! timeout, so an acknowledged write with a later stamp wins, even across ring changes. An owner
//! that hung and still uses the old ring acknowledges nothing once others write under the new ring.
//! [`super::lost_write`] always allows writes with an unknown outcome, so it misses this case.

use peer_ring_sim_core::check::Violation;

use crate::check::newest::version;
use crate::history::{History, Operation};

/// The name of this checker.
pub const NAME: &str = "revived write";

/// Checks that no read returns a write that timed out before a write with a later stamp was
/// acknowledged.
///
/// # Errors
/// The first read that does.
pub fn check(history: &History) -> Result<(), Violation> {
    let given_up = history.given_up();
    history.operations().iter().try_for_each(|read| {
        let (Some(done), Some(shown)) = (read.done(), version(read)) else {
            return Ok(());
        };
        let Some((last, revived)) = done.found.and_then(|value| given_up.get(&value)) else {
            return Ok(());
        };
        let comes_between = |write: &&Operation| {
            write.key == read.key
                && write.call.writes()
                && write.done().is_some_and(|it| it.returned.event < read.invoked.event)
                && version(write)
                    .is_some_and(|it| it.stamp > shown.stamp && it.stamp.wall() > *last)
        };
        match history.operations().iter().find(comes_between) {
            None => Ok(()),
            Some(lost) => {
                let text = format!(
                    "a read showed what had timed out before a later write was acknowledged\n  \
                     {revived}\n  {lost}\n  {read}"
                );
                Err(Violation::new(NAME, text))
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;

    use super::*;
    use crate::check::sample::{done, put, unknown, verdict};
    use crate::history::Call;

    #[test]
    fn a_write_that_replaces_what_was_acknowledged_after_it_timed_out_is_reported() {
        let history = |acknowledged_ms: u64, given_up| {
            let write = Operation { given_up, ..unknown(1, put(1)) };
            let later = done((2, 3), put(2), None, acknowledged_ms << 16);
            verdict(check, vec![write, later, done((4, 5), Call::Get, Some(1), 900 << 16)])
        };
        let text = history(1_001, Some(Wall(1_000))).unwrap_err();
        assert!(text.contains("had timed out before a later write"), "{text}");
        assert_eq!(history(1_000, Some(Wall(1_000))), Ok(()), "they may have overlapped");
        assert_eq!(history(1_001, None), Ok(()), "it may still be under way");
    }
}
