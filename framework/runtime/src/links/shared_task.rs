//! A task that any thread may run in its place. That saves a wake-up, and often a change of threads.

use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::task::JoinHandle;

use crate::lock::lock;

/// Whoever polls the work uses the task's waker, so the task goes on with what had to wait.
#[derive(Default)]
pub struct SharedTask(Mutex<State>);

#[derive(Default)]
struct State {
    /// `None` once it is done.
    work: Option<BoxFuture<'static, ()>>,
    /// `None` until the task has begun.
    waker: Option<Waker>,
}

impl SharedTask {
    /// Starts the task. Others should hold only weak references, so that an abort drops the work.
    pub fn spawn(self: Arc<Self>, work: BoxFuture<'static, ()>) -> JoinHandle<()> {
        lock(&self.0).work = Some(work);
        tokio::spawn(poll_fn(move |context| {
            let State { work, waker } = &mut *lock(&self.0);
            let waker = waker.insert(context.waker().clone());
            poll(work, waker)
        }))
    }

    /// Runs the work until it has to wait. Returns `false` if another thread runs it, or the task has not begun.
    pub fn run_here(&self) -> bool {
        let Ok(mut state) = self.0.try_lock() else { return false };
        let State { work, waker: Some(waker) } = &mut *state else { return false };
        if poll(work, waker).is_ready() {
            waker.wake_by_ref();
        }
        true
    }
}

fn poll(work: &mut Option<BoxFuture<'static, ()>>, waker: &Waker) -> Poll<()> {
    work.take_if(|work| work.poll_unpin(&mut Context::from_waker(waker)).is_ready());
    if work.is_some() { Poll::Pending } else { Poll::Ready(()) }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;
    use tokio::task::yield_now;

    use super::*;

    #[tokio::test]
    async fn the_task_goes_on_where_another_had_to_wait() {
        let ((first, begun), (second, ended)) = (oneshot::channel(), oneshot::channel::<()>());
        let (task, (done, mut is_done)) = (Arc::<SharedTask>::default(), oneshot::channel());
        let work = async move {
            done.send(begun.await.unwrap()).unwrap();
            ended.await.unwrap();
        };
        let handle = Arc::clone(&task).spawn(work.boxed());
        yield_now().await;
        first.send(7).unwrap();
        assert!(task.run_here());
        assert_eq!(is_done.try_recv(), Ok(7));
        yield_now().await;
        second.send(()).unwrap();
        handle.await.unwrap();
    }
}
