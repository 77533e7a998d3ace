//! Which of a sliding window's two records a command runs at.
//!
//! A limit up to [`LOG_MAX`] names one record, and a higher limit another, with different owners. A window begins in the record
//! that its limit names, and stays there under any limit until it is empty. So an empty record holds a command back, and its
//! caller looks at the other. Nothing is copied, so nothing can be counted twice or be forgotten.
//!
//! Both are in use only if limits of both kinds have begun an empty window at once, or if a node of 81d00dc took part. Each
//! limit then keeps to the record that it names.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Instant;

use crate::app::{Action, Answer, Command, Settlement};
use crate::limit::{Algorithm, LOG_MAX, Limit};

/// The most windows that [`Moved`] knows.
const MOVED_MAX: usize = 1_024;
/// It knows one for so long at most.
const KNOWN_FOR: Duration = Duration::from_secs(4);

/// What a caller has sent for a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// The command, with its guard.
    First,
    /// A look at the other record. The command itself would run at an owner that ignores guards.
    Look,
    /// The command, to that record. It keeps its guard, since only the record that its limit names may begin a window.
    Second,
    /// The command without a guard, to the record that its limit names.
    Last,
}

/// The busy windows that were found in the record which their limit does not name. Their commands try that one first.
pub(crate) struct Moved {
    hashes: Box<[AtomicU64]>,
    hasher: RandomState,
}

/// Keeps a sliding window's command from running on an empty record, and turns it to the other if the window `has_moved`.
pub(crate) fn guard(command: &mut Command, has_moved: impl FnOnce(&[u8]) -> bool) {
    let Some((limit, action)) = command.actions.first() else { return };
    if limit.algorithm == Algorithm::SlidingWindow && *action != Action::Reset {
        command.actions.insert(0, (limit.clone(), Action::Settle(vec![Settlement::UNLESS_EMPTY])));
        if has_moved(&command.budget) {
            command.budget = other(&command.budget);
        }
    }
}

/// The reset of the record that `limit` does not name.
pub(crate) fn other_reset(budget: &[u8], limit: &Limit) -> Command {
    let count = LOG_MAX + u64::from(limit.has_log());
    Command::new(other(budget), Limit { count, burst: count, ..limit.clone() }, Action::Reset)
}

/// The name of the other record.
pub(crate) fn other(budget: &[u8]) -> Bytes {
    let mut name = budget.to_vec();
    name[0] ^= b'l' ^ b'w';
    name.into()
}

/// Whether it goes to the record that its limit names.
fn is_at_own(command: &Command) -> bool {
    command.budget[0].eq_ignore_ascii_case(&b'l') == command.actions[0].0.has_log()
}

impl Step {
    /// What follows the `answers` to what was `sent` for the `first` command. `None` if they are that command's.
    pub fn next(
        self,
        first: &Command,
        sent: &Command,
        answers: &[Answer],
    ) -> Option<(Command, Self)> {
        match (self, answers) {
            (Self::First, []) if first.is_guarded() => {
                let guard = &first.actions[0];
                // A shadow's hit has a shorter timeout.
                let actions =
                    [guard.clone(), (guard.0.clone(), Action::hit(0))].into_iter().collect();
                Some((Command { budget: other(&sent.budget), actions }, Self::Look))
            }
            (Self::Look, [guard, ..]) if guard.decision.is_over => {
                Some((Command { budget: sent.budget.clone(), ..first.clone() }, Self::Second))
            }
            (Self::Look, _) | (Self::Second, []) => {
                let mut last = first.clone();
                last.actions[0].1 = Action::Settle(Vec::new());
                if !is_at_own(first) {
                    last.budget = other(&first.budget);
                }
                Some((last, Self::Last))
            }
            (Self::First | Self::Second | Self::Last, _) => None,
        }
    }
}

impl Default for Moved {
    fn default() -> Self {
        Self { hashes: (0..MOVED_MAX).map(|_| 0.into()).collect(), hasher: RandomState::new() }
    }
}

impl Moved {
    /// Whether the window with this name was lately found in its other record.
    pub fn has(&self, budget: &[u8], now: Instant) -> bool {
        let (place, hash) = self.place_of(budget, now);
        place.load(Ordering::Relaxed) == hash
    }

    /// Notes where a search has ended.
    pub fn note(&self, ran: &Command, now: Instant) {
        if is_at_own(ran) {
            let (place, hash) = self.place_of(&ran.budget, now);
            _ = place.compare_exchange(hash, 0, Ordering::Relaxed, Ordering::Relaxed);
        } else {
            let (place, hash) = self.place_of(&other(&ran.budget), now);
            place.store(hash, Ordering::Relaxed);
        }
    }

    fn place_of(&self, budget: &[u8], now: Instant) -> (&AtomicU64, u64) {
        let hash = self.hasher.hash_one((budget, now.0 / KNOWN_FOR.as_nanos() as u64));
        (&self.hashes[hash as usize % MOVED_MAX], hash)
    }
}

#[cfg(test)]
mod tests;
