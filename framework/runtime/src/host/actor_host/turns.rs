//! Ends a host's turns, and runs its one timer.

use std::pin::Pin;
use std::task::{self, Poll, ready};
use std::time::Duration;

use actix::{ActorContext, ActorFuture, Context};
use peer_ring_core::actor::Actor;
use tokio::time::{Sleep, sleep};

use crate::host::actor_host::{ActorHost, NodePort};

/// A future that lasts as long as its host. A context polls its futures whenever its mailbox has become empty, so this
/// one needs no wake-up to end a turn.
pub(super) struct Turns(Pin<Box<Sleep>>);

impl Turns {
    pub fn new() -> Self {
        Self(Box::pin(sleep(Duration::ZERO)))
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
        host.end_turn(ctx);
        // An actor that has panicked is not woken.
        while let Some((_, at)) = host.timer.filter(|_| ctx.state().alive()) {
            if self.0.deadline() != at {
                self.0.as_mut().reset(at);
            }
            ready!(self.0.as_mut().poll(task));
            host.timer = None;
            let now = host.clock.now();
            host.finish(ctx, now);
        }
        // A host without a deadline ends with its last address.
        if ctx.connected() { Poll::Pending } else { Poll::Ready(()) }
    }
}
