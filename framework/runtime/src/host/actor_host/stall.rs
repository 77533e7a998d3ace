//! Pauses an actor in tests.

use actix::fut::WrapFuture;
use actix::{AsyncContext, Context, Handler, Message};
use futures::channel::oneshot;
use peer_ring_core::actor::Actor;

use crate::host::actor_host::{ActorHost, NodePort};

/// Pauses the actor, with all its inputs and timers, until the sender is dropped.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Stall(pub oneshot::Receiver<()>);

impl<A, P> Handler<Stall> for ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    type Result = ();

    fn handle(&mut self, Stall(end): Stall, ctx: &mut Context<Self>) {
        self.end_turn(ctx);
        let stalled = async move {
            // Nothing is ever sent. Dropping the sender ends the wait.
            let _ = end.await;
        };
        ctx.wait(stalled.into_actor(self));
    }
}
