//! The actor host: turns any actor into an actix actor.
//!
//! The host passes inputs and the time to the actor, and a [`NodePort`] performs the actor's
//! orders. A **turn** takes all that is in the mailbox, and the actor may [gather](Actor::gather) it.
//!
//! The host wakes the actor at its deadline. It checks the deadline on a timer and after every turn,
//! because a busy mailbox starves timers. For the same reason a long turn is cut short, and the actor
//! yields to the thread's other tasks. A panic in the actor stops the node, because the actor's
//! state is then unknown.

pub mod stall;
mod turns;

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use actix::fut::WrapFuture;
use actix::{AsyncContext, Context, Handler, Message};
use futures::channel::oneshot;
use peer_ring_core::actor::{Actor, Instant, Now, Outbox};
use peer_ring_core::panic::text_of;

use crate::clock::NodeClock;
use crate::flight::TurnObserver;
use crate::node::stop::{NodeFailure, Stopper};
use turns::Turns;

/// How long an actor may work before it yields. Links and client connections run on the same
/// thread, and a mailbox that is never empty would keep them from sending the actor's output.
const WORK_MAX: Duration = Duration::from_millis(5);

/// Performs an actor's orders and passes external calls to the actor.
pub trait NodePort<A: Actor>: Sized + 'static {
    /// An external request that expects an answer.
    type Call: Send + 'static;
    /// The actor's externally visible state.
    type Report: Send + 'static;

    /// The actor's name, for messages to operators.
    const NAME: &'static str;

    /// Performs one order. Immediate results go into `echo` and are handled next.
    fn perform(&mut self, now: Now, order: A::Out, echo: &mut Outbox<A::In>);

    /// Admits an external call that was queued for `waited`, and remembers where to reply. Returns
    /// `None` if the actor has nothing to do.
    fn admit(&mut self, now: Now, waited: Duration, call: Self::Call) -> Option<A::In>;

    /// Whether the port must see each input with its own orders.
    fn is_tapping(&self) -> bool {
        false
    }

    /// While it [taps](NodePort::is_tapping): sees an input before the actor does; `None` if the actor is woken.
    fn see_input(&mut self, _: Now, _: Option<&A::In>) {}

    /// While it taps: sees the orders of that input before they are performed.
    fn see_orders(&mut self, _: Now, _: &A, _: &Outbox<A::Out>) {}

    /// Called after every turn.
    fn look(&mut self, actor: &A);

    /// Builds a report on the actor.
    fn report(&self, actor: &A) -> Self::Report;

    /// The kind of an input, in a word or two, for messages to operators.
    fn kind(input: &A::In) -> &'static str;
}

/// An actor with its port, as an actix actor.
pub struct ActorHost<A: Actor, P: NodePort<A>> {
    actor: A,
    port: P,
    clock: NodeClock,
    stopper: Stopper,
    mailbox: usize,
    out: Outbox<A::Out>,
    echo: Outbox<A::In>,
    /// The earliest deadline since the timer last fired, also by the timer's clock.
    timer: Option<(Instant, tokio::time::Instant)>,
    /// When the turn in progress began.
    turn_since: Option<Instant>,
    witness: Option<Box<dyn TurnObserver<A>>>,
}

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

// Nothing in here is pinned: a host is moved like any value.
impl<A: Actor, P: NodePort<A>> Unpin for ActorHost<A, P> {}

impl<A, P> ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    /// Wraps `actor` in a host whose mailbox holds up to `mailbox` messages.
    pub fn new(actor: A, port: P, clock: NodeClock, stopper: Stopper, mailbox: usize) -> Self {
        let (out, echo) = (Outbox::new(), Outbox::new());
        let (timer, turn_since, witness) = (None, None, None);
        Self { actor, port, clock, stopper, mailbox, out, echo, timer, turn_since, witness }
    }

    /// Lets `witness` see every turn of the actor from now on.
    #[must_use]
    pub(crate) fn seen_by(mut self, witness: Option<Box<dyn TurnObserver<A>>>) -> Self {
        self.witness = witness;
        self
    }

    /// Lets `take` hand over the inputs of one message, in the turn in progress or in a new one.
    fn in_turn(
        &mut self,
        ctx: &mut Context<Self>,
        take: impl FnOnce(&mut Self, &mut Context<Self>, Now),
    ) {
        let now = self.clock.now();
        let since = *self.turn_since.get_or_insert(now.tick);
        take(self, ctx, now);
        if now.tick.since(since) >= WORK_MAX {
            self.end_turn(ctx);
            ctx.wait(tokio::task::yield_now().into_actor(self));
        }
    }

    fn end_turn(&mut self, ctx: &mut Context<Self>) {
        if self.turn_since.take().is_none() {
            return;
        }
        let released = catch_unwind(AssertUnwindSafe(|| self.actor.release(&mut self.out)));
        let now = self.clock.now();
        self.perform(now);
        self.check(ctx, released, "commands");
        self.drain_echo(ctx, now);
        self.finish(ctx, now);
    }

    /// Wakes the actor if its deadline has passed, and sets the timer for the next deadline.
    fn finish(&mut self, ctx: &mut Context<Self>, now: Now) {
        let mut deadline = self.actor.deadline();
        if deadline.is_some_and(|at| at <= now.tick) {
            self.begin(now, None);
            let woken = catch_unwind(AssertUnwindSafe(|| self.actor.wake(now, &mut self.out)));
            self.end(now, woken.is_err());
            self.perform(now);
            self.check(ctx, woken, "waking");
            self.drain_echo(ctx, now);
            deadline = self.actor.deadline();
        }
        self.port.look(&self.actor);
        if let Some(at) = deadline.filter(|at| self.timer.is_none_or(|(armed, _)| *at < armed)) {
            self.timer = Some((at, tokio::time::Instant::now() + at.since(now.tick)));
        }
    }

    fn step(&mut self, ctx: &mut Context<Self>, now: Now, input: A::In) {
        self.handle(ctx, now, input);
        self.drain_echo(ctx, now);
    }

    fn drain_echo(&mut self, ctx: &mut Context<Self>, now: Now) {
        while let Some(input) = self.echo.pop() {
            self.handle(ctx, now, input);
        }
    }

    fn handle(&mut self, ctx: &mut Context<Self>, now: Now, input: A::In) {
        let kind = P::kind(&input);
        self.begin(now, Some(&input));
        // A witness must see each input with its own outputs.
        let may_gather =
            self.turn_since.is_some() && self.witness.is_none() && !self.port.is_tapping();
        let handled = catch_unwind(AssertUnwindSafe(|| match may_gather {
            true => self.actor.gather(now, input, &mut self.out),
            false => self.actor.handle(now, input, &mut self.out),
        }));
        self.end(now, handled.is_err());
        self.perform(now);
        self.check(ctx, handled, kind);
    }

    fn begin(&mut self, now: Now, input: Option<&A::In>) {
        if let Some(witness) = &mut self.witness {
            witness.begin(now, input);
        }
        if self.port.is_tapping() {
            self.port.see_input(now, input);
        }
    }

    fn end(&mut self, now: Now, is_panicked: bool) {
        if self.port.is_tapping() && !is_panicked {
            self.port.see_orders(now, &self.actor, &self.out);
        }
        if let Some(witness) = &mut self.witness
            && !witness.end(&self.out, is_panicked)
        {
            self.witness = None;
        }
    }

    fn perform(&mut self, now: Now) {
        while let Some(order) = self.out.pop() {
            self.port.perform(now, order, &mut self.echo);
        }
    }

    fn check(
        &mut self,
        ctx: &mut Context<Self>,
        outcome: Result<(), Box<dyn Any + Send>>,
        input: &'static str,
    ) {
        if let Err(panic) = outcome {
            let message = text_of(panic.as_ref());
            self.stopper.fail(NodeFailure::Panicked { actor: P::NAME, input, message });
            actix::ActorContext::terminate(ctx);
        }
    }
}

impl<A, P> actix::Actor for ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.set_mailbox_capacity(self.mailbox);
        ctx.spawn(Turns::new());
        let now = self.clock.now();
        self.finish(ctx, now);
    }
}

impl<A, P> Handler<Inputs<A::In>> for ActorHost<A, P>
where
    A: Actor + 'static,
    A::In: Send,
    P: NodePort<A>,
{
    type Result = ();

    fn handle(&mut self, Inputs(inputs): Inputs<A::In>, ctx: &mut Self::Context) {
        self.in_turn(ctx, |host, ctx, now| {
            inputs.into_iter().for_each(|input| host.step(ctx, now, input));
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
        self.in_turn(ctx, |host, ctx, now| {
            let waited = since.elapsed();
            for call in calls {
                if let Some(input) = host.port.admit(now, waited, call) {
                    host.step(ctx, now, input);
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
            self.step(ctx, now, input);
            self.finish(ctx, now);
        }
    }
}

#[cfg(test)]
mod tests;
