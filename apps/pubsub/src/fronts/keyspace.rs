//! Keyspace notifications and invalidations: one watch of the front's namespace, while any client needs it.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use peer_ring_fronts::redis::work;
use peer_ring_kv::Namespace;
use peer_ring_kv::fronts::{KeyspaceEvents, Pushes, Subscriber};
use peer_ring_kv::history::{Event, Update};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::subscriber::RedisSubscriber;
use super::tracker::Tracker;
use crate::message::Space;
use crate::node::PubSub;
use crate::watch::{Watch, WatchError, WatchEvent};

/// How long a client waits for the watch to begin.
const LIVE_WITHIN: Duration = Duration::from_secs(2);
/// Without progress for so long, the owners of some keys are out of reach.
const PROGRESS_WITHIN: Duration = Duration::from_secs(20);
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The watch goes on for so long after its last user, so that short connections share it.
const LINGERS_FOR: Duration = Duration::from_secs(5);

/// The source of the Redis front's pushes.
pub(super) struct Keyspace {
    pubsub: PubSub,
    events: Arc<KeyspaceEvents>,
    feed: OnceLock<Arc<Feed>>,
}

/// The updates of a namespace, for its clients.
pub(super) struct Feed {
    pub pubsub: PubSub,
    namespace: Namespace,
    events: Arc<KeyspaceEvents>,
    tracker: Mutex<Tracker>,
    users: watch::Sender<usize>,
    is_live: watch::Sender<bool>,
}

/// Keeps a feed's watch going.
pub(super) struct FeedUse(watch::Sender<usize>);

impl Keyspace {
    pub fn new(pubsub: PubSub, events: KeyspaceEvents) -> Self {
        Self { pubsub, events: events.into(), feed: OnceLock::new() }
    }
}

impl Pushes for Keyspace {
    fn subscriber(&self, client: u64, namespace: &Namespace) -> Box<dyn Subscriber> {
        let feed = self.feed.get_or_init(|| {
            let feed = Arc::new(Feed {
                pubsub: self.pubsub.clone(),
                namespace: namespace.clone(),
                events: Arc::clone(&self.events),
                tracker: Mutex::default(),
                users: watch::Sender::new(0),
                is_live: watch::Sender::new(false),
            });
            let running = Arc::clone(&feed);
            self.pubsub.0.handle.spawn(move || running.run());
            feed
        });
        Box::new(RedisSubscriber::new(client, Arc::clone(feed)))
    }

    fn events(&self) -> Arc<KeyspaceEvents> {
        Arc::clone(&self.events)
    }
}

impl Feed {
    pub fn begin_use(&self) -> FeedUse {
        self.users.send_modify(|users| *users += 1);
        FeedUse(self.users.clone())
    }

    /// Waits a moment for the watch to begin, if it can.
    pub async fn until_live(&self) {
        if self.has_history() {
            // A client goes on without it, too.
            let _ = timeout(LIVE_WITHIN, self.is_live.subscribe().wait_for(|it| *it)).await;
        }
    }

    pub fn tracker(&self) -> MutexGuard<'_, Tracker> {
        self.tracker.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the tracker, and sends its invalidations.
    pub fn track(&self, change: impl FnOnce(&mut Tracker)) {
        let mut tracker = self.tracker();
        change(&mut tracker);
        if !tracker.due.is_empty() {
            self.pubsub.0.hub.call(|state, _| {
                for (id, notice) in tracker.due.drain(..) {
                    let (topic, content) = notice.parts();
                    state.service.deliver(
                        id,
                        (Space::Invalidations, topic, &content),
                        &mut state.out,
                    );
                }
            });
        }
    }

    fn has_history(&self) -> bool {
        self.pubsub.0.handle.current_app().namespaces().history(&self.namespace).is_some()
    }

    async fn run(self: Arc<Self>) {
        let (mut users, mut has_warned) = (self.users.subscribe(), false);
        while users.wait_for(|users| *users > 0).await.is_ok() && !self.pubsub.0.is_closed() {
            let why = tokio::select! {
                biased;
                () = until_unused(&mut users) => None,
                why = self.follow() => why,
            };
            has_warned &= !self.is_live.send_replace(false);
            self.track(Tracker::go_deaf);
            if let Some(why) = why {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!(
                        "keyspace notifications of {} are lost: {why}",
                        self.namespace.name()
                    );
                }
                if why != WatchError::Gone {
                    sleep(RETRY_AFTER).await;
                }
            }
        }
    }

    /// Follows the namespace until that fails, or the node stops.
    async fn follow(&self) -> Option<WatchError> {
        while self.pubsub.0.handle.view().ring.is_none() {
            sleep(RETRY_AFTER).await;
        }
        if !self.has_history() {
            return Some(WatchError::NoHistory);
        }
        let all =
            Watch::prefix("").within(self.namespace.clone()).in_all_databases().without_values();
        let mut watching = match self.pubsub.watch(Watch { is_own: true, ..all }).await {
            Ok(watching) => watching,
            Err(why) => return Some(why),
        };
        // Clients with `BCAST` may have cached keys while there was no watch.
        self.track(Tracker::go_deaf);
        let mut due = Instant::now() + PROGRESS_WITHIN;
        loop {
            let is_live = match timeout_at(due, watching.next()).await {
                Ok(Some(Ok(WatchEvent::Update { update, .. }))) => {
                    self.notify(&update);
                    self.track(|tracker| tracker.note_update(&update.key));
                    work::give_way().await;
                    tokio::task::consume_budget().await;
                    continue;
                }
                Ok(Some(Ok(WatchEvent::Progress(_)))) => true,
                Ok(Some(Err(why))) => return Some(why),
                Ok(None) => return None,
                Err(_) => false,
            };
            self.track(if is_live { Tracker::go_live } else { Tracker::go_deaf });
            self.is_live.send_replace(is_live);
            due = Instant::now() + PROGRESS_WITHIN;
        }
    }

    fn notify(&self, Update { database, key, events, .. }: &Update) {
        let is_wanted = |event: &&Event| event.class().is_some_and(|class| self.events.has(class));
        for name in events.iter().filter(is_wanted).map(|event| event.as_str().as_bytes()) {
            let ways = [(b'K', "keyspace", &key[..], name), (b'E', "keyevent", name, &key[..])];
            for (_, kind, about, payload) in ways.into_iter().filter(|it| self.events.has(it.0)) {
                let topic = [format!("__{kind}@{database}__:").as_bytes(), about].concat();
                let message = (Space::Keyspace, &topic[..], payload);
                // This space has no limits.
                let _ = self.pubsub.0.publish(message);
            }
        }
    }
}

async fn until_unused(users: &mut watch::Receiver<usize>) {
    while users.wait_for(|users| *users == 0).await.is_ok()
        && timeout(LINGERS_FOR, users.changed()).await.is_ok()
    {}
}

impl Drop for FeedUse {
    fn drop(&mut self) {
        self.0.send_modify(|users| *users -= 1);
    }
}
