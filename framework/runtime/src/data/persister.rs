//! Persists votes off the actors' threads, because a disk can be slow or fail.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use peer_ring_core::reconfiguration::paxos;

use crate::lock::lock;

/// The delay before a failed write is retried. It doubles up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Takes the state to persist from the control actor without blocking it.
///
/// The slot holds only the newest state. Each state replaces the previous one, so if several are
/// waiting for a slow disk, only the last needs to be written.
#[derive(Default)]
pub(crate) struct Slot {
    content: Mutex<SlotState>,
    changed: Condvar,
    /// The error of the last write. `None` if it succeeded.
    trouble: Mutex<Option<String>>,
}

#[derive(Default)]
struct SlotState {
    newest: Option<(u64, paxos::State)>,
    is_over: bool,
}

impl Slot {
    /// Queues `state` to be persisted under `number`.
    pub fn put(&self, number: u64, state: paxos::State) {
        self.content().newest = Some((number, state));
        self.changed.notify_one();
    }

    /// Why votes cannot be persisted, and so are not cast. `None` if no failure is known.
    pub fn trouble(&self) -> Option<String> {
        lock(&self.trouble).clone()
    }

    fn note(&self, trouble: Option<String>) {
        *lock(&self.trouble) = trouble;
    }

    fn end(&self) {
        self.content().is_over = true;
        self.changed.notify_one();
    }

    fn content(&self) -> MutexGuard<'_, SlotState> {
        lock(&self.content)
    }

    /// Waits for the newest state. Returns `None` once the slot is closed and empty.
    fn take(&self) -> Option<(u64, paxos::State)> {
        let mut content = self.content();
        loop {
            if let Some(newest) = content.newest.take() {
                return Some(newest);
            }
            if content.is_over {
                return None;
            }
            content = self.changed.wait(content).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Waits before a retry. Returns the newest state, or else `failed`; `None` if the slot is
    /// closed.
    fn after(&self, pause: Duration, failed: (u64, paxos::State)) -> Option<(u64, paxos::State)> {
        let quiet = |content: &mut SlotState| !content.is_over;
        let waited = self.changed.wait_timeout_while(self.content(), pause, quiet);
        let (mut content, _) = waited.unwrap_or_else(PoisonError::into_inner);
        if content.is_over {
            return None;
        }
        Some(content.newest.take().unwrap_or(failed))
    }
}

/// A thread that persists the states put into a slot.
pub(crate) struct Persister {
    slot: Arc<Slot>,
    thread: Option<JoinHandle<()>>,
}

impl Persister {
    /// Persists the states from `slot` with `write`, in order, and calls `kept` with the number of
    /// each. A failed write is retried forever, unless a newer state replaces it.
    pub fn start<E: std::fmt::Display>(
        slot: Arc<Slot>,
        mut write: impl FnMut(&paxos::State) -> Result<(), E> + Send + 'static,
        kept: impl Fn(u64) + Send + 'static,
    ) -> std::io::Result<Self> {
        let source = Arc::clone(&slot);
        let keep = move || {
            let mut pause = PAUSE_MIN;
            let mut next = source.take();
            while let Some((number, state)) = next {
                next = match write(&state) {
                    Ok(()) => {
                        pause = PAUSE_MIN;
                        source.note(None);
                        kept(number);
                        source.take()
                    }
                    Err(error) => {
                        source.note(Some(error.to_string()));
                        tracing::error!(%error, again_in = ?pause, "cannot persist votes, so this node does not vote");
                        let again = source.after(pause, (number, state));
                        pause = (pause * 2).min(PAUSE_MAX);
                        again
                    }
                };
            }
        };
        let thread = thread::Builder::new().name("persister".to_owned()).spawn(keep)?;
        Ok(Self { slot, thread: Some(thread) })
    }
}

impl Drop for Persister {
    /// Stops the thread after its pending write succeeds or fails.
    fn drop(&mut self) {
        self.slot.end();
        if let Some(thread) = self.thread.take() {
            // A thread that panicked persists nothing, and so confirms nothing.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, channel};

    use peer_ring_core::id::Seat;
    use peer_ring_core::reconfiguration::paxos::{Ballot, State};

    use super::*;

    fn promise(round: u64) -> State {
        State { promised: Ballot { round, seat: Seat(1) }, ..State::default() }
    }

    /// Returns a persister that writes with `disk`, and a receiver of the persisted numbers.
    fn persister(
        disk: impl FnMut(&State) -> Result<(), &'static str> + Send + 'static,
    ) -> (Persister, Receiver<u64>) {
        let (kept, numbers) = channel();
        let persister = Persister::start(Arc::default(), disk, move |number| {
            // The test may be over.
            let _ = kept.send(number);
        });
        (persister.unwrap(), numbers)
    }

    const SOON: Duration = Duration::from_secs(5);

    #[test]
    fn what_is_kept_is_confirmed_in_order() {
        let (persister, kept) = persister(|_| Ok(()));
        for number in 1..=3 {
            persister.slot.put(number, promise(number));
            assert_eq!(kept.recv_timeout(SOON), Ok(number));
        }
    }

    #[test]
    fn nothing_is_confirmed_while_the_disk_is_full_and_the_newest_as_soon_as_it_is_not() {
        let (free, has_room) = channel();
        let mut is_full = true;
        let (written, rounds) = channel();
        let (persister, kept) = persister(move |state| {
            is_full = is_full && has_room.try_recv().is_err();
            written.send((state.promised.round, is_full)).map_err(|_| "the test is over")?;
            if is_full { Err("no space left on device") } else { Ok(()) }
        });
        persister.slot.put(1, promise(1));
        assert_eq!(rounds.recv_timeout(SOON), Ok((1, true)));
        persister.slot.put(2, promise(2));
        assert_eq!(rounds.recv_timeout(SOON), Ok((2, true)), "the newer one takes its place");
        assert!(kept.try_recv().is_err());
        assert_eq!(persister.slot.trouble().as_deref(), Some("no space left on device"));
        free.send(()).unwrap();
        assert_eq!(kept.recv_timeout(SOON), Ok(2));
        assert_eq!(persister.slot.trouble(), None);
    }

    #[test]
    fn a_persister_that_ends_keeps_what_it_was_given_and_does_not_wait_for_a_dead_disk() {
        let (written, rounds) = channel();
        let (ending, _kept) = persister(move |state: &State| {
            written.send(state.promised.round).map_err(|_| "the test is over")
        });
        ending.slot.put(7, promise(7));
        drop(ending);
        assert_eq!(rounds.try_recv(), Ok(7));
        let (ending, kept) = persister(|_| Err("input/output error"));
        ending.slot.put(1, promise(1));
        drop(ending);
        assert!(kept.try_recv().is_err());
    }
}
