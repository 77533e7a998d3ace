//! The actor host: turns any actor into an actix actor.
//!
//! The host passes inputs and the time to the actor, and a [`NodePort`] performs the actor's
//! orders. A **turn** takes all that is in the mailbox and in the host's [feeds](Feed), and the actor may [gather](Actor::gather) it.
//!
//! The host wakes the actor at its deadline. It checks the deadline on a timer and after every turn,
//! because a busy mailbox starves timers. For the same reason a long turn is cut short, and the actor
//! yields to the thread's other tasks. Under load, the mailbox and the feeds get equal time.
//! A panic in the actor stops the node, because the actor's
//! state is then unknown.

mod feeds;
mod mailbox;
pub mod stall;
mod turns;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use actix::fut::{ActorFutureExt, WrapFuture};
use actix::{ActorContext, AsyncContext, Context};
use peer_ring_core::actor::{Actor, Instant, Now, Outbox};
use peer_ring_core::panic::text_of;

use crate::clock::NodeClock;
use crate::flight::TurnObserver;
use crate::node::stop::{NodeFailure, Stopper};
use feeds::Feeds;
pub use feeds::{Feed, FeedState};
pub use mailbox::{Adjust, Attach, Calls, Inputs, Inspect, Look};
use turns::Turns;

/// How long an actor may work for its mailbox, or for its feeds, before it yields. Client connections run on the same
/// thread, and inputs that never end would keep them from sending the actor's output.
const WORK_MAX: Duration = Duration::from_millis(5);

/// After work that has held the thread for so long, all who have waited for it go first. A hedge may bring the same work again.
const HELD_MAX: Duration = Duration::from_millis(50);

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
    fn look(&mut self, now: Now, actor: &A);

    /// When it wants to [look](NodePort::look) again, even without an input.
    fn deadline(&self) -> Option<Instant> {
        None
    }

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
    feeds: Feeds<A::In>,
    /// The buffer for a feed's inputs.
    fed: Vec<A::In>,
    /// The earliest deadline since the timer last fired.
    timer: Option<Instant>,
    turn: Option<Turn>,
    /// What the actor has been given last, in case it panics.
    input_kind: &'static str,
    witness: Option<Box<dyn TurnObserver<A>>>,
}

/// The turn in progress.
#[derive(Clone, Copy)]
struct Turn {
    began: Instant,
    /// The time of its latest inputs.
    latest: Now,
}

// Nothing in here is pinned: a host is moved like any value.
impl<A: Actor, P: NodePort<A>> Unpin for ActorHost<A, P> {}

impl<A, P> ActorHost<A, P>
where
    A: Actor + 'static,
    P: NodePort<A>,
{
    /// Wraps `actor` in a host whose mailbox holds up to `mailbox` messages.
    pub fn new(actor: A, port: P, clock: NodeClock, stopper: Stopper, mailbox: usize) -> Self {
        Self {
            actor,
            port,
            clock,
            stopper,
            mailbox,
            out: Outbox::new(),
            echo: Outbox::new(),
            feeds: Feeds::new(),
            fed: Vec::new(),
            timer: None,
            turn: None,
            input_kind: "its start",
            witness: None,
        }
    }

    /// Lets `witness` see every turn of the actor from now on.
    #[must_use]
    pub(crate) fn seen_by(mut self, witness: Option<Box<dyn TurnObserver<A>>>) -> Self {
        self.witness = witness;
        self
    }

    /// Lets `take` hand over the inputs of one message.
    fn take_mail(&mut self, ctx: &mut Context<Self>, take: impl FnOnce(&mut Self, Now)) {
        let Turn { began, latest: now } = self.continue_turn();
        self.guarded(ctx, |host| take(host, now));
        if self.has_held_thread(now.tick) {
            self.end_turn(ctx);
            ctx.wait(rest().into_actor(self).map(|(), host, ctx| host.turn_to_feeds(ctx)));
        } else if now.tick.since(began) >= WORK_MAX {
            self.turn_to_feeds(ctx);
        }
    }

    /// Otherwise they are read only when the mailbox is empty.
    fn turn_to_feeds(&mut self, ctx: &mut Context<Self>) {
        self.read_feeds(ctx);
        self.pause(ctx);
    }

    /// Takes the inputs of the feeds that were woken. Returns `false` if time ran out before they did.
    fn read_feeds(&mut self, ctx: &mut Context<Self>) -> bool {
        let mut began = None;
        while ctx.state().alive() && self.feeds.poll_next(&mut self.fed) {
            let (now, mut fed) = (self.continue_turn().latest, std::mem::take(&mut self.fed));
            self.guarded(ctx, |host| fed.drain(..).for_each(|input| host.step(now, input)));
            self.fed = fed;
            if now.tick.since(*began.get_or_insert(now.tick)) >= WORK_MAX
                || self.feeds.are_woken() && self.has_held_thread(now.tick)
            {
                return false;
            }
        }
        true
    }

    /// Reads the clock for more inputs, in the turn in progress or in a new one.
    fn continue_turn(&mut self) -> Turn {
        let latest = self.clock.now();
        let began = self.turn.map_or(latest.tick, |turn| turn.began);
        *self.turn.insert(Turn { began, latest })
    }

    /// Ends the turn, and lets the thread's other tasks run.
    fn pause(&mut self, ctx: &mut Context<Self>) {
        self.end_turn(ctx);
        ctx.wait(tokio::task::yield_now().into_actor(self));
    }

    #[inline]
    fn has_held_thread(&self, since: Instant) -> bool {
        self.clock.tick().since(since) >= HELD_MAX
    }

    fn rest(&mut self, ctx: &mut Context<Self>) {
        ctx.wait(rest().into_actor(self));
    }

    fn end_turn(&mut self, ctx: &mut Context<Self>) {
        let Some(turn) = self.turn.take() else { return };
        self.input_kind = "commands";
        let mut has_held_thread = false;
        self.guarded(ctx, |host| {
            host.actor.release(&mut host.out);
            let now = host.clock.now_after(turn.latest);
            host.perform(now);
            has_held_thread = host.finish(now) || now.tick.since(turn.latest.tick) >= HELD_MAX;
        });
        if has_held_thread {
            self.rest(ctx);
        }
    }

    /// Wakes the actor if its deadline has passed, and sets the timer for the next deadline. Returns whether the actor has
    /// held the thread for long.
    fn finish(&mut self, now: Now) -> bool {
        let (mut deadline, mut has_held_thread) = (self.actor.deadline(), false);
        if deadline.is_some_and(|at| at <= now.tick) {
            self.input_kind = "waking";
            self.call_watched(now, None);
            self.perform(now);
            (deadline, has_held_thread) = (self.actor.deadline(), self.has_held_thread(now.tick));
        }
        self.port.look(now, &self.actor);
        self.timer = earlier(self.timer, earlier(deadline, self.port.deadline()));
        has_held_thread
    }

    #[inline(always)]
    fn step(&mut self, now: Now, input: A::In) {
        self.call(now, input);
        self.perform(now);
    }

    #[inline(always)]
    fn call(&mut self, now: Now, input: A::In) {
        self.input_kind = P::kind(&input);
        // A witness must see each input with its own outputs.
        match self.turn.is_some() && self.witness.is_none() && !self.port.is_tapping() {
            true => self.actor.gather(now, input, &mut self.out),
            false => self.call_watched(now, Some(input)),
        }
    }

    /// Lets the actor handle `input` at once, or wakes it, before the eyes of the witness and the tap.
    #[inline(never)]
    fn call_watched(&mut self, now: Now, input: Option<A::In>) {
        if let Some(witness) = &mut self.witness {
            witness.begin(now, input.as_ref());
        }
        if self.port.is_tapping() {
            self.port.see_input(now, input.as_ref());
        }
        let outcome = catch_unwind(AssertUnwindSafe(|| match input {
            Some(input) => self.actor.handle(now, input, &mut self.out),
            None => self.actor.wake(now, &mut self.out),
        }));
        if self.port.is_tapping() && outcome.is_ok() {
            self.port.see_orders(now, &self.actor, &self.out);
        }
        if let Some(witness) = &mut self.witness
            && !witness.end(&self.out, outcome.is_err())
        {
            self.witness = None;
        }
        outcome.unwrap_or_else(|panic| resume_unwind(panic));
    }

    /// Performs the actor's orders, and gives it their immediate results.
    #[inline(always)]
    fn perform(&mut self, now: Now) {
        if !self.out.is_empty() {
            self.perform_all(now);
        }
    }

    fn perform_all(&mut self, now: Now) {
        loop {
            while let Some(order) = self.out.pop() {
                self.port.perform(now, order, &mut self.echo);
            }
            let Some(input) = self.echo.pop() else { return };
            self.call(now, input);
        }
    }

    /// Runs `work`, and stops the node if it panics.
    #[inline]
    fn guarded(&mut self, ctx: &mut Context<Self>, work: impl FnOnce(&mut Self)) {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| work(self))) {
            let (input, message) = (self.input_kind, text_of(panic.as_ref()));
            self.stopper.fail(NodeFailure::Panicked { actor: P::NAME, input, message });
            (self.turn, self.timer) = (None, None);
            ctx.terminate();
        }
    }
}

/// Ends after the tasks whose sockets are ready have run. A yield alone would end with the host's next wake-up.
async fn rest() {
    // The runtime fires a timer only after it has polled the sockets.
    tokio::time::sleep(Duration::ZERO).await;
    tokio::task::yield_now().await;
}

fn earlier(one: Option<Instant>, other: Option<Instant>) -> Option<Instant> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one.min(other)),
        (one, other) => one.or(other),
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
        self.guarded(ctx, |host| _ = host.finish(now));
    }
}

#[cfg(test)]
mod tests;
