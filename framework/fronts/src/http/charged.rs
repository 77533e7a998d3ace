//! Takes the bodies of all routes from the node's [buffers](peer_ring_core::buffers).

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use peer_ring::Failure;
use peer_ring_core::buffers::{Budget, COUNTED_BYTES_MIN, Claim, NoRoom, Share};

use super::HttpError;

/// Runs a request. Its body counts from when it is read until the response begins, and that until it is sent.
///
/// # Errors
/// `overloaded`, whatever the route has made of a body that was cut off for want of room.
pub(super) async fn run(
    buffers: &Arc<Budget>,
    request: Request,
    route: impl AsyncFnOnce(Request) -> Result<Response, HttpError>,
) -> Result<Response, HttpError> {
    let is_safe = request.method().is_safe();
    let room = (!is_small(request.body())).then(|| Arc::new(Mutex::new(Ok(buffers.share()))));
    let request = match room.clone() {
        Some(room) => request.map(|body| Body::new(Incoming { body, room, bytes: 0 })),
        None => request,
    };
    let response = route(request).await;
    if room.is_some_and(|it| it.lock().unwrap_or_else(PoisonError::into_inner).is_err()) {
        return Err(Failure::Overloaded.into());
    }
    let response = response?;
    if is_small(response.body()) {
        return Ok(response);
    }
    let bytes = usize::try_from(response.body().size_hint().lower()).unwrap_or(usize::MAX);
    // Of any other request, a client learns from the broken response that the outcome is unknown.
    if is_safe && buffers.share().resize(bytes, Claim::Output).is_err() {
        return Err(Failure::Overloaded.into());
    }
    Ok(response.map(|body| Body::new(Outgoing { body, buffers: Arc::clone(buffers) })))
}

fn is_small(body: &Body) -> bool {
    body.size_hint().upper().is_some_and(|bytes| bytes < COUNTED_BYTES_MIN as u64)
}

type Polled = Poll<Option<Result<Frame<Bytes>, axum::Error>>>;

struct Incoming {
    body: Body,
    room: Arc<Mutex<Result<Share, NoRoom>>>,
    /// Those read so far.
    bytes: usize,
}

impl Incoming {
    /// Takes room for what was read and for what is declared, so that two large bodies do not each get half.
    fn reserve(&self) -> Result<(), axum::Error> {
        let declared = usize::try_from(self.body.size_hint().lower()).unwrap_or(usize::MAX);
        let mut room = self.room.lock().unwrap_or_else(PoisonError::into_inner);
        let resize =
            |share: &mut Share| share.resize(self.bytes.saturating_add(declared), Claim::Request);
        if room.as_mut().is_ok_and(|share| resize(share).is_ok()) {
            return Ok(());
        }
        *room = Err(NoRoom);
        Err(axum::Error::new(Failure::Overloaded))
    }
}

impl HttpBody for Incoming {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled {
        self.reserve()?;
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        let data = frame.iter().flatten().filter_map(Frame::data_ref);
        self.bytes += data.map(Bytes::len).sum::<usize>();
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

struct Outgoing {
    body: Body,
    buffers: Arc<Budget>,
}

impl HttpBody for Outgoing {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled {
        let mut frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        let data = frame.iter_mut().flatten().find_map(Frame::data_mut);
        if let Some(data) = data.filter(|it| it.len() >= COUNTED_BYTES_MIN) {
            let bytes = data.len();
            let held = self.buffers.hold(data, bytes, Claim::Output);
            held.map_err(|NoRoom| axum::Error::new(Failure::Overloaded))?;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::time::Duration;

    use axum::response::IntoResponse;
    use futures::stream;

    use super::*;
    use crate::http::read_body;

    const MIB: usize = 1 << 20;

    fn buffers() -> Arc<Budget> {
        let buffers = Arc::<Budget>::default();
        buffers.set_limit(MIB);
        buffers
    }

    #[actix_rt::test]
    async fn a_body_counts_while_its_route_runs_and_one_too_many_is_refused_for_any_route() {
        let buffers = buffers();
        let chunks = |count| stream::iter((0..count).map(|_| io::Result::Ok(vec![0; MIB / 4])));
        let bodies = [Body::from(vec![0; MIB]), Body::from_stream(chunks(4))];
        let too_many = [Body::from(vec![0; MIB + 1]), Body::from_stream(chunks(5))];
        let too_large = Body::from(vec![0; 3 * MIB]);
        let mut found = Vec::new();
        for body in bodies.into_iter().chain(too_many).chain([too_large]) {
            let route = async |request: Request| {
                read_body(request.into_body(), 2 * MIB, Duration::MAX).await?;
                assert_eq!(buffers.used(), MIB);
                Ok(().into_response())
            };
            found.push(run(&buffers, Request::new(body), route).await.err().map(|it| it.code));
        }
        assert_eq!(found, [None, None, Some("overloaded"), Some("overloaded"), Some("too_large")]);
        assert_eq!(buffers.used(), 0);
    }

    #[actix_rt::test]
    async fn a_response_counts_until_it_is_sent() {
        let buffers = buffers();
        let get =
            || run(&buffers, Request::default(), async |_| Ok(vec![0; MIB + 1].into_response()));
        let unsent = axum::body::to_bytes(get().await.unwrap().into_body(), usize::MAX).await;
        assert_eq!(get().await.unwrap_err().code, "overloaded");
        drop(unsent);
        assert!(get().await.is_ok());
    }
}
