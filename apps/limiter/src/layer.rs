//! A layer for tower's services, such as an axum router.

use std::pin::Pin;
use std::task::{Context, Poll};

use http::{Request, Response, StatusCode};
use tower_layer::Layer;
use tower_service::Service;

use crate::decision::Ticket;
use crate::headers;
use crate::limiter::{Limiter, Target};

/// Counts each request as a hit, and answers 429 if that is refused. Responses get the headers `RateLimit` and
/// `RateLimit-Policy`.
///
/// A request waits for its turn in a leaky bucket. It keeps a slot until the head of its response is ready.
/// If the owners do not decide, the answer is 503. If its key is too long, it is 400.
#[derive(Clone, Debug)]
pub struct LimitLayer<F> {
    limiter: Limiter,
    target_of: F,
    fails_open: bool,
}

/// A service behind a [`LimitLayer`].
#[derive(Clone, Debug)]
pub struct Limited<S, F> {
    inner: S,
    layer: LimitLayer<F>,
}

impl<F> LimitLayer<F> {
    /// A layer that asks `target_of` for each request's key and limit. `None` lets a request pass.
    pub fn new(limiter: Limiter, target_of: F) -> Self {
        Self { limiter, target_of, fails_open: false }
    }

    /// Lets a request pass if the owners do not decide.
    #[must_use]
    pub fn failing_open(self) -> Self {
        Self { fails_open: true, ..self }
    }
}

impl<S, F: Clone> Layer<S> for LimitLayer<F> {
    type Service = Limited<S, F>;

    fn layer(&self, inner: S) -> Limited<S, F> {
        Limited { inner, layer: self.clone() }
    }
}

impl<S, F, In, Out> Service<Request<In>> for Limited<S, F>
where
    S: Service<Request<In>, Response = Response<Out>, Future: Send> + Clone + Send + 'static,
    F: Fn(&Request<In>) -> Option<Target>,
    In: Send + 'static,
    Out: Default,
{
    type Response = Response<Out>;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Out>, S::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<In>) -> Self::Future {
        let Some(target) = (self.layer.target_of)(&request) else {
            return Box::pin(self.inner.call(request));
        };
        // Only this instance is ready, and not its clones.
        let clone = self.inner.clone();
        let mut inner = std::mem::replace(&mut self.inner, clone);
        let (limiter, fails_open) = (self.layer.limiter.clone(), self.layer.fails_open);
        Box::pin(async move {
            let decision = match limiter.hit(&target, 1).await {
                Ok(decision) => decision,
                Err(peer_ring::Failure::TooLarge { .. }) => {
                    return Ok(empty(StatusCode::BAD_REQUEST));
                }
                Err(_) if fails_open => return inner.call(request).await,
                Err(_) => return Ok(empty(StatusCode::SERVICE_UNAVAILABLE)),
            };
            let _slot =
                decision.slot.map(|slot| HeldSlot { limiter, target: target.clone(), slot });
            if !decision.delay.is_zero() {
                tokio::time::sleep(decision.delay).await;
            }
            let mut response = match decision.is_admitted() {
                true => inner.call(request).await?,
                false => empty(StatusCode::TOO_MANY_REQUESTS),
            };
            headers::add(response.headers_mut(), &target, &decision);
            Ok(response)
        })
    }
}

fn empty<Out: Default>(status: StatusCode) -> Response<Out> {
    let mut response = Response::default();
    *response.status_mut() = status;
    response
}

/// Releases a slot when its request ends, in whatever way.
struct HeldSlot {
    limiter: Limiter,
    target: Target,
    slot: Ticket,
}

impl Drop for HeldSlot {
    fn drop(&mut self) {
        let (limiter, target, slot) = (self.limiter.clone(), self.target.clone(), self.slot);
        // After a failure the slot ends with its period.
        self.limiter
            .node()
            .spawn(move || async move { drop(limiter.release(&target, slot).await) });
    }
}
