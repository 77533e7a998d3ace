//! The messages that a host takes.

use actix::{Handler, Message};
use futures::channel::oneshot;
use peer_ring_core::actor::Actor;

use crate::host::actor_host::{ActorHost, Feed, NodePort};

/// Inputs for the actor, handled in one turn.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Inputs<T: Send + 'static>(pub Vec<T>);

/// External calls, handled in one turn.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Calls<T: Send + 'static> {
    /// The calls, in order.
    pub calls: Vec<T>,
    /// When the calls were queued.
    since: tokio::time::Instant,
}

impl<T: Send + 'static> Calls<T> {
    /// Stamps `calls` as queued now.
    pub fn new(calls: Vec<T>) -> Self {
        Self { calls, since: tokio::time::Instant::now() }
    }
}

/// Asks for the port's report.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Inspect<T: Send + 'static>(pub oneshot::Sender<T>);

/// Runs a closure with read access to the actor.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Look<A: 'static>(pub Box<dyn FnOnce(&A) + Send>);

/// Changes the port and passes the resulting input to the actor.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Adjust<P: 'static, T: 'static>(pub PortChange<P, T>);

/// A change to a port, which may return an input for the actor.
pub type PortChange<P, T> = Box<dyn FnOnce(&mut P) -> Option<T> + Send>;

/// Makes the host poll a feed from now on, until the feed ends.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Attach<T: 'static>(pub Box<dyn Feed<T>>);

impl<A, P> Handler<Inputs<A::In>> for ActorHost<A, P>
where
    A: Actor + 'static,
    A::In: Send,
    P: NodePort<A>,
{
    type Result = ();

    fn handle(&mut self, Inputs(inputs): Inputs<A::In>, ctx: &mut Self::Context) {
        self.take_mail(ctx, |host, now| {
            inputs.into_iter().for_each(|input| host.step(now, input));
        });
    }
}

impl<A, P> Handler<Calls<P::Call>> for ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    type Result = ();

    fn handle(&mut self, Calls { calls, since }: Calls<P::Call>, ctx: &mut Self::Context) {
        self.take_mail(ctx, |host, now| {
            let waited = now.tick.since(host.clock.tick_at(since));
            for call in calls {
                if let Some(input) = host.port.admit(now, waited, call) {
                    host.step(now, input);
                }
            }
        });
    }
}

impl<A, P> Handler<Inspect<P::Report>> for ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    type Result = ();

    fn handle(&mut self, Inspect(reply): Inspect<P::Report>, ctx: &mut Self::Context) {
        self.end_turn(ctx);
        // The caller may be gone.
        let _ = reply.send(self.port.report(&self.actor));
    }
}

impl<A, P> Handler<Look<A>> for ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    type Result = ();

    fn handle(&mut self, Look(show): Look<A>, ctx: &mut Self::Context) {
        self.end_turn(ctx);
        show(&self.actor);
    }
}

impl<A, P> Handler<Adjust<P, A::In>> for ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    type Result = ();

    fn handle(&mut self, Adjust(change): Adjust<P, A::In>, ctx: &mut Self::Context) {
        self.end_turn(ctx);
        if let Some(input) = change(&mut self.port) {
            let now = self.clock.now();
            self.guarded(ctx, |host| {
                host.step(now, input);
                host.finish(now);
            });
        }
    }
}

impl<A, P> Handler<Attach<A::In>> for ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    type Result = ();

    fn handle(&mut self, Attach(feed): Attach<A::In>, _: &mut Self::Context) {
        self.feeds.add(feed);
    }
}
