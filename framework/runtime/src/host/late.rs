//! Actors that have an address before they are created.

use std::sync::mpsc;

use actix::{Actor, Addr, AsyncContext as _, Context};
use actix_rt::ArbiterHandle;
use futures::channel::oneshot;

/// Starts an actor on `arbiter` once it arrives through the returned sender. Earlier messages wait
/// in its mailbox.
pub(crate) fn start_late<A>(arbiter: &ArbiterHandle) -> (oneshot::Sender<A>, Addr<A>)
where
    A: Actor<Context = Context<A>> + Send,
{
    let ((actor, comes), (sender, address)) = (oneshot::channel(), mpsc::channel());
    arbiter.spawn_fn(move || {
        let context = Context::new();
        let _ = sender.send(context.address());
        actix_rt::spawn(async move {
            // If the actor never arrives, its node was abandoned.
            if let Ok(actor) = comes.await {
                context.run(actor);
            }
        });
    });
    (actor, address.recv().expect("the arbiter has just been started"))
}
