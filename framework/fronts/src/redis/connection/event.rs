//! What a connection waits for between its turns.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::time::Sleep;

use super::socket::{SocketEvent, poll_socket};
use super::{Connection, ConnectionPhase, Session};

/// An event that a connection waits for.
pub(super) enum ConnectionEvent {
    Answers,
    Socket(SocketEvent),
    Pushes,
    Watch,
    Stop,
}

impl<S: Session> Connection<S> {
    /// Waits for the next event. Those that come first here take precedence.
    #[inline]
    pub(super) fn poll_event(
        &mut self,
        watch: Pin<&mut Sleep>,
        stopping: Option<Pin<&mut impl Future<Output = ()>>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<ConnectionEvent>> {
        if self.session.poll_answers(context).is_ready() {
            return Poll::Ready(Ok(ConnectionEvent::Answers));
        }
        let has_output = self.has_output();
        let input = self.wants_input().then_some(&mut self.input);
        if let Poll::Ready(event) = poll_socket(&mut self.stream, input, has_output, context) {
            return Poll::Ready(event.map(ConnectionEvent::Socket));
        }
        if self.is_watched() && watch.poll(context).is_ready() {
            return Poll::Ready(Ok(ConnectionEvent::Watch));
        }
        if stopping.is_some_and(|stopping| stopping.poll(context).is_ready()) {
            return Poll::Ready(Ok(ConnectionEvent::Stop));
        }
        if self.phase != ConnectionPhase::Open {
            return Poll::Pending;
        }
        let has_room = self.session.is_idle() && self.session.state().has_room_for_pushes();
        let pushes = self.session.state_mut().poll_pushes(context, has_room);
        pushes.map(|()| Ok(ConnectionEvent::Pushes))
    }
}
