//! Feeds: sources of inputs that a host polls itself, so that an input takes no task and no mailbox on its way.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, Wake, Waker};

use crate::lock::lock;

/// A source of inputs.
pub trait Feed<T>: Send {
    /// Adds a bounded share of what has arrived to `inputs`, whatever it returns.
    fn poll_inputs(&mut self, context: &mut Context<'_>, inputs: &mut Vec<T>) -> Poll<FeedState>;
}

/// Why a feed has returned without waiting.
pub enum FeedState {
    /// It may have more, after the other feeds.
    HasMore,
    /// It has ended, and is dropped.
    Ended,
}

/// The feeds of one host. Each has its own waker, so the idle ones cost nothing.
pub(super) struct Feeds<T> {
    slots: Vec<Option<Slot<T>>>,
    woken: Arc<Woken>,
}

struct Slot<T> {
    feed: Box<dyn Feed<T>>,
    signal: Arc<Signal>,
    waker: Waker,
}

/// The slots to poll, in order.
#[derive(Default)]
struct Woken {
    slots: Mutex<VecDeque<usize>>,
    host: OnceLock<Waker>,
}

/// The waker of one feed.
struct Signal {
    slot: usize,
    is_queued: AtomicBool,
    woken: Arc<Woken>,
}

impl<T> Feeds<T> {
    pub fn new() -> Self {
        Self { slots: Vec::new(), woken: Arc::default() }
    }

    /// Names the host's task. A host stays in one task, so the first waker is enough.
    #[inline]
    pub fn wake_with(&self, host: &Waker) {
        self.woken.host.get_or_init(|| host.clone());
    }

    pub fn add(&mut self, feed: Box<dyn Feed<T>>) {
        let slot = self.slots.iter().position(Option::is_none).unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        let woken = Arc::clone(&self.woken);
        let signal = Arc::new(Signal { slot, is_queued: false.into(), woken });
        signal.enqueue();
        self.slots[slot] = Some(Slot { feed, waker: Arc::clone(&signal).into(), signal });
    }

    #[inline]
    pub fn are_woken(&self) -> bool {
        !lock(&self.woken.slots).is_empty()
    }

    /// Polls the feed that was woken first. Returns `false` if there is none.
    #[inline]
    pub fn poll_next(&mut self, inputs: &mut Vec<T>) -> bool {
        let Some(slot) = lock(&self.woken.slots).pop_front() else { return false };
        let Some(Slot { feed, signal, waker }) = &mut self.slots[slot] else { return true };
        signal.is_queued.swap(false, Ordering::AcqRel);
        let poll = || feed.poll_inputs(&mut Context::from_waker(waker), inputs);
        // A panic ends only the feed, as it would a task: the actor's state is still known.
        match catch_unwind(AssertUnwindSafe(poll)) {
            Ok(Poll::Pending) => {}
            Ok(Poll::Ready(FeedState::HasMore)) => signal.enqueue(),
            Ok(Poll::Ready(FeedState::Ended)) | Err(_) => self.slots[slot] = None,
        }
        true
    }
}

impl Signal {
    fn enqueue(&self) {
        if !self.is_queued.swap(true, Ordering::AcqRel) {
            lock(&self.woken.slots).push_back(self.slot);
        }
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.enqueue();
        if let Some(host) = self.woken.host.get() {
            host.wake_by_ref();
        }
    }
}
