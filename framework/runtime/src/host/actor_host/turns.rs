//! Reads a host's feeds, ends its turns, and runs its one timer.

use std::pin::{Pin, pin};
use std::task::{self, Poll, ready};
use std::time::Duration;

use actix::{ActorContext, ActorFuture, Context};
use peer_ring_core::actor::{Actor, Instant};
use tokio::task::coop::unconstrained;
use tokio::time::{Sleep, sleep};

use crate::host::actor_host::{ActorHost, NodePort};

/// A future that lasts as long as its host. A context polls its futures whenever its mailbox has become empty, so this
/// one needs no wake-up to end a turn.
pub(super) struct Turns {
    sleep: Pin<Box<Sleep>>,
    /// The deadline at which `sleep` wakes the host's task.
    armed: Option<Instant>,
}

impl Turns {
    pub fn new() -> Self {
        Self { sleep: Box::pin(sleep(Duration::ZERO)), armed: None }
    }
}

impl<A: Actor + 'static, P: NodePort<A>> ActorFuture<ActorHost<A, P>> for Turns {
    type Output = ();

    fn poll(
        mut self: Pin<&mut Self>,
        host: &mut ActorHost<A, P>,
        ctx: &mut Context<ActorHost<A, P>>,
        task: &mut task::Context<'_>,
    ) -> Poll<()> {
        host.feeds.wake_with(task.waker());
        if !host.read_feeds(ctx) {
            host.pause(ctx);
        }
        host.end_turn(ctx);
        // An actor that has panicked is not woken.
        while let Some(at) = host.timer.filter(|_| ctx.state().alive()) {
            if self.armed.replace(at) != Some(at) {
                self.sleep.as_mut().reset(host.clock.instant_of(at));
            } else if !self.sleep.is_elapsed() {
                return Poll::Pending;
            }
            // A poll that the task's budget has cut short would leave no waker.
            ready!(pin!(unconstrained(self.sleep.as_mut())).poll(task));
            (host.timer, self.armed) = (None, None);
            let now = host.clock.now();
            let mut has_held_thread = false;
            host.guarded(ctx, |host| has_held_thread = host.finish(now));
            if has_held_thread {
                host.rest(ctx);
            }
        }
        // A host without a deadline ends with its last address.
        if ctx.connected() { Poll::Pending } else { Poll::Ready(()) }
    }
}
