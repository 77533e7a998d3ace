//! What a [connection](super) needs of the session that interprets its requests.

use std::pin::Pin;
use std::task::{Context, Poll};

use super::{CloseReason, Connection};
use crate::class::Outcome;
use crate::redis::state::SessionState;
use crate::resp::Effect;
use crate::resp::reply::Writer;
use crate::resp::request::Request;

/// Interprets one client's requests, and writes their replies in order. It does not touch the socket.
pub trait Session: Sized {
    /// A request that is awaited before the next one starts.
    type Work;
    /// A request that may wait for long.
    type Blocked;

    /// The most arguments of one request, whatever the limits allow.
    const ARGUMENTS_MAX: u32;

    fn state(&self) -> &SessionState;

    fn state_mut(&mut self) -> &mut SessionState;

    /// Reads the clocks and settings once for the whole turn.
    fn begin_turn(&mut self);

    /// Waits until a command in flight has an answer.
    fn poll_answers(&mut self, context: &mut Context<'_>) -> Poll<()>;

    /// Handles the answers that have arrived.
    fn take_answers(&mut self);

    /// The next effect that is due after those answers.
    fn next_effect(&mut self) -> Option<Effect> {
        None
    }

    /// The next effect that is left when the connection has ended, whether it is due or not.
    fn next_left_effect(&mut self) -> Option<Effect> {
        None
    }

    /// Begins a request.
    fn start(&mut self, request: Request) -> NextAction<Self::Work, Self::Blocked>;

    /// Submits the commands of the requests that have begun.
    fn flush(&mut self);

    /// Serves a request. Returns whether it was so slow that the replies so far are to be sent at once.
    fn perform(&mut self, work: Self::Work) -> impl Future<Output = bool>;

    /// Serves a request that may [wait](Connection::wait). Returns whether `stopping` has ended meanwhile.
    fn block(
        connection: &mut Connection<Self>,
        blocked: Self::Blocked,
        stopping: Pin<&mut impl Future<Output = ()>>,
    ) -> impl Future<Output = Result<bool, CloseReason>>;

    /// Writes an error that belongs to no command, after all other replies.
    fn write_last(&mut self, write: impl FnOnce(&mut Writer<'_>) -> Outcome);

    /// Whether there is room for another request.
    fn has_room(&self) -> bool;

    /// Whether every request has been answered.
    fn is_idle(&self) -> bool;

    /// The bytes of unsent replies.
    fn reply_bytes(&self) -> usize;

    /// The bytes that it holds for later requests.
    fn prepared_bytes(&self) -> usize;

    /// The bytes of the requests in flight.
    fn inflight_bytes(&self) -> usize {
        0
    }

    /// Whether the unsent replies exceed the client's limit.
    fn is_overfull(&self) -> bool;
}

/// What a connection must do after its session has started a request.
pub enum NextAction<Work, Blocked> {
    /// Continue with the next request.
    Go,
    /// Retry this request after some earlier requests have completed.
    Wait(Request),
    /// Pass this request, and those of the same command that follow it, to the modules' command with this index.
    Module(usize, Request),
    /// Pass this to [`Session::perform`].
    Perform(Work),
    /// Pass this to [`Session::block`].
    Block(Blocked),
    /// Close the connection after all output has been sent.
    Close,
    /// Close the connection immediately: the client speaks HTTP.
    HangUp,
}
