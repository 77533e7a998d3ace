//! A future that is seldom ready, and costs next to nothing while it waits.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

/// Polls its future only when that has asked for it, however often its task wakes for others.
pub(super) struct Rare<F> {
    future: F,
    /// What the future was last given as its waker.
    signal: Option<Arc<Signal>>,
}

struct Signal {
    is_set: AtomicBool,
    task: Waker,
}

impl<F> Rare<F> {
    pub(super) fn new(future: F) -> Self {
        Self { future, signal: None }
    }
}

impl<F: Future + Unpin> Future for Rare<F> {
    type Output = F::Output;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let task = context.waker();
        if let Some(signal) = &self.signal
            && !signal.is_set.load(Ordering::Acquire)
            && signal.task.will_wake(task)
        {
            return Poll::Pending;
        }
        let signal = Arc::new(Signal { is_set: AtomicBool::new(false), task: task.clone() });
        let waker = Waker::from(Arc::clone(self.signal.insert(signal)));
        Pin::new(&mut self.future).poll(&mut Context::from_waker(&waker))
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.is_set.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::poll_fn;

    use super::*;

    #[test]
    fn it_is_polled_again_only_when_it_has_woken_its_task() {
        let task = Arc::new(Signal { is_set: AtomicBool::new(false), task: Waker::noop().clone() });
        let (waker, given) = (Waker::from(Arc::clone(&task)), RefCell::new(Vec::new()));
        let mut rare = Rare::new(poll_fn(|context| {
            given.borrow_mut().push(context.waker().clone());
            Poll::<()>::Pending
        }));
        let mut polls = |waker| {
            _ = Pin::new(&mut rare).poll(&mut Context::from_waker(waker));
            given.borrow().len()
        };
        assert_eq!([polls(&waker), polls(&waker)], [1, 1]);
        given.borrow()[0].wake_by_ref();
        assert!(task.is_set.load(Ordering::Acquire));
        assert_eq!([polls(&waker), polls(&waker)], [2, 2]);
        assert_eq!(polls(Waker::noop()), 3, "another task must be woken in its turn");
    }
}
