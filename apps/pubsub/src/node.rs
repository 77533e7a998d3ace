//! Pub/sub for the clients of a node: it calls the node's [`Hub`], and wakes those that the hub has something for.

mod metrics;
mod streams;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Waker;
use std::time::Duration;

use futures::StreamExt;
use futures::task::AtomicWaker;
use peer_ring::{Callers, Failure, Handle, Hosted, Key, ServiceHandle};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::service::Start;
use peer_ring_kv_core::history::{Answer, Cursor, Query};
use peer_ring_kv_core::long_key::PLAIN_BYTES_MAX;
use peer_ring_kv_core::{Action, Command, Kv, Quorum, Reply};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::hub::{Hub, LocalEvent, SubscriberId, Ticket};
use crate::message::{Filter, Refusal, Space};
use crate::settings::Settings;
use crate::watch::{Watch, WatchError};
pub use streams::{Subscription, TooSlow, Watching};

/// How long a watch may take to begin.
const BEGUN_WITHIN: Duration = Duration::from_secs(10);

/// The pub/sub of one node. Cheap to clone. It runs until the node stops.
#[derive(Clone)]
pub struct PubSub(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    pub handle: Handle<Kv>,
    pub settings: Settings,
    pub hub: ServiceHandle<Hub, Clients>,
    is_closed: Arc<AtomicBool>,
}

/// The clients that wait for the hub.
#[derive(Default)]
pub(crate) struct Clients {
    signals: BTreeMap<SubscriberId, Arc<Signal>>,
    syncs: BTreeMap<Ticket, oneshot::Sender<()>>,
    is_closed: Arc<AtomicBool>,
}

/// What a subscriber or a watch can learn without the lock.
#[derive(Default)]
pub(crate) struct Signal {
    /// Changed only under the lock.
    pub is_ready: AtomicBool,
    pub is_dropped: AtomicBool,
    pub waker: AtomicWaker,
}

impl PubSub {
    /// Starts pub/sub on a node. Every member and sidecar of the cluster should have it.
    ///
    /// # Panics
    /// When the node has it already.
    #[must_use]
    pub fn start(handle: Handle<Kv>, settings: Settings) -> Self {
        let clients = Clients::default();
        let is_closed = Arc::clone(&clients.is_closed);
        let new = |start: Start| {
            Hub::new(settings, start.seed, start.is_sidecar).within(handle.buffers())
        };
        let hub = handle.start_service(new, clients).expect("a node has one pub/sub");
        let metrics = metrics::Metrics(hub.clone());
        handle.register(|registry| registry.register_collector(Box::new(metrics)));
        Self(Arc::new(Shared { handle, settings, hub, is_closed }))
    }

    /// Publishes a message. Returns the number of subscriptions that it is on its way to, on all nodes that are up.
    ///
    /// It waits, a second at most, for a peer that is behind. In the node's first three seconds it also waits for the links to
    /// all members.
    ///
    /// # Errors
    /// The topic or the message is too large, or the node has no ring yet.
    pub async fn publish(
        &self,
        topic: impl AsRef<[u8]>,
        payload: impl AsRef<[u8]>,
    ) -> Result<u64, Refusal> {
        let message = (Space::Topics, topic.as_ref(), payload.as_ref());
        self.0.with_room(|state| state.service.publish(message, &mut state.out)).await
    }

    /// Subscribes. Once it returns, all nodes that answer send what is published there.
    ///
    /// # Errors
    /// A name is too long, or the node has too many subscriptions.
    pub async fn subscribe(
        &self,
        filters: impl IntoIterator<Item = Filter>,
    ) -> Result<Subscription, Refusal> {
        let mut subscription = Subscription::new(&self.0);
        subscription.subscribe(filters).await?;
        Ok(subscription)
    }

    /// The topics that have subscribers on the nodes that are up, with their numbers.
    #[must_use]
    pub fn topics(&self) -> Vec<(Filter, u64)> {
        self.0.look(|hub| {
            [false, true].into_iter().flat_map(|it| hub.interests(Space::Topics, it)).collect()
        })
    }

    /// Begins a watch. Once it returns, no later write is missed: read the keys after this call, not before.
    ///
    /// # Errors
    /// [`WatchError`] gives the cause.
    pub async fn watch(&self, watch: Watch) -> Result<Watching, WatchError> {
        let mut watching = Watching::new(&self.0, watch)?;
        let stopping = Failure::Stopping { may_have_happened: false };
        let first = timeout(BEGUN_WITHIN, watching.next()).await.or(Err(WatchError::TimedOut))?;
        watching.first = Some(first.ok_or(WatchError::Unanswered(stopping))??);
        Ok(watching)
    }

    /// The cursor after a version, by its stamp, from which `watch` can begin.
    ///
    /// For a key, it is a version that the key has or had. For a prefix, it is any write that is still in the
    /// history; the watch then has the updates with later stamps.
    ///
    /// # Errors
    /// [`WatchError::Gone`] if an update may have passed out of the history since that version.
    pub async fn cursor_after(&self, watch: &Watch, stamp: Stamp) -> Result<Cursor, WatchError> {
        if watch.keys.key.len() > PLAIN_BYTES_MAX {
            return Err(WatchError::KeyTooLong);
        }
        let key = Some(watch.keys.key.clone()).filter(|_| !watch.keys.is_prefix);
        let (at, query) =
            (Key::new(&watch.keys.key).position(), Query::Locate { stamp, key }.into());
        let (namespace, action) = (watch.namespace.clone(), Action::History { at, query });
        let command = Command { namespace, quorum: Quorum::default(), action };
        let replies = match watch.keys.is_prefix {
            true => self.0.handle.ask_each(command).await,
            false => vec![self.0.handle.ask(command).await],
        };
        let mut error = WatchError::Gone;
        for reply in replies {
            match reply {
                Ok(Reply::History(answer)) => match *answer {
                    Answer::Located(Some(cursor)) => return Ok(cursor),
                    Answer::Located(None) | Answer::Page(_) | Answer::Trimmed(_) => {}
                    Answer::Off => return Err(WatchError::NoHistory),
                },
                Ok(_) | Err(Failure::BadCommand) => return Err(WatchError::NoHistory),
                Err(failure) => error = WatchError::Unanswered(failure),
            }
        }
        Err(error)
    }

    /// Ends all subscriptions and watches of Rust and HTTP clients. Call it before the fronts stop, which wait for them.
    pub fn close(&self) {
        let mut wakers = Vec::new();
        self.0.hub.lock().callers.close(&mut wakers);
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Waits until the peers that answer have all messages so far. Call it before the node stops.
    pub async fn drain(&self) {
        while self.0.look(|hub| hub.is_sending(self.0.handle.now())) {
            sleep(Duration::from_millis(10)).await;
        }
    }
}

impl Shared {
    pub fn look<T>(&self, look: impl FnOnce(&Hub) -> T) -> T {
        look(&self.hub.lock().service)
    }

    /// Calls the hub, once no peer holds publishers up.
    pub async fn with_room<T>(&self, mut publish: impl FnMut(&mut Hosted<Hub, Clients>) -> T) -> T {
        let published = self.hub.retry(|state, now| match state.service.holds_until(now) {
            Some(until) => Err(until),
            None => Ok(publish(state)),
        });
        published.await
    }

    /// Waits until the peers know this node's subscriptions.
    pub async fn sync(&self) {
        let (done, synced) = oneshot::channel();
        self.hub.call(|state, now| state.callers.syncs.insert(state.service.sync(now), done));
        if !self.is_closed() {
            // The node may stop meanwhile.
            let _ = synced.await;
        }
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Removes a subscriber or a watch.
    fn remove(&self, id: SubscriberId) {
        self.hub.call(|state, _| {
            state.callers.signals.remove(&id);
            state.service.remove(id);
        });
    }
}

impl Clients {
    /// The signal of a new subscriber or watch.
    fn signal_of(&mut self, id: SubscriberId) -> Arc<Signal> {
        Arc::clone(self.signals.entry(id).or_default())
    }

    fn close(&self, wakers: &mut Vec<Waker>) {
        self.is_closed.store(true, Ordering::Release);
        wakers.extend(self.signals.values().filter_map(|signal| signal.waker.take()));
    }
}

impl Callers<LocalEvent> for Clients {
    fn deliver(&mut self, event: LocalEvent, wakers: &mut Vec<Waker>) {
        let (id, is_dropped) = match event {
            LocalEvent::Wake(id) => (id, false),
            LocalEvent::Dropped(id) => {
                tracing::warn!("a subscriber is dropped: {TooSlow}");
                (id, true)
            }
            LocalEvent::Synced(ticket) => {
                return self.syncs.remove(&ticket).into_iter().for_each(|it| _ = it.send(()));
            }
        };
        if let Some(signal) = self.signals.get(&id) {
            signal.is_ready.store(true, Ordering::Release);
            signal.is_dropped.fetch_or(is_dropped, Ordering::Release);
            wakers.extend(signal.waker.take());
        }
    }

    fn stop(&mut self, wakers: &mut Vec<Waker>) {
        self.close(wakers);
        self.syncs.clear();
    }
}

impl fmt::Debug for PubSub {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PubSub").field(self.0.handle.name()).finish()
    }
}
