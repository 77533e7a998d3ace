//! A call that takes several requests to its node, as a front makes them for one command of a client.

use bytes::Bytes;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::reconfiguration::policy::Order;

use crate::subject::Asking;

/// One call in flight. It makes one request at a time, and ends with its node.
pub trait Dialogue<R> {
    /// Takes the answer to the last request. The first turn has none, nor has one after a pause.
    fn turn(&mut self, answer: Option<&Result<Bytes, Failure>>, asking: Asking<'_, R>) -> Turn<R>;
}

/// What a [`Dialogue`] does next.
#[derive(Debug)]
#[non_exhaustive]
pub enum Turn<R> {
    /// It makes this request.
    Ask(Ask),
    /// It gives this order to its node, if any, and goes on after a pause.
    Pause(Option<Order>),
    /// The call has succeeded.
    Done(R),
    /// The call had no effect, and never will.
    Failed(Failure),
    /// The call has failed, and may have an effect.
    InDoubt,
}
