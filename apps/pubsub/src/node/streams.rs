//! A subscription and a watch, as streams.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use futures::Stream;
use thiserror::Error;

use super::{Shared, Signal};
use crate::hub::{Hub, SubscriberId};
use crate::message::{Delivery, Filter, Refusal};
use crate::watch::{Watch, WatchError, WatchEvent};

/// A subscriber takes so much at once.
const TAKE_BYTES_MAX: usize = 128 << 10;

/// The messages of some topics. Dropping it ends its subscriptions.
///
/// The stream ends after an error, and when the node stops.
pub struct Subscription {
    pub(crate) shared: Arc<Shared>,
    pub(crate) id: SubscriberId,
    pub(crate) signal: Arc<Signal>,
    pub(crate) taken: VecDeque<Delivery>,
    has_ended: bool,
}

/// A subscriber was too far behind. It has lost its subscriptions, and the messages that waited for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the subscriber is too slow; see pubsub.subscriber_bytes_max")]
pub struct TooSlow;

/// The events of a watch. Dropping it ends the watch.
///
/// The stream ends after an error, and when the node stops. A reader that is slow loses nothing while the
/// history reaches back to its cursor.
pub struct Watching {
    shared: Arc<Shared>,
    id: SubscriberId,
    signal: Arc<Signal>,
    pub(super) first: Option<WatchEvent>,
    has_ended: bool,
}

impl Subscription {
    pub(crate) fn new(shared: &Arc<Shared>) -> Self {
        let (id, signal) = shared.hub.call(|state, _| {
            let id = state.service.add_subscriber();
            (id, state.callers.signal_of(id))
        });
        Self { shared: Arc::clone(shared), id, signal, taken: VecDeque::new(), has_ended: false }
    }

    /// Adds subscriptions, as [`PubSub::subscribe`](super::PubSub::subscribe) does.
    ///
    /// # Errors
    /// One exceeds a limit. Those before it are made.
    pub async fn subscribe(
        &mut self,
        filters: impl IntoIterator<Item = Filter>,
    ) -> Result<(), Refusal> {
        let filters: Vec<_> = filters.into_iter().collect();
        self.shared.hub.call(|state, _| {
            filters.iter().try_for_each(|it| state.service.subscribe(self.id, it))
        })?;
        self.shared.sync().await;
        Ok(())
    }

    /// From now on, the stream also yields a [gap](Delivery::is_gap) wherever messages may be missing.
    pub fn report_gaps(&mut self) {
        self.shared.hub.lock().service.report_gaps(self.id);
    }

    /// Ends one subscription. The stream yields no further message for it.
    pub fn unsubscribe(&mut self, filter: &Filter) {
        self.shared.hub.call(|state, _| state.service.unsubscribe(self.id, filter));
        self.taken.retain(|delivery| !delivery.is_for(filter));
    }

    /// Moves some waiting messages to `taken`.
    pub(crate) fn take(&mut self) {
        let hub = &mut self.shared.hub.lock().service;
        take(hub, self.id, &self.signal, TAKE_BYTES_MAX, &mut self.taken);
    }

    /// Moves all of them.
    #[cfg(feature = "fronts")]
    pub(crate) fn take_all(&mut self, hub: &mut Hub) {
        take(hub, self.id, &self.signal, usize::MAX, &mut self.taken);
    }
}

fn take(
    hub: &mut Hub,
    id: SubscriberId,
    signal: &Signal,
    bytes_max: usize,
    into: &mut VecDeque<Delivery>,
) {
    signal.is_ready.store(hub.take(id, bytes_max, into), Ordering::Release);
}

impl Stream for Subscription {
    type Item = Result<Delivery, TooSlow>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if this.taken.is_empty() {
            this.signal.waker.register(context.waker());
            if this.signal.is_ready.load(Ordering::Acquire) {
                this.take();
            }
        }
        match this.taken.pop_front() {
            Some(delivery) => Poll::Ready(Some(Ok(delivery))),
            None if this.has_ended || this.shared.is_closed() => Poll::Ready(None),
            None if this.signal.is_dropped.load(Ordering::Acquire) => {
                this.has_ended = true;
                Poll::Ready(Some(Err(TooSlow)))
            }
            None => Poll::Pending,
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.shared.remove(self.id);
    }
}

impl Watching {
    pub(super) fn new(shared: &Arc<Shared>, watch: Watch) -> Result<Self, WatchError> {
        let (id, signal) = shared.hub.call(|state, now| {
            state.service.watch(now, watch).map(|id| (id, state.callers.signal_of(id)))
        })?;
        Ok(Self { shared: Arc::clone(shared), id, signal, first: None, has_ended: false })
    }
}

impl Stream for Watching {
    type Item = Result<WatchEvent, WatchError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if let Some(first) = this.first.take() {
            return Poll::Ready(Some(Ok(first)));
        }
        this.signal.waker.register(context.waker());
        if this.has_ended || this.shared.is_closed() {
            return Poll::Ready(None);
        }
        let event = this.shared.hub.call(|state, _| state.service.next_event(this.id));
        this.has_ended = matches!(event, Some(Err(_)));
        event.map_or(Poll::Pending, |event| Poll::Ready(Some(event)))
    }
}

impl Drop for Watching {
    fn drop(&mut self) {
        self.shared.remove(self.id);
    }
}
