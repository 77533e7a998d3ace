//! Runs a node's courier, and does what it orders: effects, published messages and log lines.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::task::Waker;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use peer_ring::{Callers, Handle, ServiceHandle};
use peer_ring_core::panic::text_of;
use peer_ring_entities_core::internal::{
    BUSY_WAIT_MAX, Courier, CourierSettings, Event, Letter, Outcome, Request, StartedEffect,
};
use peer_ring_entities_core::{EffectId, EntityApp};
use peer_ring_server::{Problems, Section};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{sleep, timeout};

use crate::effects::Effects;
use crate::metrics::{CourierMetrics, Delays};

/// An effect's lease is so much longer than its timeout, for the change that ends it.
const LEASE_MARGIN: Duration = Duration::from_secs(5);
/// See [`CourierSettings::busy_from`].
const BUSY_FROM: usize = 16;
/// A channel stays for two seconds, so this takes a thousand new ones a second.
const BUSY_CHANNELS_MIN: usize = 2_048;
const WARN_EVERY: Duration = Duration::from_secs(1);
/// The most published messages that wait for pub/sub.
const UNPUBLISHED_MAX: usize = 16_384;

/// The block `entities` of the configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct EntitySettings {
    /// How many effects run at once on this node.
    pub effects_max: usize,
    /// How long an attempt of an effect may take. If its node dies, the next begins five seconds after that.
    pub effect_timeout_ms: u64,
}

/// The courier of a node. It runs until the node stops. A server has one by itself.
#[derive(Clone, Debug)]
pub struct RunningCourier(ServiceHandle<Courier, Events>);

/// Publishes on a topic, and returns whether the node has pub/sub.
pub(crate) type Publish = Arc<dyn Fn(String, Bytes) -> BoxFuture<'static, bool> + Send + Sync>;

/// A topic, and JSON.
type Published = (String, Bytes);

/// An effect, and who waits for its outcome.
type Attempt = (EffectId, Letter, oneshot::Sender<Outcome>);

/// Takes the courier's events, under its lock.
pub(crate) struct Events {
    /// `None` once the node has stopped.
    queues: Option<(mpsc::UnboundedSender<StartedEffect>, mpsc::Sender<Published>)>,
    pub delays: Delays,
    pub unpublished: u64,
    warned_at: Option<Instant>,
    unsaid: u64,
}

impl RunningCourier {
    /// Starts the courier of a node that runs an [`EntityApp`]. Without it, no timer fires and no message is delivered there.
    ///
    /// # Errors
    /// The node has one already, or the thread for effects cannot be started.
    pub fn start(
        handle: &Handle<EntityApp>,
        effects: Effects,
        settings: &EntitySettings,
    ) -> std::io::Result<Self> {
        Self::publishing(handle, effects, settings, Arc::new(|_, _| Box::pin(async { false })))
    }

    pub(crate) fn publishing(
        handle: &Handle<EntityApp>,
        effects: Effects,
        settings: &EntitySettings,
        publish: Publish,
    ) -> std::io::Result<Self> {
        // The courier bounds the effects.
        let ((started, to_run), (published, to_publish)) =
            (mpsc::unbounded_channel(), mpsc::channel(UNPUBLISHED_MAX));
        let events = Events {
            queues: Some((started, published)),
            delays: Delays::new(),
            unpublished: 0,
            warned_at: None,
            unsaid: 0,
        };
        let limit = Duration::from_millis(settings.effect_timeout_ms);
        let settings = CourierSettings {
            effects_max: settings.effects_max,
            lease: limit + LEASE_MARGIN,
            busy_from: BUSY_FROM,
            busy_channels_min: BUSY_CHANNELS_MIN,
            busy_wait_max: BUSY_WAIT_MAX,
        };
        let courier =
            handle.start_service(|start| Courier::new(handle.app(), start, settings), events);
        let courier =
            courier.ok_or_else(|| std::io::Error::other("this node has a courier already"))?;
        handle.register(|registry| {
            registry.register_collector(Box::new(CourierMetrics(courier.clone())))
        });
        handle.spawn(move || pass_on(to_publish, publish));
        let (begun, to_begin) = mpsc::channel(settings.effects_max.max(1));
        let own = courier.clone();
        handle.spawn(move || supervise(to_run, begun, limit, own));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let thread = std::thread::Builder::new().name("effects".to_owned());
        thread.spawn(move || LocalSet::new().block_on(&runtime, run_effects(to_begin, effects)))?;
        Ok(Self(courier))
    }

    /// Begins no more effects, and waits for those that run. Otherwise they are repeated when their leases end.
    pub async fn finish(&self) {
        self.0.tell(Request::HoldEffects);
        while self.0.lock().service.effects_running() > 0 {
            sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Ends each attempt in time. It has another thread than the functions, which may block theirs.
async fn supervise(
    mut to_run: mpsc::UnboundedReceiver<StartedEffect>,
    begun: mpsc::Sender<Attempt>,
    limit: Duration,
    courier: ServiceHandle<Courier, Events>,
) {
    let each = async |StartedEffect { ticket, id, letter, .. }| {
        let (reply, outcome) = oneshot::channel();
        let attempt = async {
            begun.send((id, letter, reply)).await.ok()?;
            outcome.await.ok()
        };
        let outcome = timeout(limit, attempt).await.ok().flatten();
        let late = || Err(format!("its function has not returned within {limit:?}"));
        courier.tell(Request::Finished(ticket, outcome.unwrap_or_else(late)));
    };
    stream::poll_fn(|cx| to_run.poll_recv(cx)).for_each_concurrent(None, each).await;
}

async fn run_effects(mut to_begin: mpsc::Receiver<Attempt>, effects: Effects) {
    while let Some((id, letter, mut reply)) = to_begin.recv().await {
        let attempt = AssertUnwindSafe(effects.run(id, letter)).catch_unwind();
        spawn_local(async move {
            let outcome = tokio::select! {
                biased;
                () = reply.closed() => return,
                outcome = attempt => outcome,
            };
            _ = reply.send(outcome.unwrap_or_else(|panic| {
                Err(format!("its function panicked: {}", text_of(&*panic)))
            }));
        });
    }
}

async fn pass_on(mut to_publish: mpsc::Receiver<Published>, publish: Publish) {
    let mut has_warned = false;
    while let Some((topic, json)) = to_publish.recv().await {
        if !publish(topic, json).await && !std::mem::replace(&mut has_warned, true) {
            tracing::warn!(
                "entities publish, and nobody can subscribe: add `.store().pubsub()` to the Server"
            );
        }
    }
}

impl Callers<Event> for Events {
    fn deliver(&mut self, event: Event, _: &mut Vec<Waker>) {
        let Some((started, published)) = &self.queues else { return };
        match event {
            // If the thread is gone, the lease ends.
            Event::Effect(effect) => _ = started.send(effect),
            Event::Publish(topic, json) => {
                self.unpublished += u64::from(published.try_send((topic, json)).is_err())
            }
            Event::Fired(_, late) => self.delays.timers.observe(late.as_secs_f64()),
            Event::Delivered(delay) => self.delays.messages.observe(delay.as_secs_f64()),
            Event::Failed { .. } if self.warned_at.is_some_and(|at| at.elapsed() < WARN_EVERY) => {
                self.unsaid += 1
            }
            Event::Failed { what, error } => {
                self.warned_at = Some(Instant::now());
                let others = std::mem::take(&mut self.unsaid);
                tracing::warn!(
                    others,
                    "{what} has failed: {error:?}; see the command `entity parked`"
                );
            }
        }
    }

    fn stop(&mut self, _: &mut Vec<Waker>) {
        self.queues = None;
    }
}

impl Default for EntitySettings {
    fn default() -> Self {
        Self { effects_max: 64, effect_timeout_ms: 20_000 }
    }
}

impl Section for EntitySettings {
    const NAME: &'static str = "entities";

    fn check(&self, problems: &mut Problems) {
        if !(1..=4_096).contains(&self.effects_max) {
            problems.add("effects_max", "it is not 1 to 4096");
        }
        if !(1..=3_600_000).contains(&self.effect_timeout_ms) {
            problems.add("effect_timeout_ms", "it is not 1ms to 1h");
        }
    }
}
