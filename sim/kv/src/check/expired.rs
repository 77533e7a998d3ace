//! Nothing is served after it has expired.
//!
//! A replica drops a value when its own wall clock reaches the expiry time. Clocks are skewed,
//! drift and jump, so the checker goes by the slowest clock. A read may return a value unless every
//! clock was past its expiry for the whole duration of the read.

use std::collections::BTreeMap;

use peer_ring_core::actor::Wall;

use crate::history::{Call, History, Operation};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::Names;

/// The name of this checker.
pub const NAME: &str = "expired";

/// Checks that no read returns a value that has expired on every clock.
///
/// # Errors
/// The first read that does.
pub fn check(history: &History) -> Result<(), Violation> {
    let mut lives: BTreeMap<(u32, u64), Life<'_>> = BTreeMap::new();
    for operation in history.operations() {
        match operation.call {
            Call::Put { value, .. } => {
                lives.entry((operation.key, value)).or_default().write = Some(operation);
            }
            Call::Touch { value, .. } if operation.may_have_happened() => {
                lives.entry((operation.key, value)).or_default().touches.push(operation);
            }
            Call::Get | Call::Delete | Call::Touch { .. } | Call::Miss => {}
        }
    }
    history.operations().iter().filter(|it| it.call == Call::Get).try_for_each(|read| {
        let found = read.done().and_then(|done| Some((done.earliest_wall, done.found?)));
        let Some((earliest, value)) = found else {
            return Ok(());
        };
        let life = lives.get(&(read.key, value));
        match life.and_then(|life| life.end(read)) {
            Some((expires, by)) if expires <= earliest => {
                let names = Names::simulated();
                let [expires, earliest] = [expires, earliest].map(|wall| names.time(wall));
                let text = format!(
                    "a read showed what expires at {expires} when no clock was before {earliest}\n  \
                     {by}\n  {read}"
                );
                Err(Violation::new(NAME, text))
            }
            Some(_) | None => Ok(()),
        }
    })
}

/// The operations that set one value's expiry.
#[derive(Default)]
struct Life<'a> {
    write: Option<&'a Operation>,
    touches: Vec<&'a Operation>,
}

impl<'a> Life<'a> {
    /// The expiry that applies to `read`, and the operation that set it; `None` if the value may
    /// never expire.
    ///
    /// The last expiry acknowledged before the read applies. An expiry set concurrently with that
    /// one, or later, may apply instead, so the result is the latest of them.
    fn end(&self, read: &Operation) -> Option<(Wall, &'a Operation)> {
        let write = self.write?;
        let shown = read.done()?.version;
        // A touch that runs as a change may give the value a new version.
        let is_renewed = write.done().is_none_or(|done| done.version != shown);
        let is_of_it = |it: &&Operation| {
            is_renewed || matches!(it.call, Call::Touch { version, .. } if version == shown)
        };
        let said = || std::iter::once(write).chain(self.touches.iter().copied().filter(is_of_it));
        let is_before = |it: &&Operation| returned(it).is_some_and(|at| at < read.invoked.event);
        // If the write was still in flight, it is unknown which of its versions was touched.
        let is_settled = self
            .touches
            .iter()
            .all(|touch| returned(write).is_some_and(|written| written < touch.invoked.event));
        let last = said()
            .filter(is_before)
            .filter(|_| is_settled && !is_renewed)
            .max_by_key(|it| it.invoked);
        let since = last.map_or(0, |last| last.invoked.event);
        let counts = said().filter(|it| returned(it).is_none_or(|returned| returned >= since));
        let ends = counts.map(|it| Some((it.call.expires()?, it)));
        ends.collect::<Option<Vec<_>>>()?.into_iter().max_by_key(|(expires, _)| *expires)
    }
}

fn returned(operation: &Operation) -> Option<u64> {
    operation.done().map(|done| done.returned.event)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{done, put, put_until, unknown, verdict, version};

    #[test]
    fn a_value_that_every_clock_says_has_expired_is_reported() {
        let shown = |invoked| {
            let read = done((invoked, invoked + 9), Call::Get, Some(1), 1);
            verdict(check, vec![done((1, 2), put_until(1, 50), None, 1), read])
        };
        assert_eq!(shown(49), Ok(()));
        let at = Names::simulated().time(Wall(50));
        let text = format!("expires at {at} when no clock was before {at}");
        assert!(shown(50).unwrap_err().contains(&text));
    }

    #[test]
    fn a_value_whose_write_nobody_knows_of_expires_all_the_same() {
        let read = done((90, 91), Call::Get, Some(1), 1);
        assert!(verdict(check, vec![unknown(1, put_until(1, 50)), read]).is_err());
    }

    #[test]
    fn the_last_word_about_an_expiry_counts() {
        let touch = |expires| Call::Touch { value: 1, version: version(1), expires };
        let shown = |touches: &[Operation]| {
            let write = done((1, 2), put_until(1, 50), None, 1);
            let read = done((70, 71), Call::Get, Some(1), 1);
            verdict(check, [&[write][..], touches, &[read]].concat())
        };
        let persisted = done((3, 4), touch(None), None, 0);
        let shortened = done((5, 6), touch(Some(Wall(60))), None, 0);
        assert_eq!(shown(std::slice::from_ref(&persisted)), Ok(()));
        assert!(shown(&[persisted.clone(), shortened]).is_err());
        let at_once = done((4, 6), touch(Some(Wall(60))), None, 0);
        assert_eq!(shown(&[persisted, at_once]), Ok(()), "either may have come last");
        assert!(shown(&[unknown(3, touch(Some(Wall(70))))]).is_err());
        assert_eq!(shown(&[unknown(3, touch(None))]), Ok(()));
    }

    #[test]
    fn what_lives_for_ever_and_what_is_not_shown_is_not_reported() {
        let for_ever = [done((1, 2), put(1), None, 1), done((90, 91), Call::Get, Some(1), 1)];
        assert_eq!(verdict(check, for_ever.into()), Ok(()));
        let gone = [done((1, 2), put_until(1, 5), None, 1), done((90, 91), Call::Get, None, 0)];
        assert_eq!(verdict(check, gone.into()), Ok(()));
    }
}
