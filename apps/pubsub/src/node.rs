//! Runs a node's [`Hub`]: gives it its inputs, performs its orders, and wakes it.
//!
//! The hub is behind one lock, and runs on the thread of whoever has an input for it. So a message changes
//! threads at most once on its way from a publisher's socket to a link, or to a subscriber's socket.

mod metrics;
mod streams;

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use futures::task::AtomicWaker;
use peer_ring::{Casts, Failure, Handle, Key};
use peer_ring_core::actor::{Instant, Now, Outbox};
use peer_ring_core::hlc::Stamp;
use peer_ring_kv_core::history::{Answer, Cursor, Query, Update};
use peer_ring_kv_core::long_key::PLAIN_BYTES_MAX;
use peer_ring_kv_core::{Action, Command, Kv, Quorum, Reply};
use tokio::sync::{Notify, oneshot};
use tokio::time::{sleep, timeout};

use crate::hub::{Hub, In, Neighbours, Out, SubscriberId, Ticket};
use crate::message::{Filter, Refusal, Space};
use crate::settings::Settings;
use crate::watch::{Watch, WatchError};
pub use streams::{Subscription, TooSlow, Watching};

/// The name of the service, and of its rights.
pub(crate) const NAME: &str = "pubsub";
/// How long a watch may take to begin.
const BEGUN_WITHIN: Duration = Duration::from_secs(10);

/// The pub/sub of one node. Cheap to clone. It runs until the node stops.
#[derive(Clone)]
pub struct PubSub(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    pub handle: Handle<Kv>,
    pub settings: Settings,
    state: Mutex<State>,
    casts: OnceLock<Casts>,
    /// Signals that the hub's deadline is earlier than the timer.
    rearm: Notify,
    /// Signals a cast to those who wait for a peer.
    heard: Notify,
    is_closed: AtomicBool,
}

pub(crate) struct State {
    pub hub: Hub,
    pub out: Outbox<Out>,
    signals: BTreeMap<SubscriberId, Arc<Signal>>,
    syncs: BTreeMap<Ticket, oneshot::Sender<()>>,
    armed: Option<Instant>,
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
        let hub = Hub::new(settings, RandomState::new().hash_one(handle.id()), handle.is_sidecar());
        let state = State {
            hub,
            out: Outbox::new(),
            signals: BTreeMap::new(),
            syncs: BTreeMap::new(),
            armed: None,
        };
        let shared = Arc::new(Shared {
            handle: handle.clone(),
            settings,
            state: Mutex::new(state),
            casts: OnceLock::new(),
            rearm: Notify::new(),
            heard: Notify::new(),
            is_closed: AtomicBool::new(false),
        });
        let weak = Arc::downgrade(&shared);
        let casts = handle.casts(NAME, move |from, packet| {
            if let Some(shared) = weak.upgrade() {
                shared.tell(In::Cast(from, &packet));
                shared.heard.notify_waiters();
            }
        });
        let casts = shared.casts.get_or_init(|| casts.expect("a node has one pub/sub")).clone();
        let weak = Arc::downgrade(&shared);
        handle.on_announced(move |records| {
            // The heads of collections are announced too, apart from updates.
            if let Some(shared) =
                weak.upgrade().filter(|_| records.first().is_some_and(Update::is_announced))
            {
                shared.tell(In::Announced(records));
            }
        });
        let metrics = metrics::Metrics(Arc::downgrade(&shared));
        handle.register(|registry| registry.register_collector(Box::new(metrics)));
        shared.meet_neighbours(&casts);
        let running = Running(Arc::clone(&shared));
        handle.spawn(move || running.run(casts));
        Self(shared)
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
        self.0.with_room(|state| state.hub.publish(message, &mut state.out)).await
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
        self.0.close();
    }

    /// Waits until the peers that answer have all messages so far. Call it before the node stops.
    pub async fn drain(&self) {
        while self.0.look(|hub| hub.is_sending(self.0.handle.now())) {
            sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Ends all streams when the node's threads end.
struct Running(Arc<Shared>);

impl Running {
    async fn run(self, casts: Casts) {
        self.0.run(casts).await;
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.close();
        self.0.lock().syncs.clear();
    }
}

impl Shared {
    /// Wakes the hub at its deadlines, and tells it of the cluster.
    async fn run(self: &Arc<Self>, mut casts: Casts) {
        loop {
            self.call(|_, _| ());
            let armed = {
                let mut state = self.lock();
                state.armed = state.hub.deadline();
                state.armed
            };
            let pause =
                armed.map_or(Duration::from_secs(3_600), |at| at.since(self.handle.now().tick));
            tokio::select! {
                biased;
                () = casts.changed() => self.meet_neighbours(&casts),
                () = self.rearm.notified() => {}
                () = sleep(pause) => {}
            }
        }
    }

    fn meet_neighbours(self: &Arc<Self>, casts: &Casts) {
        let (own, view) = (self.handle.name().seat(), self.handle.view());
        let linked = casts.linked();
        let neighbours = Neighbours::of(own, &view, &linked);
        self.lock().hub.note_links(linked);
        self.tell(In::Neighbours(neighbours));
        self.heard.notify_waiters();
    }

    fn tell(self: &Arc<Self>, input: In<'_>) {
        self.call(|state, now| state.hub.handle(now, input, &mut state.out));
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn look<T>(&self, look: impl FnOnce(&Hub) -> T) -> T {
        look(&self.lock().hub)
    }

    /// Calls the hub in a way that gives it nothing to do.
    pub fn touch<T>(&self, touch: impl FnOnce(&mut Hub) -> T) -> T {
        touch(&mut self.lock().hub)
    }

    /// Calls the hub, and performs what follows.
    pub fn call<T>(self: &Arc<Self>, call: impl FnOnce(&mut State, Now) -> T) -> T {
        let (mut locked, mut woken) = (self.lock(), Vec::new());
        let (state, now) = (&mut *locked, self.handle.now());
        let result = call(state, now);
        state.hub.wake(now, &mut state.out);
        self.perform(state, &mut woken);
        let deadline = state.hub.deadline();
        if deadline.is_some_and(|at| state.armed.is_none_or(|armed| at < armed)) {
            state.armed = deadline;
            self.rearm.notify_one();
        }
        drop(locked);
        woken.iter().for_each(|signal| signal.waker.wake());
        result
    }

    /// As [`Shared::call`], once no peer holds publishers up.
    pub async fn with_room<T>(self: &Arc<Self>, mut publish: impl FnMut(&mut State) -> T) -> T {
        loop {
            let heard = self.heard.notified();
            let pause = self.call(|state, now| match state.hub.holds_until(now) {
                Some(until) => Err(until.since(now.tick)),
                None => Ok(publish(state)),
            });
            match pause {
                Ok(result) => return result,
                // Either way it is time to look again.
                Err(pause) => _ = timeout(pause, heard).await,
            }
        }
    }

    /// Casts are sent under the lock, which keeps their order.
    fn perform(self: &Arc<Self>, state: &mut State, woken: &mut Vec<Arc<Signal>>) {
        while let Some(order) = state.out.pop() {
            let (id, is_dropped) = match order {
                Out::Wake(id) => (id, false),
                Out::Dropped(id) => {
                    tracing::warn!("a subscriber is dropped: {TooSlow}");
                    (id, true)
                }
                Out::Cast { to, payload } => {
                    self.casts
                        .get()
                        .into_iter()
                        .for_each(|casts| _ = casts.send(to, payload.clone()));
                    continue;
                }
                Out::Ask(ticket, command) => {
                    self.ask(ticket, command);
                    continue;
                }
                Out::Synced(ticket) => {
                    state.syncs.remove(&ticket).into_iter().for_each(|waiter| _ = waiter.send(()));
                    continue;
                }
            };
            if let Some(signal) = state.signals.get(&id) {
                signal.is_ready.store(true, Ordering::Release);
                signal.is_dropped.fetch_or(is_dropped, Ordering::Release);
                woken.push(Arc::clone(signal));
            }
        }
    }

    fn ask(self: &Arc<Self>, ticket: Ticket, command: Command) {
        let shared = Arc::clone(self);
        self.handle.spawn(move || async move {
            let reply = shared.handle.ask(command).await;
            shared.tell(In::Reply(ticket, reply));
        });
    }

    /// Waits until the peers know this node's subscriptions.
    pub async fn sync(self: &Arc<Self>) {
        let (done, synced) = oneshot::channel();
        self.call(|state, now| state.syncs.insert(state.hub.sync(now), done));
        if !self.is_closed() {
            // The node may stop meanwhile.
            let _ = synced.await;
        }
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        let signals: Vec<_> = self.lock().signals.values().cloned().collect();
        signals.iter().for_each(|signal| signal.waker.wake());
    }
}

impl State {
    /// The signal of a new subscriber or watch.
    pub fn signal_of(&mut self, id: SubscriberId) -> Arc<Signal> {
        Arc::clone(self.signals.entry(id).or_default())
    }

    pub fn remove(&mut self, id: SubscriberId) {
        self.signals.remove(&id);
        self.hub.remove(id);
    }
}

impl fmt::Debug for PubSub {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PubSub").field(self.0.handle.name()).finish()
    }
}
